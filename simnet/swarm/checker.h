/*
 * The Raft invariant checker. After each event that steps a replica, it compares the replica with all earlier
 * observations of its group (ledger.h) and with the disks. It thus reports a violation when it happens, and not its
 * later symptoms. It checks that:
 * - A term has one leader, whose votes are on a quorum's disks, and which has all entries committed in earlier terms.
 * - A leader commits by counting only entries of its own term that are durable on a quorum.
 * - Logs match, and committed entries never change, even across restarts.
 * - Configurations form one chain, in which no planned or automatic step weakens the group (steps.h).
 * - Terms never decrease, and votes never change.
 * - A tombstoned replica id never runs again.
 * - Replicas with the same applied index have identical state.
 */
#ifndef SHOAL_CHECKER_H
#define SHOAL_CHECKER_H

#include "node/groups/storage/journal.h"
#include "simnet/judges/ledger.h"
#include "simnet/swarm/swarm.h"

#define CHECKER_DIGESTS 8 /* State digests remembered per group. */

struct checker_view { /* The last observation of one replica since its node's start. */
    uint64_t replica; /* 0 if not seen yet. */
    uint64_t steps, led_term;
    uint64_t led_config; /* The index of its configuration when it was last seen as a leader. */
    uint64_t base, commit;
    uint64_t last, last_term; /* The last log entry checked. */
    struct raft_hard hard;
    bool leading;
};

#define CHECKER_ENTRIES 256

struct checker_log { /* The end of one replica's log on its disk. */
    uint64_t replica;
    struct {
        uint64_t index, term;
    } entries[CHECKER_ENTRIES]; /* Indexed by log index modulo CHECKER_ENTRIES; index 0 is empty. */
};

/* Whether a fault has corrupted a host's state of a group. */
enum checker_state {
    CHECKER_GOOD,
    CHECKER_CORRUPT, /* A row fails its checksum. Cleared once the whole state is readable again. */
    CHECKER_FORGED   /* A row is wrong but has a valid checksum. Cleared once the state equals another's. */
};

#define CHECKER_REPEATS 8 /* Samples of an unchanged replica from one digest to the next. */

struct checker_sampled { /* The last digest of one replica's state. */
    uint64_t index;
    uint32_t boots, repeats;
};

struct checker_host {
    uint32_t boots;
    struct journal journal;   /* The read position in its journal. */
    struct checker_log *logs; /* Indexed by group, as are the arrays below. */
    uint64_t steps;
    struct checker_view *views;
    struct checker_sampled *sampled;
    uint64_t *dead;      /* Replica ids up to this one have a tombstone on the disk. */
    uint64_t *held;      /* The highest replica id that was on the disk. */
    uint64_t *forgotten; /* Replicas up to this id may have lost writes in a rollback. */
    bool outlived;       /* It has outlived its clone, whose votes it may lack; see checker_outlived_clone. */
    uint8_t *states;     /* Values of enum checker_state. */
};

struct checker_tables { /* Digests of one group's state at recent applied indexes. */
    uint64_t index[CHECKER_DIGESTS];
    struct digest digest[CHECKER_DIGESTS];
    uint32_t next;
};

struct raft_checker {
    struct swarm *swarm;
    uint32_t groups;
    struct ledger *ledgers;        /* Indexed by group. */
    struct checker_tables *tables; /* Indexed by group. */
    struct group_steps *steps;     /* Indexed by group. */
    struct checker_host *hosts;    /* Indexed by host number - 1. */
    uint32_t next_table;           /* The next group for checker_sample. */
    uint64_t lost_us;              /* Time of the last checker_lost, or 0. */
    bool is_suspended;             /* A disaster has forked the logs, so violations are expected. */
    bool skips_steps;              /* The run measures an old release, whose steps may weaken a group. */
    bool allows_heirs;             /* An operator has confirmed a rescue in place. */
    uint32_t revived_host;         /* It runs from a disk that such a rescue has given up, so its logs may differ. */
    /* Optional. Called when a committed configuration promotes a learner. */
    void (*promoted)(void *ctx, uint32_t group, uint32_t node);
    void (*configured)(void *ctx, uint32_t group); /* Optional. Called for each committed configuration. */
    void *ctx;
};

void checker_init(struct raft_checker *w, struct swarm *swarm, unsigned bits);
void checker_release(struct raft_checker *w);
/* Reports that a host has started, so it knows only the data on its disks. */
void checker_started(struct raft_checker *w, uint32_t host);
/* A fault has destroyed data on a disk, or has doomed a replica. The next three functions include this. */
void checker_lost(struct raft_checker *w);
/* Reports that a host's disks were wiped, with all of its votes and acknowledgements. */
void checker_wiped(struct raft_checker *w, uint32_t host);
/* Reports that a fault has rolled back a host's disks, so its replicas may lack votes and acknowledgements. */
void checker_restored(struct raft_checker *w, uint32_t host);
/*
 * Reports that a host's clone has exited, and the votes and acknowledgements that it gave under their shared identity
 * are lost. The peers may detect this, and the host then retires its replicas.
 */
void checker_outlived_clone(struct raft_checker *w, uint32_t host);
/* Reports that a host is rescued as the only member of every group. */
void checker_rescued(struct raft_checker *w);
/* Reports that a fault or a repair changes states without a log entry, so earlier digests no longer apply. */
void checker_forget_states(struct raft_checker *w);
/* Forgets the entries and terms that the host has missed. Call it before the rescue, while the host is down. */
void checker_discard_missed(struct raft_checker *w, uint32_t host);
/* Returns whether a fault may have destroyed votes or acknowledgements of this replica. */
bool checker_lost_writes(struct raft_checker *w, uint32_t host, uint32_t group, uint64_t replica);
/* Checks the host's replicas. Call it after every event of a running host. A violation calls swarm_fail. */
void checker_check_host(struct raft_checker *w, uint32_t host);
/* Compares the replicas' state of one group, in rotation. Call it periodically. */
void checker_sample(struct raft_checker *w);
/* Reports that a fault is about to corrupt a row of a host's state of a group. */
void checker_note_corruption(struct raft_checker *w, uint32_t host, uint32_t group, enum checker_state how);
/* Returns whether the host has a complete state of the group that no fault has corrupted. */
bool checker_state_good(struct raft_checker *w, uint32_t host, uint32_t group);
/* Returns whether the host's disk has all committed entries of the group. */
bool checker_has_committed(struct raft_checker *w, uint32_t host, uint32_t group);
/* Returns the group's newest committed configuration, or NULL if there is none yet. */
const struct raft_config *checker_config(const struct raft_checker *w, uint32_t group);

#endif
