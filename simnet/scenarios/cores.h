/*
 * A test bed of bare Raft cores for one group, with simulated disks and messages but no nodes. A scenario controls
 * which message arrives and which batch becomes durable. A ledger checks Raft's safety properties after every step.
 *
 * Time advances only in cores_pass, which fires timers, delivers messages, persists batches and applies committed
 * entries. A link can be cut (messages are lost) or held (they wait). A disk can be stuck (batches wait, and a crash
 * loses them).
 */
#ifndef SHOAL_CORES_H
#define SHOAL_CORES_H

#include "simnet/judges/ledger.h"
#include "simnet/scenarios/core_io.h"
#include "simnet/scenarios/script.h"
#include "simnet/world/prng.h"

#define CORES_MAX 7
#define CORES_PACKETS_MAX 1024
#define CORES_READS_MAX 16

struct core {
    uint64_t id;
    struct raft *raft;        /* NULL if down or not yet created. */
    struct raft_nodes *nodes; /* Reachability of the other nodes; NULL without read leases. */
    bool stuck;
    struct core_disk disk;
    /* Outputs of the core. */
    uint64_t commit;
    bool wanted_snapshot[CORES_MAX + 1]; /* Replicas, by id, to which this leader wants to send a snapshot. */
    struct raft_read reads[CORES_READS_MAX];
    size_t read_count;
};

struct cores {
    struct script *script;
    uint64_t now_ms;
    uint64_t favourite; /* If not 0, only this core's timers fire. */
    struct prng prng;
    bool stays_joint;
    struct raft_timing timing;
    struct core *cores;                          /* Indexed by id; 0 is unused. */
    bool cut[CORES_MAX + 1][CORES_MAX + 1];      /* Indexed by sender and receiver. */
    unsigned held[CORES_MAX + 1][CORES_MAX + 1]; /* One bit per message kind. */
    struct raft_message packets[CORES_PACKETS_MAX];
    size_t packet_count;
    struct ledger ledger;
    uint32_t boots;
    struct raft_update update;
};

#define CORES_ALL_KINDS ((1u << RAFT_MESSAGE_KINDS) - 1)

/* Starts replicas 1..voters with empty logs. */
struct cores *cores_new(struct script *s, uint64_t voters);
/*
 * Like cores_new, but leaders serve reads under a lease of `lease_ms`, and the cores track which nodes are reachable.
 * Initially all are.
 */
struct cores *cores_new_leased(struct script *s, uint64_t voters, uint32_t lease_ms);
void cores_free(struct cores *c);
/* Starts another replica with an empty configuration. It waits for a leader's snapshot or entries. */
void cores_create(struct cores *c, uint64_t id);

void cores_crash(struct cores *c, uint64_t id);
void cores_boot(struct cores *c, uint64_t id);
/* Cuts or restores the link in both directions. */
void cores_cut(struct cores *c, uint64_t a, uint64_t b, bool cut);
/* Cuts or restores all links of one core. */
void cores_isolate(struct cores *c, uint64_t id, bool cut);
/* Reports to core `id` whether the node of `other` is reachable. */
void cores_set_reachable(struct cores *c, uint64_t id, uint64_t other, bool alive);
/* Holds back the message kinds in the bit mask `kinds`, and releases all others. */
void cores_hold(struct cores *c, uint64_t from, uint64_t to, unsigned kinds);
/* Counts the messages of one kind in flight, excluding rejections. */
size_t cores_waiting(const struct cores *c, uint64_t from, uint64_t to, enum raft_message_kind kind);
/* Returns the highest index that an append response in flight acknowledges, or 0. */
uint64_t cores_acknowledged(const struct cores *c, uint64_t from, uint64_t to);
/* Drops the messages in flight on one link. */
void cores_lose(struct cores *c, uint64_t from, uint64_t to);

void cores_pass(struct cores *c, uint64_t ms);
/* Makes the oldest batch durable, even if the disk is stuck. Returns false if there is none. */
bool cores_persist_one(struct cores *c, uint64_t id);

/* Runs until this core leads. The others' timers are frozen, so they send no heartbeats and do not campaign. */
void cores_win(struct cores *c, uint64_t id);
/* Like cores_win, but also waits until the core has committed an entry of its term. */
void cores_elect(struct cores *c, uint64_t id);
/* Starts an election. */
void cores_campaign(struct cores *c, uint64_t id);
/* Returns the entry's index, or 0 if the proposal is rejected. */
uint64_t cores_propose(struct cores *c, uint64_t id, const char *text);
/* These return the result of raft_step. */
int cores_change(struct cores *c, uint64_t id, const struct raft_config *config);
int cores_read(struct cores *c, uint64_t id, uint64_t handle);
/* Transfers leadership. Returns the result of raft_step. */
int cores_transfer(struct cores *c, uint64_t id, uint64_t to);
int cores_compact(struct cores *c, uint64_t id, uint64_t index);
/* Gives `to` a snapshot of all that `from` has applied, as sent in `leader_term`. Returns the result of raft_step. */
int cores_snapshot(struct cores *c, uint64_t from, uint64_t to, uint64_t leader_term);
/* Like cores_snapshot, for the state that `from` had at an earlier index. */
int cores_snapshot_at(struct cores *c, uint64_t from, uint64_t to, uint64_t index, uint64_t leader_term);
void cores_snapshot_sent(struct cores *c, uint64_t leader, uint64_t to, uint64_t index, bool ok);

/* Returns zeros if the core is down. */
struct raft_status cores_status(const struct cores *c, uint64_t id);
bool cores_leads(const struct cores *c, uint64_t id);
uint64_t cores_leader(const struct cores *c); /* The one with the highest term, or 0. */
/* Appends a replica to a configuration. */
void cores_row(struct raft_config *config, uint64_t id, unsigned flags);

#endif
