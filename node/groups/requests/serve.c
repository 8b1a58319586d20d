/* Serves proposals and linearizable queries on a group's leader, for any node including this one. Any replica
 * serves stale and local queries. */
#include <stdlib.h>

#include "node/groups/internal.h"
#include "node/groups/requests/read_internal.h"

#define QUERY_RESPONSE_MAX PEER_BODY_MAX
#define SMALL_PROPOSAL_BYTES 1024 /* PEERS_CALLS_MAX limits the sum of these, so locks and removals continue. */

/* Refuses a request to a leader whose state is corrupt. Normally another replica will lead soon. If none is intact, the
 * response is ERR_DAMAGED for a state that is entirely lost, and ERR_BUSY for one that is about to return to
 * service. */
static void serve_missing(struct replica *r, struct peers_call *call) {
    int rc = ERR_NOT_LEADER;
    if (rebuild_is_last_copy(r)) {
        rc = r->missing == RAFT_EMPTY ? ERR_DAMAGED : ERR_BUSY;
    }
    groups_reply_route(r->groups, call, rc, r->group);
    defer_balance(r->groups);
}

/* Returns the replica that may serve the request. Otherwise responds with an error or a redirect, and returns NULL. */
static struct replica *find_leader_or_reply(struct groups *g, struct peers_call *call, uint32_t group) {
    if (group >= g->count) {
        peers_reply(call, ERR_INVALID, NULL, 0);
        return NULL;
    }
    struct replica *r = g->replicas[group];
    if (!r) {
        groups_reply_route(g, call, ERR_MOVED, group);
        return NULL;
    }
    if (!replica_is_leader(r)) {
        liveness_wanted(r);
    }
    if (!replica_is_leader(r)) { /* The notification may have won an election. */
        groups_reply_route(g, call, ERR_NOT_LEADER, group);
        return NULL;
    }
    if (r->missing != RAFT_INTACT) {
        serve_missing(r, call);
        return NULL;
    }
    return r;
}

static void refuse(struct groups *g, struct peers_call *call, int status, uint32_t group) {
    g->params.metrics->proposals_refused[metric_result(status)]++;
    groups_reply_route(g, call, status, group);
}

/* An entry stays in the log after its sender has given up, and each retry adds another. */
static bool has_too_many_proposals(const struct groups *g, size_t size) {
    return size > SMALL_PROPOSAL_BYTES && g->log.proposed_bytes + size > GROUPS_PROPOSED_BYTES_MAX;
}

void serve_propose(struct groups *g, struct peers_call *call, const struct group_request *req) {
    struct replica *r = find_leader_or_reply(g, call, req->group);
    if (!r) {
        return;
    }
    const unsigned traits = command_traits(req->bytes, req->size);
    if (req->size == 0 || (traits & COMMAND_OFFLINE)) {
        refuse(g, call, ERR_INVALID, r->group); /* In the log, an empty command would be a comparison entry. */
        return;
    }
    if (has_too_many_proposals(g, req->size)) {
        refuse(g, call, ERR_BUSY, r->group);
        return;
    }
    if (req->guard_size > 0) {
        guard_begin(r, call, req);
        return;
    }

    enum disk_env full = admission_full_env(r, req->bytes, req->size);
    if (full != DISK_ENVS && !admission_fits_key_reserve(r, req->bytes, req->size)) {
        g->params.metrics->disk_refusals[full]++;
        /* Refuse now, because a disk commit that runs out of space stops the node. */
        const bool hands_over = balance_give_up(r, traits);
        const bool may_fit_soon = hands_over || admission_follows_burst(g, traits);
        refuse(g, call, may_fit_soon ? ERR_BUSY : ERR_NO_SPACE, r->group);
        return;
    }
    if (replica_backpressured(r) || replica_held_up(r)) {
        refuse(g, call, ERR_BUSY, r->group);
        return;
    }
    if (r->group == g->rescue.walked_arc && command_may_return_version(req->bytes, req->size)) {
        refuse(g, call, ERR_BUSY, r->group);
        return;
    }
    uint64_t tree = 0;
    const bool is_of_tree = command_is_of_tree(req->bytes, req->size, &tree);
    if (is_of_tree && !g->params.hooks.admits(g->params.hooks.ctx, r->group, tree)) {
        refuse(g, call, ERR_BUSY, r->group);
        return;
    }

    if (traits & COMMAND_ADDS_BYTES) {
        passive_note_data(r);
    }
    admission_accepted(g, traits);
    dates_proposed(g, req->bytes, req->size);
    struct pending *pending = calloc(1, sizeof(*pending));
    struct buf data;
    uint8_t head[STAMP_SIZE];
    struct machine_time at = stamps_next(r, head);
    buf_init(&data, RAFT_ENTRY_MAX);
    buf_append(&data, head, sizeof(head));
    buf_append(&data, req->bytes, req->size);
    if (data.error) {
        refuse(g, call, data.error, r->group);
        goto done;
    }
    if (!pending) {
        refuse(g, call, ERR_NOMEM, r->group);
        goto done;
    }

    pending->call = call;
    pending->size = data.size;
    pending->tree = tree;
    pending->tree_group = is_of_tree ? r->group : 0;
    struct raft_event ev = {.kind = RAFT_EV_PROPOSE, .propose = {.data = data.bytes, .size = data.size}};
    int rc = replica_step(r, &ev);
    if (rc) {
        refuse(g, call, rc, r->group);
        goto done;
    }

    pending->index = g->step.update.ret_index;
    pending->term = g->step.update.ret_term;
    CHECK(pending->index > r->applied);
    early_proposed(r, pending, req, at);
    CHECK(TAILQ_EMPTY(&r->pending) || TAILQ_LAST(&r->pending, pending_list)->index < pending->index);
    TAILQ_INSERT_TAIL(&r->pending, pending, link);
    g->log.proposed_bytes += pending->size;
    pending = NULL;
    if (TAILQ_LAST(&r->pending, pending_list)->index <= r->commit) {
        pending_response_known(r); /* A sole voter has committed it in the same step. */
    }
done:
    if (pending) {
        pending_free(r, pending);
    }
    buf_release(&data);
}

/* ---- queries --------------------------------------------------------------------------------------------------- */

#define READ_INODES_MAX 1024

static int query_run(struct txn *txn, struct disk_op *op) {
    struct read *read = (struct read *)op;
    const bool is_stale = read->age_ms != 0;
    if (read->call && !is_stale) {
        TRY(machine_query_waits(txn, &read->arc, read->query.bytes, read->query.size));
    }
    const int rc = machine_query_at(txn, &read->arc, read->applied, read->query.bytes, read->query.size, &read->inodes,
                                    &read->response);
    if (rc != 0) {
        machine_show_corrupt_name(txn, read->corrupt_name);
        return rc;
    }
    if (is_stale) {
        uint8_t age[sizeof(read->age_ms)];
        put_u64(age, read->age_ms);
        buf_append(&read->response, age, sizeof(age));
    }
    return read->response.error;
}

/* Returns whether the queried replica still exists. If it was removed, the query may have run after its rows were
 * wiped, and the result is meaningless. While it exists, no wipe has been submitted. */
static bool replica_still_exists(const struct read *read) {
    const struct replica *r = read->groups->replicas[read->group];
    return r && r->id == read->replica;
}

/* The response cannot carry the name: a listing also verifies the row after its prefix, which the client may have no
 * right to see. */
static void log_corrupt_name(const struct read *read) {
    if (read->corrupt_name[0] != '\0') {
        log_event(read->groups->params.log, LOG_CORRUPTION, NULL,
                  "the metadata of %s is corrupt on every node; restore that file, put it again, or remove it",
                  read->corrupt_name);
    }
}

/* Returns the status for a finished query. Once any reader has found corruption, the replica serves nothing, including
 * queries that were already running and succeeded. */
static int query_status(const struct read *read, int status) {
    struct replica *r = read->groups->replicas[read->group];
    if (!r) {
        return status;
    }
    if (state_is_corruption(status)) {
        if (!rebuild_begin(r, RAFT_CORRUPT, CORRUPTION_STATE, "while serving a query")) {
            log_corrupt_name(read);
            return ERR_DAMAGED; /* No other replica is intact. */
        }
    }
    if (r->missing != RAFT_INTACT) {
        return read->call ? ERR_NOT_LEADER : ERR_DAMAGED;
    }
    return status;
}

/* The query may have seen entries that the disk thread has applied, and that are not reported yet. */
static void respond_through(void (*hook)(void *ctx, const struct groups_response *response), struct read *read,
                            const struct query *query, int status) {
    struct groups *g = read->groups;
    const struct replica *r = g->replicas[read->group];
    if (!replica_is_leader(r) || r->applied_term != raft_hard(r->raft).term) {
        groups_reply_route(g, read->call, ERR_NOT_LEADER, read->group);
        return;
    }
    const struct groups_response response = {.call = read->call,
                                             .group = read->group,
                                             .tree = query->name.bucket_size > 0 ? name_position(&query->name) : 0,
                                             .status = status,
                                             .body = {read->response.bytes, status == 0 ? read->response.size : 0},
                                             .first_index = read->index,
                                             .last_index =
                                                 r->apply == APPLY_RUNNING ? replica_applicable_index(r) : r->applied,
                                             .query = query,
                                             .inodes = &read->inodes,
                                             .applied = r->applied};
    hook(g->params.hooks.ctx, &response);
}

/* The state has supplied the era. The names come from memory. */
static void changed_query_respond(struct read *read, const struct query *query) {
    const struct replica *r = read->groups->replicas[read->group];
    struct changed_place now = {.index = r->applied};
    struct page_reader page;
    CHECK(page_open(read->response.bytes, read->response.size, &page) == 0);
    CHECK(page_number_next(&page, &now.era) == 0);
    buf_clear(&read->response);
    change_log_read(&r->changes, now, query, &read->response);
    groups_reply_body(read->call, &read->response);
}

/* The command itself replaces or reports a corrupt row. After ERR_LAYOUT its sender repeats the change in a tree, so a
 * retry must first find out whether an earlier attempt was applied (I5). */
static bool passes_guard(const struct read *read, int status) {
    return status == 0 || status == ERR_DAMAGED || (status == ERR_LAYOUT && read->guarded.again);
}

static void query_respond(struct read *read, int status) {
    struct query query;
    const bool is_stale = read->age_ms != 0; /* It needs no leader, and gets no read lease. */
    const bool shows_state = status == 0 || status == ERR_NO_BUCKET || status == ERR_BUSY;
    const size_t size = status == 0 ? read->response.size : 0;
    if (!read->call) {
        read->cb(read->ctx, status, NULL, read->response.bytes, size);
    } else if (read->guarded.command.size > 0 && passes_guard(read, status)) {
        guard_passed(read);
    } else if (status == ERR_MOVED || status == ERR_NOT_LEADER) {
        groups_reply_route(read->groups, read->call, status, read->group);
    } else if (shows_state && !is_stale && query_of_tree(read->query.bytes, read->query.size, &query)) {
        respond_through(read->groups->params.hooks.respond, read, &query, status);
    } else if (status == 0 && !is_stale && query_of_spaces(read->query.bytes, read->query.size, &query)) {
        respond_through(read->groups->params.hooks.respond_for_space, read, &query, status);
    } else if (status == 0 && !is_stale && query_of_changed(read->query.bytes, read->query.size, &query)) {
        changed_query_respond(read, &query);
    } else {
        peers_reply(read->call, status, read->response.bytes, size);
    }
}

static void query_done(struct disk_op *op, int status) {
    struct read *read = (struct read *)op;
    liveness_watch_end(read->groups, read->watch);
    if (read->groups->stopped) {
        goto done;
    }
    if (read->call && !replica_still_exists(read)) {
        query_respond(read, ERR_MOVED);
        goto done;
    }
    if (state_job_repeats(read)) {
        return;
    }
    query_respond(read, query_status(read, status));
done:
    read_free(read);
}

struct read *read_new(struct groups *g, uint32_t group) {
    struct read *read = calloc(1, sizeof(*read));
    if (!read) {
        return NULL;
    }
    read->op.run = query_run;
    read->op.done = query_done;
    read->groups = g;
    read->group = group;
    groups_arc(g, group, &read->arc);
    if (g->replicas[group]) {
        read->applied = g->replicas[group]->applied_time;
    }
    buf_init(&read->query, PEER_BODY_MAX);
    buf_init(&read->response, QUERY_RESPONSE_MAX);
    buf_init(&read->inodes, READ_INODES_MAX * sizeof(uint64_t));
    buf_init(&read->guarded.command, PEER_BODY_MAX);
    return read;
}

/* Passes the lease renewals that a query carries, if any, to the `renewed` hook. */
static int receive_query(struct groups *g, const struct group_request *req) {
    struct space_bytes leases;
    if (!query_renews(req->bytes, req->size, &leases)) {
        return 0;
    }
    return g->params.hooks.renewed(g->params.hooks.ctx, req->group, leases);
}

void serve_query(struct groups *g, struct peers_call *call, const struct group_request *req) {
    struct replica *r = find_leader_or_reply(g, call, req->group);
    if (!r) {
        return;
    }
    int status = receive_query(g, req);
    if (status) {
        peers_reply(call, status, NULL, 0);
        return;
    }

    struct read *read = read_new(g, r->group);
    if (!read) {
        peers_reply(call, ERR_NOMEM, NULL, 0);
        return;
    }
    buf_append(&read->query, req->bytes, req->size);
    read->replica = r->id;
    read->call = call;
    TAILQ_INSERT_TAIL(&r->reads, read, link);
    struct raft_event ev = {.kind = RAFT_EV_READ, .read = (uint64_t)(uintptr_t)read};
    ev.read_by_quorum = query_needs_quorum(req->bytes, req->size);
    if (read->query.error) {
        read_fail(r, read, read->query.error);
        return;
    }
    int rc = replica_step(r, &ev);
    if (rc) {
        read_fail(r, read, rc);
    }
}

/* A replica that awaits its first snapshot must not pass for an empty arc. */
void serve_stale_query(struct groups *g, struct peers_call *call, const struct group_request *req) {
    struct replica *r = groups_replica(g, req->group);
    if (!r || r->applied == 0 || r->missing != RAFT_INTACT) {
        peers_reply(call, ERR_MOVED, NULL, 0);
        return;
    }
    struct read *read = read_new(g, r->group);
    if (!read) {
        peers_reply(call, ERR_NOMEM, NULL, 0);
        return;
    }
    buf_append(&read->query, req->bytes, req->size);
    if (read->query.error) {
        peers_reply(call, read->query.error, NULL, 0);
        read_free(read);
        return;
    }
    read->replica = r->id;
    read->call = call;
    read->age_ms = groups_state_age_ms(r->groups, r->group);
    read_submit(read);
}

void groups_query_local(struct groups *g, uint32_t group, const struct query *query, groups_cb *cb, void *ctx) {
    CHECK(group < g->count);
    struct read *read = read_new(g, group);
    CHECK(read);
    query_encode(query, &read->query);
    CHECK(!read->query.error);
    read->cb = cb;
    read->ctx = ctx;
    read_submit(read);
}
