/* Identifies a directory and a file system by properties that a copy does not share. */
#include "node/uv/fingerprint_internal.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "crypto/digest.h"
#include "node/system/kernel.h"
#include "node/system/machine.h"
#include "node/system/system.h"
#include "node/uv/uv_disk.h"

#define MACHINE_ID "/etc/machine-id"
#define BOOT_ID "/proc/sys/kernel/random/boot_id"
#define MACHINE_ID_SIZE 32
#define INHERITED_NAME "inherited"

/* The content of that file. It has no effect in a copy, whose own fingerprint differs. */
struct inheritance {
    uint8_t own[DISK_FINGERPRINT_SIZE];
    uint8_t reported[DISK_FINGERPRINT_SIZE];
};

struct birth {
    uint64_t inode;
    int64_t seconds;
    uint64_t nanoseconds;
    char machine[MACHINE_ID_SIZE];
};

static void read_id(const char *path, char out[MACHINE_ID_SIZE]) {
    if (sys_read_file(AT_FDCWD, path, 0, out, MACHINE_ID_SIZE) != MACHINE_ID_SIZE) {
        memset(out, 0, MACHINE_ID_SIZE); /* too short to be an id, such as "uninitialized" */
    }
}

static void own_fingerprint(int dir, const char *path, uint8_t out[DISK_FINGERPRINT_SIZE]) {
    struct sys_birth found;
    struct birth birth;
    struct digest d;
    memset(out, 0, DISK_FINGERPRINT_SIZE);
    memset(&birth, 0, sizeof(birth));
    if (!sys_read_birth(dir, path, &found)) {
        return;
    }
    birth.inode = found.inode;
    birth.seconds = found.time.tv_sec;
    birth.nanoseconds = (uint64_t)found.time.tv_nsec;
    if (!sys_machine_guid((uint8_t *)birth.machine)) {
        read_id(MACHINE_ID, birth.machine);
    }
    digest_of((const uint8_t *)&birth, sizeof(birth), &d);
    memcpy(out, d.bytes, DISK_FINGERPRINT_SIZE);
}

void directory_fingerprint(const char *dir, uint8_t out[DISK_FINGERPRINT_SIZE]) {
    char path[PATH_MAX];
    struct inheritance found;
    own_fingerprint(AT_FDCWD, dir, out);
    (void)snprintf(path, sizeof(path), "%s/" INHERITED_NAME, dir);
    const bool inherits = sys_read_file(AT_FDCWD, path, 0, &found, sizeof(found)) == (ssize_t)sizeof(found);
    if (inherits && memcmp(found.own, out, sizeof(found.own)) == 0) {
        memcpy(out, found.reported, sizeof(found.reported));
    }
}

bool uv_disk_inherit_fingerprint(int log_fd, const uint8_t fingerprint[DISK_FINGERPRINT_SIZE]) {
    struct inheritance made;
    own_fingerprint(log_fd, ".", made.own);
    memcpy(made.reported, fingerprint, sizeof(made.reported));
    const struct sys_file file = {.bytes = &made, .size = sizeof(made), .mode = 0600};
    return sys_replace_file(log_fd, INHERITED_NAME ".new", INHERITED_NAME, &file);
}

/* Containers have machine ids of their own, but share the kernel's boot id and its device numbers. */
uint64_t file_system_fingerprint(uint64_t device) {
    char boot[MACHINE_ID_SIZE] = "";
    struct digest d;
    uint64_t fingerprint;
    read_id(BOOT_ID, boot);
    digest_of_parts((const struct digest_part[]){{boot, sizeof(boot)}, {&device, sizeof(device)}}, 2, &d);
    memcpy(&fingerprint, d.bytes, sizeof(fingerprint));
    return boot[0] != '\0' ? fingerprint : 0;
}

uint64_t kernel_fingerprint(void) {
    return file_system_fingerprint(0); /* no file system has this device number */
}
