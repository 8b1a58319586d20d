/* A response may leave before unrelated recalls are settled, and the tree stays linearizable (node/fs/LEASES.md).
 *
 * One mount caches some of three inodes. Other clients send three requests: changes that read and write one or two
 * inodes, queries, and repetitions of a change, whose stored result shows no inodes.
 *
 * A change takes effect for clients only when no cache contradicts it. Its `past` has the changes that must take effect
 * before it: those that wrote what it has read, or read what it has written, and their past.
 *
 * Left out: terms, tokens, new leases and new leaders, which read_leases.pml covers. */
#include "rules.pml"

#define RULE_AWAITS_RECALL_OF_INODE 1 /* awaits_holder */
#define RULE_AWAITS_RECALL_OF_ALL 2   /* awaits_holder */
#define RULE_FOLLOWS_HELD_WRITE 3     /* follows_held_change */
#define RULE_WRITE_FOLLOWS_HELD_READ 4 /* follows_held_change */
#define RULE_UNKNOWN_TOUCHES_ALL 5    /* held_add */

#define REQUESTS 3
#define ALL 7
#define BIT(i) (1 << (i))

/* Sets of inodes. A change reads what it writes. `touched` is the leader's knowledge of a request. */
byte touched[REQUESTS], written[REQUESTS];
byte leased, recalled, cached;
bool recalls_all;

/* Sets of requests. */
byte held, changes, past[REQUESTS];
byte count;

byte i, j, marked_reads, marked_writes;
bool waits;

inline add_request(reads, writes, is_change) {
    touched[count] = reads;
    written[count] = writes;
    past[count] = BIT(count);
    for (j : 0 .. count - 1) {
        if
        :: changes & BIT(j) && (written[j] & reads || touched[j] & writes) -> past[count] = past[count] | past[j]
        :: else
        fi
    }
    changes = changes | is_change << count;
    held = held | BIT(count);
    recalled = recalled | leased & writes;
    leased = leased & ~writes;
    count++
}

/* Runs after every event. */
inline release() {
    for (i : 0 .. count - 1) {
        waits = touched[i] & recalled && HOLDS(RULE_AWAITS_RECALL_OF_INODE) ||
                recalls_all && HOLDS(RULE_AWAITS_RECALL_OF_ALL) ||
                touched[i] & marked_writes && HOLDS(RULE_FOLLOWS_HELD_WRITE) ||
                written[i] & marked_reads && HOLDS(RULE_WRITE_FOLLOWS_HELD_READ);
        if
        :: held & BIT(i) && waits && changes & BIT(i) ->
           marked_reads = marked_reads | touched[i];
           marked_writes = marked_writes | written[i]
        :: held & BIT(i) && !waits ->
           held = held & ~BIT(i);
           for (j : 0 .. i) { assert(!(past[i] & BIT(j) && written[j] & cached)) }
        :: else
        fi
    }
    i = 0; j = 0; marked_reads = 0; marked_writes = 0; waits = false
}

init {
    byte reads, writes, delivered;
    atomic {
        read_rules();
        if :: leased = 1 :: leased = 3 fi;
        cached = leased
    }
    do
    :: atomic {
           if
           :: count < REQUESTS ->
              select (reads : 1 .. ALL - 1);
              if
              :: add_request(reads, 0, 0)
              :: select (writes : 0 .. ALL - 1);
                 writes = writes & reads;
                 add_request(reads, writes, 1)
              fi;
              reads = 0; writes = 0
           :: count < REQUESTS && changes & 1 ->
              touched[count] = (HOLDS(RULE_UNKNOWN_TOUCHES_ALL) -> ALL : 0);
              past[count] = past[0];
              held = held | BIT(count);
              count++
           :: recalled && !delivered && !recalls_all -> delivered = recalled; cached = cached & ~recalled
           :: delivered -> recalled = recalled & ~delivered; delivered = 0
           :: recalled && !recalls_all -> recalls_all = true; leased = 0; recalled = 0; delivered = 0
           :: recalls_all -> recalls_all = false; cached = 0
           fi;
           release() }
    od
}
