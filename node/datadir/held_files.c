/* Keeps the files of a stopped node open, and copies those that were deleted. */
#include "node/datadir/held_files.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "crypto/check.h"
#include "node/datadir/dir_lock.h"
#include "node/runtime/parts.h"
#include "node/store/store.h"
#include "node/system/disk.h"
#include "node/system/system.h"
#include "node/system/storage.h"

#define PART_NAME "copy.part"
#define STAT_BLOCK 512
#define OPEN_DIRECTORY (O_RDONLY | O_DIRECTORY | O_CLOEXEC)

void held_files_init(struct held_files *h, const struct datadir *dir, const struct identity *identity) {
    memset(h, 0, sizeof(*h));
    h->dir = dir;
    h->identity = identity;
    h->lock_fd = -1;
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        if (readlinkat(dir->fd, parts_env_name(env), h->links[env], sizeof(h->links[env]) - 1) < 0) {
            h->links[env][0] = '\0';
        }
        h->file_systems[env] = sys_storage_of(dir->fd, parts_env_name(env)).file_system;
    }
}

bool held_files_add(struct held_files *h, enum disk_env env, const char *name, int fd, bool is_deleted) {
    CHECK(h->count < HELD_FILES_MAX && strlen(name) < HELD_NAME_SIZE);
    struct held_file *f = &h->files[h->count];
    f->fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (f->fd < 0) {
        return false;
    }
    (void)sys_set_direct(f->fd, false); /* the journal uses O_DIRECT */
    f->env = env;
    memcpy(f->name, name, strlen(name) + 1);
    h->count++;
    h->has_deleted |= is_deleted;
    return true;
}

void held_files_release(struct held_files *h) {
    while (h->count > 0) {
        sys_close(h->files[--h->count].fd);
    }
    sys_close(h->lock_fd);
    h->lock_fd = -1;
}

void held_files_remove_partial(const struct datadir *dir) {
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        char path[PATH_MAX];
        (void)snprintf(path, sizeof(path), "%s/" PART_NAME, parts_env_name(env));
        (void)unlinkat(dir->fd, path, 0);
    }
}

void held_target_init(struct held_target *t, bool is_own) {
    *t = (struct held_target){.dir = -1, .is_own = is_own};
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        t->stores[env] = -1;
    }
}

void held_target_close(struct held_target *t) {
    sys_close(t->dir);
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        sys_close(t->stores[env]);
    }
    held_target_init(t, t->is_own);
}

/* ---- directories ------------------------------------------------------------------------------------------------- */

/* Returns the open directory, or -1. */
static int make_directory(struct held_files *h, int parent, const char *path) {
    int fd = openat(parent, path, OPEN_DIRECTORY);
    if (fd < 0 && sys_make_directory(parent, path, 0700) && sys_sync_parent(parent, path)) {
        fd = openat(parent, path, OPEN_DIRECTORY);
    }
    if (fd < 0) {
        (void)snprintf(h->error, sizeof(h->error), "cannot create the directory %.200s: %s", path,
                       errno == EROFS ? "the service's sandbox forbids it, or the file system is read-only"
                                      : strerror(errno));
    }
    return fd;
}

static int make_store(struct held_files *h, const struct held_target *t, enum disk_env env) {
    const char *name = parts_env_name(env);
    const char *link = h->links[env];
    if (!t->is_own || link[0] == '\0') {
        return make_directory(h, t->dir, name);
    }
    if (symlinkat(link, t->dir, name) != 0 && errno != EEXIST) {
        (void)snprintf(h->error, sizeof(h->error), "cannot create the link %s: %s", name, strerror(errno));
        return -1;
    }
    const int fd = openat(t->dir, name, OPEN_DIRECTORY);
    if (fd >= 0) {
        return fd;
    }
    return make_directory(h, t->dir, link);
}

/* Files in a bare mount point would fill the wrong disk, and the next mount would hide them. */
static bool is_mounted(struct held_files *h, int store, enum disk_env env) {
    if (sys_storage_of(store, ".").file_system == h->file_systems[env]) {
        return true;
    }
    (void)snprintf(h->error, sizeof(h->error), "%s/ is now on another file system; check that its disk is mounted",
                   parts_env_name(env));
    return false;
}

static bool open_target(struct held_files *h, struct held_target *t) {
    const bool is_given = t->dir >= 0;
    if (!is_given) {
        CHECK(t->is_own);
        (void)sys_make_parents(h->dir->path, 0755);
        t->dir = make_directory(h, AT_FDCWD, h->dir->path);
    }
    if (t->dir < 0) {
        return false;
    }
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        if (t->stores[env] < 0) {
            t->stores[env] = make_store(h, t, env);
        }
        if (t->stores[env] < 0) {
            return false;
        }
        if (!is_given && !is_mounted(h, t->stores[env], env)) {
            return false;
        }
    }
    return true;
}

/* ---- files ------------------------------------------------------------------------------------------------------- */

enum held_place { HELD_ABSENT, HELD_PRESENT, HELD_TAKEN };

static enum held_place find_place(int fd, int dir, const char *name) {
    struct stat held, there;
    if (fstatat(dir, name, &there, 0) != 0) {
        return HELD_ABSENT;
    }
    const bool is_same = fstat(fd, &held) == 0 && held.st_dev == there.st_dev && held.st_ino == there.st_ino;
    return is_same ? HELD_PRESENT : HELD_TAKEN;
}

static enum held_place find_key(const struct held_files *h, int dir) {
    char text[IDENTITY_FILE_MAX];
    struct identity found;
    const ssize_t size = sys_read_file(dir, parts_key_name(PARTS_KEY_WHOLE), 0, text, sizeof(text));
    if (size < 0) {
        return errno == ENOENT ? HELD_ABSENT : HELD_TAKEN;
    }
    const bool is_same = identity_decode(text, (size_t)size, &found) == 0 &&
                         memcmp(found.public_key, h->identity->public_key, sizeof(found.public_key)) == 0;
    identity_release(&found);
    explicit_bzero(text, sizeof(text));
    return is_same ? HELD_PRESENT : HELD_TAKEN;
}

/* Files of another node, or of another time, must not be mixed with these. */
static bool is_free(struct held_files *h, const struct held_target *t) {
    if (find_key(h, t->dir) == HELD_TAKEN) {
        (void)snprintf(h->error, sizeof(h->error), "%s is not this node's key", parts_key_name(PARTS_KEY_WHOLE));
        return false;
    }
    for (const struct held_file *f = h->files; f < h->files + h->count; f++) {
        if (find_place(f->fd, t->stores[f->env], f->name) == HELD_TAKEN) {
            (void)snprintf(h->error, sizeof(h->error), "%s/%s is now another file", parts_env_name(f->env), f->name);
            return false;
        }
    }
    return true;
}

/* The node's own lock protects nothing once its file is deleted. */
static bool lock_target(struct held_files *h, int dir) {
    if (find_place(h->dir->lock_fd, dir, DATADIR_LOCK_NAME) == HELD_PRESENT ||
        find_place(h->lock_fd, dir, DATADIR_LOCK_NAME) == HELD_PRESENT) {
        return true;
    }
    sys_close(h->lock_fd);
    h->lock_fd = openat(dir, DATADIR_LOCK_NAME, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (h->lock_fd >= 0 && dir_lock_take(h->lock_fd)) {
        return true;
    }
    (void)snprintf(h->error, sizeof(h->error), "cannot lock the directory: %s",
                   errno == EWOULDBLOCK ? "another process uses it" : strerror(errno));
    sys_close(h->lock_fd);
    h->lock_fd = -1;
    return false;
}

static bool copy_range(int from, int to, off_t offset, off_t end) {
    if (lseek(to, offset, SEEK_SET) < 0) {
        return false;
    }
    while (offset < end) {
        const ssize_t sent = sys_copy_range(to, from, &offset, (size_t)(end - offset));
        if (sent == 0) {
            errno = ENODATA; /* another program has truncated it */
        }
        if (sent <= 0 && errno != EINTR) {
            return false;
        }
    }
    return true;
}

/* Holes stay holes. A copy that cannot fit is not begun, because it would fill the disk at every attempt. */
static bool copy_content(int from, int to) {
    struct stat st;
    struct statvfs space;
    if (fstat(from, &st) != 0 || fstatvfs(to, &space) != 0) {
        return false;
    }
    if ((uint64_t)space.f_bavail * space.f_frsize < (uint64_t)st.st_blocks * STAT_BLOCK) {
        errno = ENOSPC;
        return false;
    }
    off_t data = lseek(from, 0, SEEK_DATA);
    while (data >= 0) {
        const off_t hole = lseek(from, data, SEEK_HOLE);
        if (hole < 0 || !copy_range(from, to, data, hole)) {
            return false;
        }
        data = lseek(from, hole, SEEK_DATA);
    }
    return errno == ENXIO && ftruncate(to, st.st_size) == 0 && fsync(to) == 0;
}

/* A further file of chunks has a directory of its own. */
static bool give_name(int store, const char *name) {
    char parent[HELD_NAME_SIZE] = "";
    const char *slash = strchr(name, '/');
    if (slash) {
        memcpy(parent, name, (size_t)(slash - name));
    }
    if (slash && !sys_make_directory(store, parent, 0700)) {
        return false;
    }
    return renameat(store, PART_NAME, store, name) == 0 && sys_sync_parent(store, name) && fsync(store) == 0;
}

/* Without its marker, a store with missing rows would start as whole (I8). */
static bool mark_lost_rows(int store) {
    const int fd = openat(store, STORE_LOST_NAME, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    sys_close(fd);
    return fd >= 0 && fsync(store) == 0;
}

/* A copy takes long, so the target is checked again before the file gets its name. */
static bool copy_file(struct held_files *h, struct held_file *f, const struct held_target *t) {
    const int store = t->stores[f->env];
    struct stat st;
    (void)unlinkat(store, PART_NAME, 0);
    const int copy = openat(store, PART_NAME, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    bool is_copied = copy >= 0 && copy_content(f->fd, copy);
    if (is_copied && !is_free(h, t)) {
        errno = EEXIST;
        is_copied = false;
    }
    if (is_copied && h->lacks_rows[f->env]) {
        is_copied = mark_lost_rows(store);
    }
    if (!is_copied || !give_name(store, f->name)) {
        const int error = errno;
        sys_close(copy);
        (void)unlinkat(store, PART_NAME, 0);
        errno = error;
        return false;
    }

    if (f->env == DISK_LOG && (fstat(f->fd, &st) != 0 || st.st_nlink > 0)) {
        h->log_survives = true;
    }
    sys_close(f->fd);
    f->fd = copy;
    return true;
}

static bool write_key(const struct held_files *h, int dir) {
    char text[IDENTITY_FILE_MAX];
    const struct sys_file file = {.bytes = text, .size = identity_encode(h->identity, text), .mode = 0600};
    const bool written = sys_replace_file(dir, PART_NAME, parts_key_name(PARTS_KEY_WHOLE), &file);
    explicit_bzero(text, sizeof(text));
    return written;
}

/* The key goes first: with it, an interrupted copy is not taken for an empty directory (I11). */
int held_files_copy(struct held_files *h, struct held_target *target) {
    int written = 0;
    if (!open_target(h, target) || !is_free(h, target) || !lock_target(h, target->dir)) {
        return -1;
    }
    if (find_key(h, target->dir) == HELD_ABSENT) {
        if (!write_key(h, target->dir)) {
            (void)snprintf(h->error, sizeof(h->error), "cannot write the node's key: %s", strerror(errno));
            return -1;
        }
        written++;
    }

    bool failed = false;
    for (struct held_file *f = h->files; f < h->files + h->count; f++) {
        if (find_place(f->fd, target->stores[f->env], f->name) == HELD_PRESENT) {
            continue;
        }
        if (h->before_copy) {
            h->before_copy();
        }
        if (copy_file(h, f, target)) {
            written++;
        } else {
            (void)snprintf(h->error, sizeof(h->error), "cannot write %s/%s: %s", parts_env_name(f->env), f->name,
                           strerror(errno));
            failed = true;
        }
    }
    return failed ? -1 : written;
}
