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
 *   no majority, some are missing   nothing is decided in this round, and it does not count as completed
 *
 * An idle group gets no entry, so that an idle swarm writes nothing. All its replicas rest at the last index, and each
 * begins its digest when the leader requests it. If one has moved on, or runs a release that cannot do this, the leader
 * starts again with an entry.
 *
 * A replica with a row that fails its checksum supplies no digest (rebuild.c). Each leader compares its groups one at a
 * time, and all of them within tuning.compare_ms. */
#include <inttypes.h>
#include <stdlib.h>

#include "crypto/majority.h"
#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/groups/internal.h"

#define SLICE_BYTES (256 * 1024) /* Bytes of rows that one disk operation reads. */
#define SLICE_PAUSE_MS 10        /* Pause between slices. */
#define POLL_MS 200              /* Interval between requests to replicas that have not finished. */
#define POLL_BEHIND_MS 60000     /* Timeout for a replica that has not received the index. */
#define POLL_LIMIT_MS 3600000    /* Timeout for one that is computing its digest. */
#define IDLE_MS 10000            /* A group without a command for this long counts as idle. */
#define EVERY_MS_MIN 20          /* Minimum interval between two groups. */

struct comparison {
    TAILQ_ENTRY(comparison) link;
    struct disk_op op;
    struct groups *groups;
    uint32_t group, generation;
    uint64_t replica, index;
    struct machine_arc arc;
    struct state_view view; /* Closed while the state is being made durable. */
    struct machine_cursor cursor;
    struct digest sum;
    struct timer pause;
};

static struct comparison *comparison_of(struct disk_op *op) {
    return CONTAINER(op, struct comparison, op);
}

/* ---- computing a replica's digest -------------------------------------------------------------------------------- */

static void cache_digest(struct groups *g, uint32_t group, uint64_t replica, uint64_t index, int status,
                         const struct digest *sum) {
    struct compared *c = &g->compare.cache[g->compare.cache_next % COMPARED_MAX];
    g->compare.cache_next++;
    *c = (struct compared){.group = group, .replica = replica, .index = index, .status = status};
    if (sum) {
        c->digest = *sum;
    }
}

static struct compared *find_digest(struct groups *g, uint32_t group, uint64_t replica, uint64_t index) {
    for (uint32_t i = 0; i < COMPARED_MAX; i++) {
        struct compared *c = &g->compare.cache[i];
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

static void comparison_finish(struct comparison *c, int status) {
    struct groups *g = c->groups;
    struct replica *r = replica_of(c);
    CHECK(g->compare.running_count > 0);
    TAILQ_REMOVE(&g->compare.running, c, link);
    g->compare.running_count--;
    timer_stop(g->params.timers, &c->pause);
    state_view_close(&c->view);

    bool same_state = r && r->generation == c->generation;
    cache_digest(g, c->group, c->replica, c->index, same_state ? status : ERR_STALE, &c->sum);
    if (same_state && state_is_corruption(status)) {
        (void)rebuild_begin(r, RAFT_CORRUPT, CORRUPTION_STATE, "while computing its digest");
    } else if (same_state && status == 0) {
        rebuild_note_intact(r);
    }
    free(c);
}

static int slice_run(struct txn *txn, struct disk_op *op) {
    struct comparison *c = comparison_of(op);
    return machine_digest_some(txn, &c->arc, &c->cursor, SLICE_BYTES, &c->sum);
}

static void slice_done(struct disk_op *op, int status) {
    struct comparison *c = comparison_of(op);
    struct groups *g = c->groups;
    state_view_read_ended(&c->view);
    if (g->stopped) {
        return;
    }
    if (status || c->cursor.done) {
        comparison_finish(c, status);
    } else {
        timer_start(g->params.timers, &c->pause, clock_now_ms(g->params.clock) + SLICE_PAUSE_MS);
    }
}

static void pause_fire(struct timer *timer) {
    struct comparison *c = CONTAINER(timer, struct comparison, pause);
    if (!state_view_review(&c->view)) {
        comparison_finish(c, ERR_BUSY);
        return;
    }
    state_view_read(&c->view, &c->op);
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
    bool same_state = r && r->generation == c->generation;
    CHECK(!same_state || r->applied == c->index);
    const bool has_view = same_state && state_view_open(g, &c->view);
    if (r) {
        if (r->apply == APPLY_PAUSED) {
            replica_set_apply(r, APPLY_IDLE);
        }
        defer_apply(r);
    }
    if (!has_view) {
        comparison_finish(c, ERR_BUSY);
        return;
    }
    c->op = (struct disk_op){.run = slice_run, .done = slice_done};
    state_view_read(&c->view, &c->op);
}

void compare_applied(struct replica *r) {
    struct groups *g = r->groups;
    struct comparison *c = NULL;
    if (g->compare.running_count < GROUPS_COMPARES_MAX) {
        c = calloc(1, sizeof(*c));
    }
    if (!c) {
        cache_digest(g, r->group, r->id, r->applied, ERR_BUSY, NULL);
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
    TAILQ_INSERT_TAIL(&g->compare.running, c, link);
    g->compare.running_count++;

    replica_set_apply(r, APPLY_PAUSED);
    c->op = (struct disk_op){.run = disk_barrier, .done = durable_done};
    disk_write(g->params.disk, DISK_META, &c->op);
}

bool compare_is_entry(const struct raft_entry *entry) {
    return entry->kind == RAFT_ENTRY_COMMAND && entry->size == STAMP_SIZE;
}

static bool is_pending(const struct replica *r, uint64_t index) {
    const struct comparison *c;
    TAILQ_FOREACH(c, &r->groups->compare.running, link) {
        if (c->group == r->group && c->replica == r->id && c->index == index) {
            return true;
        }
    }
    return r->applied < index;
}

/* Begins a new digest without an entry, if the replica rests at `index`. */
static void compare_at_rest(struct replica *r, uint64_t index) {
    struct compared *earlier = find_digest(r->groups, r->group, r->id, index);
    if (earlier) {
        earlier->index = 0;
    }
    bool at_rest = index > 0 && r->applied == index && r->apply == APPLY_IDLE && r->install == INSTALL_NONE;
    if (at_rest && !is_pending(r, index)) {
        compare_applied(r);
    }
}

void serve_replica_digest(struct groups *g, struct peers_call *call, const struct replica_request *req) {
    struct replica *r = groups_replica(g, req->group);
    struct compared *c = find_digest(g, req->group, req->replica, req->index);
    if (!r || r->id != req->replica) {
        peers_reply(call, ERR_MOVED, NULL, 0);
        return;
    }
    if (r->missing != RAFT_INTACT) {
        peers_reply(call, ERR_DAMAGED, NULL, 0);
        return;
    }
    /* An idle group is compared at the same index every time. A digest is therefore reported only once, and the next
     * request computes a new one, which can reveal new corruption. */
    if (!c || c->reported) {
        compare_at_rest(r, req->index);
        peers_reply(call, is_pending(r, req->index) ? ERR_BUSY : ERR_STALE, NULL, 0);
        return;
    }

    c->reported = true;
    if (c->status == ERR_BUSY) {
        peers_reply(call, ERR_STALE, NULL, 0); /* The leader would poll again after ERR_BUSY. */
    } else if (c->status) {
        peers_reply(call, c->status, NULL, 0);
    } else {
        peers_reply(call, 0, c->digest.bytes, sizeof(c->digest.bytes));
    }
}

/* Rebuilds a replica that the leader found to differ. The leader's report needs no confirmation: followers trust it
 * anyway, and the only cost is a snapshot of its state. */
void serve_replica_differs(struct groups *g, struct peers_call *call, const struct replica_request *req) {
    struct replica *r = groups_replica(g, req->group);
    const struct compared *c = find_digest(g, req->group, req->replica, req->index);
    struct raft_status status;
    if (!r || r->id != req->replica || !c || c->status) {
        peers_reply(call, ERR_STALE, NULL, 0);
        return;
    }
    raft_status(r->raft, &status);
    if (status.role != RAFT_FOLLOWER || status.leader_node != call->from) {
        peers_reply(call, ERR_REFUSED, NULL, 0);
        return;
    }
    (void)rebuild_begin(r, RAFT_CORRUPT, CORRUPTION_REPLICA, "while comparing replicas");
    peers_reply(call, 0, NULL, 0);
}

/* ---- the leader -------------------------------------------------------------------------------------------------- */

static struct poll_row *row_of(struct poll *poll, uint64_t id) {
    for (uint32_t i = 0; i < poll->count; i++) {
        if (poll->rows[i].id == id) {
            return &poll->rows[i];
        }
    }
    return NULL;
}

static void digest_response(void *ctx, int status, const uint8_t *body, size_t size) {
    struct replica_query *query = ctx;
    struct poll *poll = &query->groups->compare.poll;
    struct poll_row *row = row_of(poll, query->target);
    const bool is_current = poll->index == query->index && poll->group == query->group;
    replica_query_free(query);
    if (!is_current || !row || row->state != POLL_SENT) {
        return;
    }

    if (status == 0 && size == sizeof(row->digest.bytes)) {
        row->state = POLL_RESPONDED;
        memcpy(row->digest.bytes, body, size);
    } else if (status == ERR_BUSY) {
        row->state = POLL_WAITING;
    } else {
        row->state = POLL_FAILED;
    }
    if (poll->idle && status == ERR_STALE) {
        poll->needs_entry = true;
    }
}

static void request(struct replica *r, const struct poll_row *row, enum peer_op op, uint64_t index, peers_reply_cb *cb,
                    void *ctx) {
    struct replica_request req = {.group = r->group, .replica = row->id, .index = index};
    replica_query_send(r->groups, row->node, op, &req, GROUPS_ATTEMPT_MS, cb, ctx);
}

static void request_digest(struct replica *r, struct poll_row *row, uint64_t index) {
    struct replica_query *query = replica_query_new(r->groups, r->group, row->id, OP_REPLICA_DIGEST);
    if (query) {
        query->index = index;
        row->state = POLL_SENT;
        request(r, row, OP_REPLICA_DIGEST, index, digest_response, query);
    }
}

static uint32_t count_alike(const struct poll *poll, const struct digest *digest) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < poll->count; i++) {
        if (poll->rows[i].state == POLL_RESPONDED && digest_equal(&poll->rows[i].digest, digest)) {
            count++;
        }
    }
    return count;
}

/* Returns the digest to treat as correct, or NULL if that cannot be decided. *ret_sure is set if a majority has it. */
static const struct digest *choose_digest(const struct replica *r, const struct poll *poll, bool *ret_sure) {
    const struct digest *own = NULL;
    uint32_t responded = 0;
    *ret_sure = true;
    for (uint32_t i = 0; i < poll->count; i++) {
        const struct poll_row *row = &poll->rows[i];
        if (row->state != POLL_RESPONDED) {
            continue;
        }
        responded++;
        if (row->id == r->id) {
            own = &row->digest;
        }
        if (is_majority(count_alike(poll, &row->digest), poll->count)) {
            return &row->digest;
        }
    }
    *ret_sure = false;
    return responded == poll->count ? own : NULL;
}

static void log_difference(const struct replica *r, uint32_t node, uint64_t index, bool by_majority) {
    struct log *log = r->groups->params.log;
    char name[GROUP_NAME_SIZE];
    if (by_majority) {
        log_event(log, LOG_CORRUPTION, LOG_FIELDS({"node", node}, {"index", index}),
                  "%s: the state on node %" PRIu32 " differs from the majority's at index %" PRIu64
                  "; rebuilding that replica",
                  groups_name(r->group, name), node, index);
    } else {
        log_event(log, LOG_CORRUPTION, LOG_FIELDS({"node", node}, {"index", index}),
                  "%s: the state on node %" PRIu32 " differs from the leader's at index %" PRIu64
                  ", and no majority agrees; keeping the leader's state, which clients have seen",
                  groups_name(r->group, name), node, index);
    }
}

static bool is_open(const struct poll_row *row) {
    return row->state == POLL_WAITING || row->state == POLL_SENT;
}

/* Returns whether any replica has timed out. */
static bool log_timeouts(const struct replica *r, const struct poll *poll) {
    char name[GROUP_NAME_SIZE];
    bool has_timeout = false;
    for (const struct poll_row *row = poll->rows; row < poll->rows + poll->count; row++) {
        if (is_open(row)) {
            has_timeout = true;
            log_event(r->groups->params.log, LOG_SCRUB, LOG_FIELDS({"node", row->node}),
                      "%s: the state on node %" PRIu32 " was not compared, because its digest timed out; the next "
                      "round tries again",
                      groups_name(r->group, name), row->node);
        }
    }
    return has_timeout;
}

/* Ends the poll, and has each replica with a wrong digest rebuilt. */
static void poll_finish(struct replica *r, struct poll *poll) {
    struct groups *g = r->groups;
    bool sure, own_differs = false;
    const struct digest *correct = choose_digest(r, poll, &sure);
    const bool has_timeout = log_timeouts(r, poll);
    if (correct && !has_timeout) {
        g->compare.led_count++;
    }
    for (uint32_t i = 0; i < poll->count && correct; i++) {
        const struct poll_row *row = &poll->rows[i];
        if (row->state != POLL_RESPONDED || digest_equal(&row->digest, correct)) {
            continue;
        }
        log_difference(r, row->node, poll->index, sure);
        if (row->id == r->id) {
            own_differs = true;
        } else {
            request(r, row, OP_REPLICA_DIFFERS, poll->index, peers_ignore_reply, NULL);
        }
    }

    poll->index = 0;
    if (own_differs) {
        (void)rebuild_begin(r, RAFT_CORRUPT, CORRUPTION_REPLICA, "while comparing replicas");
    }
}

static void collect_digest(struct replica *r, struct poll_row *row, uint64_t index) {
    if (row->id != r->id) {
        if (r->applied >= index) {
            request_digest(r, row, index);
        }
        return;
    }
    const struct compared *own = find_digest(r->groups, r->group, r->id, index);
    if (own) {
        row->state = own->status ? POLL_FAILED : POLL_RESPONDED;
        row->digest = own->digest;
    }
}

static uint64_t timeout_ms(const struct replica *r, const struct poll *poll, const struct poll_row *row) {
    struct raft_status status;
    raft_status(r->raft, &status);
    for (uint32_t i = 0; i < status.progress_count; i++) {
        if (status.progress[i].id == row->id && status.progress[i].match >= poll->index) {
            return POLL_LIMIT_MS;
        }
    }
    return row->id == r->id ? POLL_LIMIT_MS : POLL_BEHIND_MS;
}

/* Advances the comparison. Returns true if it is still running. */
static bool poll_step(struct groups *g) {
    struct poll *poll = &g->compare.poll;
    struct replica *r = g->replicas[poll->group];
    const bool still_leads = r && r->id == poll->replica && replica_is_leader(r) && r->led_term == poll->term;
    if (!still_leads || r->missing != RAFT_INTACT) {
        poll->index = 0;
        return false;
    }

    const uint64_t waited_ms = clock_now_ms(g->params.clock) - poll->began_ms;
    bool waits = false;
    for (uint32_t i = 0; i < poll->count; i++) {
        struct poll_row *row = &poll->rows[i];
        if (row->state == POLL_WAITING) {
            collect_digest(r, row, poll->index);
        }
        if (is_open(row) && waited_ms < timeout_ms(r, poll, row)) {
            waits = true;
        }
    }
    if (waits) {
        return true;
    }
    poll_finish(r, poll);
    return false;
}

/* Starts collecting digests. A replica that is unreachable or corrupt supplies none, but counts in the group's size.
 * That of a member that is out does not count, because it may prevent a majority for ever. */
static void poll_begin(struct replica *r, uint64_t index, uint64_t term) {
    struct groups *g = r->groups;
    struct poll *poll = &g->compare.poll;
    const struct raft_config *config = raft_config(r->raft);
    *poll = (struct poll){
        .group = r->group, .replica = r->id, .index = index, .term = term, .began_ms = clock_now_ms(g->params.clock)};
    for (uint32_t i = 0; i < config->count; i++) {
        const struct raft_replica *row = &config->replicas[i];
        if (row->id == r->id || groups_member_state(g, row->node) != MEMBER_OUT) {
            poll->rows[poll->count++] = (struct poll_row){.id = row->id, .node = row->node};
        }
    }
}

static bool can_compare(const struct replica *r) {
    struct raft_status status;
    if (!replica_is_leader(r) || r->missing != RAFT_INTACT || r->install != INSTALL_NONE) {
        return false;
    }
    if (replica_backpressured(r) || !disk_has_space(r->groups->params.disk, DISK_LOG, 0)) {
        return false;
    }
    raft_status(r->raft, &status);
    return status.own_term_committed && !status.handing_over && !raft_config_joint(raft_config(r->raft));
}

static void begin_with_entry(struct replica *r) {
    uint8_t stamp[STAMP_SIZE];
    (void)stamps_next(r, stamp);
    struct raft_event ev = {.kind = RAFT_EV_PROPOSE, .propose = {.data = stamp, .size = sizeof(stamp)}};
    if (replica_step(r, &ev) == 0) {
        poll_begin(r, r->groups->step.update.ret_index, r->groups->step.update.ret_term);
    }
}

static void begin(struct replica *r) {
    struct groups *g = r->groups;
    struct raft_status status;
    raft_status(r->raft, &status);
    if (r->applied < status.last || clock_now_ms(g->params.clock) < r->time.at_ms + IDLE_MS) {
        begin_with_entry(r);
        return;
    }
    poll_begin(r, r->applied, status.term);
    g->compare.poll.idle = true;
    compare_at_rest(r, r->applied);
}

/* Starts comparing the next eligible group, in round-robin order. */
static void begin_next(struct groups *g) {
    for (uint32_t i = 0; i < g->count; i++) {
        uint32_t group = g->compare.next_group++ % g->count;
        if (can_compare(g->replicas[group])) {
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
        if (replica_is_leader(g->replicas[i])) {
            led++;
        }
    }
    uint64_t every = g->params.tuning.compare_ms / (led > 0 ? led : g->count);
    return MAX(every, EVERY_MS_MIN);
}

void compare_fire(struct timer *timer) {
    struct groups *g = CONTAINER(timer, struct groups, compare.timer);
    uint64_t now = clock_now_ms(g->params.clock);
    if (g->compare.poll.index != 0 && g->compare.poll.needs_entry) {
        g->compare.poll.index = 0;
        if (can_compare(g->replicas[g->compare.poll.group])) {
            begin_with_entry(g->replicas[g->compare.poll.group]);
        }
    } else if (g->compare.poll.index == 0) {
        begin_next(g);
        g->compare.next_ms = now + pace_ms(g);
    }

    bool is_polling = false;
    if (g->compare.poll.index != 0) {
        is_polling = poll_step(g);
    }

    uint64_t next = g->compare.next_ms;
    if (next <= now) {
        next = now + EVERY_MS_MIN;
    }
    if (is_polling) {
        next = MIN(next, now + POLL_MS);
    }
    timer_start(g->params.timers, &g->compare.timer, next);
}

/* Starts at a random time and group. Nodes that start together then do not compare together, and a node that restarts
 * often does not always check the same groups. */
void compare_start(struct groups *g) {
    if (g->params.tuning.compare_ms == 0) {
        return;
    }
    g->compare.next_group = (uint32_t)(random_u64(g->params.random) % g->count);
    const uint64_t delay_ms = random_u64(g->params.random) % (pace_ms(g) + 1);
    g->compare.next_ms = clock_now_ms(g->params.clock) + delay_ms;
    timer_start(g->params.timers, &g->compare.timer, g->compare.next_ms);
}

void compare_release(struct groups *g) {
    while (!TAILQ_EMPTY(&g->compare.running)) {
        struct comparison *c = TAILQ_FIRST(&g->compare.running);
        TAILQ_REMOVE(&g->compare.running, c, link);
        timer_stop(g->params.timers, &c->pause);
        free(c);
    }
}
