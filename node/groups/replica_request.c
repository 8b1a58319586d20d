/* Sends requests about replicas to other nodes, and tracks the outstanding ones. */
#include <stdlib.h>

#include "node/groups/internal.h"

struct replica_query *replica_query_new(struct groups *g, uint32_t group, uint64_t target, enum peer_op op) {
    const struct replica *r = g->replicas[group];
    struct replica_query *query = calloc(1, sizeof(*query));
    if (!query) {
        return NULL;
    }
    *query = (struct replica_query){.groups = g, .group = group, .target = target, .op = op};
    if (r) {
        query->sender_replica = r->id;
    }
    TAILQ_INSERT_TAIL(&g->requests, query, link);
    return query;
}

void replica_query_free(struct replica_query *query) {
    TAILQ_REMOVE(&query->groups->requests, query, link);
    free(query);
}

uint64_t replica_query_send(struct groups *g, uint32_t node, enum peer_op op, const struct replica_request *req,
                            uint64_t timeout_ms, peers_reply_cb *cb, void *ctx) {
    struct buf body;
    buf_init(&body, PEER_BODY_MAX);
    replica_request_encode(req, &body);
    uint64_t request = peers_request(g->params.peers, node, LANE_CONTROL, op, &body,
                                     groups_timeout_ms(g, GROUPS_ANY, timeout_ms), cb, ctx);
    buf_release(&body);
    return request;
}

void groups_reply_body(struct peers_call *call, const struct buf *body) {
    if (body->error) {
        peers_reply(call, body->error, NULL, 0);
        return;
    }
    peers_reply(call, 0, body->bytes, body->size);
}
