/* The blocks of a file, and the file system below it. A function that returns false or -1 sets errno. */
#ifndef SHOAL_SYSTEM_DISK_H
#define SHOAL_SYSTEM_DISK_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

/* Writes all changes in the file system of `fd`. See also sys_syncfs_reports_errors(). */
bool sys_sync_file_system(int fd);
/* Whether many files and directories can share one flush of the drive, in place of an fsync(2) for each. Each of them
 * then joins, and is durable after the end. The descriptor for the end must be older than their writes. */
bool sys_can_share_sync(int directory);
bool sys_join_shared_sync(int fd);
bool sys_end_shared_sync(int directory);
/* Starts to write a range, so that a later sync has less to do. It is only advice. */
void sys_start_writeback(int fd, off_t offset, off_t size);
/* Switches the page cache off or on for a descriptor. Direct transfers must be aligned to blocks. */
bool sys_set_direct(int fd, bool direct);
/* Copies up to `size` bytes from *offset, which it advances, to the position of `to`. Returns their number. */
ssize_t sys_copy_range(int to, int from, off_t *offset, size_t size);

/* Allocates blocks without changing the size of the file. */
bool sys_reserve_blocks(int fd, off_t offset, off_t size);
/* Whether the system can free blocks inside a mapped file. A file system may still refuse. */
bool sys_has_holes(void);
bool sys_punch_hole(int fd, off_t offset, off_t size);

enum sys_file_layout {
    SYS_LAYOUT_UNKNOWN,
    SYS_LAYOUT_IN_PLACE, /* ext4 and XFS, which overwrite a block where it is */
    SYS_LAYOUT_BTRFS,    /* only with copy on write */
    SYS_LAYOUT_ZFS,
};
enum sys_file_layout sys_file_layout(int fd);
/* The name of the network file system that holds `dir`, such as "NFS", or NULL. */
const char *sys_network_file_system(const char *dir);

#endif
