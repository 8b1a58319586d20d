/* Counts the holes in each region of a file, and rewrites the regions that are largely holes. */
#include "node/store/tables/extents_internal.h"

#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "crypto/minmax.h"
#include "node/store/file_read_internal.h"
#include "node/system/disk.h"

#define REGION ((uint64_t)8 << 20) /* twice the extent that a full transaction of chunks writes */
#define BLOCK 4096
#define COPY_BYTES ((size_t)256 << 10)
#define EXAMINED_MAX 64 /* regions in one call */
#define REWRITTEN_PER_PUNCHED 2
#define FREE_LEAST (2 * REGION)        /* the journal must still find space while both copies exist */
#define FREE_AMPLE ((uint64_t)1 << 30) /* above this, the old extents can wait for the periodic commit */

static bool grow(struct extents *e, size_t count) {
    if (count <= e->count) {
        return true;
    }
    struct extent_region *regions = reallocarray(e->regions, count, sizeof(*regions));
    if (!regions) {
        return false;
    }
    memset(regions + e->count, 0, (count - e->count) * sizeof(*regions));
    e->regions = regions;
    e->count = count;
    return true;
}

static void note_hole(struct extents *e, uint64_t offset, uint64_t size_bytes) {
    uint64_t end = offset + size_bytes;
    if (!grow(e, end / REGION + 1)) {
        return;
    }
    e->next = MIN(offset / REGION, e->next);
    while (offset < end) {
        struct extent_region *region = &e->regions[offset / REGION];
        uint64_t until = MIN(end, (offset / REGION + 1) * REGION);
        uint64_t blocks = region->punched_blocks + (until - offset) / BLOCK;
        region->punched_blocks = (uint16_t)MIN(blocks, REGION / BLOCK);
        region->changed = true;
        offset = until;
    }
}

/* Moves *at to the next data before `end`, and returns its size; 0 if there is none. */
static uint64_t next_data(int fd, uint64_t *at, uint64_t end) {
    off_t data = lseek(fd, (off_t)*at, SEEK_DATA);
    if (data < 0 || (uint64_t)data >= end) {
        return 0;
    }
    off_t hole = lseek(fd, data, SEEK_HOLE);
    if (hole < 0) {
        return 0;
    }
    *at = (uint64_t)data;
    return MIN((uint64_t)hole, end) - *at;
}

void extents_note_punch(struct extents *e, int fd, uint64_t start, uint64_t end) {
    for (uint64_t at = start, size; (size = next_data(fd, &at, end)) > 0; at += size) {
        note_hole(e, at, size);
    }
}

static uint64_t data_bytes(int fd, uint64_t start) {
    uint64_t sum = 0;
    for (uint64_t at = start, size; (size = next_data(fd, &at, start + REGION)) > 0; at += size) {
        sum += size;
    }
    return sum;
}

/* An error leaves the old extent in use. A failed writeback is reported by LMDB's next sync. */
static void rewrite_region(int fd, uint64_t start) {
    uint8_t *bytes = malloc(COPY_BYTES);
    for (uint64_t at = start, size; bytes && (size = next_data(fd, &at, start + REGION)) > 0; at += size) {
        size = MIN(size, COPY_BYTES);
        if (!file_read(fd, bytes, size, at)) {
            break;
        }
        if (pwrite(fd, bytes, size, (off_t)at) != (ssize_t)size) {
            break;
        }
    }
    free(bytes);
    sys_start_writeback(fd, (off_t)start, (off_t)REGION);
}

static uint64_t available_bytes(int fd) {
    struct statvfs fs;
    if (fstatvfs(fd, &fs) != 0) {
        return 0;
    }
    return (uint64_t)fs.f_bavail * fs.f_frsize;
}

bool extents_rewrite(struct extents *e, int fd) {
    for (unsigned examined = 0; e->next < e->count && examined < EXAMINED_MAX; e->next++) {
        struct extent_region *region = &e->regions[e->next];
        if (!region->changed) {
            continue;
        }

        examined++;
        uint64_t data = data_bytes(fd, e->next * REGION);
        /* A region that is still mostly data is not worth a rewrite until more of it is punched. */
        if (data > (uint64_t)region->punched_blocks * BLOCK * REWRITTEN_PER_PUNCHED) {
            region->changed = false;
            continue;
        }

        uint64_t free_bytes = available_bytes(fd);
        if (data > 0 && free_bytes < FREE_LEAST) {
            return false;
        }

        *region = (struct extent_region){0};
        if (data > 0) {
            rewrite_region(fd, e->next * REGION);
            if (free_bytes < FREE_AMPLE) {
                (void)sys_sync_file_system(fd);
            }
            break;
        }
    }
    return e->next < e->count;
}

void extents_release(struct extents *e) {
    free(e->regions);
    *e = (struct extents){0};
}
