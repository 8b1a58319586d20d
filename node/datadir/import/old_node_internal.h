/* One data directory of 8c580d7: the node's swarm, and the log of each of its replicas. */
#ifndef SHOAL_OLD_NODE_INTERNAL_H
#define SHOAL_OLD_NODE_INTERNAL_H

#include <limits.h>
#include <uthash.h>

#include "node/datadir/import/old_journal_internal.h"
#include "node/datadir/import/old_rows_internal.h"
#include "node/datadir/import/old_swarm.h"

struct old_log_entry {
    struct old_entry entry; /* its data is `bytes` */
    UT_hash_handle hh;
    uint8_t bytes[];
};

struct old_replica {
    uint32_t group; /* 0 is the root group, and arc N is group N + 1 */
    const struct old_node *node;
    /* From table "hard": */
    uint64_t id; /* 0: the replica was removed */
    uint64_t base_index, base_term;
    /* From table "applied": */
    uint64_t state_id; /* the replica to which the state belongs */
    uint64_t applied_index, applied_term, stamp_ms;
    /* From the journal, by index: the entries from applied_index on. */
    struct old_log_entry *entries;
    /* Computed when the node is opened: */
    bool usable;                    /* the node holds a state of this group */
    bool log_intact;                /* no entry that the replica acknowledged can be missing */
    uint64_t last_index, last_term; /* every entry after applied_index up to last_index exists */
    struct old_config config;       /* in force at last_index */
    UT_hash_handle hh;
};

struct old_node {
    const char *path;
    char meta_file[PATH_MAX], chunks_file[PATH_MAX];
    int lock_fd;
    uint32_t number; /* 0: unknown, so only the node's chunks can be used */
    uint8_t swarm[OLD_SWARM_ID_SIZE];
    unsigned bits;
    bool log_corrupt, state_corrupt;
    struct old_replica *replicas; /* by group */
    struct old_member *members;
    size_t member_count;
};

/* Holds a shared lock on the directory until it is closed, so that its node cannot start. `path` must outlive the node.
 * Corruption is noted in the node. Errors: ERR_IN_USE (the node is running), ERR_TOO_LARGE (the path). Call
 * old_node_close() in any case. */
int old_node_open(struct old_node *node, const char *path);
void old_node_close(struct old_node *node);
/* NULL if the node has no usable replica of the group. */
const struct old_replica *old_node_replica(const struct old_node *node, uint32_t group);
/* NULL if the replica has no such entry. */
const struct old_entry *old_replica_entry(const struct old_replica *replica, uint64_t index);

#endif
