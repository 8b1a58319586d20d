/* The disk and the messages of a bare Raft core, in memory. cores.h and the unit tests of node/raft share them. */
#ifndef SHOAL_CORE_IO_H
#define SHOAL_CORE_IO_H

#include "node/raft/raft.h"

#define CORE_LOG_MAX 8192
#define CORE_BATCHES_MAX 2048
#define CORE_NODE(id) ((uint32_t)(100 + (id))) /* The node of a replica. */

struct core_batch { /* Writes submitted to the disk together. */
    uint64_t seq;
    bool hard_changed, install;
    struct raft_hard hard;
    uint64_t append_from, append_to; /* 0 if no entries are appended. */
    struct raft_entry **entries;
    uint64_t base_index, base_term;
    struct raft_config base_config;
};

struct core_disk {
    struct raft_hard hard;
    uint64_t base_index, base_term, applied;
    struct raft_config base_config;
    struct raft_entry **entries; /* Starting at base_index + 1. */
    size_t count;
    struct core_batch *batches; /* Not yet durable, oldest first. */
    size_t batch_count;
};

void core_disk_init(struct core_disk *d, const struct raft_config *config);
void core_disk_release(struct core_disk *d); /* Also accepts a zeroed disk. */
uint64_t core_disk_last(const struct core_disk *d);
/* Queues the writes of an update that has a persist_seq. */
const struct core_batch *core_disk_submit(struct core_disk *d, const struct raft *raft, const struct raft_update *u);
/* Makes the oldest `count` batches durable, at least one. Returns the seq of the last. */
uint64_t core_disk_persist(struct core_disk *d, size_t count);
/* Loses the batches that are not yet durable. */
void core_disk_crash(struct core_disk *d);
/* Drops the entries up to the base of the core's log. */
void core_disk_compact(struct core_disk *d, const struct raft *raft);
/* Returns `start` with the durable state filled in. */
struct raft_start core_disk_load(const struct core_disk *d, struct raft_start start);

/* Returns a message as it arrives, with copies of its entries. The caller releases it. */
struct raft_message core_message_copy(const struct raft_message *m);
void core_message_release(struct raft_message *m);

#endif
