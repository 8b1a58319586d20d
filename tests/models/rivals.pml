/* I10, I23: two histories that have met do not both acknowledge writes, and only an operator ends one of them.
 *
 * A rescue on the nodes 2 and 3 has given up the nodes 0 and 1, which have a quorum of the root group and run again. Only node 0
 * reaches the others. A message may arrive at any later time, and repeatedly. Nodes restart, and a node that was given up may lie.
 *
 * A node forgets a notice if it crashes before its next commit, so a meeting counts from that commit on. To cancel a yield, or to
 * start nodes that were given up in turn, makes a new fork, and is outside the model. */
#include "rules.pml"

#define RULE_ONE_NOTICE_SUSPENDS 1     /* roster_take_stance rivals_take_notice */
#define RULE_SUSPENSION_IS_STORED 2    /* suspension_load */
#define RULE_SUSPENSION_SPREADS 3      /* suspension_for_ping */
#define RULE_RESPONSE_IS_CHECKED 4     /* request_reply_rows */
#define RULE_ONLY_MEMBERS_SUSPEND 5    /* mark_in_force */
#define RULE_YIELD_IS_DURABLE_FIRST 6  /* suspension_has_yielded */
#define RULE_ABANDON_NEEDS_SILENCE 7   /* rivals_is_writer */
#define RULE_LEAVING_NEEDS_ROOT 8      /* rivals_await_choice */

#define BIT(n) (1 << (n))
#define RESCUERS (BIT(2) | BIT(3))
#define CAN_WRITE(n) (!(stopped & BIT(n)) && causes[n] == 0)
#define IS_RIVAL(set, n) (((set) & BIT(n)) && CAN_WRITE(n))
#define HAS_YIELDED(n) ((HOLDS(RULE_YIELD_IS_DURABLE_FIRST) -> stored[n] : causes[n]) & BIT(2))

byte causes[4], stored[4]; /* the members on whose word a node is suspended */
byte yields_sent, stopped, given_up;
bool is_writing, has_chosen, has_left;
byte noticed, met[2]; /* only for the assertions: the rescuers of which node 0, and each old node, has learned */

inline rescuer(n) {
    if
    :: d_step { !(given_up & BIT(n)) -> /* its notice arrives */
           noticed = noticed | BIT(n);
           causes[0] = causes[0] | (HOLDS(RULE_ONE_NOTICE_SUSPENDS) || noticed == RESCUERS -> BIT(n) : 0);
           has_left = noticed == RESCUERS && !HOLDS(RULE_LEAVING_NEEDS_ROOT) }
    :: d_step { HAS_YIELDED(n) -> yields_sent = yields_sent | BIT(n) }
    :: d_step { yields_sent & BIT(n) -> causes[0] = causes[0] & ~BIT(n) }
    :: d_step { !HOLDS(RULE_ONLY_MEMBERS_SUSPEND) -> causes[n] = causes[n] | BIT(0) }
    :: stopped = stopped | BIT(n)
    :: d_step { ((stopped | yields_sent) & BIT(n)) || !HOLDS(RULE_ABANDON_NEEDS_SILENCE) -> /* shoal abandon */
           given_up = given_up | BIT(n);
           causes[0] = causes[0] & ~BIT(n) }
    :: stored[n] = causes[n]
    :: causes[n] = stored[n]
    fi
}

init {
    read_rules();
    do
    :: rescuer(2)
    :: rescuer(3)
    :: d_step { has_chosen = true; causes[2] = causes[2] | BIT(2) } /* shoal yield */
    :: d_step { causes[3] = (HAS_YIELDED(2) -> BIT(2) : 0) }        /* a ping */

    :: d_step { stored[0] = causes[0]; met[0] = met[0] | noticed }
    :: d_step { causes[0] = (HOLDS(RULE_SUSPENSION_IS_STORED) -> stored[0] & ~given_up : 0); noticed = 0; is_writing = false }
    :: d_step { causes[1] = causes[0] != 0 && HOLDS(RULE_SUSPENSION_SPREADS); met[1] = met[0] } /* a ping, and a commit */

    :: d_step { CAN_WRITE(0) -> is_writing = true }
    :: d_step { is_writing && (CAN_WRITE(0) || !HOLDS(RULE_RESPONSE_IS_CHECKED)) ->
           is_writing = false;
           assert(!IS_RIVAL(met[0] | noticed, 2) && !IS_RIVAL(met[0] | noticed, 3)) }
    :: d_step { CAN_WRITE(1) -> assert(!IS_RIVAL(met[1], 2) && !IS_RIVAL(met[1], 3)) }
    :: assert(!has_left && (has_chosen || causes[2] + causes[3] == 0))
    od
}
