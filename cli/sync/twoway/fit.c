/* Selects the downloads for which the disk has space. A skipped one fails, and delays no other. */
#include "cli/sync/twoway/merge_internal.h"
#include "crypto/minmax.h"

#define ROW_BYTES 1024                     /* for a path in the base, and in its spare space */
#define SMALL_SHARE 16                     /* of the reserve */
#define SIZE_MAX_BYTES ((uint64_t)1 << 48) /* Sums of sizes must not overflow. */

static bool takes_space(struct merge_item *item) {
    return merge_is_due(item, false) && step_downloads(item->step);
}

static uint64_t bytes_for(const struct merge_item *item, uint64_t block_bytes) {
    const uint64_t blocks = (MIN(item->entry[SIDE_STORED]->size, SIZE_MAX_BYTES) + block_bytes - 1) / block_bytes;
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
    if (growth > reserve_bytes / SMALL_SHARE) {
        return reserve_bytes;
    }
    return old ? reserve_bytes / 4 : reserve_bytes / 2;
}

/* Only its download shows how much space a sparse file needs. */
uint64_t merge_fit(struct merge *m, struct disk_budget budget) {
    uint64_t taken = 0;
    for (struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        if (!takes_space(item)) {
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
