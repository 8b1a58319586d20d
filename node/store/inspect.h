/* Counters of a store's work, for tests. */
#ifndef SHOAL_STORE_INSPECT_H
#define SHOAL_STORE_INSPECT_H

#include "node/store/store.h"

/* How often a store of store_open_span() has opened one of its files since then. */
uint64_t store_span_opens(const struct store *base);

#endif
