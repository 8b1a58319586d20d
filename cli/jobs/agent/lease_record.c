/* Stores an agent's lease for its next run. The record is valid only for the same boot, directory and settings. */
#include "cli/jobs/agent/lease_record.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/system/system.h"

#define RECORD_NAME "lease" /* a symbolic link, because that is written atomically */
#define RECORD_SIZE 320
#define BOOT_ID_SIZE 36

static bool format_record(const struct site *site, const char *pool, uint64_t lease, char out[RECORD_SIZE]) {
    char boot[BOOT_ID_SIZE + 1] = "";
    struct stat st;
    if (sys_read_file(AT_FDCWD, "/proc/sys/kernel/random/boot_id", 0, boot, BOOT_ID_SIZE) != BOOT_ID_SIZE) {
        return false;
    }
    if (fstat(site->dir_fd, &st) != 0) {
        return false;
    }
    return snprintf(out, RECORD_SIZE, "%" PRIu64 " %s %ju %ju %s %s %" PRIu64, lease, boot, (uintmax_t)st.st_dev,
                    (uintmax_t)st.st_ino, pool, site->name, site->ttl_ms) < RECORD_SIZE;
}

uint64_t lease_record_load(const struct site *site, const char *pool) {
    char stored[RECORD_SIZE] = "", expected[RECORD_SIZE];
    (void)(readlinkat(site->dir_fd, RECORD_NAME, stored, sizeof(stored) - 1) > 0);
    const uint64_t lease = strtoull(stored, NULL, 10);
    if (!format_record(site, pool, lease, expected)) {
        return 0;
    }
    return strcmp(stored, expected) == 0 ? lease : 0;
}

void lease_record_store(const struct site *site, const char *pool, uint64_t lease) {
    char text[RECORD_SIZE];
    if (lease != 0 && lease == lease_record_load(site, pool)) {
        return;
    }
    (void)unlinkat(site->dir_fd, RECORD_NAME, 0);
    if (lease != 0 && format_record(site, pool, lease, text)) {
        (void)(symlinkat(text, site->dir_fd, RECORD_NAME) == 0);
    }
}
