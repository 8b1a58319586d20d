/* What an implementation of a store provides. Included by txn.c, store.c and the implementations only. */
#ifndef SHOAL_STORE_IMPL_H
#define SHOAL_STORE_IMPL_H

#include <stdbool.h>

#include "node/store/store.h"

/* Arguments were checked by the caller: tables are in range, keys have 1..TXN_KEY_MAX bytes.
 *
 * What is stored under a key is its value and, behind it, a checksum: an implementation puts the one after the other,
 * gives both back as one, and does not look at either. ret_stored may be NULL. ERR_DAMAGED: the row leads nowhere, all
 * others are as good as before; seek sets *ret_key all the same. */
struct txn_ops {
    int (*get)(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_stored);
    int (*put)(struct txn *t, enum txn_table table, struct slice key, struct slice value, struct slice sum);
    int (*del)(struct txn *t, enum txn_table table, struct slice key);
    /* First entry >= key; an empty key: the first. key may have TXN_KEY_MAX + 1 bytes. */
    int (*seek)(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_key, struct slice *ret_stored);
    int (*commit)(struct txn *t);  /* frees t, also on failure */
    void (*abort)(struct txn *t);  /* frees t */
    void (*forget)(struct txn *t); /* txn_forget(); NULL: nothing is kept */
    void (*prefetch)(struct txn *t, enum txn_table table, struct slice key, size_t count); /* may be NULL */
    int (*require_forms)(struct txn *t); /* NULL: the store records no format */
};

struct txn {
    const struct txn_ops *ops;
    bool write;
    int error; /* the first error after which the transaction can only be aborted */
    uint64_t written_bytes;
    /* What was handed out last and is still valid: writes must not take their input from there. */
    struct slice lent_key;
    struct slice lent_value;
};

struct store_ops {
    int (*begin)(struct store *s, bool write, struct txn **ret_txn);
    void (*close)(struct store *s);
    uint64_t (*used_bytes)(const struct store *s);
    uint64_t (*spare_bytes)(const struct store *s); /* NULL: none */
    uint64_t (*map_bytes)(const struct store *s);
    bool (*give_back)(struct store *s, bool all); /* NULL: there is nothing */
    uint64_t (*position)(const struct store *s);  /* NULL: not counted */
    void (*settle)(struct store *s);              /* NULL: there is nothing to settle */
    void (*suspect)(struct store *s);             /* NULL: every opening looks at all of it */
    bool (*in_place)(const struct store *s);      /* NULL: always */
};

struct store {
    const struct store_ops *ops;
};

/* store_open_lmdb for an environment that one thread at a time uses, not always the same: while a write transaction is
 * open, no other may begin. */
int store_open_lmdb_alone(const struct store_options *options, struct store_report *report, struct store **ret_store);

/* store_open_lmdb for one file of a store that may span several. */
int store_open_lmdb_file(const struct store_options *options, struct store_report *report, struct store **ret_store);
/* The number of files that the first one records: at least 1. Recording it, durably, raises the store's format. No
 * write transaction may be open. */
unsigned store_lmdb_recorded_files(const struct store *base);
int store_lmdb_record_files(struct store *base, unsigned count);
uint64_t store_lmdb_file_bytes(const struct store *base); /* up to its last page, including free pages and holes */

/* For implementations on top of others: what is stored under a key, with the checksum that was made above, if one was.
 * Arguments were checked. */
int txn_get_stored(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_stored);
int txn_seek_stored(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_key,
                    struct slice *ret_stored);
int txn_put_stored(struct txn *t, enum txn_table table, struct slice key, struct slice value, struct slice sum);

/* The checksum of a row: over its table, its key and its value. Rows that LMDB's implementation keeps for itself have
 * numbers of tables of their own. */
uint64_t store_row_sum(unsigned table, struct slice key, struct slice value);
/* One after the other. */
void store_join(uint8_t *out, struct slice a, struct slice b);

/* The name of a table, for implementations that name them. */
const char *txn_table_name(enum txn_table table);

#endif
