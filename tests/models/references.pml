/* I6, I7: a live version keeps its reference, and its chunk stays on a majority.
 *
 * Two versions share one chunk. Each is put, and may be settled or removed at any time. Raft is assumed: a command is
 * one atomic step of its group, and is applied once (I5). Of the chunk's three replicas, one applies the log late,
 * queues its deletions, sweeps and crashes. The other two follow at once.
 *
 * Left out: keepalives and pins, which only postpone a release; repair; and changes of the replicas (coding.pml,
 * witness.pml). */
#include "rules.pml"

#define RULE_NAME_AWAITS_MAJORITY 1    /* copies_durable */
#define RULE_LIVE_VERSION_CONFIRMED 2  /* version_settle */
#define RULE_ABORTED_PUT_REFUSED 3     /* version_settle, machine_version_close */
#define RULE_LATE_PUT_REFUSED 4        /* machine_version_is_late, machine_aborted_forget */
#define RULE_LAST_REFERENCE_DROPS 5    /* ref_del */
#define RULE_WRITE_AWAITS_REFERENCE 6  /* reference_read, store_chunk_effect */
#define RULE_WRITE_CANCELS_DELETION 7  /* arrival_write, drops_spare */
#define RULE_WRITE_CANCELS_CANDIDATE 8 /* arrival_write, sweep_spare */
#define RULE_REPLAY_DROPS_NOTHING 9    /* apply_ran, keep_chunks */
#define RULE_SWEEP_AWAITS_REPLAY 10    /* groups_info, send_request */

#define SLOW 0
#define LOG_MAX 4
#define BIT(n) (1 << (n))
#define MAJORITY(set) ((set) & ((set) - 1))

/* The name's group, by version. */
bool live[2], aborted[2], late[2];
bool releasing[2]; /* The outbox or a verdict has a REF_DEL under way. */

/* The chunk's group. Its log is kept as the set of references after each entry, and the entry's effect. */
byte references[LOG_MAX + 1], committed;
bool drops[LOG_MAX + 1];
byte holders;

/* The slow replica. */
byte applied, recovered;
bool deletion_waits, is_candidate, found_unused, has_crashed;

#define REFERENCED(v, index) (references[index] & BIT(v))
#define IS_SAFE(v) (!live[v] || REFERENCED(v, committed) && MAJORITY(holders))

inline commit(set) {
    references[committed + 1] = set;
    committed++
}

inline store(replica) {
    holders = holders | BIT(replica);
    stored = stored | BIT(replica)
}

/* reference_and_send: the bytes travel while the reference commits. */
proctype put(byte v) {
    byte stored;
    bool referenced;
    do
    :: d_step { !referenced -> commit(references[committed] | BIT(v)); referenced = true } /* ref_add */
    :: d_step { REFERENCED(v, committed) -> store(1) }
    :: d_step { REFERENCED(v, committed) -> store(2) }
    :: d_step { /* arrival_write */
        REFERENCED(v, applied) || !HOLDS(RULE_WRITE_AWAITS_REFERENCE) ->
        deletion_waits = deletion_waits && !HOLDS(RULE_WRITE_CANCELS_DELETION);
        is_candidate = is_candidate && !HOLDS(RULE_WRITE_CANCELS_CANDIDATE);
        store(SLOW)
    }
    :: atomic { /* check_version */
        referenced && (MAJORITY(stored) || stored && !HOLDS(RULE_NAME_AWAITS_MAJORITY)) ->
        live[v] = !(aborted[v] && HOLDS(RULE_ABORTED_PUT_REFUSED)) && !(late[v] && HOLDS(RULE_LATE_PUT_REFUSED));
        stored = 0;
        break
    }
    od
}

proctype release(byte v) {
    do
    :: d_step { live[v] -> live[v] = false; releasing[v] = true } /* current_discard */
    :: d_step { /* version_settle */
        REFERENCED(v, committed) && !releasing[v] && !(live[v] && HOLDS(RULE_LIVE_VERSION_CONFIRMED)) ->
        aborted[v] = true;
        releasing[v] = true
    }
    :: d_step { /* machine_aborted_forget: VERSION_ABORTED_MS exceeds VERSION_LATE_MS. */
        aborted[v] -> aborted[v] = false; late[v] = true
    }
    :: d_step { /* ref_del */
        releasing[v] && REFERENCED(v, committed) ->
        commit(references[committed] & ~BIT(v));
        drops[committed] = references[committed] == 0 || !HOLDS(RULE_LAST_REFERENCE_DROPS);
        holders = (drops[committed] -> holders & BIT(SLOW) : holders)
    }
    od
}

proctype slow_replica() {
    do
    :: d_step { /* chunks_applied */
        applied < committed ->
        deletion_waits = deletion_waits || drops[applied + 1] && (applied >= recovered || !HOLDS(RULE_REPLAY_DROPS_NOTHING));
        applied++
    }
    :: d_step { deletion_waits -> deletion_waits = false; holders = holders & ~BIT(SLOW) } /* drops_work */
    :: d_step { /* scan_done */
        !is_candidate && !found_unused && (applied >= recovered || !HOLDS(RULE_SWEEP_AWAITS_REPLAY)) -> is_candidate = true
    }
    :: d_step { is_candidate && references[applied] == 0 -> found_unused = true } /* query_run */
    :: d_step { /* query_done */
        found_unused -> deletion_waits = deletion_waits || is_candidate; is_candidate = false; found_unused = false
    }
    :: d_step { /* replica_new after a crash: the log and the chunks are durable, but the state is synced lazily. */
        !has_crashed ->
        has_crashed = true;
        recovered = applied; applied = 0;
        deletion_waits = false; is_candidate = false; found_unused = false
    }
    od
}

init {
    atomic { read_rules(); run put(0); run put(1); run release(0); run release(1); run slow_replica() }
    atomic { !(IS_SAFE(0) && IS_SAFE(1)) -> assert(false) }
}
