/* The destination of one download. A regular file gets its name only when it is complete and durable. */
#include "cli/tree/copy/output.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/term/parse.h"
#include "cli/tree/plan/local_names.h"
#include "cli/tree/copy/omissions.h"
#include "cli/tree/disk/replace.h"
#include "cli/tree/list/scan.h"
#include "cli/tree/disk/volume_probe.h"
#include "crypto/check.h"
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "crypto/prefix.h"
#include "node/system/disk.h"
#include "node/system/file_tree.h"
#include "node/system/libc.h"
#include "node/system/paths.h"
#include "node/system/system.h"

#define WRITEBACK_BYTES (8 << 20)
#define UNFINISHED_MODE (SYS_HAS_MODES ? 0600 : 0666)
#define PART_SUFFIX ".shoal-part"
#define PART_STEM_DIGEST_SIZE 16
#define SWEPT_NAMES_MAX 10000 /* One download is not worth the listing of a larger directory. */

static int __attribute__((format(printf, 3, 4))) output_fail(struct output *o, int status, const char *format, ...) {
    va_list list;
    va_start(list, format);
    vsnprintf(o->error, sizeof(o->error), format, list);
    va_end(list);
    return status;
}

static int output_fail_errno(struct output *o) {
    int rc = errno == ENOSPC || errno == EDQUOT ? ERR_NO_SPACE : ERR_IO;
    return output_fail(o, rc, "%s: %s", o->path, strerror(errno));
}

static int output_set_path(struct output *o, const char *path, const char *base) {
    struct stat st;
    bool is_directory = stat(path, &st) == 0 && S_ISDIR(st.st_mode);
    int size = snprintf(o->path, sizeof(o->path), is_directory ? "%s/%s" : "%s%.0s", path, base);
    if (size < 0 || (size_t)size >= sizeof(o->path)) {
        return output_fail(o, ERR_INVALID, "%.100s...: the path is too long", path);
    }
    /* A file that is reached through a symbolic link is to be replaced, not the link. */
    char real[PATH_MAX];
    if (realpath(o->path, real)) {
        memcpy(o->path, real, strlen(real) + 1);
    }
    return 0;
}

static mode_t less_umask(mode_t mode) {
    mode_t mask = umask(0);
    umask(mask);
    return mode & ~mask;
}

static int open_directory(struct output *o, const struct node_guard *guard) {
    char directory[PATH_MAX + 1];
    (void)snprintf(directory, sizeof(directory), "%.*s.", (int)(sys_base_name(o->path) - o->path), o->path);
    o->directory = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (o->directory < 0 && errno == ENOENT) {
        return output_fail(o, ERR_IO,
                           "%s: %s; the last argument is the local destination, and its directory must exist", o->path,
                           strerror(errno));
    }
    if (o->directory < 0) {
        return output_fail_errno(o);
    }
    if (guard && node_guard_encloses(guard, o->directory)) {
        return output_fail(o, ERR_INVALID, "%s: inside the data directory of a Shoal node: write elsewhere", o->path);
    }
    return 0;
}

/* For a call that has just failed: one download is not worth a probe beforehand. It keeps errno. */
static bool has_limit(const struct output *o, enum volume_limit limit) {
    const int error = errno;
    const struct volume volume = volume_probe(o->directory, NULL);
    errno = error;
    return volume.limits & limit;
}

static int set_permissions(struct output *o, bool replaces) {
    if (replaces) {
        const struct replaced_file old = {.directory = o->directory, .name = sys_base_name(o->path), .path = o->path};
        errno = replace_inherit(&old, o->fd, &(struct file_metadata){0});
    } else {
        errno = fchmod(o->fd, less_umask(0666)) == 0 ? 0 : errno;
    }
    if (errno != 0 && !has_limit(o, VOLUME_NO_MODES)) {
        return output_fail_errno(o);
    }
    return 0;
}

static void remove_abandoned(const struct output *o) {
    DIR *listing = safe_open_listing(o->directory, "");
    if (!listing) {
        return;
    }
    const struct dirent *entry;
    for (unsigned count = 0; count < SWEPT_NAMES_MAX && (entry = readdir(listing)) != NULL; count++) {
        (void)temp_file_remove_abandoned(o->directory, entry->d_name);
    }
    (void)closedir(listing);
}

static int open_temp(struct output *o, bool replaces, const struct node_guard *guard) {
    TRY(open_directory(o, guard));
    errno = temp_file_open(&o->temp, o->directory, UNFINISHED_MODE);
    o->fd = o->temp.fd;
    if (o->fd < 0) {
        return output_fail_errno(o);
    }
    if (o->temp.is_named) {
        remove_abandoned(o);
    }
    return set_permissions(o, replaces);
}

static int abandon_if_failed(struct output *o, int rc) {
    if (rc != 0) {
        output_abandon(o);
    }
    return rc;
}

static void output_clear(struct output *o) {
    memset(o, 0, sizeof(*o));
    o->fd = o->directory = o->temp.fd = -1;
}

/*
 * Returns the inherited descriptor that the path names, or -1. Such a descriptor is written directly, whatever it
 * refers to.
 */
static int descriptor_of(const char *path) {
    const char *number = after_prefix(path, "/dev/fd/");
    uint64_t fd;

    if (strcmp(path, "-") == 0 || strcmp(path, "/dev/stdout") == 0) {
        return STDOUT_FILENO;
    }
    if (strcmp(path, "/dev/stderr") == 0) {
        return STDERR_FILENO;
    }
    if (!number || parse_count(number, 0, INT_MAX, &fd) != 0) {
        return -1;
    }
    return (int)fd;
}

static bool is_of_rival(void *ctx, const struct local_name *name, const char *existing) {
    const struct output_rivals *rivals = ctx;
    (void)name;
    return rivals->is_stored(rivals->ctx, existing);
}

/* Only the rivals that the disk takes for the same name matter. They are assigned together, because a file that
 * replaces another spelling may keep that spelling. */
static void assign_name(const struct local_directory *local, const struct output_rivals *rivals,
                        struct local_name *name) {
    struct local_name *names = calloc(rivals->count, sizeof(*names));
    char *key = volume_name_key(&local->volume, name->stored);
    size_t count = 0, own = 0;
    CHECK(names && rivals->own < rivals->count);
    for (size_t i = 0; i < rivals->count; i++) {
        const char *base = sys_base_name(rivals->names[i]);
        char *other = volume_name_key(&local->volume, base);
        if (i == rivals->own) {
            own = count;
            names[count++] = *name;
        } else if (strcmp(key, other) == 0) {
            names[count++] = (struct local_name){.stored = base, .is_written = true};
        }
        free(other);
    }

    local_names_assign(local, names, count);
    *name = names[own];
    names[own].local = NULL;
    for (size_t i = 0; i < count; i++) {
        free(names[i].local);
    }
    free(names);
    free(key);
}

const char *output_choose_name(const char *directory, const char *base, const struct output_rivals *rivals,
                               char substitute[NAME_MAX + 1]) {
    struct output_rivals context = *rivals;
    struct local_directory local = {.is_reserved = is_of_rival, .ctx = &context};
    struct local_name name = {.stored = base, .is_written = true};
    struct stat st;
    if (descriptor_of(directory) >= 0) {
        return base;
    }
    /* This holds even if the directory cannot be read. */
    if (!sys_path_is_name(base)) {
        volume_substitute(base, 0, substitute);
        base = substitute;
    }
    const int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return base;
    }
    if (!volume_is_portable_name(name.stored) || fstatat(fd, base, &st, AT_SYMLINK_NOFOLLOW) == 0) {
        local.volume = volume_probe(fd, NULL);
    }
    if (volume_limits_names(&local.volume) && scan_names(fd, &local.existing) == 0) {
        assign_name(&local, rivals, &name);
    }
    if (name.naming == NAMING_SUBSTITUTE) {
        (void)snprintf(substitute, NAME_MAX + 1, "%s", name.local);
        omissions_warn_of_name(&local.volume, "", name.stored, substitute);
        base = substitute;
    }
    free(name.local);
    entries_release(&local.existing);
    sys_close(fd);
    return base;
}

bool output_would_replace(const char *path, const char *base) {
    struct output o;
    struct stat st;
    if (descriptor_of(path) >= 0 || output_set_path(&o, path, base) != 0) {
        return false;
    }
    return lstat(o.path, &st) == 0 && (S_ISREG(st.st_mode) || S_ISLNK(st.st_mode));
}

int output_open(struct output *o, const char *path, const char *base, const struct node_guard *guard) {
    CHECK(path && base);
    struct stat st;
    output_clear(o);

    int given = descriptor_of(path);
    o->fd = given;
    if (given >= 0) {
        snprintf(o->path, sizeof(o->path), "%s", given == STDOUT_FILENO ? "standard output" : path);
        int flags = fcntl(given, F_GETFD);
        if (flags >= 0 && !(flags & FD_CLOEXEC)) {
            return 0;
        }
        o->fd = -1;
        /* The descriptor is closed, or has FD_CLOEXEC and so was opened by this program, not inherited. */
        return output_fail(o, ERR_INVALID, "%s: %s", path, strerror(EBADF));
    }

    TRY(output_set_path(o, path, base));
    bool exists = stat(o->path, &st) == 0;
    if (!exists || S_ISREG(st.st_mode)) {
        return abandon_if_failed(o, open_temp(o, exists, guard));
    }
    o->fd = open(o->path, O_WRONLY | O_CLOEXEC);
    if (o->fd < 0) {
        return output_fail_errno(o);
    }
    return 0;
}

/* A file has one part at a time. Parts of other versions differ only in the tag. A part that cannot be removed merely
 * takes space, so errors are ignored. */
static void remove_other_parts(const struct output *o, size_t tag_size) {
    size_t size = strlen(o->part), suffix = size - strlen(PART_SUFFIX);
    DIR *listing = safe_open_listing(o->directory, "");
    if (!listing) {
        return;
    }

    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;) {
        const bool is_part_of_file = strlen(entry->d_name) == size &&
                                     strncmp(entry->d_name, o->part, suffix - tag_size) == 0 &&
                                     strcmp(entry->d_name + suffix, PART_SUFFIX) == 0;
        if (is_part_of_file && strcmp(entry->d_name, o->part) != 0) {
            (void)unlinkat(dirfd(listing), entry->d_name, 0);
        }
    }
    (void)closedir(listing);
}

/* If the file's name leaves no space for the suffix, uses a digest of the name instead. */
static void name_part(struct output *o, const char *tag) {
    char stem[HEX_SIZE(PART_STEM_DIGEST_SIZE)];
    struct digest digest;
    long name_max = fpathconf(o->directory, _PC_NAME_MAX);
    int size = snprintf(o->part, sizeof(o->part), "%s.%s" PART_SUFFIX, sys_base_name(o->path), tag);
    if (size > NAME_MAX || (name_max > 0 && size > name_max)) {
        digest_of(sys_base_name(o->path), strlen(sys_base_name(o->path)), &digest);
        hex_encode(digest.bytes, PART_STEM_DIGEST_SIZE, stem);
        (void)snprintf(o->part, sizeof(o->part), "%s.%s" PART_SUFFIX, stem, tag);
    }
}

static int open_part(struct output *o, const struct node_guard *guard, const char *tag) {
    TRY(open_directory(o, guard));
    name_part(o, tag);
    o->kept = true;
    o->fd = openat(o->directory, o->part, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, UNFINISHED_MODE);
    if (o->fd < 0) {
        return output_fail_errno(o);
    }
    return 0;
}

int output_resume(struct output *o, const char *path, const char *base, const struct node_guard *guard, const char *tag,
                  uint64_t *ret_size) {
    struct stat replaced;
    output_clear(o);
    TRY(output_set_path(o, path, base));
    bool replaces = stat(o->path, &replaced) == 0;
    if (descriptor_of(path) >= 0 || (replaces && !S_ISREG(replaced.st_mode))) {
        return output_fail(o, ERR_INVALID, "%s: --resume needs a regular file as its destination", path);
    }
    TRY(abandon_if_failed(o, open_part(o, guard, tag)));
    remove_other_parts(o, strlen(tag));
    *ret_size = (uint64_t)lseek(o->fd, 0, SEEK_END);
    if (lseek(o->fd, 0, SEEK_SET) != 0) {
        return output_fail_errno(o);
    }
    return 0;
}

/* The disk begins to write while the rest of the file is still to come. This is a hint: fsync reports any error. */
static void start_writeback(struct output *o, size_t size) {
    o->unstarted += (off_t)size;
    if (o->directory >= 0 && o->unstarted >= WRITEBACK_BYTES) {
        sys_start_writeback(o->fd, o->started, o->unstarted);
        o->started += o->unstarted;
        o->unstarted = 0;
    }
}

int output_write(struct output *o, const uint8_t *bytes, size_t size) {
    CHECK(o->fd >= 0);
    bool sparse = o->sparse && o->directory >= 0;
    errno = file_write(o->fd, bytes, size, sparse);
    if (errno != 0) {
        return output_fail_errno(o);
    }

    /* A hole at the end does not extend the file by itself. */
    if (sparse) {
        const off_t end = lseek(o->fd, 0, SEEK_CUR);
        if (ftruncate(o->fd, end) != 0) {
            return output_fail_errno(o);
        }
    }
    start_writeback(o, size);
    return 0;
}

struct metadata_failure output_restore(struct output *o, struct file_metadata *stored) {
    const bool replaces = access(o->path, F_OK) == 0;
    /* A part stays private and writable until it is complete. */
    if (o->part[0] != '\0' && set_permissions(o, replaces) != 0) {
        return (struct metadata_failure){.error = errno, .what = "mode", .remedy = "a plain get"};
    }
    if (o->directory < 0 || !S_ISREG(stored->mode)) {
        return (struct metadata_failure){0};
    }

    stored->mode = less_umask(stored->mode);
    if (replaces) {
        replace_leave_acl(stored);
        stored->mode = 0;
        stored->flags &= ~(uint32_t)METADATA_OWNER;
    }
    const struct metadata_failure failure = metadata_apply(o->fd, stored);
    if (failure.error == 0) {
        return failure;
    }
    const struct volume volume = volume_probe(o->directory, NULL);
    const struct file_metadata attempted = volume_attempted(&volume, stored);
    const uint32_t losses = volume_losses(&volume, stored);
    if (losses == 0) {
        return failure;
    }
    omissions_warn_of_volume(o->path, losses);
    return metadata_apply(o->fd, &attempted);
}

/* Syncs the file, and gives it its final name. Returns 0 or an errno. */
static int publish_file(struct output *o) {
    if (fsync(o->fd) != 0) {
        return errno;
    }
    struct stat st;
    if (o->no_clobber && fstatat(o->directory, sys_base_name(o->path), &st, AT_SYMLINK_NOFOLLOW) == 0) {
        return EEXIST;
    }
    if (o->part[0] == '\0') {
        return temp_file_commit(&o->temp, o->temp.directory, sys_base_name(o->path));
    }
    if (renameat(o->directory, o->part, o->directory, sys_base_name(o->path)) != 0) {
        return errno;
    }
    return 0;
}

/* A directory that may be written but not read cannot be opened for fsync, so its whole file system is flushed. */
static int commit_file(struct output *o) {
    int file = fcntl(o->fd, F_DUPFD_CLOEXEC, 0);
    if (file < 0) {
        return errno;
    }
    int error = publish_file(o);
    if (error == 0) {
        const int directory = openat(o->directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (directory >= 0 && fsync(directory) != 0) {
            error = errno;
        }
        if (directory < 0 && !sys_sync_file_system(file)) {
            error = errno;
        }
        sys_close(directory);
    }
    close(file);
    return error;
}

int output_commit(struct output *o) {
    CHECK(o->fd >= 0);
    int fd = o->fd;
    if (o->directory < 0) {
        o->fd = -1;
        if (fd > STDERR_FILENO && close(fd) != 0) {
            return output_fail_errno(o);
        }
        return 0;
    }

    errno = commit_file(o);
    int rc = 0;
    if (errno != 0) {
        rc = output_fail_errno(o);
    }
    output_abandon(o);
    return rc;
}

void output_abandon(struct output *o) {
    if (o->directory >= 0 && o->part[0] == '\0') {
        temp_file_close(&o->temp);
    } else if (o->fd > STDERR_FILENO) {
        close(o->fd);
    }
    if (o->directory >= 0 && o->part[0] != '\0' && !o->kept) {
        (void)unlinkat(o->directory, o->part, 0);
    }
    sys_close(o->directory);
    o->fd = o->directory = -1;
}
