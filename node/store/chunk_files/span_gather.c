/* Gathers the leaves of a file, so that a cold read need not seek for the leaf of each chunk (CHUNK_FILES.md). */
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/store/chunk_files/span_internal.h"
#include "node/store/repair/pages_internal.h"
#include "node/system/disk.h"

#define JUMPS_MIN 8   /* The commit itself takes about half as many seeks. */
#define TREE_SHARE 32 /* of the file's data, and of the free space (I21) */
/* LMDB keeps a transaction's memory until the file is closed, and the home file stays open. */
#define HOME_BALLAST_MAX ((uint64_t)4 << 20)

/* The reader of a target keeps LMDB from its free pages, so they need no ballast. */
static bool may_gather(const struct span_store *s, const struct span_file *f) {
    if (!sys_has_holes() || f->drain != SPAN_DRAIN_NONE) {
        return false;
    }
    const bool is_pinned = f == s->target && s->pin;
    return f != s->home || is_pinned || f->file_bytes <= f->used_bytes + HOME_BALLAST_MAX;
}

static bool is_worthwhile(const struct span_file *f, struct leaf_survey leaves, uint64_t free_bytes) {
    const uint64_t tree_bytes_max = MIN(f->used_bytes, free_bytes) / TREE_SHARE;
    return leaves.jumps >= JUMPS_MIN + leaves.count / SPAN_JUMP_SHARE && leaves.tree_bytes <= tree_bytes_max;
}

/* If so, it reads the leaves in the order of the file. */
static bool is_due(struct span_store *s, struct span_file *f, uint64_t free_bytes) {
    struct span_visit visit;
    if (!may_gather(s, f) || span_visit_begin(s, f->number, false, &visit) != 0) {
        return false;
    }
    const bool is_scattered = is_worthwhile(f, store_lmdb_survey_leaves(visit.txn, TABLE_CHUNKS), free_bytes);
    uint64_t at_bytes = 0;
    for (bool has_more = is_scattered; has_more;) {
        has_more = store_lmdb_read_leaves(visit.txn, TABLE_CHUNKS, 0, &at_bytes);
    }
    span_visit_end(s, &visit);
    return is_scattered;
}

/* LMDB trusts its pages and its free list, so an optional write must not meet corrupt ones (I23). */
static bool is_intact(const struct span_store *s, const struct span_file *f) {
    const struct pages_options options = {.exact_runs = true, .skips_heads = true};
    char path[PATH_SIZE];
    span_path(s, f->number, "/" STORE_DATA_NAME, path);
    return pages_check(path, &options, NULL) == 0;
}

int span_gather(struct span_store *s, struct span_file *f, uint64_t free_bytes) {
    struct span_visit visit;
    if (!is_due(s, f, free_bytes) || !is_intact(s, f) || span_visit_begin(s, f->number, true, &visit) != 0) {
        return 0;
    }
    if (lmdb_txn_gather_leaves(visit.txn, TABLE_CHUNKS) != 0) {
        span_visit_end(s, &visit);
        return 0;
    }
    const int rc = span_visit_commit(s, &visit);
    if (rc == ERR_NO_SPACE || rc == ERR_NOMEM) {
        return 0;
    }
    return rc;
}
