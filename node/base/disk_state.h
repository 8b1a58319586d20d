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

/* A node warns when less than this part of its capacity is usable. */
#define DISK_WARNING_PARTS 10

#endif
