/*
 * The writer's work on the files that take no new chunks: it punches holes, indexes them, gathers their leaves, and
 * drains the sparse ones. Each step is short and durable by itself, and returns 1 if it has done something, 0 if not,
 * or an error.
 */
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/store/chunk_files/span_internal.h"
#include "node/system/disk.h"

#define SPARE_SHARE 16 /* of a file's used bytes; a pass over its free list waits for that much spare space */
#define SPARSE_SHARE 8 /* a file is drained when less of it is in use, which adds at most 1/7 to the bytes written */
#define SMALL_SHARE 16 /* of the size of a full file */
#define SMALL_FILES_MAX 256
#define INDEX_STEP_MAX 512                  /* chunks */
#define ENTRY_BYTES 4096                    /* an entry may copy a page of the index */
#define DRAIN_STEP_MAX 64                   /* chunks */
#define SPARE_OVERHEAD ((uint64_t)48 << 10) /* LMDB's own pages, and those that the last commit pins */
#define UNINDEXED_MAX (2 * STORE_FILES_MAX)

/* ---- holes ---- */

/* The disk budget counts spare space as available, so it must be free before the free space runs out. */
static bool needs_all_spare(const struct span_store *s) {
    return atomic_load(&s->spare_bytes) > span_free_bytes(s);
}

/*
 * A deletion takes blocks in its file before it returns any. With thousands of files, a little in each would use up the
 * reserve, so they keep almost none when space is short (I21).
 */
static uint64_t spare_allowed(const struct span_file *f, bool all) {
    if (all) {
        return SPARE_OVERHEAD;
    }
    return SPAN_SPARE_MIN + f->used_bytes / SPARE_SHARE;
}

/* The pages that a commit has freed stay in use until the next one, which an old file may never get. */
static int unpin(struct span_store *s, struct span_file *f) {
    TRY(span_file_acquire(s, f->number, SPAN_WRITABLE, &f));
    int rc = store_lmdb_unpin(f->store);
    span_file_measure(s, f);
    span_file_release(s, f);
    TRY(span_blame(s, f->number, rc));
    f->unpinned = true;
    f->kept_bytes = 0;
    return 1;
}

/* The file that gains most from unpin(), or NULL. */
static struct span_file *find_pinned(const struct span_store *s, const struct span_file *excluded, bool all) {
    struct span_file *best = NULL;
    for (struct span_file *f = s->files; f; f = f->hh.next) {
        const bool is_due = f != excluded && !f->unpinned && f->spare_bytes > spare_allowed(f, all);
        if (is_due && (!best || f->spare_bytes > best->spare_bytes)) {
            best = f;
        }
    }
    return best;
}

int span_reclaim(struct store *base, uint64_t allowed_bytes, uint64_t step_bytes) {
    struct span_store *s = (struct span_store *)base;
    struct span_file *f = find_pinned(s, NULL, true);
    (void)step_bytes;
    if (!f || atomic_load(&s->spare_bytes) <= allowed_bytes + SPAN_SPARE_MIN) {
        return 0;
    }
    int rc = unpin(s, f);
    if (rc == ERR_NOT_FOUND) {
        return 0;
    }
    return rc;
}

static uint64_t returnable_bytes(const struct span_file *f) {
    return f->spare_bytes - f->kept_bytes;
}

/* A pass that has begun is finished first. */
static struct span_file *find_punchable(const struct span_store *s, bool all) {
    struct span_file *best = NULL;
    uint64_t best_bytes = 0;
    for (struct span_file *f = s->files; f; f = f->hh.next) {
        const uint64_t bytes = returnable_bytes(f);
        if (f == s->target) {
            continue;
        }
        if (f->punching) {
            return f;
        }
        if (bytes > spare_allowed(f, all) && bytes > best_bytes) {
            best = f;
            best_bytes = bytes;
        } else if (!best && f->holes.extents.next < f->holes.extents.count) {
            best = f; /* its extents have waited for free space */
        }
    }
    return best;
}

static void punch(struct span_store *s, struct span_file *f, bool all) {
    f->punching = false;
    if (!sys_has_holes()) {
        f->kept_bytes = f->spare_bytes;
        return;
    }
    if (span_file_acquire(s, f->number, SPAN_WRITABLE, &f) != 0) {
        f->kept_bytes = f->spare_bytes; /* the other files go first, and unpin() tries again */
        f->unpinned = false;
        return;
    }
    f->punching = store_lmdb_return_space(f->store, &f->holes, all);
    span_file_measure(s, f);
    span_file_release(s, f);
    if (f->holes.rests > 0) {
        f->kept_bytes = f->spare_bytes; /* a whole pass has released nothing */
    }
}

/* The commit takes blocks too, so on a full disk the holes follow at once. */
static int unpin_step(struct span_store *s, uint64_t step_bytes) {
    const bool all = needs_all_spare(s);
    struct span_file *f = find_pinned(s, s->target, all);
    (void)step_bytes;
    if (!f) {
        return 0;
    }
    const int rc = unpin(s, f);
    if (rc > 0 && all) {
        punch(s, f, true);
    }
    return rc;
}

bool span_return_space(struct store *base, bool all) {
    struct span_store *s = (struct span_store *)base;
    struct store *index = atomic_load(&s->index);
    if (index) {
        (void)store_return_space(index, all);
    }
    if (all || !span_may_append(s)) {
        span_stop_appending(s);
    }
    punch(s, s->target, all);

    struct span_file *f = find_punchable(s, all || needs_all_spare(s));
    if (!f) {
        return s->target->punching;
    }
    const uint64_t before = returnable_bytes(f);
    punch(s, f, true);
    return s->target->punching || f->punching || returnable_bytes(f) < before;
}

/* ---- indexing ---- */

struct entry_batch {
    struct span_entry entries[INDEX_STEP_MAX];
    size_t count;
    struct digest next;
    bool is_last;
};

/* Lists up to `count_max` chunks from the file itself, and measures it. */
static int list_chunks(struct span_store *s, struct span_file *f, struct digest from, size_t count_max,
                       struct entry_batch *out) {
    struct span_visit visit;
    int rc = 0;
    CHECK(count_max <= INDEX_STEP_MAX);
    TRY(span_visit_begin(s, f->number, false, &visit));
    span_file_measure(s, f);

    *out = (struct entry_batch){.next = from};
    while (out->count < count_max && !out->is_last) {
        struct span_entry entry = {.number = f->number};
        rc = span_first_chunk(s, &visit, &out->next, &entry.digest);
        if (rc != 0) {
            break;
        }
        out->entries[out->count++] = entry;
        out->next = entry.digest;
        out->is_last = !span_digest_advance(&out->next);
    }
    span_visit_end(s, &visit);

    if (rc == ERR_NOT_FOUND) {
        out->is_last = true;
        return 0;
    }
    return rc;
}

/* A file that waits for indexing, if more than `allowed` do. */
static struct span_file *find_unindexed(const struct span_store *s, unsigned allowed) {
    struct span_file *f;
    unsigned count = 0;
    TAILQ_FOREACH(f, &s->unindexed, unindexed_link) {
        if (f == s->home || f == s->target) {
            continue;
        }
        if (count == allowed) {
            return f;
        }
        count++;
    }
    return NULL;
}

static int index_chunks(struct span_store *s, struct span_file *f, size_t count_max) {
    struct entry_batch batch;
    if (span_free_bytes(s) == 0) {
        return ERR_NO_SPACE;
    }
    TRY(span_upgrade(s));
    TRY(list_chunks(s, f, f->index_from, count_max, &batch));
    TRY(span_index_add(s, f, batch.entries, batch.count, batch.is_last));
    f->index_from = batch.next;
    return 0;
}

static size_t index_step_count(uint64_t step_bytes) {
    return MIN(step_bytes / ENTRY_BYTES + 1, INDEX_STEP_MAX);
}

static int index_step(struct span_store *s, uint64_t step_bytes) {
    struct span_file *f = find_unindexed(s, 0);
    if (!f || atomic_load(&s->allowed) < SPAN_INDEXED) {
        return 0;
    }
    TRY(index_chunks(s, f, index_step_count(step_bytes)));
    return 1;
}

/* A file whose tally is corrupt gains nothing from summaries. */
static bool needs_summaries(struct span_store *s, struct span_file *f) {
    struct span_tally tally;
    if (!f->indexed || f->is_summarized) {
        return false;
    }
    f->is_summarized = span_index_tally(s, f->number, &tally) != 0 || tally.commit_id != 0;
    return !f->is_summarized;
}

/* The migration from STORE_FORMAT_INDEXED: indexes each file again. Its entries serve lookups meanwhile. */
static int summary_step(struct span_store *s, uint64_t step_bytes) {
    if (atomic_load(&s->allowed) < SPAN_SUMMARIZED) {
        return 0;
    }
    for (struct span_file *f = s->files; f; f = f->hh.next) {
        if (needs_summaries(s, f)) {
            TRY(index_chunks(s, f, index_step_count(step_bytes)));
            return 1;
        }
    }
    return 0;
}

int span_catch_up(struct span_store *s) {
    struct span_file *f;
    while ((f = find_unindexed(s, UNINDEXED_MAX)) != NULL) {
        TRY(index_chunks(s, f, INDEX_STEP_MAX));
    }
    return 0;
}

/* Small files fill faster than the steps index them. Each lookup would then open them all, because few stay open. */
int span_keep_up(struct span_store *s) {
    if (s->options.address_bytes == 0 || !s->is_indexed || atomic_load(&s->index_failed)) {
        return 0;
    }
    struct span_file *f = find_unindexed(s, s->maps.idle_files_max / 2);
    if (!f) {
        return 0;
    }
    const int rc = index_chunks(s, f, INDEX_STEP_MAX);
    return span_may_skip(rc) ? 0 : rc;
}

/* A crash after a deletion leaves an outdated size in the index. This is not urgent, so it never counts as a step. */
static int measure_step(struct span_store *s, uint64_t step_bytes) {
    (void)step_bytes;
    for (struct span_file *f = s->files; f; f = f->hh.next) {
        if (!f->measured) {
            return span_file_remeasure(s, f);
        }
    }
    return 0;
}

/* ---- leaves ---- */

/* This reaches the files of earlier releases, and those whose leaves deletions have scattered again. */
static int gather_step(struct span_store *s, uint64_t step_bytes) {
    (void)step_bytes;
    for (struct span_file *f = s->files; f; f = f->hh.next) {
        if (atomic_exchange(&f->is_warm, false) && f != s->target) {
            TRY(span_gather(s, f, span_free_bytes(s)));
            return 1;
        }
    }
    return 0;
}

/* ---- compaction ---- */

static bool is_small(const struct span_store *s, const struct span_file *f) {
    return f->used_bytes < MIN(s->options.file_bytes, s->options.file_limit) / SMALL_SHARE;
}

/* Where holes return nothing, only a copy keeps the disk usage near the live data. */
static bool is_sparse(const struct span_file *f) {
    const bool is_wasteful = f->unpinned && f->kept_bytes > SPAN_SPARE_MIN + f->used_bytes / 2;
    return is_wasteful || f->used_bytes <= f->file_bytes / SPARSE_SHARE;
}

/*
 * Marks the files to drain, and returns the emptiest. Small files are merged all at once, so that they fill large
 * ones. One at a time, their chunks would be copied from one small file to the next.
 */
static struct span_file *plan_drains(struct span_store *s) {
    struct span_file *best = NULL;
    unsigned small_count = 0;
    for (const struct span_file *f = s->files; f; f = f->hh.next) {
        if (f->drain == SPAN_DRAIN_NONE && is_small(s, f)) {
            small_count++;
        }
    }
    for (struct span_file *f = s->files; f; f = f->hh.next) {
        if (f == s->home || f == s->target) {
            continue;
        }
        const bool is_surplus = small_count > SMALL_FILES_MAX && is_small(s, f);
        if (f->drain == SPAN_DRAIN_NONE && (is_sparse(f) || is_surplus)) {
            f->drain = SPAN_DRAIN_DUE;
            f->drain_from = (struct digest){{0}};
        }
        if (f->drain == SPAN_DRAIN_DUE && (!best || f->used_bytes < best->used_bytes)) {
            best = f;
        }
    }
    return best;
}

static int stop_at_chunk(void *ctx, const struct pages_row *row) {
    (void)ctx;
    return row->key.size > DIGEST_SIZE ? ERR_EXISTS : 0;
}

/* Reads every table, because a corrupt name or header makes that of the chunks look empty. ERR_EXISTS. */
static int check_empty(struct span_store *s, const struct span_file *f) {
    const struct pages_visit visit = {.row = stop_at_chunk};
    char path[PATH_SIZE];
    span_path(s, f->number, "/" STORE_DATA_NAME, path);
    return span_blame(s, f->number, pages_check(path, &(const struct pages_options){.visit = &visit}, NULL));
}

/* The record goes first, or the next start would report the file as lost. */
static int remove_if_empty(struct span_store *s, struct span_file *f) {
    char path[PATH_SIZE];
    struct entry_batch left;
    TRY(list_chunks(s, f, (struct digest){{0}}, 1, &left));
    int rc = ERR_EXISTS;
    if (left.count == 0) {
        rc = check_empty(s, f);
    }
    if (rc == ERR_EXISTS) {
        f->drain = SPAN_DRAIN_BLOCKED;
        return 0;
    }
    TRY(rc);

    TRY(span_index_forget_file(s, f->number));
    span_path(s, f->number, "", path);
    span_file_forget(s, f);
    return lmdb_env_remove(path);
}

/* A corrupt chunk stays where it is until the scrub replaces it. */
static int move_chunks(struct span_store *s, struct span_file *f, const struct entry_batch *batch,
                       uint64_t step_bytes) {
    struct txn *txn;
    size_t moved = 0;
    TRY(store_begin(&s->base, true, &txn));
    for (; moved < batch->count && store_txn_bytes(txn) < step_bytes; moved++) {
        int rc = span_txn_move(txn, &batch->entries[moved]);
        if (rc != 0 && rc != ERR_DAMAGED) {
            store_abort(txn);
            return rc;
        }
    }
    TRY(store_commit(txn));

    if (moved < batch->count) {
        f->drain_from = batch->entries[moved].digest;
        return 0;
    }
    f->drain_from = batch->next;
    if (batch->is_last && f != s->target) {
        return remove_if_empty(s, f);
    }
    return 0;
}

/* A copy never takes space from the reserve. A full disk gets its space back through holes and empty files (I21). */
static int drain_step(struct span_store *s, uint64_t step_bytes) {
    struct entry_batch batch;
    struct span_file *f = plan_drains(s);
    if (!f || !atomic_load(&s->index)) {
        return 0;
    }
    if (f->used_bytes == 0) {
        TRY(remove_if_empty(s, f));
        return 1;
    }
    if (span_free_bytes(s) < 2 * step_bytes) {
        return 0;
    }
    TRY(list_chunks(s, f, f->drain_from, DRAIN_STEP_MAX, &batch));
    TRY(move_chunks(s, f, &batch, step_bytes));
    return 1;
}

/* Without holes, the target returns its free pages only when it has been replaced, which must not wait for a write. */
static int retire_step(struct span_store *s, uint64_t step_bytes) {
    (void)step_bytes;
    if (sys_has_holes() || s->target == s->home || s->target->spare_bytes <= SPAN_SPARE_MIN) {
        return 0;
    }
    return span_choose_target(s);
}

int store_span_maintain(struct store *base, uint64_t step_bytes) {
    static int (*const steps[])(struct span_store *, uint64_t) = {retire_step,  drain_step,   unpin_step, index_step,
                                                                  measure_step, summary_step, gather_step};
    struct span_store *s = (struct span_store *)base;
    int result = 0;
    CHECK(step_bytes > 0);
    if (s->options.read_only) {
        return 0;
    }
    if (atomic_load(&s->index_failed) || atomic_load(&s->tables_failed)) {
        return ERR_CORRUPT;
    }

    for (size_t i = 0; i < COUNT_OF(steps); i++) {
        int rc = steps[i](s, step_bytes);
        if (rc < 0 && !span_may_skip(rc)) {
            return rc;
        }
        result = MAX(result, rc);
    }
    return result;
}
