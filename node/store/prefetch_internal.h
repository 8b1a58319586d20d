/* A hint that lets the disk read several large values in one request. */
#ifndef SHOAL_PREFETCH_INTERNAL_H
#define SHOAL_PREFETCH_INTERNAL_H

#include "node/store/txn.h"

/* The values of `count` rows, from the one with this key on, will be read next. It does not wait, and cannot fail. */
void txn_prefetch(struct txn *t, enum txn_table table, struct slice key, size_t count);

#endif
