/* The rules of node/chunks/CODING.md for a voter that is out: an acknowledged chunk survives the loss of any one node, and
 * as many as the status shows. It survives the loss of the host with two nodes, as it would with all five shards.
 *
 * One chunk lies on five voters, with k = 3. It is coded as it is written, or written whole and coded later. Any voters
 * go out and return, and a writer or a leader may act on a table of any age. An operator may drain a voter. In half of the
 * runs, voters 0 and 1 share a host.
 *
 * Left out: the races between references, marks and swaps (coding.pml), and the seconds that a report takes. */
#include "rules.pml"

#define RULE_ONE_IS_EXCUSED 1        /* absence_keeps_votes, absence_excused_voter */
#define RULE_HOST_LOSS_IS_SURVIVED 2 /* some_loss_leaves */
#define RULE_SHARDS_ON_EVERY_HOLDER 3 /* shard_write_begin, note_stored */
#define RULE_MARK_CLAIMS_EVERY_HOLDER 4 /* references_read */
#define RULE_STATUS_NEEDS_SHARD 5    /* check_done, count_complete */
#define RULE_SHRINKING_NEEDS_SHARD 6 /* shard_guard_may_leave */

#define BIT(n) (1 << (n))
#define FIVE 31
#define HOST 3
#define K 3
#define COUNT(s) (((s) & 1) + ((s) >> 1 & 1) + ((s) >> 2 & 1) + ((s) >> 3 & 1) + ((s) >> 4 & 1))
#define ALL(set, of) (((set) & (of)) == (of))

byte voters = FIVE;
byte out, was_out;
byte held, copies; /* the voters with the chunk in any form, and with a full copy */
bool shares_host, marked, acknowledged;

/* The losses that the chunk survives, whichever voters they hit. */
#define SURVIVES(n) (COUNT(copies) > (n) || COUNT(held) >= K + (n))
#define SHOWN (COUNT(HOLDS(RULE_STATUS_NEEDS_SHARD) -> held & ~out : voters & ~out) - K)
#define SURVIVES_HOST ((copies & ~HOST) != 0 || COUNT(held & ~HOST) >= K)
#define IS_SAFE (!acknowledged || SURVIVES(1) && (!marked || SURVIVES(SHOWN)) && \
                 (!shares_host || voters != FIVE || SURVIVES_HOST))

inline pick(r, set) {
    if
    :: (set) & BIT(0) -> r = BIT(0)
    :: (set) & BIT(1) -> r = BIT(1)
    :: (set) & BIT(2) -> r = BIT(2)
    :: (set) & BIT(3) -> r = BIT(3)
    :: (set) & BIT(4) -> r = BIT(4)
    fi
}

/* groups_shard_holders */
#define EXCUSABLE ((shares_host && HOLDS(RULE_HOST_LOSS_IS_SURVIVED) -> HOST : FIVE) & was_out)
inline choose_holders() {
    holders = voters;
    do
    :: break
    :: voters == FIVE && (EXCUSABLE & holders) && (holders == voters || !HOLDS(RULE_ONE_IS_EXCUSED)) ->
        pick(r, EXCUSABLE & holders); holders = holders & ~r; r = 0
    od
}

proctype writer() {
    byte holders, r;
    if
    :: atomic { choose_holders() }
        do
        :: atomic { pick(r, holders & voters & ~held); held = held | r; r = 0 }
        :: d_step {
            ALL(held, holders) || COUNT(held) >= K && !HOLDS(RULE_SHARDS_ON_EVERY_HOLDER) ->
            acknowledged = true; marked = true
        } break
        od
    :: do
        :: atomic { pick(r, voters & ~held); held = held | r; copies = held; r = 0 }
        :: d_step { COUNT(copies) >= K -> acknowledged = true } break
        od;
        atomic { choose_holders() }
        d_step { ALL(held, holders) || !HOLDS(RULE_MARK_CLAIMS_EVERY_HOLDER) -> marked = true }
    fi
}

proctype swarm() {
    byte r;
    do
    :: atomic { pick(r, voters); out = out ^ r; was_out = was_out | r; r = 0 }
    :: atomic { marked -> pick(r, voters); copies = copies & ~r; r = 0 } /* a swap */
    :: atomic { acknowledged -> pick(r, voters); held = held | r; copies = (marked -> copies : copies | r); r = 0 } /* a pull */
    :: atomic { /* a drain, once the voters that stay are complete */
        marked && voters == FIVE -> pick(r, voters);
        if
        :: ALL(held, voters & ~r) || !HOLDS(RULE_SHRINKING_NEEDS_SHARD) ->
            voters = voters & ~r; held = held & voters; copies = copies & voters
        :: else
        fi;
        r = 0
    }
    od
}

init {
    atomic {
        read_rules();
        if
        :: shares_host = true
        :: skip
        fi;
        run writer(); run swarm()
    }
    atomic { !IS_SAFE -> assert(false) }
}
