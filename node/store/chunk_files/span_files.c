/*
 * The files of a span. A file that is only read is opened without LMDB's lock file and write buffers, which costs one
 * descriptor and a few kilobytes. The writer therefore waits for its readers, and opens it again with both.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/store/inspect.h"
#include "node/store/chunk_files/span_internal.h"
#include "node/system/disk.h"

#define STAT_BLOCK 512
#define MAP_STEP 65536 /* a multiple of every page size */

void span_path(const struct span_store *s, uint32_t number, const char *suffix, char out[PATH_SIZE]) {
    int size;
    if (number == SPAN_HOME) {
        size = snprintf(out, PATH_SIZE, "%s%s", s->path, suffix);
    } else if (number == SPAN_INDEX) {
        size = snprintf(out, PATH_SIZE, "%s/index%s", s->path, suffix);
    } else {
        size = snprintf(out, PATH_SIZE, "%s/%" PRIu32 "%s", s->path, number, suffix);
    }
    CHECK(size > 0 && size < PATH_SIZE); /* store_open_span() has limited the path */
}

/* *out is all zeros after an error. */
static int stat_file(const struct span_store *s, uint32_t number, struct stat *out) {
    char path[PATH_SIZE];
    span_path(s, number, "/" STORE_DATA_NAME, path);
    if (stat(path, out) == 0) {
        return 0;
    }
    *out = (struct stat){0};
    if (errno == ENOENT) {
        return ERR_NOT_FOUND;
    }
    return lmdb_env_error(errno);
}

uint64_t span_length(const struct span_store *s, uint32_t number) {
    struct stat st;
    (void)stat_file(s, number, &st);
    return (uint64_t)st.st_size;
}

static uint64_t map_bytes_of(const struct span_store *s, uint32_t number) {
    struct stat st;
    if (!s->is_indexed) {
        return number == SPAN_HOME ? s->maps.home_bytes : s->options.map_size;
    }
    (void)stat_file(s, number, &st);
    const uint64_t planned = number == SPAN_INDEX ? s->maps.index_bytes : s->options.file_bytes;
    if (sys_has_holes()) {
        return MAX(planned, (uint64_t)st.st_size) + s->maps.slack_bytes;
    }
    /* After a kill on Windows, the length includes the slack already. */
    const uint64_t wanted = MAX(planned, (uint64_t)st.st_blocks * STAT_BLOCK) + s->maps.slack_bytes;
    return MAX(wanted, (uint64_t)st.st_size);
}

/* A map ends at the file size limit, so that LMDB refuses a write before the kernel does. */
struct store_options span_options(const struct span_store *s, uint32_t number, char path[PATH_SIZE]) {
    struct store_options options = s->options;
    const uint64_t map_bytes = map_bytes_of(s, number);
    span_path(s, number, "", path);
    options.path = path;
    options.map_size = MIN(map_bytes, options.file_limit / MAP_STEP * MAP_STEP);
    return options;
}

int span_blame(struct span_store *s, uint32_t number, int rc) {
    if (rc != ERR_CORRUPT && rc != ERR_IO) {
        return rc;
    }
    if (number == SPAN_INDEX) {
        atomic_store(&s->index_failed, true);
    } else {
        atomic_store(&s->blamed, number);
    }
    return rc;
}

/* Corruption before the first row makes the whole file unreadable. */
static int blame_tables(struct span_store *s, uint32_t number, int rc) {
    if (span_blame(s, number, rc) == ERR_CORRUPT) {
        atomic_store(&s->tables_failed, true);
    }
    return rc;
}

/* ---- opening and closing ---- */

static void lock(struct span_store *s) {
    CHECK(pthread_mutex_lock(&s->mutex) == 0);
}

static void unlock(struct span_store *s) {
    CHECK(pthread_mutex_unlock(&s->mutex) == 0);
}

static void leave_idle(struct span_store *s, struct span_file *f) {
    if (f->access == SPAN_READABLE && f->users == 0) {
        TAILQ_REMOVE(&s->idle, f, idle_link);
        s->idle_count--;
    }
}

/* Keeps new users out, waits for the present ones, and closes the file. The caller holds the mutex. */
static void close_file(struct span_store *s, struct span_file *f) {
    CHECK(f->access != SPAN_OPENING);
    leave_idle(s, f);
    f->access = SPAN_OPENING;
    while (f->users > 0) {
        CHECK(pthread_cond_wait(&s->changed, &s->mutex) == 0);
    }
    store_close(f->store);
    f->store = NULL;
    f->access = SPAN_CLOSED;
}

/* LMDB would replace a missing file by an empty one. */
static int attach(struct span_store *s, uint32_t number, enum span_access access, struct store **ret_store) {
    char path[PATH_SIZE];
    struct stat st;
    int rc = stat_file(s, number, &st);
    if (rc == ERR_NOT_FOUND) {
        atomic_store(&s->file_lost, true);
    }
    if (rc != 0) {
        return rc;
    }

    if (access == SPAN_WRITABLE) {
        const struct store_options options = span_options(s, number, path);
        return store_lmdb_attach(&options, ret_store);
    }
    span_path(s, number, "", path);
    const struct store_options options = {.path = path, .map_size = MAP_STEP, .read_only = true};
    return store_lmdb_attach(&options, ret_store); /* LMDB widens the map to the file */
}

static void close_idle_files(struct span_store *s) {
    lock(s);
    while (!TAILQ_EMPTY(&s->idle)) {
        close_file(s, TAILQ_FIRST(&s->idle));
    }
    unlock(s);
}

/* Releases the mutex while it reads the disk. */
static int open_file(struct span_store *s, struct span_file *f, enum span_access access) {
    struct store *store = NULL;
    if (f->store && !store_in_place(f->store)) { /* closing it might destroy the last copy */
        atomic_store(&s->file_lost, true);
        return ERR_NOT_FOUND;
    }
    close_file(s, f);
    f->access = SPAN_OPENING;

    unlock(s);
    atomic_fetch_add(&s->opens, 1);
    int rc = attach(s, f->number, access, &store);
    if (rc == ERR_NOMEM || rc == ERR_NO_FILES) {
        close_idle_files(s);
        rc = attach(s, f->number, access, &store);
    }
    lock(s);

    f->store = store;
    f->access = rc == 0 ? access : SPAN_CLOSED;
    CHECK(pthread_cond_broadcast(&s->changed) == 0);
    return blame_tables(s, f->number, rc);
}

struct span_counts store_span_counts(const struct store *base) {
    const struct span_store *s = (const struct span_store *)base;
    return (struct span_counts){atomic_load(&s->opens), atomic_load(&s->lookups), atomic_load(&s->deletion_commits)};
}

int store_inspect_leaves(const char *path, uint64_t *ret_count, uint64_t *ret_jumps) {
    struct store *store;
    struct txn *txn;
    TRY(store_lmdb_attach(&(const struct store_options){.path = path, .map_size = MAP_STEP, .read_only = true},
                          &store));
    const int rc = store_begin(store, false, &txn);
    if (rc == 0) {
        const struct leaf_survey leaves = store_lmdb_survey_leaves(txn, TABLE_CHUNKS);
        *ret_count = leaves.count;
        *ret_jumps = leaves.jumps;
        store_abort(txn);
    }
    store_close(store);
    return rc;
}

/* The file may be removed during a wait. */
static struct span_file *await_file(struct span_store *s, uint32_t number) {
    struct span_file *f = span_file_find(s, number);
    while (f && f->access == SPAN_OPENING) {
        CHECK(pthread_cond_wait(&s->changed, &s->mutex) == 0);
        f = span_file_find(s, number);
    }
    return f;
}

int span_file_acquire(struct span_store *s, uint32_t number, enum span_access access, struct span_file **ret_file) {
    int rc = 0;
    CHECK(access == SPAN_READABLE || access == SPAN_WRITABLE);
    lock(s);
    struct span_file *f = await_file(s, number);
    if (!f) {
        rc = ERR_NOT_FOUND;
    } else if (f->access == access || f->access == SPAN_WRITABLE) {
        leave_idle(s, f);
    } else {
        rc = open_file(s, f, access);
    }
    if (rc == 0) {
        f->users++;
        *ret_file = f;
    }
    unlock(s);
    return rc;
}

static void become_idle(struct span_store *s, struct span_file *f) {
    if (f->access == SPAN_OPENING) {
        CHECK(pthread_cond_broadcast(&s->changed) == 0);
        return;
    }
    if (f->access == SPAN_WRITABLE) {
        close_file(s, f);
        return;
    }
    TAILQ_INSERT_TAIL(&s->idle, f, idle_link);
    s->idle_count++;
    if (s->idle_count > s->maps.idle_files_max) {
        close_file(s, TAILQ_FIRST(&s->idle));
    }
}

void span_file_release(struct span_store *s, struct span_file *f) {
    lock(s);
    CHECK(f->users > 0);
    f->users--;
    if (f->users == 0) {
        become_idle(s, f);
    }
    unlock(s);
}

/* ---- the table ---- */

struct span_file *span_file_find(const struct span_store *s, uint32_t number) {
    struct span_file *f;
    HASH_FIND(hh, s->files, &number, sizeof(number), f);
    return f;
}

struct span_file *span_last_file(const struct span_store *s) {
    struct span_file *f = s->files;
    while (f->hh.next) {
        f = f->hh.next;
    }
    return f;
}

int span_file_add(struct span_store *s, uint32_t number, struct span_file **ret_file) {
    *ret_file = span_file_find(s, number);
    if (*ret_file) {
        return 0;
    }
    struct span_file *f = calloc(1, sizeof(*f));
    if (!f) {
        return ERR_NOMEM;
    }
    f->number = number;

    lock(s);
    HASH_ADD(hh, s->files, number, sizeof(f->number), f);
    TAILQ_INSERT_TAIL(&s->unindexed, f, unindexed_link);
    unlock(s);
    atomic_fetch_add(&s->count, 1);
    *ret_file = f;
    return 0;
}

void span_file_forget(struct span_store *s, struct span_file *f) {
    lock(s);
    CHECK(await_file(s, f->number) == f);
    close_file(s, f);
    HASH_DEL(s->files, f);
    if (!f->indexed) {
        TAILQ_REMOVE(&s->unindexed, f, unindexed_link);
    }
    CHECK(pthread_cond_broadcast(&s->changed) == 0);
    unlock(s);

    atomic_fetch_sub(&s->count, 1);
    atomic_fetch_sub(&s->used_bytes, f->used_bytes);
    atomic_fetch_sub(&s->spare_bytes, f->spare_bytes);
    holes_release(&f->holes);
    free(f);
}

void span_file_set_indexed(struct span_store *s, struct span_file *f, bool indexed) {
    f->index_from = (struct digest){{0}};
    if (f->indexed == indexed) {
        return;
    }
    lock(s);
    if (indexed) {
        TAILQ_REMOVE(&s->unindexed, f, unindexed_link);
    } else {
        TAILQ_INSERT_TAIL(&s->unindexed, f, unindexed_link);
    }
    f->indexed = indexed;
    unlock(s);
}

int span_list_files(struct span_store *s, bool all, struct buf *out) {
    const struct span_file *f;
    lock(s);
    if (all) {
        for (f = s->files; f; f = f->hh.next) {
            buf_append(out, &f->number, sizeof(f->number));
        }
    } else {
        TAILQ_FOREACH(f, &s->unindexed, unindexed_link) {
            buf_append(out, &f->number, sizeof(f->number));
        }
    }
    unlock(s);
    return out->error;
}

/* ---- sizes ---- */

void span_file_set_used(struct span_store *s, struct span_file *f, uint64_t used_bytes) {
    struct stat st;
    (void)stat_file(s, f->number, &st);
    const uint64_t allocated = (uint64_t)MIN(st.st_size, st.st_blocks * STAT_BLOCK);
    const uint64_t spare_bytes = allocated - MIN(used_bytes, allocated);

    atomic_fetch_add(&s->used_bytes, used_bytes - f->used_bytes);
    atomic_fetch_add(&s->spare_bytes, spare_bytes - f->spare_bytes);
    f->file_bytes = (uint64_t)st.st_size;
    f->used_bytes = used_bytes;
    f->spare_bytes = spare_bytes;
    f->kept_bytes = MIN(f->kept_bytes, spare_bytes);
}

void span_file_measure(struct span_store *s, struct span_file *f) {
    span_file_set_used(s, f, store_used_bytes(f->store));
    if (!sys_has_holes()) { /* On Windows, a file that is open for writing is as long as its map. */
        f->file_bytes = lmdb_file_bytes((const struct lmdb_store *)f->store);
    }
    f->measured = true;
}

int span_file_remeasure(struct span_store *s, struct span_file *f) {
    TRY(span_file_acquire(s, f->number, SPAN_READABLE, &f));
    span_file_measure(s, f);
    span_file_release(s, f);
    return 0;
}

/* LMDB opens a truncated file, and reports its former rows. */
static int read_outline(const struct span_store *s, const struct span_visit *visit, struct span_outline *out) {
    struct slice key;
    struct stat st;
    TRY(stat_file(s, visit->file->number, &st));
    if ((uint64_t)st.st_size < lmdb_file_bytes((const struct lmdb_store *)visit->file->store)) {
        return ERR_DAMAGED;
    }
    TRY(txn_seek(visit->txn, TABLE_CHUNKS, (struct slice){0}, &key, NULL));
    if (key.size < DIGEST_SIZE) {
        return ERR_DAMAGED;
    }
    memcpy(out->first.bytes, key.bytes, DIGEST_SIZE);
    out->commit_id = store_lmdb_commit_id(visit->txn);
    return store_lmdb_count_rows(visit->txn, TABLE_CHUNKS, &out->rows);
}

/* An outline is not kept if the writer has committed meanwhile. */
static int renew_outline(struct span_store *s, uint32_t number, uint64_t commits, struct span_outline *out) {
    struct span_visit visit;
    TRY(span_visit_begin(s, number, false, &visit));
    const int rc = read_outline(s, &visit, out);
    lock(s);
    if (rc == 0 && visit.file->commits == commits) {
        visit.file->outline = *out;
        visit.file->has_outline = true;
    }
    unlock(s);
    span_visit_end(s, &visit);
    return rc;
}

int span_file_outline(struct span_store *s, uint32_t number, struct span_outline *out) {
    lock(s);
    const struct span_file *f = span_file_find(s, number);
    if (!f || !f->indexed) {
        unlock(s);
        return ERR_NOT_FOUND;
    }
    const bool has_outline = f->has_outline;
    const uint64_t commits = f->commits;
    *out = f->outline;
    unlock(s);
    if (has_outline) {
        return 0;
    }
    return renew_outline(s, number, commits, out);
}

/* ---- transactions on one file ---- */

int span_visit_begin(struct span_store *s, uint32_t number, bool write, struct span_visit *out) {
    *out = (struct span_visit){0};
    TRY(span_file_acquire(s, number, write ? SPAN_WRITABLE : SPAN_READABLE, &out->file));
    int rc = store_begin(out->file->store, write, &out->txn);
    if (rc != 0) {
        span_visit_end(s, out);
    }
    return blame_tables(s, number, rc);
}

int span_visit_commit(struct span_store *s, struct span_visit *visit) {
    struct span_file *f = visit->file;
    if (!f) {
        return 0;
    }
    int rc = store_commit(visit->txn);
    visit->txn = NULL;
    lock(s);
    f->commits++;
    f->has_outline = false;
    unlock(s);
    f->unpinned = false;
    span_file_measure(s, f);
    span_visit_end(s, visit);
    return span_blame(s, f->number, rc);
}

void span_visit_end(struct span_store *s, struct span_visit *visit) {
    if (visit->txn) {
        (void)span_blame(s, visit->file->number, visit->txn->error);
        store_abort(visit->txn);
    }
    if (visit->file) {
        span_file_release(s, visit->file);
    }
    *visit = (struct span_visit){0};
}
