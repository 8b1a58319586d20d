/*
 * Consensus for one group (Ongaro and Ousterhout 2014, "Raft", and Ongaro's thesis), as a pure step function. The core
 * has no clock, I/O or randomness of its own. Each event carries the time and random bits, and the resulting update
 * lists the actions that the host (the caller) must perform.
 *
 *                                   pre-vote won       vote won
 *   FOLLOWER ──timeout──▶ PRECANDIDATE ──────▶ CANDIDATE ──────▶ LEADER
 *      ▲                       │                   │               │
 *      └── higher term, or a leader's message ─────┴─ quorum lost ─┘
 *
 * The core keeps the retained log in memory: all entries after the base, which is the last compacted or installed
 * index. The host stores the same entries on disk and passes them to raft_new after a restart.
 *
 * Ownership: entries are reference counted (struct raft_entry). The pointers in an update are valid until the group's
 * next raft_step; take a reference to keep an entry longer. Only the loop thread may change the counts.
 */
#ifndef SHOAL_RAFT_H
#define SHOAL_RAFT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/base/buf.h"

#define RAFT_REPLICAS_MAX 16               /* replicas in one configuration */
#define RAFT_ENTRY_MAX (256 * 1024)        /* bytes of one entry's data */
#define RAFT_APPEND_BYTES_MAX (512 * 1024) /* payload of one append message, unless a single entry is larger */
#define RAFT_APPEND_ENTRIES_MAX 256
#define RAFT_INFLIGHT_MAX 16                  /* unacknowledged append messages to one replica */
#define RAFT_INFLIGHT_BYTES_MAX (1024 * 1024) /* their payload; sending pauses at either limit */
#define RAFT_READS_MAX 4096                   /* reads waiting for their quorum */
#define RAFT_PENDING_MAX 4096                 /* uncommitted entries on a leader; further proposals get ERR_BUSY */
#define RAFT_PENDING_BYTES_MAX (8 * 1024 * 1024)

/* ---- configurations -------------------------------------------------------------------------------------------- */

enum raft_membership {
    RAFT_VOTER = 1,     /* votes (in a joint configuration: in the new half) */
    RAFT_VOTER_OLD = 2, /* votes in the old half of a joint configuration */
    RAFT_LEARNER = 4    /* receives the log but counts in no quorum; still responds to vote requests */
};

struct raft_replica {
    uint64_t id;   /* never reused within the group */
    uint32_t node; /* the member that holds it */
    uint8_t flags; /* of enum raft_membership */
    bool is_kept;  /* a learner that lost its vote while its member was out; the core only carries this mark */
};

/* A configuration takes effect when its entry is appended (§6), and is rolled back if the entry is truncated. */
struct raft_config {
    uint64_t index;   /* of the entry that set it; 0 only before the first */
    uint64_t next_id; /* the next replica id to assign */
    uint32_t count;
    struct raft_replica replicas[RAFT_REPLICAS_MAX];
};

/* The voters of one half of a configuration. A majority of it is a quorum only if the configuration is not joint. */
struct raft_half {
    const struct raft_replica *rows[RAFT_REPLICAS_MAX];
    uint32_t nodes[RAFT_REPLICAS_MAX]; /* of these rows */
    uint32_t count;
};

/* `flag` is RAFT_VOTER, or RAFT_VOTER_OLD for a half that is empty unless `c` is joint. The result borrows `c`. */
struct raft_half raft_config_half(const struct raft_config *c, unsigned flag);
bool raft_config_joint(const struct raft_config *c);
const struct raft_replica *raft_config_find(const struct raft_config *c, uint64_t id);        /* NULL: none */
const struct raft_replica *raft_config_find_node(const struct raft_config *c, uint32_t node); /* NULL: none */
/* Checks for distinct ids and nodes, ids < next_id, at least one VOTER and valid flags. Returns 0 or ERR_INVALID. */
int raft_config_check(const struct raft_config *c);
/* Returns true if the replicas that satisfy `has(ctx, id)` are a quorum; in a joint configuration, of both halves. */
bool raft_config_quorum(const struct raft_config *c, bool (*has)(void *ctx, uint64_t id), void *ctx);
/* The same, given that the replica `tombstoned` (0: none) is tombstoned; see RAFT_EV_TOMBSTONED. */
bool raft_config_quorum_without(const struct raft_config *c, uint64_t tombstoned, bool (*has)(void *ctx, uint64_t id),
                                void *ctx);
/* Builds the configuration that follows a joint one: its new half and its learners. */
void raft_config_leave(const struct raft_config *joint, struct raft_config *out);
/* Encodes as deterministic CBOR. The index is omitted, because it is that of the entry. */
void raft_config_encode(const struct raft_config *c, struct buf *out);
/*
 * Returns ERR_PROTOCOL for malformed input, and ERR_INVALID if raft_config_check fails. The empty configuration of a
 * replica that awaits its first snapshot (count 0) is accepted. *out is untouched on failure.
 */
int raft_config_decode(const uint8_t *bytes, size_t size, uint64_t index, struct raft_config *out);

/* ---- entries --------------------------------------------------------------------------------------------------- */

enum raft_entry_kind { RAFT_ENTRY_NOOP, RAFT_ENTRY_COMMAND, RAFT_ENTRY_CONFIG };

struct raft_entry {
    uint32_t refs;
    uint8_t kind;
    uint32_t size;
    uint64_t index;
    uint64_t term;
    uint8_t data[];
};

struct raft_entry *raft_entry_new(uint64_t index, uint64_t term, enum raft_entry_kind kind, const void *data,
                                  size_t size); /* NULL: out of memory */
struct raft_entry *raft_entry_ref(struct raft_entry *e);
void raft_entry_unref(struct raft_entry *e);

/* ---- the state -------------------------------------------------------------------------------------------------- */

/*
 * How much of a replica's state machine is missing. Its log and its vote stay valid, so it continues to vote and
 * acknowledge. The leader sends it a snapshot alongside the log, and the log continues from that snapshot. Such a
 * replica can become leader if no other log is up to date, and should then transfer leadership as soon as it can.
 */
enum raft_missing {
    RAFT_INTACT,  /* nothing is missing */
    RAFT_CORRUPT, /* part of the state is corrupt */
    RAFT_EMPTY    /* all of it is missing; also true before the first snapshot */
};

/* ---- messages -------------------------------------------------------------------------------------------------- */

enum raft_message_kind {
    RAFT_PREVOTE,       /* term: the term it would start; index, log_term: last entry */
    RAFT_PREVOTE_REPLY, /* reject; term: the requested term if granted, the sender's if rejected */
    RAFT_VOTE,          /* index, log_term: last entry; context: RAFT_VOTE_TRANSFER or 0 */
    RAFT_VOTE_REPLY,    /* reject */
    RAFT_APPEND,        /* index, log_term: the entry before; commit; entries; context: read round */
    /*
     * index: the match index or, if rejected, the index to retry after; log_term: the term at that index; context;
     * commit: the follower's commit index; lack
     */
    RAFT_APPEND_REPLY,
    RAFT_HEARTBEAT, /* commit (at most the follower's match index, §5.3); context: read round */
    /*
     * context, or 0 if unsolicited; index: how far the follower has verified its log against this leader's; commit: the
     * follower's commit index; lack
     */
    RAFT_HEARTBEAT_REPLY,
    RAFT_TIMEOUT_NOW, /* the leader transfers its leadership (thesis §3.10) */
    RAFT_MESSAGE_KINDS
};

#define RAFT_VOTE_TRANSFER 1 /* the leader requested this election, so leader stickiness does not apply */

struct raft_message {
    enum raft_message_kind kind;
    bool reject;
    uint8_t missing;   /* enum raft_missing: the sender's missing state */
    uint64_t from, to; /* replica ids */
    uint32_t to_node;  /* set by the core for the sender's host; not sent */
    /* Set by the receiver's host, so that the core can reply to a replica outside its configuration; not sent. */
    uint32_t from_node;
    uint64_t term;
    uint64_t index;
    uint64_t log_term;
    uint64_t commit;
    uint64_t context;
    /* Set and used by the hosts only, in appends and heartbeats: every replica has the log up to here. 0: unknown. */
    uint64_t floor;
    uint32_t entry_count;
    struct raft_entry **entries; /* borrowed */
};

/* ---- events ---------------------------------------------------------------------------------------------------- */

enum raft_event_kind {
    RAFT_EV_TICK,          /* the time from raft_wake_ms has come; an early tick is harmless */
    RAFT_EV_MESSAGE,       /* from a peer; the core takes references to an APPEND's entries */
    RAFT_EV_PROPOSE,       /* command bytes; leader only. ret_index/ret_term in the update */
    RAFT_EV_CONFIG,        /* a new configuration; see below */
    RAFT_EV_LEAVE,         /* the joint configuration of this index may be left; see below */
    RAFT_EV_READ,          /* requests a read index (thesis §6.4), returned in update.reads */
    RAFT_EV_PERSISTED,     /* all updates with persist_seq <= seq are durable */
    RAFT_EV_APPLIED,       /* the state machine has durably applied everything up to index */
    RAFT_EV_COMPACT,       /* entries up to index (<= applied) may be dropped; becomes the new base */
    RAFT_EV_SNAPSHOT,      /* a received snapshot is staged completely; the core decides on its use */
    RAFT_EV_SNAPSHOT_SENT, /* the host has finished (ok) or abandoned (!ok) sending one to a replica */
    RAFT_EV_UNREACHABLE,   /* messages to a node may have been lost; the leader resumes probing */
    RAFT_EV_NODE,          /* a node's liveness has changed or is in doubt; see struct raft_nodes */
    RAFT_EV_TOMBSTONED,    /* a replica's node reports that the replica is tombstoned; see below */
    RAFT_EV_MISSING,       /* this replica's missing state has changed; see below */
    RAFT_EV_TRANSFER,      /* transfers leadership to a replica (thesis §3.10); see below */
    RAFT_EV_RESIGN,        /* steps down in favour of a replica whose log may be shorter; see below */
    RAFT_EV_RESCUE,        /* continues without the lost quorum; see below */
    RAFT_EV_CAMPAIGN       /* starts an election at once; for a new single-voter group, and tests */
};

/*
 * RAFT_EV_CONFIG: the host supplies the desired configuration. The replica must be the leader (else ERR_NOT_LEADER) and
 * settled (else ERR_BUSY): it has committed an entry of its own term, its configuration is committed and not joint, and
 * no transfer is in progress. Any change to the set of voters must be given as a joint configuration (VOTER,
 * VOTER_OLD). Once that is committed, the leader appends the final one, without the replicas that are only VOTER_OLD.
 * With `stays_joint`, it waits for RAFT_EV_LEAVE first. A leader that is not a voter in a committed final configuration
 * transfers leadership and steps down.
 *
 * RAFT_EV_TOMBSTONED: the replica has a durable tombstone, and will never vote or acknowledge again. If it is one of
 * two voters in a configuration, or in one half of a joint one, the other voter alone is the quorum from then on. That
 * is safe because every earlier quorum needed both: the survivor has all committed entries, and no leader was or will
 * be elected without it. With more voters the event changes nothing: either a majority remains, or another missing
 * voter may hold entries that this one lacks. The core does not persist this knowledge, so the host repeats the event
 * after a restart.
 *
 * RAFT_EV_MISSING: the host has found its state corrupt or missing, and has stopped applying entries. With RAFT_INTACT,
 * it reports instead that no replica has a better state, and resumes with its own as of lack.index. Otherwise the
 * condition ends with a snapshot. If the log continues from that snapshot, the log is kept (update.restore), and
 * RAFT_EV_APPLIED reports when the snapshot has become the state.
 *
 * RAFT_EV_TRANSFER: fails with ERR_NOT_LEADER, with ERR_BUSY unless the leader is settled, and with ERR_INVALID unless
 * the target is another voter. A leader with missing state need not be settled: a committed entry of its term and no
 * other transfer suffice. Proposals get ERR_BUSY until the target has caught up and campaigned. It has an election
 * timeout for each of the two.
 *
 * RAFT_EV_RESCUE: outside Raft. In a higher term, the replica appends a configuration in which it is the only voter,
 * and a command. Committed entries that it lacks are lost. The host must ensure that no other replica can lead again.
 *
 * RAFT_EV_RESIGN: the leader makes the voter `transfer` campaign at once, and becomes a follower. That voter wins only
 * if a majority has no newer log (§5.4.1), and then replaces the uncommitted entries that it lacks. Fails with
 * ERR_NOT_LEADER, and with ERR_INVALID unless the target is another voter.
 */
struct raft_event {
    enum raft_event_kind kind;
    uint64_t now_ms;
    uint64_t random; /* fresh random bits */
    /* The time of a write to the log on the fastest reachable quorum, or 0 if raft_timing covers it. Like the next
     * field, it only postpones elections and the end of a transfer. */
    uint32_t sync_ms;
    bool is_slow; /* other voters have much faster disks */
    union {
        struct raft_message *message;
        struct {
            const void *data;
            size_t size;
        } propose;
        const struct raft_config *config;
        struct {
            uint64_t read;       /* the host's handle, returned in struct raft_read */
            bool read_by_quorum; /* confirm with a quorum, even if the leader holds a lease */
        };
        uint64_t seq;
        uint64_t index;
        struct {
            uint64_t index, term;             /* last index and term the snapshot covers */
            const struct raft_config *config; /* in force at that index */
            uint64_t from;                    /* replica that sent it */
            uint32_t from_node;               /* that replica's node */
            uint64_t leader_term;             /* term in which it was sent */
        } snapshot;
        struct {
            uint64_t replica;
            uint64_t index; /* last index that the snapshot covers */
            bool ok;
        } sent;
        struct {
            enum raft_missing missing;
            uint64_t index; /* RAFT_INTACT: in [base, commit] */
        } missing;
        uint32_t node;
        struct {
            uint32_t node;
            bool alive;  /* false also makes just this replica suspect its leader's node */
            bool stayed; /* it only timed out: its sessions stayed open, and it did not restart */
        } liveness;
        struct {
            uint64_t term;
            const struct raft_config *config;
            const struct buf *command;
        } rescue;
        uint64_t transfer;   /* replica id */
        uint64_t tombstoned; /* replica id */
    };
};

#define RAFT_MESSAGES_MAX 64 /* per update; the core limits its sending to fit */

struct raft_read {
    uint64_t handle;
    uint64_t index; /* serve when applied >= index */
    int status;     /* 0, ERR_NOT_LEADER */
    bool by_quorum;
};

/*
 * The actions that the host must perform, in this order:
 *
 * - Persist the install, the hard state, the truncation and the entries as one batch. When that is durable, report
 *   RAFT_EV_PERSISTED with persist_seq.
 * - Send the messages. They need not wait for the batch, because the core holds back those that depend on the disk.
 * - Apply the entries in (applied, commit] in order, and report RAFT_EV_APPLIED.
 * - Complete the reads.
 * - Send the snapshots.
 */
struct raft_update {
    /* durable */
    uint64_t persist_seq; /* 0: nothing to make durable */
    bool hard_changed;    /* term or vote: raft_hard() */
    uint64_t append_from; /* 0: none. Delete stored entries >= append_from, store [append_from, append_to] */
    uint64_t append_to;   /* may be append_from - 1: truncation only */
    bool install;         /* make the staged snapshot the state: base becomes raft_base(), the stored log is emptied */
    bool restore;         /* make the staged snapshot the state, but keep the log, which continues from it */
    /* volatile */
    uint64_t commit; /* everything up to here may be applied */
    bool role_changed;
    bool config_changed; /* the effective configuration differs from before the step */
    uint32_t message_count;
    struct raft_message messages[RAFT_MESSAGES_MAX];
    uint32_t read_count;
    struct raft_read *reads; /* borrowed, valid until the next step */
    uint32_t snapshot_count;
    uint64_t snapshot_to[RAFT_REPLICAS_MAX]; /* replicas that need a snapshot now; each is requested once */
    /* RAFT_EV_PROPOSE and RAFT_EV_CONFIG */
    uint64_t ret_index, ret_term;
};

/* ---- the core -------------------------------------------------------------------------------------------------- */

struct raft;

enum raft_role { RAFT_FOLLOWER, RAFT_PRECANDIDATE, RAFT_CANDIDATE, RAFT_LEADER };

/* ---- the nodes ------------------------------------------------------------------------------------------------- */

/*
 * The liveness of the nodes, in one table for all groups of a host. It lets a thousand idle groups do without
 * heartbeats:
 *
 * - A follower whose whole log is committed trusts its leader while the leader's node stays reachable, and runs no
 *   timer.
 * - A leader runs no timer once all replicas on reachable nodes have confirmed that their whole log is committed.
 *
 * The host must guarantee that:
 *
 * - a message between two reachable nodes is lost only when a session breaks;
 * - it reports a broken session, by RAFT_EV_UNREACHABLE at the sender and RAFT_EV_NODE (not alive) at the receiver;
 * - it reports a restarted node as not alive, and then as alive.
 *
 * The host updates the table first, and then sends RAFT_EV_NODE to every replica that involves the node. It also
 * reports `alive` when messages flow again after a broken session. It may stagger the reports of a failure, so that a
 * thousand groups do not hold elections at once. Until its report arrives, a follower requests no votes, but does grant
 * them. Only elections depend on this trust; safety does not.
 */
struct raft_nodes;

int raft_nodes_new(struct raft_nodes **ret_nodes);
void raft_nodes_free(struct raft_nodes *nodes);
/* since_ms is when the node became alive or, if it is not, was last in contact. On ERR_NOMEM nothing has changed. */
int raft_nodes_set(struct raft_nodes *nodes, uint32_t node, bool alive, uint64_t since_ms);
bool raft_nodes_alive(const struct raft_nodes *nodes, uint32_t node);        /* false for an unknown node */
uint64_t raft_nodes_since_ms(const struct raft_nodes *nodes, uint32_t node); /* 0 for an unknown node */
/* Extends all election timeouts by `ms`, the extra delay that is currently observed on live nodes. */
void raft_nodes_set_late(struct raft_nodes *nodes, uint32_t ms);
uint32_t raft_nodes_late_ms(const struct raft_nodes *nodes);

struct raft_timing {
    uint32_t heartbeat_ms;    /* of a group that is not idle */
    uint32_t election_min_ms; /* timeouts are drawn from [min, max) */
    uint32_t election_max_ms;
    /*
     * After a leader's message, a follower grants no vote for this long, even if the leader's node fails. It must be
     * the same on all replicas, and at most election_min_ms.
     */
    uint32_t vote_embargo_ms;
    /*
     * A leader serves reads locally for this long after a round that a quorum has confirmed. It must be below
     * vote_embargo_ms by more than clocks can drift apart in that time. 0: every read needs a quorum.
     */
    uint32_t lease_ms;
};

struct raft_hard {
    uint64_t term;
    uint64_t vote; /* replica id, 0: none */
};

struct raft_start {
    uint64_t self; /* this replica's id */
    struct raft_timing timing;
    const struct raft_nodes *nodes; /* outlives the core; NULL: heartbeats and timers as in the paper */
    bool stays_joint; /* leave a joint configuration only on RAFT_EV_LEAVE: voters need more than the log */
    struct raft_hard hard;
    uint64_t base_index, base_term; /* the log starts after this */
    /*
     * In force at the base. Its count is 0 for a replica that awaits its first snapshot: that one knows no peers and
     * never campaigns, but responds to vote requests.
     */
    const struct raft_config *base_config;
    uint64_t applied;            /* >= base_index */
    enum raft_missing missing;   /* of the state at `applied` */
    struct raft_entry **entries; /* base_index+1 ..., references are taken */
    size_t entry_count;
    uint64_t now_ms;
    uint64_t random;
};

/* Returns ERR_NOMEM, or ERR_CORRUPT if the persisted state is inconsistent. */
int raft_new(const struct raft_start *start, struct raft **ret_raft);
void raft_free(struct raft *r);
/*
 * Processes one event and overwrites *out. Errors:
 *
 * - ERR_NOT_LEADER, ERR_BUSY, ERR_INVALID, ERR_TOO_LARGE: the host's request was refused. Nothing has changed, and *out
 *   is empty but valid.
 * - ERR_PROTOCOL: no correct peer sends this message, and it was dropped.
 * - ERR_NOMEM: fatal to the group. A proposal whose bytes cannot be copied gets ERR_BUSY instead.
 *
 * An event from the host that violates this interface fails a CHECK.
 */
int raft_step(struct raft *r, const struct raft_event *event, struct raft_update *out);
/* Returns true for events that report an outcome. The host must deliver these even to a passive replica. */
bool raft_event_is_report(enum raft_event_kind kind);
/* Returns the monotonic time at which the next RAFT_EV_TICK is due, or UINT64_MAX if none is. */
uint64_t raft_wake_ms(const struct raft *r);

struct raft_hard raft_hard(const struct raft *r);
/* Returns the last index that is durable in the local log. */
uint64_t raft_durable(const struct raft *r);
/* Memory of the retained entries. */
uint64_t raft_log_bytes(const struct raft *r);
void raft_base(const struct raft *r, uint64_t *ret_index, uint64_t *ret_term, const struct raft_config **ret_config);
struct raft_entry *raft_entry_at(const struct raft *r, uint64_t index); /* NULL outside the retained log; borrowed */
const struct raft_config *raft_config(const struct raft *r);            /* effective */
const struct raft_config *raft_config_committed(const struct raft *r);  /* newest committed */
/* Returns the leader's node if this follower trusts it and runs no timer, or else 0. */
uint32_t raft_trusted(const struct raft *r);

struct raft_progress {
    uint64_t id;
    uint32_t node;
    uint8_t flags;
    uint64_t match;
    enum raft_missing missing; /* as the replica reported it */
    bool active;               /* responded within an election timeout, or is up to date on a reachable node */
    bool snapshot;             /* receiving one, because the entries that it needs are compacted */
};

struct raft_status {
    enum raft_role role;
    uint64_t self, term, leader; /* leader: replica id, 0 unknown */
    uint32_t leader_node;        /* 0 unknown */
    enum raft_missing missing;
    uint64_t commit, applied, first, last; /* first: base + 1 */
    uint64_t log_bytes;                    /* memory of the retained entries */
    bool own_term_committed;
    bool handing_over;
    uint32_t progress_count; /* leader only */
    struct raft_progress progress[RAFT_REPLICAS_MAX];
};
void raft_status(const struct raft *r, struct raft_status *out);
/* Checks internal consistency with CHECK. The simulator calls it after every step. */
void raft_invariant(const struct raft *r);

#endif
