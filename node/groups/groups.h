/* All the groups of this node: the replicas it holds, their logs on disk, applying, reading, snapshots, and the
 * reconciliation that moves each group's configuration toward the placement. Group 0 is the root; the group of arc a
 * is a + 1. */
#ifndef SHOAL_GROUPS_H
#define SHOAL_GROUPS_H

#include "dht/placement.h"
#include "node/base/blob.h"
#include "node/base/damage.h"
#include "node/base/disk_state.h"
#include "node/base/metrics.h"
#include "node/base/pace.h"
#include "node/machine/machine.h"
#include "node/peers/peers.h"
#include "node/port/disk.h"

#define GROUPS_ROOT 0
#define GROUPS_CALLS_MAX 65536 /* own proposals and queries under way */

struct groups;

struct groups_tuning {
    struct raft_timing timing; /* of a group that has something to do */
    uint32_t compact_entries;  /* log length that starts compaction */
    uint32_t compact_bytes;    /* less where many groups share a small logs_bytes_max */
    uint32_t log_bytes_max;    /* a follower further behind than this gets a snapshot */
    uint32_t logs_bytes_max; /* what the logs of all groups may have beyond compact_bytes each: above it followers that
                              * are behind get snapshots, too */
    uint32_t moves_max;      /* groups this node may be growing or moving at once */
    uint32_t snapshots_max;  /* sent at once; fewer than DISK_VIEWS_MAX */
    uint32_t piece_bytes;    /* of a snapshot, about; at most MACHINE_PIECE_MAX */
    uint32_t apply_max;      /* entries applied by one operation of the disk */
    uint64_t compare_ms;     /* within this time the replicas of every group that is led here are compared; 0: never */
};

struct groups_hooks {
    /* What a batch of applied entries means for the files. Of entries that may have been applied before a crash, that
     * they drop a chunk is not told: later ones may need it. */
    void (*applied)(void *ctx, uint32_t group, const struct machine_effect *effects, size_t count);
    /* This node's replica of the group was created or its state replaced by a snapshot (audit its chunks), */
    void (*installed)(void *ctx, uint32_t group, uint64_t index);
    /* or removed with its state. */
    void (*removed)(void *ctx, uint32_t group);
    /* From inside a step of the replica: nothing may be asked here that leads to another. */
    void (*leader)(void *ctx, uint32_t group, bool leading);
    /* The group, which is led here, cannot shrink until its chunks are decoded. Called like `leader`; may be NULL. */
    void (*must_decode)(void *ctx, uint32_t group);
    /* Does the replica lack no chunk that was referenced at `index`? */
    bool (*complete)(void *ctx, uint32_t group, uint64_t index);
    /* Does the replica lack chunks that somebody has, or may have been promised? GROUPS_ROOT: does any? */
    bool (*lacking)(void *ctx, uint32_t group);
    /* Leases are renewed with whoever leads their group. ERR_BUSY: not yet, so it is asked again. */
    int (*renewed)(void *ctx, uint32_t group, struct space_bytes leases);
    /* Root state changed here: re-read by groups_query_local(QUERY_ROOT). */
    void (*root_changed)(void *ctx);
    void (*failed)(void *ctx, int status, const char *what);
    /* The others say that this replica votes, and this node knows nothing of it: it is buried. */
    void (*retired)(void *ctx, uint32_t group, uint64_t replica);
    void *ctx;
};

struct groups_params {
    struct clock *clock;
    struct random *random;
    struct timers *timers;
    struct disk *disk;
    struct peers *peers;
    struct log *log;
    struct damage *damage; /* what is found and mended is counted there */
    struct metrics *metrics;
    struct groups_tuning tuning;
    struct groups_hooks hooks;
};

int groups_new(const struct groups_params *params, struct groups **ret_groups);
void groups_free(struct groups *g);

/* Write the first replica of every group of a new swarm, inside the transactions of the caller's operations: its state
 * into DISK_META; when that is durable, its terms and configurations into DISK_LOG. */
int groups_create_state(struct txn *t, unsigned bits, uint32_t self);
int groups_create_logs(struct txn *t, unsigned bits, uint32_t self);
/* Loads every replica from disk and begins; `started` is called once. */
void groups_start(struct groups *g, unsigned bits, uint32_t self, void (*started)(void *ctx, int status), void *ctx);
void groups_stop(struct groups *g);
/* Before groups_start: all others are lost for good, and this node goes on without them. Every replica here that had
 * others beside it is its group from then on; the root group carries out the command, a COMMAND_ROOT_RESCUE. All of
 * that is in the log writer's queue when `started` is called. */
void groups_begin_alone(struct groups *g, const struct command *rescue);
/* How many of this node's transactions have promised something to others, in all its lives, as its journal says. */
int groups_promises(struct txn *t, uint64_t *ret_count);
/* Once started: terms, votes or entries that the journal held are not what was written, so promises may be lost. */
bool groups_forgot(const struct groups *g);
/* Others heard of more than there are here: the count goes on from there, in memory and, by put, in the journal. Else
 * they would miss the same promises at every later start. */
void groups_promised(struct groups *g, uint64_t count);
int groups_promises_put(struct txn *t, uint64_t count);
/* Before groups_start: this directory is a copy, and what it was copied from may run, too (silence.c). */
void groups_begin_copy(struct groups *g);
/* An operator has vouched that the original will never run again. */
void groups_end_copy(struct groups *g);
/* Some peer has noted this node's life (peers_noted), or none has any more. */
void groups_noted(struct groups *g);
/* Nothing is served, said or heard by any replica until it is lifted: this node has forgotten promises, or another runs
 * with its identity. */
void groups_silence(struct groups *g, bool silenced);
/* Every replica whose group has other voters is removed, its id buried and its state wiped: others have what was
 * committed, and make it anew here under another id. Returns how many; *ret_kept: how many were not, because nobody
 * else has what they hold. The tombstones are in the log writer's queue when it returns. */
uint32_t groups_retire(struct groups *g, uint32_t *ret_kept);
/* Whether the others do without these replicas. `epoch`: of the newest member table that was known here; `waited`:
 * everybody who is there has been heard by now; `gone`: whoever is not need not be waited for. */
bool groups_dispensable(const struct groups *g, uint64_t epoch, bool waited, bool gone);
/* Some peer has noted another life of this node: those replicas are silent again that need it. */
void groups_doubted(struct groups *g);
/* How many replicas must not speak yet, how many there are, and how many vote alone. */
uint32_t groups_silent(const struct groups *g, uint32_t *ret_all, uint32_t *ret_alone);
/* How many arcs have no quorum without a replica here that must not speak yet. An idle leader does not notice that. */
uint32_t groups_blocked(const struct groups *g);
/* The goal changed. Both stay the caller's and are valid until the next call. */
void groups_set_placement(struct groups *g, const struct members *m, const struct placement *p);

/* Peers' messages. */
void groups_raft(struct groups *g, uint32_t from, const uint8_t *frame, size_t size);
void groups_routes(struct groups *g, uint32_t from, const uint8_t *frame, size_t size);
void groups_request(struct groups *g, struct peers_call *call, enum peer_op op, const uint8_t *body, size_t size);
void groups_led(struct groups *g, uint32_t from, const uint8_t *frame, size_t size);
void groups_lacks(struct groups *g, uint32_t from, const uint8_t *frame, size_t size);
void groups_peer_opened(struct groups *g, uint32_t node);
void groups_peer_lost(struct groups *g, uint32_t node);
void groups_peer_alive(struct groups *g, uint32_t node);
void groups_peer_suspected(struct groups *g, uint32_t node, uint64_t heard_ms);
/* Tells the peers whom this node has to hear, if that may have changed. */
void groups_tell_needs(struct groups *g);
/* Something was given to the disk of the logs, or of the state, and nothing comes back: this node must not be taken for
 * alive. Raft messages are not sent meanwhile. */
bool groups_disk_stuck(const struct groups *g);
enum disk_state groups_disk_state(const struct groups *g);
/* This node will not take many more chunks, or several others say that they take none. */
bool groups_room_scarce(const struct groups *g);

/* status: 0 (answered: the machine's own status is inside result), ERR_UNAVAILABLE at the deadline, ERR_BUSY,
 * ERR_NO_SPACE (a command that adds something, and the leader's disk is full). config:
 * in force where the command was applied; NULL for queries. Exactly once, never from inside the call, not after
 * groups_free. */
typedef void groups_cb(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size);
/* What became of a command. status: 0, or why there is no answer, or why it was refused. Only a refusal is also in
 * result->status; without an answer, result is all zeros. config: as above. */
typedef void groups_command_cb(void *ctx, int status, const struct raft_config *config,
                               const struct command_result *result);
/* Replicates a command through the leader of the group, wherever it is, trying again until the deadline: it must be
 * idempotent or carry (client, seq). What it points to is copied. */
void groups_command(struct groups *g, uint32_t group, const struct command *c, uint64_t timeout_ms,
                    groups_command_cb *cb, void *ctx);
/* The same for whatever bytes, and the bytes of the answer. */
void groups_propose(struct groups *g, uint32_t group, const struct buf *command, uint64_t timeout_ms, groups_cb *cb,
                    void *ctx);
/* Linearizable: answered by the leader after a read index round. */
void groups_query(struct groups *g, uint32_t group, const struct query *query, uint64_t timeout_ms, groups_cb *cb,
                  void *ctx);
/* From this node's own tables as they stand (everything already given to hooks.applied, durable or not); an arc that is
 * not served here is empty. */
void groups_query_local(struct groups *g, uint32_t group, const struct query *query, groups_cb *cb, void *ctx);

/* For exactly-once commands: fills client, seq, ack_below of c. finish when its answer came or it was given up. */
void groups_sequence(struct groups *g, struct command *c);
void groups_sequence_done(struct groups *g, uint64_t seq);

/* What time it is in a group that is led here, as its next command will be stamped. */
uint64_t groups_stamp_ms(const struct groups *g, uint32_t group);
/* Whether the group's last command came here since this node's start: else nobody here knows how long ago that was. */
bool groups_is_timed(const struct groups *g, uint32_t group);

/* How long ago the replica here last heard from its leader's node; if it leads or knows no leader, from a majority.
 * UINT64_MAX: not since this node's start. */
uint64_t groups_contact_age_ms(const struct groups *g, uint32_t group);

/* Whether the swarm's active protocol version includes the feature. Once true, it stays true. */
bool groups_has_feature(const struct groups *g, enum feature feature);

uint32_t groups_of(const struct groups *g, uint64_t position); /* the group that serves a position */
uint32_t groups_count(const struct groups *g);
unsigned groups_bits(const struct groups *g);
uint32_t groups_self(const struct groups *g); /* this node's number */
const struct route *groups_route(const struct groups *g, uint32_t group);
uint32_t groups_known_leader(const struct groups *g, uint32_t group); /* its node; 0: none is known here */
/* Where the placement wants the group: for who has not heard of its configuration. *ret_nodes lies in the placement. */
unsigned groups_placed(const struct groups *g, uint32_t group, const uint32_t **ret_nodes);
void groups_arc(const struct groups *g, uint32_t group, struct machine_arc *out);

struct groups_info {
    bool here, leading;
    uint64_t replica, term, applied, commit;
    uint64_t saved; /* applied, and durably so */
    bool
        recovered; /* has applied everything that was in its log at the start: what it applied before a crash, it has */
    enum raft_lack lack;       /* of the state: it is to be rebuilt from another node's */
    struct raft_config config; /* effective; count 0 when not here */
    struct raft_config committed;
};
/* A row of the group's state was read, by somebody else than the groups, and is not what was written. */
void groups_damaged(struct groups *g, uint32_t group, const char *when);
void groups_info(const struct groups *g, uint32_t group, struct groups_info *out);
/* A cheaper look, for who asks after every event. */
struct groups_glance {
    const struct raft *raft; /* borrowed until the next event; NULL: no replica is here, and the rest is 0 */
    uint64_t replica;
    uint64_t steps;    /* taken since the node's start */
    uint64_t led_term; /* the highest term in which it led since then */
};
void groups_glance(const struct groups *g, uint32_t group, struct groups_glance *out);
uint64_t groups_steps(const struct groups *g); /* of all replicas, also of those that are gone */
/* Over the arcs led here. One is healthy when every node that should keep it does, lacks none of its chunks, and could
 * keep more. */
void groups_health(struct groups *g, uint32_t *ret_led, uint32_t *ret_healthy, uint32_t *ret_under);
/* What is led here and names a member; out->led lies in space. */
void groups_census(const struct groups *g, uint32_t node, struct buf *space, struct census *out);
struct arc_view;
struct groups_node {
    bool readable;     /* given: it is heard, and what its disk holds can be read */
    uint32_t replicas; /* groups that it serves */
};
/* As far as is known here: counts the replicas of nodes[n], which has `size` members, and in copies[k] the arcs that
 * are whole on k readable nodes, or on more if k is `most`. Arcs of which nothing is known are left out. */
void groups_count_copies(const struct groups *g, struct groups_node *nodes, uint32_t size, uint32_t *copies,
                         uint32_t most);
/* The same for one arc, which is the group with the next higher number. */
void groups_view_arc(const struct groups *g, uint32_t arc, const struct groups_node *nodes, uint32_t size,
                     struct arc_view *out);
/* How many arcs are led here. */
uint32_t groups_leading(const struct groups *g);
/* This node is about to end: what it leads goes to others. Returns how many groups somebody else could lead and does
 * not yet; to be called until that is 0. */
uint32_t groups_hand_over(struct groups *g);
/* The budget of this node's repairs; it is the groups'. */
struct pace *groups_pace(struct groups *g);
/* The gauges of the metrics that are the groups', and what is counted here anyway. */
void groups_measure(struct groups *g);
/* Raft messages sent since the start: groups with nothing to do send none. */
uint64_t groups_messages(const struct groups *g);
/* Groups of which the replicas were compared, led here, since the start. */
uint64_t groups_compared(const struct groups *g);
void groups_invariant(const struct groups *g);

#endif
