/* The check of the list of tables gives no false alarm while commits overtake the beginning of a reader. */
#include "node/store/tables/store_lmdb_internal.h"
#include "tests/unit/scratch.h"
#include "tests/unit/store_use.h"

#define READERS 4
#define COMMITS 20000

struct race {
    struct store *store;
    atomic_bool stop;
    atomic_int failures;
};

static void *begin_readers(void *ctx) {
    struct race *race = ctx;
    while (!atomic_load(&race->stop)) {
        struct txn *t;
        if (store_begin(race->store, false, &t) == 0) {
            store_abort(t);
        } else {
            atomic_fetch_add(&race->failures, 1);
        }
    }
    return NULL;
}

TEST(readers_begin_beside_commits) {
    const struct slice row = {&(const uint8_t){1}, 1};
    char directory[SCRATCH_SIZE];
    pthread_t threads[READERS];
    struct race race = {0};
    scratch_make(directory);
    const struct store_options options = {.path = directory, .map_size = 1u << 30};
    assert_int_equal(store_open_lmdb(&options, NULL, &race.store), 0);
    assert_int_equal(mdb_env_set_flags(((struct lmdb_store *)race.store)->env, MDB_NOSYNC, 1), 0);

    for (int i = 0; i < READERS; i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, begin_readers, &race), 0);
    }
    for (int i = 0; i < COMMITS; i++) {
        struct txn *t = begin(race.store, true);
        assert_int_equal(txn_put(t, TABLE_REFS, row, row), 0);
        assert_int_equal(store_commit(t), 0);
    }
    atomic_store(&race.stop, true);
    for (int i = 0; i < READERS; i++) {
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    }
    store_close(race.store);
    scratch_remove(directory);
    assert_int_equal(atomic_load(&race.failures), 0);
}
