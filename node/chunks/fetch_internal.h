/* The state of a fetch, which fetch.c and fetch_nodes.c share. */
#ifndef SHOAL_CHUNKS_FETCH_INTERNAL_H
#define SHOAL_CHUNKS_FETCH_INTERNAL_H

#include "node/base/shard_set.h"
#include "node/chunks/internal.h"

#define FETCH_NODES_MAX (ROUTE_NODES_MAX + PLACEMENT_REPLICAS_MAX + 2 * RAFT_REPLICAS_MAX)
/* at once: the missing shards, and one more for each that is late */
#define FETCH_REQUESTS_MAX (2 * (SHARD_K_MAX - 1))

/* The part of a whole copy that its checksums may verify. */
struct trusted_part {
    struct chunk_range range;
    size_t stored_size; /* of the chunk; 0: only the digest counts */
    bool on_peers;      /* The copy may also be that of another node. */
};

/* One request to another node. */
struct fetch_request {
    TAILQ_ENTRY(fetch_request) link;
    struct chunks *chunks;
    struct fetch *fetch; /* NULL: abandoned */
    uint32_t node;
    uint64_t requested_ms, late_at_ms;
    bool late;
    bool has_range;
};

struct fetch {
    uint32_t magic;
    struct chunks *chunks;
    TAILQ_ENTRY(fetch) link;
    struct fetch_attempt *attempt; /* pending, or NULL */
    struct fetch_request *requests[FETCH_REQUESTS_MAX];
    uint32_t request_count;
    struct timer timeout; /* of the local disk, or of the next request to become late */
    struct digest digest;
    enum fetch_purpose purpose;
    struct trusted_part trusted;
    struct stripe_plan plan; /* without nodes if it has none */
    bool awaits_preload;
    struct fetch_cost cost;
    uint32_t group;
    uint32_t candidates[FETCH_NODES_MAX]; /* nodes that have had no request */
    uint32_t candidate_count;
    uint32_t searched;  /* search_members has passed the members up to this one */
    bool unreachable;   /* an unreachable replica may have a copy */
    bool given_up;      /* so may a node that is out, and has given no conclusive response */
    bool reported_lost; /* a replica has declared the chunk lost */
    bool wants_verdict; /* the second round of requests; see request_verdicts */
    struct shard_set shards;
    uint32_t decoded;   /* the number of shards at the last decode, which did not match */
    int worst;          /* the status to report if all nodes fail */
    struct blob *frame; /* during the callback: see fetch_frame */
    fetch_cb *cb;
    void *ctx;
};

/* fetch_nodes.c */
void fetch_add_candidate(struct fetch *x, uint32_t node);                   /* or notes that the node is unreachable */
void fetch_add_candidates(struct fetch *x, const struct groups_info *info); /* all other nodes of the chunk's group */
uint32_t fetch_take_next_node(struct fetch *x);                             /* There must be a candidate. */
uint64_t fetch_late_after_ms(struct fetch *x, uint32_t node);               /* when a request to that node is hedged */

#endif
