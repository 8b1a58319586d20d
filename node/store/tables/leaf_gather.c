/*
 * LMDB appends only when it has no free page, and the free pages of a file are as scattered as its leaves were.
 * Ballast rows therefore occupy them first. They are deleted before the commit, so they cost memory and no write.
 */
#include "node/store/tables/leaf_gather_internal.h"

#include <string.h>

#include "crypto/errors.h"
#include "node/base/buf.h"
#include "node/store/repair/pages_internal.h"

#define BALLAST_BYTES_MAX ((size_t)24 << 20) /* A target has 16 MiB of free pages at most. */
#define BALLAST_PREFIX "ballast"

struct ballast_key {
    uint8_t bytes[sizeof(BALLAST_PREFIX) + sizeof(uint32_t)];
};

static MDB_val name_ballast(uint32_t number, struct ballast_key *out) {
    memcpy(out->bytes, BALLAST_PREFIX, sizeof(BALLAST_PREFIX));
    put_u32(out->bytes + sizeof(BALLAST_PREFIX), number);
    return (MDB_val){sizeof(out->bytes), out->bytes};
}

/* Each value fills one overflow page, whose header precedes it. LMDB takes the oldest free pages first. */
static int add_ballast(MDB_txn *txn, MDB_dbi scratch, uint32_t *ret_count) {
    struct page_head head = {0};
    MDB_envinfo info;
    MDB_stat stat;
    uint32_t count = 0;
    TRY(mdb_env_info(mdb_txn_env(txn), &info));
    TRY(mdb_env_stat(mdb_txn_env(txn), &stat));
    for (; head.number <= info.me_last_pgno && count < BALLAST_BYTES_MAX / stat.ms_psize; count++) {
        struct ballast_key name;
        MDB_val key = name_ballast(count, &name), value = {.mv_size = stat.ms_psize - sizeof(head)};
        TRY(mdb_put(txn, scratch, &key, &value, MDB_RESERVE | MDB_NOOVERWRITE));
        memcpy(&head, (const uint8_t *)value.mv_data - sizeof(head), sizeof(head));
    }
    *ret_count = count;
    return 0;
}

static int delete_ballast(MDB_txn *txn, MDB_dbi scratch, uint32_t count) {
    for (uint32_t number = 0; number < count; number++) {
        struct ballast_key name;
        MDB_val key = name_ballast(number, &name);
        TRY(mdb_del(txn, scratch, &key, NULL));
    }
    return 0;
}

/* Adds and deletes the key that directly follows `*key`, and then moves to the next row. */
static int copy_leaf(MDB_cursor *cursor, MDB_val *key) {
    uint8_t bytes[TXN_KEY_MAX + 1] = {0};
    MDB_val beside = {key->mv_size + 1, bytes}, value = {0, bytes};
    if (key->mv_size > TXN_KEY_MAX) {
        return MDB_CORRUPTED;
    }
    memcpy(bytes, key->mv_data, key->mv_size);
    TRY(mdb_cursor_put(cursor, &beside, &value, MDB_NOOVERWRITE));
    TRY(mdb_cursor_del(cursor, 0));
    TRY(mdb_cursor_get(cursor, &beside, NULL, MDB_SET_RANGE));
    return mdb_cursor_get(cursor, key, NULL, MDB_GET_CURRENT);
}

static int copy_leaves(const struct map_read *read, MDB_cursor *cursor) {
    MDB_val key;
    int rc = mdb_cursor_get(cursor, &key, NULL, MDB_FIRST);
    while (rc == 0) {
        if (map_is_modified(read, key.mv_data)) {
            rc = mdb_cursor_get(cursor, &key, NULL, MDB_NEXT);
        } else {
            rc = copy_leaf(cursor, &key);
        }
    }
    return rc == MDB_NOTFOUND ? 0 : rc;
}

int leaf_gather(const struct map_read *read, MDB_cursor *cursor, MDB_dbi scratch) {
    MDB_txn *txn = mdb_cursor_txn(cursor);
    uint32_t count;
    TRY(add_ballast(txn, scratch, &count));
    TRY(copy_leaves(read, cursor));
    return delete_ballast(txn, scratch, count);
}
