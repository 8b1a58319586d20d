/* I4, I9: a replica votes once in a term, although it is removed, or its directory is rolled back or copied.
 *
 * The group has three voters. One node is modelled in full, and its two peers are candidates in the same term. The
 * node has a home directory and a copy, and each can run a process.
 *
 * Assumptions, from the limits in node/peers/README.md: a copy is recognized as one, both peers respond within the grace
 * period after a rollback, and the peers do not restart. The node starts at most three more times; a fourth needs the
 * lineage, which is not modelled. The refusal of a clone while the original is reachable is left out, because safety must
 * not depend on reachability. */
#include "rules.pml"

#define RULE_REMOVAL_LEAVES_TOMBSTONE 1 /* membership_destroy, serve_replica_create */
#define RULE_VOTE_CARRIES_COUNTER 2     /* record_frame */
#define RULE_LOWER_COUNTER_REFUSED 3    /* claim_is_complete */
#define RULE_OLD_SESSIONS_CLOSE 4       /* begin_incarnation */
#define RULE_START_AWAITS_PEERS 5       /* may_be_active, all_confirmed */
#define RULE_COPY_EXCLUDES_ORIGINAL 6   /* may_be_active, may_serve_clone */
#define RULE_CLEAN_START_RETIRES 7      /* retire, groups_retire */

#define HOME 0
#define COPY 1
#define NOBODY 2
#define STARTS_MAX 3
#define CLEAN_STEP 16

typedef Mark { byte number, nonce, record }
typedef Directory { Mark at; bool removed, tombstone; byte vote = NOBODY }
typedef Process { bool runs, clean; Mark from; bool confirmed[2] }

Directory disk[2], saved;
Process process[2];
Mark known[2];   /* each peer's record of the node */
bool counted[2]; /* the peer has counted the replica's vote */
bool is_saved, rolled_back;
byte starts;

inline set_mark(to, source) {
    to.number = source.number; to.nonce = source.nonce; to.record = source.record
}

inline set_directory(to, source) {
    set_mark(to.at, source.at);
    to.removed = source.removed; to.tombstone = source.tombstone; to.vote = source.vote
}

#define SAME(a, b) (a.number == b.number && a.nonce == b.nonce)

/* claim_is_complete */
#define FOLLOWS(d, p) (process[d].from.number > known[p].number || SAME(process[d].from, known[p]))
#define HAS_RECORDS(d, p) (process[d].from.record >= known[p].record || !HOLDS(RULE_LOWER_COUNTER_REFUSED))
#define COMPLETE(d, p) (disk[d].at.number > known[p].number && (process[d].clean || FOLLOWS(d, p) && HAS_RECORDS(d, p)))

/* may_be_active. One confirmation makes a quorum with the node itself. */
#define NEEDS_BOTH(d) (d == COPY -> HOLDS(RULE_COPY_EXCLUDES_ORIGINAL) : rolled_back && HOLDS(RULE_START_AWAITS_PEERS))
#define ACTIVE(d) (!disk[d].removed && process[d].confirmed[0] + process[d].confirmed[1] > NEEDS_BOTH(d))

#define IN_SESSION(d, p) (process[d].confirmed[p] && (SAME(disk[d].at, known[p]) || !HOLDS(RULE_OLD_SESSIONS_CLOSE)))

/* roster_begin, peers_set_claim */
inline start(d, next_number, is_clean) {
    set_mark(process[d].from, disk[d].at);
    starts++;
    disk[d].at.number = next_number;
    disk[d].at.nonce = starts;
    process[d].runs = true;
    process[d].clean = is_clean;
    process[d].confirmed[0] = false;
    process[d].confirmed[1] = false
}

/* membership_destroy */
inline remove_replica(d) {
    disk[d].removed = true;
    disk[d].tombstone = HOLDS(RULE_REMOVAL_LEAVES_TOMBSTONE);
    disk[d].vote = NOBODY
}

/* The exchanges between the process in directory d and peer p. */
proctype session(byte d; byte p) {
    do
    :: d_step { /* incarnation_accept, incarnation_confirm */
        process[d].runs && COMPLETE(d, p) ->
        set_mark(known[p], disk[d].at);
        known[p].record = process[d].from.record;
        process[d].confirmed[p] = true
    }
    :: d_step { /* roster_refused, retire */
        process[d].runs && !SAME(disk[d].at, known[p]) && !COMPLETE(d, p) && starts < STARTS_MAX ->
        if
        :: HOLDS(RULE_CLEAN_START_RETIRES) -> remove_replica(d)
        :: else
        fi;
        disk[d].at.record = known[p].record + CLEAN_STEP;
        start(d, known[p].number + CLEAN_STEP, true)
    }
    :: d_step { /* deliver_message: the vote is durable before it is sent. */
        ACTIVE(d) && disk[d].vote == NOBODY ->
        disk[d].vote = p;
        disk[d].at.record++
    }
    :: d_step { /* record_frame, and the vote behind it */
        ACTIVE(d) && disk[d].vote == p && IN_SESSION(d, p) ->
        if
        :: HOLDS(RULE_VOTE_CARRIES_COUNTER) && disk[d].at.record > known[p].record -> known[p].record = disk[d].at.record
        :: else
        fi;
        counted[p] = true;
        assert(!counted[1 - p])
    }
    od
}

proctype node(byte d) {
    do
    :: d_step { starts < STARTS_MAX && (d == HOME || is_saved) -> start(d, disk[d].at.number + 1, false) }
    :: d_step { ACTIVE(d) -> remove_replica(d) } /* removal_judged */
    :: d_step { disk[d].removed && !disk[d].tombstone -> disk[d].removed = false } /* a late serve_replica_create */
    od
}

proctype operator() {
    d_step { set_directory(saved, disk[HOME]); set_directory(disk[COPY], saved); is_saved = true }
    d_step {
        starts < STARTS_MAX ->
        set_directory(disk[HOME], saved);
        rolled_back = true;
        start(HOME, saved.at.number + 1, false)
    }
}

init {
    atomic {
        read_rules();
        process[HOME].runs = true;
        process[HOME].confirmed[0] = true;
        process[HOME].confirmed[1] = true;
        run operator();
        run node(HOME); run session(HOME, 0); run session(HOME, 1);
        run node(COPY); run session(COPY, 0); run session(COPY, 1)
    }
}
