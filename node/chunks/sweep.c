/*
 * Deletes unreferenced chunks: those of a failed put, of a group that has moved away, or of a removal whose deletion
 * was lost in a crash.
 *
 *   IDLE ──time──▶ SCANNING ──a page of digests──▶ CHECKING ──unreferenced and still a candidate──▶ deleted
 *     ▲              ▲  └─none left─┐               │
 *     │              └──── pause ───┼───────────────┘
 *     └─────────────────────────────┘
 *
 * The digests of a page become candidates before the references are read. From then on, a reported reference or a
 * queued write spares its digest. So a deletion is queued only if neither the tables nor any later report needs the
 * chunk. drops.c covers the references that arrive after that.
 *
 * An idle node does not sweep (I19). A pass follows the start, any write or audit, each scrub, and a pass that could
 * not decide about a chunk.
 */
#include <stdlib.h>

#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/chunks/internal.h"
#include "node/groups/recovery/heir.h"
#include "node/machine/losses.h"
#include "node/store/chunk_files/chunk_places.h"

#define SWEEP_MAGIC 0x53574550u
#define SWEEP_PAGE 64
#define SWEEP_PAUSE_MS 20      /* between pages */
#define SWEEP_SOON_MS 1000     /* after the first request: several groups are often removed together */
#define SWEEP_REST_FACTOR 10   /* the rest after a pass is at least this multiple of its length */
#define SWEEP_PAGE_MS_MAX 1000 /* a page counts for at most this, so that one stall does not postpone the next pass */

enum sweep_state { SWEEP_IDLE, SWEEP_SCANNING, SWEEP_CHECKING, SWEEP_PAUSE };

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
    bool again;         /* requested during a sweep */
    bool is_needed;     /* another pass must follow after the rest */
    uint64_t rest_ms;   /* between passes */
    bool begun;         /* `last` is set */
    struct digest last; /* the last digest that was scanned */
    struct candidate page[SWEEP_PAGE];
    uint32_t count;
    uint64_t page_began_ms;
    uint64_t pass_ms; /* the length of this pass so far */
};

static struct sweep *sweep_of(struct disk_op *op) {
    struct sweep *s = CONTAINER(op, struct sweep, op);
    CHECK(s->magic == SWEEP_MAGIC);
    return s;
}

static void sweep_after(struct sweep *s, uint64_t pause_ms) {
    struct chunks *c = s->chunks;
    CHECK(s->state == SWEEP_IDLE || s->state == SWEEP_PAUSE);
    timer_start(c->params.timers, &s->timer, clock_now_ms(c->params.clock) + pause_ms);
}

static void schedule_next_scan(struct sweep *s, bool more) {
    const struct chunks_params *p = &s->chunks->params;
    uint64_t page_ms = clock_now_ms(p->clock) - s->page_began_ms + SWEEP_PAUSE_MS;
    s->pass_ms += MIN(page_ms, SWEEP_PAGE_MS_MAX);
    if (more) {
        s->state = SWEEP_PAUSE;
        sweep_after(s, SWEEP_PAUSE_MS);
    } else {
        s->rest_ms = MAX(s->pass_ms * SWEEP_REST_FACTOR, p->tuning.sweep_every_ms);
        s->state = SWEEP_IDLE;
        if (s->again || s->is_needed) {
            sweep_after(s, s->again ? SWEEP_SOON_MS : s->rest_ms);
        }
        s->begun = s->again = s->is_needed = false;
        s->pass_ms = 0;
    }
    s->count = 0;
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
 * room (I21). Both the acceptance and any write start another pass. */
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
            continue;
        }
        if (candidate->spared || (candidate->status != 0 && candidate->status != ERR_NOT_FOUND)) {
            s->is_needed = true; /* A replay may also remove a reference without reporting it. */
        } else if (candidate->status == ERR_NOT_FOUND && !drops_add(s->chunks, &candidate->digest)) {
            s->again = true;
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
        s->is_needed = true;
    }
    schedule_next_scan(s, true);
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
    CHECK(s->state == SWEEP_SCANNING && s->count > 0);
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
        schedule_next_scan(s, false);
    } else {
        check_references(s);
    }
}

static void scan(struct sweep *s) {
    s->state = SWEEP_SCANNING;
    s->count = 0;
    s->page_began_ms = clock_now_ms(s->chunks->params.clock);
    s->op = (struct disk_op){.run = scan_run, .done = scan_done};
    disk_read(s->chunks->params.disk, DISK_CHUNKS, &s->op);
}

static void sweep_fire(struct timer *t) {
    struct sweep *s = CONTAINER(t, struct sweep, timer);
    CHECK(s->magic == SWEEP_MAGIC);
    CHECK(s->state == SWEEP_IDLE || s->state == SWEEP_PAUSE);
    if (disk_checking(s->chunks->params.disk)) {
        sweep_after(s, SWEEP_SOON_MS); /* a corrupt page could hide references */
    } else if (drops_are_crowded(s->chunks)) {
        s->state = SWEEP_PAUSE; /* a long queue lets the deletions in each file share their syncs, but is bounded */
        sweep_after(s, SWEEP_PAUSE_MS);
    } else {
        scan(s);
    }
}

/* ---- interface --------------------------------------------------------------------------------------------------- */

void sweep_later(struct chunks *c) {
    struct sweep *s = c->sweep;
    if (!s->started || c->stopped) {
        return;
    }
    if (s->state != SWEEP_IDLE) {
        s->is_needed = true;
    } else if (s->timer.slot == 0) {
        sweep_after(s, s->rest_ms);
    }
}

bool sweep_spare(struct chunks *c, const struct digest *digest) {
    struct sweep *s = c->sweep;
    CHECK(s && s->magic == SWEEP_MAGIC);
    sweep_later(c);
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
    if (s->state != SWEEP_IDLE) {
        s->again = true;
        return;
    }
    uint64_t soon = clock_now_ms(c->params.clock) + SWEEP_SOON_MS;
    if (s->timer.slot == 0 || s->timer.at_ms > soon) {
        sweep_after(s, SWEEP_SOON_MS);
    }
}

int sweep_new(struct chunks *c) {
    struct sweep *s = calloc(1, sizeof(*s));
    if (!s) {
        return ERR_NOMEM;
    }
    s->magic = SWEEP_MAGIC;
    s->chunks = c;
    s->timer.fire = sweep_fire;
    c->sweep = s;
    return 0;
}

void sweep_free(struct chunks *c) {
    struct sweep *s = c->sweep;
    if (s) {
        timer_stop(c->params.timers, &s->timer);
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
