#include "node/uv/fingerprint_internal.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "crypto/digest.h"

#define MACHINE_ID "/etc/machine-id"
#define MACHINE_ID_SIZE 32

struct birth {
    uint64_t inode;
    int64_t seconds;
    uint64_t nanoseconds;
    char machine[MACHINE_ID_SIZE];
};

static void read_machine(char out[MACHINE_ID_SIZE]) {
    FILE *f = fopen(MACHINE_ID, "re");
    if (f) {
        if (fread(out, 1, MACHINE_ID_SIZE, f) != MACHINE_ID_SIZE) {
            memset(out, 0, MACHINE_ID_SIZE); /* too short to be an id, such as "uninitialized" */
        }
        (void)fclose(f);
    }
}

void directory_fingerprint(const char *dir, uint8_t out[DISK_FINGERPRINT_SIZE]) {
    struct statx st = {0};
    struct birth birth;
    struct digest d;
    memset(out, 0, DISK_FINGERPRINT_SIZE);
    memset(&birth, 0, sizeof(birth));
    if (statx(AT_FDCWD, dir, 0, STATX_INO | STATX_BTIME, &st) != 0) {
        return;
    }
    birth.inode = st.stx_ino;
    if (st.stx_mask & STATX_BTIME) {
        birth.seconds = st.stx_btime.tv_sec;
        birth.nanoseconds = st.stx_btime.tv_nsec;
    }
    read_machine(birth.machine);
    digest_of((const uint8_t *)&birth, sizeof(birth), &d);
    memcpy(out, d.bytes, DISK_FINGERPRINT_SIZE);
}
