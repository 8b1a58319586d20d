/*
 * The scrub reads this node's rows and chunks once per period, so that corruption of unused data is found while an
 * intact copy still exists. Reading verifies, and corrupt data is repaired from other nodes. scrub_internal.h lists
 * the tables.
 *
 *   LOADING ──▶ IDLE ──due, or requested──▶ READING ──page──▶ PAUSE ──▶ READING ... ──last page──▶ IDLE
 *
 * A pass begins half a period after the previous one began, and is paced to take at most the other half. It yields to
 * clients: while this node stores, fetches or receives chunks, or the loop is late, each pause is several times as long
 * as the read before it. A row of LOCAL holds the position of the pass and the result of the last one.
 *
 * A replica cannot verify a shard alone. Before a page ends, each of its shards is decoded with those of other nodes
 * and compared with the verified chunk (FETCH_SCRUB).
 *
 * A corrupt chunk is pulled again (repair.c), and a corrupt group state is rebuilt from another node
 * (node/groups/recovery/rebuild.c). No other node has this node's local rows and journal, so their corruption is only
 * reported. The scan cannot see a missing chunk, so each pass also starts an audit of the references. That audit
 * relies on the store's index. If the scan then finds a fault in a file, a second one looks up each chunk in its file.
 */
#include "node/chunks/scrub_internal.h"
#include "node/store/repair/store_report.h"

#include "crypto/minmax.h"
#include "node/base/container.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SCRUB_REPORT_MAX 256
#define SCRUB_MAGIC 0x53435255u
#define SCRUB_ROW_MAX 1024
#define SCRUB_SLEEP_MAX_MS (3600 * 1000) /* longest sleep before a pass, because the wall clock may jump */
#define SCRUB_RETRY_MS 1000              /* after a read error, or when repair cannot track more chunks */
#define SCRUB_TRIES 3                    /* attempts at a page that cannot be read */
#define SCRUB_SAVE_MS 60000              /* first interval between saves of the position */
#define SCRUB_SAVES 20                   /* saves per period, if that gives a shorter interval */
#define SCRUB_UPTIME_SHARE 4             /* later intervals are this fraction of the uptime */
#define SCRUB_STEP_MS 20                 /* minimum pause between pages */
#define SCRUB_LATE_MS 50                 /* a timer that fires this late indicates a busy loop */
#define SCRUB_YIELD 8                    /* then, or while clients wait, the pause is this multiple of the read time */
#define SCRUB_RATE_MIN (64 * 1024)       /* bytes per second */
#define SCRUB_RATE_NOW ((uint64_t)4 << 30) /* more than any disk */
#define SCRUB_CHUNK_PAGES 8 /* per second: higher rates read larger pages, whose chunks are hashed together */
#define SCRUB_SHORT_ID 8
#define ROWS_PERMILLE 100   /* of a pass; rows are usually the smaller part */
#define CHUNKS_PERMILLE 899 /* a running pass never shows as complete */
#define PERMILLE 1000

static const struct slice ROW_KEY = {.bytes = (const uint8_t *)"scrub", .size = 5};

enum scrub_state { SCRUB_LOADING, SCRUB_IDLE, SCRUB_READING, SCRUB_PAUSE };

struct scrub {
    uint32_t magic;
    struct chunks *chunks;
    struct timer timer;
    struct scrub_page page;
    struct disk_op io; /* loads or saves the row of LOCAL */
    enum scrub_state state;
    bool settles; /* the pass was begun for corruption found at startup, and save_done must call disk_settle */
    bool saving, save_again;
    bool requested;    /* the pass was requested, so it need not be spread over the period */
    bool stale;        /* the page being read belongs to an abandoned pass */
    bool doubts_index; /* this pass has started the second audit */
    struct scrub_position place;
    struct chunks_scrub info; /* as reported to callers */
    uint64_t last_began_ms;   /* wall clock */
    uint64_t started_ms, saved_ms, submitted_ms;
    uint32_t tries, reported; /* reported: finds of the page that have been reported */
    uint32_t chunks_permille; /* a copy, because a disk thread may be changing the page */
    uint64_t undecoded;       /* shards of this pass that could not be compared with their chunk */
    struct shard_check {
        struct scrub *scrub;
        const struct digest *digest;
    } shard_checks[DIGEST_BATCH];
    uint32_t decoding; /* those of them that are running */
    struct buf row;
    /* Every pass finds the corruption again that only an operator can repair. To count each case once, `standing`
     * holds the cases that are counted and not yet repaired, and `seen` those that this pass has found. */
    uint32_t standing[CORRUPTION_KINDS_COUNT], seen[CORRUPTION_KINDS_COUNT];
};

static struct scrub *scrub_of(struct timer *t) {
    struct scrub *s = CONTAINER(t, struct scrub, timer);
    CHECK(s->magic == SCRUB_MAGIC);
    return s;
}

static uint64_t now_ms(const struct scrub *s) {
    return clock_now_ms(s->chunks->params.clock);
}

static void fire_after(struct scrub *s, uint64_t ms) {
    timer_start(s->chunks->params.timers, &s->timer, now_ms(s) + ms);
}

/* ---- the row ---------------------------------------------------------------------------------------------------- */

static void encode(const struct scrub *s, struct buf *b) {
    const struct scrub_row row = {
        .info = s->info, .last_began_ms = s->last_began_ms, .requested = s->requested, .place = s->place};
    scrub_row_encode(&row, b);
}

static int decode(struct scrub *s, struct slice value) {
    struct scrub_row row;
    TRY(scrub_row_decode(value, &row));
    s->info = row.info;
    s->requested = row.requested;
    s->place = row.place;
    s->last_began_ms = row.last_began_ms;
    return 0;
}

static struct scrub *scrub_of_io(struct disk_op *op) {
    struct scrub *s = CONTAINER(op, struct scrub, io);
    CHECK(s->magic == SCRUB_MAGIC);
    return s;
}

static int save_run(struct txn *t, struct disk_op *op) {
    const struct scrub *s = scrub_of_io(op);
    return txn_put(t, TABLE_LOCAL, ROW_KEY, (struct slice){s->row.bytes, s->row.size});
}

static void save(struct scrub *s);

static void save_done(struct disk_op *op, int status) {
    struct scrub *s = scrub_of_io(op);
    CHECK((status == 0 || s->chunks->stopped) && s->saving);
    s->saving = false;
    if (s->chunks->stopped) {
        return;
    }
    if (s->save_again) {
        save(s);
    } else if (s->settles) {
        /* The saved pass resumes after a restart, so the store need not report the corruption again. */
        s->settles = false;
        disk_settle(s->chunks->params.disk, DISK_CHUNKS);
    }
}

/* The buffer must not change during a write, so a save that is requested meanwhile follows it. */
static void save(struct scrub *s) {
    s->save_again = s->saving;
    if (s->saving || s->chunks->stopped || !disk_has_space(s->chunks->params.disk, DISK_LOG, SCRUB_ROW_MAX)) {
        return;
    }
    s->saving = true;
    s->saved_ms = now_ms(s);
    buf_clear(&s->row);
    encode(s, &s->row);
    CHECK(s->row.error == 0); /* the row is bounded, and the first save allocated the buffer */
    s->io = (struct disk_op){.run = save_run, .done = save_done};
    disk_write(s->chunks->params.disk, DISK_LOG, &s->io);
}

/* ---- pace ------------------------------------------------------------------------------------------------------- */

static uint64_t half_period_ms(const struct scrub *s) {
    return s->chunks->params.tuning.scrub_period_ms / 2;
}

static uint64_t rate(const struct scrub *s) {
    if (s->info.rate > 0) {
        return s->info.rate;
    }
    if (s->requested) {
        return SCRUB_RATE_NOW;
    }
    /* A quarter above the required rate, to allow for the time that is not spent reading. */
    uint64_t seconds = half_period_ms(s) * 4 / 5 / 1000 + 1;
    uint64_t needed = disk_used_bytes(s->chunks->params.disk) / seconds;
    return MAX(needed, SCRUB_RATE_MIN);
}

/* A rebuild counts as a client, because a missing copy is a greater risk than an unverified one. */
static bool clients_wait(const struct chunks *c) {
    if (clock_now_ms(c->params.clock) < groups_pace(c->params.groups)->restoring_until_ms) {
        return true;
    }
    return !TAILQ_EMPTY(&c->incoming) || !TAILQ_EMPTY(&c->writes) || c->params.hooks.busy(c->params.hooks.ctx);
}

static void pause_after_page(struct scrub *s) {
    uint64_t exact = clock_exact_us(s->chunks->params.clock) / 1000;
    uint64_t took = exact > s->submitted_ms ? exact - s->submitted_ms : 0;
    uint64_t per_second = rate(s);
    /* This is bytes * 1000 / per_second: the time that the page may take at the scrub's rate. */
    uint64_t ms = s->page.bytes / per_second * 1000 + s->page.bytes % per_second * 1000 / per_second;
    ms -= MIN(took, ms);
    bool late = s->submitted_ms > s->timer.at_ms + SCRUB_LATE_MS;
    uint64_t least = SCRUB_STEP_MS;
    if (clients_wait(s->chunks) || late) {
        least += SCRUB_YIELD * took;
    } else if (s->requested) {
        least = 1;
    }
    s->state = SCRUB_PAUSE;
    fire_after(s, MAX(ms, least));
}

/* ---- reporting corruption ---------------------------------------------------------------------------------------- */

static const char *format_key(const struct scrub_find *find, char out[HEX_SIZE(SCRUB_SHORT_ID)]) {
    hex_encode(find->key, MIN(find->key_size, SCRUB_SHORT_ID), out);
    return out;
}

/* Finds the group that the row belongs to. Returns false if this node has no replica of it. */
static bool group_of_row(const struct scrub *s, enum scrub_stage stage, const struct scrub_find *find, uint32_t *ret) {
    const struct groups *g = s->chunks->params.groups;
    struct groups_info info;
    uint32_t group = GROUPS_ROOT;
    if (stage == SCRUB_APPLIED && find->key_size == sizeof(group)) {
        group = get_u32(find->key);
    } else if (stage != SCRUB_ROOT && find->key_size >= sizeof(uint64_t)) {
        group = groups_of(g, get_u64(find->key));
    } else if (stage != SCRUB_ROOT) {
        return false;
    }
    if (group >= groups_count(g)) {
        return false;
    }
    groups_info(g, group, &info);
    *ret = group;
    return info.here;
}

/* Logs corruption that only an operator can repair. It counts as new only if this pass has seen more than is known. */
static void __attribute__((format(printf, 3, 4)))
report_standing(struct scrub *s, enum corruption_kind kind, const char *format, ...) {
    char text[SCRUB_REPORT_MAX];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    if (++s->seen[kind] > s->standing[kind]) {
        s->standing[kind]++;
        corruption_found(s->chunks->params.corruption, kind, "%s", text);
    } else {
        log_event(s->chunks->params.log, LOG_CORRUPTION, NULL, "%s", text);
    }
}

static void count_vanished_as_repaired(struct scrub *s) {
    for (int kind = 0; kind < CORRUPTION_KINDS_COUNT; kind++) {
        for (; s->standing[kind] > s->seen[kind]; s->standing[kind]--) {
            corruption_repaired(s->chunks->params.corruption, (enum corruption_kind)kind,
                                "corruption that an earlier scrub found is gone");
        }
    }
}

static void report_row(struct scrub *s, enum scrub_stage stage, const struct scrub_find *find) {
    char key[HEX_SIZE(SCRUB_SHORT_ID)];
    uint32_t group = 0;
    format_key(find, key);
    if (scrub_env(stage) == DISK_LOG) {
        report_standing(
            s, stage == SCRUB_LOCAL ? CORRUPTION_LOCAL : CORRUPTION_JOURNAL,
            "log: row %s... of table '%s' is corrupt; restart this node while the others are running, so that "
            "it can recover the missing data",
            key, scrub_table_name(stage));
    } else if (find->status == ERR_CORRUPT) {
        report_standing(
            s, CORRUPTION_STATE,
            "meta: row %s... of table '%s' has a valid checksum, but its content does not match its digest: "
            "the file was corrupted before it was stored; put it again",
            key, scrub_table_name(stage));
    } else if (group_of_row(s, stage, find, &group)) {
        groups_report_corruption(s->chunks->params.groups, group, "during a scrub");
    } else {
        log_event(s->chunks->params.log, LOG_CORRUPTION, NULL,
                  "meta: row %s... of table '%s' is corrupt, but belongs to no arc on this node; no action is needed",
                  key, scrub_table_name(stage));
    }
}

/* Reports a find. Returns false if repair cannot track another chunk. */
static bool report_find(struct scrub *s, const struct scrub_find *find) {
    enum scrub_stage stage = s->page.from.stage;
    if (stage != SCRUB_CHUNKS) {
        report_row(s, stage, find);
        return true;
    }
    struct digest d;
    CHECK(find->key_size == sizeof(d));
    memcpy(&d, find->key, sizeof(d));
    return repair_report_corrupt(s->chunks, &d);
}

/* ---- a pass ----------------------------------------------------------------------------------------------------- */

static void wait_for_next_pass(struct scrub *s) {
    uint64_t wall = clock_wall_ms(s->chunks->params.clock);
    uint64_t half = half_period_ms(s);
    uint64_t since = wall > s->last_began_ms ? wall - s->last_began_ms : 0;
    uint64_t wait = half - MIN(since, half);
    s->state = SCRUB_IDLE;
    fire_after(s, MIN(wait, SCRUB_SLEEP_MAX_MS));
}

static void pass_begin(struct scrub *s) {
    s->place = (struct scrub_position){0};
    s->last_began_ms = clock_wall_ms(s->chunks->params.clock);
    s->info.running = true;
    s->info.rows = s->info.chunks = s->info.found = 0;
    memset(s->seen, 0, sizeof(s->seen));
    s->tries = 0;
    s->undecoded = 0;
    s->doubts_index = false;
    repair_audit(s->chunks, !s->settles);
    sweep_later(s->chunks);
    save(s);
}

/* A store of one file has no index, so the first audit has looked into that file. */
static void doubt_index(struct scrub *s) {
    if (s->place.stage == SCRUB_CHUNKS && s->page.order.file.count > 1 && !s->doubts_index) {
        s->doubts_index = true;
        repair_audit(s->chunks, false);
    }
}

static void pass_end(struct scrub *s) {
    s->info.running = false;
    s->info.ended_ms = clock_wall_ms(s->chunks->params.clock);
    s->info.last_rows = s->info.rows;
    s->info.last_chunks = s->info.chunks;
    s->requested = false;
    count_vanished_as_repaired(s);
    if (s->undecoded > 0) {
        log_event(s->chunks->params.log, LOG_SCRUB, NULL,
                  "%" PRIu64 " shards were checked only against their checksums, because too few other shards were "
                  "available; if 'shoal status' is ok, run 'shoal scrub --now' to verify them",
                  s->undecoded);
    }
    log_event(s->chunks->params.log, LOG_SCRUB,
              LOG_FIELDS({"rows", s->info.rows}, {"chunks", s->info.chunks}, {"damaged", s->info.found}),
              "finished: checked %" PRIu64 " rows and %" PRIu64 " chunks, %" PRIu64 " corrupt", s->info.rows,
              s->info.chunks, s->info.found);
    save(s);
    wait_for_next_pass(s);
}

static void next_table(struct scrub *s) {
    s->place = (struct scrub_position){.stage = s->place.stage + 1};
    s->tries = 0;
    s->chunks_permille = 0;
    scrub_order_release(&s->page.order);
}

/* The table's structure is corrupt, or the disk has failed. After SCRUB_TRIES, skips the rest of the table, or
 * of one file of chunks. */
static void page_failed(struct scrub *s, int status) {
    if (++s->tries < SCRUB_TRIES) {
        s->state = SCRUB_PAUSE;
        fire_after(s, SCRUB_RETRY_MS);
        return;
    }
    s->info.found++;
    doubt_index(s);
    report_standing(
        s, s->place.stage == SCRUB_CHUNKS ? CORRUPTION_CHUNK : CORRUPTION_STATE,
        "cannot read the rest of table '%s', so it was not scrubbed: %s; while the other nodes are healthy, "
        "replace this node by joining with an empty directory",
        scrub_table_name(s->place.stage), err_text(status));
    if (s->place.stage == SCRUB_CHUNKS && scrub_order_next_file(&s->page.order)) {
        scrub_order_position(&s->page.order, &s->place);
        s->tries = 0;
    } else {
        next_table(s);
    }
    pause_after_page(s);
}

/* Grows with the uptime: a node that restarts often still makes progress, and an idle one seldom writes. */
static uint64_t save_interval_ms(const struct scrub *s) {
    uint64_t most_ms = s->chunks->params.tuning.scrub_period_ms / SCRUB_SAVES;
    uint64_t ms = (now_ms(s) - s->started_ms) / SCRUB_UPTIME_SHARE;
    ms = MAX(ms, SCRUB_SAVE_MS);
    return MIN(ms, most_ms);
}

static void report_page_and_advance(struct scrub *s) {
    const struct scrub_page *p = &s->page;
    while (s->reported < p->find_count) {
        if (!report_find(s, &p->finds[s->reported])) {
            s->state = SCRUB_PAUSE; /* the page is then read again */
            fire_after(s, SCRUB_RETRY_MS);
            return;
        }
        s->reported++;
    }

    if (p->find_count > 0 || p->contradicts_index) {
        doubt_index(s);
    }
    s->info.rows += p->rows;
    s->info.chunks += p->chunks;
    s->chunks->params.metrics->scrubbed_rows += p->rows;
    s->chunks->params.metrics->scrubbed_chunks += p->chunks;
    s->info.found += p->find_count;
    s->place = p->to;
    if (s->place.stage == SCRUB_CHUNKS) {
        s->chunks_permille = scrub_order_permille(&p->order);
    }
    if (p->end) {
        next_table(s);
    }
    if (now_ms(s) >= s->saved_ms + save_interval_ms(s) && s->place.stage < SCRUB_STAGES) {
        save(s);
    }
    pause_after_page(s);
}

static void end_page_if_decoded(struct scrub *s) {
    if (s->decoding > 0) {
        return;
    }
    if (s->stale) {
        s->stale = false;
        pause_after_page(s);
    } else {
        report_page_and_advance(s);
    }
}

static void shard_decoded(void *ctx, int status, uint8_t *stored, size_t size) {
    const struct shard_check *check = ctx;
    struct scrub *s = check->scrub;
    CHECK(s->magic == SCRUB_MAGIC && s->state == SCRUB_READING && s->decoding > 0);
    s->decoding--;
    free(stored);
    s->page.bytes += size;
    if (status == ERR_DAMAGED) {
        scrub_page_add_find(&s->page, (struct slice){check->digest->bytes, DIGEST_SIZE}, ERR_CORRUPT);
    } else if (status && !s->stale) {
        s->undecoded++;
    }
    end_page_if_decoded(s);
}

/* Verifies the page's shards together, because each waits for the disks of other nodes. */
static void decode_shards(struct scrub *s) {
    for (uint32_t i = 0; i < s->page.shard_count && !s->stale; i++) {
        const struct digest *d = &s->page.shards[i];
        struct groups_info info;
        groups_info(s->chunks->params.groups, chunks_group_of(s->chunks, d), &info);
        if (info.here) { /* otherwise the sweep will delete the shard */
            s->shard_checks[i] = (struct shard_check){s, d};
            s->decoding++;
            (void)fetch_begin(s->chunks, d, FETCH_SCRUB, shard_decoded, &s->shard_checks[i]);
        }
    }
    end_page_if_decoded(s);
}

static void page_read_done(struct disk_op *op, int status) {
    struct scrub_page *p = CONTAINER(op, struct scrub_page, op);
    struct scrub *s = CONTAINER(p, struct scrub, page);
    CHECK(s->magic == SCRUB_MAGIC && s->state == SCRUB_READING);
    if (s->chunks->stopped) {
        return;
    }
    s->reported = 0;
    if (status && !s->stale) {
        page_failed(s, status);
        return;
    }
    s->tries = 0;
    decode_shards(s);
}

static void begin_page(struct scrub *s) {
    struct disk *d = s->chunks->params.disk;
    s->state = SCRUB_READING;
    s->page.from = s->place;
    s->page.judge = s->chunks->params.hooks.judge;
    s->page.capacity = chunks_page_rows(s->chunks, SCRUB_ROWS);
    if (clients_wait(s->chunks)) {
        s->page.chunk_bytes = 0;
    } else {
        s->page.chunk_bytes = rate(s) / SCRUB_CHUNK_PAGES;
    }
    s->page.op = (struct disk_op){.run = scrub_page_run, .done = page_read_done};
    s->submitted_ms = clock_exact_us(s->chunks->params.clock) / 1000;
    disk_read(d, scrub_env(s->place.stage), &s->page.op);
}

static void scrub_fire(struct timer *t) {
    struct scrub *s = scrub_of(t);
    uint64_t wall = clock_wall_ms(s->chunks->params.clock);
    CHECK(s->state == SCRUB_IDLE || s->state == SCRUB_PAUSE);
    if (!s->info.running) {
        /* A clock that was set back makes a pass due at once, because it could otherwise postpone it for years. */
        bool due = wall < s->last_began_ms || wall - s->last_began_ms >= half_period_ms(s);
        if (!due && !s->requested) {
            wait_for_next_pass(s);
            return;
        }
        pass_begin(s);
    }
    if (s->place.stage == SCRUB_STAGES) {
        pass_end(s);
    } else {
        begin_page(s);
    }
}

/* ---- startup ----------------------------------------------------------------------------------------------------- */

/* Runs on a disk thread while the loop may read the scrub's state, so it only copies the row's bytes. */
static int load_run(struct txn *t, struct disk_op *op) {
    struct scrub *s = scrub_of_io(op);
    struct slice value;
    buf_clear(&s->row);
    TRY(txn_get(t, TABLE_LOCAL, ROW_KEY, &value));
    buf_append(&s->row, value.bytes, value.size);
    return 0;
}

static void load_done(struct disk_op *op, int status) {
    struct scrub *s = scrub_of_io(op);
    CHECK(s->state == SCRUB_LOADING);
    if (s->chunks->stopped) {
        return;
    }
    if (status == 0) {
        if (s->row.error) {
            status = ERR_CORRUPT;
        } else {
            status = decode(s, (struct slice){s->row.bytes, s->row.size});
        }
    }
    if (status && status != ERR_NOT_FOUND) {
        corruption_found(s->chunks->params.corruption, CORRUPTION_LOCAL,
                         "log: the saved scrub position is corrupt; the scrub restarts from the beginning");
        corruption_repaired(s->chunks->params.corruption, CORRUPTION_LOCAL, "log: replaced the saved scrub position");
    }
    if (status) { /* a new node waits half a period; after corruption a pass is due at once */
        s->last_began_ms = clock_wall_ms(s->chunks->params.clock);
        if (status != ERR_NOT_FOUND) {
            s->last_began_ms -= half_period_ms(s);
        }
        save(s); /* otherwise a node that restarts every half period would never scrub */
    }

    /* The store found corruption at startup. An audit checks only the first piece of each chunk and would miss the loss
     * of a later one, so a full pass begins now. */
    if (!store_report_is_clean(disk_report(s->chunks->params.disk, DISK_CHUNKS))) {
        s->requested = s->settles = true;
        pass_begin(s);
    }
    wait_for_next_pass(s);
    if (s->requested || s->info.running) {
        fire_after(s, SCRUB_STEP_MS);
    }
}

void scrub_start(struct chunks *c) {
    struct scrub *s = c->scrub;
    s->started_ms = now_ms(s);
    s->io = (struct disk_op){.run = load_run, .done = load_done};
    disk_read(c->params.disk, DISK_LOG, &s->io);
}

void scrub_stop(struct chunks *c) {
    timer_stop(c->params.timers, &c->scrub->timer);
}

int scrub_new(struct chunks *c) {
    struct scrub *s = calloc(1, sizeof(*s));
    if (!s) {
        return ERR_NOMEM;
    }
    s->magic = SCRUB_MAGIC;
    s->chunks = c;
    s->timer.fire = scrub_fire;
    s->state = SCRUB_LOADING;
    buf_init(&s->row, SCRUB_ROW_MAX);
    scrub_order_release(&s->page.order);
    c->scrub = s;
    return 0;
}

void scrub_free(struct chunks *c) {
    struct scrub *s = c->scrub;
    if (s) {
        timer_stop(c->params.timers, &s->timer);
        buf_release(&s->row);
        scrub_order_release(&s->page.order);
        s->magic = 0;
        free(s);
        c->scrub = NULL;
    }
}

/* ---- interface --------------------------------------------------------------------------------------------------- */

static uint32_t permille(const struct scrub *s) {
    const struct scrub_position *p = &s->place;
    if (!s->info.running) {
        return 0;
    }
    if (p->stage < SCRUB_CHUNKS) {
        return ROWS_PERMILLE * p->stage / SCRUB_CHUNKS;
    }
    if (p->stage == SCRUB_STAGES) {
        return ROWS_PERMILLE + CHUNKS_PERMILLE;
    }
    return ROWS_PERMILLE + CHUNKS_PERMILLE * s->chunks_permille / PERMILLE;
}

void chunks_scrub_info(const struct chunks *c, struct chunks_scrub *out) {
    *out = c->scrub->info;
    out->done_permille = permille(c->scrub);
}

int chunks_scrub(struct chunks *c, bool now, uint64_t rate_bytes) {
    struct scrub *s = c->scrub;
    if (c->stopped || s->state == SCRUB_LOADING) {
        return ERR_UNAVAILABLE;
    }
    if (rate_bytes != CHUNKS_SCRUB_RATE_KEEP) {
        s->info.rate = rate_bytes;
    }
    if (now) {
        s->requested = true;
        pass_begin(s);
        s->stale = s->state == SCRUB_READING;
        if (!s->stale) {
            s->state = SCRUB_PAUSE;
            fire_after(s, 0);
        }
    } else {
        save(s);
    }
    return 0;
}
