/* POSIX has no holes, no direct transfers and no types of file systems. */
#include "node/system/disk.h"

#include <errno.h>
#include <unistd.h>

#include "crypto/minmax.h"
#include "node/system/system.h"

#define COPY_BYTES 65536

static bool unsupported(void) {
    errno = EOPNOTSUPP;
    return false;
}

/* sync() need not flush the drive's cache. Windows lacks it, but a flush there includes the volume's journal. */
bool sys_sync_file_system(int fd) {
#ifndef _WIN32
    sync();
#endif
    return fsync(fd) == 0;
}

/* The plain fsync(2) of macOS only sends a file to the drive. One F_FULLFSYNC then covers all such files; see
 * fcntl(2). */
bool sys_can_share_sync(int directory) {
    (void)directory;
#ifdef __APPLE__
    return true;
#else
    return false;
#endif
}

bool sys_join_shared_sync(int fd) {
    return (fsync)(fd) == 0; /* and not the macro of macos/include/additions.h */
}

bool sys_end_shared_sync(int directory) {
    return fsync(directory) == 0;
}

void sys_start_writeback(int fd, off_t offset, off_t size) {
    (void)fd, (void)offset, (void)size;
}

bool sys_set_direct(int fd, bool direct) {
    (void)fd, (void)direct;
    return unsupported();
}

ssize_t sys_copy_range(int to, int from, off_t *offset, size_t size) {
    char bytes[COPY_BYTES];
    const ssize_t count = pread(from, bytes, MIN(size, sizeof(bytes)), *offset);
    if (count < 0 || !sys_write_all(to, bytes, (size_t)count)) {
        return -1;
    }
    *offset += count;
    return count;
}

bool sys_reserve_blocks(int fd, off_t offset, off_t size) {
    (void)fd, (void)offset, (void)size;
    return unsupported();
}

bool sys_has_holes(void) {
    return false;
}

bool sys_punch_hole(int fd, off_t offset, off_t size) {
    (void)fd, (void)offset, (void)size;
    return unsupported();
}

enum sys_file_layout sys_file_layout(int fd) {
    (void)fd;
    return SYS_LAYOUT_UNKNOWN;
}

const char *sys_network_file_system(const char *dir) {
    (void)dir;
    return NULL;
}
