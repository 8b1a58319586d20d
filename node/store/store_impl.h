/* The interface that a store implementation provides. Only txn.c, store.c and the implementations include it. */
#ifndef SHOAL_STORE_IMPL_H
#define SHOAL_STORE_IMPL_H

#include <stdbool.h>

#include "node/store/deferred_internal.h"
#include "node/store/tables/bulk_read_internal.h"
#include "node/store/store.h"

/*
 * The caller has validated the arguments: tables are in range, and keys have 1 to TXN_KEY_MAX bytes.
 *
 * The "stored" bytes of a row are its value followed by its checksum. `put` concatenates the two, and reads return them
 * as one slice without verifying them. ret_stored may be NULL. ERR_DAMAGED means that this row's value cannot be read,
 * while other rows are unaffected; `seek` still sets *ret_key.
 */
struct txn_ops {
    int (*get)(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_stored);
    int (*put)(struct txn *t, enum txn_table table, struct slice key, struct slice value, struct slice sum);
    int (*del)(struct txn *t, enum txn_table table, struct slice key);
    /* Finds the first row >= key, or the first row if the key is empty. The key may have TXN_KEY_MAX + 1 bytes. */
    int (*seek)(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_key, struct slice *ret_stored);
    int (*commit)(struct txn *t);  /* frees t, also on failure */
    void (*abort)(struct txn *t);  /* frees t */
    void (*forget)(struct txn *t); /* implements txn_forget(); may be NULL */
    void (*prefetch)(struct txn *t, enum txn_table table, struct slice key, size_t count); /* may be NULL */
    int (*require_forms)(struct txn *t); /* NULL: the store records no format */
};

struct txn {
    const struct txn_ops *ops;
    struct txn *span; /* the transaction of a span that this one is or wraps, or NULL */
    bool write;
    bool prefers_heads;
    bool groups_leaves;
    bool skips_corrupt;
    int error; /* the first error after which the transaction can only be aborted */
    uint64_t written_bytes;
    uint64_t read_bytes;        /* of the keys and values that reads have returned */
    uint64_t page_bytes;        /* estimate of the pages that the commit writes; 0 if the implementation has none */
    uint64_t space_bytes;       /* see store_limit_txn(); 0: no limit */
    uint64_t ignored_positions; /* how many of the highest ones lie beyond the bound of txn_bound_scans() */
    /* The slices last returned to the caller, while they are valid. A put must not take its input from them. */
    struct slice lent_key;
    struct slice lent_value;
    struct slice range_end;             /* of the txn_del_range() in progress: its seeks need no later row */
    struct txn_destination destination; /* of the `get` in progress */
    struct deferred_rows deferred;      /* An implementation sees only their placeholders and their final puts. */
    struct {
        enum txn_table table;
        size_t key_size; /* 0 if there is none */
        uint8_t key[TXN_KEY_MAX];
    } corrupt; /* see txn_corrupt_key() */
};

struct store_ops {
    int (*begin)(struct store *s, bool write, struct txn **ret_txn);
    void (*close)(struct store *s);
    uint64_t (*used_bytes)(const struct store *s);
    uint64_t (*spare_bytes)(const struct store *s);                               /* NULL: always 0 */
    bool (*give_back)(struct store *s, bool all);                                 /* NULL: nothing to return */
    int (*reclaim)(struct store *s, uint64_t allowed_bytes, uint64_t step_bytes); /* may be NULL */
    uint64_t (*position)(const struct store *s);                                  /* NULL: always 0 */
    void (*settle)(struct store *s);                                              /* NULL: there is nothing to settle */
    void (*suspect)(struct store *s);        /* NULL: every opening checks everything */
    bool (*in_place)(const struct store *s); /* NULL: always true */
    bool (*checking)(const struct store *s); /* NULL: always false */
    int (*check_slice)(struct store *s);
    void (*allow_heads)(struct store *s);                                     /* may be NULL */
    void (*visit_files)(struct store *s, store_file_visit *visit, void *ctx); /* NULL: it has none */
};

struct store {
    const struct store_ops *ops;
};

/*
 * Like store_open_lmdb(), without LMDB's locking. Only one thread at a time may use the store, though not always the
 * same one, and no transaction may begin while a write transaction is open.
 */
int store_open_lmdb_unlocked(const struct store_options *options, struct store_report *report,
                             struct store **ret_store);

/*
 * Access to the stored bytes of a row, for implementations that are layered on another store. These functions neither
 * validate arguments nor compute or verify checksums.
 */
int txn_get_stored(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_stored);
int txn_get_stored_into(struct txn *t, enum txn_table table, struct slice key, struct txn_destination to,
                        struct slice *ret_stored);
int txn_seek_stored(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_key,
                    struct slice *ret_stored);
int txn_put_stored(struct txn *t, enum txn_table table, struct slice key, struct slice value, struct slice sum);

/*
 * The checksum over a row's table, key and value. The LMDB implementation uses a separate table number for its internal
 * rows.
 */
uint64_t store_row_sum(unsigned table, struct slice key, struct slice value);
/* Whether `stored` ends with the checksum of the bytes before it. */
bool store_row_is_intact(unsigned table, struct slice key, struct slice stored);
/* Compares two keys like memcmp(), in the order of a table. */
int store_compare_keys(struct slice a, struct slice b);
/* Writes `a` followed by `b` to `out`. */
void store_join(uint8_t *out, struct slice a, struct slice b);

/* The name of a table, for implementations that name them. */
const char *txn_table_name(enum txn_table table);

#endif
