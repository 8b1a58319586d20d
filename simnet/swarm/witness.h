/*
 * The Raft invariant checker. After each event that steps a replica, it compares the replica with all earlier
 * observations of its group (ledger.h) and with the disks. It thus reports a violation when it happens, and not its
 * later symptoms. It checks that:
 * - A term has one leader, whose votes are on a quorum's disks, and which has all entries committed in earlier terms.
 * - A leader commits by counting only entries of its own term that are durable on a quorum.
 * - Logs match, and committed entries never change, even across restarts.
 * - Configurations form one chain.
 * - Terms never decrease, and votes never change.
 * - A tombstoned replica id never runs again.
 * - Replicas with the same applied index have identical state.
 */
#ifndef SHOAL_WITNESS_H
#define SHOAL_WITNESS_H

#include "node/groups/journal.h"
#include "simnet/judges/ledger.h"
#include "simnet/swarm/swarm.h"

#define WITNESS_DIGESTS 8 /* State digests remembered per group. */

struct witness_view { /* The last observation of one replica since its node's start. */
    uint64_t replica; /* 0 if not seen yet. */
    uint64_t steps, led_term;
    uint64_t base, commit;
    uint64_t last, last_term; /* The last log entry checked. */
    struct raft_hard hard;
    bool leading;
};

#define WITNESS_ENTRIES 256

struct witness_log { /* The end of one replica's log on its disk. */
    uint64_t replica;
    struct {
        uint64_t index, term;
    } entries[WITNESS_ENTRIES]; /* Indexed by log index modulo WITNESS_ENTRIES; index 0 is empty. */
};

/* Whether a fault has corrupted a host's state of a group. */
enum witness_state {
    WITNESS_GOOD,
    WITNESS_ROTTEN, /* A row fails its checksum. Cleared once the whole state is readable again. */
    WITNESS_FORGED  /* A row is wrong but has a valid checksum. Cleared once the state equals another's. */
};

struct witness_host {
    uint32_t boots;
    struct journal journal;   /* The read position in its journal. */
    struct witness_log *logs; /* Indexed by group, as are the arrays below. */
    uint64_t steps;
    struct witness_view *views;
    uint64_t *dead;      /* Replica ids up to this one have a tombstone on the disk. */
    uint64_t *held;      /* The highest replica id that was on the disk. */
    uint64_t *forgotten; /* Replicas up to this id may have lost writes in a rollback. */
    bool outlived;       /* It has outlived its clone, whose votes it may lack; see witness_outlived. */
    uint8_t *states;     /* Values of enum witness_state. */
};

struct witness_tables { /* Digests of one group's state at recent applied indexes. */
    uint64_t index[WITNESS_DIGESTS];
    struct digest digest[WITNESS_DIGESTS];
    uint32_t next;
};

struct witness {
    struct swarm *swarm;
    uint32_t groups;
    struct ledger *ledgers;        /* Indexed by group. */
    struct witness_tables *tables; /* Indexed by group. */
    struct witness_host *hosts;    /* Indexed by host number - 1. */
    uint32_t next_table;           /* The next group for witness_sample. */
    uint64_t lost_us;              /* Time of the last witness_lost, or 0. */
    /* Optional. Called when a committed configuration promotes a learner. */
    void (*promoted)(void *ctx, uint32_t group, uint32_t node);
    void (*configured)(void *ctx, uint32_t group); /* Optional. Called for each committed configuration. */
    void *ctx;
};

void witness_init(struct witness *w, struct swarm *swarm, unsigned bits);
void witness_release(struct witness *w);
/* Reports that a host has started, so it knows only the data on its disks. */
void witness_started(struct witness *w, uint32_t host);
/* A fault has destroyed data on a disk, or has doomed a replica. The next three functions include this. */
void witness_lost(struct witness *w);
/* Reports that a host's disks were wiped, with all of its votes and acknowledgements. */
void witness_wiped(struct witness *w, uint32_t host);
/* Reports that a fault has rolled back a host's disks, so its replicas may lack votes and acknowledgements. */
void witness_restored(struct witness *w, uint32_t host);
/*
 * Reports that a host's clone has exited, and the votes and acknowledgements that it gave under their shared identity
 * are lost. The peers may detect this, and the host then retires its replicas.
 */
void witness_outlived(struct witness *w, uint32_t host);
/* Reports that a host is rescued as the only member of every group. */
void witness_rescued(struct witness *w);
/* Forgets the entries and terms that the host has missed. Call it before the rescue, while the host is down. */
void witness_give_up_missed(struct witness *w, uint32_t host);
/* Returns whether a fault may have destroyed votes or acknowledgements of this replica. */
bool witness_forgot(struct witness *w, uint32_t host, uint32_t group, uint64_t replica);
/* Checks the host's replicas. Call it after every event of a running host. A violation calls swarm_fail. */
void witness_look(struct witness *w, uint32_t host);
/* Compares the replicas' state of one group, in rotation. Call it periodically. */
void witness_sample(struct witness *w);
/* Reports that a fault is about to corrupt a row of a host's state of a group. */
void witness_damaged(struct witness *w, uint32_t host, uint32_t group, enum witness_state how);
/* Returns whether the host has a complete state of the group that no fault has corrupted. */
bool witness_state_good(struct witness *w, uint32_t host, uint32_t group);
/* Returns whether the host's disk has all committed entries of the group. */
bool witness_whole(struct witness *w, uint32_t host, uint32_t group);
/* Returns the group's newest committed configuration, or NULL if there is none yet. */
const struct raft_config *witness_config(const struct witness *w, uint32_t group);

#endif
