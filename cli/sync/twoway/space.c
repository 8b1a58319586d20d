/* The free space of the directory's disk. Downloads take it from the trash, and leave the user a reserve.
 *
 * Two files in the home hold space back. SPARE gives way to the base, so a sync can still store edits and apply
 * deletions when another program has filled the disk. RESERVE becomes the user's reserve when a write meets a quota,
 * which statvfs does not show. While that file is empty, each pass measures the quota before it downloads. */
#include <errno.h>
#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "cli/sync/twoway/parts_internal.h"
#include "crypto/minmax.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define SPARE "spare"
#define RESERVE "reserve"
#define PROBE "probe"

#define RESERVE_SHARE 50                      /* of a small disk, in place of each of the next four */
#define TRASH_RESERVE_MAX ((uint64_t)1 << 30) /* The trash gives way long before downloads stop. */
#define DISK_RESERVE_MAX ((uint64_t)64 << 20)
#define QUOTA_RESERVE_MAX ((uint64_t)1 << 20)
#define VERSIONS_MAX ((uint64_t)8 << 20)
#define SPARE_SHARE 200 /* of the disk, at most */
#define SPARE_STEP 16384
#define SPARE_STEP_ROWS 32 /* enough for a second base with an intent for each row */
#define BLOCK_MIN 512
#define BLOCK_MAX 131072 /* Network file systems report the size of a transfer. */
#define UNKNOWN_BYTES ((uint64_t)1 << 60)

struct local_space {
    uint64_t size_bytes, free_bytes, block_bytes;
};

static struct local_space read_space(const struct two_way *sync) {
    struct statvfs fs;
    if (fstatvfs(sync->home, &fs) != 0 || fs.f_blocks == 0) {
        return (struct local_space){UNKNOWN_BYTES, UNKNOWN_BYTES, BLOCK_MIN};
    }
    const uint64_t block_bytes = fs.f_frsize > BLOCK_MAX ? BLOCK_MIN : MAX(fs.f_frsize, BLOCK_MIN);
    return (struct local_space){(uint64_t)fs.f_blocks * fs.f_frsize,
                                MIN((uint64_t)fs.f_bavail * fs.f_frsize, UNKNOWN_BYTES), block_bytes};
}

static uint64_t reserve_of(struct local_space space, uint64_t max_bytes) {
    return MIN(space.size_bytes / RESERVE_SHARE, max_bytes);
}

uint64_t space_reserve(const struct two_way *sync, int error) {
    return reserve_of(read_space(sync), error == EDQUOT ? QUOTA_RESERVE_MAX : DISK_RESERVE_MAX);
}

uint64_t space_for_versions(const struct two_way *sync) {
    return reserve_of(read_space(sync), VERSIONS_MAX);
}

bool space_is_error(int error) {
    return error == ENOSPC || error == EDQUOT;
}

bool space_is_exhausted(const struct two_way *sync) {
    const struct local_space space = read_space(sync);
    return space.free_bytes < reserve_of(space, DISK_RESERVE_MAX) / 8;
}

/* ---- files that hold space back ---------------------------------------------------------------------------------- */

static int open_holder(const struct two_way *sync, const char *name) {
    return openat(sync->home, name, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, S_IRUSR | S_IWUSR);
}

/* Returns -1 if there is no such file. */
static off_t size_of_holder(const struct two_way *sync, const char *name) {
    struct stat st;
    return fstatat(sync->home, name, &st, AT_SYMLINK_NOFOLLOW) == 0 ? st.st_size : -1;
}

/* Returns whether that has changed the file. */
static bool empty_holder(const struct two_way *sync, const char *name) {
    if (size_of_holder(sync, name) == 0) {
        return false;
    }
    const int fd = open_holder(sync, name);
    const bool is_emptied = fd >= 0 && ftruncate(fd, 0) == 0;
    sys_close(fd);
    return is_emptied;
}

/* A network file system may report a quota only in a flush. Returns an errno. */
static int allocate(int fd, uint64_t offset, uint64_t size) {
    const int error = posix_fallocate(fd, (off_t)offset, (off_t)size);
    if (error != 0) {
        return error;
    }
    return fsync(fd) == 0 ? 0 : errno;
}

/* Extends a file towards `wanted`, as far as there is space. Returns the last errno, or 0. */
static int extend(int fd, uint64_t wanted, uint64_t *size) {
    int last_error = 0;
    for (uint64_t step = wanted - *size; step >= BLOCK_MIN; step = MIN(step, wanted - *size)) {
        const int error = allocate(fd, *size, step);
        if (error == 0) {
            *size += step;
            continue;
        }
        if (!space_is_error(error)) {
            return error;
        }
        if (ftruncate(fd, (off_t)*size) != 0) {
            return errno;
        }
        last_error = error;
        step /= 2;
    }
    return last_error;
}

/* Returns how many of these bytes the quota allows. If that cannot be measured, it allows all. */
static uint64_t measure_quota(const struct two_way *sync, uint64_t wanted) {
    const int fd = open_holder(sync, PROBE);
    uint64_t size = 0;
    const bool is_unnamed = fd >= 0 && unlinkat(sync->home, PROBE, 0) == 0;
    const int error = is_unnamed ? extend(fd, wanted, &size) : errno;
    sys_close(fd);
    return space_is_error(error) ? size : wanted;
}

static bool has_met_quota(const struct two_way *sync) {
    return size_of_holder(sync, RESERVE) == 0;
}

static uint64_t spare_bytes(const struct two_way *sync) {
    return (base_count(&sync->base, BASE_AGREED) / SPARE_STEP_ROWS + 1) * (uint64_t)SPARE_STEP;
}

/* Returns how many of these bytes are free beside the user's reserve. */
static uint64_t measure_surplus(const struct two_way *sync, uint64_t wanted) {
    const struct local_space space = read_space(sync);
    const uint64_t on_disk = MIN(wanted, saturating_sub(space.free_bytes, reserve_of(space, DISK_RESERVE_MAX)));
    if (on_disk == 0 || !has_met_quota(sync)) {
        return on_disk;
    }
    const uint64_t reserve_bytes = reserve_of(space, QUOTA_RESERVE_MAX);
    return saturating_sub(measure_quota(sync, on_disk + reserve_bytes), reserve_bytes);
}

/* Of the user's reserve, it takes back only the bytes that it has lent to the base. */
void space_keep_spare(const struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    const off_t old_size = size_of_holder(sync, SPARE);
    uint64_t size = (uint64_t)MAX(old_size, 0);
    if (size >= spare_bytes(sync) || merge_awaits_heir(&pass->merge)) {
        return;
    }
    const uint64_t full_size = MIN(spare_bytes(sync), read_space(sync).size_bytes / SPARE_SHARE);
    const uint64_t allowed_growth = MAX(measure_surplus(sync, saturating_sub(full_size, size)), sync->lent_bytes);
    const uint64_t wanted = MIN(full_size, size + allowed_growth);
    sync->lent_bytes = 0;
    const int fd = size < wanted ? open_holder(sync, SPARE) : -1;
    if (fd >= 0 && extend(fd, wanted, &size) == EDQUOT && empty_holder(sync, RESERVE)) {
        (void)extend(fd, wanted, &size);
    }
    sys_close(fd);
}

/* The user must have as much again. If the quota is too small for that, the file stays empty. */
static void fill_reserve(const struct two_way *sync) {
    const struct local_space space = read_space(sync);
    const uint64_t bytes = reserve_of(space, QUOTA_RESERVE_MAX);
    if (space.free_bytes < 2 * bytes + reserve_of(space, TRASH_RESERVE_MAX)) {
        return;
    }
    const int fd = open_holder(sync, RESERVE);
    const int error = fd >= 0 ? allocate(fd, 0, 2 * bytes) : errno;
    const bool is_sized = fd >= 0 && ftruncate(fd, error == 0 ? (off_t)bytes : 0) == 0;
    sys_close(fd);
    if (!is_sized || (error != 0 && error != EDQUOT)) {
        (void)unlinkat(sync->home, RESERVE, 0);
    }
}

void space_relax(const struct two_way *sync) {
    if (has_met_quota(sync)) {
        fill_reserve(sync);
    }
}

bool space_free_for_base(struct two_way *sync, int error) {
    if (!space_is_error(error)) {
        return false;
    }
    const off_t size = size_of_holder(sync, SPARE);
    if (size > 0 && empty_holder(sync, SPARE)) {
        sync->lent_bytes = (uint64_t)size;
        return true;
    }
    return parts_remove_all(sync) > 0 || trash_shrink(sync, spare_bytes(sync)) > 0;
}

/* ---- downloads --------------------------------------------------------------------------------------------------- */

/* Idle parts give way first, and `budget` gains their bytes. Only a file that then fits takes space from the trash.
 * Returns the bytes of the remaining downloads. */
static uint64_t fit_downloads(struct two_way_pass *pass, uint64_t needed_bytes, struct disk_budget *budget) {
    if (needed_bytes + budget->reserve_bytes > budget->bytes) {
        budget->bytes += parts_remove_idle(pass);
    }
    const uint64_t missing_bytes = saturating_sub(needed_bytes + budget->reserve_bytes, budget->bytes);
    if (needed_bytes == 0 || missing_bytes == 0) {
        return needed_bytes;
    }
    struct disk_budget with_trash = *budget;
    with_trash.bytes += trash_measure(pass->sync, missing_bytes);
    const uint64_t fitting_bytes = merge_fit(&pass->merge, with_trash);
    const uint64_t freed_bytes = parts_remove_idle(pass); /* of the files that do not fit */
    budget->bytes += freed_bytes;
    pass->must_repeat |= freed_bytes > 0;
    return fitting_bytes;
}

static void make_room(struct two_way_pass *pass, struct local_space space, uint64_t bytes) {
    const struct two_way *sync = pass->sync;
    struct disk_budget budget = {space.free_bytes, reserve_of(space, DISK_RESERVE_MAX), space.block_bytes, ENOSPC};
    bytes = fit_downloads(pass, bytes, &budget);
    (void)trash_shrink(sync, saturating_sub(bytes + reserve_of(space, TRASH_RESERVE_MAX), budget.bytes));
    if (!has_met_quota(sync)) {
        return;
    }
    budget.error = EDQUOT;
    budget.reserve_bytes = reserve_of(space, QUOTA_RESERVE_MAX);
    budget.bytes = measure_quota(sync, bytes + budget.reserve_bytes);
    bytes = fit_downloads(pass, bytes, &budget);
    (void)trash_shrink(sync, saturating_sub(bytes + budget.reserve_bytes, budget.bytes));
}

void space_prepare(struct two_way_pass *pass) {
    const struct two_way *sync = pass->sync;
    space_keep_spare(pass);
    const off_t held_bytes = size_of_holder(sync, RESERVE);
    if (held_bytes < 0) {
        fill_reserve(sync);
    }
    const struct local_space space = read_space(sync);
    make_room(pass, space, 0);
    const bool has_disk_grown = held_bytes > 0 && (uint64_t)held_bytes < reserve_of(space, QUOTA_RESERVE_MAX);
    if (has_disk_grown) {
        fill_reserve(sync);
    }
}

void space_plan(struct two_way_pass *pass) {
    parts_review(pass);
    const struct local_space space = read_space(pass->sync);
    const uint64_t bytes = merge_needed_bytes(&pass->merge, space.block_bytes);
    if (bytes > 0) {
        make_room(pass, space, bytes);
    }
}

/* Some file systems only pretend to allocate, and a sparse file has no known need. So a failed download must also
 * be able to take space from the trash. */
void space_review(struct two_way_pass *pass) {
    const struct two_way *sync = pass->sync;
    uint64_t missing_bytes = UINT64_MAX;
    bool meets_quota = false;
    EACH_ITEM(item, pass) {
        if (item->lacks_space || !space_is_error(item->error) || !step_downloads(item->step)) {
            continue;
        }
        meets_quota |= item->error == EDQUOT;
        if (item->missing_bytes > 0) {
            missing_bytes = MIN(missing_bytes, item->missing_bytes);
        } else if (item->error == EDQUOT) {
            missing_bytes = MIN(missing_bytes, item->entry[SIDE_STORED]->size - item->received_bytes + 1);
        }
        item_lacks_space(item, item->error);
    }
    if (missing_bytes == UINT64_MAX) {
        return;
    }
    if ((meets_quota && empty_holder(sync, RESERVE)) || parts_remove_idle(pass) > 0) {
        pass->must_repeat = true;
    } else if (trash_measure(sync, missing_bytes) >= missing_bytes) {
        pass->must_repeat |= trash_shrink(sync, missing_bytes) > 0;
    }
}
