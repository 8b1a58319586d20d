/* State and functions shared by the files of node/raft. */
#ifndef SHOAL_RAFT_INTERNAL_H
#define SHOAL_RAFT_INTERNAL_H

#include <bsd/sys/queue.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/raft/raft.h"

/*
 * Appends to one replica in one update; further entries follow with the next acknowledgement. Together with a heartbeat
 * for each replica and the step's own replies, they fit in RAFT_MESSAGES_MAX.
 */
#define RAFT_SENDS_MAX 3
#define RAFT_REPLIES_MAX 4
_Static_assert((RAFT_REPLICAS_MAX - 1) * (RAFT_SENDS_MAX + 1) + RAFT_REPLIES_MAX <= RAFT_MESSAGES_MAX,
               "one update must hold everything one step can say");

#define RAFT_RUNS_MAX 1024             /* pending disk batches that are tracked separately */
#define RAFT_TERM_MAX (UINT64_MAX / 2) /* a higher term from a peer is refused, so that term + 1 never wraps */
#define RAFT_INDEX_MAX (1ull << 48)    /* likewise for indexes: a hundred thousand entries a second for 89 years */

/* ---- log.c: the retained entries, contiguous in memory so that messages can borrow a slice ---------------------- */

struct raft_log {
    struct raft_entry **slots;
    size_t head, count, capacity; /* slots[head .. head + count) */
    uint64_t base_index, base_term;
    uint64_t bytes;
};

void raft_log_release(struct raft_log *log);
uint64_t raft_log_last(const struct raft_log *log);
uint64_t raft_log_last_term(const struct raft_log *log);
struct raft_entry *raft_log_at(const struct raft_log *log, uint64_t index); /* NULL outside */
/* The term at index; index must be in [base, last]. */
uint64_t raft_log_term(const struct raft_log *log, uint64_t index);
/* Whether the log holds (or was compacted exactly at) this index with this term. */
bool raft_log_matches(const struct raft_log *log, uint64_t index, uint64_t term);
/* Returns the largest index <= `index` whose term is <= `term`; one below the base if the base is too new. O(log n). */
uint64_t raft_log_find_term(const struct raft_log *log, uint64_t index, uint64_t term);
int raft_log_push(struct raft_log *log, struct raft_entry *entry); /* takes over the reference, except on ERR_NOMEM */
void raft_log_truncate(struct raft_log *log, uint64_t from);
void raft_log_compact(struct raft_log *log, uint64_t index);
void raft_log_reset(struct raft_log *log, uint64_t index, uint64_t term);

/* ---- durable.c: the durable prefix of the log ------------------------------------------------------------------- */

/* Entries up to `last` that are still in the log are durable once batch `seq` is. */
struct raft_run {
    uint64_t seq, last;
};

struct raft_durable {
    uint64_t seq;      /* of the newest batch handed to the host */
    uint64_t done;     /* of the newest batch confirmed */
    uint64_t hard_seq; /* the batch that holds the current term and vote */
    uint64_t index;    /* entries of the log up to here are durable */
    struct raft_run *runs;
    size_t count, capacity;
};

void raft_durable_release(struct raft_durable *d);
int raft_durable_note(struct raft_durable *d, uint64_t seq, uint64_t last);
void raft_durable_truncate(struct raft_durable *d, uint64_t last);
void raft_durable_reset(struct raft_durable *d); /* marks no entry as durable, for an install */
void raft_durable_confirm(struct raft_durable *d, uint64_t seq);
bool raft_durable_hard(const struct raft_durable *d); /* term and vote have reached the disk */

/* ---- chain.c: the configurations from the base to the end of the log -------------------------------------------- */

struct raft_link {
    TAILQ_ENTRY(raft_link) links;
    struct raft_config config;
};

struct raft_chain {
    TAILQ_HEAD(raft_links, raft_link) links; /* first: in force at the base; last: effective. Never empty */
    struct raft_link *committed;
};

int raft_chain_init(struct raft_chain *chain, const struct raft_config *base);
void raft_chain_release(struct raft_chain *chain);
int raft_chain_push(struct raft_chain *chain, const struct raft_config *config);
bool raft_chain_truncate(struct raft_chain *chain, uint64_t from); /* true if the effective one changed */
void raft_chain_commit(struct raft_chain *chain, uint64_t commit);
void raft_chain_compact(struct raft_chain *chain, uint64_t index);
const struct raft_config *raft_chain_base(const struct raft_chain *chain);
const struct raft_config *raft_chain_effective(const struct raft_chain *chain);

/* ---- config.c --------------------------------------------------------------------------------------------------- */

/* Returns true if the half selected by `flag` has exactly two voters, and one is the tombstoned replica `tombstoned`.
 */
bool raft_config_sole_survivor(const struct raft_config *c, unsigned flag, uint64_t tombstoned);
bool raft_config_voter(const struct raft_config *c, uint64_t id); /* in either half */
bool raft_config_only_voter(const struct raft_config *c, uint64_t id);
int raft_config_row(const struct raft_config *c, uint64_t id); /* -1: none */
/* Checks that `to` may follow `from`: no id is reused, no replica moves, and voters change only through a joint one. */
int raft_config_check_change(const struct raft_config *from, const struct raft_config *to);
/* Decodes and checks the configuration in an entry. An empty one is invalid. */
int raft_config_from_entry(const struct raft_entry *entry, struct raft_config *out);

/*
 * ---- progress.c: the leader's view of one replica ----
 *
 *   PROBE ────────────── append accepted ───────────────────▶ REPLICATE
 *   REPLICATE ────────── append rejected, or messages lost ─▶ PROBE
 *   PROBE, REPLICATE ─── needed entries are compacted ──────▶ SNAPSHOT
 *   SNAPSHOT ─────────── sent or abandoned ─────────────────▶ PROBE
 *   SNAPSHOT ─────────── acknowledged the base ─────────────▶ REPLICATE
 */

enum raft_peer_state { RAFT_PEER_PROBE, RAFT_PEER_REPLICATE, RAFT_PEER_SNAPSHOT };

struct raft_peer {
    uint64_t id;
    uint32_t node;
    uint8_t state;
    bool probe_sent;     /* PROBE: wait for the reply or the next heartbeat */
    bool probe_bare;     /* PROBE: there was no reply, so repeat it without entries */
    bool want_heartbeat; /* send one at the end of this step */
    uint8_t missing;     /* enum raft_missing, as the replica reported it */
    bool fed;            /* a snapshot is being sent alongside the log */
    bool poke;           /* send an append even without entries, to learn its match index */
    uint8_t beats;       /* unanswered heartbeats; each has doubled the interval */
    uint8_t resends;     /* times that entries were lost or refused since `match` last advanced */
    uint16_t lost_ms;    /* the last of those times, modulo 2^16; a wrap at worst repeats a pause */
    uint64_t match;      /* last index known to be durable on the replica */
    uint64_t next;       /* first entry not sent */
    uint64_t contact_ms;
    uint64_t beat_ms;     /* earliest time of the next heartbeat */
    uint64_t round;       /* newest heartbeat round that it has replied to */
    uint64_t commit_sent; /* the commit index that it knows, unless a message was lost */
    uint64_t mark;        /* last entry sent before round mark_round, unless that is 0; PROBE: in the probe */
    uint64_t mark_round;
    uint64_t commit_known;         /* the commit index that it has reported */
    uint64_t missing_round;        /* `missing` is taken only from replies to this round or later */
    struct raft_inflight *flights; /* unacknowledged appends, or NULL */
};

struct raft_inflight {
    uint32_t head, count;
    uint64_t bytes;
    struct {
        uint64_t last; /* index of the append's last entry */
        uint32_t bytes;
    } slots[RAFT_INFLIGHT_MAX];
};

void raft_peer_init(struct raft_peer *p, const struct raft_replica *row, uint64_t next, uint64_t now_ms);
void raft_peer_probe(struct raft_peer *p, uint64_t next);
void raft_peer_replicate(struct raft_peer *p);
void raft_peer_snapshot(struct raft_peer *p);
/* raft_peer_window_open returns true if the window and memory allow another append; raft_peer_sent records it. */
bool raft_peer_window_open(struct raft_peer *p);
void raft_peer_sent(struct raft_peer *p, uint64_t last, size_t bytes);
void raft_peer_accepted(struct raft_peer *p, uint64_t match, uint64_t base);
struct raft_peer *raft_peer_find(const struct raft *r, uint64_t id);
int raft_peers_rebuild(struct raft *r); /* one for each other replica of the effective configuration */
void raft_peers_release(struct raft *r);
void raft_peers_free_windows(struct raft *r); /* frees the empty windows */

/* ---- the core --------------------------------------------------------------------------------------------------- */

struct raft_reads {
    struct raft_read *slots;
    size_t count, capacity;
    size_t completed; /* completed reads at the front: lent to the last update, dropped at the next step */
    size_t waiting;   /* the reads after those, which wait for `round` */
    uint64_t round;
};

/* A follower's vote and acknowledgement that wait for the disk. A new term cancels them. */
struct raft_pending_replies {
    uint64_t vote_to; /* candidate that awaits the granted vote, or 0 */
    uint32_t vote_node;
    uint64_t ack_to; /* leader that awaits an acknowledgement, or 0 */
    uint32_t ack_node;
    uint64_t ack_need; /* it is pending until this index has been acknowledged */
    uint64_t ack_sent; /* highest index acknowledged in this term */
    uint64_t ack_context;
};

struct raft {
    uint64_t self;
    struct raft_timing timing;
    const struct raft_nodes *nodes;
    bool stays_joint;
    uint8_t missing;      /* of enum raft_missing */
    bool is_slow;         /* from the current event */
    uint32_t sync_ms;     /* likewise */
    uint64_t leave_index; /* of the joint configuration that may be left */
    uint64_t tombstoned;  /* id of a tombstoned replica, or 0 */
    enum raft_role role;
    uint32_t leader_node;
    uint64_t leader;
    struct raft_hard hard;
    uint64_t now_ms;
    uint64_t random;

    struct raft_log log;
    struct raft_durable durable;
    struct raft_chain chain;
    uint64_t commit;
    uint64_t applied;
    uint64_t install_index; /* index of a snapshot whose install is not durable yet, or 0 */
    uint64_t install_seq;
    uint64_t restore_index; /* index of a snapshot that is being restored under the existing log, or 0 */

    /* on a follower or candidate */
    bool trust;              /* the leader's node has stayed reachable since its last message */
    bool transferring;       /* CANDIDATE: the leader requested this election */
    uint32_t early_retry_ms; /* shortened delay until the next pre-vote; 0: the usual timeout */
    uint64_t election_ms;    /* when to campaign */
    uint64_t voted_ms;       /* when the term or the vote last changed; 0: not since the start */
    /*
     * Time of the leader's last message, or of the restart. No vote or pre-vote is granted for a while after it. 0: the
     * leader has stepped down.
     */
    uint64_t contact_ms;
    uint32_t granted;     /* votes or pre-votes, one bit for each row of the effective configuration */
    bool votes_requested; /* CANDIDATE: its own vote is durable, and the requests are sent */
    uint64_t verified;    /* the log matches that of this term's leader up to here */
    struct raft_pending_replies pending_replies;

    /* on a leader */
    struct raft_peer *peers;
    size_t peer_count;
    uint64_t heartbeat_due_ms; /* UINT64_MAX: the group is quiesced */
    uint64_t round;            /* heartbeat round, for confirming reads and detecting loss */
    uint64_t lease_round;      /* replies to this round renew the lease; 0: none is pending */
    uint64_t lease_round_ms;   /* when that round began */
    uint64_t lease_ms;         /* when the lease expires */
    bool lease_void;           /* no lease for the rest of this term, after RAFT_TIMEOUT_NOW */
    bool transfer_sent;
    uint64_t transfer_to; /* target of a leadership transfer, or 0 */
    uint64_t transfer_ms; /* the transfer's deadline */
    uint64_t pending_bytes;
    struct raft_reads reads;

    /* changes made by the current step */
    struct {
        bool hard;
        bool install;
        bool restore;
        bool config;
        uint64_t append_from; /* 0: none */
        enum raft_role role_before;
    } change;
};

/* step.c */
void raft_set_role(struct raft *r, enum raft_role role);
/* Adds a message to the update, with the addresses and the current term filled in. */
struct raft_message *raft_send(struct raft *r, struct raft_update *out, enum raft_message_kind kind, uint64_t to,
                               uint32_t node);
uint32_t raft_node_of(const struct raft *r, uint64_t id, uint32_t fallback);
int raft_append(struct raft *r, struct raft_entry *entry, const struct raft_config *config); /* takes the reference */
int raft_append_own(struct raft *r, enum raft_entry_kind kind, const void *data, size_t size);
int raft_append_config(struct raft *r, const struct raft_config *config);
void raft_set_commit(struct raft *r, uint64_t commit);

/* election.c */
void raft_become_follower(struct raft *r, uint64_t term, uint64_t leader, uint32_t leader_node);
void raft_draw_timeout(struct raft *r);
bool raft_may_campaign(const struct raft *r);
int raft_campaign(struct raft *r, struct raft_update *out);
void raft_wake_soon(struct raft *r); /* the leader is lost: schedules a campaign in order of rank */
bool raft_follower_trusts(const struct raft *r);
int raft_election_persisted(struct raft *r, struct raft_update *out);
int raft_on_prevote(struct raft *r, const struct raft_message *message, struct raft_update *out);
int raft_on_prevote_reply(struct raft *r, const struct raft_message *message);
int raft_on_vote(struct raft *r, const struct raft_message *message, struct raft_update *out);
int raft_on_vote_reply(struct raft *r, const struct raft_message *message);
int raft_on_timeout_now(struct raft *r, const struct raft_message *message);

/* follower.c */
int raft_on_append(struct raft *r, const struct raft_message *message, struct raft_update *out);
int raft_on_heartbeat(struct raft *r, const struct raft_message *message, struct raft_update *out);
int raft_on_snapshot(struct raft *r, const struct raft_event *event);
int raft_on_missing(struct raft *r, enum raft_missing missing, uint64_t index, struct raft_update *out);
enum raft_missing raft_missing_reported(const struct raft *r); /* the missing state to report to the leader */
void raft_send_durable_replies(struct raft *r, struct raft_update *out);

/* replication.c */
int raft_on_append_reply(struct raft *r, const struct raft_message *message);
int raft_on_heartbeat_reply(struct raft *r, const struct raft_message *message);
void raft_on_snapshot_sent(struct raft *r, uint64_t replica, uint64_t index, bool ok);
void raft_on_unreachable(struct raft *r, uint32_t node);
int raft_on_node(struct raft *r, const struct raft_event *event, struct raft_update *out);
int raft_on_transfer(struct raft *r, uint64_t to);
int raft_on_resign(struct raft *r, uint64_t to, struct raft_update *out);
int raft_leader_tick(struct raft *r, struct raft_update *out);
bool raft_leader_settled(const struct raft *r); /* see RAFT_EV_CONFIG in raft.h */
void raft_leader_rest(struct raft *r);          /* stops the heartbeat timer if the group is idle, or restarts it */
bool raft_peer_active(const struct raft *r, const struct raft_peer *peer);
int raft_leader_settle(struct raft *r); /* commits, leaves a joint configuration, advances reads */
void raft_leader_send(struct raft *r, struct raft_update *out);
bool raft_leader_must_resign(const struct raft *r);
void raft_leader_resign(struct raft *r, struct raft_update *out);
bool raft_own_term_committed(const struct raft *r);
uint64_t raft_ms_since(const struct raft *r, uint64_t then_ms);

/* reads.c */
int raft_reads_add(struct raft *r, uint64_t handle, bool by_quorum);
void raft_round_begin(struct raft *r);
void raft_reads_settle(struct raft *r);
void raft_reads_fail(struct raft *r); /* on loss of leadership */
void raft_reads_drop_responded(struct raft *r);
void raft_reads_release(struct raft_reads *reads);

#endif
