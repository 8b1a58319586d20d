/* Finds the writers of a file, and the signs of a running database. */
#include "cli/tree/live_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "cli/tree/safe_path.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define SQLITE_MAGIC "SQLite format 3"
#define SQLITE_PAGE_MIN 512
#define STATFS_CIFS 0xff534d42u /* Older kernel headers lack these three. */
#define STATFS_SMB2 0xfe534d42u
#define STATFS_FUSE 0x65735546u

/* These file systems refuse a lease unless their server has delegated the file. */
static bool leases_need_server(uint32_t type) {
    return type == NFS_SUPER_MAGIC || type == STATFS_CIFS || type == STATFS_SMB2;
}

/* These grant a lease although the file is open on another machine, or in a branch of mergerfs. FUSE with a block
 * device has no such writers. */
static bool hides_writers(int fd, uint32_t type) {
    struct stat st;
    if (type != STATFS_FUSE) {
        return type == V9FS_MAGIC;
    }
    return fstat(fd, &st) != 0 || major(st.st_dev) == 0;
}

/* The kernel grants a read lease only without a writer (fcntl(2)). A writer that arrives during the lease causes a
 * signal, so this selects one that is ignored by default. */
static enum file_writer try_lease(int fd) {
    struct statfs fs;
    if (fstatfs(fd, &fs) != 0) {
        return WRITER_UNKNOWN;
    }
    const uint32_t type = (uint32_t)fs.f_type;
    if (leases_need_server(type) || fcntl(fd, F_SETSIG, SIGURG) != 0) {
        return WRITER_UNKNOWN;
    }
    if (fcntl(fd, F_SETLEASE, F_RDLCK) == 0) {
        return hides_writers(fd, type) ? WRITER_UNKNOWN : WRITER_NONE;
    }
    return errno == EAGAIN ? WRITER_PRESENT : WRITER_UNKNOWN;
}

enum file_writer live_find_writer(int root, const char *path) {
    const int fd = safe_open(root, path, O_RDONLY | O_NONBLOCK | O_NOCTTY);
    if (fd < 0) {
        return WRITER_UNKNOWN;
    }
    const enum file_writer writer = try_lease(fd);
    sys_close(fd); /* This ends the lease. */
    return writer;
}

bool live_is_rewritten(int root, const struct tree_entry *entry, const struct stat *now) {
    if ((uint64_t)now->st_size < entry->size) {
        return live_find_writer(root, entry->path) != WRITER_NONE;
    }
    return now->st_ino != entry->inode && live_find_writer(root, entry->path) == WRITER_PRESENT;
}

static bool has_sibling(int root, const char *path, const char *suffix) {
    char sibling[PATH_MAX];
    (void)snprintf(sibling, sizeof(sibling), "%s%s", path, suffix);
    return faccessat(root, sibling, F_OK, 0) == 0;
}

static bool is_live_sqlite(int root, const struct tree_entry *entry, int fd) {
    char magic[sizeof(SQLITE_MAGIC)];
    if (entry->size == 0 || entry->size % SQLITE_PAGE_MIN != 0) {
        return false;
    }
    if (pread(fd, magic, sizeof(magic), 0) != sizeof(magic) || memcmp(magic, SQLITE_MAGIC, sizeof(magic)) != 0) {
        return false;
    }
    if (has_sibling(root, entry->path, "-wal") || has_sibling(root, entry->path, "-journal")) {
        return true;
    }
    return live_find_writer(root, entry->path) == WRITER_PRESENT;
}

/* The two servers remove these files when they stop. */
const char *live_database_remedy(int root, const struct tree_entry *entry, int fd) {
    const char *name = sys_base_name(entry->path);
    if (strcmp(name, "postmaster.pid") == 0) {
        return "pg_dump";
    }
    if (strcmp(name, "ibtmp1") == 0) {
        return "mysqldump";
    }
    return is_live_sqlite(root, entry, fd) ? "sqlite3 DATABASE '.backup FILE'" : NULL;
}
