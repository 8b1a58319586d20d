/* Serves proposals and linearizable queries on a group's leader, for any node including this one, and local queries. */
#include <stdlib.h>

#include "node/groups/internal.h"

#define QUERY_RESPONSE_MAX PEER_BODY_MAX

/* Refuses a request to a leader whose state is corrupt. Normally another replica will lead soon. If none is intact, the
 * response is ERR_DAMAGED for a state that is entirely lost, and ERR_BUSY for one that is about to return to
 * service. */
static void serve_missing(struct replica *r, struct peers_call *call) {
    int rc = !rebuild_is_last_copy(r) ? ERR_NOT_LEADER : r->missing == RAFT_EMPTY ? ERR_DAMAGED : ERR_BUSY;
    groups_reply_route(r->groups, call, rc, r->group);
    defer_balance(r->groups);
}

/* Returns the replica that may serve the request. Otherwise responds with an error or a redirect, and returns NULL. */
static struct replica *serving(struct groups *g, struct peers_call *call, uint32_t group) {
    if (group >= g->count) {
        peers_reply(call, ERR_INVALID, NULL, 0);
        return NULL;
    }
    struct replica *r = g->replicas[group];
    if (r && !r->leading) {
        liveness_wanted(r);
    }
    if (!r || !r->leading) {
        groups_reply_route(g, call, r ? ERR_NOT_LEADER : ERR_MOVED, group);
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

void serve_propose(struct groups *g, struct peers_call *call, const struct group_request *req) {
    struct replica *r = serving(g, call, req->group);
    if (!r) {
        return;
    }
    if (req->size == 0 || (command_traits(req->bytes, req->size) & COMMAND_OFFLINE)) {
        refuse(g, call, ERR_INVALID, r->group); /* In the log, an empty command would be a comparison entry. */
        return;
    }
    enum disk_env full = admission_full_env(r, req->bytes, req->size);
    if (full != DISK_ENVS) {
        g->params.metrics->disk_refusals[full]++;
        /* Refuse now, because a disk commit that runs out of space stops the node. */
        refuse(g, call, balance_give_up(r) ? ERR_BUSY : ERR_NO_SPACE, r->group);
        return;
    }
    if (replica_backpressured(r) || replica_held_up(r)) {
        refuse(g, call, ERR_BUSY, r->group);
        return;
    }
    struct pending *p = calloc(1, sizeof(*p));
    struct buf data;
    uint8_t head[STAMP_SIZE];
    struct machine_time at = stamps_next(r, head);
    buf_init(&data, RAFT_ENTRY_MAX);
    buf_append(&data, head, sizeof(head));
    buf_append(&data, req->bytes, req->size);
    if (!p || data.error) {
        refuse(g, call, data.error ? data.error : ERR_NOMEM, r->group);
        goto done;
    }
    p->call = call;
    p->size = data.size;
    p->since_us = clock_exact_us(g->params.clock);
    struct raft_event ev = {.kind = RAFT_EV_PROPOSE, .propose = {.data = data.bytes, .size = data.size}};
    int rc = replica_step(r, &ev);
    if (rc) {
        refuse(g, call, rc, r->group);
        goto done;
    }
    p->index = g->update.ret_index;
    p->term = g->update.ret_term;
    CHECK(p->index > r->applied);
    early_proposed(r, p, req, at);
    CHECK(TAILQ_EMPTY(&r->pending) || TAILQ_LAST(&r->pending, pending_list)->index < p->index);
    TAILQ_INSERT_TAIL(&r->pending, p, link);
    p = NULL;
    pending_response_known(r); /* A sole voter may have committed it in the same step. */
done:
    if (p) {
        pending_free(r, p);
    }
    buf_release(&data);
}

/* ---- queries --------------------------------------------------------------------------------------------------- */

static int query_run(struct txn *t, struct disk_op *op) {
    struct read *rd = (struct read *)op;
    int rc = rd->call ? machine_query_waits(t, &rd->arc, rd->query.bytes, rd->query.size) : 0;
    rc = rc ? rc : machine_query_at(t, &rd->arc, rd->applied, rd->query.bytes, rd->query.size, &rd->response);
    return rc ? rc : rd->response.error;
}

/* Returns whether the queried replica still exists. If it was removed, the query may have run after its rows were
 * wiped, and the result is meaningless. While it exists, no wipe has been submitted. */
static bool still_here(const struct read *rd) {
    const struct replica *r = rd->groups->replicas[rd->group];
    return r && r->id == rd->replica;
}

/* Returns the status for a finished query. Once any reader has found corruption, the replica serves nothing, including
 * queries that were already running and succeeded. */
static int judge(const struct read *rd, int status) {
    struct replica *r = rd->groups->replicas[rd->group];
    if (r && state_is_corruption(status) &&
        !rebuild_begin(r, RAFT_CORRUPT, CORRUPTION_STATE, "while serving a query")) {
        return ERR_DAMAGED; /* No other replica is intact. */
    }
    if (r && r->missing != RAFT_INTACT) {
        return rd->call ? ERR_NOT_LEADER : ERR_DAMAGED;
    }
    return status;
}

static void query_done(struct disk_op *op, int status) {
    struct read *rd = (struct read *)op;
    liveness_watch_end(rd->groups, rd->watch);
    if (!rd->groups->stopped) {
        bool moved = rd->call && !still_here(rd);
        if (!moved && state_job_repeats(rd)) {
            return;
        }
        status = moved ? ERR_MOVED : judge(rd, status);
        if (rd->call && (status == ERR_MOVED || status == ERR_NOT_LEADER)) {
            groups_reply_route(rd->groups, rd->call, status, rd->group);
        } else if (rd->call) {
            peers_reply(rd->call, status, rd->response.bytes, status ? 0 : rd->response.size);
        } else {
            rd->cb(rd->ctx, status, NULL, rd->response.bytes, status ? 0 : rd->response.size);
        }
    }
    read_free(rd);
}

static struct read *read_new(struct groups *g, uint32_t group) {
    struct read *rd = calloc(1, sizeof(*rd));
    if (rd) {
        rd->op.run = query_run;
        rd->op.done = query_done;
        rd->groups = g;
        rd->group = group;
        groups_arc(g, group, &rd->arc);
        rd->applied = g->replicas[group] ? g->replicas[group]->applied_time : (struct machine_time){0};
        buf_init(&rd->query, PEER_BODY_MAX);
        buf_init(&rd->response, QUERY_RESPONSE_MAX);
    }
    return rd;
}

/* Passes the lease renewals that a query carries, if any, to the `renewed` hook. */
static int receive_query(struct groups *g, const struct group_request *req) {
    struct space_bytes leases;
    return query_renews(req->bytes, req->size, &leases)
               ? g->params.hooks.renewed(g->params.hooks.ctx, req->group, leases)
               : 0;
}

void serve_query(struct groups *g, struct peers_call *call, const struct group_request *req) {
    struct replica *r = serving(g, call, req->group);
    if (!r) {
        return;
    }
    int status = receive_query(g, req);
    if (status) {
        peers_reply(call, status, NULL, 0);
        return;
    }
    struct read *rd = read_new(g, r->group);
    if (!rd) {
        peers_reply(call, ERR_NOMEM, NULL, 0);
        return;
    }
    buf_append(&rd->query, req->bytes, req->size);
    rd->replica = r->id;
    rd->call = call;
    TAILQ_INSERT_TAIL(&r->reads, rd, link);
    struct raft_event ev = {.kind = RAFT_EV_READ, .read = (uint64_t)(uintptr_t)rd};
    ev.read_by_quorum = query_needs_quorum(req->bytes, req->size);
    int rc = rd->query.error ? rd->query.error : replica_step(r, &ev);
    if (rc) {
        read_fail(r, rd, rc);
    }
}

void groups_query_local(struct groups *g, uint32_t group, const struct query *query, groups_cb *cb, void *ctx) {
    CHECK(group < g->count);
    struct read *rd = read_new(g, group);
    CHECK(rd);
    query_encode(query, &rd->query);
    CHECK(!rd->query.error);
    rd->cb = cb;
    rd->ctx = ctx;
    read_submit(rd);
}
