/* The rows of a transaction whose values wait for the commit (deferred.h). Only txn.c and store.c call these. */
#ifndef SHOAL_STORE_DEFERRED_INTERNAL_H
#define SHOAL_STORE_DEFERRED_INTERNAL_H

#include "node/store/txn.h"

/* All zeros is an empty list. */
struct deferred_rows {
    struct slice lasting;
    struct deferred_row *first, *last; /* in the order of their puts */
};

bool deferred_takes(const struct txn *t, struct slice value);
int deferred_put(struct txn *t, enum txn_table table, struct slice key, struct slice value);
/* The value that the row will get, or NULL if the store already has its value. */
const struct slice *deferred_value(const struct txn *t, enum txn_table table, struct slice key);
/* Call this before a row is replaced or deleted. */
void deferred_cancel(struct txn *t, enum txn_table table, struct slice key);
/* Writes the values. After an error, the transaction must not commit. */
int deferred_write(struct txn *t);
void deferred_release(struct txn *t);

#endif
