/*
 * Files that were stored together are often read together, and their chunks lie side by side. A region of a file from
 * which clients have read much is therefore requested as a whole, with the next one. Reads in a requested region keep
 * the lead. The table belongs to the store, because a file may be closed after each read.
 */
#include "crypto/minmax.h"
#include "node/store/chunk_files/span_internal.h"

#define REGION_BYTES ((uint64_t)8 << 20)
#define START_BYTES (REGION_BYTES * 5 / 8) /* more than one of two interleaved uploads has in a region */
#define CONTINUE_BYTES (REGION_BYTES / 4)
#define START_REGIONS 2
#define CONTINUE_REGIONS 3

static struct span_region *find_region(struct span_store *s, uint32_t file, uint64_t index) {
    for (struct span_region *r = s->regions; r < s->regions + SPAN_REGIONS; r++) {
        if (r->state != REGION_NONE && r->file == file && r->index == index) {
            return r;
        }
    }
    return NULL;
}

static struct span_region *find_or_add_region(struct span_store *s, uint32_t file, uint64_t index) {
    struct span_region *r = find_region(s, file, index);
    if (r) {
        return r;
    }
    r = &s->regions[s->oldest_region];
    s->oldest_region = (s->oldest_region + 1) % SPAN_REGIONS;
    *r = (struct span_region){.state = REGION_COLD, .file = file, .index = index};
    return r;
}

/* Returns how many regions are wanted, from that of the read on. */
static unsigned count_read(struct span_store *s, uint32_t file, struct lmdb_extent read) {
    const uint64_t index = read.offset / REGION_BYTES;
    struct span_region *r = find_region(s, file, index);
    if (r && r->state == REGION_REQUESTED) {
        r->read_bytes += read.size;
        return r->read_bytes > CONTINUE_BYTES ? CONTINUE_REGIONS : 0;
    }
    if (!read.is_absent) {
        return 0;
    }
    r = find_or_add_region(s, file, index);
    r->read_bytes += read.size;
    return r->read_bytes > START_BYTES ? START_REGIONS : 0;
}

/* A long read will need most leaves. Gathered ones end the file, and take about as long to read as three seeks. */
static void request_leaves(const struct span_visit *visit) {
    const struct leaf_survey leaves = store_lmdb_survey_leaves(visit->txn, TABLE_CHUNKS);
    if (leaves.jumps <= leaves.count / SPAN_JUMP_SHARE && leaves.tree_bytes <= MIN(leaves.end_at, REGION_BYTES)) {
        store_lmdb_request(visit->txn, leaves.end_at - leaves.tree_bytes, leaves.tree_bytes);
    }
}

void span_read_ahead(struct span_store *s, const struct span_visit *visit, struct lmdb_extent read) {
    const uint64_t first = read.offset / REGION_BYTES;
    bool is_new[CONTINUE_REGIONS];
    CHECK(pthread_mutex_lock(&s->mutex) == 0);
    const unsigned count = count_read(s, visit->file->number, read);
    for (unsigned i = 0; i < count; i++) {
        struct span_region *r = find_or_add_region(s, visit->file->number, first + i);
        is_new[i] = r->state == REGION_COLD;
        r->state = REGION_REQUESTED;
    }
    CHECK(pthread_mutex_unlock(&s->mutex) == 0);

    if (count == START_REGIONS) {
        request_leaves(visit);
    }
    for (unsigned i = 0; i < count; i++) {
        if (is_new[i]) {
            store_lmdb_request(visit->txn, (first + i) * REGION_BYTES, REGION_BYTES);
        }
    }
}

void span_begin_preload(struct span_store *s, const struct span_visit *visit) {
    request_leaves(visit);
    CHECK(pthread_mutex_lock(&s->mutex) == 0);
    memset(s->regions, 0, sizeof(s->regions));
    CHECK(pthread_mutex_unlock(&s->mutex) == 0);
}

/* ---- after a start ---- */

static bool read_some_leaves(struct span_store *s, uint32_t number, struct warmer *warmer, uint64_t *at_bytes) {
    struct span_visit visit;
    if (!warm_continues(warmer) || span_visit_begin(s, number, false, &visit) != 0) {
        return false;
    }
    bool has_more = true;
    if (*at_bytes == 0) {
        const uint64_t tree_bytes = store_lmdb_survey_leaves(visit.txn, TABLE_CHUNKS).tree_bytes;
        has_more = tree_bytes > 0 && tree_bytes <= warm_allowed_bytes(warmer->taken_bytes);
        warmer->taken_bytes += tree_bytes;
    }
    if (has_more) {
        has_more = store_lmdb_read_leaves(visit.txn, TABLE_CHUNKS, 0, at_bytes);
    }
    span_visit_end(s, &visit);
    return has_more;
}

/* A put and the audit look for each chunk in the index, and in every file that is not indexed. */
void store_span_warm(struct store *base, struct warmer *warmer) {
    struct span_store *s = (struct span_store *)base;
    char path[PATH_SIZE];
    struct buf files;
    uint64_t at_bytes = 0;
    span_path(s, SPAN_INDEX, "", path);
    warm_file(warmer, path, WARM_SOME, &at_bytes);

    buf_init(&files, SPAN_LIST_BYTES_MAX);
    (void)span_list_files(s, false, &files);
    for (size_t i = 0; i < span_list_count(&files); i++) {
        at_bytes = 0;
        while (read_some_leaves(s, span_list_at(&files, i), warmer, &at_bytes)) {
        }
    }
    buf_release(&files);
}
