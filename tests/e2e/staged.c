/*
 * staged DIRECTORY: prints the number of snapshot rows that a node has staged but not installed. DIRECTORY must be a
 * copy of its meta/, because it is opened as a store.
 */
#include <stdio.h>

#include "node/store/store.h"

#define MAP_BYTES ((uint64_t)1 << 36)

int main(int argc, char **argv) {
    struct store *s;
    struct txn *t;
    struct slice key = {0};
    unsigned long rows = 0;
    if (argc != 2) {
        fprintf(stderr, "usage: staged DIRECTORY\n");
        return 2;
    }
    const struct store_options options = {.path = argv[1], .map_size = MAP_BYTES};
    if (store_open_lmdb(&options, NULL, &s) != 0 || store_begin(s, false, &t) != 0) {
        fprintf(stderr, "staged: %s cannot be looked at\n", argv[1]);
        return 1;
    }
    int rc = txn_seek(t, TABLE_STAGE, key, &key, NULL);
    while (rc == 0) {
        rows++;
        rc = txn_next(t, TABLE_STAGE, key, &key, NULL);
    }
    store_abort(t);
    store_close(s);
    printf("%lu\n", rows);
    return 0;
}
