/* I9, I23: one rolled-back node destroys no acknowledged write that another disk has, and starts no second history
 * beside a member that is out. A plain restart never splits the swarm, and waits at most for a vouch.
 *
 * The group has three voters. Node B starts at most three more times, once from a snapshot. Its peers A and C are only
 * absent, which is a pair that takes no step; C may go out. Raft is one atomic round of two replicas: the newer log
 * wins, and may get a write. The member table travels with the log.
 *
 * Assumptions: a span is durable before the votes that follow it, no span is evicted, and B does not retire. */
#include "rules.pml"

#define RULE_LONE_START_IS_MARKED 1    /* become_active, peers_note_acting */
#define RULE_CONFLICT_ENDS_SESSION 2   /* histories_frame, span_list_conflict */
#define RULE_PEERS_PASS_SPANS_ON 3     /* histories_send, span_list_merge */
#define RULE_LOWER_COUNTER_REFUSED 4   /* claim_is_complete, histories_refute */
#define RULE_OUT_MEMBER_IS_NO_WITNESS 5 /* awaits_vouch */
#define RULE_VOUCH_ENDS_WAIT 6         /* groups_vouch */

#define A 0
#define C 1
#define B 2
#define RUNS 4
#define ROUNDS_MAX 3

/* A run is an incarnation of B, and its index is its nonce. */
byte number[RUNS], first[RUNS];

typedef Span { bool is_known, is_unwitnessed; byte last }
typedef Disk { byte term, writes; bool has_c_out; Span span[RUNS] }
typedef Mark { byte life, record }

Disk disk[3], saved;
Mark own, saved_own, mark[2];
bool confirmed[2], is_active, is_vouched;
bool is_rolled_back, has_lost_writes, may_fork;
byte runs = 1, rounds, i, j;
bool conflict;

inline set_disk(to, source) {
    to.term = source.term; to.writes = source.writes; to.has_c_out = source.has_c_out;
    for (i : 0 .. RUNS - 1) {
        to.span[i].is_known = source.span[i].is_known;
        to.span[i].is_unwitnessed = source.span[i].is_unwitnessed;
        to.span[i].last = source.span[i].last
    }
    i = 0
}

/* The run y of node q cannot descend from the run x of node p. */
#define BREAKS(p, x, q, y) (disk[p].span[x].is_known && disk[q].span[y].is_known && disk[q].span[y].is_unwitnessed && \
    x != y && (number[x] == number[y] || number[x] < number[y] && disk[p].span[x].last > first[y]))

inline compare_spans(p, q) {
    conflict = false;
    for (i : 0 .. RUNS - 1) {
        for (j : 0 .. RUNS - 1) {
            conflict = conflict || BREAKS(p, i, q, j) || BREAKS(q, i, p, j)
        }
    }
    i = 0; j = 0;
    assert(is_rolled_back || !conflict);
    conflict = conflict && HOLDS(RULE_CONFLICT_ENDS_SESSION)
}

inline merge_spans(to, source) {
    for (i : 0 .. RUNS - 1) {
        disk[to].span[i].is_known = disk[to].span[i].is_known || disk[source].span[i].is_known;
        disk[to].span[i].is_unwitnessed = disk[to].span[i].is_unwitnessed || disk[source].span[i].is_unwitnessed;
        disk[to].span[i].last = (disk[source].span[i].last > disk[to].span[i].last -> disk[source].span[i].last : disk[to].span[i].last)
    }
    i = 0
}

inline follow(loser, winner) {
    assert((disk[loser].writes & ~disk[winner].writes) == 0);
    rounds++;
    disk[winner].term++;
    disk[winner].writes = disk[winner].writes | 1 << rounds;
    disk[winner].has_c_out = loser != C && winner != C && (disk[winner].has_c_out || goes_out);
    disk[loser].term = disk[winner].term;
    disk[loser].writes = disk[winner].writes;
    disk[loser].has_c_out = disk[winner].has_c_out
}

inline round(p, q) {
    if
    :: disk[p].term >= disk[q].term -> follow(q, p)
    :: else -> follow(p, q)
    fi
}

inline start() {
    number[runs] = number[own.life] + 1;
    first[runs] = own.record;
    own.life = runs;
    runs++;
    confirmed[A] = false; confirmed[C] = false; is_active = false; is_vouched = false
}

#define FOLLOWS(p) (mark[p].life == own.life || number[own.life] > number[mark[p].life] && first[own.life] >= mark[p].record && \
    (!is_rolled_back || number[mark[p].life] <= number[saved_own.life]))
#define IS_VOUCHED (is_vouched && HOLDS(RULE_VOUCH_ENDS_WAIT))
#define AWAITS_VOUCH (!confirmed[A] && disk[B].has_c_out && !IS_VOUCHED && HOLDS(RULE_OUT_MEMBER_IS_NO_WITNESS))

proctype peer(byte p) {
    bool goes_out;
    do
    :: d_step { /* incarnation_accept */
        !confirmed[p] && (FOLLOWS(p) || !HOLDS(RULE_LOWER_COUNTER_REFUSED)) ->
        mark[p].record = (mark[p].life == own.life -> mark[p].record : first[own.life]);
        mark[p].life = own.life;
        confirmed[p] = true
    }
    :: goes_out = p == A
    :: d_step { /* A session with B, and a round in it */
        is_active && confirmed[p] && rounds < ROUNDS_MAX ->
        compare_spans(p, B);
        if
        :: !conflict ->
            /* Only an operator can start a second history beside a member that is out. */
            assert(p == A || !saved.has_c_out || !has_lost_writes || may_fork);
            own.record++;
            disk[B].span[own.life].last = own.record;
            mark[p].record = own.record;
            merge_spans(p, B);
            round(p, B)
        :: else -> conflict = false
        fi
    }
    :: d_step { /* A session of A and C, and a round in it */
        p == A && rounds < ROUNDS_MAX ->
        if
        :: HOLDS(RULE_PEERS_PASS_SPANS_ON) -> compare_spans(A, C)
        :: else
        fi;
        if
        :: !conflict -> merge_spans(A, C); merge_spans(C, A); round(A, C)
        :: else -> conflict = false
        fi
    }
    od
}

proctype node() {
    do
    :: d_step { runs < RUNS -> start() }
    :: d_step { /* passive_review */
        !is_active && (confirmed[A] || confirmed[C]) && !AWAITS_VOUCH ->
        is_active = true;
        disk[B].span[own.life].is_known = true;
        disk[B].span[own.life].is_unwitnessed = !(confirmed[A] && confirmed[C]) && HOLDS(RULE_LONE_START_IS_MARKED);
        disk[B].span[own.life].last = own.record
    }
    :: d_step { /* The printed command always ends the wait. */
        !is_active && confirmed[C] && AWAITS_VOUCH ->
        is_vouched = true;
        may_fork = may_fork || is_rolled_back;
        assert(!AWAITS_VOUCH)
    }
    od
}

proctype operator() {
    d_step { set_disk(saved, disk[B]); saved_own.life = own.life; saved_own.record = own.record }
    d_step {
        runs < RUNS ->
        has_lost_writes = disk[B].writes != saved.writes;
        set_disk(disk[B], saved);
        own.life = saved_own.life;
        own.record = saved_own.record;
        is_rolled_back = true;
        start()
    }
}

init {
    atomic {
        read_rules();
        confirmed[A] = true; confirmed[C] = true; is_active = true;
        disk[A].span[0].is_known = true; disk[B].span[0].is_known = true; disk[C].span[0].is_known = true;
        run peer(A); run peer(C); run node(); run operator()
    }
}
