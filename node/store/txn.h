/*
 * A transaction over ordered tables: the only view that state machines have of storage. Keys are ordered by memcmp. The
 * store is either LMDB or in memory, and one conformance suite runs on both.
 *
 * Every row has a checksum over its table, key and value. It is verified whenever the value is read, so a read returns
 * only bytes that were written under that key.
 *
 * Errors:
 *
 *   ERR_NOT_FOUND       no such row
 *   ERR_INVALID         a key of 0 or more than TXN_KEY_MAX bytes, or a value of more than TXN_VALUE_MAX
 *   ERR_DAMAGED         the row is corrupt; it may be overwritten or deleted, and the transaction can still commit
 *   ERR_NO_SPACE        the map or the disk is full
 *   ERR_CORRUPT         the structure that holds the rows is corrupt
 *   ERR_IO, ERR_NOMEM   other failures
 *
 * After any of the last four, a write transaction can only be aborted. Every further call, including the commit,
 * returns the same error.
 *
 * The arguments of txn_put() must not point into the transaction, because the write may move that memory. Copy them
 * first.
 */
#ifndef SHOAL_TXN_H
#define SHOAL_TXN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define TXN_KEY_MAX 511
#define TXN_VALUE_MAX (16u << 20)

/* The tables of all environments. "log:" and "meta:" name the environment. */
#define TXN_TABLES(X)                                                                     \
    X(LOCAL, "local")     /* log: the swarm's id, this node's number, the member table */ \
    X(HARD, "hard")       /* log: per replica: term, vote, identity, log base */          \
    X(LOG, "log")         /* log: the journal; meta: backlogs */                          \
    X(APPLIED, "applied") /* meta: per group: applied index, configuration, stamp */      \
    X(NAMES, "names")                                                                     \
    X(REFS, "refs")                                                                       \
    X(OUTBOX, "outbox")                                                                   \
    X(ABORTED, "aborted")                                                                 \
    X(CLIENTS, "clients")   /* exactly-once results */                                    \
    X(ROOT, "root")         /* members, tickets, settings */                              \
    X(STAGE, "stage")       /* incoming snapshots */                                      \
    X(CHUNKS, "chunks")     /* see chunks.h */                                            \
    X(OLD_VERSIONS, "past") /* meta: old versions of replaced or removed files */         \
    X(BUCKETS, "buckets")                                                                 \
    X(SPACES, "spaces")                                                                   \
    X(LEASES, "leases")                                                                   \
    X(FENCES, "fences")                                                                   \
    X(TXNS, "txns")

enum txn_table {
#define TXN_TABLE_ENUM(id, name) TABLE_##id,
    TXN_TABLES(TXN_TABLE_ENUM)
#undef TXN_TABLE_ENUM
        TABLE_COUNT
};

/* Two kinds of rows in meta have no table of their own, because a new table would change the store's format.
 *
 * The trees of file systems fill the table "hard", which has no other rows in meta.
 *
 * The feeds of buckets share the table "buckets" with the rows of bucket partitions, so a walk of that table must check
 * feed_is_key(). They lie together at the first position of their arc, where one seek shows whether it has a feed. */
#define TABLE_FS_IN_HARD TABLE_HARD
#define TABLE_FEEDS_IN_BUCKETS TABLE_BUCKETS

struct slice {
    const uint8_t *bytes;
    size_t size;
};

struct txn;

/* The checksum follows the value: CRC-64 (ECMA-182, reflected; ISA-L), big-endian. */
#define TXN_SUM_SIZE 8

/*
 * *ret_value points into the transaction, and is valid until its next write or its end. Here and below, a NULL
 * ret_value looks up only the key; the value is neither read from disk nor verified.
 */
int txn_get(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_value);
int txn_put(struct txn *t, enum txn_table table, struct slice key, struct slice value); /* inserts or replaces */
int txn_del(struct txn *t, enum txn_table table, struct slice key); /* ERR_NOT_FOUND; key may come from txn_seek */
/*
 * Finds the first row with a key >= `key`, or the first row of the table if `key` is empty. The results are valid as
 * for txn_get(). To iterate, call txn_next() with the last key returned; writes in between are allowed. ERR_DAMAGED
 * also sets *ret_key, so that the caller can skip the row, but that key may itself be corrupt.
 */
int txn_seek(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_key, struct slice *ret_value);
/* First entry with key > `key`. */
int txn_next(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_key, struct slice *ret_value);
/*
 * From now on, a seek that finds a corrupt row whose key starts with a number (8 bytes, big-endian) above `last`
 * returns ERR_NOT_FOUND. A scan reads one row beyond its range, and must not fail for that row. UINT64_MAX: no bound.
 */
void txn_bound_scans(struct txn *t, uint64_t last);
/* While this is set, corrupt rows count as absent. Only for a reader that knows its result to be incomplete. */
void txn_skip_corrupt(struct txn *t, bool skips);
bool txn_skips_corrupt(const struct txn *t);
/*
 * While this is set, a read of NAMES or OLD_VERSIONS may return only the head of a value that is a CBOR array: it ends
 * with the first byte of the last item. The head is verified, and the rest is not read.
 */
void txn_prefer_heads(struct txn *t, bool prefers);
/* Returns the key of the last corrupt row that a read has found, if it is in `table`, and otherwise an empty slice. The
 * corruption may be in that key, so use it only for messages. */
struct slice txn_corrupt_key(const struct txn *t, enum txn_table table);
/*
 * Deletes at most `max` rows, corrupt or not, with keys from `first` to `last` inclusive or starting with `last`. If
 * *ret_deleted < max, none are left.
 */
int txn_del_range(struct txn *t, enum txn_table table, struct slice first, struct slice last, size_t max,
                  size_t *ret_deleted);

/*
 * The disk space that further writes of this transaction should take at most (I21). Work that can be divided stops at
 * 0, after at least one part, and continues in a later transaction. Writes beyond it do not fail.
 */
uint64_t txn_space_left(const struct txn *t);

/* Raises the store's format to STORE_FORMAT_FORMS, together with the other writes of the transaction. */
int txn_require_forms(struct txn *t);

/* Invalidates the results of earlier reads and frees their buffers, so that a long transaction uses bounded memory. */
void txn_forget(struct txn *t);

#endif
