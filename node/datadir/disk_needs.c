/* The features of a file system that a node needs, each with its trial. */
#include "node/datadir/disk_needs.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "crypto/count_of.h"
#include "node/runtime/parts.h"
#include "node/system/file_lock.h"
#include "node/system/local_socket.h"
#include "node/system/machine.h"
#include "node/system/process.h"
#include "node/system/system.h"

/* A leftover is hidden, so its directory still counts as empty. The socket's name is as long as that of a node. */
#define TRIAL_NAME ".tXXXXXX"
#define SOCKET_SUFFIX ".s"
#define TRIAL_PATH_SIZE (PATH_MAX + NAME_MAX)
#define LIST_SIZE 256

enum { FOR_TOP = 1, FOR_STORE = 2 };

struct trial_file {
    char path[TRIAL_PATH_SIZE];
    int fd;
};

/* ---- the trials, which return 0 or an errno ---- */

static int try_modes(const struct trial_file *file) {
    struct stat st;
    if (fchmod(file->fd, S_IRUSR | S_IWUSR) != 0 || fstat(file->fd, &st) != 0) {
        return errno;
    }
    return st.st_mode & (S_IRWXG | S_IRWXO) ? EOPNOTSUPP : 0;
}

static int try_socket(const struct trial_file *file) {
    char path[TRIAL_PATH_SIZE + sizeof(SOCKET_SUFFIX)];
    (void)snprintf(path, sizeof(path), "%s" SOCKET_SUFFIX, file->path);
    return sys_local_try(path);
}

static int try_locks(const struct trial_file *file) {
    if (flock(file->fd, LOCK_SH | LOCK_NB) != 0) {
        return errno;
    }
    if (!sys_lock_visibly(file->fd) && errno != EINVAL) { /* an old kernel or a sandbox lacks only this kind */
        return errno;
    }
    return 0;
}

static int try_map(const struct trial_file *file) {
    return sys_try_shared_map(file->fd);
}

static int try_directory_sync(const struct trial_file *file) {
    if (!sys_sync_parent(AT_FDCWD, file->path)) {
        return errno;
    }
    return 0;
}

static const struct {
    unsigned places;
    int (*attempt)(const struct trial_file *file);
    const char *name, *remedy;
} needs[] = {
    {FOR_TOP, try_modes, "file permissions", NULL},
    {FOR_TOP, try_socket, "Unix sockets", NULL},
    {FOR_TOP | FOR_STORE, try_locks, "file locks", NULL},
    {FOR_TOP | FOR_STORE, try_directory_sync, "fsync of directories", NULL},
    {FOR_STORE, try_map, "shared memory maps (mmap)", "; for mergerfs, mount it with cache.files=partial"},
};

/* ---- directories ---- */

static bool means_unsupported(int error) {
    return error == EOPNOTSUPP || error == ENOSYS || error == ENODEV || error == ENOLCK || error == EINVAL ||
           error == EPERM;
}

/* Returns the directory or its nearest existing parent, or NULL. The result may point into `copy`. */
static const char *find_existing(const char *dir, char copy[PATH_MAX]) {
    struct stat st;
    if (dir[0] == '\0' || (size_t)snprintf(copy, PATH_MAX, "%s", dir) >= PATH_MAX) {
        return NULL;
    }
    char *existing = copy;
    while (strcmp(existing, ".") != 0 && lstat(existing, &st) != 0 && errno == ENOENT) {
        const size_t size = strlen(existing);
        existing = dirname(existing);
        if (size > 1 && strlen(existing) == size) {
            return NULL; /* a missing drive on Windows */
        }
    }
    return existing;
}

static bool refuse_by_type(const char *dir, char *out, size_t size) {
    char copy[PATH_MAX];
    const char *existing = find_existing(dir, copy);
    const char *refusal = existing ? sys_disk_refusal(existing) : NULL;
    if (refusal) {
        (void)snprintf(out, size, "%s: %s", dir, refusal);
    }
    return refusal != NULL;
}

static bool create_trial_file(const char *dir, struct trial_file *out) {
    char copy[PATH_MAX];
    const char *existing = find_existing(dir, copy);
    if (!existing) {
        return false;
    }
    (void)snprintf(out->path, sizeof(out->path), "%s/" TRIAL_NAME, existing);
    out->fd = mkostemp(out->path, O_CLOEXEC);
    return out->fd >= 0;
}

static bool refuse(const char *dir, unsigned places, char *out, size_t size) {
    struct trial_file file;
    char missing[LIST_SIZE] = "";
    const char *remedy = "";
    if (refuse_by_type(dir, out, size)) {
        return true;
    }
    if (!create_trial_file(dir, &file)) {
        return false;
    }
    for (size_t i = 0; i < COUNT_OF(needs); i++) {
        if ((needs[i].places & places) && means_unsupported(needs[i].attempt(&file))) {
            const size_t used = strlen(missing);
            (void)snprintf(missing + used, sizeof(missing) - used, "%s%s", used > 0 ? " and " : "", needs[i].name);
            remedy = needs[i].remedy ? needs[i].remedy : remedy;
        }
    }
    sys_close(file.fd);
    (void)unlink(file.path);

    if (missing[0] == '\0') {
        return false;
    }
    (void)snprintf(out, size, "%s: its file system lacks %s, which a node needs: use ext4, XFS, btrfs or ZFS%s", dir,
                   missing, remedy);
    return true;
}

bool disk_needs_refuse_store(const char *dir, char *out, size_t size) {
    return refuse(dir, FOR_STORE, out, size);
}

bool disk_needs_refuse_node(const char *dir, char *out, size_t size) {
    unsigned places = FOR_TOP;
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        char store[TRIAL_PATH_SIZE];
        (void)snprintf(store, sizeof(store), "%s/%s", dir, parts_env_name(env));
        if (access(store, F_OK) != 0) {
            places |= FOR_STORE;
        } else if (disk_needs_refuse_store(store, out, size)) {
            return true;
        }
    }
    return refuse(dir, places, out, size);
}
