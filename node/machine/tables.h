/* The tables that hold an arc's state. Snapshots, digests, rescues and the scrub all read this list. */
#ifndef SHOAL_MACHINE_TABLES_H
#define SHOAL_MACHINE_TABLES_H

/* X(id in node/store/txn.h, name in messages). New tables go at the end: digests and the stored position of a scrub
 * depend on the order. */
#define ARC_TABLES(X)       \
    X(NAMES, "names")       \
    X(REFS, "refs")         \
    X(OUTBOX, "outbox")     \
    X(ABORTED, "aborted")   \
    X(CLIENTS, "clients")   \
    X(OLD_VERSIONS, "past") \
    X(BUCKETS, "buckets")   \
    X(SPACES, "spaces")     \
    X(LEASES, "leases")     \
    X(FENCES, "fences")     \
    X(TXNS, "txns")         \
    X(FS_IN_HARD, "fs")

#endif
