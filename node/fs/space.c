/* The free space that responses report, so that a mount buffers only the writes that will fit. */
#include "crypto/minmax.h"
#include "node/fs/internal.h"
#include "node/groups/health/free_space.h"

#define PERIOD_MS UINT64_C(1000)
#define SHOWN_BYTES_MAX (UINT64_C(4) << 30) /* A mount needs no more, and its client may not see the swarm's usage. */

static void review_space(struct fs *fs) {
    const uint64_t now = clock_now_ms(fs->params.clock);
    if (fs->space.read_ms != 0 && now < fs->space.read_ms + PERIOD_MS) {
        return;
    }
    fs->space.stored_bytes[1] = now < fs->space.read_ms + 2 * PERIOD_MS ? fs->space.stored_bytes[0] : 0;
    fs->space.stored_bytes[0] = 0;
    fs->space.bytes = groups_sure_space_bytes(fs->params.groups);
    fs->space.read_ms = now;
}

void fs_space_take(struct fs *fs, uint64_t bytes) {
    review_space(fs);
    fs->space.stored_bytes[0] += bytes;
}

uint64_t fs_space_bytes(struct fs *fs) {
    review_space(fs);
    const uint64_t bytes = saturating_sub(fs->space.bytes, fs->space.stored_bytes[0] + fs->space.stored_bytes[1]);
    return MIN(bytes, SHOWN_BYTES_MAX);
}
