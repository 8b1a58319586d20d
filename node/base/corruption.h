/*
 * Counts the corruption that this node has found and repaired in its data since it started, and logs each case. All
 * modules of a node share one struct corruption_counts.
 */
#ifndef SHOAL_CORRUPTION_H
#define SHOAL_CORRUPTION_H

#include <stdint.h>

#include "node/base/log.h"

/* X(id, name, description). The order is part of the protocol, so add new kinds at the end. */
#define CORRUPTION_KINDS(X)                                                                \
    X(STATE, "state", "replicas with a corrupt row")                                       \
    X(CHUNK, "chunks", "chunks that failed their digest check or were unreadable")         \
    X(JOURNAL, "journal", "corrupt journal records")                                       \
    X(REPLICA, "replicas", "replicas that differed from the others at the same log index") \
    X(LOCAL, "local", "corrupt rows of the node's local state")

enum corruption_kind {
#define CORRUPTION_KIND_ENUM(id, name, counted) CORRUPTION_##id,
    CORRUPTION_KINDS(CORRUPTION_KIND_ENUM)
#undef CORRUPTION_KIND_ENUM
        CORRUPTION_KINDS_COUNT
};

struct corruption_tally {
    uint64_t found, mended;
};

struct corruption_counts {
    struct corruption_tally counts[CORRUPTION_KINDS_COUNT];
    struct log *log;
};

void corruption_init(struct corruption_counts *d, struct log *log);
/* Counts and logs corruption. The message should name the corrupt object and the consequence. */
void corruption_found(struct corruption_counts *d, enum corruption_kind kind, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Counts and logs the repair of corruption that was reported earlier. */
void corruption_repaired(struct corruption_counts *d, enum corruption_kind kind, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The sum over all kinds. */
struct corruption_tally corruption_total(const struct corruption_counts *d);
const char *corruption_kind_name(enum corruption_kind kind);

#endif
