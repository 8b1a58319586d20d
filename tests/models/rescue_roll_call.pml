/* I23: a stranded group gets one heir, although its survivors are not frozen towards each other.
 *
 * Without a quorum nothing commits, but a surviving leader may still append entries and send them, so the newest survivor
 * changes. Two leaders of the root group each take a roll call, and their orders may arrive at any later time.
 *
 * An heir is durable here. One that crashes earlier has sent nothing. */
#include "rules.pml"

#define RULE_REPORTS_MUST_REPEAT 1  /* end_round */
#define RULE_ORDER_NEEDS_BALLOT 2   /* carry_out */
#define RULE_REPEAT_NEEDS_BALLOT 3  /* take_ballot */

#define LOG_MAX 3
#define HEIR (LOG_MAX + 1) /* in place of a log's length */

byte last[2], ballot[2];

proctype survivors() {
    do
    :: d_step { last[1] < LOG_MAX -> last[1]++ }
    :: d_step { last[0] < last[1] && last[0] < LOG_MAX -> last[0]++ }
    :: ballot[0] = 0 /* a restart */
    :: ballot[1] = 0
    od
}

inline report(n) {
    d_step { ballot[n] = own; seen[n] = last[n] }
}

inline repeat(n) {
    d_step {
        (ballot[n] == own || !HOLDS(RULE_REPEAT_NEEDS_BALLOT)) && seen[n] == last[n] ->
        ballot[n] = own
    }
}

proctype roll_call(byte own) {
    byte seen[2], heir;
    if
    :: report(0); report(1)
    :: report(1); report(0)
    fi;
    if
    :: repeat(0); repeat(1)
    :: repeat(1); repeat(0)
    :: !HOLDS(RULE_REPORTS_MUST_REPEAT)
    fi;
    seen[0] != HEIR && seen[1] != HEIR -> heir = seen[1] > seen[0];
    d_step {
        (ballot[heir] == own || !HOLDS(RULE_ORDER_NEEDS_BALLOT)) && last[heir] == seen[heir] ->
        last[heir] = HEIR;
        assert(last[1 - heir] != HEIR)
    }
}

init {
    atomic { read_rules(); run survivors(); run roll_call(1); run roll_call(2) }
}
