/*
 * Checks Raft's safety properties for one group. The ledger accumulates every entry, commit, leader and configuration
 * observed on any replica, across hosts and restarts, and detects contradictions. It does not depend on the simulated
 * world: the caller reports the observations.
 */
#ifndef SHOAL_LEDGER_H
#define SHOAL_LEDGER_H

#include "node/raft/raft.h"

#define LEDGER_TERMS_MAX (1u << 20)   /* Most leaders of one group. */
#define LEDGER_ENTRIES_MAX (1u << 26) /* Highest log index of one group. */

/* An entry that was observed at some index. */
struct ledger_entry {
    struct ledger_entry *other; /* The next entry with the same index and another term. */
    uint64_t term, before;      /* `before` is the term of the preceding entry. */
    uint64_t digest;
};

struct ledger_slot { /* Everything observed at one index. */
    struct ledger_entry *seen;
    const struct ledger_entry *committed; /* The one in `seen` that is known to be committed, or NULL. */
    uint64_t committed_in;                /* Term of the leader that committed it. */
};

struct ledger_leader {
    uint64_t term;
    uint32_t host, boot;
};

struct ledger {
    struct ledger_slot *slots; /* Indexed by log index - 1. */
    uint64_t slot_count;
    uint64_t committed; /* The highest committed index. */
    struct ledger_leader *leaders;
    size_t leader_count, leader_capacity;
    struct ledger_holder {
        uint64_t replica;
        uint32_t host;
    } * holders;
    uint64_t forced; /* The index of a configuration that an heir has appended, and which may change any voters. */
    uint64_t holder_count;
    struct raft_config *configs; /* Committed configurations, in order. */
    size_t config_count, config_capacity;
    bool rescued; /* The next configuration is forced, and is not checked. */
};

void ledger_release(struct ledger *l);
/* Forgets all entries after `index` and all leaders after `term`. */
void ledger_cut(struct ledger *l, uint64_t index, uint64_t term);
/* The functions below record an observation. Those that return a string return the violation, or NULL if none. */

/* Records the snapshot with which the group is created. */
void ledger_begin(struct ledger *l, uint64_t index, uint64_t term, const struct raft_config *config);
/* A log holds this entry, preceded by one of term `before`. Checks Log Matching (Raft §5.3). */
const char *ledger_entry(struct ledger *l, const struct raft_entry *e, uint64_t before);
/* A replica in `term` has committed an entry given to ledger_entry. Checks State Machine Safety (Raft §5.4). */
const char *ledger_commit(struct ledger *l, const struct raft_entry *e, uint64_t term);
/* A replica's log starts after this snapshot. Checks that its last entry and its configuration were committed. */
const char *ledger_base(const struct ledger *l, uint64_t index, uint64_t term, const struct raft_config *config);
/* A replica is the leader of this term. Checks Election Safety (Raft §5.2). */
const char *ledger_lead(struct ledger *l, uint64_t term, uint32_t host, uint32_t boot);
/* `r` is the leader of this term. Checks that it has all entries committed earlier: Leader Completeness (Raft §5.4). */
const char *ledger_complete(const struct ledger *l, uint64_t term, const struct raft *r);
/* The replica is on this host. Checks that it was never seen on another. */
const char *ledger_holder(struct ledger *l, uint64_t replica, uint32_t host);
/* An operator has forced one replica to continue without a majority, so the next configuration may be any. */
void ledger_rescued(struct ledger *l);
/* The newest committed configuration; NULL before ledger_begin. */
const struct raft_config *ledger_config(const struct ledger *l);

#endif
