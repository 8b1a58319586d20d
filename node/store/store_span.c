/* One store of chunks in several LMDB environments, for a disk that is larger than the largest file.
 *
 * File 0 is the environment in the store's directory, and file N the one in its subdirectory "N". Each is an ordinary
 * store that is checked and repaired by itself. File 0 holds all tables but CHUNKS, and records the number of files.
 * A row of CHUNKS may be in any file, so a read tries them in turn.
 *
 * A transaction puts all its chunks into one file, its target, and deletes rows wherever they are. It commits the
 * target first, so a crash never deletes a copy without its replacement. It can leave both, in different files. Reads
 * then return one of them, and the next deletion or replacement removes both.
 *
 * A reader must not see the target before its commit and another file after its commit: the chunk would be in neither.
 * So it takes its snapshots of all files at once, under a lock that the writer passes after it has committed the
 * target. A reader that comes before that sees no deletion, and one that comes after it sees the new copy. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/store/bulk_read_internal.h"
#include "node/store/disk_budget.h"
#include "node/store/store_impl.h"

#define PATH_SIZE 4096
#define MAP_STEP 65536 /* a multiple of every page size */
#define MAP_LEAST ((uint64_t)1 << 20)
#define REUSE_SHARE 8 /* a file that refused a write is used again when this share of its rows is deleted */

struct span_file {
    struct store *store;
    uint64_t usable_bytes;
    _Atomic uint64_t refused_at_bytes; /* its used bytes when it refused a write; 0: it has not */
};

struct span_store {
    struct store base;
    char path[PATH_SIZE];
    struct store_options options;
    atomic_bool may_grow;
    atomic_uint count;         /* only the writer raises it, after it has filled in the file */
    pthread_mutex_t snapshots; /* held while a reader begins */
    struct span_file files[STORE_FILES_MAX];
};

struct span_txn {
    struct txn base;
    struct span_store *store;
    unsigned target;
    unsigned count;                    /* of the files when it began */
    struct txn *txns[STORE_FILES_MAX]; /* a writer begins each when it is first needed */
};

/* ---- files ---- */

/* The files share the address space that the caller gave to the store. 0: none is left for this one. */
static uint64_t map_bytes_of(const struct span_store *s, unsigned index) {
    uint64_t left = s->options.map_size, limit = s->options.file_limit / MAP_STEP * MAP_STEP;
    for (unsigned i = 0; i < index; i++) {
        left -= MIN(left, limit);
    }
    return MIN(left, limit);
}

static int path_of(const struct span_store *s, unsigned index, const char *name, char out[PATH_SIZE]) {
    int size;
    if (index == 0) {
        size = snprintf(out, PATH_SIZE, "%s%s", s->path, name);
    } else {
        size = snprintf(out, PATH_SIZE, "%s/%u%s", s->path, index, name);
    }
    if (size < 0 || size >= PATH_SIZE) {
        return ERR_INVALID;
    }
    return 0;
}

static bool file_exists(const struct span_store *s, unsigned index) {
    char path[PATH_SIZE];
    return path_of(s, index, "/" STORE_DATA_NAME, path) == 0 && access(path, F_OK) == 0;
}

/* Opens or creates the file after the last. Its map ends at the limit, so LMDB refuses a write before the kernel does.
 */
static int open_next(struct span_store *s, struct store_report *report) {
    unsigned index = atomic_load(&s->count);
    char path[PATH_SIZE];
    struct store_options options = s->options;
    CHECK(index < STORE_FILES_MAX);
    uint64_t map_bytes = map_bytes_of(s, index);
    options.path = path;
    options.map_size = MAX(map_bytes, MAP_LEAST);
    s->files[index].usable_bytes = disk_budget_file_holds(map_bytes);
    TRY(path_of(s, index, "", path));
    return store_open_lmdb_file(&options, report, &s->files[index].store);
}

/* The new file is durable before file 0 records it, and recorded before it gets a row. */
static int add_file(struct span_store *s) {
    unsigned index = atomic_load(&s->count);
    TRY(open_next(s, NULL));
    int rc = store_lmdb_record_files(s->files[0].store, index + 1);
    if (rc != 0) {
        store_close(s->files[index].store);
        return rc;
    }
    atomic_store(&s->count, index + 1);
    return 0;
}

static unsigned files_allowed(const struct span_store *s) {
    unsigned count = atomic_load(&s->count);
    while (atomic_load(&s->may_grow) && count < STORE_FILES_MAX && map_bytes_of(s, count) >= MAP_LEAST) {
        count++;
    }
    return count;
}

/* A file can be full below its usable size, when its free pages are too scattered for large values. */
static bool has_space(struct span_file *f) {
    uint64_t used = store_used_bytes(f->store), refused_at = atomic_load(&f->refused_at_bytes);
    if (used <= refused_at - refused_at / REUSE_SHARE) {
        refused_at = 0;
        atomic_store(&f->refused_at_bytes, 0);
    }
    return refused_at == 0 && used < f->usable_bytes;
}

/* If no file has space and none can be added, the last one may still take the write, or refuses it. */
static unsigned choose_target(struct span_store *s) {
    unsigned count = atomic_load(&s->count), allowed = files_allowed(s);
    for (unsigned i = 0; i < count && allowed > 1; i++) {
        if (has_space(&s->files[i])) {
            return i;
        }
    }
    if (count >= allowed) {
        return count - 1;
    }
    if (add_file(s) != 0) {
        return count - 1;
    }
    return count;
}

/* ---- transactions ---- */

static struct span_txn *span_txn_of(struct txn *t) {
    return (struct span_txn *)t;
}

static unsigned files_of(const struct span_txn *t, enum txn_table table) {
    return table == TABLE_CHUNKS ? t->count : 1;
}

static int begin_in(struct span_txn *t, unsigned index) {
    if (t->txns[index]) {
        return 0;
    }
    return store_begin(t->store->files[index].store, t->base.write, &t->txns[index]);
}

/* A full disk must not make the store add files, so only a file that is near its limit counts as full. */
static int note_result(const struct span_txn *t, unsigned index, int rc) {
    struct span_file *f = &t->store->files[index];
    if (rc == ERR_NO_SPACE && store_lmdb_file_bytes(f->store) >= f->usable_bytes) {
        atomic_store(&f->refused_at_bytes, store_used_bytes(f->store));
    }
    return rc;
}

static int get_in(struct span_txn *t, unsigned index, enum txn_table table, struct slice key,
                  struct slice *ret_stored) {
    TRY(begin_in(t, index));
    return txn_get_stored_into(t->txns[index], table, key, t->base.destination, ret_stored);
}

static int delete_in(struct span_txn *t, unsigned index, enum txn_table table, struct slice key) {
    TRY(begin_in(t, index));
    return txn_del(t->txns[index], table, key);
}

static int seek_in(struct span_txn *t, unsigned index, enum txn_table table, struct slice key, struct slice *ret_key) {
    TRY(begin_in(t, index));
    return txn_seek_stored(t->txns[index], table, key, ret_key, NULL);
}

static int span_txn_get(struct txn *base, enum txn_table table, struct slice key, struct slice *ret_stored) {
    struct span_txn *t = span_txn_of(base);
    for (unsigned i = 0; i < files_of(t, table); i++) {
        int rc = get_in(t, i, table, key, ret_stored);
        if (rc != ERR_NOT_FOUND) {
            return rc;
        }
    }
    return ERR_NOT_FOUND;
}

/* Deletes the row in all files but `kept`. */
static int delete_except(struct span_txn *t, enum txn_table table, struct slice key, unsigned kept) {
    uint8_t copy[TXN_KEY_MAX]; /* the key may point into a page that the first deletion changes */
    int result = ERR_NOT_FOUND;
    memcpy(copy, key.bytes, key.size);
    for (unsigned i = 0; i < files_of(t, table); i++) {
        if (i == kept) {
            continue;
        }
        int rc = delete_in(t, i, table, (struct slice){copy, key.size});
        if (rc == 0) {
            result = 0;
        } else if (rc != ERR_NOT_FOUND) {
            return rc;
        }
    }
    return result;
}

static int span_txn_del(struct txn *base, enum txn_table table, struct slice key) {
    return delete_except(span_txn_of(base), table, key, STORE_FILES_MAX);
}

static int span_txn_put(struct txn *base, enum txn_table table, struct slice key, struct slice value,
                        struct slice sum) {
    struct span_txn *t = span_txn_of(base);
    unsigned index = table == TABLE_CHUNKS ? t->target : 0;
    int rc = delete_except(t, table, key, index);
    if (rc != 0 && rc != ERR_NOT_FOUND) {
        return rc;
    }
    TRY(begin_in(t, index));
    return note_result(t, index, txn_put_stored(t->txns[index], table, key, value, sum));
}

static bool sorts_before(struct slice a, struct slice b) {
    int order = memcmp(a.bytes, b.bytes, MIN(a.size, b.size));
    return order != 0 ? order < 0 : a.size < b.size;
}

static int span_txn_seek(struct txn *base, enum txn_table table, struct slice key, struct slice *ret_key,
                         struct slice *ret_stored) {
    struct span_txn *t = span_txn_of(base);
    struct txn *first = NULL;
    struct slice lowest = {0}, found;
    for (unsigned i = 0; i < files_of(t, table); i++) {
        int rc = seek_in(t, i, table, key, &found);
        if (rc != 0 && rc != ERR_NOT_FOUND) {
            return rc;
        }
        if (rc == 0 && (!first || sorts_before(found, lowest))) {
            first = t->txns[i];
            lowest = found;
        }
    }
    *ret_key = lowest;
    if (!first) {
        return ERR_NOT_FOUND;
    }
    if (!ret_stored) {
        return 0;
    }
    return txn_seek_stored(first, table, key, ret_key, ret_stored);
}

static void span_txn_abort(struct txn *base) {
    struct span_txn *t = span_txn_of(base);
    for (unsigned i = 0; i < STORE_FILES_MAX; i++) {
        if (t->txns[i]) {
            store_abort(t->txns[i]);
        }
    }
    free(t);
}

static int commit_in(struct span_txn *t, unsigned index) {
    struct txn *txn = t->txns[index];
    t->txns[index] = NULL;
    if (!txn) {
        return 0;
    }
    return store_commit(txn);
}

static int commit_target_first(struct span_txn *t) {
    int rc = note_result(t, t->target, commit_in(t, t->target));
    CHECK(pthread_mutex_lock(&t->store->snapshots) == 0);
    CHECK(pthread_mutex_unlock(&t->store->snapshots) == 0);
    if (rc != 0) {
        return rc;
    }
    for (unsigned i = 0; i < STORE_FILES_MAX; i++) {
        TRY(commit_in(t, i));
    }
    return 0;
}

/* LMDB writes and syncs nothing for a file that was only read. */
static int span_txn_commit(struct txn *base) {
    int rc = commit_target_first(span_txn_of(base));
    span_txn_abort(base);
    return rc;
}

static void span_txn_prefetch(struct txn *base, enum txn_table table, struct slice key, size_t count) {
    struct span_txn *t = span_txn_of(base);
    for (unsigned i = 0; i < STORE_FILES_MAX; i++) {
        if (t->txns[i]) {
            txn_prefetch(t->txns[i], table, key, count);
        }
    }
}

static void span_txn_forget(struct txn *base) {
    struct span_txn *t = span_txn_of(base);
    for (unsigned i = 0; i < STORE_FILES_MAX; i++) {
        if (t->txns[i]) {
            txn_forget(t->txns[i]);
        }
    }
}

/* The target's record commits together with the row. That of file 0 is the one that is read before a store is opened.
 */
static int span_txn_require_forms(struct txn *base) {
    struct span_txn *t = span_txn_of(base);
    TRY(begin_in(t, t->target));
    TRY(note_result(t, t->target, txn_require_forms(t->txns[t->target])));
    return txn_require_forms(t->txns[0]);
}

static const struct txn_ops span_txn_ops = {
    .get = span_txn_get,
    .put = span_txn_put,
    .del = span_txn_del,
    .seek = span_txn_seek,
    .commit = span_txn_commit,
    .abort = span_txn_abort,
    .forget = span_txn_forget,
    .prefetch = span_txn_prefetch,
    .require_forms = span_txn_require_forms,
};

/* ---- the store ---- */

static int begin_reading(struct span_txn *t) {
    int rc = 0;
    CHECK(pthread_mutex_lock(&t->store->snapshots) == 0);
    t->count = atomic_load(&t->store->count);
    for (unsigned i = 0; i < t->count; i++) {
        rc = begin_in(t, i);
        if (rc != 0) {
            break;
        }
    }
    CHECK(pthread_mutex_unlock(&t->store->snapshots) == 0);
    return rc;
}

static int begin_writing(struct span_txn *t) {
    t->target = choose_target(t->store);
    t->count = atomic_load(&t->store->count);
    return begin_in(t, 0);
}

static int span_begin(struct store *base, bool write, struct txn **ret_txn) {
    struct span_store *s = (struct span_store *)base;
    struct span_txn *t = calloc(1, sizeof(*t));
    if (!t) {
        return ERR_NOMEM;
    }
    t->base = (struct txn){.ops = &span_txn_ops, .write = write};
    t->store = s;
    int rc;
    if (write) {
        rc = begin_writing(t);
    } else {
        rc = begin_reading(t);
    }
    if (rc != 0) {
        span_txn_abort(&t->base);
        return rc;
    }
    *ret_txn = &t->base;
    return 0;
}

static uint64_t sum_of(const struct store *base, uint64_t (*bytes)(const struct store *s)) {
    const struct span_store *s = (const struct span_store *)base;
    uint64_t sum = 0;
    for (unsigned i = 0; i < atomic_load(&s->count); i++) {
        sum += bytes(s->files[i].store);
    }
    return sum;
}

static void for_each(struct store *base, void (*act)(struct store *s)) {
    struct span_store *s = (struct span_store *)base;
    for (unsigned i = 0; i < atomic_load(&s->count); i++) {
        act(s->files[i].store);
    }
}

static uint64_t span_used_bytes(const struct store *base) {
    return sum_of(base, store_used_bytes);
}

static uint64_t span_spare_bytes(const struct store *base) {
    return sum_of(base, store_spare_bytes);
}

static bool span_give_back(struct store *base, bool all) {
    struct span_store *s = (struct span_store *)base;
    bool more = false;
    for (unsigned i = 0; i < atomic_load(&s->count); i++) {
        if (store_return_space(s->files[i].store, all)) {
            more = true;
        }
    }
    return more;
}

static int span_reclaim(struct store *base, uint64_t allowed_bytes, uint64_t step_bytes) {
    struct span_store *s = (struct span_store *)base;
    for (unsigned i = 0; i < atomic_load(&s->count); i++) {
        int rc = store_reclaim(s->files[i].store, allowed_bytes, step_bytes);
        if (rc != 0) {
            return rc; /* an error, or one step was taken */
        }
    }
    return 0;
}

static void span_settle(struct store *base) {
    for_each(base, store_settle);
}

static void span_suspect(struct store *base) {
    for_each(base, store_suspect);
}

static bool span_in_place(const struct store *base) {
    const struct span_store *s = (const struct span_store *)base;
    for (unsigned i = 0; i < atomic_load(&s->count); i++) {
        if (!store_in_place(s->files[i].store)) {
            return false;
        }
    }
    return true;
}

static void span_close(struct store *base) {
    for_each(base, store_close);
    CHECK(pthread_mutex_destroy(&((struct span_store *)base)->snapshots) == 0);
    free(base);
}

static const struct store_ops span_ops = {
    .begin = span_begin,
    .close = span_close,
    .used_bytes = span_used_bytes,
    .spare_bytes = span_spare_bytes,
    .give_back = span_give_back,
    .reclaim = span_reclaim,
    .settle = span_settle,
    .suspect = span_suspect,
    .in_place = span_in_place,
};

void store_span_allow_files(struct store *base) {
    CHECK(base->ops == &span_ops);
    atomic_store(&((struct span_store *)base)->may_grow, true);
}

uint64_t store_span_limit_bytes(const struct store *base) {
    const struct span_store *s = (const struct span_store *)base;
    uint64_t sum = 0;
    CHECK(base->ops == &span_ops);
    for (unsigned i = 0, allowed = files_allowed(s); i < allowed; i++) {
        uint64_t refused_at = atomic_load(&s->files[i].refused_at_bytes);
        if (refused_at > 0) {
            sum += refused_at - refused_at / REUSE_SHARE;
        } else {
            sum += disk_budget_file_holds(map_bytes_of(s, i));
        }
    }
    return s->options.file_limit < s->options.map_size ? sum : 0;
}

/* ---- opening ---- */

static void report_missing(const struct span_store *s, unsigned index, struct store_report *report) {
    const struct slice none = {0};
    char path[PATH_SIZE];
    if (path_of(s, index, "/" STORE_DATA_NAME, path) == 0) {
        store_report_set(report, path, 0, "the file is missing, and was replaced by an empty one");
    }
    store_report_lost(report, TABLE_CHUNKS, none, none);
}

/* The record may be too low: file 0 was emptied, or a crash interrupted add_file(). */
static int open_others(struct span_store *s, struct store_report *report) {
    const unsigned recorded = store_lmdb_recorded_files(s->files[0].store);
    unsigned wanted = recorded;
    for (unsigned i = recorded; i < STORE_FILES_MAX; i++) {
        if (file_exists(s, i)) {
            wanted = i + 1;
        }
    }
    for (unsigned i = 1; i < wanted; i++) {
        if (!file_exists(s, i)) {
            report_missing(s, i, report);
        }
        TRY(open_next(s, report));
        atomic_store(&s->count, i + 1);
    }
    if (wanted > recorded && !s->options.read_only) {
        return store_lmdb_record_files(s->files[0].store, wanted);
    }
    return 0;
}

static int open_files(struct span_store *s, const char *path, struct store_report *report) {
    if ((size_t)snprintf(s->path, sizeof(s->path), "%s", path) >= sizeof(s->path)) {
        return ERR_INVALID;
    }
    TRY(open_next(s, report));
    atomic_store(&s->count, 1);
    return open_others(s, report);
}

int store_open_span(const struct store_options *options, struct store_report *report, struct store **ret_store) {
    CHECK(options->bulk && options->file_limit > 0 && report);
    struct span_store *s = calloc(1, sizeof(*s));
    if (!s) {
        return ERR_NOMEM;
    }
    s->base.ops = &span_ops;
    CHECK(pthread_mutex_init(&s->snapshots, NULL) == 0);
    s->options = *options;
    s->options.path = s->path;
    int rc = open_files(s, options->path, report);
    if (rc != 0) {
        span_close(&s->base);
        return rc;
    }
    *ret_store = &s->base;
    return 0;
}
