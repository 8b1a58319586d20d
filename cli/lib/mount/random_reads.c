/* Decides when a random read loads its whole block, which saves the round trips for the other parts. That is at the
 * block's second miss, within three limits that keep it from slowing other programs down:
 *
 *   - A few lookups in a large file stay cheap, because the first misses of an open file load only parts.
 *   - Whole blocks take only free memory. In a full cache, they would give no more hits than parts.
 *   - On a narrow link, a block takes as long as all its parts. The measured times must show that it does not. */
#include "cli/lib/mount/internal.h"

#define FIRST_PARTS 64
#define PARTS_PER_BLOCK 3 /* the time that a whole block may take, in that of parts */
#define SLACK_PARTS 16    /* in all; the first block may have to open a connection */

static bool has_part(const struct mount_file *file, uint64_t index) {
    const struct cached_block *block = LIST_FIRST(&file->cached);
    while (block && block->index != index) {
        block = LIST_NEXT(block, file_link);
    }
    return block != NULL;
}

bool random_read_takes_block(const struct mount_file *file, uint64_t index) {
    const struct load_times *parts = &file->random_parts, *blocks = &file->random_blocks;
    if (parts->count < FIRST_PARTS || file->mount->now.cached_bytes + FS_BLOCK > MOUNT_CACHED_BYTES_MAX) {
        return false;
    }
    const uint64_t allowed_ms = (PARTS_PER_BLOCK * blocks->count + SLACK_PARTS) * parts->sum_ms / parts->count;
    return blocks->sum_ms < allowed_ms && has_part(file, index);
}

void random_read_loaded(const struct cached_block *block) {
    struct mount_file *file = block->file;
    struct load_times *times = block->to - block->from < FS_BLOCK ? &file->random_parts : &file->random_blocks;
    times->count++;
    times->sum_ms += mount_now_ms(file->mount) - block->requested_ms;
}
