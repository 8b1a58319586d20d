/* Selects the downloads for which the disk has space. A skipped one fails, and delays no other. */
#include "cli/sync/twoway/merge_internal.h"
#include "cli/tree/plan/file_time.h"
#include "crypto/minmax.h"
#include "node/base/time_units.h"

#define ROW_BYTES 1024                     /* for a path in the base, and in its spare space */
#define SMALL_SHARE 16                     /* of the reserve */
#define TIME_UNIT_NS (2 * NS_PER_SECOND)   /* of the coarsest disk */
#define SIZE_MAX_BYTES ((uint64_t)1 << 48) /* Sums of sizes must not overflow. */

static bool takes_space(struct merge_item *item) {
    return merge_is_due(item, false) && step_downloads(item->step) && !merge_is_due_rename(item);
}

/* Its part has some of the space already. */
static uint64_t bytes_for(const struct merge_item *item, uint64_t block_bytes) {
    const uint64_t missing_bytes = saturating_sub(item->entry[SIDE_STORED]->size, item->received_bytes);
    const uint64_t blocks = (MIN(missing_bytes, SIZE_MAX_BYTES) + block_bytes - 1) / block_bytes;
    return MAX(blocks, 1) * block_bytes + ROW_BYTES;
}

uint64_t merge_needed_bytes(struct merge *m, uint64_t block_bytes) {
    uint64_t bytes = 0;
    for (struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        if (takes_space(item)) {
            bytes = MIN(bytes + bytes_for(item, block_bytes), SIZE_MAX_BYTES);
        }
    }
    return bytes;
}

/* Small files still arrive when large ones have filled the disk, and edits still arrive when small files have. */
static uint64_t reserve_for(const struct merge_item *item, uint64_t reserve_bytes) {
    const struct tree_entry *old = item->entry[SIDE_LOCAL];
    const uint64_t growth = saturating_sub(item->entry[SIDE_STORED]->size, old ? old->size : 0);
    if (item->is_heir) {
        return 0;
    }
    if (growth > reserve_bytes / SMALL_SHARE) {
        return reserve_bytes;
    }
    return old ? reserve_bytes / 4 : reserve_bytes / 2;
}

/* Only its download shows how much space a sparse file needs. */
static uint64_t fit_items(struct merge *m, struct disk_budget budget, bool takes_heirs) {
    uint64_t taken = 0;
    for (struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        if (!takes_space(item) || item->is_heir != takes_heirs) {
            continue;
        }
        const uint64_t bytes = bytes_for(item, budget.block_bytes);
        if (taken + bytes + reserve_for(item, budget.reserve_bytes) <= budget.bytes) {
            taken += bytes;
        } else if (!(item->entry[SIDE_STORED]->metadata.flags & METADATA_SPARSE)) {
            item_lacks_space(item, budget.error);
            (void)merge_is_due(item, false); /* A failure blocks its content. */
        }
    }
    return taken;
}

uint64_t merge_fit(struct merge *m, struct disk_budget budget) {
    const uint64_t inherited_bytes = fit_items(m, budget, true);
    budget.bytes -= inherited_bytes;
    return inherited_bytes + fit_items(m, budget, false);
}

/* ---- renamed files that do not fit twice ------------------------------------------------------------------------- */

/* A rename keeps the size and the time. The listed digest may not be that of the content. */
static uint64_t rename_key(const struct tree_entry *file) {
    return stamp_of_traits(file->size, (uint64_t)entry_modified_ns(file) / TIME_UNIT_NS);
}

void merge_find_heirs(const struct merge *m, struct key_set *heirs) {
    struct key_set deleted = {0};
    uint64_t freed_bytes = 0;
    for (const struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        const struct tree_entry *local = item->entry[SIDE_LOCAL];
        if (item->state == ITEM_DONE && item->step == STEP_TRASH && !local->is_directory && !item->is_moved) {
            key_set_add(&deleted, rename_key(local));
            freed_bytes += local->size;
        }
    }
    for (const struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        const struct tree_entry *stored = item->entry[SIDE_STORED];
        if (!item->is_obstructed || !stored || stored->is_directory) {
            continue;
        }
        if (stored->size <= freed_bytes && key_set_has(&deleted, rename_key(stored))) {
            key_set_add(heirs, item_fingerprint(item));
            freed_bytes -= stored->size;
        }
    }
    key_set_clear(&deleted);
}

void merge_mark_heirs(struct merge *m, struct key_set *heirs) {
    for (struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        if (!key_set_has(heirs, item_fingerprint(item))) {
            continue;
        }
        for (struct merge_item *above = item; above; above = above->parent) {
            above->is_heir = true;
        }
    }
}

bool merge_awaits_heir(const struct merge *m) {
    for (const struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        if (item->is_heir && item->state != ITEM_DONE && !item_entry(item)->is_directory) {
            return true;
        }
    }
    return false;
}
