/* The files of the write-ahead log in a real directory; see wal_files.h. */
#include "node/store/journal/wal_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "crypto/aligned.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/store/file_read_internal.h"
#include "node/store/format.h"
#include "node/store/in_place_internal.h"
#include "node/store/open_retry_internal.h"
#include "node/system/disk.h"
#include "node/system/entropy.h"

#define PATH_SIZE 4096
#define NAME_SIZE 16
#define ZEROED_STEP ((size_t)32 * WAL_BLOCK)
#define SMALL_WRITE_MAX ((size_t)4 * WAL_BLOCK)
#define KEPT_MAX 128   /* files that stay open, so that a deletion of the directory does not destroy them */
#define KEPT_SHARE 128 /* of the descriptors; node/datadir/descriptors.c reserves them */

struct wal_directory {
    struct wal_files base;
    char path[PATH_SIZE - NAME_SIZE];
    int acked_fd;                   /* -1 if the file could not be opened, which is tolerated */
    int fd;                         /* the file that is written, or -1 */
    uint32_t slot;                  /* of that file */
    bool direct;                    /* fd bypasses the page cache */
    uint64_t blank_from, blank_end; /* the preallocated part that zero_ahead() has not visited */
    struct space_wait space_wait;
    int kept[KEPT_MAX]; /* by slot: a file that was written earlier, or -1 */
    uint32_t kept_slots;
};

static struct wal_directory *directory_of(struct wal_files *f) {
    return (struct wal_directory *)f;
}

static int io_error(void) {
    switch (errno) {
    case ENOSPC:
    case EDQUOT:
    case EFBIG:
        return ERR_NO_SPACE;
    case EMFILE:
    case ENFILE:
        return ERR_NO_FILES;
    case ENOMEM:
        return ERR_NOMEM;
    default:
        return ERR_IO;
    }
}

static const char *path_of(struct wal_files *f, uint32_t slot, char out[PATH_SIZE]) {
    (void)snprintf(out, PATH_SIZE, "%s/wal-%u", directory_of(f)->path, slot);
    return out;
}

/* ---- the directory ---- */

/* Returns N for the name "wal-N", and WAL_SLOTS_MAX for any other name. */
static uint32_t slot_of(const char *name) {
    char canonical[32];
    if (strncmp(name, "wal-", 4) != 0) {
        return WAL_SLOTS_MAX;
    }
    unsigned long slot = strtoul(name + 4, NULL, 10);
    if (slot >= WAL_SLOTS_MAX) {
        return WAL_SLOTS_MAX;
    }
    (void)snprintf(canonical, sizeof(canonical), "wal-%lu", slot);
    if (strcmp(name, canonical) == 0) {
        return (uint32_t)slot;
    }
    return WAL_SLOTS_MAX;
}

static int visit_slots(DIR *dir, int (*visit)(void *ctx, uint32_t slot), void *ctx) {
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(dir);
        if (!entry) {
            break;
        }
        uint32_t slot = slot_of(entry->d_name);
        if (slot < WAL_SLOTS_MAX) {
            TRY(visit(ctx, slot));
        }
    }
    if (errno != 0) {
        return io_error();
    }
    return 0;
}

static int list_slots(struct wal_files *f, int (*visit)(void *ctx, uint32_t slot), void *ctx) {
    DIR *dir = opendir(f->path);
    if (!dir) {
        return io_error();
    }
    int rc = visit_slots(dir, visit, ctx);
    (void)closedir(dir);
    return rc;
}

static int slot_size(struct wal_files *f, uint32_t slot, uint64_t *ret_bytes) {
    char path[PATH_SIZE];
    struct stat st;
    if (stat(path_of(f, slot, path), &st) != 0) {
        return io_error();
    }
    *ret_bytes = S_ISREG(st.st_mode) ? (uint64_t)st.st_size : 0;
    return 0;
}

static int slot_read(struct wal_files *f, uint32_t slot, void *out, size_t size, uint64_t offset) {
    char path[PATH_SIZE];
    int fd = open_retrying(path_of(f, slot, path), O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return io_error();
    }
    bool whole = file_read(fd, out, size, offset);
    (void)close(fd);
    if (!whole) {
        return ERR_DAMAGED;
    }
    return 0;
}

/* Takes over `fd`, which may be -1, and closes the slot's previous file. */
static void slot_keep(struct wal_directory *d, uint32_t slot, int fd) {
    int unused = fd;
    if (slot < d->kept_slots) {
        unused = d->kept[slot];
        d->kept[slot] = fd;
    }
    if (unused >= 0) {
        (void)close(unused);
    }
}

static void slot_remove(struct wal_files *f, uint32_t slot) {
    char path[PATH_SIZE];
    slot_keep(directory_of(f), slot, -1);
    (void)unlink(path_of(f, slot, path));
}

static int sync_directory(struct wal_files *f) {
    int fd = open_retrying(f->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return io_error();
    }
    int rc = 0;
    if (fsync(fd) != 0) {
        rc = io_error();
    }
    (void)close(fd);
    return rc;
}

/* ---- the file that is written ---- */

/* Whether to repeat the call that has just failed. Keeps errno. */
static bool waited_for_space(const struct wal_directory *d) {
    int error = errno;
    if (error != ENOSPC && error != EDQUOT) {
        return false;
    }
    bool again = space_wait_pause(&d->space_wait);
    errno = error;
    return again;
}

/* Uses O_DIRECT if the file system supports it. */
static int current_open(struct wal_files *f, uint32_t slot, bool create, uint32_t allocate_bytes) {
    struct wal_directory *d = directory_of(f);
    char path[PATH_SIZE];
    CHECK(d->fd < 0);
    d->slot = slot;
    const int flags = O_RDWR | O_CLOEXEC | (create ? O_CREAT | O_TRUNC : 0);
    do {
        d->fd = open_retrying(path_of(f, slot, path), flags);
    } while (d->fd < 0 && waited_for_space(d));
    if (d->fd < 0) {
        return io_error();
    }
    slot_keep(d, slot, -1);

    int rc;
    do {
        rc = posix_fallocate(d->fd, 0, allocate_bytes);
    } while (rc == EINTR);
    if (rc == EIO || rc == ENOMEM) {
        errno = rc;
        return io_error();
    }
    /* On a full disk, release a partial allocation of a new file. Growing it record by record may still succeed. */
    if (rc != 0 && create && ftruncate(d->fd, 0) != 0) {
        return io_error();
    }
    d->direct = sys_set_direct(d->fd, true);
    d->blank_from = d->blank_end = 0;
    /* With copy on write, every sync writes metadata, and only the first write of a block uses its preallocation. */
    if (rc == 0 && sys_file_layout(d->fd) == SYS_LAYOUT_IN_PLACE) {
        d->blank_end = allocate_bytes;
    }
    return 0;
}

/* After a wait it starts over: on NFS, the error may concern the part that was already written. */
static int write_all(const struct wal_directory *d, const uint8_t *bytes, size_t size, off_t offset) {
    for (size_t done = 0; done < size;) {
        ssize_t n = pwrite(d->fd, bytes + done, size - done, offset + (off_t)done);
        if (n >= 0) {
            done += (size_t)n;
            continue;
        }
        if (errno != EINTR && !waited_for_space(d)) {
            return io_error();
        }
        done = 0;
    }
    return 0;
}

/* A cached page counts as data, and the recovery has read the whole file. */
static bool is_unwritten_from(int fd, off_t offset) {
    (void)posix_fadvise(fd, offset, 0, POSIX_FADV_DONTNEED);
    return lseek(fd, offset, SEEK_DATA) < 0 && errno == ENXIO;
}

/*
 * The sync after the first write of a preallocated block also commits the file system's journal, which more than
 * doubles its time on a hard disk. So a small write initializes the blocks of the next ones too. They read as zeros
 * either way.
 */
static int zero_ahead(struct wal_directory *d, size_t written, uint64_t end) {
    if (end <= d->blank_from) {
        return 0;
    }
    d->blank_from = end;
    if (written > SMALL_WRITE_MAX || end + ZEROED_STEP > d->blank_end) {
        return 0;
    }
    d->blank_from += ZEROED_STEP;
    if (!is_unwritten_from(d->fd, (off_t)end)) {
        return 0;
    }

    uint8_t *zeros = aligned_new(WAL_BLOCK, ZEROED_STEP);
    if (!zeros) {
        return 0;
    }
    memset(zeros, 0, ZEROED_STEP);
    const int rc = write_all(d, zeros, ZEROED_STEP, (off_t)end);
    aligned_free(zeros);
    return rc;
}

/* A file system may accept O_DIRECT but fail the writes; the flag is then cleared. */
static int current_write(struct wal_files *f, const uint8_t *bytes, size_t size, uint32_t offset) {
    struct wal_directory *d = directory_of(f);
    int rc = write_all(d, bytes, size, offset);
    if (rc == 0 && d->direct) {
        return zero_ahead(d, size, offset + size);
    }
    if (!d->direct || errno != EINVAL) {
        return rc;
    }

    d->direct = false;
    if (!sys_set_direct(d->fd, false)) {
        return rc;
    }
    return write_all(d, bytes, size, offset);
}

static int current_sync(struct wal_files *f) {
    if (fdatasync(directory_of(f)->fd) != 0) {
        return io_error();
    }
    return 0;
}

static bool current_in_place(struct wal_files *f) {
    const struct wal_directory *d = directory_of(f);
    char path[PATH_SIZE];
    return d->fd < 0 || in_place(d->fd, path_of(f, d->slot, path));
}

static void current_close(struct wal_files *f) {
    struct wal_directory *d = directory_of(f);
    if (d->fd >= 0) {
        slot_keep(d, d->slot, d->fd);
        d->fd = -1;
    }
}

/* ---- the file "acked", and salts ---- */

static bool read_acked(struct wal_files *f, void *out, size_t size, uint32_t offset) {
    int fd = directory_of(f)->acked_fd;
    return fd >= 0 && file_read(fd, out, size, offset);
}

static void write_acked(struct wal_files *f, const void *bytes, size_t size, uint32_t offset) {
    int fd = directory_of(f)->acked_fd;
    if (fd >= 0) {
        ssize_t n = pwrite(fd, bytes, size, offset);
        (void)n;
    }
}

static int draw_salt(struct wal_files *f, uint64_t *ret_salt) {
    (void)f;
    entropy_fill(ret_salt, sizeof(*ret_salt));
    return 0;
}

static const struct wal_files_ops directory_ops = {
    .list = list_slots,
    .size = slot_size,
    .read = slot_read,
    .remove = slot_remove,
    .sync_directory = sync_directory,
    .open = current_open,
    .write = current_write,
    .sync = current_sync,
    .in_place = current_in_place,
    .close = current_close,
    .read_acked = read_acked,
    .write_acked = write_acked,
    .draw_salt = draw_salt,
};

int wal_files_open(const char *path, struct wal_files **ret_files) {
    char acked[PATH_SIZE];
    if (strlen(path) >= PATH_SIZE - NAME_SIZE) {
        return ERR_INVALID;
    }
    struct wal_directory *d = calloc(1, sizeof(*d));
    if (!d) {
        return ERR_NOMEM;
    }

    memcpy(d->path, path, strlen(path) + 1);
    (void)snprintf(acked, sizeof(acked), "%s/" JOURNAL_ACKED_NAME, d->path);
    d->base = (struct wal_files){.ops = &directory_ops, .path = d->path};
    d->fd = -1;
    d->kept_slots = (uint32_t)MIN(sysconf(_SC_OPEN_MAX) / KEPT_SHARE, KEPT_MAX);
    for (uint32_t slot = 0; slot < d->kept_slots; slot++) {
        d->kept[slot] = -1;
    }
    d->acked_fd = open(acked, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    *ret_files = &d->base;
    return 0;
}

void wal_files_wait_for_space(struct wal_files *f, const struct space_wait *wait) {
    directory_of(f)->space_wait = *wait;
}

/* The file "acked" comes first, so that a partial copy shows that records are missing. */
void wal_files_visit(struct wal_files *f, store_file_visit *visit, void *ctx) {
    const struct wal_directory *d = directory_of(f);
    char path[PATH_SIZE];
    if (d->acked_fd >= 0) {
        (void)snprintf(path, sizeof(path), "%s/" JOURNAL_ACKED_NAME, d->path);
        visit(ctx, d->acked_fd, path);
    }
    if (d->fd >= 0) {
        visit(ctx, d->fd, path_of(f, d->slot, path));
    }
    for (uint32_t slot = 0; slot < d->kept_slots; slot++) {
        if (d->kept[slot] >= 0) {
            visit(ctx, d->kept[slot], path_of(f, slot, path));
        }
    }
}

void wal_files_close(struct wal_files *f) {
    struct wal_directory *d = directory_of(f);
    if (!d) {
        return;
    }
    for (uint32_t slot = 0; slot < d->kept_slots; slot++) {
        slot_keep(d, slot, -1);
    }
    if (d->acked_fd >= 0) {
        (void)close(d->acked_fd);
    }
    free(d);
}
