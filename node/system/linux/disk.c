#include "node/system/disk.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdint.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "crypto/count_of.h"
#include "node/system/kernel.h"

/* See statfs(2). <linux/magic.h> lacks the file systems that are maintained outside the kernel. */
#define MAGIC_BTRFS 0x9123683Eu
#define MAGIC_EXFAT 0x2011BAB0u
#define MAGIC_ZFS 0x2FC12FC1u

static const struct {
    uint32_t magic;
    const char *name;
} network_types[] = {
    {0x00006969u, "NFS"},  {0x0000517Bu, "SMB"},  {0xFF534D42u, "SMB"},    {0xFE534D42u, "SMB"},
    {0x01021997u, "9P"},   {0x00C36400u, "Ceph"}, {0x5346414Fu, "AFS"},    {0x6B414653u, "AFS"},
    {0x73757245u, "Coda"}, {0x47504653u, "GPFS"}, {0x0BD00BD0u, "Lustre"},
};

bool sys_sync_file_system(int fd) {
    return syncfs(fd) == 0;
}

/* FUSE and network file systems may ignore syncfs(2), and so may any unknown one. */
bool sys_can_share_sync(int directory) {
    static const uint32_t types[] = {EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC,       MAGIC_BTRFS,       F2FS_SUPER_MAGIC,
                                     TMPFS_MAGIC,      OVERLAYFS_SUPER_MAGIC, MSDOS_SUPER_MAGIC, MAGIC_EXFAT};
    struct statfs fs;
    if (!sys_syncfs_reports_errors() || fstatfs(directory, &fs) != 0) {
        return false;
    }
    for (size_t i = 0; i < COUNT_OF(types); i++) {
        if ((uint32_t)fs.f_type == types[i]) {
            return true;
        }
    }
    return false;
}

bool sys_join_shared_sync(int fd) {
    (void)fd;
    return true;
}

/* On FAT, only fsync(2) empties the drive's cache. */
bool sys_end_shared_sync(int directory) {
    return sys_sync_file_system(directory) && fsync(directory) == 0;
}

void sys_start_writeback(int fd, off_t offset, off_t size) {
    (void)sync_file_range(fd, offset, size, SYNC_FILE_RANGE_WRITE);
}

bool sys_set_direct(int fd, bool direct) {
    const int flags = fcntl(fd, F_GETFL);
    if (flags < 0) {
        return false;
    }
    return fcntl(fd, F_SETFL, direct ? flags | O_DIRECT : flags & ~O_DIRECT) == 0;
}

ssize_t sys_copy_range(int to, int from, off_t *offset, size_t size) {
    return sendfile(to, from, offset, size);
}

bool sys_reserve_blocks(int fd, off_t offset, off_t size) {
    return fallocate(fd, FALLOC_FL_KEEP_SIZE, offset, size) == 0;
}

bool sys_has_holes(void) {
    return true;
}

bool sys_punch_hole(int fd, off_t offset, off_t size) {
    return fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, size) == 0;
}

/* btrfs overwrites a file with the attribute C in place. */
enum sys_file_layout sys_file_layout(int fd) {
    struct statfs fs;
    int flags = 0;
    if (fstatfs(fd, &fs) != 0) {
        return SYS_LAYOUT_UNKNOWN;
    }
    const uint32_t magic = (uint32_t)fs.f_type;
    if (magic == EXT4_SUPER_MAGIC || magic == XFS_SUPER_MAGIC) {
        return SYS_LAYOUT_IN_PLACE;
    }
    if (magic == MAGIC_BTRFS && ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && !(flags & FS_NOCOW_FL)) {
        return SYS_LAYOUT_BTRFS;
    }
    return magic == MAGIC_ZFS ? SYS_LAYOUT_ZFS : SYS_LAYOUT_UNKNOWN;
}

const char *sys_network_file_system(const char *dir) {
    struct statfs fs;
    if (statfs(dir, &fs) != 0) {
        return NULL;
    }
    for (size_t i = 0; i < COUNT_OF(network_types); i++) {
        if ((uint32_t)fs.f_type == network_types[i].magic) {
            return network_types[i].name;
        }
    }
    return NULL;
}
