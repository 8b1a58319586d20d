/* The LMDB implementation of a store. Each table is a named database of one environment. */
#include "node/store/store.h"

#include <errno.h>
#include <fcntl.h>
#include <lmdb.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/store/file_system.h"
#include "node/store/format.h"
#include "node/store/headroom_internal.h"
#include "node/store/heap_internal.h"
#include "node/store/holes_internal.h"
#include "node/store/in_place_internal.h"
#include "node/store/lmdb_env_internal.h"
#include "node/store/map_read_internal.h"
#include "node/store/open_retry_internal.h"
#include "node/store/disk_budget.h"
#include "node/store/store_impl.h"

#define PATH_SIZE 4096
#define LARGE_MIN 4081 /* a value this large spans several pages, and the check reads only the first */
#define CACHED_TAIL ((uint64_t)16 << 20) /* the end of a bulk store leaves the page cache in steps of this size */
#define READ_AHEAD_ROWS 17               /* the rows of one full chunk */
#define PREFETCH_GAP_MAX 65536           /* between two values that are still read in one request */
#define RESTED_SLICES 4                  /* of the background check after a clean close */
#define UNPIN_MIN ((uint64_t)256 << 10)  /* less spare space is not worth a commit */
#define ROW_OVERHEAD 12                  /* LMDB's bytes for a row in a leaf */
/* LMDB writes pages before the commit only if a transaction has modified 2^17 of them, which is 32 times this size. */
#define UNSPILLED_MAX ((uint64_t)16 << 20)
#define LOCK_NAME "exclusive.lock"
#define FORMAT_VALUE STORE_FORMAT_PREFIX STORE_FORMAT_TEXT(STORE_FORMAT)
#define FORMAT_VALUE_SPAN STORE_FORMAT_PREFIX STORE_FORMAT_TEXT(STORE_FORMAT_SPAN)
#define FORMAT_VALUE_FORMS STORE_FORMAT_PREFIX STORE_FORMAT_TEXT(STORE_FORMAT_FORMS)

struct lmdb_store {
    struct store base;
    char path[PATH_SIZE];
    MDB_env *env;
    const uint8_t *map;
    size_t page_size;
    int lock_fd;
    bool limited; /* the check at opening had limits */
    bool rested;  /* the last close was clean */
    atomic_bool checking, suspected;
    struct pages_position checked; /* by store_check_slice() */
    unsigned slices;
    bool bulk;
    bool may_span; /* the caller knows STORE_FORMAT_SPAN */
    unsigned recorded_files;
    uint64_t evicted_bytes; /* of a bulk store: up to this offset nothing is left to evict */
    MDB_dbi tables[TABLE_COUNT];
    MDB_dbi format_table;
    struct heap heap;
    struct holes holes;
    bool unpinned; /* the last commit was that of unpin() */
    struct headroom headroom;
    struct space_wait space_wait;
};

struct lmdb_txn {
    struct txn base;
    struct lmdb_store *store;
    MDB_txn *txn;
    struct heap_txn heap;
    struct map_read read;
    MDB_cursor *cursors[TABLE_COUNT];      /* opened when first needed */
    uintptr_t counted_leaves[TABLE_COUNT]; /* the last leaf of each table that count_write() has counted */
    uint64_t counted_bytes;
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

static MDB_val text_val(const char *text) {
    return to_val((struct slice){(const uint8_t *)text, strlen(text)});
}

static bool is_text(MDB_val value, const char *text) {
    return value.mv_size == strlen(text) && memcmp(value.mv_data, text, value.mv_size) == 0;
}

/* Never lowers the format: STORE_FORMAT_FORMS includes the others. */
static int raise_format(const struct lmdb_store *s, MDB_txn *txn, const char *format) {
    MDB_val key = text_val(STORE_FORMAT_KEY), value = text_val(format), found;
    int rc = mdb_get(txn, s->format_table, &key, &found);
    return rc != 0 || is_text(found, FORMAT_VALUE_FORMS) ? rc : mdb_put(txn, s->format_table, &key, &value, 0);
}

static uint64_t file_bytes(const struct lmdb_store *s) {
    MDB_envinfo info;
    MDB_stat stat;
    CHECK(mdb_env_info(s->env, &info) == 0 && mdb_env_stat(s->env, &stat) == 0);
    return (uint64_t)(info.me_last_pgno + 1) * stat.ms_psize;
}

/* Without this, one large file would push everything else out of the page cache, the names among it. The pages are
 * synced already, and the kernel keeps those of the tree that are mapped. */
static void evict_appended(struct lmdb_store *s) {
    uint64_t end = file_bytes(s) / CACHED_TAIL * CACHED_TAIL;
    mdb_filehandle_t fd;
    if (end > s->evicted_bytes + CACHED_TAIL && mdb_env_get_fd(s->env, &fd) == 0) {
        uint64_t size = end - CACHED_TAIL - s->evicted_bytes;
        (void)posix_fadvise(fd, (off_t)s->evicted_bytes, (off_t)size, POSIX_FADV_DONTNEED);
        s->evicted_bytes += size;
    }
}

/* ---- transactions ---- */

static struct lmdb_txn *lmdb_txn_of(struct txn *t) {
    return (struct lmdb_txn *)t;
}

/*
 * Returns the table's cached cursor. A writer uses it for every access, because LMDB finds a key on the cursor's page
 * without descending from the root. That is the common case: a row is read and then written, and the rows of one client
 * are adjacent.
 */
static int cursor_of(struct lmdb_txn *t, enum txn_table table, MDB_cursor **ret_cursor) {
    MDB_cursor **c = &t->cursors[table];
    int rc = *c ? 0 : mdb_cursor_open(t->txn, t->store->tables[table], c);
    *ret_cursor = *c;
    return rc;
}

/* Resolves a row to its stored bytes, through the heap or by reading a large value from the file. */
static int follow(struct lmdb_txn *t, enum txn_table table, const MDB_val *key, const MDB_val *row,
                  struct slice *ret_stored) {
    if (heap_serves(table)) {
        return heap_follow(&t->heap, table, key, row, ret_stored);
    }
    *ret_stored = to_slice(*row);
    if (row->mv_size >= LARGE_MIN && row->mv_size <= t->base.destination.capacity) {
        return map_read_into(&t->read, row->mv_data, row->mv_size, t->base.destination.bytes, &ret_stored->bytes);
    }
    return row->mv_size < LARGE_MIN ? 0 : map_read(&t->read, row->mv_data, row->mv_size, &ret_stored->bytes);
}

/* Converts the result of a read. A bulk store keeps serving around a corrupt page until a write meets it. */
static int read_result(struct lmdb_store *s, int rc) {
    int status = lmdb_env_error(rc);
    if (status == ERR_CORRUPT && s->limited && !s->bulk && !atomic_exchange(&s->suspected, true)) {
        lmdb_env_suspect(s->path);
    }
    return status;
}

static int lmdb_txn_get(struct txn *base, enum txn_table table, struct slice key, struct slice *ret_stored) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    MDB_cursor *cursor;
    MDB_val k = to_val(key);
    MDB_val v;
    int rc = 0;
    if (base->write) {
        rc = cursor_of(t, table, &cursor);
        rc = rc ? rc : mdb_cursor_get(cursor, &k, &v, MDB_SET);
    } else {
        rc = mdb_get(t->txn, t->store->tables[table], &k, &v);
    }
    return read_result(t->store, rc || !ret_stored ? rc : follow(t, table, &k, &v, ret_stored));
}

static void *first_page(const MDB_val *stored) {
    return (uint8_t *)stored->mv_data - (uintptr_t)stored->mv_data % (uintptr_t)sysconf(_SC_PAGESIZE);
}

/*
 * To free a large value, LMDB reads its first page through the map. The following rows are usually deleted next, so
 * prefetch the first pages of them all.
 */
static void read_ahead(struct lmdb_txn *t, enum txn_table table, MDB_val key, MDB_val stored) {
    MDB_cursor *cursor;
    unsigned char cached = 1;
    if (mincore(first_page(&stored), 1, &cached) != 0 || (cached & 1) ||
        mdb_cursor_open(t->txn, t->store->tables[table], &cursor) != 0) {
        return;
    }
    for (int i = 0; i < READ_AHEAD_ROWS && mdb_cursor_get(cursor, &key, &stored, i == 0 ? MDB_SET : MDB_NEXT) == 0;
         i++) {
        (void)madvise(first_page(&stored), 1, MADV_WILLNEED);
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
    t->counted_bytes += added_bytes + (added_bytes < page_size ? added_bytes : page_size);
    t->base.page_bytes = t->counted_bytes + heap_copied_bytes(&t->heap, page_size);
    return rc == MDB_NOTFOUND ? 0 : rc;
}

static int lmdb_txn_del(struct txn *base, enum txn_table table, struct slice key) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    MDB_cursor *cursor;
    MDB_val k = to_val(key);
    MDB_val stored;
    TRY(lmdb_env_error(count_write(t, table, k, 0)));
    int rc = cursor_of(t, table, &cursor);
    rc = rc ? rc : mdb_cursor_get(cursor, &k, &stored, MDB_SET);
    if (rc == 0 && heap_serves(table)) {
        rc = heap_forget(&t->heap, table, &k, &stored);
    }
    if (rc == 0 && t->store->bulk && stored.mv_size >= LARGE_MIN) {
        read_ahead(t, table, k, stored);
    }
    if (rc == 0 && t->store->bulk) {
        rc = map_check_run(&t->read, stored.mv_data, stored.mv_size);
    }
    return lmdb_env_error(rc ? rc : mdb_cursor_del(cursor, 0));
}

/* Writes directly into LMDB's page, so that a large value is copied only once. */
static int put_row(MDB_cursor *cursor, MDB_val *key, struct slice value, struct slice sum) {
    MDB_val v = {.mv_size = value.size + sum.size};
    int rc = mdb_cursor_put(cursor, key, &v, MDB_RESERVE);
    if (rc == 0) {
        store_join(v.mv_data, value, sum);
    }
    return rc;
}

static int lmdb_txn_put(struct txn *base, enum txn_table table, struct slice key, struct slice value,
                        struct slice sum) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    MDB_cursor *cursor;
    MDB_val k = to_val(key);
    /* Delete first, so that the old overflow run is checked and a smaller value does not inherit it (exact_runs). */
    int status = t->store->bulk ? lmdb_txn_del(base, table, key) : 0;
    if (status != 0 && status != ERR_NOT_FOUND) {
        return status;
    }
    TRY(lmdb_env_error(count_write(t, table, k, ROW_OVERHEAD + key.size + value.size + sum.size)));
    int rc = cursor_of(t, table, &cursor);
    if (rc == 0) {
        rc = heap_serves(table) ? heap_put(&t->heap, table, cursor, &k, value, sum) : put_row(cursor, &k, value, sum);
    }
    map_read_end(&t->read); /* a write invalidates the results of earlier reads */
    return lmdb_env_error(rc);
}

static int lmdb_txn_seek(struct txn *base, enum txn_table table, struct slice key, struct slice *ret_key,
                         struct slice *ret_stored) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    MDB_cursor *cursor;
    MDB_val k = to_val(key);
    MDB_val v;
    int rc = cursor_of(t, table, &cursor);
    if (rc == 0) {
        rc = mdb_cursor_get(cursor, &k, &v, key.size > 0 ? MDB_SET_RANGE : MDB_FIRST);
    }
    if (rc == 0) {
        *ret_key = to_slice(k);
        rc = ret_stored ? follow(t, table, &k, &v, ret_stored) : 0;
    }
    return read_result(t->store, rc);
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
    int rc = 0;
    for (enum txn_table table = 0; table < TABLE_COUNT && rc == 0; table++) {
        rc = heap_serves(table) ? cursor_of(t, table, &cursor) : 0;
    }
    return rc;
}

static int prepare(struct lmdb_txn *t) {
    t->store->unpinned = false;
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
    headroom_yield(&s->headroom, file_bytes(s), t->base.page_bytes);
}

/* A failed commit loses its transaction, and LMDB does not report whether a write or the sync failed. So the store
 * waits before the commit. If the owner ends the wait, the commit is attempted anyway. */
static void wait_for_space(const struct lmdb_txn *t) {
    struct lmdb_store *s = t->store;
    bool waits = t->base.written_bytes > 0;
    while (waits && !headroom_fits(&s->headroom, file_bytes(s), t->base.page_bytes)) {
        return_unused_blocks(t);
        waits = space_wait_pause(&s->space_wait);
    }
}

static int lmdb_txn_commit(struct txn *base) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    int rc = base->write ? prepare(t) : 0;
    close_cursors(t);
    if (rc == 0) {
        wait_for_space(t);
        rc = mdb_txn_commit(t->txn);
        /* LMDB reports a short write as EIO */
        rc = rc == EIO && !file_system_accepts_writes(t->store->path) ? ENOSPC : rc;
    } else {
        mdb_txn_abort(t->txn);
    }
    if (rc == 0 && base->write && t->store->bulk) {
        evict_appended(t->store);
    }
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
    for (size_t i = 0; i < count && mdb_cursor_get(cursor, &k, &v, i == 0 ? MDB_SET : MDB_NEXT) == 0; i++) {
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

static int lmdb_txn_require_forms(struct txn *base) {
    struct lmdb_txn *t = lmdb_txn_of(base);
    int rc = raise_format(t->store, t->txn, FORMAT_VALUE_FORMS);
    return rc == MDB_NOTFOUND ? ERR_CORRUPT : lmdb_env_error(rc);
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

static int lmdb_store_begin(struct store *base, bool write, struct txn **ret_txn) {
    struct lmdb_store *s = (struct lmdb_store *)base;
    struct lmdb_txn *t = calloc(1, sizeof(*t));
    if (!t) {
        return ERR_NOMEM;
    }
    t->base = (struct txn){.ops = &lmdb_txn_ops, .write = write};
    t->store = s;
    int rc = mdb_txn_begin(s->env, NULL, write ? 0 : MDB_RDONLY, &t->txn);
    if (rc != 0) {
        free(t);
        return lmdb_env_error(rc);
    }
    t->read = (struct map_read){.env = s->env, .base = s->map};
    heap_begin(&t->heap, &s->heap, t->txn, &t->read, write);
    *ret_txn = &t->base;
    return 0;
}

/* ---- sizes ---- */

static uint64_t stat_bytes(const MDB_stat *stat) {
    return (stat->ms_branch_pages + stat->ms_leaf_pages + stat->ms_overflow_pages) * (uint64_t)stat->ms_psize;
}

/* Sums the pages of all tables. Free pages do not count, because later transactions reuse them. */
static bool look_at_used(const struct lmdb_store *s, uint64_t *ret_used) {
    MDB_txn *txn;
    MDB_stat stat;
    uint64_t used = 0;
    if (mdb_txn_begin(s->env, NULL, MDB_RDONLY, &txn) != 0) {
        return false;
    }
    for (size_t i = 0; i < TABLE_COUNT; i++) {
        if (mdb_stat(txn, s->tables[i], &stat) == 0) {
            used += stat_bytes(&stat);
        }
    }
    const MDB_dbi heap[] = {s->heap.segments, s->heap.usage};
    for (size_t i = 0; i < HEAP_DBS; i++) {
        if (mdb_stat(txn, heap[i], &stat) == 0) {
            used += stat_bytes(&stat);
        }
    }
    mdb_txn_abort(txn);
    *ret_used = used;
    return true;
}

static uint64_t lmdb_store_used_bytes(const struct store *base) {
    uint64_t used;
    return look_at_used((const struct lmdb_store *)base, &used) ? used : 0;
}

/*
 * The few pages of the free list and the table directory count as spare. Holes do not, because they are already part of
 * the file system's free space.
 */
static uint64_t lmdb_store_spare_bytes(const struct store *base) {
    const struct lmdb_store *s = (const struct lmdb_store *)base;
    uint64_t used, file = file_bytes(s), held = holes_allocated(s->env), ahead = headroom_bytes(&s->headroom, file);
    held -= ahead < held ? ahead : held;
    file = held < file ? held : file;
    return look_at_used(s, &used) && file > used ? file - used : 0;
}

/*
 * A reader that was killed, such as mdb_dump, keeps its slot, and with it every page that was freed since. No hole is
 * punched while the free list may still turn out to name pages that are in use.
 */
static bool lmdb_store_give_back(struct store *base, bool all) {
    struct lmdb_store *s = (struct lmdb_store *)base;
    uint64_t used, spare = lmdb_store_spare_bytes(base);
    (void)mdb_reader_check(s->env, NULL);
    if (atomic_load(&s->checking) || !look_at_used(s, &used)) {
        return false;
    }
    uint64_t bytes = disk_budget_to_return(used, spare, all);
    if (all) {
        s->holes.rests = 0;
    } else if (s->holes.kind == HOLES_WHOLE_EXTENTS) {
        bytes = disk_budget_to_return_cow(used, spare);
    }
    bool corrupt = s->holes.corrupt;
    bool more = bytes > 0 && holes_punch(s->env, &s->holes, bytes);
    if (s->holes.corrupt && !corrupt) {
        lmdb_env_suspect(s->path);
    }
    return more || holes_free_extents(s->env, &s->holes);
}

static int compact(struct lmdb_txn *t, uint64_t step_bytes) {
    TRY(open_heap_cursors(t));
    return heap_reclaim(&t->heap, t->cursors, step_bytes);
}

/* The pages that a commit has freed stay in use until the next one. LMDB skips an empty commit, so rewrite a row. */
static int unpin(struct lmdb_txn *t) {
    char format[sizeof(FORMAT_VALUE_FORMS)];
    MDB_val key = text_val(STORE_FORMAT_KEY), value;
    int rc = mdb_get(t->txn, t->store->format_table, &key, &value);
    if (rc != 0 || value.mv_size > sizeof(format)) {
        return MDB_CORRUPTED;
    }
    value.mv_data = memcpy(format, value.mv_data, value.mv_size);
    return mdb_put(t->txn, t->store->format_table, &key, &value, 0);
}

/* While freed pages cannot be returned, a step would only take more space. */
static int lmdb_store_reclaim(struct store *base, uint64_t allowed_bytes, uint64_t step_bytes) {
    struct lmdb_store *s = (struct lmdb_store *)base;
    struct txn *txn = NULL;
    const bool compacts = heap_has_garbage(&s->heap, allowed_bytes);
    const bool unpins = !s->unpinned && lmdb_store_spare_bytes(base) > allowed_bytes + UNPIN_MIN;
    if ((!compacts && !unpins) || atomic_load(&s->checking) || holes_are_pinned(s->env)) {
        return 0;
    }
    TRY(lmdb_store_begin(base, true, &txn));
    int rc = compacts ? compact(lmdb_txn_of(txn), step_bytes) : unpin(lmdb_txn_of(txn));
    if (rc != 0) {
        lmdb_txn_abort(txn);
        return lmdb_env_error(rc);
    }
    TRY(lmdb_txn_commit(txn));
    s->unpinned = !compacts;
    return 1;
}

/* ---- opening and closing ---- */

static void lmdb_store_close(struct store *base) {
    struct lmdb_store *s = (struct lmdb_store *)base;
    if (s->env) {
        mdb_env_close(s->env);
    }
    holes_release(&s->holes);
    if (s->limited) {
        lmdb_env_mark_clean(s->path, s->rested || !atomic_load(&s->checking));
    }
    if (s->lock_fd >= 0) {
        close(s->lock_fd);
    }
    free(s);
}

static void lmdb_store_settle(struct store *base) {
    lmdb_env_settle(((struct lmdb_store *)base)->path);
}

static void lmdb_store_suspect(struct store *base) {
    lmdb_env_suspect(((struct lmdb_store *)base)->path);
}

static bool lmdb_store_checking(const struct store *base) {
    return atomic_load(&((const struct lmdb_store *)base)->checking);
}

static int lmdb_store_check_slice(struct store *base) {
    struct lmdb_store *s = (struct lmdb_store *)base;
    int rc = lmdb_env_check_slice(s->env, &s->checked);
    if (rc == ERR_CORRUPT) {
        lmdb_env_suspect(s->path);
    } else if (rc == 0 && (s->checked.done || (s->rested && ++s->slices == RESTED_SLICES))) {
        atomic_store(&s->checking, false);
    }
    return rc;
}

static bool lmdb_store_in_place(const struct store *base) {
    const struct lmdb_store *s = (const struct lmdb_store *)base;
    char name[PATH_SIZE];
    mdb_filehandle_t fd;
    int length = snprintf(name, sizeof(name), "%s/" STORE_DATA_NAME, s->path);
    CHECK(length > 0 && (size_t)length < sizeof(name)); /* it was opened by that name */
    return mdb_env_get_fd(s->env, &fd) != 0 || in_place(fd, name);
}

static const struct store_ops lmdb_store_ops = {
    .begin = lmdb_store_begin,
    .close = lmdb_store_close,
    .used_bytes = lmdb_store_used_bytes,
    .spare_bytes = lmdb_store_spare_bytes,
    .give_back = lmdb_store_give_back,
    .reclaim = lmdb_store_reclaim,
    .settle = lmdb_store_settle,
    .suspect = lmdb_store_suspect,
    .in_place = lmdb_store_in_place,
    .checking = lmdb_store_checking,
    .check_slice = lmdb_store_check_slice,
};

static const struct store_ops read_only_ops = {
    .begin = lmdb_store_begin,
    .close = lmdb_store_close,
    .used_bytes = lmdb_store_used_bytes,
};

/*
 * An flock belongs to the open file, so it excludes other processes and a second opening by this one. The kernel
 * releases it however the process ends.
 */
static int lock_directory(const char *path, int *ret_fd) {
    char name[PATH_SIZE];
    int length = snprintf(name, sizeof(name), "%s/%s", path, LOCK_NAME);
    if (length < 0 || (size_t)length >= sizeof(name)) {
        return ERR_INVALID;
    }
    int fd = open_retrying(name, O_RDWR | O_CREAT | O_CLOEXEC);
    if (fd < 0) {
        return lmdb_env_error(errno);
    }
    if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        int rc = errno == EWOULDBLOCK ? ERR_IN_USE : ERR_IO;
        close(fd);
        return rc;
    }
    *ret_fd = fd;
    return 0;
}

/* Writes the format row. Returns ERR_VERSION if the environment already has tables. */
static int write_format(MDB_txn *txn, MDB_val *key, MDB_val *value) {
    MDB_dbi dbi;
    MDB_stat stat;
    int rc = mdb_dbi_open(txn, NULL, 0, &dbi);
    rc = rc ? rc : mdb_stat(txn, dbi, &stat);
    if (rc == 0 && stat.ms_entries > 0) {
        return ERR_VERSION;
    }
    rc = rc ? rc : mdb_dbi_open(txn, STORE_FORMAT_TABLE, MDB_CREATE, &dbi);
    rc = rc ? rc : mdb_put(txn, dbi, key, value, 0);
    return lmdb_env_error(rc);
}

/* A corrupt count is ignored: the caller also looks for the files themselves. */
static unsigned read_file_count(MDB_txn *txn, MDB_dbi dbi) {
    MDB_val key = text_val(STORE_FILES_KEY), value;
    unsigned count = mdb_get(txn, dbi, &key, &value) == 0 && value.mv_size == 1 ? *(uint8_t *)value.mv_data : 1;
    return count >= 1 && count <= STORE_FILES_MAX ? count : 1;
}

/* A new environment gets the format record; any other must have it. */
static int check_format(struct lmdb_store *s, MDB_txn *txn) {
    MDB_dbi dbi;
    MDB_val key = text_val(STORE_FORMAT_KEY), wanted = text_val(FORMAT_VALUE), found;
    s->recorded_files = 1;
    int rc = mdb_dbi_open(txn, STORE_FORMAT_TABLE, 0, &dbi);
    if (rc != 0) {
        return rc == MDB_NOTFOUND ? write_format(txn, &key, &wanted) : lmdb_env_error(rc);
    }
    rc = mdb_get(txn, dbi, &key, &found);
    if (rc == 0 && (is_text(found, FORMAT_VALUE_FORMS) || (s->may_span && is_text(found, FORMAT_VALUE_SPAN)))) {
        s->recorded_files = read_file_count(txn, dbi);
        return s->may_span || s->recorded_files == 1 ? 0 : ERR_VERSION;
    }
    return rc == MDB_NOTFOUND || (rc == 0 && !is_text(found, FORMAT_VALUE)) ? ERR_VERSION : lmdb_env_error(rc);
}

unsigned store_lmdb_recorded_files(const struct store *base) {
    CHECK(base->ops == &lmdb_store_ops || base->ops == &read_only_ops);
    return ((const struct lmdb_store *)base)->recorded_files;
}

int store_lmdb_record_files(struct store *base, unsigned count) {
    struct lmdb_store *s = (struct lmdb_store *)base;
    uint8_t byte = (uint8_t)count;
    MDB_val files_key = text_val(STORE_FILES_KEY), files = {sizeof(byte), &byte};
    MDB_txn *txn;
    CHECK(base->ops == &lmdb_store_ops && s->may_span && count > 1 && count <= STORE_FILES_MAX);
    int rc = mdb_txn_begin(s->env, NULL, 0, &txn);
    if (rc != 0) {
        return lmdb_env_error(rc);
    }
    rc = raise_format(s, txn, FORMAT_VALUE_SPAN);
    rc = rc ? rc : mdb_put(txn, s->format_table, &files_key, &files, 0);
    if (rc != 0) {
        mdb_txn_abort(txn);
        return lmdb_env_error(rc);
    }
    rc = mdb_txn_commit(txn);
    s->recorded_files = rc == 0 ? count : s->recorded_files;
    return lmdb_env_error(rc);
}

uint64_t store_lmdb_file_bytes(const struct store *base) {
    CHECK(base->ops == &lmdb_store_ops);
    return file_bytes((const struct lmdb_store *)base);
}

static int open_tables(struct lmdb_store *s, bool recount) {
    struct map_read read = {.env = s->env, .base = s->map};
    MDB_txn *txn = NULL;
    int rc = lmdb_env_error(mdb_txn_begin(s->env, NULL, s->base.ops == &read_only_ops ? MDB_RDONLY : 0, &txn));
    if (rc != 0) {
        return rc;
    }
    rc = check_format(s, txn);
    rc = rc ? rc : lmdb_env_error(mdb_dbi_open(txn, STORE_FORMAT_TABLE, 0, &s->format_table));
    for (size_t i = 0; i < TABLE_COUNT && rc == 0; i++) {
        rc = lmdb_env_error(mdb_dbi_open(txn, txn_table_name(i), MDB_CREATE, &s->tables[i]));
    }
    rc = rc ? rc : lmdb_env_error(heap_open(&s->heap, txn, &read, s->tables, recount));
    map_read_release(&read);
    if (rc != 0) {
        mdb_txn_abort(txn);
        return rc;
    }
    return lmdb_env_error(mdb_txn_commit(txn));
}

static int fill(MDB_env *env) {
    struct lmdb_store s = {.env = env};
    return open_tables(&s, false);
}

/* The new directory becomes durable when open_store() syncs its parent, as the last step. */
static int make_directory(const char *path) {
    return mkdir(path, 0700) == 0 || errno == EEXIST ? 0 : lmdb_env_error(errno);
}

static int sync_parent(const char *path) {
    char parent[PATH_SIZE];
    int length = snprintf(parent, sizeof(parent), "%s/..", path);
    return length < 0 || (size_t)length >= sizeof(parent) ? ERR_INVALID : lmdb_env_sync_directory(parent);
}

/* LMDB's assertions fail on corrupt pages. LMDB aborts when this returns, so make the next start check everything. */
static void on_assertion(MDB_env *env, const char *message) {
    const char *path;
    (void)message;
    if (mdb_env_get_path(env, &path) == 0) {
        lmdb_env_suspect(path);
    }
}

static int open_store(const struct lmdb_env_options *options, unsigned flags, bool may_span,
                      struct store_report *report, struct store **ret_store) {
    bool suspect = false;
    CHECK(options->map_size > 0);
    int rc = make_directory(options->path);
    struct lmdb_store *s = rc ? NULL : calloc(1, sizeof(*s));
    if (!s) {
        return rc ? rc : ERR_NOMEM;
    }
    s->base.ops = &lmdb_store_ops;
    s->lock_fd = -1;
    s->may_span = may_span;
    int length = snprintf(s->path, sizeof(s->path), "%s", options->path);
    rc = length < 0 || (size_t)length >= sizeof(s->path) ? ERR_INVALID : 0;
    rc = rc ? rc : lock_directory(options->path, &s->lock_fd);
    rc = rc ? rc : lmdb_env_prepare(options, report, &suspect);
    rc = rc ? rc : lmdb_env_mark_in_use(options->path, &s->rested);
    if (rc == 0 && options->timeout_ns > 0) {
        lmdb_env_count_opening(options->path); /* before LMDB reads a page that may crash it */
    }
    rc = rc ? rc : lmdb_env_open(options->path, options->map_size, flags, &s->env);
    rc = rc ? rc : lmdb_env_error(mdb_env_set_assert(s->env, on_assertion));
    s->holes.kind = rc ? HOLES_PLAIN : holes_kind(s->env);
    s->map = rc ? NULL : map_base(s->env);
    rc = rc ? rc : open_tables(s, suspect);
    if (rc == ERR_CORRUPT && s->env) {
        lmdb_env_suspect(options->path);
    }
    if (rc == 0 && suspect) {
        lmdb_env_trust(options->path);
    }
    rc = rc ? rc : sync_parent(options->path);
    if (rc != 0) {
        lmdb_store_close(&s->base);
        return rc;
    }
    MDB_stat stat;
    CHECK(mdb_env_stat(s->env, &stat) == 0);
    s->page_size = stat.ms_psize;
    s->limited = options->timeout_ns > 0;
    atomic_store(&s->checking, options->reads_max > 0 && !suspect);
    *ret_store = &s->base;
    return 0;
}

static int open_read_only(const struct store_options *options, bool may_span, struct store_report *report,
                          struct store **ret_store) {
    const struct lmdb_env_options env = {.path = options->path, .exact_runs = options->bulk};
    struct lmdb_store *s = calloc(1, sizeof(*s));
    if (!s) {
        return ERR_NOMEM;
    }
    s->base.ops = &read_only_ops;
    s->lock_fd = -1;
    s->may_span = may_span;
    s->bulk = options->bulk;
    int rc = lmdb_env_inspect(&env, report);
    rc = rc ? rc : lmdb_env_open(options->path, options->map_size, MDB_RDONLY | MDB_NOLOCK, &s->env);
    s->map = rc ? NULL : map_base(s->env);
    rc = rc ? rc : open_tables(s, false);
    if (rc != 0) {
        lmdb_store_close(&s->base);
        return rc;
    }
    *ret_store = &s->base;
    return 0;
}

/* The kernel refuses every write beyond the limit, even inside the file. Not even a deletion could be committed. */
static int check_file_limit(const struct store_options *options, struct store_report *report) {
    char name[PATH_SIZE];
    struct stat st;
    (void)snprintf(name, sizeof(name), "%s/" STORE_DATA_NAME, options->path);
    if (options->file_limit == 0 || stat(name, &st) != 0 || (uint64_t)st.st_size <= options->file_limit) {
        return 0;
    }
    (void)snprintf(report->text, sizeof(report->text),
                   "%.200s is larger than the file size limit; raise the limit with ulimit -f", name);
    return ERR_NO_SPACE;
}

static void keep_headroom(struct lmdb_store *s, const struct store_options *options) {
    mdb_filehandle_t fd;
    CHECK(!options->bulk || options->headroom_bytes == 0);
    CHECK(mdb_env_get_fd(s->env, &fd) == 0);
    headroom_init(&s->headroom, fd, options->headroom_bytes, file_bytes(s));
    s->space_wait = options->space_wait;
}

static int open_shared(const struct store_options *options, bool may_span, struct store_report *report,
                       struct store **ret_store) {
    struct store_report unseen = {.text = ""};
    if (options->read_only) {
        return open_read_only(options, may_span, report ? report : &unseen, ret_store);
    }
    const struct lmdb_env_options env = {.path = options->path,
                                         .map_size = options->map_size,
                                         .timeout_ns = options->timeout_ms * UINT64_C(1000000),
                                         .reads_max = options->reads_max,
                                         .exact_runs = options->bulk,
                                         .fill = fill};
    report = report ? report : &unseen;
    int rc = check_file_limit(options, report);
    /* Only the tree is read through the map, and in a bulk store its pages lie far apart. */
    rc = rc ? rc : open_store(&env, options->bulk ? MDB_NORDAHEAD : 0, may_span, report, ret_store);
    if (rc == 0) {
        struct lmdb_store *s = (struct lmdb_store *)*ret_store;
        s->bulk = options->bulk;
        s->evicted_bytes = file_bytes(s);
        keep_headroom(s, options);
    }
    return rc;
}

int store_open_lmdb(const struct store_options *options, struct store_report *report, struct store **ret_store) {
    return open_shared(options, false, report, ret_store);
}

int store_open_lmdb_file(const struct store_options *options, struct store_report *report, struct store **ret_store) {
    return open_shared(options, true, report, ret_store);
}

/*
 * LMDB's lock is unnecessary: the caller serializes threads, and exclusive.lock excludes other processes. The sync is
 * needed because a killed process may have left data only in the page cache, and the caller treats all that it reads as
 * durable.
 */
int store_open_lmdb_unlocked(const struct store_options *options, struct store_report *report,
                             struct store **ret_store) {
    const struct lmdb_env_options env = {
        .path = options->path, .map_size = options->map_size, .irreplaceable = true, .fill = fill};
    int rc = open_store(&env, MDB_NOLOCK, false, report, ret_store);
    if (rc == 0) {
        keep_headroom((struct lmdb_store *)*ret_store, options);
        rc = lmdb_env_error(mdb_env_sync(((struct lmdb_store *)*ret_store)->env, 1));
        if (rc != 0) {
            store_close(*ret_store);
            *ret_store = NULL;
        }
    }
    return rc;
}
