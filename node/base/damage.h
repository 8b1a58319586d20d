/* Damage that this node has found in what it keeps, and what of it has been mended: counted since the start, and an
 * event each. Every part of the node adds to the same counts. */
#ifndef SHOAL_DAMAGE_H
#define SHOAL_DAMAGE_H

#include <stdint.h>

#include "node/base/log.h"

/* X(id, name, what is counted). New ones at the end: their order is that of the wire. */
#define DAMAGE_KINDS(X)                                                                    \
    X(STATE, "state", "replicas with a corrupt row")                                       \
    X(CHUNK, "chunks", "chunks that failed their digest check or were unreadable")         \
    X(JOURNAL, "journal", "corrupt journal records")                                       \
    X(REPLICA, "replicas", "replicas that differed from the others at the same log index") \
    X(LOCAL, "local", "corrupt rows of the node's local state")

enum damage_kind {
#define DAMAGE_KIND_ENUM(id, name, counted) DAMAGE_##id,
    DAMAGE_KINDS(DAMAGE_KIND_ENUM)
#undef DAMAGE_KIND_ENUM
        DAMAGE_KINDS_COUNT
};

struct damage_count {
    uint64_t found, mended;
};

struct damage {
    struct damage_count counts[DAMAGE_KINDS_COUNT];
    struct log *log;
};

void damage_init(struct damage *d, struct log *log);
/* The event names what is damaged, and what becomes of it. */
void damage_found(struct damage *d, enum damage_kind kind, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* What was found before is whole again. */
void damage_mended(struct damage *d, enum damage_kind kind, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Over all kinds. */
struct damage_count damage_total(const struct damage *d);
const char *damage_name(enum damage_kind kind);

#endif
