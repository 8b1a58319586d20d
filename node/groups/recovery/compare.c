/* Compares the replicas of a group. Checksums cannot detect a row that was written wrong or replaced by an old version,
 * but the state then differs from that of the other replicas at the same index.
 *
 * The leader appends a comparison entry, which holds only a stamp. Each replica applies it, makes its state durable,
 * opens a view and resumes applying. All views thus show the same index, however busy the group is. The replica
 * computes a digest of its view in small slices, and caches it. The leader collects the digests:
 *
 *   all are equal                   nothing to do
 *   a majority is equal             the others are rebuilt; a leader among them transfers leadership first
 *   no majority, all responded      the leader's state wins, because clients have seen it; keeping both would let the
 *                                   next failover silently change the data
 *   no majority, some are missing   nothing is decided in this round
 *
 * An idle group gets no entry, so that an idle swarm writes nothing. All its replicas rest at the last index, and each
 * begins its digest when the leader requests it. If one has moved on, or runs a release that cannot do this, the leader
 * starts again with an entry.
 *
 * A replica with a row that fails its checksum supplies no digest (rebuild.c). Each leader compares its groups one at a
 * time, and all of them within tuning.compare_ms. */
#include <inttypes.h>
#include <stdlib.h>

#include "node/base/container.h"
#include "node/groups/internal.h"

#define SLICE_BYTES (256 * 1024) /* Bytes of rows that one disk operation reads. */
#define SLICE_PAUSE_MS 10        /* Pause between slices. */
#define POLL_MS 200              /* Interval between requests to replicas that have not finished. */
#define POLL_LIMIT_MS 60000      /* Timeout for collecting all digests. */
#define IDLE_MS 10000            /* A group without a command for this long counts as idle. */
#define EVERY_MS_MIN 20          /* Minimum interval between two groups. */

struct comparison {
    TAILQ_ENTRY(comparison) link;
    struct disk_op op;
    struct groups *groups;
    uint32_t group, generation;
    uint64_t replica, index;
    struct machine_arc arc;
    struct disk_view *view; /* NULL while the state is being made durable. */
    struct machine_cursor cursor;
    struct digest sum;
    struct timer pause;
};

static struct comparison *comparison_of(struct disk_op *op) {
    return CONTAINER(op, struct comparison, op);
}

/* ---- computing a replica's digest -------------------------------------------------------------------------------- */

static void keep(struct groups *g, uint32_t group, uint64_t replica, uint64_t index, int status,
                 const struct digest *sum) {
    struct compared *c = &g->compared[g->compared_next++ % COMPARED_MAX];
    *c = (struct compared){.group = group, .replica = replica, .index = index, .status = status};
    if (sum) {
        c->digest = *sum;
    }
}

static struct compared *find(struct groups *g, uint32_t group, uint64_t replica, uint64_t index) {
    for (uint32_t i = 0; i < COMPARED_MAX; i++) {
        struct compared *c = &g->compared[i];
        if (c->index == index && c->group == group && c->replica == replica && index != 0) {
            return c;
        }
    }
    return NULL;
}

static struct replica *replica_of(const struct comparison *c) {
    struct replica *r = c->groups->replicas[c->group];
    return r && r->id == c->replica ? r : NULL;
}

static void comparison_over(struct comparison *c, int status) {
    struct groups *g = c->groups;
    struct replica *r = replica_of(c);
    CHECK(g->comparing > 0);
    TAILQ_REMOVE(&g->comparisons, c, link);
    g->comparing--;
    timer_stop(g->params.timers, &c->pause);
    if (c->view) {
        disk_view_close(c->view);
    }
    bool ours = r && r->generation == c->generation;
    keep(g, c->group, c->replica, c->index, ours ? status : ERR_STALE, &c->sum);
    if (ours && state_is_corruption(status)) {
        (void)rebuild_begin(r, RAFT_CORRUPT, CORRUPTION_STATE, "while computing its digest");
    } else if (ours && status == 0) {
        rebuild_note_intact(r);
    }
    free(c);
}

static int slice_run(struct txn *t, struct disk_op *op) {
    struct comparison *c = comparison_of(op);
    return machine_digest_some(t, &c->arc, &c->cursor, SLICE_BYTES, &c->sum);
}

static void slice_done(struct disk_op *op, int status) {
    struct comparison *c = comparison_of(op);
    struct groups *g = c->groups;
    if (g->stopped) {
        return;
    }
    if (status || c->cursor.done) {
        comparison_over(c, status);
    } else {
        timer_start(g->params.timers, &c->pause, clock_now_ms(g->params.clock) + SLICE_PAUSE_MS);
    }
}

static void pause_fire(struct timer *t) {
    struct comparison *c = CONTAINER(t, struct comparison, pause);
    disk_view_read(c->view, &c->op);
}

/* Applying was paused during the sync, so a view opened now shows the state at c->index. */
static void durable_done(struct disk_op *op, int status) {
    struct comparison *c = comparison_of(op);
    struct groups *g = c->groups;
    CHECK(status == 0);
    if (g->stopped) {
        return;
    }
    struct replica *r = replica_of(c);
    bool ours = r && r->generation == c->generation;
    CHECK(!ours || r->applied == c->index);
    c->view = ours ? disk_view_open(g->params.disk, DISK_META) : NULL;
    if (r) {
        r->compare_holds = false;
        defer_apply(r);
    }
    if (!c->view) {
        comparison_over(c, ERR_BUSY);
        return;
    }
    c->op = (struct disk_op){.run = slice_run, .done = slice_done};
    disk_view_read(c->view, &c->op);
}

static int durable_run(struct txn *t, struct disk_op *op) {
    (void)t;
    (void)op;
    return 0;
}

void compare_applied(struct replica *r) {
    struct groups *g = r->groups;
    struct comparison *c = g->comparing < GROUPS_COMPARES_MAX ? calloc(1, sizeof(*c)) : NULL;
    CHECK(!r->compare_holds);
    if (!c) {
        keep(g, r->group, r->id, r->applied, ERR_BUSY, NULL);
        return;
    }
    c->groups = g;
    c->group = r->group;
    c->generation = r->generation;
    c->replica = r->id;
    c->index = r->applied;
    c->pause.fire = pause_fire;
    groups_arc(g, r->group, &c->arc);
    machine_cursor_init(&c->cursor);
    TAILQ_INSERT_TAIL(&g->comparisons, c, link);
    g->comparing++;
    r->compare_holds = true;
    c->op = (struct disk_op){.run = durable_run, .done = durable_done};
    disk_write(g->params.disk, DISK_META, &c->op);
}

bool compare_is_entry(const struct raft_entry *e) {
    return e->kind == RAFT_ENTRY_COMMAND && e->size == STAMP_SIZE;
}

static bool under_way(const struct replica *r, uint64_t index) {
    const struct comparison *c;
    TAILQ_FOREACH(c, &r->groups->comparisons, link) {
        if (c->group == r->group && c->replica == r->id && c->index == index) {
            return true;
        }
    }
    return r->applied < index;
}

/* Begins a new digest without an entry, if the replica rests at `index`. */
static void compare_at_rest(struct replica *r, uint64_t index) {
    struct compared *earlier = find(r->groups, r->group, r->id, index);
    if (earlier) {
        earlier->index = 0;
    }
    if (index > 0 && r->applied == index && !r->applying && !r->installing && !r->compare_holds &&
        !under_way(r, index)) {
        compare_applied(r);
    }
}

void serve_replica_digest(struct groups *g, struct peers_call *call, const struct replica_request *req) {
    struct replica *r = req->group < g->count ? g->replicas[req->group] : NULL;
    struct compared *c = find(g, req->group, req->replica, req->index);
    if (!r || r->id != req->replica) {
        peers_reply(call, ERR_MOVED, NULL, 0);
    } else if (r->missing != RAFT_INTACT) {
        peers_reply(call, ERR_DAMAGED, NULL, 0);
    } else if (!c || c->reported) {
        compare_at_rest(r, req->index);
        peers_reply(call, under_way(r, req->index) ? ERR_BUSY : ERR_STALE, NULL, 0);
    } else {
        c->reported = true;
        peers_reply(call, c->status == ERR_BUSY ? ERR_STALE : c->status, c->digest.bytes,
                    c->status ? 0 : sizeof(c->digest.bytes));
    }
}

/* Rebuilds a replica that the leader found to differ. The leader's report needs no confirmation: followers trust it
 * anyway, and the only cost is a snapshot of its state. */
void serve_replica_differs(struct groups *g, struct peers_call *call, const struct replica_request *req) {
    struct replica *r = req->group < g->count ? g->replicas[req->group] : NULL;
    const struct compared *c = find(g, req->group, req->replica, req->index);
    struct raft_status st;
    if (!r || r->id != req->replica || !c || c->status) {
        peers_reply(call, ERR_STALE, NULL, 0);
        return;
    }
    raft_status(r->raft, &st);
    if (st.role != RAFT_FOLLOWER || st.leader_node != call->from) {
        peers_reply(call, ERR_REFUSED, NULL, 0);
        return;
    }
    (void)rebuild_begin(r, RAFT_CORRUPT, CORRUPTION_REPLICA, "while comparing replicas");
    peers_reply(call, 0, NULL, 0);
}

/* ---- the leader -------------------------------------------------------------------------------------------------- */

static struct poll_row *row_of(struct poll *p, uint64_t id) {
    for (uint32_t i = 0; i < p->count; i++) {
        if (p->rows[i].id == id) {
            return &p->rows[i];
        }
    }
    return NULL;
}

static void on_response(void *ctx, int status, const uint8_t *body, size_t size) {
    struct replica_query *a = ctx;
    struct poll *p = &a->groups->poll;
    struct poll_row *row = p->index == a->index && p->group == a->group ? row_of(p, a->target) : NULL;
    if (row && row->state == POLL_SENT) {
        bool valid = status == 0 && size == sizeof(row->digest.bytes);
        row->state = valid ? POLL_RESPONDED : status == ERR_BUSY ? POLL_WAITING : POLL_FAILED;
        p->needs_entry = p->needs_entry || (p->idle && status == ERR_STALE);
        if (valid) {
            memcpy(row->digest.bytes, body, size);
        }
    }
    replica_query_free(a);
}

static void request(struct replica *r, const struct poll_row *row, enum peer_op op, uint64_t index, peers_reply_cb *cb,
                    void *ctx) {
    struct replica_request req = {.group = r->group, .replica = row->id, .index = index};
    replica_query_send(r->groups, row->node, op, &req, GROUPS_ATTEMPT_MS, cb, ctx);
}

static void request_digest(struct replica *r, struct poll_row *row, uint64_t index) {
    struct replica_query *a = replica_query_new(r->groups, r->group, row->id, OP_REPLICA_DIGEST);
    if (a) {
        a->index = index;
        row->state = POLL_SENT;
        request(r, row, OP_REPLICA_DIGEST, index, on_response, a);
    }
}

static uint32_t count_alike(const struct poll *p, const struct digest *d) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < p->count; i++) {
        count += p->rows[i].state == POLL_RESPONDED && digest_equal(&p->rows[i].digest, d);
    }
    return count;
}

/* Returns the digest to treat as correct, or NULL if that cannot be decided. *ret_sure is set if a majority has it. */
static const struct digest *decide(const struct replica *r, const struct poll *p, bool *ret_sure) {
    const struct digest *own = NULL;
    uint32_t responded = 0;
    *ret_sure = true;
    for (uint32_t i = 0; i < p->count; i++) {
        const struct poll_row *row = &p->rows[i];
        if (row->state != POLL_RESPONDED) {
            continue;
        }
        responded++;
        own = row->id == r->id ? &row->digest : own;
        if (count_alike(p, &row->digest) > p->count / 2) {
            return &row->digest;
        }
    }
    *ret_sure = false;
    return responded == p->count ? own : NULL;
}

static void judge(struct replica *r, struct poll *p) {
    struct groups *g = r->groups;
    char name[GROUP_NAME_SIZE];
    bool sure, own_differs = false;
    const struct digest *right = decide(r, p, &sure);
    g->compared_groups++;
    for (uint32_t i = 0; i < p->count && right; i++) {
        const struct poll_row *row = &p->rows[i];
        if (row->state != POLL_RESPONDED || digest_equal(&row->digest, right)) {
            continue;
        }
        log_event(g->params.log, LOG_CORRUPTION, LOG_FIELDS({"node", row->node}, {"index", p->index}),
                  sure ? "%s: the state on node %" PRIu32 " differs from the majority's at index %" PRIu64
                         "; rebuilding that replica"
                       : "%s: the state on node %" PRIu32 " differs from the leader's at index %" PRIu64
                         ", and no majority agrees; keeping the leader's state, which clients have seen",
                  groups_name(r->group, name), row->node, p->index);
        if (row->id == r->id) {
            own_differs = true;
        } else {
            request(r, row, OP_REPLICA_DIFFERS, p->index, ignore_response, NULL);
        }
    }
    p->index = 0;
    if (own_differs) {
        (void)rebuild_begin(r, RAFT_CORRUPT, CORRUPTION_REPLICA, "while comparing replicas");
    }
}

/* Advances the comparison. Returns true if it is still running. */
static bool poll_step(struct groups *g) {
    struct poll *p = &g->poll;
    struct replica *r = g->replicas[p->group];
    if (!r || r->id != p->replica || !r->leading || r->led_term != p->term || r->missing != RAFT_INTACT) {
        p->index = 0;
        return false;
    }
    bool open = false, late = clock_now_ms(g->params.clock) >= p->until_ms;
    for (uint32_t i = 0; i < p->count; i++) {
        struct poll_row *row = &p->rows[i];
        const struct compared *own = row->id == r->id ? find(g, r->group, r->id, p->index) : NULL;
        if (own && row->state == POLL_WAITING) {
            row->state = own->status ? POLL_FAILED : POLL_RESPONDED;
            row->digest = own->digest;
        } else if (row->state == POLL_WAITING && row->id != r->id && r->applied >= p->index) {
            request_digest(r, row, p->index);
        }
        open = open || row->state == POLL_WAITING || row->state == POLL_SENT;
    }
    if (open && !late) {
        return true;
    }
    judge(r, p);
    return false;
}

/* Starts collecting digests. A replica that is unreachable or corrupt supplies none, but counts in the group's size. */
static void poll_begin(struct replica *r, uint64_t index, uint64_t term) {
    struct groups *g = r->groups;
    struct poll *p = &g->poll;
    const struct raft_config *c = raft_config(r->raft);
    *p = (struct poll){.group = r->group,
                       .replica = r->id,
                       .index = index,
                       .term = term,
                       .until_ms = clock_now_ms(g->params.clock) + POLL_LIMIT_MS};
    for (uint32_t i = 0; i < c->count; i++) {
        p->rows[p->count++] = (struct poll_row){.id = c->replicas[i].id, .node = c->replicas[i].node};
    }
}

static bool fit(const struct replica *r) {
    struct raft_status st;
    if (!r || !r->leading || r->missing != RAFT_INTACT || r->installing || replica_backpressured(r) ||
        !disk_has_space(r->groups->params.disk, DISK_LOG, 0)) {
        return false;
    }
    raft_status(r->raft, &st);
    return st.own_term_committed && !st.handing_over && !raft_config_joint(raft_config(r->raft));
}

static void begin_with_entry(struct replica *r) {
    uint8_t stamp[STAMP_SIZE];
    (void)stamps_next(r, stamp);
    struct raft_event ev = {.kind = RAFT_EV_PROPOSE, .propose = {.data = stamp, .size = sizeof(stamp)}};
    if (replica_step(r, &ev) == 0) {
        poll_begin(r, r->groups->update.ret_index, r->groups->update.ret_term);
    }
}

static void begin(struct replica *r) {
    struct groups *g = r->groups;
    struct raft_status st;
    raft_status(r->raft, &st);
    if (r->applied < st.last || clock_now_ms(g->params.clock) < r->time.at_ms + IDLE_MS) {
        begin_with_entry(r);
        return;
    }
    poll_begin(r, r->applied, st.term);
    g->poll.idle = true;
    compare_at_rest(r, r->applied);
}

/* Starts comparing the next eligible group, in round-robin order. */
static void begin_next(struct groups *g) {
    for (uint32_t i = 0; i < g->count; i++) {
        uint32_t group = g->compare_group++ % g->count;
        if (fit(g->replicas[group])) {
            begin(g->replicas[group]);
            return;
        }
    }
}

/* Returns the interval between groups that covers all locally led groups within compare_ms. A node that leads none, as
 * at startup, may soon lead all of them. */
static uint64_t pace_ms(const struct groups *g) {
    uint64_t led = 0;
    for (uint32_t i = 0; i < g->count; i++) {
        led += g->replicas[i] && g->replicas[i]->leading;
    }
    uint64_t every = g->params.tuning.compare_ms / (led > 0 ? led : g->count);
    return every > EVERY_MS_MIN ? every : EVERY_MS_MIN;
}

void compare_fire(struct timer *t) {
    struct groups *g = CONTAINER(t, struct groups, compare);
    uint64_t now = clock_now_ms(g->params.clock);
    if (g->poll.index != 0 && g->poll.needs_entry) {
        g->poll.index = 0;
        if (fit(g->replicas[g->poll.group])) {
            begin_with_entry(g->replicas[g->poll.group]);
        }
    } else if (g->poll.index == 0) {
        begin_next(g);
        g->compare_next_ms = now + pace_ms(g);
    }
    bool goes_on = g->poll.index != 0 && poll_step(g);
    uint64_t next = g->compare_next_ms > now ? g->compare_next_ms : now + EVERY_MS_MIN;
    timer_start(g->params.timers, &g->compare, goes_on && now + POLL_MS < next ? now + POLL_MS : next);
}

/* Starts at a random time and group. Nodes that start together then do not compare together, and a node that restarts
 * often does not always check the same groups. */
void compare_start(struct groups *g) {
    if (g->params.tuning.compare_ms == 0) {
        return;
    }
    g->compare_group = (uint32_t)(random_u64(g->params.random) % g->count);
    g->compare_next_ms = clock_now_ms(g->params.clock) + random_u64(g->params.random) % (pace_ms(g) + 1);
    timer_start(g->params.timers, &g->compare, g->compare_next_ms);
}

void compare_release(struct groups *g) {
    while (!TAILQ_EMPTY(&g->comparisons)) {
        struct comparison *c = TAILQ_FIRST(&g->comparisons);
        TAILQ_REMOVE(&g->comparisons, c, link);
        timer_stop(g->params.timers, &c->pause);
        free(c);
    }
}
