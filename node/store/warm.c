/* Reads a file into the page cache; see warm.h. */
#include "node/store/warm.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "crypto/minmax.h"
#include "node/base/time_units.h"
#include "node/store/file_read_internal.h"
#include "node/store/store.h"
#include "node/system/pages.h"
#include "node/system/resources.h"
#include "node/system/system.h"

#define CERTAIN_SHARE 32
#define STEP_BYTES ((uint64_t)1 << 20) /* The kernel may ignore the rest of a larger request. */
#define SAMPLE_BYTES (16 * STEP_BYTES)
#define TURN_MS 100 /* Shorter turns would lose more time in seeking back. */

uint64_t warm_allowed_bytes(uint64_t taken_bytes) {
    const struct sys_resources r = sys_resources();
    const uint64_t certain_bytes = r.memory_bytes / CERTAIN_SHARE;
    const uint64_t left_bytes = certain_bytes - MIN(taken_bytes, certain_bytes);
    const uint64_t spare_bytes = r.unused_bytes - MIN(r.memory_bytes / 2, r.unused_bytes);
    return MAX(left_bytes, spare_bytes);
}

bool warm_continues(struct warmer *w) {
    const uint64_t now_ms = sys_monotonic_ms();
    if (atomic_load(&w->stops) || (w->until_ms != 0 && now_ms >= w->until_ms)) {
        return false;
    }
    if (atomic_load(&w->yields) && now_ms - w->rested_ms >= TURN_MS) {
        (void)nanosleep(&(const struct timespec){.tv_nsec = TURN_MS * NS_PER_MS}, NULL);
        w->rested_ms = sys_monotonic_ms();
    }
    return true;
}

/* The advice keeps the disk busy, and gets small pages, which a commit rewrites cheaply. Some systems ignore it. */
static void read_in_order(struct warmer *w, int fd, uint64_t size, uint8_t *scratch, uint64_t *at_bytes) {
    const uint64_t reads_before = sys_pages_read_count();
    (void)posix_fadvise(fd, (off_t)*at_bytes, STEP_BYTES, POSIX_FADV_WILLNEED);
    while (*at_bytes < size && warm_continues(w) && warm_allowed_bytes(w->taken_bytes) >= STEP_BYTES) {
        (void)posix_fadvise(fd, (off_t)(*at_bytes + STEP_BYTES), STEP_BYTES, POSIX_FADV_WILLNEED);
        if (!file_read(fd, scratch, MIN(STEP_BYTES, size - *at_bytes), *at_bytes)) {
            *at_bytes = UINT64_MAX; /* Each bad sector stalls a disk for seconds, and they seldom come alone. */
            return;
        }
        *at_bytes += STEP_BYTES;
        w->taken_bytes += STEP_BYTES;
        if (w->until_ms != 0 && *at_bytes == SAMPLE_BYTES && sys_pages_read_count() == reads_before) {
            return; /* A caller with a time limit should not wait for a file that seems to be in memory. */
        }
    }
}

void warm_file(struct warmer *w, const char *directory, unsigned parts, uint64_t *at_bytes) {
    char path[PATH_MAX];
    struct stat st;
    if (snprintf(path, sizeof(path), "%s/" STORE_DATA_NAME, directory) >= PATH_MAX || stat(path, &st) != 0) {
        return;
    }
    const uint64_t size = (uint64_t)st.st_size;
    if (size <= MAX(*at_bytes, STEP_BYTES) || size / parts > *at_bytes + warm_allowed_bytes(w->taken_bytes)) {
        return;
    }
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return;
    }
    uint8_t *scratch = malloc(STEP_BYTES);
    if (scratch) {
        read_in_order(w, fd, size, scratch, at_bytes);
    }
    free(scratch);
    (void)close(fd);
}
