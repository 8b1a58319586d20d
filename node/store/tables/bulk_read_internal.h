/* Hints that make the reading of large values cheaper. */
#ifndef SHOAL_BULK_READ_INTERNAL_H
#define SHOAL_BULK_READ_INTERNAL_H

#include "node/store/txn.h"

/* The values of up to `count` rows will be read next: the one with this key, and those after it whose keys differ only
 * in the last byte. It does not wait, and cannot fail. */
void txn_prefetch(struct txn *t, enum txn_table table, struct slice key, size_t count);
/* While this is set, a seek that misses a page of the tree also reads the pages around it. */
void txn_group_leaves(struct txn *t, bool groups);

struct txn_destination {
    uint8_t *bytes;
    size_t capacity;
};
/* As txn_get. If the value and its checksum fit, the store may read them to `to`, and the result then points there. All
 * of `to` may be overwritten, also after an error. */
int txn_get_into(struct txn *t, enum txn_table table, struct slice key, struct txn_destination to,
                 struct slice *ret_value);

#endif
