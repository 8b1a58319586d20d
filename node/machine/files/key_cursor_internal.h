/* Walks the distinct keys of one bucket partition in byte order, and folds the keys of a folder into one.
 *
 * A row key holds only the first bytes of a long key, and then its digest. Keys that share those bytes form a run,
 * which the table orders by digest. The cursor reads a run once and keeps its smallest keys. */
#ifndef SHOAL_KEY_CURSOR_INTERNAL_H
#define SHOAL_KEY_CURSOR_INTERNAL_H

#include "node/machine/rows/rows_internal.h"

struct cursor_key {
    char bytes[NAME_KEY_MAX + 1];
    size_t size;
    bool is_folder;
};
static inline struct slice cursor_key_slice(const struct cursor_key *k) {
    return (struct slice){(const uint8_t *)k->bytes, k->size};
}

/* The caller sets the members up to `run_max`, and zeroes the others. */
struct key_cursor {
    struct txn *txn;
    enum txn_table table;
    struct row_key base; /* The common prefix of all row keys. */
    size_t indexed;      /* Number of bytes of a long key that its row key holds. */
    /* 0 if a key has one row. Otherwise it has several, whose row keys end with a zero and this many bytes. */
    size_t tail;
    bool (*is_listed)(struct slice first_row); /* Filters keys by their first row; NULL lists all. */
    const struct key_filter *filter;
    size_t run_max; /* The most keys that the caller will take. */

    enum { CURSOR_AT_KEY, CURSOR_PAUSED, CURSOR_AT_END } state;
    struct cursor_key key; /* If PAUSED after skipping many keys: the next key to examine. */
    struct slice value;    /* The value of the key's first row, until the next txn_forget; may be empty. */
    uint32_t skipped;
    struct key_run *run;
};

/* Moves to the first key that is at least `from`, or to its folder. `from` must not decrease between calls. Returns 0
 * or a storage error. */
int key_cursor_seek(struct key_cursor *cursor, struct slice from);
void key_cursor_release(struct key_cursor *cursor);

#endif
