/* Identifies a directory and a file system by properties that a copy does not share. */
#include "node/uv/fingerprint_internal.h"

#include <stdio.h>
#include <string.h>

#include "crypto/digest.h"
#include "node/system/kernel.h"

#define MACHINE_ID "/etc/machine-id"
#define BOOT_ID "/proc/sys/kernel/random/boot_id"
#define MACHINE_ID_SIZE 32

struct birth {
    uint64_t inode;
    int64_t seconds;
    uint64_t nanoseconds;
    char machine[MACHINE_ID_SIZE];
};

static void read_id(const char *path, char out[MACHINE_ID_SIZE]) {
    FILE *f = fopen(path, "re");
    if (f) {
        if (fread(out, 1, MACHINE_ID_SIZE, f) != MACHINE_ID_SIZE) {
            memset(out, 0, MACHINE_ID_SIZE); /* too short to be an id, such as "uninitialized" */
        }
        (void)fclose(f);
    }
}

void directory_fingerprint(const char *dir, uint8_t out[DISK_FINGERPRINT_SIZE]) {
    struct sys_birth found;
    struct birth birth;
    struct digest d;
    memset(out, 0, DISK_FINGERPRINT_SIZE);
    memset(&birth, 0, sizeof(birth));
    if (!sys_read_birth(dir, &found)) {
        return;
    }
    birth.inode = found.inode;
    birth.seconds = found.time.tv_sec;
    birth.nanoseconds = (uint64_t)found.time.tv_nsec;
    read_id(MACHINE_ID, birth.machine);
    digest_of((const uint8_t *)&birth, sizeof(birth), &d);
    memcpy(out, d.bytes, DISK_FINGERPRINT_SIZE);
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
