/* Many programs check the result of a write, but not that of a close. So a write returns before its commit only if it
 * will surely fit. The responses to lookups and changes report the free space, and the mount sends no request for it.
 */
#include "cli/lib/mount/internal.h"
#include "crypto/minmax.h"

#define SPACE_PARTS 4                   /* a mount counts on one of them, because others buffer writes too */
#define OTHERS_BYTES_PER_MS (64 * 1024) /* a report is valid until other clients could have used it up at this rate */
#define VALID_LEAST_MS 1000
#define VALID_MOST_MS 60000

/* A swarm reports nothing until its upgrade is finalized. Writes are then buffered unless the last commit has failed.
 */
void space_learn(struct mount *mount, uint8_t op, const struct fs_response *response) {
    if (op == FS_CLONE) {
        mount->space.until_ms = 0;
    }
    if (!fs_reports_space(op) || response->refusal != FS_OK) {
        return;
    }
    mount->space.bytes = response->number == 0 ? UINT64_MAX : response->number - 1;
    const uint64_t valid_ms = MAX(mount->space.bytes / OTHERS_BYTES_PER_MS, VALID_LEAST_MS);
    mount->space.until_ms = mount_now_ms(mount) + MIN(valid_ms, VALID_MOST_MS);
}

/* The quota counts a block up to its last byte, and all bytes of a removed file that grows. */
bool space_is_sure(const struct mount_file *file) {
    const struct mount *mount = file->mount;
    if (mount->expects_refusal) {
        return false;
    }
    const uint64_t counted = file->inode.links > 0 ? file->inode.stored : 0;
    const uint64_t growth = saturating_sub(file_stored(file), counted);
    const uint64_t needed = MAX(growth, mount->now.dirty_bytes);
    return mount_now_ms(mount) < mount->space.until_ms && needed <= mount->space.bytes / SPACE_PARTS;
}
