/* I6 with witnesses: a live chunk stays on a majority although voters release their copies. This extends references.pml
 * by releases, repair, a mark and a move, and takes that model's rules as given.
 *
 * One chunk is put, removed and put again. Its group moves from the nodes 0, 1, 2 to 0, 2, 3. Node 0 applies the log
 * late. The model has no roles: nodes 2 and 3 may begin a release at any time, and a writer may skip any node. That
 * covers every change of role, whenever each node learns of it. A crash only ends a release.
 *
 * Left out: lost disks, and the shards that follow a mark (coding.pml). */
#include "rules.pml"

#define RULE_ALL_OTHERS_CONFIRM 1     /* copy_confirmed */
#define RULE_CONFIG_IS_CURRENT 2      /* config_committed, others_suffice */
#define RULE_CONFIRMER_HAS_APPLIED 3  /* put_refusal, has_applied */
#define RULE_CLAIM_CANCELS_RELEASE 4  /* arrival_write, witness_keep */
#define RULE_MOVE_CANCELS_RELEASE 5   /* chunks_complete, repair_review_role */
#define RULE_MOVE_COUNTS_HOLDERS 6    /* advance_joint, chunks_complete */
#define RULE_RELEASE_VOIDS_MARKING 7  /* references_read, require_copies */

#define SLOW 0
#define BIT(n) (1 << (n))
#define OLD (BIT(0) | BIT(1) | BIT(2))
#define NEW (BIT(0) | BIT(2) | BIT(3))
#define JOINT (OLD | NEW)
#define SEVERAL(set) ((set) & ((set) - 1))
#define QUORUM(set, of) ((of == NEW || SEVERAL((set) & OLD)) && (of == OLD || SEVERAL((set) & NEW)))

/* The log has three entries. */
#define ADDED 1
#define DROPPED 2
#define ADDED_AGAIN 3
byte committed = ADDED, slow_applied = ADDED;
#define APPLIED(n) (n == SLOW -> slow_applied : committed)
#define HAS(n) (holders & BIT(n))

byte config = OLD, holders = BIT(SLOW);
byte put_config, stored; /* the second put */
bool live;
byte whole;   /* the move */
byte checked; /* the marking; with all voters, the mark may commit at any later time */

/* The releases, by node. `began` is the applied index at the start, or 0. */
byte began[4], release_config[4], confirmed[4];

inline end_release(n) {
    began[n] = 0; release_config[n] = 0; confirmed[n] = 0
}

inline keep(n, rule) {
    if
    :: HOLDS(rule) -> end_release(n)
    :: else
    fi
}

proctype replica(byte n) {
    do
    :: d_step { /* arrival_write */
        put_config & BIT(n) && APPLIED(n) == ADDED_AGAIN ->
        holders = holders | BIT(n); stored = stored | BIT(n); keep(n, RULE_CLAIM_CANCELS_RELEASE)
    }
    :: d_step { holders && APPLIED(n) != DROPPED -> holders = holders | BIT(n) } /* pull_store */
    :: d_step { /* chunks_complete */
        config == JOINT && NEW & BIT(n) && APPLIED(n) == committed &&
        (HAS(n) || committed == DROPPED || n == 2 && !HOLDS(RULE_MOVE_COUNTS_HOLDERS)) ->
        whole = whole | BIT(n); keep(n, RULE_MOVE_CANCELS_RELEASE)
    }
    :: d_step { /* send_claim */
        live && config == OLD && OLD & HAS(n) && APPLIED(n) == committed ->
        checked = checked | BIT(n); keep(n, RULE_CLAIM_CANCELS_RELEASE)
    }
    :: d_step { config == NEW && !(NEW & BIT(n)) -> holders = holders & ~BIT(n) } /* chunks_removed */
    od
}

#define OTHERS (release_config[n] & ~BIT(n))

inline confirm(other) {
    d_step {
        OTHERS & HAS(other) && (APPLIED(other) >= began[n] || !HOLDS(RULE_CONFIRMER_HAS_APPLIED)) ->
        confirmed[n] = confirmed[n] | BIT(other); keep(other, RULE_CLAIM_CANCELS_RELEASE)
    }
}

proctype witness(byte n) {
    do
    :: d_step { HAS(n) -> end_release(n); began[n] = committed } /* release_begin */
    :: d_step { /* config_committed */
        began[n] && !release_config[n] && config != JOINT && config & BIT(n) ->
        release_config[n] = (n == 2 && !HOLDS(RULE_CONFIG_IS_CURRENT) -> OLD : config);
        checked = (HOLDS(RULE_RELEASE_VOIDS_MARKING) -> 0 : checked)
    }
    :: confirm(0)
    :: confirm(1)
    :: confirm(2)
    :: confirm(3)
    :: d_step { /* drops_work */
        confirmed[n] && (confirmed[n] == OTHERS || !HOLDS(RULE_ALL_OTHERS_CONFIRM)) ->
        holders = holders & ~BIT(n); end_release(n)
    }
    od
}

proctype group() {
    do
    :: d_step { committed == ADDED -> committed = DROPPED; holders = holders & BIT(SLOW) } /* ref_del */
    :: d_step { committed == DROPPED -> committed = ADDED_AGAIN; put_config = config }     /* ref_add */
    :: d_step { put_config && QUORUM(stored, put_config) -> live = true; put_config = 0; stored = 0 }
    :: d_step { /* chunks_applied */
        slow_applied < committed ->
        slow_applied++; holders = (slow_applied == DROPPED -> holders & ~BIT(SLOW) : holders)
    }
    :: d_step { config == OLD -> config = JOINT; checked = 0 }                /* swap_voters */
    :: d_step { config == JOINT && SEVERAL(whole) -> config = NEW; whole = 0 } /* advance_joint */
    od
}

#define IS_DURABLE (!live || SEVERAL(holders & (config == NEW -> NEW : OLD)))
#define MARK_IS_TRUE (checked != OLD || (holders & OLD) == OLD)

init {
    atomic {
        read_rules();
        run group(); run witness(2); run witness(3);
        run replica(0); run replica(1); run replica(2); run replica(3)
    }
    atomic { !(IS_DURABLE && MARK_IS_TRUE) -> assert(false) }
}
