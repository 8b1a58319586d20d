/* Many programs check the result of a write, but not that of a close. So a write returns before its commit only if it
 * will surely fit. The responses to lookups, changes and the mount's periodic requests report the free space, so it
 * rarely sends a request for that. */
#include "cli/lib/mount/internal.h"
#include "crypto/minmax.h"

#define SPACE_PARTS 4                   /* a mount counts on one of them, because others buffer writes too */
#define OTHERS_BYTES_PER_MS (64 * 1024) /* a report is valid until other clients could have used it up at this rate */
#define VALID_LEAST_MS 1000
#define VALID_MOST_MS 60000

static void take_report(struct mount *mount, uint64_t bytes, uint64_t at_ms) {
    const uint64_t valid_ms = MAX(bytes / OTHERS_BYTES_PER_MS, VALID_LEAST_MS);
    mount->space.bytes = bytes;
    mount->space.learned_ms = at_ms;
    mount->space.until_ms = at_ms + MIN(valid_ms, VALID_MOST_MS);
}

/* Changes report nothing until the swarm's upgrade is finalized. Writes are then buffered unless the last commit has
 * failed. */
void space_learn(struct mount *mount, uint8_t op, const struct fs_response *response) {
    if (op == FS_CLONE) {
        mount->space.learned_ms = mount_now_ms(mount);
        mount->space.until_ms = 0;
    }
    if (!fs_reports_space(op) || response->refusal != FS_OK) {
        return;
    }
    take_report(mount, response->number == 0 ? UINT64_MAX : response->number - 1, mount_now_ms(mount));
}

/* The leader reads a poll's report before the poll waits, so it may lack a later commit of this mount. */
void space_learn_periodic(struct mount *mount, const struct fs_response *response, uint64_t sent_ms) {
    const uint64_t report = response->name.size == FS_SPACE_REPORT_SIZE ? get_u64(response->name.bytes) : 0;
    if (report != 0 && sent_ms > mount->space.learned_ms) {
        take_report(mount, report - 1, sent_ms);
    }
}

/* The quota counts a block up to its last byte, and all bytes of a removed file that grows. */
static uint64_t needed_bytes(const struct mount_file *file) {
    const uint64_t counted = file->inode.links > 0 ? file->inode.stored : 0;
    const uint64_t growth = saturating_sub(file_stored(file), counted);
    return MAX(growth, file->mount->now.dirty_bytes);
}

static bool surely_fits(const struct mount *mount, uint64_t needed) {
    if (mount->expects_refusal) {
        return false;
    }
    return mount_now_ms(mount) < mount->space.until_ms && needed <= mount->space.bytes / SPACE_PARTS;
}

bool space_is_sure(const struct mount_file *file) {
    return surely_fits(file->mount, needed_bytes(file));
}

static int shortage_error(const struct mount *mount, struct space_bytes encoded_usage) {
    struct fs_usage usage;
    if (schema_decode(&fs_usage_schema, encoded_usage.bytes, encoded_usage.size, &usage) != 0 || usage.bytes_max == 0) {
        return ENOSPC;
    }
    return saturating_sub(usage.bytes_max, usage.bytes) <= mount->space.bytes ? EDQUOT : ENOSPC;
}

/* A fragment waits for its rest, and so cannot report the failure of its commit, although no rest need follow. If it
 * does not fit by a new report, it is committed alone. Beside a rival that could tear the record, so it is refused. */
bool call_check_fragment(struct mount_call *call) {
    struct mount *mount = call->mount;
    const uint64_t needed = needed_bytes(call->file) + call->in.data_size;
    if (!call->is_requesting && surely_fits(mount, needed)) {
        return true;
    }
    if (!call_get(call, &(const struct fs_request){.op = FS_USAGE})) {
        return false;
    }
    space_learn_periodic(mount, call->response, call->sent_ms);
    call->commits = needed > mount->space.bytes;
    if (call->commits && call->file->has_rival) {
        call_finish(call, shortage_error(mount, call->response->data));
        return false;
    }
    return true;
}
