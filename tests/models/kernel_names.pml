/* No path leads to a directory after its move has returned (cli/gateways/mount/README.md).
 *
 * Two threads resolve one name while another machine moves its directory. A thread checks the parent's attributes, and
 * then the name. It applies each reply itself, when it next runs, and a timeout counts from then. A drop makes the
 * kernel ignore attributes that are under way, but nothing does that for a name.
 *
 * The model also has the best known way to let the kernel cache names: the mount drops the parent's attributes at the
 * recall, and withholds new ones until the name must have expired. That holds in a punctual kernel, which applies each
 * reply within APPLY ticks, so the mount grants names there. A real kernel has no such bound, and the rule is needed.
 *
 * Left out: terms and polls, which read_leases.pml covers, and a suspend, which stops the kernel's timeouts. */
#include "rules.pml"

#define RULE_NAME_IS_NOT_GRANTED 1 /* grant_attributes */

#define THREADS 2
#define APPLY 2 /* ticks */
#define GRANT 1

bool is_punctual;
bool is_moved, is_recalled, has_returned;
byte withheld; /* The ticks until the mount takes its last grant of the name for expired. */

/* The kernel. The first two are the ticks until its caches expire. */
byte parent_left, name_left;
bool is_overtaken[THREADS];
byte waited[THREADS]; /* 1 more than the ticks since a reply that the thread has yet to apply, or 0. */

#define GRANTS_NAMES (is_punctual || !HOLDS(RULE_NAME_IS_NOT_GRANTED))
#define DOWN(ticks) ticks = (ticks > 0 -> ticks - 1 : 0)
#define UP(ticks) ticks = (ticks > 0 && ticks <= APPLY -> ticks + 1 : ticks)

proctype thread(byte id) {
    bool began_after_move, is_found;
    do
    :: atomic { began_after_move = has_returned; is_overtaken[id] = false }
       if
       :: parent_left > 0
       :: else ->
          atomic { !(is_recalled && withheld > 0) -> waited[id] = 1 }
          atomic { parent_left = (is_overtaken[id] -> parent_left : GRANT); waited[id] = 0 }
       fi;
       if
       :: atomic { name_left > 0 -> is_found = true }
       :: else ->
          atomic {
              is_found = !is_recalled;
              withheld = (is_found && GRANTS_NAMES -> APPLY + GRANT : withheld);
              waited[id] = 1
          }
          atomic { name_left = (is_found && GRANTS_NAMES -> GRANT : 0); waited[id] = 0 }
       fi;
       atomic { assert(!(is_found && began_after_move)); is_found = false; began_after_move = false }
    od
}

init {
    atomic {
        read_rules();
        if :: is_punctual = true :: is_punctual = false fi;
        run thread(0);
        run thread(1)
    }
    do
    :: atomic {
           !is_punctual || waited[0] <= APPLY && waited[1] <= APPLY ->
           DOWN(withheld); DOWN(parent_left); DOWN(name_left); UP(waited[0]); UP(waited[1])
       }
    :: atomic { !is_moved -> is_moved = true }
    :: atomic {
           is_moved && !is_recalled ->
           is_recalled = true; parent_left = 0; is_overtaken[0] = true; is_overtaken[1] = true
       }
    :: atomic { is_recalled && !has_returned -> has_returned = true }
    od
}
