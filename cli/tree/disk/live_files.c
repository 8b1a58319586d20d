/* Finds the writers of a file, and the signs of a running database. */
#include "cli/tree/disk/live_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/tree/disk/safe_path.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define SQLITE_MAGIC "SQLite format 3"
#define SQLITE_PAGE_MIN 512

enum file_writer live_find_writer(int root, const char *path) {
    const int fd = safe_open(root, path, O_RDONLY | O_NONBLOCK | O_NOCTTY);
    if (fd < 0) {
        return errno == EBUSY ? WRITER_PRESENT : WRITER_UNKNOWN; /* On Windows, a writer may admit no reader. */
    }
    const enum file_writer writer = sys_find_writer(fd);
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
