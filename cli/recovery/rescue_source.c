/* Opening a store replays its write-ahead log and repairs its structure, and both write. A source is therefore opened
 * through a scratch directory. That has a copy of log/, which is small, and links to meta/ and chunks/, which are
 * opened read-only. If one of those needs repair, it is copied too.
 *
 * Any of the stores may be missing. Chunks verify themselves, so a source may also be a bare chunks/ under any name. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "node/datadir/datadir.h"
#include "node/datadir/dir_lock.h"
#include "node/datadir/format_check.h"
#include "cli/recovery/rescue_internal.h"
#include "cli/term/command.h"
#include "crypto/errors.h"
#include "node/base/clutter.h"
#include "node/store/repair/originals.h"
#include "node/store/store.h"
#include "node/system/system.h"
#include "node/uv/uv_disk.h"

#define COPY_STEP_BYTES (64u << 20)
#define BLOCK_BYTES 4096
#define COPY_DEPTH_MAX 4
#define WALK_DESCRIPTORS 8
#define STORE_LOCK_NAME "exclusive.lock" /* a node holds it in each of its stores */

/* ---- files ------------------------------------------------------------------------------------------------------- */

/* Functions of this section return 0 or an errno value. */
static int join_path(char out[PATH_MAX], const char *dir, const char *name) {
    return (size_t)snprintf(out, PATH_MAX, "%s/%s", dir, name) < PATH_MAX ? 0 : ENAMETOOLONG;
}

/* A failed read ends sendfile() early, so EIO concerns the first block. That is left as a hole, which the store
 * reports. */
static int copy_bytes(int in, int out) {
    struct stat st;
    if (fstat(in, &st) != 0 || ftruncate(out, st.st_size) != 0) {
        return errno;
    }
    for (off_t at = 0; at < st.st_size;) {
        const ssize_t sent = sendfile(out, in, &at, COPY_STEP_BYTES);
        if (sent > 0) {
            continue;
        }
        char byte;
        const int error = sent < 0 ? errno : EIO;
        if (error != EIO || pread(in, &byte, 1, at) >= 0) {
            return error;
        }
        at += BLOCK_BYTES - at % BLOCK_BYTES;
        if (lseek(out, at, SEEK_SET) < 0) {
            return errno;
        }
    }
    return 0;
}

static int copy_file(const char *from, const char *to) {
    int in = open(from, O_RDONLY | O_CLOEXEC);
    if (in < 0) {
        return errno;
    }
    int out = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (out < 0) {
        const int error = errno;
        sys_close(in);
        return error;
    }

    const int error = copy_bytes(in, out);
    sys_close(in);
    if (close(out) != 0 && error == 0) {
        return errno;
    }
    return error;
}

static int copy_directory(const char *from, const char *to, int depth);

/* NOLINTNEXTLINE(misc-no-recursion): it has a limit */
static int copy_entry(const char *from, const char *to, const char *name, int depth) {
    char source[PATH_MAX], copy[PATH_MAX];
    struct stat st;
    TRY(join_path(source, from, name));
    TRY(join_path(copy, to, name));
    if (stat(source, &st) != 0) {
        return errno;
    }
    if (S_ISREG(st.st_mode)) {
        return copy_file(source, copy);
    }
    if (S_ISDIR(st.st_mode) && depth < COPY_DEPTH_MAX) {
        return copy_directory(source, copy, depth + 1);
    }
    return 0;
}

static bool may_be_of_store(const char *name) {
    return name[0] != '.' && !clutter_is_name(name);
}

static int copy_directory(const char *from, const char *to, int depth) { /* NOLINT(misc-no-recursion): it has a limit */
    if (mkdir(to, 0700) != 0) {
        return errno;
    }
    DIR *list = opendir(from);
    if (!list) {
        return errno;
    }
    int error = 0;
    for (const struct dirent *entry = readdir(list); entry; entry = readdir(list)) {
        if (!may_be_of_store(entry->d_name)) {
            continue;
        }
        error = copy_entry(from, to, entry->d_name, depth);
        if (error != 0) {
            break;
        }
    }
    closedir(list);
    return error;
}

/* Whether the entry is, or is within, clutter at the top of the walk. A store may be a disk of its own. */
static bool is_in_clutter(const char *path, const struct FTW *at) {
    char top[NAME_MAX + 1];
    const char *start = path + at->base;
    for (int level = at->level; level > 1; level--) {
        const char *slash = memrchr(path, '/', (size_t)(start - 1 - path));
        start = slash + 1;
    }
    (void)snprintf(top, sizeof(top), "%.*s", (int)strcspn(start, "/"), start);
    return clutter_is_name(top);
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at) {
    (void)st;
    (void)type;
    if (at->level == 0 || is_in_clutter(path, at)) {
        return 0;
    }
    return remove(path);
}

int rescue_empty_directory(const char *path) {
    if (nftw(path, remove_entry, WALK_DESCRIPTORS, FTW_DEPTH | FTW_PHYS) == 0 || errno == ENOENT) {
        return 0;
    }
    cli_error("cannot empty %s: %s; remove its content and retry", path, strerror(errno));
    return ERR_IO;
}

static uint64_t tree_bytes(const char *path, int depth) { /* NOLINT(misc-no-recursion): it has a limit */
    char child[PATH_MAX];
    struct stat st;
    if (depth > COPY_DEPTH_MAX || stat(path, &st) != 0) {
        return 0;
    }
    uint64_t bytes = (uint64_t)st.st_size;
    DIR *list = opendir(path);
    if (!list) {
        return bytes;
    }
    for (const struct dirent *entry = readdir(list); entry; entry = readdir(list)) {
        if (may_be_of_store(entry->d_name) && join_path(child, path, entry->d_name) == 0) {
            bytes += tree_bytes(child, depth + 1);
        }
    }
    closedir(list);
    return bytes;
}

uint64_t rescue_tree_bytes(const char *path) {
    return tree_bytes(path, 0);
}

/* ---- the source -------------------------------------------------------------------------------------------------- */

static bool has_file(const char *store, const char *name) {
    char data[PATH_MAX];
    if (join_path(data, store, name) != 0) {
        return false;
    }
    /* A store that cannot be examined counts as present, so that its error is reported. */
    return access(data, F_OK) == 0 || (errno != ENOENT && errno != ENOTDIR);
}

/* A store of chunks may have lost only its first file. */
static bool is_store(const char *path) {
    return has_file(path, STORE_DATA_NAME) || has_file(path, "index/" STORE_DATA_NAME) ||
           has_file(path, "1/" STORE_DATA_NAME);
}

/* Returns false if the source lacks that store. */
static bool find_store(const struct rescue_source *s, enum disk_env env, char out[PATH_MAX]) {
    if (s->is_bare) {
        return env == DISK_CHUNKS && (size_t)snprintf(out, PATH_MAX, "%s", s->path) < PATH_MAX;
    }
    return join_path(out, s->path, parts_env_name(env)) == 0 && is_store(out);
}

/* It would pass for a directory without chunks, and its names would be dropped without a report. */
static bool is_other_store(const char *path) {
    char real[PATH_MAX];
    if (!realpath(path, real)) {
        return false;
    }
    const char *name = strrchr(real, '/') + 1;
    return strcmp(name, parts_env_name(DISK_LOG)) == 0 || strcmp(name, parts_env_name(DISK_META)) == 0;
}

static bool is_store_in_use(const char *store) {
    char path[PATH_MAX];
    const int fd = join_path(path, store, STORE_LOCK_NAME) == 0 ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    const bool is_locked = fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    sys_close(fd);
    return is_locked;
}

static int check_source(struct rescue_source *s) {
    char why[DATADIR_ERROR_MAX], path[PATH_MAX];
    if (compatibility_check_library(why, sizeof(why)) != 0 ||
        compatibility_of_directory(s->path, why, sizeof(why)) != COMPATIBILITY_CURRENT) {
        cli_error("%s", why);
        return ERR_VERSION;
    }
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        s->has_store[env] = find_store(s, env, path);
    }
    if (!s->has_store[DISK_LOG] && !s->has_store[DISK_META] && !s->has_store[DISK_CHUNKS]) {
        s->is_bare = s->has_store[DISK_CHUNKS] = is_store(s->path) && !is_other_store(s->path);
        if (!s->is_bare) {
            cli_error("%s: not a data directory, nor a directory of chunks such as chunks/ or shoal-chunks/; check the "
                      "path, or leave it out",
                      s->path);
            return ERR_NOT_FOUND;
        }
    }

    if (join_path(path, s->path, s->is_bare ? STORE_LOCK_NAME : DATADIR_LOCK_NAME) == 0) {
        s->lock_fd = open(path, O_RDONLY | O_CLOEXEC);
    }
    if (s->lock_fd >= 0) {
        dir_lock_await_stop(s->lock_fd);
    }
    if (s->lock_fd >= 0 && flock(s->lock_fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        cli_error("%s: a node is running there; stop it first", s->path);
        return ERR_IN_USE;
    }
    /* Its own node is stopped, so a link leads to the chunks of another. */
    if (find_store(s, DISK_CHUNKS, path) && is_store_in_use(path)) {
        s->has_store[DISK_CHUNKS] = false;
    }
    return 0;
}

/* Returns 0 or an errno. */
static int copy_or_link(const char *store, const char *scratch, enum disk_env env, bool copies) {
    char real[PATH_MAX], mirror[PATH_MAX];
    TRY(join_path(mirror, scratch, parts_env_name(env)));
    if (!realpath(store, real)) {
        return errno;
    }
    if (copies) {
        (void)unlink(mirror);
        return copy_directory(real, mirror, 0);
    }
    if (symlink(real, mirror) != 0) {
        return errno;
    }
    return 0;
}

/* Puts a link to the store, or a copy of it, into the scratch directory. */
static int mirror_store(const struct rescue_source *s, const char *scratch, enum disk_env env, bool copies) {
    char store[PATH_MAX];
    const int error = find_store(s, env, store) ? copy_or_link(store, scratch, env, copies) : ENOENT;
    if (error != 0) {
        cli_error("cannot copy %s to %s: %s; fix the cause and retry, or leave this directory out", store, scratch,
                  strerror(error));
        return ERR_IO;
    }
    return 0;
}

static int original_found(void *ctx, const char *file) {
    (void)ctx;
    (void)file;
    return ERR_EXISTS;
}

static int print_unread_original(void *ctx, const char *file) {
    const uint64_t *needed_bytes = ctx;
    printf("%s is not read; if files are missing, retry with %" PRIu64
           " MiB more space in the target (in $TMPDIR for a dry run)\n",
           file, (*needed_bytes >> 20) + 1);
    return 0;
}

static int add_original_bytes(void *ctx, const char *file) {
    uint64_t *bytes = ctx;
    *bytes += rescue_tree_bytes(file);
    return 0;
}

/* Only a writable store takes chunks back from the originals of corrupt files. That copy is optional, so it is made
 * only if the restored chunks and `reserved_bytes` fit beside it. */
static bool needs_copy(const struct rescue_source *s, enum disk_env env, const char *scratch, uint64_t reserved_bytes) {
    char store[PATH_MAX];
    struct statvfs fs;
    if (env != DISK_CHUNKS || !find_store(s, env, store)) {
        return env == DISK_LOG;
    }
    if (originals_visit(store, original_found, NULL) != ERR_EXISTS) {
        return false;
    }
    uint64_t needed_bytes = reserved_bytes + rescue_tree_bytes(store);
    (void)originals_visit(store, add_original_bytes, &needed_bytes);
    if (statvfs(scratch, &fs) != 0 || (uint64_t)fs.f_bavail * fs.f_frsize >= needed_bytes) {
        return true;
    }
    (void)originals_visit(store, print_unread_original, &needed_bytes);
    return false;
}

/* As with `shoal node --rebuild`, the groups then continue from meta/. */
static int mark_log_lost(const char *scratch) {
    struct datadir dir;
    int rc = datadir_open(&dir, scratch, true);
    if (rc == 0) {
        rc = datadir_mark_store_lost(&dir, DISK_LOG);
    }
    if (rc != 0) {
        cli_error("%s", dir.error);
    }
    datadir_close(&dir);
    return rc;
}

struct owner_read {
    struct disk_op op; /* the first member */
    struct uv_world *world;
    struct part_row *row;
    bool is_done;
};

static int owner_read_run(struct txn *txn, struct disk_op *op) {
    return part_row_get(txn, ((struct owner_read *)op)->row);
}

/* After an error the owner stays unknown. */
static void owner_read_done(struct disk_op *op, int status) {
    struct owner_read *reading = (struct owner_read *)op;
    (void)status;
    reading->is_done = true;
    uv_world_stop(reading->world);
}

static void read_owners(struct rescue_source *s, struct uv_world *world) {
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        struct owner_read reading = {
            .op = {.run = owner_read_run, .done = owner_read_done}, .world = world, .row = &s->owners[env]};
        disk_read(s->disk, env, &reading.op);
        while (!reading.is_done) {
            uv_world_run(world);
        }
    }
}

/* A store that the source lacks starts empty in the scratch directory. */
int rescue_source_open(struct rescue_source *s, struct uv_world *world, const char *path, const char *scratch,
                       uint64_t reserved_bytes) {
    char reason[STORE_REPORT_TEXT] = "";
    enum disk_env failed = DISK_LOG;
    struct uv_disk_options options = {.dir = scratch,
                                      .read_threads = 1,
                                      .work_threads = 1,
                                      .reason = reason,
                                      .reason_size = sizeof(reason),
                                      .ret_failed = &failed};
    *s = (struct rescue_source){.path = path, .lock_fd = -1};
    TRY(check_source(s));
    if (s->has_store[DISK_META] && !s->has_store[DISK_LOG]) {
        TRY(mark_log_lost(scratch));
    }
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        if (s->has_store[env]) {
            options.read_only[env] = !needs_copy(s, env, scratch, reserved_bytes);
            TRY(mirror_store(s, scratch, env, !options.read_only[env]));
        }
    }

    int rc;
    while ((rc = uv_disk_open(world->loop, &options, &s->disk)) != 0) {
        if (!options.read_only[failed]) {
            cli_error("%s: cannot open %s/: %s%s%s; fix the cause and retry, or %s", path, parts_env_name(failed),
                      err_text(rc), reason[0] != '\0' ? ": " : "", reason,
                      failed == DISK_CHUNKS ? "leave this directory out" : "give only its chunks/");
            return rc;
        }
        printf("%s: %s/ needs repair: working on a copy of it\n", path, parts_env_name(failed));
        options.read_only[failed] = false;
        TRY(mirror_store(s, scratch, failed, true));
    }
    read_owners(s, world);
    return 0;
}

static bool lacks_own_chunks(const struct rescue_source *s, const struct rescue_source *sources, uint32_t count) {
    const struct part_row *node = &s->owners[s->owners[DISK_META].found ? DISK_META : DISK_LOG];
    for (uint32_t i = 0; i < count; i++) {
        const struct part_row *chunks = &sources[i].owners[DISK_CHUNKS];
        if (node->found && chunks->found && memcmp(chunks->id, node->id, sizeof(node->id)) == 0) {
            return false;
        }
    }
    return !s->has_store[DISK_CHUNKS] || (node->found && s->owners[DISK_CHUNKS].found);
}

/* `shoal setup --ssd` makes an absolute link, and all servers use the same paths. */
void rescue_warn_of_links(const struct rescue_source *sources, uint32_t count) {
    for (const struct rescue_source *s = sources; s < sources + count; s++) {
        char path[PATH_MAX], target[PATH_MAX] = "";
        const bool is_link = join_path(path, s->path, parts_env_name(DISK_CHUNKS)) == 0 &&
                             readlink(path, target, sizeof(target) - 1) > 0;
        if (is_link && lacks_own_chunks(s, sources, count)) {
            cli_warning("%s is a link to %s, which does not have that node's chunks here, so intact files may "
                        "seem lost; mount or copy that directory from the node's own disk, and add its path to the "
                        "command",
                        path, target);
        }
    }
}

struct disk_closing {
    struct uv_world *world;
    struct disk **disk;
};

static void disk_closed(void *ctx) {
    const struct disk_closing *closing = ctx;
    *closing->disk = NULL;
    uv_world_stop(closing->world);
}

void rescue_close_disk(struct uv_world *world, struct disk **disk) {
    struct disk_closing closing = {.world = world, .disk = disk};
    if (*disk) {
        uv_disk_close(*disk, disk_closed, &closing);
    }
    while (*disk) {
        uv_world_run(world);
    }
}

void rescue_source_close(struct rescue_source *s, struct uv_world *world) {
    rescue_close_disk(world, &s->disk);
    sys_close(s->lock_fd);
}
