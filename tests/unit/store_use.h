/* Helpers for tests that use a store. */
#ifndef SHOAL_TEST_STORE_USE_H
#define SHOAL_TEST_STORE_USE_H

#include <string.h>

#include "node/store/store.h"
#include "tests/unit/test.h"

static inline struct slice text(const char *s) {
    return (struct slice){(const uint8_t *)s, strlen(s)};
}

static inline int open_lmdb(const char *path, uint64_t map_size, struct store **ret_store) {
    const struct store_options options = {.path = path, .map_size = map_size};
    return store_open_lmdb(&options, NULL, ret_store);
}

static inline int open_log(const char *path, uint64_t map_size, uint32_t segment_bytes, struct store **ret_store) {
    const struct store_options options = {.path = path, .map_size = map_size, .segment_bytes = segment_bytes};
    return store_open_log(&options, NULL, ret_store);
}

static inline struct txn *begin(struct store *s, bool write) {
    struct txn *t = NULL;
    assert_int_equal(store_begin(s, write, &t), 0);
    return t;
}

/* A test that runs on LMDB and in memory. Its file defines setup_lmdb, setup_mem and teardown. */
#define TEST_ON_BOTH_STORES(function)                                                   \
    TEST_VARIANTS(function, {"lmdb: " #function, function, setup_lmdb, teardown, NULL}, \
                  {"mem: " #function, function, setup_mem, teardown, NULL})

#endif
