/* The health of a node's disk, as reported to other nodes and in status responses. */
#ifndef SHOAL_DISK_STATE_H
#define SHOAL_DISK_STATE_H

/*
 * X(id, name, meaning). The order is part of the protocol, so add new states at the end. If several states apply, the
 * last one is reported.
 */
#define DISK_STATES(X)                                               \
    X(WORKS, "works", "reads and writes complete")                   \
    X(FULL, "full", "it accepts no more chunks")                     \
    X(HUNG, "hung", "a store has completed no I/O for DISK_HUNG_MS") \
    X(LOST, "lost", "files were deleted or replaced while the node has them open")

enum disk_state {
#define DISK_STATE_ENUM(id, name, meaning) DISK_##id,
    DISK_STATES(DISK_STATE_ENUM)
#undef DISK_STATE_ENUM
        DISK_STATES_COUNT
};

const char *disk_state_name(enum disk_state state);

/*
 * The log entries that a disk has no space for (I21). Each level includes those before it, and node/store/disk_budget.h
 * has their thresholds. The numbers are part of the protocol.
 */
enum disk_level {
    DISK_LEVEL_NORMAL,
    DISK_LEVEL_NO_DATA,        /* the node does not count toward the quorum that new data needs */
    DISK_LEVEL_NO_REPLICATION, /* it also refuses the data that a quorum of other nodes has accepted */
    DISK_LEVEL_ONLY_PURGES,    /* it also refuses removals that may keep an old version */
    DISK_LEVEL_NO_ENTRIES
};

/* A node warns when less than this part of its capacity is usable. */
#define DISK_WARNING_PARTS 10

#endif
