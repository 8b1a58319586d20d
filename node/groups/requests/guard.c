/* Guarded proposals. The leader runs a query on its state, and logs the command only if that succeeds. A refused
 * command thus reaches no disk, and its sender needs no round trip for the query. The two steps are not atomic.
 *
 * The state of a deposed leader is stale. That leader cannot commit the command, but would still log it. With
 * `confirms_leader` the query is therefore a linearizable read (Raft §8). The sender's replica reports its term in the
 * request, which proves as much as its response to a heartbeat. With three voters, that completes the quorum. */
#include "node/groups/internal.h"
#include "node/groups/requests/read_internal.h"

void guard_attest(const struct groups *g, struct group_request *req) {
    const struct replica *r = g->replicas[req->group];
    if (!r || !r->raft || r->activity != REPLICA_ACTIVE || r->missing != RAFT_INTACT) {
        return;
    }
    req->voter = r->id;
    req->voter_term = raft_hard(r->raft).term;
}

struct guard_voters {
    uint64_t leader, sender;
};

static bool is_in_term(void *ctx, uint64_t id) {
    const struct guard_voters *voters = ctx;
    return id == voters->leader || id == voters->sender;
}

static bool sender_confirms_leader(const struct replica *r, uint32_t from, const struct group_request *req) {
    const struct raft_config *config = raft_config(r->raft);
    const struct raft_replica *sender = raft_config_find(config, req->voter);
    if (!sender || sender->node != from || req->voter_term != raft_hard(r->raft).term) {
        return false;
    }
    return raft_config_quorum(config, is_in_term, &(struct guard_voters){r->id, sender->id});
}

static bool needs_read_index(const struct replica *r, uint32_t from, const struct group_request *req) {
    if (r->applied_term != raft_hard(r->raft).term) {
        return true; /* A new leader may not know the commit index yet. */
    }
    return req->confirms_leader && !sender_confirms_leader(r, from, req);
}

void guard_begin(struct replica *r, struct peers_call *call, const struct group_request *req) {
    CHECK(replica_is_leader(r) && req->size > 0);
    struct read *read = read_new(r->groups, r->group);
    if (!read) {
        peers_reply(call, ERR_NOMEM, NULL, 0);
        return;
    }
    buf_append(&read->query, req->guard, req->guard_size);
    buf_append(&read->guarded.command, req->bytes, req->size);
    r->groups->log.proposed_bytes += read->guarded.command.size;
    read->guarded.again = req->again;
    read->guarded.term = raft_hard(r->raft).term;
    read->replica = r->id;
    read->call = call;
    TAILQ_INSERT_TAIL(&r->reads, read, link);
    if (read->query.error || read->guarded.command.error) {
        read_fail(r, read, ERR_NOMEM);
        return;
    }

    const uint64_t handle = (uint64_t)(uintptr_t)read;
    if (!needs_read_index(r, call->from, req)) {
        read_indexed(r, &(const struct raft_read){.handle = handle, .index = r->commit});
        return;
    }
    const int rc = replica_step(r, &(struct raft_event){.kind = RAFT_EV_READ, .read = handle});
    if (rc) {
        read_fail(r, read, rc);
    }
}

void guard_passed(const struct read *read) {
    struct groups *g = read->groups;
    const struct replica *r = g->replicas[read->group];
    if (!replica_is_leader(r) || raft_hard(r->raft).term != read->guarded.term || g->passive.all) {
        groups_reply_route(g, read->call, ERR_NOT_LEADER, read->group);
        return;
    }
    const struct group_request req = {.group = read->group,
                                      .again = read->guarded.again,
                                      .bytes = read->guarded.command.bytes,
                                      .size = read->guarded.command.size};
    serve_propose(g, read->call, &req);
}
