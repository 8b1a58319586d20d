/* A query that a replica is serving. */
#ifndef SHOAL_GROUPS_READ_H
#define SHOAL_GROUPS_READ_H

#include "node/groups/internal.h"

/* A query. It waits for its read index, then for the state to reach that index, and then for the disk. */
struct read {
    struct disk_op op;
    TAILQ_ENTRY(read) link;
    struct groups *groups;
    uint32_t group;
    enum watch_kind watch;
    uint64_t replica;        /* Id of the replica to read; 0 for a local query, which reads any local state. */
    uint64_t index;          /* The read index; 0 until it is known. */
    uint32_t states_changed; /* That of struct groups when the query was submitted to the disk. */
    struct machine_arc arc;
    struct machine_time applied; /* The replica's applied time when the read began; zeros without a replica. */
    uint64_t age_ms;             /* Of the state, for a stale query; otherwise 0. */
    struct buf query, response;
    struct buf inodes; /* See machine_query_at. */
    struct {
        struct buf command; /* Empty unless the query is the guard of this proposal. */
        bool again;
        uint64_t term; /* In which the proposal arrived. */
    } guarded;
    char corrupt_name[NAME_SHOWN_SIZE]; /* Of the file whose row has failed the query, or empty. */
    struct peers_call *call;            /* Set for a peer's query. */
    groups_cb *cb;                      /* Set for a local query. */
    void *ctx;
};

/* serve.c */
struct read *read_new(struct groups *g, uint32_t group); /* Returns NULL without memory. */

/* guard.c: proposals that a query must admit */
void guard_attest(const struct groups *g, struct group_request *req); /* On the sender. */
void guard_begin(struct replica *r, struct peers_call *call, const struct group_request *req);
/* Proposes the command of a guard that has passed. */
void guard_passed(const struct read *read);

#endif
