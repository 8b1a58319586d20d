/* I23: an arc that is rescued in place deletes no chunk that a live version needs, and reports the ones that it lacks.
 *
 * Two versions share one chunk, and have their names in two other groups, which serve throughout. The chunk's group loses
 * its majority, and its heir (rescue_quorum.pml) may have missed any of the references. Each name's group then walks its
 * versions and restores theirs. A dead disk may later return the chunk.
 *
 * Or the chunk's group stays intact, and the heir of a name's group revives a version whose reference is already deleted.
 *
 * Raft is assumed, as in references.pml. Left out: shards. */
#include "rules.pml"

#define RULE_SWEEP_AWAITS_WALKS 1            /* check_references */
#define RULE_RELEASE_AWAITS_WALKS 2          /* groups_lacks_references */
#define RULE_EVERY_GROUP_WALKS 3             /* are_all_walked */
#define RULE_OLD_ERA_PUT_REFUSED 4           /* machine_put_is_void */
#define RULE_HOLD_IS_DURABLE 5               /* root_abandon */
#define RULE_MISSING_CHUNK_KEEPS_REFERENCE 6 /* add_references */
#define RULE_INTACT_ARC_AWAITS_WALKS 7       /* groups_lacks_references */

#define BIT(n) (1 << (n))

/* The names' groups, by version. */
bool live[2], is_released[2], knows_era[2], has_walked[2];

/* The chunk's group, and the survivor's replica of it. Repair reports a chunk that has a reference and no bytes. */
byte references, survivor_references;
bool survivor_has_chunk, is_rescued, holds_deletions;

#define IS_SAFE(v) (!is_rescued || holds_deletions || !live[v] || (references & BIT(v)))

inline delete_chunk() {
    assert(!survivor_has_chunk || !live[0] && !live[1]);
    survivor_has_chunk = false
}

proctype version(byte v) {
    bool is_of_new_era;
    d_step {
        references = references | BIT(v);
        is_of_new_era = is_rescued;
        survivor_has_chunk = survivor_has_chunk || is_rescued
    }
    live[v] = is_of_new_era || !knows_era[v] || !HOLDS(RULE_OLD_ERA_PUT_REFUSED);
    live[v] = false;
    d_step {
        references = references & ~BIT(v);
        is_released[v] = true;
        if
        :: is_rescued && references == 0 && !(holds_deletions && HOLDS(RULE_RELEASE_AWAITS_WALKS)) -> delete_chunk()
        :: else
        fi
    }
}

/* A removal may overtake the restored reference. It is therefore pending, and is settled like that of a failed put. */
proctype walk(byte v) {
    bool was_live;
    d_step { is_rescued -> knows_era[v] = true }
    was_live = live[v];
    d_step {
        if
        :: was_live && (survivor_has_chunk || HOLDS(RULE_MISSING_CHUNK_KEEPS_REFERENCE)) -> references = references | BIT(v)
        :: else
        fi;
        has_walked[v] = true
    }
}

proctype survivor() {
    do
    :: d_step { survivor_references = references; survivor_has_chunk = survivor_has_chunk && references != 0 }
    :: d_step { survivor_references != 0 -> survivor_has_chunk = true }
    :: break
    od;
    if
    :: d_step { references = survivor_references; is_rescued = true; holds_deletions = true }
    :: d_step {
           is_released[0] -> live[0] = true;
           survivor_has_chunk = references != 0;
           is_rescued = true;
           holds_deletions = HOLDS(RULE_INTACT_ARC_AWAITS_WALKS)
       }
    fi;
    do
    :: d_step { has_walked[0] && (has_walked[1] || !HOLDS(RULE_EVERY_GROUP_WALKS)) -> holds_deletions = false }
    :: d_step { !HOLDS(RULE_HOLD_IS_DURABLE) -> holds_deletions = false } /* a restart */
    :: d_step { references == 0 && !(holds_deletions && HOLDS(RULE_SWEEP_AWAITS_WALKS)) -> delete_chunk() }
    :: survivor_has_chunk = true /* from a dead disk; the digest verifies it */
    od
}

init {
    atomic { read_rules(); run version(0); run version(1); run walk(0); run walk(1); run survivor() }
    atomic { !(IS_SAFE(0) && IS_SAFE(1)) -> assert(false) }
}
