/* A node's data directory: opens, protects and locks it, and manages its key file. */
#include "node/datadir/datadir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/base/clutter.h"
#include "node/base/remedy.h"
#include "node/datadir/dir_lock.h"
#include "node/datadir/foreign_holds_internal.h"
#include "node/datadir/format_check.h"
#include "node/datadir/held_socket.h"
#include "node/system/system.h"
#include "node/text/path_word.h"
#include "node/text/text.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/store/format.h"
#include "node/store/store.h"
#include "node/system/libc.h"

#define IDENTITY_TEMP "identity.new"
#define LOCK_NAME DATADIR_LOCK_NAME
#define PID_TEXT_MAX 16
#define ENTRY_MAX 64  /* for a path such as "chunks/data.mdb" */
#define STORE_DEPTH 2 /* a store may have files in subdirectories */
#define OTHERS_WRITE (S_IWGRP | S_IWOTH)
#define OTHERS_ACCESS (S_IRWXG | S_IRWXO)

static int __attribute__((format(printf, 3, 4))) datadir_fail(struct datadir *d, int status, const char *format, ...) {
    va_list list;
    va_start(list, format);
    vsnprintf(d->error, sizeof(d->error), format, list);
    va_end(list);
    return status;
}

static const char *next_step(int error) {
    switch (error) {
    case EACCES:
    case EPERM:
        return "check its owner and mode with 'ls -ld'";
    case ENOSPC:
    case EDQUOT:
        return "free some space, but delete none of the node's files";
    case EROFS:
    case EIO:
        return "check the disk; if it stays so, recover its data with 'shoal rescue -d NEW_DIR --from DIR'";
    case EMFILE:
    case ENFILE:
        return "raise the limit with 'ulimit -n'";
    default:
        return "check that path with 'ls -ld', and that its disk is mounted";
    }
}

/* Reports errno for an entry of the directory. */
static int datadir_fail_io(struct datadir *d, const char *name) {
    return datadir_fail(d, ERR_IO, "%s/%s: %s; %s", d->path, name, strerror(errno), next_step(errno));
}

/* Returns the error for the errno of a failed open. */
static int open_error(void) {
    return errno == ENOENT ? ERR_NOT_FOUND : ERR_IO;
}

/* Returns NULL and sets errno on failure. */
static DIR *open_listing(int parent, const char *name, int flags) {
    int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | flags);
    if (fd < 0) {
        return NULL;
    }
    DIR *list = fdopendir(fd);
    if (!list) {
        sys_close(fd);
    }
    return list;
}

/* A node's lock file holds only a process id, so a larger file of that name belongs to another program. */
static bool has_node_lock_file(const struct datadir *d) {
    struct stat st;
    if (fstatat(d->fd, LOCK_NAME, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        return false;
    }
    return S_ISREG(st.st_mode) && st.st_size < PID_TEXT_MAX;
}

static bool datadir_has(const struct datadir *d, const char *name) {
    CHECK(d->fd >= 0);
    return faccessat(d->fd, name, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

/* A new file system or home directory has hidden files or clutter such as lost+found, and still counts as empty. */
static bool counts_as_content(const char *name) {
    return name[0] != '.' && !clutter_is_name(name);
}

static bool is_empty_directory(const struct datadir *d, const char *name) {
    DIR *list = open_listing(d->fd, name, 0);
    if (!list) {
        return false;
    }
    const struct dirent *entry = readdir(list);
    while (entry && !counts_as_content(entry->d_name)) {
        entry = readdir(list);
    }
    const bool is_empty = entry == NULL;
    closedir(list);
    return is_empty;
}

void datadir_find_parts(const struct datadir *d, struct parts *out) {
    *out = (struct parts){.key = PARTS_KEY_NONE};
    for (int key = PARTS_KEY_NONE + 1; key < PARTS_KEYS; key++) {
        if (datadir_has(d, parts_key_name((enum parts_key)key))) {
            out->key = (enum parts_key)key;
        }
    }

    for (int env = 0; env < DISK_ENVS; env++) {
        char file[ENTRY_MAX];
        snprintf(file, sizeof(file), "%s/" STORE_DATA_NAME, parts_env_name((enum disk_env)env));
        out->env[env] = datadir_has(d, file);
    }
    out->has_bare_chunks = is_empty_directory(d, parts_env_name(DISK_CHUNKS));
    if (parts_rebuildable(out)) {
        enum disk_env missing = out->env[DISK_LOG] ? DISK_META : DISK_LOG;
        char path[PATH_MAX + ENTRY_MAX];
        snprintf(path, sizeof(path), "%s/%s", d->path, parts_env_name(missing));
        out->env[missing] = store_was_created(path);
    }
}

/* Creates the empty `file`, whose path begins with the subdirectory `store`. Sets errno on failure. */
static bool create_marker(const struct datadir *d, const char *store, const char *file) {
    if (!sys_make_directory(d->fd, store, 0700)) {
        return false;
    }
    int fd = openat(d->fd, file, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) {
        return false;
    }
    if (close(fd) != 0) {
        return false;
    }
    return fsync(d->fd) == 0;
}

int datadir_mark_store_lost(struct datadir *d, enum disk_env env) {
    char file[ENTRY_MAX];
    const char *name = parts_env_name(env);
    snprintf(file, sizeof(file), "%s/" STORE_LOST_NAME, name);
    if (!create_marker(d, name, file)) {
        return datadir_fail(d, ERR_IO, "cannot create %s/%s: %s; %s", d->path, file, strerror(errno), next_step(errno));
    }
    return 0;
}

bool datadir_is_node(const char *path) {
    char file[PATH_MAX];
    int size = snprintf(file, sizeof(file), "%s/%s", path, parts_key_name(PARTS_KEY_WHOLE));
    return size > 0 && (size_t)size < sizeof(file) && access(file, F_OK) == 0;
}

/* The lock file is created first, so even an interrupted founding or join has left it behind. */
static bool is_of_a_node(const struct datadir *d) {
    struct parts seen;
    datadir_find_parts(d, &seen);
    bool env = seen.env[DISK_LOG] || seen.env[DISK_META] || seen.env[DISK_CHUNKS];
    return env || seen.key != PARTS_KEY_NONE || datadir_has(d, IDENTITY_TEMP) || has_node_lock_file(d);
}

/* The disk of the chunks may be mounted or linked before the node exists. */
static bool is_unrelated(const struct datadir *d, const char *name) {
    if (strcmp(name, parts_env_name(DISK_CHUNKS)) == 0) {
        return !is_empty_directory(d, name);
    }
    return counts_as_content(name);
}

/* Refuses a directory with unrelated files, such as a source tree, that was probably given by mistake. */
static int datadir_refuse_foreign(struct datadir *d) {
    if (is_of_a_node(d)) {
        return 0;
    }
    DIR *list = open_listing(d->fd, ".", 0);
    if (!list) {
        return datadir_fail(d, ERR_IO, "%s: %s; %s", d->path, strerror(errno), next_step(errno));
    }

    const struct dirent *entry = readdir(list);
    while (entry && !is_unrelated(d, entry->d_name)) {
        entry = readdir(list);
    }
    int rc = 0;
    if (entry) {
        rc = datadir_fail(
            d, ERR_REFUSED,
            "%s holds other files ('%s') and is not a data directory: choose an empty or new directory with -d",
            d->path, entry->d_name);
    }
    closedir(list);
    return rc;
}

/* Root can write anywhere, but would leave files that the directory's owner cannot use. */
static int datadir_check_owner(struct datadir *d, const struct stat *st) {
    if (st->st_uid == geteuid()) {
        return 0;
    }
    if (geteuid() != 0 && faccessat(d->fd, ".", W_OK, AT_EACCESS) == 0) {
        return 0;
    }
    if (geteuid() == 0) {
        return datadir_fail(d, ERR_REFUSED,
                            "%s belongs to another user (uid %u): run shoal as its owner, or choose another directory "
                            "with -d",
                            d->path, st->st_uid);
    }
    if (is_of_a_node(d)) {
        return datadir_fail(d, ERR_REFUSED,
                            "%s belongs to another user (uid %u): run shoal as its owner, or give it to uid %u with "
                            "'chown -R' or fsGroup",
                            d->path, st->st_uid, geteuid());
    }
    return datadir_fail(
        d, ERR_REFUSED,
        "%s belongs to another user (uid %u), and holds no node: if it held one before, mount its disk "
        "or volume and start again. Only for a new, empty node, give it to uid %u with chown or fsGroup",
        d->path, st->st_uid, geteuid());
}

static bool is_part(const char *name) {
    for (int key = PARTS_KEY_NONE + 1; key < PARTS_KEYS; key++) {
        if (strcmp(name, parts_key_name((enum parts_key)key)) == 0) {
            return true;
        }
    }
    for (int env = 0; env < DISK_ENVS; env++) {
        if (strcmp(name, parts_env_name((enum disk_env)env)) == 0) {
            return true;
        }
    }
    return strcmp(name, LOCK_NAME) == 0;
}

/* The mode of the node's key file, or 0 if it has none. */
static mode_t key_mode(const struct datadir *d) {
    struct stat st;
    for (int key = PARTS_KEYS - 1; key > PARTS_KEY_NONE; key--) {
        if (fstatat(d->fd, parts_key_name((enum parts_key)key), &st, 0) == 0 && S_ISREG(st.st_mode)) {
            return st.st_mode;
        }
    }
    return 0;
}

/* Removes other users' access to an entry that this user owns. A failure is ignored, as some file systems ignore modes
 * anyway; identity_file_check() refuses the key if it is still exposed. */
static void make_private(int parent, const char *name, const struct stat *st) {
    if (st->st_uid != geteuid() || !(st->st_mode & OTHERS_ACCESS)) {
        return;
    }
    if (!S_ISREG(st->st_mode) && !S_ISDIR(st->st_mode)) {
        return;
    }
    int fd = openat(parent, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd >= 0) {
        (void)fchmod(fd, st->st_mode & S_IRWXU);
        close(fd);
    }
}

/*
 * Makes this user's entries of a directory private, unless there is no key: the directory may then be a mistyped one.
 * `path` is relative to the data directory, and is empty or ends in a slash. If others can write to the data directory,
 * a part that belongs to one of them may have been planted, and is refused. Root may own mount points and links.
 */
static int protect_entries(struct datadir *d, const char *path, int depth, bool is_shared) {
    DIR *list = open_listing(d->fd, depth == 0 ? "." : path, 0);
    if (!list) {
        return 0; /* opening the store reports the cause */
    }

    const bool has_key = key_mode(d) != 0;
    const int fd = dirfd(list);
    int rc = 0;
    for (const struct dirent *entry = readdir(list); entry; entry = readdir(list)) {
        char below[(STORE_DEPTH + 1) * (NAME_MAX + 1) + 1];
        struct stat st;
        if (!counts_as_content(entry->d_name)) {
            continue;
        }
        if (fstatat(fd, entry->d_name, &st, AT_SYMLINK_NOFOLLOW) != 0) {
            continue;
        }
        if (has_key) {
            make_private(fd, entry->d_name, &st);
        }
        if (depth == 0 && !is_part(entry->d_name)) {
            continue;
        }

        const bool is_foreign = st.st_uid != geteuid() && (st.st_uid != 0 || S_ISREG(st.st_mode));
        const bool has_entries = S_ISDIR(st.st_mode) || (depth == 0 && S_ISLNK(st.st_mode));
        if (is_shared && is_foreign) {
            rc = datadir_fail(d, ERR_REFUSED,
                              "%s/%s%s belongs to another user (uid %u): run shoal as that user, or, if you trust the "
                              "files, run 'chown -R %u %s'",
                              d->path, path, entry->d_name, st.st_uid, geteuid(), PATH_WORD(d->path));
        } else if (depth < STORE_DEPTH && has_entries) {
            (void)snprintf(below, sizeof(below), "%s%s/", path, entry->d_name);
            rc = protect_entries(d, below, depth + 1, is_shared);
        }
        if (rc != 0) {
            break;
        }
    }
    closedir(list);
    return rc;
}

/*
 * A volume may be writable by others, and Kubernetes opens all its files to the pod's fsGroup at every mount. The
 * directory itself changes last, so that the next start repeats an interrupted or refused attempt. In a sticky
 * directory, such as /tmp, others cannot replace the node's files.
 */
static int datadir_protect(struct datadir *d, const struct stat *dir) {
    const bool is_shared = dir->st_uid != geteuid() || (dir->st_mode & OTHERS_WRITE);
    const mode_t key = key_mode(d);
    const mode_t readers = dir->st_mode & S_ISGID ? S_IROTH : S_IRGRP | S_IROTH;
    d->key_was_readable = key & readers;
    if (is_shared || (key & OTHERS_ACCESS)) {
        TRY(protect_entries(d, "", 0, is_shared));
    }
    if (!(dir->st_mode & OTHERS_WRITE) || (dir->st_mode & S_ISVTX)) {
        return 0;
    }

    bool closed = false;
    if (dir->st_uid == geteuid()) {
        closed = fchmod(d->fd, dir->st_mode & ALLPERMS & ~OTHERS_WRITE) == 0;
    }
    d->is_world_writable = !closed && (dir->st_mode & S_IWOTH);
    return 0;
}

/* Refuses a store that is a dangling link, as when its disk is not mounted. Otherwise the store would look new, and its
 * creation would fail with a bare I/O error. */
static int datadir_check_links(struct datadir *d) {
    for (int env = 0; env < DISK_ENVS; env++) {
        const char *name = parts_env_name((enum disk_env)env);
        char target[NAME_MAX + 1] = "";
        if (readlinkat(d->fd, name, target, sizeof(target) - 1) > 0 && faccessat(d->fd, name, F_OK, 0) != 0) {
            return datadir_fail(d, ERR_IO,
                                "%s/%s is a link to %s: %s; mount its disk there. Only if that is lost, create that "
                                "directory and start the node once with --rebuild, or use 'shoal setup --replace'",
                                d->path, name, target, strerror(errno));
        }
    }
    return 0;
}

static int datadir_lock(struct datadir *d) {
    char text[PID_TEXT_MAX] = "";
    d->lock_fd = openat(d->fd, LOCK_NAME, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (d->lock_fd < 0) {
        return datadir_fail_io(d, LOCK_NAME);
    }
    dir_lock_await_stop(d->lock_fd);
    if (!dir_lock_take(d->lock_fd)) {
        if (errno != EWOULDBLOCK) {
            return datadir_fail_io(d, LOCK_NAME);
        }
        ssize_t got = pread(d->lock_fd, text, sizeof(text) - 1, 0);
        if (got > 0) {
            text[strspn(text, "0123456789")] = '\0';
        }
        return datadir_fail(d, ERR_IN_USE,
                            "a node is already running in %s (process %s): stop it first, or use "
                            "another directory with -d",
                            d->path, text[0] != '\0' ? text : "unknown");
    }

    int size = snprintf(text, sizeof(text), "%ld\n", (long)getpid());
    if (ftruncate(d->lock_fd, 0) != 0) {
        return datadir_fail_io(d, LOCK_NAME);
    }
    if (pwrite(d->lock_fd, text, (size_t)size, 0) != size) {
        return datadir_fail_io(d, LOCK_NAME);
    }
    return 0;
}

/* Creates the directory and its missing parents. A power cut must not lose their entries, and an operator may have
 * created any of them a moment ago, so all are synced. Those that are unreadable or read-only cannot be. */
static bool make_durably(const char *path) {
    char above[PATH_MAX];
    if (!sys_make_parents(path, 0755)) {
        return false;
    }
    if (!sys_make_directory(AT_FDCWD, path, 0700)) {
        return false;
    }
    if (!realpath(path, above)) {
        return false;
    }

    for (char *slash = strrchr(above, '/'); slash; slash = strrchr(above, '/')) {
        const bool synced = sys_sync_parent(AT_FDCWD, above);
        if (!synced && errno != EACCES && errno != EPERM && errno != EINVAL && errno != EROFS) {
            return false;
        }
        *slash = '\0';
    }
    return true;
}

int datadir_open(struct datadir *d, const char *path, bool make) {
    memset(d, 0, sizeof(*d));
    d->fd = -1;
    d->lock_fd = -1;
    size_t size = strlen(path);
    if (size == 0 || size >= sizeof(d->path)) {
        return datadir_fail(d, ERR_INVALID,
                            "the path of the data directory is empty or too long: give another one with -d");
    }

    memcpy(d->path, path, size + 1);
    if (held_socket_explain(path, true, d->error, sizeof(d->error))) {
        return ERR_IN_USE;
    }
    char held[PATH_MAX];
    if (!foreign_holds_await(path, held)) {
        return datadir_fail(d, ERR_IN_USE,
                            "another program is using %s: close that program, or exclude the directory from backups "
                            "and virus scans, and start again",
                            held);
    }
    TRY(compatibility_check_library(d->error, sizeof(d->error)));
    if (compatibility_of_directory(path, d->error, sizeof(d->error)) != COMPATIBILITY_CURRENT) {
        return ERR_VERSION;
    }
    if (make && !make_durably(path)) {
        return datadir_fail(d, ERR_IO, "%s: %s; %s", path, strerror(errno), next_step(errno));
    }

    d->fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct stat st;
    if (d->fd < 0 || fstat(d->fd, &st) != 0) {
        return datadir_fail(d, open_error(), "%s: %s; %s", path, strerror(errno), next_step(errno));
    }
    TRY(datadir_check_owner(d, &st));
    TRY(datadir_refuse_foreign(d));
    /* Leave an empty directory untouched: a lock file would make it look like a node's. */
    if (!make && !is_of_a_node(d)) {
        return 0;
    }
    TRY(datadir_protect(d, &st));
    TRY(datadir_lock(d));
    return datadir_check_links(d);
}

void datadir_close(struct datadir *d) {
    sys_close(d->lock_fd);
    sys_close(d->fd);
    d->lock_fd = -1;
    d->fd = -1;
}

static int identity_file_check(struct datadir *d, const char *name, int fd) {
    struct stat st;
    if (fstat(fd, &st) != 0) {
        return datadir_fail_io(d, name);
    }
    if (st.st_mode & OTHERS_ACCESS) {
        return datadir_fail(d, ERR_REFUSED,
                            "%s/%s can be read by other users, and a copy of this key can impersonate the node: run "
                            "'chmod 600 %s/%s', or replace the node if the key may have been copied",
                            d->path, name, PATH_WORD(d->path), name);
    }
    return 0;
}

static int identity_read(struct datadir *d, const char *name, const char *text, size_t size, struct identity *out) {
    int rc = identity_decode(text, size, out);
    const char *remedy = remedy_template(REMEDY_RESTORE_OR_JOIN);
    if (rc == ERR_CORRUPT) {
        datadir_fail(d, rc, "%s/%s is corrupt (the key does not match the node id): %s", d->path, name, remedy);
    } else if (rc != 0) {
        datadir_fail(d, rc, "%s/%s is not a key file: %s", d->path, name, remedy);
    }
    return rc;
}

int datadir_load_identity(struct datadir *d, enum parts_key key, struct identity *out) {
    struct text text = {0};
    const char *name = parts_key_name(key);
    CHECK(d->fd >= 0 && name);
    int fd = openat(d->fd, name, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return datadir_fail(d, open_error(), "%s/%s: %s; %s", d->path, name, strerror(errno), next_step(errno));
    }

    int rc = identity_file_check(d, name, fd);
    if (rc != 0) {
        goto done;
    }
    int error = text_read(fd, (size_t)4 * IDENTITY_FILE_MAX, TEXT_LINES, &text);
    if (error != 0 && error != EILSEQ && error != EFBIG) {
        rc = datadir_fail(d, ERR_IO, "%s/%s: %s; %s", d->path, name, strerror(error), next_step(error));
        goto done;
    }
    rc = identity_read(d, name, text.bytes, text.size, out);
done:
    text_release(&text);
    close(fd);
    return rc;
}

static bool write_file(const struct datadir *d, const char *name, const char *text, size_t size) {
    const struct sys_file file = {.bytes = text, .size = size, .mode = 0600, .exact_mode = true};
    return sys_replace_file(d->fd, IDENTITY_TEMP, name, &file);
}

int datadir_write(struct datadir *d, const char *name, const char *text, size_t size) {
    CHECK(d->fd >= 0);
    if (!write_file(d, name, text, size)) {
        return datadir_fail_io(d, name);
    }
    return 0;
}

int datadir_read(struct datadir *d, const char *name, char *out, size_t size) {
    CHECK(d->fd >= 0 && size > 0);
    const ssize_t got = sys_read_file(d->fd, name, O_NOFOLLOW, out, size);
    if (got < 0) {
        out[0] = '\0';
        return datadir_fail(d, open_error(), "%s/%s: %s; %s", d->path, name, strerror(errno), next_step(errno));
    }
    if ((size_t)got == size) {
        out[0] = '\0';
        return datadir_fail(d, ERR_TOO_LARGE, "%s/%s is too large to be valid: remove it", d->path, name);
    }
    out[got] = '\0';
    return 0;
}

int datadir_create_identity(struct datadir *d, enum parts_key key, uint8_t seed[IDENTITY_SEED_SIZE],
                            struct identity *out) {
    char text[IDENTITY_FILE_MAX];
    const char *name = parts_key_name(key);
    CHECK(d->fd >= 0 && name && !datadir_has(d, name));
    int rc = identity_from_seed(seed, out);
    explicit_bzero(seed, IDENTITY_SEED_SIZE);
    if (rc != 0) {
        return datadir_fail(d, rc, "cannot generate a node key: retry the command");
    }
    size_t size = identity_encode(out, text);
    if (!write_file(d, name, text, size)) {
        rc = datadir_fail_io(d, name);
        identity_release(out);
    }
    explicit_bzero(text, sizeof(text));
    return rc;
}

static bool rename_durably(int dir, const char *from, const char *to) {
    if (renameat(dir, from, dir, to) != 0) {
        return false;
    }
    return fsync(dir) == 0;
}

int datadir_finish(struct datadir *d, enum parts_key key) {
    const char *name = parts_key_name(key);
    const char *final = parts_key_name(PARTS_KEY_WHOLE);
    CHECK(d->fd >= 0 && name && key != PARTS_KEY_WHOLE);
    if (!rename_durably(d->fd, name, final)) {
        return datadir_fail(d, ERR_IO, "cannot rename %s/%s to %s: %s; %s", d->path, name, final, strerror(errno),
                            next_step(errno));
    }
    return 0;
}

/*
 * Removes a store, or a subdirectory in which it was being created. A store that is a mount point or a link to another
 * disk is only emptied, and so is one with the system's clutter, which stays.
 */
static int remove_directory(int parent, const char *name, bool is_store) {
    DIR *list = open_listing(parent, name, is_store ? 0 : O_NOFOLLOW);
    if (!list) {
        return errno == ENOENT ? 0 : -1;
    }

    int failed = 0;
    bool has_clutter = false;
    for (const struct dirent *entry = readdir(list); entry; entry = readdir(list)) {
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0) {
            continue;
        }
        if (is_store && clutter_is_name(entry->d_name)) {
            has_clutter = true;
            continue;
        }
        if (unlinkat(dirfd(list), entry->d_name, 0) == 0) {
            continue;
        }
        const bool is_directory = errno == EISDIR || errno == EPERM; /* of Linux, and of POSIX */
        if (!is_directory || !is_store) {
            failed = -1;
            continue;
        }
        if (remove_directory(dirfd(list), entry->d_name, false) != 0) {
            failed = -1;
        }
    }

    closedir(list);
    if (failed != 0 || has_clutter) {
        return failed;
    }
    if (unlinkat(parent, name, AT_REMOVEDIR) != 0 && errno != EBUSY && errno != ENOTDIR) {
        return -1;
    }
    return 0;
}

/* Removes a file durably, once all earlier changes of the directory are durable. */
static bool unlink_last(int dir, const char *name) {
    if (fsync(dir) != 0) {
        return false;
    }
    if (unlinkat(dir, name, 0) != 0 && errno != ENOENT) {
        return false;
    }
    return fsync(dir) == 0;
}

int datadir_clear(struct datadir *d) {
    const char *key = parts_key_name(PARTS_KEY_FOUNDING);
    CHECK(d->fd >= 0 && d->lock_fd >= 0 && !datadir_has(d, parts_key_name(PARTS_KEY_WHOLE)));
    for (int env = 0; env < DISK_ENVS; env++) {
        const char *name = parts_env_name((enum disk_env)env);
        if (remove_directory(d->fd, name, true) != 0) {
            return datadir_fail(d, ERR_IO, "cannot remove %s/%s: %s; %s", d->path, name, strerror(errno),
                                next_step(errno));
        }
    }
    /* Remove the key last, because it marks whatever remains as an unfinished founding. */
    if (!unlink_last(d->fd, key)) {
        return datadir_fail(d, ERR_IO, "cannot remove %s/%s: %s; %s", d->path, key, strerror(errno), next_step(errno));
    }
    return 0;
}
