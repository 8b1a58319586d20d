/* I23, I15: an arc that is rescued in place gets one heir, which keeps every entry that a survivor has applied.
 *
 * The operator gives up a majority of the voters. A roll call collects the ends of the survivors' logs, and the newest
 * survivor continues as the only voter, in a new era. Either survivor may take the roll call, and both may at once.
 *
 * The majority is one node here, whose vote and acknowledgement decide. The operator may be wrong about its death, so it
 * keeps running throughout. The entries that it commits alone are the loss to which the operator has consented. An arc
 * without a survivor is the case of two empty logs.
 *
 * Assumptions: all survivors know the same consent, and an append delivers the leader's whole log. Left out: joint
 * configurations, and a second loss during the rescue.
 *
 * The node freezes a replica only towards the lost majority. rescue_roll_call.pml covers the survivors among themselves. */
#include "rules.pml"

#define RULE_REPORT_FREEZES_REPLICA 1        /* begin_report */
#define RULE_FREEZE_IS_DURABLE 2             /* table_durable */
#define RULE_CENSUS_AWAITS_ALL 3             /* report_received */
#define RULE_TERM_OUTRANKS_INDEX 4           /* has_newer_log */
#define RULE_LOWEST_NODE_WINS_TIE 5          /* is_better_heir */
#define RULE_OLD_ERA_REFUSED 6               /* forced_config */
#define RULE_ERA_RAISES_REVISIONS 7          /* arc_rescue */

#define GONE 2
#define LOG_MAX 3
#define TERM_MAX 3
#define ERA_START (LOG_MAX + 1)

/* A log holds the term of each entry, from index 1 on. */
typedef Replica { byte term, last, applied, log[LOG_MAX + 1]; bool leads, is_frozen, is_heir }
typedef Census { bool has[2]; byte rank[2] }

Replica replica[3];
Census roll_call[2];
byte committed[LOG_MAX + 1], revision; /* of the old era */
byte survived;                         /* the highest index that a survivor has applied */
byte i = LOG_MAX + 1;                  /* as each loop leaves it */

#define LAST_TERM(n) replica[n].log[replica[n].last]
#define NEWNESS(n) (LAST_TERM(n) * (LOG_MAX + 1) + replica[n].last)
#define ACTS(n) (!replica[n].is_frozen && !replica[n].is_heir)
#define LISTENS(n) (ACTS(n) || replica[n].is_heir && !HOLDS(RULE_OLD_ERA_REFUSED))

/* Logs that agree on an entry agree on all before it (Raft §5.3). */
#define IS_WHOLE(n) (!replica[n].is_heir || replica[n].log[survived] == committed[survived])
#define IS_SAFE (IS_WHOLE(0) && IS_WHOLE(1) && !(replica[0].is_heir && replica[1].is_heir))

inline apply(member, index) {
    replica[member].applied = (index > replica[member].applied -> index : replica[member].applied);
    survived = (member != GONE && index > survived -> index : survived)
}

inline replicate(from, to) {
    d_step {
        ACTS(from) && replica[from].leads && LISTENS(to) && replica[from].term >= replica[to].term ->
        assert(!replica[to].is_heir); /* It would lose the entries of the new era. */
        for (i : 1 .. LOG_MAX) { replica[to].log[i] = replica[from].log[i] }
        replica[to].last = replica[from].last;
        replica[to].term = replica[from].term;
        replica[to].leads = false;
        apply(to, replica[from].applied)
    }
}

proctype old_era(byte n) {
    do
    :: d_step {
        ACTS(n) && replica[GONE].term < TERM_MAX && NEWNESS(n) >= NEWNESS(GONE) ->
        replica[GONE].term++;
        replica[GONE].leads = false;
        replica[n].term = replica[GONE].term;
        replica[n].leads = true
    }
    :: d_step {
        ACTS(n) && replica[n].leads && replica[n].last < LOG_MAX ->
        replica[n].last++;
        LAST_TERM(n) = replica[n].term
    }
    :: replicate(n, (n + 1) % 3)
    :: replicate(n, (n + 2) % 3)
    :: d_step {
        ACTS(n) && replica[n].leads && replica[GONE].term == replica[n].term && LAST_TERM(GONE) == replica[n].term ->
        revision = replica[GONE].last;
        for (i : 1 .. LOG_MAX) { committed[i] = replica[GONE].log[i] }
        apply(n, revision)
    }
    od
}

inline report(taker, member) {
    d_step {
        !roll_call[taker].has[member] ->
        roll_call[taker].has[member] = true;
        roll_call[taker].rank[member] = (HOLDS(RULE_TERM_OUTRANKS_INDEX) -> NEWNESS(member) : replica[member].last);
        replica[member].is_frozen = HOLDS(RULE_REPORT_FREEZES_REPLICA)
    }
}

#define IS_COMPLETE(n) (roll_call[n].has[n] && (roll_call[n].has[1 - n] || !HOLDS(RULE_CENSUS_AWAITS_ALL)))
#define WINS_TIE(n) (n == 0 || !HOLDS(RULE_LOWEST_NODE_WINS_TIE))

proctype survivor(byte n) {
    do
    :: report(n, n)
    :: report(n, 1 - n)
    :: d_step { !HOLDS(RULE_FREEZE_IS_DURABLE) -> replica[n].is_frozen = false; replica[n].leads = false } /* a restart */
    :: d_step {
        IS_COMPLETE(n) && roll_call[n].rank[n] + WINS_TIE(n) > roll_call[n].rank[1 - n] ->
        replica[n].is_heir = true;
        assert(HOLDS(RULE_ERA_RAISES_REVISIONS) * ERA_START + replica[n].last + 1 > revision)
    }
    od
}

init {
    atomic { read_rules(); run old_era(0); run old_era(1); run old_era(GONE); run survivor(0); run survivor(1) }
    atomic { !IS_SAFE -> assert(false) }
}
