/* A mount's cache never returns a value older than one that any client has received (node/fs/LEASES.md).
 *
 * One mount caches one inode, which another client changes twice. The leader changes once. Raft is assumed: a change or
 * a confirmed query is one step of the present leader. Any response may be late, and that of a poll may be lost.
 *
 * Clocks appear only as an order: a term ends at the mount, which counts from the sending of its poll, before it ends
 * at a leader that began to count later. That holds while their rates differ by less than FS_TERM_MARGIN_MS in a term.
 *
 * The kernel caches the value as attributes. It applies a result at any later time, unless the mount has dropped it,
 * or SHOAL_FS_APPLY_MS is over.
 *
 * Left out: the mount's own changes, and its registration, which is a lease of node/spaces. */
#include "rules.pml"

#define RULE_CHANGE_RECALLS 1          /* inode_changed */
#define RULE_RESPONSE_AWAITS_RECALLS 2 /* awaits_holder */
#define RULE_OVERTAKEN_READ_RECALLED 3 /* lease_inode */
#define RULE_NEW_LEADER_WAITS 4        /* adopt_holders */
#define RULE_NEW_HOLDER_DROPS_ALL 5    /* holder_new */
#define RULE_TOKEN_ACKNOWLEDGES 6      /* holder_poll */
#define RULE_OVERTAKEN_LEASE_UNUSED 7  /* call_learn */
#define RULE_TERM_COUNTS_FROM_POLL 8   /* poll_responded */
#define RULE_KERNEL_DROPS_ATTRIBUTES 9 /* drop_attributes */
#define RULE_GRANT_ENDS_IN_TERM 10     /* grant_attributes */

#define CHANGES 2
#define TOKENS 4

byte value, received; /* The group's value, and the newest one that has left the leader. */

/* The leader. */
bool is_second, is_leased, is_queued, is_delivered, leader_term;
byte token = 1;

/* The mount. `poll_term` is the term that began when it sent its poll. */
bool has_lease, mount_term, poll_term, is_overtaken;
byte cached, ack;

/* The kernel. */
bool is_granted, is_applied;
byte kernel_value;

#define SETTLED (!HOLDS(RULE_RESPONSE_AWAITS_RECALLS) || !leader_term || !(is_queued || is_delivered))

inline recall() {
    is_queued = is_queued || is_leased;
    is_leased = false
}

inline forget() {
    is_granted = false;
    is_applied = false;
    kernel_value = 0
}

proctype kernel() {
    do
    :: atomic { !is_granted && has_lease && mount_term -> kernel_value = cached; is_granted = true }
    :: atomic { is_granted -> is_applied = true }
    :: atomic { is_applied -> assert(kernel_value >= received) }
    :: atomic { forget() }
    od
}

proctype reader() {
    byte read;
    bool by_second;
    do
    :: atomic { is_overtaken = false; read = value; by_second = is_second }
       if
       :: atomic { by_second == is_second ->
              is_leased = true;
              if
              :: read != value && HOLDS(RULE_OVERTAKEN_READ_RECALLED) -> recall()
              :: else
              fi }
          SETTLED && by_second == is_second;
          atomic {
              if
              :: !is_overtaken || !HOLDS(RULE_OVERTAKEN_LEASE_UNUSED) -> has_lease = true; cached = read
              :: else
              fi;
              read = 0 }
       :: by_second != is_second
       fi
    od
}

proctype poller() {
    bool renews, recalls;
    byte sent_token;
    do
    :: poll_term = true;
       atomic { /* The leader receives the poll. */
           renews = ack == token || !HOLDS(RULE_TOKEN_ACKNOWLEDGES);
           is_delivered = is_delivered && !renews;
           leader_term = leader_term || renews }
       atomic { token < TOKENS -> /* It responds. */
           recalls = is_queued || is_delivered;
           token = token + recalls;
           sent_token = token;
           is_delivered = recalls;
           is_queued = false }
       atomic {
           if
           :: has_lease = has_lease && !recalls;
              is_overtaken = is_overtaken || recalls;
              if
              :: recalls && HOLDS(RULE_KERNEL_DROPS_ATTRIBUTES) -> forget()
              :: else
              fi;
              ack = sent_token;
              mount_term = mount_term || renews && (poll_term || !HOLDS(RULE_TERM_COUNTS_FROM_POLL))
           :: skip
           fi;
           renews = false; recalls = false; sent_token = 0 }
    od
}

init {
    atomic { read_rules(); run reader(); run poller(); run kernel() }
    do
    :: atomic { value < CHANGES ->
           value++;
           if
           :: HOLDS(RULE_CHANGE_RECALLS) -> recall()
           :: else
           fi }
    :: atomic { SETTLED -> received = value }
    :: atomic { !is_granted || !HOLDS(RULE_GRANT_ENDS_IN_TERM) ->
           mount_term = false; poll_term = false; leader_term = false }
    :: atomic { !is_second ->
           is_second = true;
           is_leased = false; is_delivered = false; token++;
           is_queued = HOLDS(RULE_NEW_HOLDER_DROPS_ALL);
           leader_term = HOLDS(RULE_NEW_LEADER_WAITS) }
    :: atomic { has_lease && mount_term -> assert(cached >= received) }
    od
}
