/*
 * Deletes unreferenced chunks: those of a failed put, of a group that has moved away, or of a removal whose deletion
 * was lost in a crash.
 *
 *   IDLE ──a scan is due──▶ SCANNING ──a page of digests──▶ CHECKING ──unreferenced, still a candidate──▶ deleted
 *    ▲ └──noted digests are due──────────────────────────────▲  │
 *    └──────────────────────────────────────────────────────────┘
 *
 * The digests of a page become candidates before the references are read. From then on, a reported reference or a
 * queued write spares its digest. So a deletion is queued only if neither the tables nor any later report needs the
 * chunk. drops.c covers the references that arrive after that.
 *
 * The work follows the changes (I19). A chunk is noted for a later check when it is written or referenced, and when a
 * check could not decide about it. A scan of the whole store follows the start, a replaced or removed replica, each
 * scrub, and more noted chunks than the memory holds.
 */
#include <stdlib.h>

#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/base/due_set.h"
#include "node/chunks/internal.h"
#include "node/groups/recovery/heir.h"
#include "node/machine/losses.h"
#include "node/store/chunk_files/chunk_places.h"

#define SWEEP_MAGIC 0x53574550u
#define SWEEP_PAGE 64
#define SWEEP_PAUSE_MS 20      /* between pages */
#define SWEEP_SOON_MS 1000     /* after the first request: several groups are often removed together */
#define SWEEP_REST_FACTOR 10   /* the rest after a scan is at least this multiple of its length */
#define SWEEP_PAGE_MS_MAX 1000 /* a page counts for at most this, so that one stall does not postpone the next scan */

enum sweep_state { SWEEP_IDLE, SWEEP_SCANNING, SWEEP_CHECKING };

struct candidate {
    struct digest digest;
    struct machine_arc arc;
    bool spared;
    bool queried;    /* a replica of its group is here, so its tables decide */
    int status;      /* of find_reference() */
    uint32_t losses; /* pending in its arc */
};

struct sweep {
    uint32_t magic;
    struct chunks *chunks;
    struct timer timer;
    struct disk_op op;
    enum sweep_state state;
    bool started, has_warned;
    bool has_held;        /* since the last scan began, a chunk has stayed for a pending loss */
    struct due_set noted; /* digests, in the order of their times */
    uint64_t scan_ms;     /* when the next scan begins; DUE_NEVER if none is requested, or one is running */
    bool is_scanning;
    bool again;         /* requested during a scan */
    bool is_needed;     /* another scan must follow after the rest */
    uint64_t rest_ms;   /* between scans */
    bool begun;         /* `last` is set */
    struct digest last; /* the last digest that was scanned */
    struct candidate page[SWEEP_PAGE];
    uint32_t count;
    bool is_scanned; /* the current or last page belongs to a scan */
    uint64_t page_began_ms;
    uint64_t yields_until_ms; /* after a page that has waited for the disk */
    uint64_t pass_ms;         /* the length of this scan so far */
};

static struct sweep *sweep_of(struct disk_op *op) {
    struct sweep *s = CONTAINER(op, struct sweep, op);
    CHECK(s->magic == SWEEP_MAGIC);
    return s;
}

static uint64_t now_ms(const struct sweep *s) {
    return clock_now_ms(s->chunks->params.clock);
}

static void sweep_after(struct sweep *s, uint64_t pause_ms) {
    CHECK(s->state == SWEEP_IDLE);
    timer_start(s->chunks->params.timers, &s->timer, now_ms(s) + pause_ms);
}

/* Starts the timer for the next page, unless it fires earlier. A running page calls this when it ends. */
static void schedule(struct sweep *s) {
    const uint64_t due_ms = s->is_scanning ? 0 : MIN(s->scan_ms, due_set_first_ms(&s->noted));
    if (s->state != SWEEP_IDLE || due_ms == DUE_NEVER) {
        return;
    }
    const uint64_t at_ms = MAX(due_ms, now_ms(s) + SWEEP_PAUSE_MS);
    if (s->timer.slot == 0 || s->timer.at_ms > at_ms) {
        timer_start(s->chunks->params.timers, &s->timer, at_ms);
    }
}

static void request_scan(struct sweep *s, uint64_t pause_ms) {
    CHECK(!s->is_scanning);
    s->scan_ms = MIN(s->scan_ms, now_ms(s) + pause_ms);
    schedule(s);
}

/* A scan that has yet to begin covers every chunk. */
static void check_later(struct sweep *s, const struct digest *digest) {
    const struct chunks_tuning *tuning = &s->chunks->params.tuning;
    if (!s->started || s->chunks->stopped || s->scan_ms != DUE_NEVER || s->is_needed || s->again) {
        return;
    }
    due_set_add(&s->noted, digest, sizeof(*digest), now_ms(s) + tuning->sweep_every_ms);
    if (s->noted.bytes > tuning->sweep_keys_bytes) {
        due_set_clear(&s->noted);
        sweep_later(s->chunks);
    }
    schedule(s);
}

static void page_end(struct sweep *s) {
    if (s->is_scanned) {
        const uint64_t took_ms = now_ms(s) - s->page_began_ms;
        s->pass_ms += MIN(took_ms + SWEEP_PAUSE_MS, SWEEP_PAGE_MS_MAX);
        s->yields_until_ms = s->page_began_ms + YIELD_SCAN_SHARE * MIN(took_ms, SWEEP_PAGE_MS_MAX);
    }
    s->count = 0;
    s->state = SWEEP_IDLE;
    schedule(s);
}

static void pass_end(struct sweep *s) {
    s->rest_ms = MAX(s->pass_ms * SWEEP_REST_FACTOR, s->chunks->params.tuning.sweep_every_ms);
    s->is_scanning = false;
    if (s->again || s->is_needed) {
        request_scan(s, s->again ? SWEEP_SOON_MS : s->rest_ms);
    }
    s->again = s->is_needed = false;
}

/* ---- checking the references ------------------------------------------------------------------------------------- */

/* Returns 0 if the chunk has a reference, ERR_NOT_FOUND if it has none, or another error. */
static int find_reference(struct txn *t, const struct candidate *candidate) {
    struct query q = {.kind = QUERY_USED, .u.chunk.digest = candidate->digest};
    struct buf query, response;
    buf_init(&query, PEER_BODY_MAX);
    buf_init(&response, PEER_BODY_MAX);
    query_encode(&q, &query);
    int rc = query.error;
    if (rc) {
        goto done;
    }
    rc = machine_query(t, &candidate->arc, query.bytes, query.size, &response);
    if (rc) {
        goto done;
    }
    rc = machine_status_response(response.bytes, response.size);
done:
    buf_release(&query);
    buf_release(&response);
    return rc;
}

static int query_run(struct txn *t, struct disk_op *op) {
    struct sweep *s = sweep_of(op);
    for (uint32_t i = 0; i < s->count; i++) {
        struct candidate *candidate = &s->page[i];
        candidate->status = candidate->queried ? find_reference(t, candidate) : ERR_NOT_FOUND;
        if (candidate->queried && candidate->status == ERR_NOT_FOUND) {
            TRY(losses_pending(t, &candidate->arc, &candidate->losses));
        }
    }
    return 0;
}

/* An arc may have lost a reference together with its file. But a large removal leaves such chunks too, and must make
 * room (I21). Both the acceptance and any write start another scan. */
static bool is_held_for_loss(struct sweep *s, const struct candidate *candidate) {
    if (candidate->losses == 0 || candidate->spared) {
        return false;
    }
    if (!groups_free_space_low(s->chunks->params.groups)) {
        return true;
    }
    if (!s->has_warned) {
        s->has_warned = true;
        log_event(s->chunks->params.log, LOG_RESCUE, NULL,
                  "free space is low, so chunks without a reference are deleted although a loss is pending; those of "
                  "the files in 'shoal lost --record' stay");
    }
    return false;
}

static void drop_unused(struct sweep *s) {
    for (uint32_t i = 0; i < s->count; i++) {
        const struct candidate *candidate = &s->page[i];
        if (is_held_for_loss(s, candidate)) {
            s->has_held = true;
            continue;
        }
        if (candidate->spared || (candidate->status != 0 && candidate->status != ERR_NOT_FOUND)) {
            check_later(s, &candidate->digest); /* A replay may also remove a reference without reporting it. */
        } else if (candidate->status == ERR_NOT_FOUND && !drops_add(s->chunks, &candidate->digest)) {
            sweep_soon(s->chunks);
        }
    }
}

static void query_done(struct disk_op *op, int status) {
    struct sweep *s = sweep_of(op);
    CHECK(s->state == SWEEP_CHECKING);
    if (s->chunks->stopped) {
        return;
    }
    if (status == 0) {
        drop_unused(s);
    } else {
        sweep_later(s->chunks);
    }
    page_end(s);
}

static bool lists_self(const struct groups *g, const uint32_t *nodes, unsigned count) {
    for (unsigned i = 0; i < count; i++) {
        if (nodes[i] == groups_self(g)) {
            return true;
        }
    }
    return false;
}

static bool is_placed(const struct groups *g, uint32_t group) {
    const uint32_t *voters = NULL, *learners = NULL;
    const unsigned voter_count = groups_placed(g, group, &voters);
    const unsigned learner_count = groups_placed_learners(g, group, &learners);
    return lists_self(g, voters, voter_count) || lists_self(g, learners, learner_count);
}

static void check_references(struct sweep *s) {
    struct groups *g = s->chunks->params.groups;
    CHECK(s->state != SWEEP_CHECKING && s->count > 0);
    for (uint32_t i = 0; i < s->count; i++) {
        struct candidate *candidate = &s->page[i];
        struct groups_info info;
        uint32_t group = chunks_group_of(s->chunks, &candidate->digest);
        groups_info(g, group, &info);
        candidate->queried = info.here;
        /*
         * A replica that awaits its first snapshot, or has yet to reapply entries that a crash undid, does not know
         * which chunks it needs. Neither does a replica that is placed here but not created yet, perhaps because this
         * node lost its Raft state. These chunks may then be the only copies apart from one other node's.
         */
        if (info.here) {
            candidate->spared = info.applied == 0 || !info.recovered;
            groups_arc(g, group, &candidate->arc);
        } else {
            candidate->spared = is_placed(g, group);
        }
        /* Any node may have the last copy of a chunk whose reference a rescue has yet to restore. */
        if (groups_lacks_references(g, group)) {
            candidate->spared = true;
        }
    }
    s->state = SWEEP_CHECKING;
    s->op = (struct disk_op){.run = query_run, .done = query_done};
    disk_read_latest(s->chunks->params.disk, DISK_META, &s->op);
}

/* ---- scanning the chunk store ------------------------------------------------------------------------------------ */

static int scan_run(struct txn *t, struct disk_op *op) {
    struct sweep *s = sweep_of(op);
    CHECK(s->count == 0);
    while (s->count < chunks_page_rows(s->chunks, SWEEP_PAGE)) {
        struct digest found;
        int rc = chunk_next_listed(t, s->begun ? &s->last : NULL, &found);
        if (rc == ERR_NOT_FOUND) {
            break;
        }
        if (rc) {
            return rc;
        }
        s->page[s->count++] = (struct candidate){.digest = found};
        s->last = found;
        s->begun = true;
    }
    return 0;
}

static void scan_done(struct disk_op *op, int status) {
    struct sweep *s = sweep_of(op);
    CHECK(s->state == SWEEP_SCANNING && s->count <= SWEEP_PAGE);
    if (s->chunks->stopped) {
        return;
    }
    if (status) {
        s->is_needed = true;
    }
    if (status || s->count == 0) {
        pass_end(s);
        page_end(s);
    } else {
        check_references(s);
    }
}

static void scan(struct sweep *s) {
    if (!s->is_scanning) {
        s->is_scanning = true;
        s->scan_ms = DUE_NEVER;
        s->begun = s->has_held = false;
        s->pass_ms = 0;
        due_set_clear(&s->noted);
    }
    s->state = SWEEP_SCANNING;
    s->is_scanned = true;
    s->page_began_ms = now_ms(s);
    s->op = (struct disk_op){.run = scan_run, .done = scan_done};
    disk_read(s->chunks->params.disk, DISK_CHUNKS, &s->op);
}

/* ---- choosing the next page -------------------------------------------------------------------------------------- */

static bool has_due_digest(const struct sweep *s) {
    return due_set_first_ms(&s->noted) <= now_ms(s);
}

/* A chunk may be gone already. Its deletion then changes nothing. */
static void check_noted(struct sweep *s) {
    while (s->count < chunks_page_rows(s->chunks, SWEEP_PAGE) && has_due_digest(s)) {
        struct candidate *candidate = &s->page[s->count++];
        *candidate = (struct candidate){0};
        (void)due_set_take(&s->noted, &candidate->digest, sizeof(candidate->digest));
    }
    s->is_scanned = false;
    check_references(s);
}

/* The pages of a scan and those of noted chunks take turns. */
static void begin_page(struct sweep *s) {
    const bool is_scan_due = s->is_scanning || s->scan_ms <= now_ms(s);
    if (has_due_digest(s) && (s->is_scanned || !is_scan_due)) {
        check_noted(s);
    } else if (is_scan_due) {
        scan(s);
    } else {
        schedule(s);
    }
}

static void sweep_fire(struct timer *t) {
    struct sweep *s = CONTAINER(t, struct sweep, timer);
    CHECK(s->magic == SWEEP_MAGIC);
    CHECK(s->state == SWEEP_IDLE && s->count == 0);
    const struct groups *g = s->chunks->params.groups;
    if (disk_checking(s->chunks->params.disk)) {
        sweep_after(s, SWEEP_SOON_MS); /* a corrupt page could hide references */
    } else if (groups_member_state(g, groups_self(g)) == MEMBER_OUT) {
        sweep_after(s, SWEEP_SOON_MS); /* its arcs return when it is up, and need these chunks (I25) */
    } else if (drops_are_crowded(s->chunks)) {
        sweep_after(
            s, SWEEP_PAUSE_MS); /* a long queue lets the deletions in each file share their syncs, but is bounded */
    } else if (now_ms(s) < s->yields_until_ms && yield_has_clients(s->chunks) && !groups_free_space_low(g)) {
        sweep_after(s, s->yields_until_ms - now_ms(s));
    } else {
        begin_page(s);
    }
}

/* ---- interface --------------------------------------------------------------------------------------------------- */

void sweep_later(struct chunks *c) {
    struct sweep *s = c->sweep;
    if (!s->started || c->stopped) {
        return;
    }
    if (s->is_scanning) {
        s->is_needed = true;
    } else {
        request_scan(s, s->rest_ms);
    }
}

bool sweep_spare(struct chunks *c, const struct digest *digest) {
    struct sweep *s = c->sweep;
    CHECK(s && s->magic == SWEEP_MAGIC);
    if (s->has_held) {
        sweep_later(c);
    }
    check_later(s, digest);
    if (s->state == SWEEP_CHECKING) {
        for (uint32_t i = 0; i < s->count; i++) {
            if (digest_equal(&s->page[i].digest, digest)) {
                s->page[i].spared = true;
            }
        }
    }
    return drops_spare(c, digest);
}

void sweep_soon(struct chunks *c) {
    struct sweep *s = c->sweep;
    CHECK(s->magic == SWEEP_MAGIC);
    if (!s->started || c->stopped) {
        return;
    }
    if (s->is_scanning) {
        s->again = true;
    } else {
        request_scan(s, SWEEP_SOON_MS);
    }
}

int sweep_new(struct chunks *c) {
    struct sweep *s = calloc(1, sizeof(*s));
    if (!s) {
        return ERR_NOMEM;
    }
    s->magic = SWEEP_MAGIC;
    s->chunks = c;
    s->scan_ms = DUE_NEVER;
    s->timer.fire = sweep_fire;
    c->sweep = s;
    return 0;
}

void sweep_free(struct chunks *c) {
    struct sweep *s = c->sweep;
    if (s) {
        timer_stop(c->params.timers, &s->timer);
        due_set_clear(&s->noted);
        s->magic = 0;
        free(s);
        c->sweep = NULL;
    }
}

void sweep_start(struct chunks *c) {
    CHECK(!c->sweep->started);
    c->sweep->started = true;
    c->sweep->rest_ms = c->params.tuning.sweep_every_ms;
    sweep_later(c);
}

void sweep_stop(struct chunks *c) {
    timer_stop(c->params.timers, &c->sweep->timer);
}
