/* The pending operations of the local disk, and the measured speed of all nodes' disks. */
#ifndef SHOAL_DISK_SPEED_INTERNAL_H
#define SHOAL_DISK_SPEED_INTERNAL_H

#include <stdbool.h>
#include <stdint.h>

#define DISK_FAST_WRITES 16 /* After so many short writes in a row, the watchdog gives a disk no more time. */

struct groups;
struct replica;

/* Each kind of disk operation has its own queue, and is watched separately (disk_watchdog.c). */
enum watch_kind {
    WATCH_LOG,   /* Log batches. */
    WATCH_STATE, /* Work for the state's writer: applies, and reads of uncommitted state. */
    WATCH_READS, /* Reads of committed state. */
    WATCHES
};
struct watch {
    uint32_t under_way;
    uint64_t ms; /* Time of the last completion, or at which the queue became non-empty. */
};

struct disk_record {
    uint64_t position; /* Of the log, when its watch last began or restarted. */
    struct sync_sample {
        uint64_t took_ms, ended_ms;
    } last_long, usual;
    uint64_t latest_ms[4]; /* The times of the last writes, the newest first. */
    uint64_t short_writes; /* Since the last long one. */
    uint64_t probe_ms;     /* When an idle log is measured again; 0 for never. */

    uint64_t reviewed_ms;
    uint64_t owed_ms; /* The time for which the disk has lately hung, less that for which it has worked. */
    bool hangs, keeps_hanging;

    struct state_lag {
        uint32_t group, seconds;
        uint64_t index; /* A committed entry of the group, which has waited that long. */
    } lag;
};

void watch_begin(struct groups *g, enum watch_kind kind);
/* Returns the longest disk_partly_stalled_ms() of any environment (disk_watchdog.c). */
uint64_t watch_longest_stall_ms(const struct groups *g);
/* Call it when a write to the log has completed, before its watch is restarted. */
void disk_speed_note_write(struct groups *g);
/* Call it after that write's results are handled. It probes an idle log that may have recovered, without a pause. */
void disk_speed_confirm_recovery(struct groups *g);
/* Returns the current sync time of the group's fastest reachable majority, or 0 if that is fast. */
uint32_t disk_speed_of_quorum(const struct groups *g, uint32_t group);
/* Returns whether the node's disk is too slow to lead, beside that of another voter (balance.c). */
bool balance_is_slow(const struct replica *r, uint32_t node);

#endif
