/* Chooses the file that takes new chunks, and whether it reuses its free pages. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/store/disk_budget.h"
#include "node/store/chunk_files/span_internal.h"
#include "node/system/disk.h"

/* LMDB may merge, search and rewrite the whole free list in each commit. For this many bytes it has 32 KiB. */
#define FREE_BYTES_MAX ((uint64_t)16 << 20)
#define SPARE_MARGIN 8
#define AMPLE_BYTES ((uint64_t)1 << 30)
#define REUSE_SHARE 8     /* a file that refused a write is used again when this share of its rows is deleted */
#define OVERHEAD_SHARE 64 /* the free list, which counts as spare, takes less of a file than this */
#define APPEND_COMMIT_MIN ((uint64_t)1 << 20)
#define APPEND_WASTE_SHARE 32 /* of the appended bytes */
#define APPEND_WASTE_MIN ((uint64_t)256 << 10)

uint64_t span_free_bytes(const struct span_store *s) {
    if (!s->options.free_bytes) {
        return UINT64_MAX;
    }
    return s->options.free_bytes(s->options.owner);
}

bool span_may_skip(int rc) {
    return rc == ERR_NO_SPACE || rc == ERR_NOMEM || rc == ERR_NO_FILES || rc == ERR_NOT_FOUND;
}

/* A file that is partly indexed starts again, because its first entries have no summaries. */
static void begin_summaries(struct span_store *s) {
    s->has_summaries = true;
    for (struct span_file *f = s->files; f; f = f->hh.next) {
        f->index_from = (struct digest){{0}};
    }
}

int span_upgrade(struct span_store *s) {
    const enum span_layout layout = atomic_load(&s->allowed);
    const char *format = layout == SPAN_SUMMARIZED ? FORMAT_VALUE_SUMMARIES : FORMAT_VALUE_INDEXED;
    CHECK(layout >= SPAN_INDEXED);
    TRY(span_blame(s, SPAN_HOME, store_lmdb_record_format(s->home->store, format)));
    s->is_indexed = true;
    if (layout == SPAN_SUMMARIZED && !s->has_summaries) {
        begin_summaries(s);
    }
    if (atomic_load(&s->index)) {
        return 0;
    }
    return span_index_begin_epoch(s);
}

/* ---- appending ---- */

/* Without an index, no other file could replace a target whose free list has grown long. */
bool span_may_append(const struct span_store *s) {
    return atomic_load(&s->allowed) >= SPAN_INDEXED && span_free_bytes(s) > AMPLE_BYTES;
}

void span_stop_appending(struct span_store *s) {
    if (s->pin) {
        store_abort(s->pin);
        s->pin = NULL;
    }
}

/* Deletions and small commits free many pages for the bytes that they add. */
static bool is_appending_wasteful(const struct span_store *s) {
    const uint64_t appended = s->target->file_bytes - s->pin_file_bytes;
    const uint64_t allowed = APPEND_WASTE_MIN + appended / APPEND_WASTE_SHARE;
    return s->target->used_bytes + allowed < s->pin_used_bytes + appended;
}

/*
 * Each chunk changes a random leaf, which LMDB writes to a free page anywhere in the file. That seek takes as long as
 * writing the chunk. LMDB reuses no page that a reader may see, so an open reader makes it append. The reader outlasts
 * a stream, or the next one would seek to all the pages that this one has freed.
 */
void span_target_committed(struct span_store *s, uint64_t written_bytes) {
    struct txn *reader;
    if (!span_may_append(s) || (s->pin && is_appending_wasteful(s))) {
        span_stop_appending(s);
        return;
    }
    if (s->pin || written_bytes < APPEND_COMMIT_MIN) {
        return;
    }
    if (store_begin(s->target->store, false, &reader) == 0) {
        s->pin = reader;
        s->pin_file_bytes = s->target->file_bytes;
        s->pin_used_bytes = s->target->used_bytes;
    }
}

/* ---- the file size limit ---- */

static uint64_t usable_bytes(const struct span_store *s) {
    return disk_budget_file_holds(s->options.file_limit);
}

/* The bytes below which a file takes new chunks. It refuses early if its free pages are too scattered. */
static uint64_t capacity_of(const struct span_store *s, const struct span_file *f) {
    if (f->refused_at_bytes == 0) {
        return usable_bytes(s);
    }
    return MIN(f->refused_at_bytes - f->refused_at_bytes / REUSE_SHARE, usable_bytes(s));
}

static void set_refused_at(struct span_store *s, struct span_file *f, uint64_t used_bytes) {
    const uint64_t before = capacity_of(s, f);
    f->refused_at_bytes = used_bytes;
    atomic_fetch_add(&s->unusable_bytes, before - capacity_of(s, f));
}

static bool has_space(const struct span_store *s, const struct span_file *f) {
    return f->used_bytes < capacity_of(s, f);
}

/* The size from which a file should not grow. */
static uint64_t full_bytes(const struct span_store *s) {
    if (atomic_load(&s->allowed) >= SPAN_INDEXED) {
        return MIN(s->options.file_bytes, usable_bytes(s));
    }
    return usable_bytes(s);
}

/* A full disk must not make the store add files, so only a file that is near its limit counts as full. */
int span_target_result(struct span_store *s, int rc) {
    if (rc != ERR_NO_SPACE) {
        return rc;
    }
    span_stop_appending(s);
    if (s->target->file_bytes >= full_bytes(s)) {
        set_refused_at(s, s->target, s->target->used_bytes);
    }
    return rc;
}

static unsigned files_allowed(const struct span_store *s) {
    if (atomic_load(&s->allowed) == SPAN_ONE_FILE) {
        return atomic_load(&s->count);
    }
    return STORE_FILES_MAX;
}

uint64_t store_span_limit_bytes(const struct store *base) {
    const struct span_store *s = (const struct span_store *)base;
    if (atomic_load(&s->allowed) >= SPAN_INDEXED) {
        return 0;
    }
    if (s->maps.home_bytes < MIN(s->options.map_size, s->options.file_limit)) {
        return MIN(disk_budget_file_holds(s->maps.home_bytes), disk_budget_map_holds(s->options.map_size));
    }
    if (s->options.file_limit >= s->options.map_size) {
        return disk_budget_map_holds(s->options.map_size);
    }
    return files_allowed(s) * usable_bytes(s) - atomic_load(&s->unusable_bytes);
}

/* ---- changing the target ---- */

/* Before a file gets a chunk, it is recorded durably as one that every lookup must try. */
static int record_target(struct span_store *s, struct span_file *f) {
    span_file_set_indexed(s, f, false);
    if (s->is_indexed) {
        return span_index_begin_epoch(s);
    }
    if (f->number < store_lmdb_recorded_files(s->home->store)) {
        return 0;
    }
    return span_blame(s, SPAN_HOME, store_lmdb_record_files(s->home->store, f->number + 1));
}

static int set_target(struct span_store *s, struct span_file *f) {
    set_refused_at(s, f, 0);
    if (f == s->target) {
        return 0;
    }
    TRY(span_gather(s, s->target, span_free_bytes(s)));
    TRY(span_file_acquire(s, f->number, SPAN_WRITABLE, &f));
    int rc = record_target(s, f);
    if (rc != 0) {
        span_file_release(s, f);
        return rc;
    }

    span_stop_appending(s);
    span_file_release(s, s->target);
    span_file_measure(s, f);
    f->drain = SPAN_DRAIN_NONE;
    s->target = f;
    return 0;
}

static int add_target(struct span_store *s) {
    const uint32_t number = span_last_file(s)->number + 1;
    char path[PATH_SIZE];
    struct span_file *f;
    if (number > SPAN_NUMBER_MAX) {
        return ERR_NO_SPACE;
    }
    const struct store_options options = span_options(s, number, path);
    TRY(store_lmdb_create(&options));
    TRY(span_file_add(s, number, &f));
    return set_target(s, f);
}

/* Without an index, only the file size limit justifies another file. */
static int choose_first_with_space(struct span_store *s) {
    for (struct span_file *f = s->files; f; f = f->hh.next) {
        if (has_space(s, f)) {
            return set_target(s, f);
        }
    }
    if (atomic_load(&s->count) >= files_allowed(s)) {
        return 0;
    }
    return add_target(s);
}

static bool is_fresh(const struct span_store *s, const struct span_file *f) {
    if (f == s->home && !sys_has_holes()) {
        return false; /* It is never drained, so it would never shrink. */
    }
    return f->file_bytes < full_bytes(s) && f->file_bytes <= f->used_bytes + FREE_BYTES_MAX;
}

static int choose_fresh(struct span_store *s) {
    if (is_fresh(s, s->target)) {
        return 0;
    }
    TRY(span_upgrade(s));
    struct span_file *last = span_last_file(s);
    if (is_fresh(s, last)) {
        return set_target(s, last); /* an earlier attempt has created it */
    }
    return add_target(s);
}

/*
 * On a full disk, space counts for more than speed (I21). The target keeps reusing its free pages, and gives way to a
 * file with far more of them, if the file system did not take those back.
 */
static int choose_for_reuse(struct span_store *s) {
    struct span_file *best = NULL;
    uint64_t best_bytes = 0;
    if (has_space(s, s->target)) {
        best = s->target;
        best_bytes = 2 * best->spare_bytes;
    }
    for (struct span_file *f = s->files; f; f = f->hh.next) {
        const bool is_reusable = f->kept_bytes > SPAN_SPARE_MIN + f->file_bytes / OVERHEAD_SHARE && has_space(s, f);
        if (is_reusable && f->kept_bytes > best_bytes) {
            best = f;
            best_bytes = f->kept_bytes;
        }
    }
    if (!best) {
        return choose_fresh(s);
    }
    return set_target(s, best);
}

/*
 * The free pages of a former target serve no put until they are returned to the file system, which takes a moment. Puts
 * would be refused meanwhile, unless the disk has far more free space than that.
 */
static bool is_space_short(const struct span_store *s) {
    const uint64_t needed_bytes = MIN(SPARE_MARGIN * s->target->spare_bytes, AMPLE_BYTES);
    return span_free_bytes(s) <= needed_bytes;
}

/* If no better file can be had, the present target may still take the write, or refuses it. */
int span_choose_target(struct span_store *s) {
    int rc;
    if (atomic_load(&s->allowed) < SPAN_INDEXED) {
        rc = choose_first_with_space(s);
    } else if (is_space_short(s)) {
        rc = choose_for_reuse(s);
    } else {
        rc = choose_fresh(s);
    }
    if (span_may_skip(rc)) {
        return 0;
    }
    return rc;
}
