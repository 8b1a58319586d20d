/* Types, constants and functions that the files of node/groups share. README.md describes the design. */
#ifndef SHOAL_GROUPS_INTERNAL_H
#define SHOAL_GROUPS_INTERNAL_H

#include <stddef.h>
#include <string.h>

#include <bsd/sys/queue.h>
#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* Out of memory. */
#include <uthash.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/codec.h"
#include "node/groups/change_log_internal.h"
#include "node/groups/groups.h"
#include "node/groups/health/history_internal.h"
#include "node/machine/snapshot.h"
#include "node/groups/storage/backlog_rows_internal.h"
#include "node/groups/storage/disk_speed_internal.h"
#include "node/groups/storage/journal.h"
#include "node/groups/storage/rows.h"
#include "node/groups/recovery/state_view_internal.h"

#define STAMP_SIZE 16          /* Size of the struct machine_time that precedes each command in the log. */
#define GROUPS_ATTEMPT_MS 3000 /* Timeout of one attempt of a request. */
#define GROUPS_BACKOFF_MIN_MS 20
#define GROUPS_BACKOFF_MAX_MS 640
/* Limit on the bytes of entries that were answered before being applied. Further responses wait for the apply. */
#define GROUPS_EARLY_RESULTS_MAX (16 * 1024 * 1024)
#define GROUPS_RECONCILE_MS 250  /* Reconciliation interval while all unsettled groups are waiting. */
#define GROUPS_MOVING_MS 20      /* Reconciliation interval while a group is moving. */
#define GROUPS_RESUME_MS 300     /* Delay before resending a snapshot piece after a broken session. */
#define GROUPS_SNAPSHOT_MS 15000 /* Timeout for one snapshot piece. */
/* Delay before retrying a transfer to a full disk, or of a corrupt state that has no other copy. */
#define GROUPS_TRANSFER_RETRY_MS 5000
#define GROUPS_FLOOR_STALE_MS 300000 /* An idle follower stops keeping entries for reachable nodes after this long. */
/* Digests computed at once. Together with snapshots_max, this must fit in DISK_VIEWS_MAX. */
#define GROUPS_COMPARES_MAX 2
#define GROUPS_STEP_PIECES 4 /* One step of a job on a whole state does the work of this many snapshot pieces. */
#define GROUPS_REMOVED_MAX 4
#define ROUTE_TERM_MAX (1ull << 62)
#define ROUTE_CONFIG_MAX (1ull << 48)
#define REPLICA_ID_MAX (1ull << 48) /* Adding a learner every millisecond would reach this in 8,900 years. */
#define GROUPS_RETRY_MS 1000        /* Minimum interval between repeated membership messages. */
#define GROUPS_ORPHAN_MS 10000      /* A replica without a leader for this long checks whether it was removed. */
/* Lower bound in bytes on the compaction threshold, even if many groups share a small disk. */
#define GROUPS_COMPACT_LEAST 1024
/* Factor by which a log may exceed its limit while a snapshot is sent or the state lags. */
#define GROUPS_LOG_STRETCH 4
#define GROUPS_BALANCED_MS 10000 /* Leadership review interval when all leaders are in place. */
#define GROUPS_BALANCE_MS 1000   /* Review interval after a change, or while a transfer is pending. */
#define GROUPS_HANDING_MS 100    /* Review interval while transfers are running. */
#define GROUPS_TRANSFERS_MAX 16  /* Leadership transfers at once. */
#define GROUPS_STEADY_MS 3000    /* A node must be reachable for this long before it is given leadership. */
#define GROUPS_TAKEOVER_MS 1000  /* Time allowed from a transfer to the followers' first responses. */
#define GROUPS_LED_LIST_MS 10000 /* Interval between broadcasts of the list of locally led groups. */
#define GROUPS_STUCK_MS 1000     /* The disk is stalled if it completes no log batch for this long. */
/* The disk is also stalled if it completes no apply or read of the state for this long. An apply waits for the previous
 * commit, which may write 16 MiB of scattered pages and take a slow disk several seconds. Appearing unreachable during
 * each such commit would hurt the groups more than being slow. */
#define GROUPS_STATE_STUCK_MS 10000
#define GROUPS_CATCH_UP_MS 1000 /* Proposals stop waiting for a follower that makes no progress for this long. */
#define GROUPS_KEEP_MS 10000    /* After this long without progress, its missing entries get no extra retention. */
/* Messages to an unknown replica count as repeats if they are at most this far apart (membership_missed). */
#define GROUPS_FORGOTTEN_MS 10000
/* After startup, wait this long for all voters to confirm the incarnation, although a quorum would suffice. */
#define GROUPS_GRACE_MS 200
/* After startup, a sole voter waits this long for another member. One behind NAT must first redial, and call back. */
#define GROUPS_SOLE_VOTER_WAIT_MS 5000
#define GROUPS_SPACE_RETURNS_MS 5000 /* The space of removals returns in this time, and a ping reports it. */
#define GROUPS_SLACK 64              /* Number of entries that a follower may lag and still count as caught up. */

struct replica;
TAILQ_HEAD(replica_list, replica);

/* Whether a proposal gets its response before it is applied (early.c). */
enum early_response {
    EARLY_NEVER,
    EARLY_UNPROVEN, /* It has no precedent, and may become one. */
    EARLY_ALLOWED,
    EARLY_SENT
};

#define GROUPS_PRECEDENTS 509 /* A prime. */
struct precedent {
    struct machine_likeness likeness;
    uint64_t term, index;
};

/* A proposal that is in the log and waits to be applied. */
struct pending {
    TAILQ_ENTRY(pending) link;
    uint64_t index, term;
    struct peers_call *call; /* NULL once the response is sent. */
    size_t size;             /* Size of the entry. */
    enum early_response early;
    uint64_t tree;           /* As in struct groups_response. */
    uint32_t tree_group;     /* Its group if hooks.respond sends the response, and otherwise 0. */
    bool follows_corruption; /* A corrupt row may have falsified its early response. */
    struct machine_likeness likeness;
    struct buf expected; /* Its result, if it has a likeness and succeeds. */
};

/* One replica's pending write to the log store: entries, its HARD row, or both. */
struct persist_item {
    STAILQ_ENTRY(persist_item) link;
    struct replica *replica; /* NULL for a tombstone without a local replica, and for rewritten entries. */
    uint32_t group;
    uint64_t id;             /* Replica id. */
    struct peers_call *call; /* Request to answer once the item is durable, or NULL. */
    uint64_t seq;            /* Sequence number for RAFT_EV_PERSISTED; 0 sends no event. */
    bool write_hard;
    bool install; /* The log restarts after an installed snapshot. */
    struct hard_row hard;
    uint64_t cut; /* Stored entries from this index on are dropped; 0 drops none. */
    uint64_t first;
    uint32_t count;
    struct raft_entry *entries[];
};
STAILQ_HEAD(persist_list, persist_item);

/* An operation on a group's whole state, which may take several transactions (state_job.c). */
struct state_job {
    struct groups *groups;
    uint32_t group;
    uint32_t source; /* The node that sent the snapshot. */
    enum machine_job left;
    bool changes_state; /* Otherwise it only discards staged rows, and `row` is unused. */
    bool failed;        /* A staged row was corrupt, so the state was wiped instead of replaced. */
    struct applied_row row;
    TAILQ_HEAD(, read) reads; /* Queries that must run again afterwards. */
    void (*done)(const struct state_job *job);
    void *ctx;
};

/* The work on a group's rows that may outlast its replica. */
struct group_disk {
    struct state_job *job;   /* NULL if none is running. */
    struct backlog *backlog; /* NULL if the group has none. */
};

/* Packed because of QUIESCED_GROUP_BYTES. */
struct __attribute__((packed)) removed_replica {
    uint64_t id;
    uint32_t node;
};

/* A leader's progress in changing its group's configuration (reconcile.c, shard_guard.c). */
struct move {
    uint64_t floor;      /* The replica's floor when it became leader; it stands in for unknown match indexes. */
    uint64_t created;    /* Learner whose node has confirmed its creation. */
    uint64_t refused;    /* Learner whose node refused it, because the id is tombstoned there. */
    uint64_t deciding;   /* Learner to promote once it has all chunks referenced at decided_at. */
    uint64_t decided_at; /* Commit index at which that learner had caught up. */
    uint64_t dead;       /* Replica id that its node reported as tombstoned. */
    uint64_t marks_for;  /* Index of the configuration in which the arc's marks were read. */
    uint64_t whole_at;   /* The commit index after that read. */
    uint32_t whole; /* One bit for each row of that configuration: the replica has all chunks referenced at whole_at. */
    uint8_t marks_k;      /* The highest k of any mark; 0 if the arc has none. */
    uint8_t marks_second; /* Clock second, modulo 256, in which the marks were last read. */
    bool marks_reading;
    bool decoding_requested; /* The must_decode hook was called for the marks that were read last. */
    uint64_t requested_ms;   /* Time of the last request. */
    bool querying : 1;
    bool complete : 1; /* `deciding` has all its chunks. */
    uint8_t requested_row;
    uint8_t reachable; /* Reachable voters when the next step became ready; 0 if no step is ready. */
    uint8_t removed_count;
    uint16_t prepared; /* One bit for each row of the configuration: the replica is ready for the next change. */
    struct removed_replica removed[GROUPS_REMOVED_MAX];
};

/* Facts about a replica's group that other nodes have confirmed (inquiry.c). */
struct confirmed_facts {
    LIST_ENTRY(confirmed_facts) link;
    const struct replica *replica;
    uint64_t term_reached; /* Highest term that enough nodes have confirmed. */
    uint64_t voter;        /* Replica id that is in no local configuration, but was confirmed as a member. */
    uint32_t voter_node;   /* The node that holds `voter`. */
};

/* A replica has four independent states.
 *
 *   LEADER ◀──▶ FOLLOWER ──▶ REMOVED */
enum replica_role {
    REPLICA_FOLLOWER, /* Also a candidate or a learner. */
    REPLICA_LEADER,
    REPLICA_REMOVED /* It only waits for its disk operations. */
};

/*   ACTIVE ◀──▶ PASSIVE ◀──▶ ACTIVE_BY_TABLE */
enum replica_activity {
    REPLICA_ACTIVE,
    REPLICA_PASSIVE,        /* It may have lost votes, so it exchanges no Raft messages (passive.c). */
    REPLICA_ACTIVE_BY_TABLE /* Activated by the member table's nodes, without a quorum of its own configuration. */
};

/*   RESTORE ◀──▶ NONE ──▶ STATE ──the state is durable──▶ LOG ──the log is durable──▶ NONE */
enum replica_install {
    INSTALL_NONE,
    INSTALL_STATE,  /* A snapshot is replacing the state. Log writes wait in `held`. */
    INSTALL_LOG,    /* The log is restarting after that snapshot. */
    INSTALL_RESTORE /* The state is being replaced or put back into service, and the log continues it. */
};

/*   RUNNING ◀──▶ IDLE ◀──▶ PAUSED */
enum replica_apply {
    APPLY_IDLE,
    APPLY_RUNNING,
    APPLY_PAUSED /* Until compare.c has opened a view of the state. */
};

struct replica {
    struct groups *groups;
    uint32_t group;
    /* Rises when the state is replaced or found corrupt, which invalidates operations in flight. */
    uint32_t generation;
    uint64_t id;
    struct raft *raft;
    struct timer timer;
    unsigned ops; /* Outstanding disk operations. The replica is freed only at 0. */

    /* Enums, stored in bytes because of QUIESCED_GROUP_BYTES. Only replica_states.c changes them. */
    uint8_t role;     /* enum replica_role */
    uint8_t activity; /* enum replica_activity */
    uint8_t install;  /* enum replica_install */
    uint8_t apply;    /* enum replica_apply */

    uint8_t missing; /* An enum raft_missing. Unless RAFT_INTACT, the state is neither updated nor served. */
    uint8_t corrupt; /* 1 + the enum corruption_kind that was reported, or 0. */
    bool needs_reconcile, announced; /* Membership in the lists of struct groups. */
    uint32_t refusers;               /* The followers that had no space for a snapshot, as a set of refuser_bit. */
    struct replica_list *apply_list; /* apply.now or apply.later of struct groups, or NULL. */

    uint16_t other_leader;    /* The last other node to claim the lead since the replica became passive, or 0. */
    bool marks_fresh : 1;     /* The cached counts of marks are current (coded.c). */
    bool marks_known : 1;     /* They were read at least once for the present state. */
    bool decoding;            /* Marks were removed so that the group can shrink (shard_guard.c). */
    bool querying;            /* An inquiry is running (inquiry.c). */
    bool handed_over;         /* Received a leadership transfer since it last led. */
    bool pins_journal;        /* The journal has had to rewrite entries since the last compaction. */
    uint8_t refusals;         /* Transfers that found no space on the receiver (snapshot_send.c). */
    uint64_t steps, led_term; /* For groups_summary. */
    uint64_t log_bytes;       /* Size of the retained log, as included in the sum in struct groups. */
    /* A follower tracks itself here, while it has no space for its next entry. */
    struct {
        uint64_t replica, match; /* The slowest follower, and its match index at the last check. */
        uint64_t ms;             /* Time at which that match index was first seen. */
    } slow;
    uint64_t commit;
    uint64_t base;                  /* Base index of the log on disk. */
    uint64_t floor;                 /* Every replica that can catch up from the log has it up to here (backlog.c). */
    uint64_t stored_last;           /* Last index submitted to the disk and not truncated since. */
    uint64_t applied, applied_term; /* Last applied entry; visible to disk_read_latest. */
    uint64_t saved;                 /* Last applied index that is durable. */
    uint64_t peeked;                /* While on an apply list: the last entry that may_wait has examined. */
    /* Last log index at startup. Until it is applied, the state may be older than before the restart. */
    uint64_t recovered;
    struct machine_time applied_time;
    struct replica_time {
        struct machine_time last; /* Time of the last command in the log, or in the state that the log follows. */
        uint64_t at_ms;           /* Local monotonic time at which that command arrived, or of the startup. */
        bool timed;               /* The arrival time is known; false after a startup. */
        bool predates_jumps;      /* The protocol was below STORED_CLOCK_JUMPS at `at_ms`. */
        uint32_t message_s;       /* Local monotonic time of the last Raft message. */
    } time;
    uint64_t precedents_after; /* An entry up to this index may have changed the rules of puts. */
    struct raft_config applied_config;
    struct change_log changes;
    struct persist_list held;
    TAILQ_HEAD(pending_list, pending) pending;
    TAILQ_HEAD(, read) reads; /* Queries that wait for a read index or for the state. */
    struct snapshot_in *in;
    struct move move;
    uint64_t led_ms; /* Last sign of a leader that can commit. The Raft core of a learner never times out its leader. */
    uint32_t removal_notice_ms; /* Wrapping time of the last removal notice to a replica that requests votes. */
    uint32_t current_s;         /* Time at which the state was last known to be current, or 0 (contact.c). */
    TAILQ_ENTRY(replica) apply_link, reconcile_link, announce_link;
};

/* A group numbers its replicas in sequence, so two followers rarely share a bit. A put may then be refused needlessly.
 */
static inline uint32_t refuser_bit(uint64_t replica) {
    return UINT32_C(1) << (replica % 32);
}

/* An idle group costs at most 2 KiB: its struct replica, its Raft core (test_raft_memory.c), its route, and
 * its slots in the arrays of struct groups. */
#define QUIESCED_GROUP_BYTES 2048
#define QUIET_CORE_BYTES 1088
_Static_assert(sizeof(struct replica) + QUIET_CORE_BYTES + sizeof(struct route) + sizeof(struct group_disk) +
                       2 * sizeof(void *) + 16 <=
                   QUIESCED_GROUP_BYTES,
               "a thousand quiesced groups are cheap");

/* Frames for one peer, collected during one loop iteration. */
struct outgoing {
    uint32_t node;
    struct buf frames;
    struct raft_batch batch;
    bool open;
    struct outgoing *next_queued;
    UT_hash_handle hh;
};

/* An outstanding request to another node about one of its replicas. */
struct replica_query {
    TAILQ_ENTRY(replica_query) link;
    struct groups *groups;
    uint32_t group;
    uint64_t sender_replica; /* Id of the local replica, or 0. */
    uint64_t target;         /* Id of the replica that the request concerns. */
    uint32_t node;           /* The node that was queried, if the response handler needs it. */
    uint64_t index;          /* The log index that the request concerns, if any. */
    enum peer_op op;
    /* The remaining fields are for OP_REPLICA_DEAD. */
    uint32_t first;           /* First node that reported the target as a voter, or 0. */
    uint32_t next_to_confirm; /* Position of the next node to query for confirmation. */
    bool contested;           /* A node that might disagree is unreachable, or did not confirm. */
};

/* Recent digests of local replicas' states, each at an index at which the group is compared. */
#define COMPARED_MAX 64
struct compared {
    uint32_t group;
    uint64_t replica, index; /* Index 0 marks an unused slot. */
    int status;
    bool reported; /* The leader has it. An idle group is compared at the same index again. */
    struct digest digest;
};

/* The comparison that this node leads (compare.c). */
enum poll_state { POLL_WAITING, POLL_SENT, POLL_RESPONDED, POLL_FAILED };
struct poll_row {
    uint64_t id;
    uint32_t node;
    enum poll_state state;
    struct digest digest;
};
struct poll {
    uint32_t group;
    uint64_t replica, term, index; /* Index 0 means that no comparison is running. */
    uint64_t began_ms;
    bool idle;        /* It uses the last index instead of a new entry. */
    bool needs_entry; /* A replica could not be compared that way. */
    uint32_t count;
    struct poll_row rows[RAFT_REPLICAS_MAX];
};

struct group_call;
struct comparison;
struct inquiry;
struct missing_report;
/* A transfer to a replica that is behind the retained log: the backlog, or a snapshot and then the backlog. */
struct snapshot_out {
    TAILQ_ENTRY(snapshot_out) link;
    struct disk_op op;
    struct groups *groups;
    uint32_t group;
    uint64_t from, to; /* Replica ids. */
    uint32_t node;
    struct machine_arc arc;
    struct state_view view; /* Closed unless a snapshot is being sent. */
    struct machine_cursor cursor;
    struct applied_row row;
    struct buf piece;
    uint32_t piece_bytes;
    uint32_t number;
    struct timer again;
    uint64_t acked_ms;   /* Time of the last acknowledgement. */
    uint64_t index;      /* The receiver needs only the entries after this index; 0 until it is known. */
    uint64_t piece_last; /* Last entry in the piece of the backlog; 0 if that is empty. */
    uint64_t resume_ms;  /* End of the current pause. */
    bool yields;         /* The next piece waits for the share of background work. */
    uint64_t commit;     /* The group's commit index when the transfer began. */
    unsigned fullness;   /* The receiver's, when the transfer began. */
    bool snapshot_sent;
    bool counted; /* It counts towards snapshots_max. */
    /* The core has requested a newer snapshot for the same replica, and is notified only about that one. */
    bool overtaken;
};
TAILQ_HEAD(snapshot_list, snapshot_out);

struct open_seq {
    uint64_t seq;
    TAILQ_ENTRY(open_seq) link;
    UT_hash_handle hh;
};

struct groups {
    struct groups_params params;
    unsigned bits;
    uint32_t self;
    uint32_t count; /* Number of arcs + 1. */
    bool running, stopped;
    const struct members *members;
    const struct placement *placement;
    struct routes *routes;
    struct raft_nodes *nodes; /* Reachability of nodes, shared by all Raft cores. */
    struct pace pace;
    struct change_pool changes;
    struct timer flush;

    struct replica **replicas; /* Indexed by group; NULL without a local replica. */
    uint64_t *tombstones;      /* Indexed by group: the highest tombstoned replica id. */
    struct group_disk *disks;  /* Indexed by group. */
    uint32_t states_changed;   /* Counts the finished jobs that have replaced or wiped a state. */
    struct watch watches[WATCHES];
    struct disk_record speed;
    TAILQ_HEAD(, replica_query) requests;

    /* replica.c */
    struct {
        struct raft_update update; /* Output of the last Raft step. */
        bool running;              /* Callbacks such as hooks.leader must not start another step. */
        uint64_t count;            /* Raft steps of all replicas. */
    } step;

    /* defer.c: the replicas that have entries to apply */
    struct {
        struct replica_list now, later;
        struct timer timer; /* Fires when the replicas on `later` are due. */
        bool is_busy;       /* Many replicas were due when it last fired. */
    } apply;

    /* outgoing.c */
    struct {
        struct outgoing *by_node;
        struct outgoing *queued;
        struct replica_list announce;
        uint64_t messages; /* Raft messages sent. */
    } outgoing;

    /* storage/ */
    struct {
        struct persist_list gathered; /* Writes to submit at the end of this loop iteration. */
        struct journal journal;
        uint64_t record;         /* Record number of the last operation submitted to the log writer. */
        uint64_t bytes;          /* Sum of all retained logs. */
        uint64_t excess;         /* Sum of each log's excess over compact_bytes. */
        uint64_t proposed_bytes; /* Sum of the pending proposals, and of those that wait for their guard. */
        uint64_t burst_end_ms;   /* See admission_follows_burst. */
        uint32_t compact_bytes;  /* Compaction threshold: the tuned value, or a log's share of logs_bytes_max. */
        uint64_t backlog_bytes;  /* Sum of all backlogs. */
        uint32_t command_writes; /* Running operations with commands, for which clients wait. */
    } log;

    /* load.c */
    struct {
        bool lost_state; /* See groups_lost_raft_state. */
        bool alone;      /* See groups_force_single_node. */
        struct command rescue;
        uint64_t lost_ms; /* See groups_record_rescue. */
    } startup;

    /* routing.c, route_relay.c */
    struct {
        uint32_t *from;                /* Indexed by group: the node that reported the route. */
        struct relayed_route *relayed; /* Indexed by group; NULL until it is needed. */
        struct timer relay_timer;
        bool requested; /* The routes were requested after the start, and none was forgotten or refused since. */
        bool changed;   /* Calls may need to be redirected. */
    } routing;

    /* calls.c */
    struct {
        TAILQ_HEAD(, group_call) list;
        uint32_t count;
        size_t leftover_bytes;
        uint64_t client;
        uint64_t next_seq;
        struct open_seq *open_seqs; /* Outstanding sequence numbers, hashed by seq. */
        TAILQ_HEAD(, open_seq) open_seq_order;
    } calls;

    /* early.c, waiting.c */
    struct {
        size_t bytes;   /* Of the entries that were answered, but are not applied yet. */
        uint64_t count; /* Of those entries. */
        uint64_t period, applied,
            applied_before; /* The small puts that were applied in a period, and in the one before. */
        struct precedent precedents[GROUPS_PRECEDENTS];
    } early;

    /* dates.c, time_entries.c */
    struct groups_dates {
        struct timer timer;
        uint64_t logged_ms;            /* The latest date in the logs at startup. */
        uint64_t started_ms, round_ms; /* Monotonic times of the startup, and of the last round of time entries. */
        bool reported;                 /* The node has logged that it distrusts the clocks. */
    } dates;

    /* membership.c, lost_replicas.c */
    struct {
        struct timer timer;
        uint64_t *missed_ms; /* Indexed by group: when membership_missed last handled a message. */
    } membership;

    /* reconcile.c */
    struct {
        struct replica_list queue;
        struct timer timer;
        uint64_t full_pass_ms; /* Time of the last pass that also rechecked the ready groups. */
        uint64_t unblocked_ms; /* When no ready group last waited for moves_max. */
    } reconcile;

    /* balance.c */
    struct {
        struct timer timer;
        uint64_t takeover_until_ms; /* GROUPS_TAKEOVER_MS after the latest leadership transfer to this node. */
    } balance;

    /* passive.c */
    struct {
        bool all; /* All replicas are passive, regardless of confirmations, for one of the next two causes. */
        bool is_doubted, stands_still;
        bool copy, is_vouched;
        struct timer grace, sole_voter_wait, witness_wait;
    } passive;

    /* heir.c */
    struct {
        struct rescue_setting setting; /* That of the member table. */
        uint32_t walked_arc;           /* See groups_delay_returns. */
    } rescue;

    /* inquiry.c */
    struct {
        LIST_HEAD(, inquiry) running;
        LIST_HEAD(, confirmed_facts) facts;
    } inquiries;

    /* snapshot_send.c, snapshot_receive.c */
    struct {
        struct snapshot_list running, waiting;
        uint32_t sending;       /* Running transfers that count towards snapshots_max. */
        uint64_t staging_bytes; /* Of the received pieces that are not durable yet. */
        uint32_t borrower;      /* The group whose snapshot was the last to use the disk's reserve. */
    } snapshots;

    /* state_view.c */
    LIST_HEAD(, state_view) views; /* The open ones. */

    /* compare.c */
    struct {
        struct timer timer;
        struct poll poll;
        uint32_t next_group;
        uint64_t next_ms;
        uint64_t led_count;               /* Comparisons led since startup. */
        TAILQ_HEAD(, comparison) running; /* The digests that are being computed. */
        uint32_t running_count;
        struct compared cache[COMPARED_MAX];
        uint32_t cache_next;
    } compare;

    /* liveness.c */
    struct {
        struct timer led_list_timer;
        uint64_t suspected_ms; /* Time of the last suspected failure of any node, or of the startup. */
        uint64_t needs_steps;  /* step.count at the last groups_update_required_peers; UINT64_MAX forces an update. */
    } liveness;

    /* liveness.c: the scan that notifies groups of suspected failures */
    struct {
        struct timer timer;
        uint32_t group; /* The next one. */
        uint32_t left;  /* Number of groups left. */
        bool rescan;    /* Some follower still waits for its leader, so the scan must be repeated. */
    } suspicion;

    /* missing_chunks.c */
    struct {
        struct timer timer;
        struct missing_report *reports; /* By node. A node that is missing no chunks has no entry. */
        uint8_t *reported;              /* This node's bitmap of groups, as last sent; NULL if empty. */
        uint64_t reported_ms;
    } missing;

    /* coded.c */
    struct {
        struct mark_counts *counts; /* Indexed by group; NULL until an arc has a mark. */
        uint32_t reading;           /* The arc whose counts are being read, or GROUPS_ROOT. */
    } marks;

    struct history_outlook history;

    /* recoding.c */
    struct {
        struct arc_recoding *arcs;       /* Indexed by group; NULL until an arc has outdated marks. */
        uint64_t config_sum, changed_ms; /* Of the indexes in the arcs' routes, and the time of the last progress. */
        uint32_t obstacle;               /* See groups_recoding_obstacle. */
        bool had_work;                   /* Some arc had outdated marks at the last review. */
    } recoding;

    /* arc_health.c */
    struct {
        uint32_t led;   /* Number of locally led arcs. */
        bool calm;      /* All of them were healthy at the last check. */
        uint64_t steps; /* step.count at that check. */
    } health;
};

/* The files follow from the lowest layer to the highest. */

/* accessors.c */
#define GROUP_NAME_SIZE 32
const char *groups_name(uint32_t group, char out[GROUP_NAME_SIZE]);
/* Returns the local replica, or NULL. `group` may be out of range. */
struct replica *groups_replica(const struct groups *g, uint32_t group);
/* Returns the node's row in the member table, or NULL, also while no table is known. */
const struct member *groups_member(const struct groups *g, uint32_t node);
bool groups_in_maintenance(const struct groups *g, uint32_t node); /* Whether the node is in maintenance. */
bool groups_is_gone(const struct groups *g, uint32_t node);        /* Whether the node was permanently removed. */
uint32_t groups_other_members(const struct groups *g);             /* Counts the other members that are not gone. */
/* Returns whether a majority of the voters with `flag` is reachable. The nodes in `without` count as
 * unreachable. */
bool groups_majority_reachable(const struct groups *g, const struct raft_config *config, uint8_t flag,
                               struct member_domain without);

/* replica_states.c */
void replica_set_role(struct replica *r, enum replica_role to);
void replica_set_activity(struct replica *r, enum replica_activity to);
void replica_set_install(struct replica *r, enum replica_install to);
void replica_set_apply(struct replica *r, enum replica_apply to);

/* A leader that has lost writes too has become passive. */
static inline bool replica_is_led_elsewhere(const struct replica *r) {
    return r->other_leader != 0 && !peers_lost_writes(r->groups->params.peers, r->other_leader);
}

/* Whether there is a replica, and it leads. */
static inline bool replica_is_leader(const struct replica *r) {
    return r && r->role == REPLICA_LEADER;
}

/* defer.c: deferred work */
/* Schedules the flush of all collected work for the end of this loop iteration. */
void defer_flush(struct groups *g);
void defer_apply(struct replica *r); /* Call when entries become applicable, or a request starts to wait for them. */
void defer_apply_cancel(struct replica *r);
uint64_t replica_applicable_index(const struct replica *r); /* The last index that may be applied. */
bool replica_can_apply(const struct replica *r);            /* Whether an apply could start now. */
void defer_apply_fire(struct timer *timer);
void defer_reconcile(struct replica *r); /* Schedules a comparison of its configuration with the placement. */
void defer_reconcile_cancel(struct replica *r);
void defer_reconcile_soon(struct groups *g); /* Rechecks the replicas that are already queued. */
void defer_balance(struct groups *g);        /* Reviews the leaderships now. */
void defer_balance_soon(struct groups *g);   /* Reviews them within a second. */

/* admission.c */
enum disk_level admission_level_of(const struct groups *g, uint32_t node);
/* Returns whether the node, as a leader, would refuse a command with these traits. */
bool admission_is_full_for(const struct groups *g, uint32_t node, unsigned traits);
/* Returns whether the local disk has no space for new data after the entries that are in the logs. */
bool admission_refuses_data(const struct groups *g);
/* A burst of removals that keep versions takes space before it returns it. Returns whether a command with these traits
 * is such a removal, and the space of those that this node has accepted may still return. */
bool admission_follows_burst(const struct groups *g, unsigned traits);
void admission_accepted(struct groups *g, unsigned traits);
/* Returns the environment in which the leader or its quorum has no space for the command, or else DISK_ENVS. */
enum disk_env admission_full_env(const struct replica *r, const uint8_t *command, size_t size);
/* Whether the leader accepts the command although that environment is full. */
bool admission_fits_key_reserve(struct replica *r, const uint8_t *command, size_t size);
/* Resigns the leadership of each group whose quorum has no space for the entries that this node has accepted. */
void admission_review(struct groups *g);
/* Returns how many entries of an append the follower has space for. */
uint32_t admission_entries(struct replica *r, const struct raft_message *message);
/* Whether the voters that accept entries have no majority without this follower, and its disk has more than the reserve
 * of purges. It must then catch up, or the group could not even remove files. */
bool admission_is_indispensable(const struct replica *r);

/* replica_request.c. replica_query_new returns NULL if it is out of memory. */
struct replica_query *replica_query_new(struct groups *g, uint32_t group, uint64_t target, enum peer_op op);
void replica_query_free(struct replica_query *query);
uint64_t replica_query_send(struct groups *g, uint32_t node, enum peer_op op, const struct replica_request *req,
                            uint64_t timeout_ms, peers_reply_cb *cb, void *ctx);
/* Responds with `body`, or with the error of its encoding. */
void groups_reply_body(struct peers_call *call, const struct buf *body);

/* dates.c */
#define DATES_BEHIND_MS 600000                      /* A smaller step back is an ordinary correction. */
uint64_t dates_estimate_ms(const struct groups *g); /* The earliest possible date, by this node's logs. */
void dates_loaded(struct groups *g, uint64_t wall_ms);
void dates_appended(struct groups *g, uint64_t wall_ms);
void dates_proposed(struct groups *g, const uint8_t *command, size_t size);
void dates_report(struct groups *g); /* Logs the beginning of distrust. */

/* time_entries.c */
void time_entries_start(struct groups *g);

/* stamps.c */
bool stamp_guessed(const struct raft_entry *entry);  /* Whether the time since the previous command is an estimate. */
bool stamp_measured(const struct raft_entry *entry); /* Whether the stamp leaves out downtime. */
bool stamp_may_thin(const struct raft_entry *entry); /* See struct machine_place. */
/* Returns the size of the stamp within the entry. */
uint32_t stamp_read(const struct raft_entry *entry, struct machine_time *out);
bool stamp_follows(uint64_t last_ms, uint64_t next_ms); /* False for a stamp that is older, or implausibly far ahead. */
void stamps_loaded(struct replica *r, struct machine_time applied);
void stamps_appended(struct replica *r, uint64_t from, uint64_t to); /* Call when entries were appended. */
void stamps_installed(struct replica *r, struct machine_time at);    /* Call when a snapshot was installed. */
struct machine_time stamps_now(const struct replica *r);             /* The time that stamps_next would return. */
/* Returns the time of the next command, and writes the bytes that precede that command in the log. */
struct machine_time stamps_next(struct replica *r, uint8_t out[STAMP_SIZE]);

/* passive.c: passive replicas */
void passive_review(struct groups *g);
bool replica_is_sole_voter(const struct replica *r); /* Whether its group has no other voter. */
void passive_note_data(struct replica *r);           /* Call before a leader proposes a command that stores data. */
void passive_start(struct groups *g);
void passive_stop(struct groups *g);

/* route_relay.c */
void route_relay_send_all(struct groups *g, uint32_t node);
void route_relay_request(struct groups *g, uint32_t node);
void route_relay_request_missing(struct groups *g); /* Does nothing while routing.requested is set. */
void route_relay_changed(struct groups *g);
void route_relay_fire(struct timer *timer);
/* Records a report from a node that does not serve the group. Returns true if the route may be adopted. */
bool route_relay_confirms(struct groups *g, uint32_t group, const struct route *reported, uint32_t from);

/* routing.c. `from` is the node that reported the route; it is this node if the source is a local replica. */
void groups_learn_route(struct groups *g, uint32_t group, const struct route *reported, uint32_t from);
/* Forgets a route that `from` reported, if `from` now responds with an older one. */
void groups_deny_route(struct groups *g, uint32_t group, const struct route *reported, uint32_t from);
void groups_forget_gone(struct groups *g);
/* Records that `node`, unless 0, claims to lead. */
void groups_led_elsewhere(struct groups *g, uint32_t group, uint32_t node);
void groups_reply_route(struct groups *g, struct peers_call *call, int status, uint32_t group);

/* persist.c: collects writes to the log store */
struct persist_item *persist_item_new(uint32_t group, uint32_t count); /* Has space for `count` entries. */
void persist_item_free(struct persist_item *item);
void persist_update(struct replica *r, const struct raft_update *update);
void persist_compact(struct replica *r);
void persist_rebase(struct replica *r); /* Rewrites the stored log from the replica's base on. */
void persist_create(struct replica *r, struct peers_call *call);
void persist_remove(struct replica *r, struct peers_call *call); /* `call` may be NULL. */
void persist_tombstone(struct groups *g, uint32_t group, struct peers_call *call);
/* Submits the writes that waited for a snapshot to be durable, or discards them if `drop` is set. */
void persist_held(struct replica *r, bool drop);
void persist_release(struct groups *g);

/* backlog.c */
void backlog_adopt(struct groups *g, uint32_t group, const struct backlog_span *span); /* Call at startup. */
/* The replica has all entries after this index, on disk or in memory. */
uint64_t backlog_base(const struct replica *r);
/* Whether a transfer needs the backlog, which is about to outgrow its budget. */
bool backlog_is_over_budget(const struct replica *r);
/* Recomputes a leader's floor. Returns the value for its messages: 0 if the swarm does not support backlogs. */
uint64_t backlog_update_floor(struct replica *r);
/* Starts to store the entries after the floor and up to `upto`, and to delete older ones. Returns the index up to which
 * the log may be compacted now. */
uint64_t backlog_keep(struct replica *r, uint64_t upto);
void backlog_discard(struct groups *g, uint32_t group); /* Deletes the group's backlog, if it has one. */

/* outgoing.c */
void outgoing_message(struct groups *g, uint32_t group, const struct raft_message *message);
void outgoing_announce(struct replica *r);
/* Sends the routes of all locally led groups to one node. */
void outgoing_announce_all(struct groups *g, uint32_t node);
void outgoing_flush(struct groups *g);
void outgoing_snapshot(struct replica *r, uint64_t to); /* Queues a snapshot for snapshot_send_flush. */
void outgoing_release(struct groups *g);

/* waiting.c: proposals */
void pending_free(struct replica *r, struct pending *pending); /* Also unlinks the proposal, if it is listed. */
void pending_reply(struct groups *g, struct pending *pending, const struct raft_config *config, const uint8_t *result,
                   size_t size);
/* Responds to committed proposals whose results are known without applying them. */
void pending_response_known(struct replica *r);
/* early.c: the proposal has been appended to the log, or has been applied. */
void early_proposed(struct replica *r, struct pending *pending, const struct group_request *req,
                    struct machine_time at);
bool early_has_room(struct groups *g, const struct pending *pending); /* Whether another response may run ahead. */
void early_applied(struct replica *r, const struct pending *pending, enum machine_verdict verdict, struct slice result);
void pending_fail(struct replica *r, int status); /* Fails all of the replica's proposals. */
/* waiting.c: queries */
void read_free(struct read *read);
void read_submit(struct read *read); /* Submits the query to the disk. */
void read_indexed(struct replica *r, const struct raft_read *read);
void read_fail(struct replica *r, struct read *read, int status);
void read_ready(struct replica *r); /* Submits the queries that the state has reached; fails them if it is corrupt. */

/* state_job.c */
bool state_is_corruption(int status); /* Whether a read's status means corruption. */
/* Starts a copy of `job`. A wipe cancels the group's running job; any other job requires that there is none. `done`, if
 * set, is called when the result is durable, and also after a cancellation or when the node stops. */
void state_job_start(const struct state_job *job);
void state_discard_stage(struct groups *g, uint32_t group);     /* Deletes staged rows that will not be installed. */
bool state_is_changing(const struct groups *g, uint32_t group); /* Whether a job is replacing or wiping the state. */
/* Returns true if a query may have seen a partial state. It then runs again once the state is whole. */
bool state_job_repeats(struct read *read);

/* replica.c */
struct replica *replica_new(struct groups *g, uint32_t group, const struct hard_row *hard,
                            const struct applied_row *applied, struct raft_entry **entries, size_t count, int *ret);
void replica_free(struct replica *r);
bool replica_is_blank(const struct replica *r);                /* Whether it awaits its first snapshot. */
int replica_step(struct replica *r, struct raft_event *event); /* Fills in the event's time and randomness. */
void replica_op_done(struct replica *r);                       /* Ends one disk operation; may free a dead replica. */
struct route replica_route(const struct replica *r);
void replica_learn_route(struct replica *r);
void replica_leads(struct replica *r, bool leading);

/* state.c */
void state_replace(struct replica *r);         /* Installs the staged snapshot that the core has accepted. */
void state_report_replaced(struct replica *r); /* Calls the `installed` and `root_changed` hooks. */
void state_mark(struct replica *r);            /* Stores r->missing in the APPLIED row. */
void state_resume_corrupt(struct replica *r);  /* Puts a corrupt state back into service, and clears the stored mark. */
void state_wipe(struct replica *r);
void state_wipe_leftovers(struct groups *g, uint32_t group, uint64_t id);

/* rebuild.c */
/* Takes a corrupt state out of service until it is rebuilt from another node. Returns false if no other replica has the
 * state, which then stays in use. `when` describes the failed operation, for the log event. */
bool rebuild_begin(struct replica *r, enum raft_missing missing, enum corruption_kind kind, const char *when);
void rebuild_loaded(struct replica *r); /* Reports a state that was corrupt or missing at startup. */
/* Returns whether the replica leads, and every other replica lacks an intact state or is on a node that is gone. */
bool rebuild_is_last_copy(const struct replica *r);
/* Tries to transfer the leadership of a replica with a corrupt state. */
void rebuild_transfer_leadership(struct replica *r);
void rebuild_note_intact(struct replica *r); /* Call when every row was read without an error. */

/* coded.c */
void coded_note_effects(struct replica *r, const struct machine_effects *effects);
void coded_refresh(struct groups *g);
const struct mark_counts *coded_marks_of(const struct replica *r); /* Up to a second old. */
/* Whether the reachable voters outside `without` have enough copies or shards of every chunk. */
bool coded_readable_without(const struct replica *r, struct member_domain without);

/* recoding.c */
void recoding_review(struct groups *g);
void serve_replica_swapped(struct groups *g, struct peers_call *call, const struct replica_request *req);

/* missing_chunks.c */
void missing_chunks_fire(struct timer *timer);
void missing_chunks_send(struct groups *g, uint32_t node);
/* Whether the node's replica is missing chunks. `node` may be this node. */
bool missing_chunks_at(const struct groups *g, uint32_t node, uint32_t group);
bool missing_chunks_any(const struct groups *g); /* Whether any replica is known to be missing chunks. */
void missing_chunks_release(struct groups *g);

/* calls.c */
void calls_peer_suspected(struct groups *g, uint32_t node);
void calls_reconsider(struct groups *g); /* Redirects calls after a route change. */
void calls_release(struct groups *g);

/* liveness.c */
void liveness_watch_end(struct groups *g, enum watch_kind kind);
void liveness_led_list_fire(struct timer *timer);
void liveness_suspicion_fire(struct timer *timer);
/* Call when a request reaches a replica that does not lead. If the leader's node is suspected, the replica is notified
 * at once instead of in its turn. */
void liveness_wanted(struct replica *r);

/* log_writer.c */
void log_writer_flush(struct groups *g);
void log_writer_probe(struct groups *g); /* Writes a record without content. */

/* inquiry.c: confirms one node's report with other nodes. A replica runs one inquiry at a time. A report that arrives
 * meanwhile gets ERR_BUSY or is ignored, and its sender repeats it. */
enum inquiry_about { INQUIRY_BELONGS, INQUIRY_UNKNOWN_REPLICA, INQUIRY_TERM };
enum inquiry_verdict {
    INQUIRY_REMOVED, /* Enough nodes confirm the removal. */
    INQUIRY_UNKNOWN, /* No node lists the replica as a member. */
    INQUIRY_STAYS
};
/* A report that a replica was removed from its group, and the action to take if that is confirmed. */
struct removal_claim {
    uint32_t from;           /* Node that sent the report, or 0. */
    uint64_t create;         /* Id of the replica to create in its place, or 0. */
    struct peers_call *call; /* Request to answer, or NULL. */
    void (*judged)(struct replica *r, const struct removal_claim *removal, enum inquiry_verdict verdict);
};
/* Checks a removal. `known` is the last configuration that included the replica; NULL takes it from the log. */
void inquiry_belongs(struct replica *r, const struct raft_config *known, const struct removal_claim *removal);
/* Returns whether `config`, which must be committed, is newer than the id and excludes it. */
bool inquiry_proves_removal(const struct raft_config *config, uint64_t id);
/* Checks an unknown replica; see inquiry_facts. */
void inquiry_unknown_replica(struct replica *r, uint32_t node, uint64_t id);
void inquiry_term(struct replica *r, uint32_t from); /* Checks an implausibly high term; see inquiry_facts. */
const struct confirmed_facts *inquiry_facts(const struct replica *r); /* Returns the confirmed facts, or NULL. */
void inquiry_forget(struct replica *r);                               /* Call before the replica is removed. */

/* validate.c: returns whether to accept a message that `node` sends as replica `id` in `term`. */
bool sender_is_valid(struct replica *r, uint32_t node, uint64_t id, uint64_t term);
/* Whether `message` is a leadership transfer from the current leader. */
bool sender_transfers_leadership(const struct replica *r, uint32_t node, const struct raft_message *message);

/* snapshot_send.c, snapshot_receive.c */
/* Returns the lowest index of a snapshot in transfer, after which entries should be retained; UINT64_MAX if none. */
uint64_t snapshot_send_keeps(const struct replica *r);
void snapshot_send_flush(struct groups *g);
void snapshot_send_release(struct groups *g);
void snapshot_receive_tick(struct replica *r);
void snapshot_receive(struct groups *g, struct peers_call *call, const struct snapshot_piece *piece);

/* membership.c: creation and removal of local replicas */
void serve_replica_create(struct groups *g, struct peers_call *call, const struct replica_request *req);
void serve_replica_remove(struct groups *g, struct peers_call *call, const struct replica_request *req);
void serve_replica_chunks(struct groups *g, struct peers_call *call, const struct replica_request *req);
void serve_replica_query(struct groups *g, struct peers_call *call, const struct replica_request *req);
void membership_notify_removed(struct replica *r, uint32_t node, uint64_t id);
/* Call after applying entries. `before` is the configuration that preceded them. */
void membership_applied(struct replica *r, const struct raft_config *before);
void membership_fire(struct timer *timer);
/* These remove a replica: with a tombstone, or a blank one without. `call` may be NULL. */
void membership_destroy(struct replica *r, struct peers_call *call);
void membership_discard(struct replica *r, struct peers_call *call);

/* lost_replicas.c */
/* Call when a message arrives for an absent replica. */
void membership_missed(struct groups *g, uint32_t from, uint32_t group, uint64_t id);
void serve_replica_dead(struct groups *g, struct peers_call *call, const struct replica_request *req);

/* log_length.c */
/* Returns whether the replica should accept no more entries: its log, or the sum of all logs, is too long, and cannot
 * be compacted until the committed entries are durable in the state. */
bool replica_backpressured(const struct replica *r);
/* Returns whether proposals should wait for a reachable voter that lacks most of a long log but is making progress. */
bool replica_held_up(struct replica *r);
void replica_compact(struct replica *r); /* Compacts the log, if it is long enough. */
/* Periodically deletes backlogs that are no longer needed, or no longer fit. */
void log_length_review(struct groups *g);

/* incoming.c */
void serve_backlog(struct groups *g, struct peers_call *call, const struct backlog_piece *piece);

/* compare.c */
void compare_applied(struct replica *r); /* Call when the last applied entry is a comparison entry. */
bool compare_is_entry(const struct raft_entry *entry);
void compare_fire(struct timer *timer);
void compare_start(struct groups *g);
void compare_release(struct groups *g);
void serve_replica_digest(struct groups *g, struct peers_call *call, const struct replica_request *req);
void serve_replica_differs(struct groups *g, struct peers_call *call, const struct replica_request *req);

/* disk_watchdog.c */
bool groups_is_unfit(const struct groups *g, uint32_t node); /* Whether the node's disk is full, hung or lost. */

/* roles.c */
bool roles_places_learner(const struct groups *g, uint32_t group, uint32_t node);
/* Such a learner may stay one for ever. */
bool roles_is_lasting_learner(const struct groups *g, const struct raft_replica *row);
/* Whether a node of the placement is reachable, and no other one must get its vote first. */
bool roles_may_arrive(const struct replica *r, uint32_t node);
/* Removes the witnesses from the new voters, unless the others are a majority or there are no others. */
void roles_drop_witnesses(const struct groups *g, struct raft_config *joint);

/* reconcile.c: the leader moves its group toward the placement */
void reconcile_fire(struct timer *timer);
/* Returns whether the group cannot tolerate the loss of a voter. Its repair is then not throttled. */
bool reconcile_is_thin(const struct replica *r);

/* arc_health.c */
bool arcs_still_healthy(const struct groups *g);
/* Returns the leader's view of a follower, or NULL. */
const struct raft_progress *replica_progress_of(const struct raft_status *status, uint64_t id);
bool reconcile_healthy(const struct replica *r);
/* Returns whether the replica just received the leadership, and is healthy except that followers have yet to respond in
 * its term. */
bool reconcile_taking_over(const struct replica *r);
/* Returns whether the reachable, caught-up voters form a quorum without those in `without`. */
bool reconcile_goes_on(const struct replica *r, struct member_domain without);
/* Returns whether a replica is active, intact and within GROUPS_SLACK entries of the commit index. */
bool replica_caught_up(const struct raft_status *status, uint64_t id);

/* balance.c: moves leadership toward the placement */
/* A witness or a learner has every arc whatever its capacity, so a full one does not show that the swarm is full. */
bool balance_limits_space(const struct groups *g, uint32_t node);
void balance_fire(struct timer *timer);
/* Makes a leader with a full disk transfer its leadership as soon as another voter is ready. Returns false if the disk
 * is not full, no voter has caught up, or no majority has space for a command with these traits. */
bool balance_give_up(struct replica *r, unsigned traits);

/* contact.c */
void contact_note_current(struct replica *r); /* Call before the replica learns that a node is unreachable. */
void contact_note_commit(struct replica *r, const struct raft_message *message); /* After an append or a heartbeat. */
bool contact_lacks_quorum(const struct groups *g, uint32_t group);

/* serve.c */
void serve_propose(struct groups *g, struct peers_call *call, const struct group_request *req);
void serve_query(struct groups *g, struct peers_call *call, const struct group_request *req);
void serve_stale_query(struct groups *g, struct peers_call *call, const struct group_request *req);

/* apply.c */
void apply_flush(struct groups *g);

#endif
