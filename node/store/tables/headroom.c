/* Allocates blocks behind the end of an LMDB file, and decides whether a commit fits. */
#include "node/store/tables/headroom_internal.h"

#include <errno.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "crypto/minmax.h"
#include "node/store/file_system.h"
#include "node/system/disk.h"

#define STAT_BLOCK 512
#define REFILL_SHARE 16                 /* refill once 1/N of the headroom is used */
#define SLACK_SHARE 4                   /* 1/N of the headroom is for the tree's upper pages and the free list */
#define SLACK_MAX ((uint64_t)512 << 10) /* limit of that share */

static uint64_t allocated_bytes(const struct headroom *h) {
    struct stat st;
    if (fstat(h->fd, &st) != 0) {
        return 0;
    }
    return (uint64_t)st.st_blocks * STAT_BLOCK;
}

/* A file system that reports no size must not block commits. */
static uint64_t free_bytes_of(const struct headroom *h) {
    struct statvfs fs;
    if (fstatvfs(h->fd, &fs) != 0 || fs.f_blocks == 0) {
        return INT64_MAX;
    }
    return (uint64_t)fs.f_bavail * fs.f_frsize;
}

uint64_t headroom_bytes(const struct headroom *h, uint64_t file_bytes) {
    return saturating_sub(atomic_load(&h->end), file_bytes);
}

/* Returns the free space that is left; 0 if a quota has refused the blocks. A refill leaves more space free than the
 * headroom takes, so that on a small disk it does not stop removals (disk_budget.h). */
static uint64_t refill(struct headroom *h, uint64_t file_bytes) {
    uint64_t free_bytes = free_bytes_of(h), missing = saturating_sub(h->wanted_bytes, headroom_bytes(h, file_bytes));
    const bool is_due = h->in_place && missing > h->wanted_bytes / REFILL_SHARE;
    const bool is_affordable = free_bytes >= missing + h->wanted_bytes / 2 * 3;
    if (!is_due || !is_affordable) {
        return free_bytes;
    }

    if (!sys_reserve_blocks(h->fd, (off_t)file_bytes, (off_t)h->wanted_bytes)) {
        if (errno == ENOSPC || errno == EDQUOT) {
            return 0;
        }
        return free_bytes;
    }
    atomic_store(&h->end, file_bytes + h->wanted_bytes);
    return free_bytes - missing;
}

/* Allocated blocks beyond those that the pages need must lie behind the end of the file, so they count as headroom.
 * In a file with holes they would hide those. Moving the offset is safe, because LMDB sets it before each write. */
void headroom_init(struct headroom *h, int fd, uint64_t wanted_bytes, uint64_t file_bytes) {
    h->fd = fd;
    h->wanted_bytes = wanted_bytes;
    h->in_place = file_system_holes(fd) == HOLES_PLAIN;
    if (wanted_bytes == 0 || !h->in_place) {
        return;
    }

    const bool has_holes = lseek(fd, 0, SEEK_HOLE) < (off_t)file_bytes;
    uint64_t allocated = 0;
    if (!has_holes) {
        allocated = allocated_bytes(h);
    }
    atomic_store(&h->end, MIN(allocated, file_bytes + wanted_bytes));
    (void)refill(h, file_bytes);
}

static uint64_t needed_bytes(const struct headroom *h, uint64_t txn_bytes) {
    return MIN(txn_bytes, h->wanted_bytes / 2 * 3) + MIN(h->wanted_bytes / SLACK_SHARE, SLACK_MAX);
}

/* LMDB does not reveal where a commit writes its pages. */
bool headroom_fits(struct headroom *h, uint64_t file_bytes, uint64_t txn_bytes) {
    if (h->wanted_bytes == 0) {
        return true;
    }
    uint64_t needed = needed_bytes(h, txn_bytes);
    uint64_t free_bytes = refill(h, file_bytes), held = headroom_bytes(h, file_bytes);
    if (free_bytes >= needed) {
        return true;
    }
    uint64_t hole_bytes = saturating_sub(file_bytes + held, allocated_bytes(h));
    return free_bytes + held >= needed && free_bytes >= hole_bytes;
}

/* Truncating a file to its own size frees the blocks behind its end. */
void headroom_yield(struct headroom *h, uint64_t file_bytes, uint64_t txn_bytes) {
    struct stat st;
    const uint64_t missing = saturating_sub(needed_bytes(h, txn_bytes), free_bytes_of(h));
    if (missing == 0 || missing > headroom_bytes(h, file_bytes)) {
        return;
    }
    if (fstat(h->fd, &st) != 0) {
        return;
    }
    if (ftruncate(h->fd, st.st_size) == 0) {
        atomic_store(&h->end, 0);
    }
}
