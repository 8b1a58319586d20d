/* Counts the agreed rows as they change, so that the cost of a deletion does not grow with the tree. Pure. */
#include <stdlib.h>

#include "cli/tree/plan/accident.h"
#include "cli/sync/twoway/rows_internal.h"
#include "crypto/check.h"
#include "node/base/codec.h"

#define SLOTS_MIN 64

/* A slot stays taken when its last file has gone, until the table is rebuilt. */
struct content_slot {
    uint64_t content;
    uint32_t files;
    bool is_taken;
};

/* The table uses open addressing, because uthash would need twice the memory. */
struct row_census {
    struct base_index index;
    struct row_counts counts;
    struct content_slot *slots;
    size_t size, taken;
};

uint64_t census_content_key(const struct digest *digest) {
    return get_u64(digest->bytes);
}

static struct content_slot *find_slot(const struct row_census *census, uint64_t content) {
    size_t at = (size_t)(content % census->size);
    while (census->slots[at].is_taken && census->slots[at].content != content) {
        at = (at + 1) % census->size;
    }
    return &census->slots[at];
}

static void rebuild(struct row_census *census, size_t spare) {
    struct content_slot *old = census->slots;
    const size_t old_size = census->size;
    census->taken = 0;
    for (size_t i = 0; i < old_size; i++) {
        census->taken += old[i].files > 0;
    }
    census->size = 2 * (census->taken + spare) + SLOTS_MIN;
    census->slots = calloc(census->size, sizeof(*census->slots));
    CHECK(census->slots);
    for (size_t i = 0; i < old_size; i++) {
        if (old[i].files > 0) {
            *find_slot(census, old[i].content) = old[i];
        }
    }
    free(old);
}

static void count_content(struct row_census *census, uint64_t content, int change) {
    if (census->taken >= census->size / 4 * 3) {
        rebuild(census, 0);
    }
    struct content_slot *slot = find_slot(census, content);
    CHECK(change > 0 || slot->files > 0);
    census->taken += !slot->is_taken;
    *slot = (struct content_slot){content, slot->files + (uint32_t)change, true};
}

static void count_row(struct base_index *index, enum base_kind kind, const uint8_t *value, size_t size, int change) {
    struct row_census *census = (struct row_census *)index;
    struct row_path path;
    struct agreed_row row;
    if (kind != BASE_AGREED || !rows_decode(value, size, &path, &row)) {
        return;
    }
    if (row.is_held) {
        census->counts.held += (uint64_t)change;
    } else if (!path.is_directory) {
        census->counts.files += accident_counts(path.path) ? (uint64_t)change : 0;
        count_content(census, census_content_key(&row.digest), change);
    }
}

static void free_census(struct base_index *index) {
    struct row_census *census = (struct row_census *)index;
    free(census->slots);
    free(census);
}

static const struct row_census *census_of(struct sync_base *base) {
    if (!base->index) {
        struct row_census *census = calloc(1, sizeof(*census));
        CHECK(census);
        census->index = (struct base_index){count_row, free_census};
        rebuild(census, base_count(base, BASE_AGREED));
        base_set_index(base, &census->index);
    }
    CHECK(base->index->count == count_row);
    return (const struct row_census *)base->index;
}

struct row_counts census_count(struct sync_base *base) {
    return census_of(base)->counts;
}

uint64_t census_count_content(struct sync_base *base, uint64_t content) {
    return find_slot(census_of(base), content)->files;
}
