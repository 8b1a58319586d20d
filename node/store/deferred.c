/* A deferred row holds a placeholder in the store until the commit replaces it. */
#include "node/store/deferred.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/buf.h"
#include "node/store/store_impl.h"

#define DEFERRED_SIZE_MIN 2048 /* LMDB keeps a smaller value inside its leaf. */

struct deferred_row {
    struct deferred_row *next;
    enum txn_table table;
    struct slice key, value; /* The key is empty once the row is cancelled. */
    uint8_t copies[];        /* the key, and the value unless it is lasting */
};

void txn_defer_values(struct txn *t, struct slice lasting) {
    CHECK(t->write);
    t->deferred.lasting = lasting;
}

bool deferred_takes(const struct txn *t, struct slice value) {
    return t->deferred.lasting.size > 0 && value.size >= DEFERRED_SIZE_MIN;
}

static bool is_inside(struct slice part, struct slice whole) {
    return part.size <= whole.size && (uintptr_t)part.bytes - (uintptr_t)whole.bytes <= whole.size - part.size;
}

/* The placeholder takes as much of a leaf as the page number of the value, so replacing it splits no leaf. */
int deferred_put(struct txn *t, enum txn_table table, struct slice key, struct slice value) {
    static const uint8_t placeholder[TXN_SUM_SIZE] = {0};
    struct deferred_rows *d = &t->deferred;
    const struct slice copied = is_inside(value, d->lasting) ? (struct slice){0} : value;
    struct deferred_row *row = malloc(sizeof(*row) + key.size + copied.size);
    if (!row) {
        t->error = ERR_NOMEM;
        return ERR_NOMEM;
    }
    *row = (struct deferred_row){.table = table, .key = {row->copies, key.size}, .value = value};
    store_join(row->copies, key, copied);
    if (copied.size > 0) {
        row->value.bytes = row->copies + key.size;
    }

    if (d->last) {
        d->last->next = row;
    } else {
        d->first = row;
    }
    d->last = row;
    t->written_bytes += value.size;
    return txn_put_stored(t, table, key, (struct slice){0}, (struct slice){placeholder, sizeof(placeholder)});
}

/* A commit of chunks has a few hundred rows, so a linear search costs less than copying one of their values. */
static struct deferred_row *find(const struct txn *t, enum txn_table table, struct slice key) {
    for (struct deferred_row *row = t->deferred.first; row; row = row->next) {
        if (row->table == table && row->key.size == key.size && memcmp(row->key.bytes, key.bytes, key.size) == 0) {
            return row;
        }
    }
    return NULL;
}

const struct slice *deferred_value(const struct txn *t, enum txn_table table, struct slice key) {
    const struct deferred_row *row = find(t, table, key);
    return row ? &row->value : NULL;
}

void deferred_cancel(struct txn *t, enum txn_table table, struct slice key) {
    struct deferred_row *row = find(t, table, key);
    if (row) {
        row->key.size = 0;
    }
}

/* The checksum is computed only now, because it brings the value into the processor's cache for the copy. */
int deferred_write(struct txn *t) {
    const uint64_t written_bytes = t->written_bytes; /* It already includes the values. */
    uint8_t sum[TXN_SUM_SIZE];
    for (const struct deferred_row *row = t->deferred.first; row; row = row->next) {
        if (row->key.size > 0) {
            put_u64(sum, store_row_sum(row->table, row->key, row->value));
            TRY(txn_put_stored(t, row->table, row->key, row->value, (struct slice){sum, sizeof(sum)}));
        }
    }
    t->written_bytes = written_bytes;
    return 0;
}

void deferred_release(struct txn *t) {
    struct deferred_row *next;
    for (struct deferred_row *row = t->deferred.first; row; row = next) {
        next = row->next;
        free(row);
    }
    t->deferred = (struct deferred_rows){0};
}
