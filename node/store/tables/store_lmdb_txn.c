/* The transactions of an LMDB store. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/store/file_system.h"
#include "node/store/tables/absence_internal.h"
#include "node/store/tables/evict_internal.h"
#include "node/store/tables/heads_internal.h"
#include "node/store/tables/leaf_gather_internal.h"
#include "node/store/tables/map_read_internal.h"
#include "node/store/tables/store_lmdb_internal.h"
#include "node/system/pages.h"

#define LARGE_MIN 4081         /* a value this large spans several pages, and the check reads only the first */
#define READ_AHEAD_ROWS 17     /* the rows of one full chunk */
#define PREFETCH_GAP_MAX 65536 /* between two values that are still read in one request */
#define ROW_OVERHEAD 12        /* LMDB's bytes for a row in a leaf */
/* LMDB writes pages before the commit only if a transaction has modified 2^17 of them, which is 32 times this size. */
#define UNSPILLED_MAX ((uint64_t)16 << 20)

struct lmdb_txn {
    struct txn base;
    struct lmdb_store *store;
    MDB_txn *txn;
    struct table_list list;
    uint32_t loaded_tables; /* one bit for each table for which LMDB no longer reads list.page */
    struct heap_txn heap;
    struct map_read read;
    MDB_cursor *cursors[TABLE_COUNT];      /* opened when first needed */
    struct absence absences[TABLE_COUNT];  /* set up with the cursors */
    uintptr_t counted_leaves[TABLE_COUNT]; /* the last leaf of each table that count_write() has counted */
    uint64_t counted_bytes;
    uint32_t seeks[TABLE_COUNT]; /* since the last put: the lookups of separate commands are no scan */
};

static struct slice to_slice(MDB_val v) {
    return (struct slice){v.mv_data, v.mv_size};
}

/* LMDB takes a pointer to writable bytes and does not write to them. */
static MDB_val to_val(struct slice s) {
    union {
        const void *in;
        void *out;
    } bytes = {.in = s.bytes};
    return (MDB_val){.mv_size = s.size, .mv_data = bytes.out};
}

MDB_val lmdb_text(const char *text) {
    return to_val((struct slice){(const uint8_t *)text, strlen(text)});
}

bool lmdb_is_text(MDB_val value, const char *text) {
    return value.mv_size == strlen(text) && memcmp(value.mv_data, text, value.mv_size) == 0;
}

/* ---- transactions ---- */

static struct lmdb_txn *lmdb_txn_of(struct txn *t) {
    return (struct lmdb_txn *)t;
}

/* LMDB reads the header of a table at its first use, and copies the whole list when it first changes a page. */
static int check_list(struct lmdb_txn *t, enum txn_table table) {
    if (t->loaded_tables & 1u << table) {
        return 0;
    }
    TRY(table_list_verify(&t->list, t->store->page_size));
    if (!t->base.write) {
        t->loaded_tables |= 1u << table;
    }
    return 0;
}

static int change_result(struct lmdb_txn *t, int rc) {
    if (rc == 0 && t->loaded_tables == 0 && !table_list_is_used(&t->list, t->txn, t->store->page_size)) {
        t->loaded_tables = TREES_ALL;
    }
    return lmdb_env_error(rc);
}

/*
 * Returns the table's cached cursor. A writer uses it for every access, because LMDB finds a key on the cursor's page
 * without descending from the root. That is the common case: a row is read and then written, and the rows of one client
 * are adjacent.
 */
static int cursor_of(struct lmdb_txn *t, enum txn_table table, MDB_cursor **ret_cursor) {
    TRY(check_list(t, table));
    if (!t->cursors[table]) {
        TRY(mdb_cursor_open(t->txn, t->store->tables[table], &t->cursors[table]));
        t->absences[table] = (struct absence){.read = &t->read, .page_size = t->store->page_size};
    }
    *ret_cursor = t->cursors[table];
    return 0;
}

/* Resolves a row to its stored bytes, through the heap or by reading a large value from the file. */
static int follow(struct lmdb_txn *t, enum txn_table table, const MDB_val *key, const MDB_val *row,
                  struct slice *ret_stored) {
    if (heap_serves(table)) {
        return heap_follow(&t->heap, table, key, row, t->base.prefers_heads, ret_stored);
    }
    *ret_stored = to_slice(*row);
    if (row->mv_size >= LARGE_MIN && row->mv_size <= t->base.destination.capacity) {
        return map_read_into(&t->read, row->mv_data, row->mv_size, t->base.destination.bytes, &ret_stored->bytes);
    }
    if (row->mv_size < LARGE_MIN) {
        return 0;
    }
    return map_read(&t->read, row->mv_data, row->mv_size, &ret_stored->bytes);
}

/* Converts the result of a read. A bulk store keeps serving around a corrupt page until a write meets it. */
static int read_result(struct lmdb_store *s, int rc) {
    int status = lmdb_env_error(rc);
    if (status != ERR_CORRUPT || !s->limited || s->bulk) {
        return status;
    }
    if (!atomic_exchange(&s->suspected, true)) {
        lmdb_env_suspect(s->path);
    }
    return status;
}

static bool is_intact_as(struct lmdb_txn *t, enum txn_table table, MDB_val key, MDB_val row) {
    struct slice stored;
    return follow(t, table, &key, &row, &stored) == 0 && store_row_is_intact(table, to_slice(key), stored);
}

/*
 * After a search has missed `key`, finds its row under a corrupt key. Returns MDB_NOTFOUND only if no corruption
 * explains the miss. A bulk store needs no check, because references show which chunks must exist.
 */
static int find_misnamed(struct lmdb_txn *t, enum txn_table table, MDB_val key, MDB_val *ret_corrupt_key) {
    struct absence_neighbours near;
    MDB_cursor *cursor;
    if (t->store->bulk) {
        return MDB_NOTFOUND;
    }
    TRY(cursor_of(t, table, &cursor));
    TRY(absence_check(&t->absences[table], cursor, key, &near));
    for (size_t i = 0; i < near.count; i++) {
        if (near.keys[i].mv_size != key.mv_size || !is_intact_as(t, table, key, near.rows[i])) {
            continue;
        }
        /* A client can choose two keys with the same CRC. */
        if (!is_intact_as(t, table, near.keys[i], near.rows[i])) {
            *ret_corrupt_key = near.keys[i];
            return 0;
        }
    }
    return MDB_NOTFOUND;
}

static int find_row(struct lmdb_txn *t, enum txn_table table, MDB_val key, MDB_val *ret_row) {
    MDB_cursor *cursor;
    if (!t->base.write) {
        TRY(check_list(t, table));
        return mdb_get(t->txn, t->store->tables[table], &key, ret_row);
    }
    TRY(cursor_of(t, table, &cursor));
    return mdb_cursor_get(cursor, &key, ret_row, MDB_SET);
}

static int get_row(struct lmdb_txn *t, enum txn_table table, MDB_val key, struct slice *ret_stored) {
    MDB_val row, corrupt_key;
    const int rc = find_row(t, table, key, &row);
    if (rc == MDB_NOTFOUND) {
        TRY(find_misnamed(t, table, key, &corrupt_key));
        return HEAP_ROW_CORRUPT;
    }
    if (rc != 0 || !ret_stored) {
        return rc;
    }
    return follow(t, table, &key, &row, ret_stored);
}

static int lmdb_txn_get(struct txn *base, enum txn_table table, struct slice key, struct slice *ret_stored) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    return read_result(t->store, get_row(t, table, to_val(key), ret_stored));
}

/*
 * To free a large value, LMDB reads its first page through the map. The following rows are usually deleted next, so
 * prefetch the first pages of them all.
 */
static void read_ahead(struct lmdb_txn *t, enum txn_table table, MDB_val key, MDB_val stored) {
    MDB_cursor *cursor;
    if (!sys_page_is_absent(stored.mv_data)) {
        return;
    }
    if (mdb_cursor_open(t->txn, t->store->tables[table], &cursor) != 0) {
        return;
    }
    for (int i = 0; i < READ_AHEAD_ROWS; i++) {
        if (mdb_cursor_get(cursor, &key, &stored, i == 0 ? MDB_SET : MDB_NEXT) != 0) {
            break;
        }
        sys_page_prefetch(stored.mv_data);
    }
    mdb_cursor_close(cursor);
}

/*
 * Call this before changing a row, to estimate the size of the commit, which LMDB does not reveal. The first change in
 * a leaf copies it, and at times its parent or a neighbour. New bytes may leave half a leaf, or the rest of their last
 * page, empty. A bulk store needs no estimate, because its failed commits are repeated.
 */
static int count_write(struct lmdb_txn *t, enum txn_table table, MDB_val key, size_t added_bytes) {
    const size_t page_size = t->store->page_size;
    MDB_cursor *cursor;
    MDB_val stored;
    if (t->store->bulk) {
        return 0;
    }
    TRY(cursor_of(t, table, &cursor));
    int rc = mdb_cursor_get(cursor, &key, &stored, MDB_SET_RANGE);
    const uintptr_t leaf = (uintptr_t)key.mv_data / page_size;
    if (rc == 0 && leaf != t->counted_leaves[table] && !map_is_modified(&t->read, key.mv_data)) {
        t->counted_leaves[table] = leaf;
        t->counted_bytes += page_size + page_size / 2;
    }

    t->counted_bytes += added_bytes + MIN(added_bytes, page_size);
    t->base.page_bytes = t->counted_bytes + heap_copied_bytes(&t->heap, page_size);
    if (rc == MDB_NOTFOUND) {
        return 0;
    }
    return rc;
}

/* Moves the cursor to the row of `key`, also if its stored key is corrupt. */
static int move_to_row(struct lmdb_txn *t, enum txn_table table, MDB_cursor *cursor, MDB_val key, MDB_val *ret_row) {
    const int rc = mdb_cursor_get(cursor, &key, ret_row, MDB_SET);
    if (rc != MDB_NOTFOUND) {
        return rc;
    }
    MDB_val corrupt_key;
    TRY(find_misnamed(t, table, key, &corrupt_key));
    return mdb_cursor_get(cursor, &corrupt_key, ret_row, MDB_SET);
}

static int delete_row(struct lmdb_txn *t, enum txn_table table, MDB_val key) {
    MDB_cursor *cursor;
    MDB_val stored;
    TRY(count_write(t, table, key, 0));
    TRY(cursor_of(t, table, &cursor));
    TRY(move_to_row(t, table, cursor, key, &stored));
    if (heap_serves(table)) {
        TRY(heap_forget(&t->heap, table, &key, &stored));
    }
    if (t->store->bulk) {
        if (stored.mv_size >= LARGE_MIN) {
            read_ahead(t, table, key, stored);
        }
        TRY(map_check_run(&t->read, stored.mv_data, stored.mv_size));
    }
    return mdb_cursor_del(cursor, 0);
}

static int lmdb_txn_del(struct txn *base, enum txn_table table, struct slice key) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    return change_result(t, delete_row(t, table, to_val(key)));
}

/* Writes directly into LMDB's page, so that a large value is copied only once. */
static int put_row(struct lmdb_txn *t, enum txn_table table, MDB_val key, struct slice value, struct slice sum) {
    MDB_cursor *cursor;
    TRY(cursor_of(t, table, &cursor));
    if (heap_serves(table)) {
        return heap_put(&t->heap, table, cursor, &key, value, sum);
    }
    MDB_val row = {.mv_size = value.size + sum.size};
    TRY(mdb_cursor_put(cursor, &key, &row, MDB_RESERVE));
    store_join(row.mv_data, value, sum);
    return 0;
}

static int lmdb_txn_put(struct txn *base, enum txn_table table, struct slice key, struct slice value,
                        struct slice sum) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    /* Delete first, so that the old overflow run is checked and a smaller value does not inherit it (exact_runs). */
    if (t->store->bulk) {
        int status = lmdb_txn_del(base, table, key);
        if (status != 0 && status != ERR_NOT_FOUND) {
            return status;
        }
    }
    if (t->heap.writes_heads && heap_serves(table) && value.size >= HEAP_VALUE_MIN) {
        t->counted_bytes += 2 * head_of_value(value).size; /* its leaf may stay half empty */
    }
    TRY(lmdb_env_error(count_write(t, table, to_val(key), ROW_OVERHEAD + key.size + value.size + sum.size)));
    memset(t->seeks, 0, sizeof(t->seeks));
    int rc = put_row(t, table, to_val(key), value, sum);
    map_read_end(&t->read); /* a write invalidates the results of earlier reads */
    return change_result(t, rc);
}

/* Replaces *key with the first key from there on, and checks that the search has skipped no row. */
static int find_from(struct lmdb_txn *t, enum txn_table table, MDB_val *key, MDB_val *ret_row) {
    struct absence *absence = &t->absences[table];
    struct absence_neighbours near;
    const MDB_val first = *key;
    MDB_cursor *cursor;
    TRY(cursor_of(t, table, &cursor));
    if (first.mv_size == 0) {
        return mdb_cursor_get(cursor, key, ret_row, MDB_FIRST);
    }
    const int rc = mdb_cursor_get(cursor, key, ret_row, MDB_SET_RANGE);
    const bool is_doubtful = rc == MDB_NOTFOUND || (rc == 0 && !absence_is_checked(absence, cursor, first, *key));
    if (is_doubtful && !t->store->bulk) {
        TRY(absence_check(absence, cursor, first, &near));
    }
    return rc;
}

static int seek_row(struct lmdb_txn *t, enum txn_table table, MDB_val key, struct slice *ret_key,
                    struct slice *ret_stored) {
    MDB_val row;
    if (t->base.groups_leaves) {
        leaf_prefetch_group(&t->read, t->txn, txn_table_name(table), to_slice(key));
    }
    TRY(find_from(t, table, &key, &row));
    *ret_key = to_slice(key);
    t->seeks[table]++;
    leaf_prefetch(&t->read, t->txn, txn_table_name(table), *ret_key, t->seeks[table]);
    if (!ret_stored) {
        return 0;
    }
    return follow(t, table, &key, &row, ret_stored);
}

static int lmdb_txn_seek(struct txn *base, enum txn_table table, struct slice key, struct slice *ret_key,
                         struct slice *ret_stored) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    return read_result(t->store, seek_row(t, table, to_val(key), ret_key, ret_stored));
}

int store_lmdb_key_before(struct txn *base, enum txn_table table, struct slice key, struct slice *ret_key) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    MDB_val found = to_val(key), row;
    struct slice stored;
    MDB_cursor *cursor = NULL;
    TRY(lmdb_env_error(cursor_of(t, table, &cursor)));
    int rc = mdb_cursor_get(cursor, &found, &row, MDB_SET_RANGE);
    if (rc != 0 && rc != MDB_NOTFOUND) {
        return lmdb_env_error(rc);
    }

    TRY(lmdb_env_error(mdb_cursor_get(cursor, &found, &row, rc == 0 ? MDB_PREV : MDB_LAST)));
    TRY(lmdb_env_error(follow(t, table, &found, &row, &stored)));
    *ret_key = to_slice(found);
    if (ret_key->size > TXN_KEY_MAX || !store_row_is_intact(table, *ret_key, stored)) {
        return ERR_DAMAGED;
    }
    return 0;
}

int store_lmdb_count_rows(struct txn *base, enum txn_table table, uint64_t *ret_rows) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    MDB_stat stat;
    TRY(lmdb_env_error(check_list(t, table)));
    TRY(lmdb_env_error(mdb_stat(t->txn, t->store->tables[table], &stat)));
    *ret_rows = stat.ms_entries;
    return 0;
}

uint64_t store_lmdb_commit_id(struct txn *base) {
    CHECK(!base->write);
    return mdb_txn_id(lmdb_txn_of(base)->txn);
}

struct lmdb_extent store_lmdb_extent(struct txn *base, enum txn_table table, struct slice prefix) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    struct lmdb_extent extent = {0};
    MDB_val key = to_val(prefix), value;
    MDB_cursor *cursor;
    CHECK(!base->write);
    if (cursor_of(t, table, &cursor) != 0) {
        return extent;
    }
    for (int i = 0; i < READ_AHEAD_ROWS; i++) {
        if (mdb_cursor_get(cursor, &key, &value, i == 0 ? MDB_SET_RANGE : MDB_NEXT) != 0) {
            break;
        }
        if (key.mv_size < prefix.size || memcmp(key.mv_data, prefix.bytes, prefix.size) != 0) {
            break;
        }
        if (value.mv_size < LARGE_MIN) {
            continue;
        }
        if (extent.size == 0) {
            extent.offset = (uintptr_t)value.mv_data - (uintptr_t)t->store->map;
            extent.is_absent = sys_page_is_absent(value.mv_data);
        }
        extent.size += value.mv_size;
    }
    return extent;
}

void store_lmdb_request(struct txn *base, uint64_t offset, uint64_t size) {
    const struct lmdb_txn *t = lmdb_txn_of(base);
    map_prefetch_range(&t->read, offset, MIN(offset + size, lmdb_file_bytes(t->store)));
}

struct leaf_survey store_lmdb_survey_leaves(struct txn *base, enum txn_table table) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    CHECK(!base->write);
    return leaf_survey(&t->read, t->txn, txn_table_name(table));
}

bool store_lmdb_read_leaves(struct txn *base, enum txn_table table, uint64_t whole_bytes_max, uint64_t *at_bytes) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    CHECK(!base->write);
    return leaf_read_stretch(&t->read, t->txn, txn_table_name(table), whole_bytes_max, at_bytes);
}

/* Cursors of a write transaction must be closed before it ends, those of a read transaction by their owner. */
static void close_cursors(struct lmdb_txn *t) {
    for (size_t i = 0; i < TABLE_COUNT; i++) {
        if (t->cursors[i]) {
            mdb_cursor_close(t->cursors[i]);
            t->cursors[i] = NULL;
        }
    }
}

/* The heap needs cursors to update the rows whose values it moves. */
static int open_heap_cursors(struct lmdb_txn *t) {
    MDB_cursor *cursor;
    for (enum txn_table table = 0; table < TABLE_COUNT; table++) {
        if (heap_serves(table)) {
            TRY(cursor_of(t, table, &cursor));
        }
    }
    return 0;
}

static int prepare(struct lmdb_txn *t) {
    t->store->unpinned = false;
    if (t->heap.writes_heads) {
        TRY(lmdb_txn_raise_format(&t->base, FORMAT_VALUE_HEADS));
    }
    TRY(open_heap_cursors(t));
    return heap_prepare(&t->heap, t->cursors, txn_space_left(&t->base));
}

/*
 * Only this thread can return the store's unused blocks, so it must not wait for them (I21). Punching a free page that
 * the transaction has taken is harmless while LMDB has not written it. A store without locks allows no reader now.
 */
static void return_unused_blocks(const struct lmdb_txn *t) {
    struct lmdb_store *s = t->store;
    unsigned flags;
    CHECK(mdb_env_get_flags(s->env, &flags) == 0);
    if (!(flags & MDB_NOLOCK) && t->base.page_bytes <= UNSPILLED_MAX) {
        (void)store_return_space(&s->base, true);
    }
    headroom_yield(&s->headroom, lmdb_file_bytes(s), t->base.page_bytes);
}

/* A failed commit loses its transaction, and LMDB does not report whether a write or the sync failed. So the store
 * waits before the commit. If the owner ends the wait, the commit is attempted anyway. */
static void wait_for_space(const struct lmdb_txn *t) {
    struct lmdb_store *s = t->store;
    bool waits = t->base.written_bytes > 0;
    while (waits && !headroom_fits(&s->headroom, lmdb_file_bytes(s), t->base.page_bytes)) {
        return_unused_blocks(t);
        waits = space_wait_pause(&s->space_wait);
    }
}

static int lmdb_txn_commit(struct txn *base) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    int rc = 0;
    if (base->write) {
        rc = prepare(t);
    }
    close_cursors(t);
    if (rc != 0) {
        mdb_txn_abort(t->txn);
        goto done;
    }

    wait_for_space(t);
    rc = mdb_txn_commit(t->txn);
    if (rc == EIO && !file_system_accepts_writes(t->store->path)) {
        rc = ENOSPC; /* LMDB reports a short write as EIO */
    }
    if (rc == 0 && base->write) {
        (void)lmdb_store_note_list(t->store); /* Otherwise each transaction takes its own checksum. */
    }
    if (rc == 0 && base->write && t->store->bulk) {
        evict_appended(t->store);
    }
done:
    heap_end(&t->heap, rc == 0);
    map_read_release(&t->read);
    free(t);
    return lmdb_env_error(rc);
}

static void lmdb_txn_abort(struct txn *base) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    close_cursors(t);
    mdb_txn_abort(t->txn);
    heap_end(&t->heap, false);
    map_read_release(&t->read);
    free(t);
}

/* Values that were written together mostly follow each other in the file, and then become one request. */
static void lmdb_txn_prefetch(struct txn *base, enum txn_table table, struct slice key, size_t count) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    const uint8_t *start = NULL;
    size_t size = 0;
    MDB_cursor *cursor;
    MDB_val k = to_val(key), v;
    if (cursor_of(t, table, &cursor) != 0) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if (mdb_cursor_get(cursor, &k, &v, i == 0 ? MDB_SET : MDB_NEXT) != 0) {
            break;
        }
        if (k.mv_size != key.size || memcmp(k.mv_data, key.bytes, key.size - 1) != 0) {
            break;
        }
        if (v.mv_size < LARGE_MIN || v.mv_size > TXN_VALUE_MAX) {
            continue;
        }
        if ((uintptr_t)v.mv_data - ((uintptr_t)start + size) > PREFETCH_GAP_MAX) {
            map_prefetch(&t->read, start, size);
            start = v.mv_data;
        }
        size = (size_t)((const uint8_t *)v.mv_data - start) + v.mv_size;
    }
    map_prefetch(&t->read, start, size);
}

static void lmdb_txn_forget(struct txn *base) {
    map_read_end(&lmdb_txn_of(base)->read);
}

int lmdb_txn_raise_format(struct txn *base, const char *format) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    MDB_val key = lmdb_text(STORE_FORMAT_KEY), value = lmdb_text(format), found;
    const int rc = mdb_get(t->txn, t->store->format_table, &key, &found);
    if (rc != 0) {
        return rc == MDB_NOTFOUND ? MDB_CORRUPTED : rc;
    }
    if (store_compare_keys(to_slice(found), to_slice(value)) >= 0) {
        return 0;
    }
    return mdb_put(t->txn, t->store->format_table, &key, &value, 0);
}

int lmdb_txn_record_files(struct txn *base, uint8_t count) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    MDB_val key = lmdb_text(STORE_FILES_KEY), value = {sizeof(count), &count};
    TRY(lmdb_txn_raise_format(base, FORMAT_VALUE_SPAN));
    return mdb_put(t->txn, t->store->format_table, &key, &value, 0);
}

static int lmdb_txn_require_forms(struct txn *base) {
    return lmdb_env_error(lmdb_txn_raise_format(base, FORMAT_VALUE_FORMS));
}

static const struct txn_ops lmdb_txn_ops = {
    .get = lmdb_txn_get,
    .put = lmdb_txn_put,
    .del = lmdb_txn_del,
    .seek = lmdb_txn_seek,
    .commit = lmdb_txn_commit,
    .abort = lmdb_txn_abort,
    .forget = lmdb_txn_forget,
    .prefetch = lmdb_txn_prefetch,
    .require_forms = lmdb_txn_require_forms,
};

static int begin_with_list(struct lmdb_store *s, bool write, MDB_txn **ret_txn, struct table_list *ret_list) {
    CHECK(pthread_mutex_lock(&s->list_mutex) == 0);
    const struct table_list last = s->list;
    CHECK(pthread_mutex_unlock(&s->list_mutex) == 0);

    TRY(mdb_txn_begin(s->env, NULL, write ? 0 : MDB_RDONLY, ret_txn));
    const int rc = table_list_begin(&last, *ret_txn, write, s->page_size, ret_list);
    if (rc != 0) {
        mdb_txn_abort(*ret_txn);
    }
    return rc;
}

int lmdb_store_note_list(struct lmdb_store *s) {
    struct table_list list = {0};
    MDB_txn *txn = NULL;
    TRY(lmdb_env_error(begin_with_list(s, false, &txn, &list)));
    mdb_txn_abort(txn);

    CHECK(pthread_mutex_lock(&s->list_mutex) == 0);
    s->list = list;
    CHECK(pthread_mutex_unlock(&s->list_mutex) == 0);
    return 0;
}

int lmdb_store_begin(struct store *base, bool write, struct txn **ret_txn) {
    struct lmdb_store *s = (struct lmdb_store *)base;
    struct lmdb_txn *t = calloc(1, sizeof(*t));
    if (!t) {
        return ERR_NOMEM;
    }
    t->base = (struct txn){.ops = &lmdb_txn_ops, .write = write};
    t->store = s;
    int rc = begin_with_list(s, write, &t->txn, &t->list);
    if (rc != 0) {
        free(t);
        return read_result(s, rc);
    }
    t->read = (struct map_read){.env = s->env, .base = s->map};
    heap_begin(&t->heap, &s->heap, t->txn, &t->read, write);
    t->heap.writes_heads = atomic_load(&s->allows_heads);
    *ret_txn = &t->base;
    return 0;
}

/* ---- reclaiming space ---- */

int lmdb_txn_compact(struct txn *base, uint64_t step_bytes) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    TRY(open_heap_cursors(t));
    return heap_reclaim(&t->heap, t->cursors, step_bytes);
}

int lmdb_txn_add_heads(struct txn *base, bool *ret_complete) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    TRY(open_heap_cursors(t));
    TRY(heads_add_some(&t->heap, t->cursors, t->store->format_table));
    *ret_complete = heads_are_complete(t->txn, t->store->format_table);
    return 0;
}

int lmdb_txn_gather_leaves(struct txn *base, enum txn_table table) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    MDB_cursor *cursor;
    TRY(cursor_of(t, table, &cursor));
    return leaf_gather(&t->read, cursor, t->store->format_table);
}

/* The pages that a commit has freed stay in use until the next one. LMDB skips an empty commit, so rewrite a row. */
int lmdb_txn_unpin(struct txn *base) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    char format[sizeof(FORMAT_VALUE_FORMS)];
    MDB_val key = lmdb_text(STORE_FORMAT_KEY), value;
    int rc = mdb_get(t->txn, t->store->format_table, &key, &value);
    if (rc == MDB_NOTFOUND && t->store->attached) {
        value = lmdb_text(FORMAT_VALUE); /* nothing else would restore the row */
    } else if (rc != 0 || value.mv_size > sizeof(format)) {
        return MDB_CORRUPTED;
    }
    value.mv_data = memcpy(format, value.mv_data, value.mv_size);
    return mdb_put(t->txn, t->store->format_table, &key, &value, 0);
}
