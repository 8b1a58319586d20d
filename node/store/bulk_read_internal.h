/* Hints that make the reading of large values cheaper. */
#ifndef SHOAL_BULK_READ_INTERNAL_H
#define SHOAL_BULK_READ_INTERNAL_H

#include "node/store/txn.h"

/* The values of `count` rows, from the one with this key on, will be read next. It does not wait, and cannot fail. */
void txn_prefetch(struct txn *t, enum txn_table table, struct slice key, size_t count);

struct txn_destination {
    uint8_t *bytes;
    size_t capacity;
};
/* As txn_get. If the value and its checksum fit, the store may read them to `to`, and the result then points there. All
 * of `to` may be overwritten, also after an error. */
int txn_get_into(struct txn *t, enum txn_table table, struct slice key, struct txn_destination to,
                 struct slice *ret_value);

#endif
