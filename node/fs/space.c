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

static uint64_t limit_report(struct fs *fs, uint64_t report) {
    review_space(fs);
    const uint64_t bytes = saturating_sub(fs->space.bytes, fs->space.stored_bytes[0] + fs->space.stored_bytes[1]);
    const uint64_t shown = MIN(bytes, SHOWN_BYTES_MAX);
    return MIN(report, 1 + shown);
}

/* Returns 0 if the response does not show the quota. */
static uint64_t quota_report(uint8_t op, const struct fs_response *response) {
    struct fs_usage usage;
    if (op == FS_POLL && response->name.size == FS_SPACE_REPORT_SIZE) {
        return get_u64(response->name.bytes);
    }
    if (op != FS_USAGE || schema_decode(&fs_usage_schema, response->data.bytes, response->data.size, &usage) != 0) {
        return 0;
    }
    const uint64_t left = usage.bytes_max == 0 ? UINT64_MAX : saturating_sub(usage.bytes_max, usage.bytes);
    return 1 + MIN(left, SHOWN_BYTES_MAX);
}

void fs_space_report(struct fs *fs, uint8_t op, uint8_t storage[FS_SPACE_REPORT_SIZE], struct fs_response *response) {
    if (fs_reports_space(op)) {
        response->number = limit_report(fs, response->number);
        return;
    }
    const uint64_t report = quota_report(op, response);
    if (report != 0) {
        put_u64(storage, limit_report(fs, report));
        response->name = (struct space_bytes){storage, FS_SPACE_REPORT_SIZE};
    }
}
