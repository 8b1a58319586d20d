#include "node/system/machine.h"

#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#define GUID_TIMEOUT_S 5

bool sys_machine_guid(uint8_t out[SYS_MACHINE_GUID_SIZE]) {
    return gethostuuid(out, &(const struct timespec){.tv_sec = GUID_TIMEOUT_S}) == 0;
}

const char *sys_preview_name(void) {
    return "macOS";
}

/* These two have F_FULLFSYNC. If a drive refuses it anyway, LMDB's first commit fails. */
const char *sys_disk_refusal(const char *dir) {
    struct statfs fs;
    if (statfs(dir, &fs) != 0) {
        return NULL; /* Opening the store reports the cause. */
    }
    if (!(fs.f_flags & MNT_LOCAL)) {
        return "it is on a network volume, where a node's data can become corrupt: use a local disk with APFS";
    }
    if (strcmp(fs.f_fstypename, "apfs") != 0 && strcmp(fs.f_fstypename, "hfs") != 0) {
        return "its file system is not APFS or HFS+, so a power cut can corrupt a node's data: use a disk with APFS";
    }
    return NULL;
}
