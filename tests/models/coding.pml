/* The rules of node/chunks/CODING.md: an acknowledged chunk survives the loss of any one voter, and has full copies on
 * a majority while its reference needs them.
 *
 * One chunk lies on three voters, with k = 2. One writer codes it, and another stores it whole; the leader may code
 * that reference later. Replica 3 may replace replica 2. Raft is assumed: a command is one atomic step. Replicas 0 and
 * 1 swap in two steps, and all may act on a mark that is gone.
 *
 * Left out: the removal of references (references.pml), corruption, and changes of k. A writer's fallback equals the
 * whole write. The leader checks the new voters and leaves the joint configuration in one step. */
#include "rules.pml"

#define RULE_UNMARKED_NEEDS_FULL_COPY 1 /* rule 1: is_enough */
#define RULE_SHARD_REPLACES_NOTHING 2   /* rule 2: claim_or_write, chunk_add */
#define RULE_SWAP_READS_LEADER 3        /* rule 3: attempt_done, mark_read */
#define RULE_STORE_RESTARTS_SWAP 4      /* rule 3: swap_restart, cut_done */
#define RULE_SHARDS_ON_EVERY_VOTER 5    /* rule 4: note_stored */
#define RULE_COPIES_ON_MAJORITY 6       /* rule 4: copies_durable */
#define RULE_ARRIVAL_IS_COMPLETE 7      /* rule 5: shard_guard_may_leave */
#define RULE_WHOLE_REFERENCE_UNMARKS 8  /* ref_add, mark_remove */
#define RULE_MARK_CLAIMS_EVERY_VOTER 9  /* claim_responded */
#define RULE_MARK_CHECKS_REFERENCES 10  /* chunk_mark, scan_references */
#define RULE_MARK_CHECKS_CONFIG 11      /* chunk_mark */
#define RULE_UNMARK_RESTARTS_SWAP 12    /* chunks_applied, serve_replica_chunks */

/* Sets of replicas. A configuration is the set of its voters. */
#define BIT(n) (1 << (n))
#define OLD 7
#define JOINT 15
#define NEW 11
#define TWO(set) (((set) & ((set) - 1)) != 0)
#define ALL(set, voters) (((set) & (voters)) == (voters))
#define QUORUM(set, c) (c == JOINT -> TWO(set & OLD) && TWO(set & NEW) : TWO(set & c))

/* The group's state. */
byte config = OLD;
byte since; /* rises with each reference that becomes coded */
bool needs_whole, marked;

byte held, copies; /* the replicas with the chunk in any form, and with a full copy */
byte swapping;   /* those whose swap has read a mark, and has not been restarted */
bool was_marked; /* A lagging replica may still see the mark. */
bool coded_acknowledged, whole_acknowledged;

#define READABLE(voters) ((copies & (voters)) != 0 || TWO(held & (voters)))
#define SURVIVES(r) READABLE(config & ~BIT(r))
#define HAS_PARITY (SURVIVES(0) && SURVIVES(1) && SURVIVES(2) && SURVIVES(3))
#define IS_SAFE ((!coded_acknowledged && !whole_acknowledged || HAS_PARITY) && \
                 (!whole_acknowledged || !needs_whole || TWO(copies & config)))

/* A replica reports that it is complete only after it has applied the removal of the mark, which restarts its swap. */
#define STABLE_COPIES (HOLDS(RULE_UNMARK_RESTARTS_SWAP) -> copies & ~swapping : copies)
#define COMPLETE (marked || !HOLDS(RULE_UNMARKED_NEEDS_FULL_COPY) -> held : STABLE_COPIES)

inline pick(r, set) {
    if
    :: (set) & BIT(0) -> r = BIT(0)
    :: (set) & BIT(1) -> r = BIT(1)
    :: (set) & BIT(2) -> r = BIT(2)
    :: (set) & BIT(3) -> r = BIT(3)
    fi
}

/* arrival_write, claim_or_write */
inline store(r, is_whole) {
    swapping = (HOLDS(RULE_STORE_RESTARTS_SWAP) -> swapping & ~r : swapping);
    held = held | r;
    copies = (is_whole -> copies | r : (HOLDS(RULE_SHARD_REPLACES_NOTHING) -> copies : copies & ~r))
}

/* chunk_mark in node/machine */
inline commit_mark(checked_config, checked_since) {
    marked = marked || (!needs_whole && since <= checked_since || !HOLDS(RULE_MARK_CHECKS_REFERENCES)) &&
                       (config == checked_config || !HOLDS(RULE_MARK_CHECKS_CONFIG));
    was_marked = was_marked || marked;
    checked_config = 0;
    checked_since = 0
}

/* coded_reference_committed, shard_write_begin, write_succeed */
proctype coded_writer() {
    byte voters, index, stored, r;
    d_step { config != JOINT -> since++; index = since; voters = config }
    do
    :: atomic { pick(r, voters & config & ~stored); store(r, false); stored = stored | r; r = 0 }
    :: atomic {
        stored == voters || TWO(stored) && !HOLDS(RULE_SHARDS_ON_EVERY_VOTER) ->
        coded_acknowledged = true; stored = 0; break
    }
    od;
    atomic { commit_mark(voters, index) }
}

/* commit_reference, send_all, copies_durable */
proctype whole_writer() {
    byte voters, stored, r;
    d_step { needs_whole = true; marked = marked && !HOLDS(RULE_WHOLE_REFERENCE_UNMARKS); voters = config }
    do
    :: atomic { pick(r, voters & config & ~stored); store(r, true); stored = stored | r; r = 0 }
    :: d_step { QUORUM(stored, voters) || stored && !HOLDS(RULE_COPIES_ON_MAJORITY) -> whole_acknowledged = true }
    od
}

/* references_read, send_claim. A replica never loses the chunk here, so the claims are one step. */
proctype marker() {
    byte voters, index;
    d_step {
        since > 0 && !needs_whole && config != JOINT &&
        (ALL(held, config) || QUORUM(held, config) && !HOLDS(RULE_MARK_CLAIMS_EVERY_VOTER)) ->
        voters = config; index = since
    }
    d_step { commit_mark(voters, index) }
}

proctype replicas() {
    byte r;
    do
    :: atomic { /* mark_read */
        marked || was_marked && !HOLDS(RULE_SWAP_READS_LEADER) -> pick(r, 3); swapping = swapping | r & copies; r = 0
    }
    :: atomic { pick(r, swapping); copies = copies & ~r; swapping = swapping & ~r; r = 0 } /* cut_done, store_swap */
    :: atomic { marked -> pick(r, 12); copies = copies & ~r; r = 0 } /* the same in one step */
    :: atomic { READABLE(config) -> pick(r, config); store(r, true); r = 0 } /* pull_fetched */
    :: atomic { was_marked && READABLE(config) -> pick(r, config); store(r, false); r = 0 } /* shard_ready */
    od
}

proctype leader() {
    do
    :: d_step { needs_whole -> needs_whole = false; since++ } /* ref_class */
    :: d_step { config == OLD -> config = JOINT }
    :: d_step { /* advance_joint, shard_guard_may_leave */
        config == JOINT && TWO(COMPLETE & NEW) && (!marked || (held & BIT(3)) || !HOLDS(RULE_ARRIVAL_IS_COMPLETE)) ->
        config = NEW; held = held & NEW; copies = copies & NEW
    }
    od
}

init {
    atomic { read_rules(); run coded_writer(); run whole_writer(); run marker(); run replicas(); run leader() }
    atomic { !IS_SAFE -> assert(false) }
}
