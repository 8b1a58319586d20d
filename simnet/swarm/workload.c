#include "simnet/swarm/workload.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/base/container.h"
#include "node/machine/command.h"
#include "simnet/swarm/storage.h"
#include "simnet/swarm/switches.h"
#include "simnet/world/content.h"
#include "simnet/world/sim.h"

#define KIB 1024u
#define TIMEOUT_US (45 * SIM_SECOND) /* Longer than the node's own timeout. */
#define KEEPSAKE_CHANCE 80000        /* All chances are in millionths. This one is per request. */
#define KEEPSAKE_SIZE_MAX (200 * KIB)
#define NOW_CHANCE 300000   /* A removal keeps no old version. */
#define BOUND_CHANCE 200000 /* New bucket settings include a quota of names. */
#define BOUND_NAMES 20
#define PIECES_CHANCE 80000      /* A put is composed of pieces. */
#define WORKLOAD_PIECES_MAX 3    /* Most pieces of such a put. */
#define CONTENTS 3               /* Contents that are stored repeatedly. */
#define SLOW_CHANCE 50000        /* A put sends its content slowly. */
#define SLOW_US (TIMEOUT_US / 2) /* Longest duration of such a put. */
#define AGAIN_CHANCE 250000      /* A put repeats one of the CONTENTS. */
#define AGAIN_RUNS 500000        /* A run has such puts. */
#define POLICY_CHANCE 15000      /* A request sets a storage policy, in a run that has them. */
#define SPARSE_CHANCE 300000     /* A content is compressible, in such a run. */
#define INTERRUPTED_GETS 500000  /* Among the requests that can fail over. */
#define INTERRUPTED_PUTS 200000
#define INTERRUPTED_GAP_US (10 * SIM_MS) /* Between the blocks of an interrupted put. */
#define STALE_CHANCE 150000              /* A read may do without a quorum. */
#define PERSON_REQUESTS 8                /* A client acts for a person and for a program in turns of this length. */
#define LINE_SIZE 320

/* Random streams of the purpose PRNG_SCENARIO + 2. Stream 0 draws the workload's profile. */
#define STREAM_REQUEST ((uint64_t)1 << 48) /* Plus (client << 32) + request number. */
#define STREAM_CONTENT ((uint64_t)2 << 48) /* Plus the content's number. */

static void draw_stream(const struct workload *l, uint64_t index, struct prng *out) {
    prng_init(out, sim_seed(l->swarm->sim), PRNG_SCENARIO + 2, index);
}

const char *workload_bucket(size_t i) {
    static const char *const buckets[WORKLOAD_BUCKETS] = {"", "photos/", "a.b-c/"};
    CHECK(i < WORKLOAD_BUCKETS);
    return buckets[i];
}

/* ---- drawing requests -------------------------------------------------------------------------------------------- */

static uint64_t draw_size(struct prng *p) {
    static const struct {
        uint32_t upto; /* Cumulative share, in thousandths. */
        uint64_t low, high;
    } sizes[] = {
        {30, 0, 0},
        {60, 1, 7},
        {500, 8, 200},
        {800, 200, 4 * KIB},
        {880, 4 * KIB, 32 * KIB + 1},
        {993, 32 * KIB + 1, 160 * KIB},
        {1000, 1000 * KIB, 3000 * KIB},
    };
    uint64_t at = prng_below(p, 1000);
    size_t i = 0;
    while (at >= sizes[i].upto) {
        i++;
    }
    return prng_range(p, sizes[i].low, sizes[i].high);
}

static void draw_condition(struct worker *w, bool may_be_absent) {
    static const uint8_t none[16] = {0};
    const uint8_t *version = w->load->history->names[w->name].version;
    struct user_request *q = &w->request;
    uint64_t at = prng_below(&w->prng, 10);
    q->condition = CLIENT_ANY;
    if (!switch_is_on(w->load->swarm, SWITCH_CONDITIONS)) {
        return;
    }
    if (at < 2 && may_be_absent) {
        q->condition = CLIENT_ABSENT;
    } else if (at < 5 && memcmp(version, none, sizeof(none)) != 0) {
        q->condition = CLIENT_MATCH;
        memcpy(q->match, version, sizeof(q->match));
    }
}

static void draw_list(struct worker *w) {
    struct user_request *q = &w->request;
    const char *text = w->load->history->names[w->name].text;
    const char *slash = strchr(text, '/');
    int size = !slash ? 0 : (int)(slash - text) + 1;
    snprintf(q->name, sizeof(q->name), "%.*s", size, text);
    if (prng_chance(&w->prng, 300000)) {
        snprintf(q->after, sizeof(q->after), "%s", text);
    }
    q->limit = (uint32_t)prng_range(&w->prng, 1, USER_LIST_MAX);
}

static uint32_t new_name(struct workload *l, struct prng *prng) {
    char text[USER_NAME_SIZE];
    unsigned number = (unsigned)l->history->name_count;
    const char *bucket = workload_bucket(prng_below(prng, WORKLOAD_BUCKETS));
    bool deep = number % 5 == 4 && bucket[0] != '\0'; /* Without a bucket, the part before a slash would become one. */
    snprintf(text, sizeof(text), "%sfile %u%s", bucket, number, deep ? "/deep/\xc3\xa9t\xc3\xa9.txt" : "");
    return history_add_name(l->history, text);
}

/* Draws a name. One whose history is full is replaced by a new name. */
static uint32_t draw_name(struct worker *w) {
    struct workload *l = w->load;
    uint32_t *name = &l->names[prng_below(&w->prng, l->name_count)];
    if (!history_has_space(l->history, *name) && l->history->name_count < HISTORY_NAMES_MAX) {
        *name = new_name(l, &w->prng);
    }
    return *name;
}

static uint64_t draw_content(const struct workload *l, struct prng *p) {
    uint64_t content = prng_u64(p);
    bool is_sparse = l->swarm->coded && prng_chance(p, SPARSE_CHANCE);
    return is_sparse ? content_sparse(content, (unsigned)prng_range(p, 1, 6)) : content;
}

static void draw_put(struct worker *w, uint64_t size) {
    struct user_request *q = &w->request;
    q->kind = USER_PUT;
    q->content = draw_content(w->load, &w->prng);
    q->size = size;
    w->load->bytes_put += size;
    if (prng_chance(&w->prng, SLOW_CHANCE)) {
        q->gap_us = 1 + prng_below(&w->prng, SLOW_US) / (2 + size / USER_BLOCK);
    }
}

/*
 * Sometimes replaces a put's content with one of a few fixed ones, so that files share chunks, and removed chunks are
 * stored again.
 */
static void draw_again(struct worker *w) {
    struct user_request *q = &w->request;
    struct prng p;
    if (!w->load->again || !prng_chance(&w->prng, AGAIN_CHANCE)) {
        return;
    }
    draw_stream(w->load, STREAM_CONTENT + prng_below(&w->prng, CONTENTS), &p);
    w->load->bytes_put -= q->size;
    q->content = draw_content(w->load, &p);
    q->size = prng_range(&p, INLINE_MAX + 1, KEEPSAKE_SIZE_MAX);
    w->load->bytes_put += q->size;
}

static void draw_pieces(struct worker *w) {
    struct user_request *q = &w->request;
    if (q->gap_us == 0 && prng_chance(&w->prng, PIECES_CHANCE) && switch_is_on(w->load->swarm, SWITCH_COMPOSE)) {
        q->pieces = (uint32_t)prng_range(&w->prng, 1, WORKLOAD_PIECES_MAX);
    }
}

/*
 * Reads a long-lived file, or stores it if it may not exist. Such files go through the most moves, rot and lost disks.
 */
static void draw_keepsake(struct worker *w) {
    struct workload *l = w->load;
    uint64_t size = prng_range(&w->prng, INLINE_MAX + 1, KEEPSAKE_SIZE_MAX);
    w->name = l->long_lived_names[prng_below(&w->prng, l->keepsake_count)];
    snprintf(w->request.name, sizeof(w->request.name), "%s", l->history->names[w->name].text);
    if (history_is_current(l->history, w->name)) {
        w->request.kind = USER_GET;
    } else {
        draw_put(w, size);
    }
}

/* Restores the version seen last, which may be current, kept or expired; or else a version that never existed. */
static void draw_restore(struct worker *w) {
    const uint8_t *version = w->load->history->names[w->name].version;
    w->request.kind = USER_RESTORE;
    if (history_stored(w->load->history, w->name, version)) {
        memcpy(w->request.match, version, sizeof(w->request.match));
    } else {
        memset(w->request.match, UINT8_MAX, sizeof(w->request.match));
    }
}

static void draw_bucket(struct prng *p, struct bucket_settings *out) {
    *out = (struct bucket_settings){.changed_ms = 1, .versions = (uint32_t)prng_below(p, 4)};
    out->lasts_ms = prng_chance(p, 500000) ? prng_range(p, 1000, 60000) : 0;
    out->names_max = prng_chance(p, BOUND_CHANCE) ? prng_range(p, 1, BOUND_NAMES) : 0;
}

static void draw_request(struct worker *w) {
    struct workload *l = w->load;
    struct user_request *q = &w->request;
    uint64_t at = prng_below(&w->prng, 100);
    *q = (struct user_request){.timeout_us = TIMEOUT_US};
    q->keeps_history = (w->user + w->number / PERSON_REQUESTS) % 2 == 0 && switch_is_on(l->swarm, SWITCH_HISTORY);
    if (l->keepsake_count > 0 && prng_chance(&w->prng, KEEPSAKE_CHANCE)) {
        draw_keepsake(w);
        return;
    }
    w->name = draw_name(w);
    if (l->swarm->coded && prng_chance(&w->prng, POLICY_CHANCE)) {
        storage_draw((uint32_t)prng_below(&w->prng, STORAGE_BUCKETS), &w->prng, q);
        return;
    }
    snprintf(q->name, sizeof(q->name), "%s", l->history->names[w->name].text);
    if (at < 42) {
        const uint64_t size = draw_size(&w->prng);
        draw_put(w, l->swarm->wants_large_put ? CHUNK_PLAIN_MAX + size % CHUNK_PLAIN_MAX : size);
        l->swarm->wants_large_put = false;
        draw_again(w);
        draw_condition(w, true);
        draw_pieces(w);
    } else if (at < 76) {
        q->kind = USER_GET;
    } else if (at < 86) {
        q->kind = USER_REMOVE;
        q->now = prng_chance(&w->prng, NOW_CHANCE);
        draw_condition(w, false);
    } else if (at < 90 && switch_is_on(l->swarm, SWITCH_UNDO)) {
        draw_restore(w);
    } else if (at == 90 && switch_is_on(l->swarm, SWITCH_QUOTAS)) {
        q->kind = USER_BUCKET;
        draw_bucket(&w->prng, &q->bucket);
    } else if (at < 94) {
        q->kind = USER_STAT;
    } else {
        q->kind = USER_LIST;
        draw_list(w);
    }
}

/* A get stops for about one pause between requests, so that other clients can replace its file meanwhile. */
static void draw_interruption(struct worker *w) {
    struct user_request *q = &w->request;
    if (q->kind == USER_GET && prng_chance(&w->prng, INTERRUPTED_GETS)) {
        q->interruption_us = 1 + prng_below(&w->prng, w->load->think_us);
        q->interrupts_early = prng_chance(&w->prng, PRNG_MILLION / 4);
    } else if (q->kind == USER_PUT && q->gap_us == 0 && q->pieces == 0 && prng_chance(&w->prng, INTERRUPTED_PUTS)) {
        q->interruption_us = 1;
        q->gap_us = INTERRUPTED_GAP_US;
    }
}

/* ---- the printed schedule, which is part of the run's hash ------------------------------------------------------- */

static const char *kind_name(enum user_kind kind) {
    static const char *const names[] = {
        [USER_PUT] = "put",       [USER_GET] = "get",         [USER_REMOVE] = "remove", [USER_LIST] = "list",
        [USER_STAT] = "stat",     [USER_STATUS] = "status",   [USER_INVITE] = "invite", [USER_RESTORE] = "undo",
        [USER_BUCKET] = "bucket", [USER_STORAGE] = "storage",
    };
    CHECK((size_t)kind < COUNT_OF(names));
    return names[kind];
}

static void log_line(struct worker *w, const char *format, ...) __attribute__((format(printf, 2, 3)));

static void log_line(struct worker *w, const char *format, ...) {
    char line[LINE_SIZE];
    int size = snprintf(line, sizeof(line), "user %" PRIu32 " #%" PRIu32 ": ", w->user, w->number);
    va_list args;
    va_start(args, format);
    vsnprintf(line + size, sizeof(line) - (size_t)size, format, args);
    va_end(args);
    sim_note(w->load->swarm->sim, "%s", line);
    if (w->load->log_line) {
        w->load->log_line(w->load->log_ctx, sim_now_us(w->load->swarm->sim), line);
    }
}

static void report_request(struct worker *w, uint32_t host) {
    const struct user_request *q = &w->request;
    static const char *const conditions[] = {
        [CLIENT_ANY] = "", [CLIENT_ABSENT] = " if absent", [CLIENT_MATCH] = " if unchanged"};
    char size[64] = "";
    if (q->kind == USER_PUT) {
        snprintf(size, sizeof(size), ", %" PRIu64 " bytes%s", q->size, q->pieces > 0 ? " in pieces" : "");
    }
    if (q->kind == USER_STORAGE) {
        snprintf(size, sizeof(size), ", class %u after %" PRIu64 " ms, zstd %u", q->storage.storage_class,
                 q->storage.after_ms, q->storage.compression);
    }
    log_line(w, "%s '%s'%s%s at node %" PRIu32, kind_name(q->kind), q->name, size, conditions[q->condition], host);
}

static void log_result(struct worker *w, const struct user_result *r) {
    char version[HEX_SIZE(4)];
    hex_encode(r->version, 4, version);
    if (r->status != 0) {
        log_line(w, "receives %s", err_name(r->status));
    } else if (w->request.kind == USER_GET || w->request.kind == USER_STAT) {
        log_line(w, "receives ok, %" PRIu64 " bytes of version %s", r->size, version);
    } else if (w->request.kind == USER_PUT) {
        log_line(w, "receives ok, version %s", version);
    } else {
        log_line(w, "receives ok");
    }
}

/* ---- responses --------------------------------------------------------------------------------------------------- */

/* Returns whether no injected fault can explain this result. */
static bool unexplained(const struct swarm *w, const struct user_request *q, const struct user_result *r) {
    bool full = w->low_on_disk || (w->forged && q->kind == USER_STORAGE); /* Decoding trusts each member's usage. */
    bool corrupt = w->corruption_tally > 0 || w->misreads; /* The nodes with good copies may be unreachable. */
    return r->broken || r->status == ERR_INVALID || r->status == ERR_DAMAGED || r->status == ERR_PROTOCOL ||
           (r->status == ERR_CORRUPT && !corrupt) || r->status == ERR_TOO_LARGE || r->status == ERR_AUTH ||
           r->status == ERR_REFUSED || (r->status == ERR_NO_SPACE && !full);
}

static void note_failure(struct workload *l, const struct user_request *q, const struct user_result *r) {
    if (l->failure[0] == '\0') {
        snprintf(l->failure, sizeof(l->failure), "request %d on %.60s returned %s: %.100s", (int)q->kind, q->name,
                 err_name(r->status), r->message);
    }
}

/* Returns whether the page's range includes the name: after `after`, and up to the last entry if more follow. */
static bool page_covers(const struct user_request *q, const struct user_result *r, const char *name) {
    const char *slash = strchr(name, '/');
    size_t prefix = strlen(q->name);
    if (prefix == 0 ? slash != NULL : strncmp(name, q->name, prefix) != 0) {
        return false;
    }
    if (strcmp(name, q->after) <= 0) {
        return false;
    }
    return !r->more || (r->entry_count > 0 && strcmp(name, r->entries[r->entry_count - 1].name) <= 0);
}

static void take_listing(struct worker *w, const struct user_result *r) {
    struct history *h = w->load->history;
    sim_note(w->load->swarm->sim, "  %u entries after '%s', from '%s' to '%s', %s", (unsigned)r->entry_count,
             w->request.after, r->entry_count > 0 ? r->entries[0].name : "",
             r->entry_count > 0 ? r->entries[r->entry_count - 1].name : "", r->more ? "and more" : "no more");
    for (uint32_t i = 1; i < r->entry_count; i++) {
        if (strcmp(r->entries[i - 1].name, r->entries[i].name) >= 0) {
            snprintf(w->load->failure, sizeof(w->load->failure), "a listing is out of order at %.60s",
                     r->entries[i].name);
        }
    }
    for (uint32_t name = 0; name < h->name_count; name++) {
        const uint8_t *version = NULL;
        if (!page_covers(&w->request, r, h->names[name].text)) {
            continue;
        }
        for (uint32_t i = 0; i < r->entry_count; i++) {
            if (strcmp(r->entries[i].name, h->names[name].text) == 0) {
                version = r->entries[i].version;
            }
        }
        history_listed(h, name, w->call_us, version);
    }
}

static bool is_of_name(enum user_kind kind) {
    return kind != USER_LIST && kind != USER_BUCKET && kind != USER_STORAGE;
}

/* A read that reports an age stays out of the history. All others must be linearizable, even if they allowed less. */
static void check_stale_read(struct worker *w, const struct user_result *r) {
    struct workload *l = w->load;
    log_line(w, "the state is at most %" PRIu64 " ms old", r->stale_age_ms);
    if (w->request.kind == USER_GET && r->status == 0 && !history_may_have_held(l->history, w->name, r->content)) {
        snprintf(l->failure, sizeof(l->failure), "a stale read returns content that %.60s never had", w->request.name);
    }
}

static void on_done(void *ctx, const struct user_result *result) {
    struct worker *w = ctx;
    struct workload *l = w->load;
    w->busy = false;
    log_result(w, result);
    if (unexplained(l->swarm, &w->request, result)) {
        note_failure(l, &w->request, result);
    }
    if (result->stale_age_ms > 0) {
        check_stale_read(w, result);
    } else if (is_of_name(w->request.kind)) {
        history_return(l->history, w->name, w->op, result);
    } else if (result->status == 0 && w->request.kind == USER_LIST) {
        take_listing(w, result);
    }
    if (w->request.kind == USER_PUT && result->status == 0) {
        history_acknowledge(l->history, w->name, w->op);
        /* The chunk boundaries of a composed file are unknown, so its chunks are not checked. */
        durability_acknowledged(&l->durability_checker, w->name, w->request.content,
                                w->request.pieces > 0 ? 0 : w->request.size);
    }
    if (l->acknowledged && w->request.kind == USER_PUT && result->status == 0) {
        l->acknowledged(l->acknowledged_ctx, w->request.size);
    }
}

static void send_request(struct worker *w) {
    struct workload *l = w->load;
    struct sim *s = l->swarm->sim;
    uint32_t host = 1 + (uint32_t)prng_below(&w->prng, l->swarm->count);
    draw_request(w);
    w->request.failover = prng_below(&w->prng, 2) ? 1 + (uint32_t)prng_below(&w->prng, l->swarm->count) : 0;
    const bool is_unusual = prng_below(&w->prng, 4) == 0;
    w->request.cuts = is_unusual && w->request.failover;
    if (l->interrupts && w->request.failover) {
        draw_interruption(w);
    }
    const bool is_read = w->request.kind == USER_GET || w->request.kind == USER_STAT || w->request.kind == USER_LIST;
    if (is_read && switch_is_on(l->swarm, SWITCH_STALE_READS)) {
        w->request.stale = prng_chance(&w->prng, STALE_CHANCE);
    }
    if (!history_has_space(l->history, w->name)) {
        return;
    }
    w->busy = true;
    w->call_us = sim_now_us(s);
    l->calls++;
    report_request(w, host);
    if (is_of_name(w->request.kind)) {
        w->op = history_call(l->history, w->name, &w->request);
    }
    user_call(sim_host(s, host), &w->request, on_done, w);
}

/* Schedules the next request. The time comes from that request's own stream, however long earlier requests take. */
static void draw_next(struct worker *w) {
    struct sim *s = w->load->swarm->sim;
    CHECK(w->drawn < UINT32_MAX - 1);
    draw_stream(w->load, STREAM_REQUEST + ((uint64_t)w->user << 32) + w->drawn + 1, &w->coming);
    sim_at(s, &w->think, sim_now_us(s) + 1 + prng_exponential(&w->coming, w->load->think_us));
}

static void on_think(struct event *e) {
    struct worker *w = CONTAINER(e, struct worker, think);
    const struct workload *l = w->load;
    const struct prng prng = w->coming;
    uint32_t number = ++w->drawn;
    draw_next(w);
    if (!w->busy && (!l->select || selected(&l->select[w->user - 1], number))) {
        w->prng = prng;
        w->number = number;
        send_request(w);
    }
}

/* ---- setup ------------------------------------------------------------------------------------------------------- */

void workload_init(struct workload *l, struct swarm *w, struct history *h) {
    *l = (struct workload){.swarm = w, .history = h};
    durability_init(&l->durability_checker, w, h);
    struct prng prng;
    draw_stream(l, 0, &prng);
    /* Some runs send many requests for few names, to catch results that are wrong only for a moment. */
    bool hot = prng_chance(&prng, 350000);
    l->hot = hot;
    l->users = (uint32_t)prng_range(&prng, 3, 7);
    l->think_us = hot ? prng_range(&prng, 100 * SIM_MS, 300 * SIM_MS) : prng_range(&prng, 300 * SIM_MS, 2 * SIM_SECOND);
    l->name_count = (uint32_t)(hot ? prng_range(&prng, 1, 3) : prng_range(&prng, 4, WORKLOAD_NAMES_MAX));
    for (uint32_t i = 0; i < l->name_count; i++) {
        l->names[i] = new_name(l, &prng);
    }
    l->keepsake_count = (uint32_t)prng_range(&prng, 0, WORKLOAD_KEEPSAKES_MAX);
    for (uint32_t i = 0; i < l->keepsake_count; i++) {
        l->long_lived_names[i] = new_name(l, &prng);
    }
    l->again = prng_chance(&prng, AGAIN_RUNS) || w->coded;
    for (uint32_t i = 0; i < l->users; i++) {
        l->workers[i].load = l;
        l->workers[i].user = i + 1;
        sim_event_init(&l->workers[i].think, on_think, 0);
    }
}

void workload_start(struct workload *l) {
    for (uint32_t i = 0; i < l->users; i++) {
        draw_next(&l->workers[i]);
    }
}

void workload_stop(struct workload *l) {
    for (uint32_t i = 0; i < l->users; i++) {
        sim_cancel(l->swarm->sim, &l->workers[i].think);
    }
}

bool workload_idle(const struct workload *l) {
    for (uint32_t i = 0; i < l->users; i++) {
        if (l->workers[i].busy) {
            return false;
        }
    }
    return true;
}
