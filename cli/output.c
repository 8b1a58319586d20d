#include "cli/output.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/parse.h"
#include "cli/place.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define WRITEBACK_BYTES (8 << 20)
#define PART_SUFFIX ".shoal-part"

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

/* The directory part with its slash, "" for the current directory. */
static int directory_size(const char *path) {
    const char *slash = strrchr(path, '/');
    return !slash ? 0 : (int)(slash - path) + 1;
}

static int output_set_path(struct output *o, const char *path, const char *base) {
    struct stat st;
    bool is_directory = stat(path, &st) == 0 && S_ISDIR(st.st_mode);
    int size = snprintf(o->path, sizeof(o->path), is_directory ? "%s/%s" : "%s%.0s", path, base);
    if (size < 0 || (size_t)size >= sizeof(o->path)) {
        return output_fail(o, ERR_INVALID, "the name of the file is too long");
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

static int output_open_temp(struct output *o, mode_t mode) {
    char name[TEMP_NAME_SIZE], directory[PATH_MAX + 1];
    place_temp_name(name);
    int size = snprintf(o->temp, sizeof(o->temp), "%.*s%s", directory_size(o->path), o->path, name);
    if (size < 0 || (size_t)size >= sizeof(o->temp)) {
        o->temp[0] = '\0';
        return output_fail(o, ERR_INVALID, "the name of the file is too long");
    }
    (void)snprintf(directory, sizeof(directory), "%.*s.", directory_size(o->path), o->path);
    o->fd = place_temp_open(AT_FDCWD, directory, o->temp, 0600, &o->unnamed);
    if (o->fd < 0) {
        o->temp[0] = '\0';
        return output_fail_errno(o);
    }
    if (fchmod(o->fd, mode) == 0) {
        return 0;
    }
    int rc = output_fail_errno(o);
    output_abandon(o);
    return rc;
}

/* What the shell opened for us is written as it is, whatever it leads to; -1: it is another path. */
static int descriptor_of(const char *path) {
    static const char prefix[] = "/dev/fd/";
    uint64_t fd;
    if (strcmp(path, "-") == 0 || strcmp(path, "/dev/stdout") == 0) {
        return STDOUT_FILENO;
    }
    if (strcmp(path, "/dev/stderr") == 0) {
        return STDERR_FILENO;
    }
    bool is_one =
        strncmp(path, prefix, sizeof(prefix) - 1) == 0 && parse_count(path + sizeof(prefix) - 1, 0, INT_MAX, &fd) == 0;
    return is_one ? (int)fd : -1;
}

int output_open(struct output *o, const char *path, const char *base) {
    CHECK(path && base);
    struct stat st;
    memset(o, 0, sizeof(*o));
    int given = descriptor_of(path);
    o->fd = given;
    if (given >= 0) {
        snprintf(o->path, sizeof(o->path), "%s", given == STDOUT_FILENO ? "standard output" : path);
        int flags = fcntl(given, F_GETFD);
        if (flags >= 0 && !(flags & FD_CLOEXEC)) {
            return 0;
        }
        o->fd = -1;
        return output_fail(o, ERR_INVALID, "%s: %s", path, strerror(EBADF)); /* or it is one of our own */
    }
    int rc = output_set_path(o, path, base);
    if (rc != 0) {
        return rc;
    }
    bool exists = stat(o->path, &st) == 0;
    if (!exists || S_ISREG(st.st_mode)) {
        return output_open_temp(o, exists ? st.st_mode & 0777 : less_umask(0666));
    }
    o->fd = open(o->path, O_WRONLY | O_CLOEXEC);
    return o->fd < 0 ? output_fail_errno(o) : 0;
}

/* A file keeps one part at a time. Those of other versions differ in the `part_size` bytes before the suffix. */
static void remove_other_parts(const struct output *o, size_t part_size) {
    char directory[PATH_MAX + 1];
    const char *own = o->temp + directory_size(o->temp);
    size_t size = strlen(own), suffix = size - strlen(PART_SUFFIX);
    (void)snprintf(directory, sizeof(directory), "%.*s.", directory_size(o->temp), o->temp);
    DIR *d = opendir(directory);
    if (!d) {
        return;
    }
    for (const struct dirent *e; (e = readdir(d)) != NULL;) {
        if (strlen(e->d_name) == size && strncmp(e->d_name, own, suffix - part_size) == 0 &&
            strcmp(e->d_name + suffix, PART_SUFFIX) == 0 && strcmp(e->d_name, own) != 0) {
            (void)unlinkat(dirfd(d), e->d_name, 0);
        }
    }
    (void)closedir(d);
}

int output_resume(struct output *o, const char *path, const char *base, const char *part, uint64_t *ret_size) {
    struct stat st;
    memset(o, 0, sizeof(*o));
    o->fd = -1;
    int rc = output_set_path(o, path, base);
    if (rc != 0) {
        return rc;
    }
    bool replaces = stat(o->path, &st) == 0;
    if (descriptor_of(path) >= 0 || (replaces && !S_ISREG(st.st_mode))) {
        return output_fail(o, ERR_INVALID, "%s: what is no file cannot be gone on with", path);
    }
    int size = snprintf(o->temp, sizeof(o->temp), "%s.%s" PART_SUFFIX, o->path, part);
    if (size < 0 || (size_t)size >= sizeof(o->temp)) {
        o->temp[0] = '\0';
        return output_fail(o, ERR_INVALID, "the name of the file is too long");
    }
    o->fd = open(o->temp, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, less_umask(0666));
    o->kept = true;
    if (o->fd < 0 || (replaces && fchmod(o->fd, st.st_mode & 0777) != 0) || fstat(o->fd, &st) != 0) {
        return output_fail_errno(o);
    }
    remove_other_parts(o, strlen(part));
    *ret_size = (uint64_t)st.st_size;
    return 0;
}

/* The disk begins to write while the rest of the file is still to come. */
static void output_start_writeback(struct output *o, size_t size) {
    o->unstarted += size;
    if (o->temp[0] != '\0' && o->unstarted >= WRITEBACK_BYTES) {
        (void)sync_file_range(o->fd, o->started, o->unstarted, SYNC_FILE_RANGE_WRITE);
        o->started += o->unstarted;
        o->unstarted = 0;
    }
}

int output_write(struct output *o, const uint8_t *bytes, size_t size) {
    CHECK(o->fd >= 0);
    size_t left = size;
    while (left > 0) {
        ssize_t wrote = write(o->fd, bytes, left);
        if (wrote < 0 && errno == EINTR) {
            continue;
        }
        if (wrote < 0) {
            return output_fail_errno(o);
        }
        bytes += wrote;
        left -= (size_t)wrote;
    }
    output_start_writeback(o, size);
    return 0;
}

static int sync_directory(const char *path) {
    char directory[PATH_MAX];
    snprintf(directory, sizeof(directory), "%.*s.", directory_size(path), path);
    int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return -1;
    }
    int result = fsync(fd);
    close(fd);
    return result;
}

void output_restore(struct output *o, const struct attributes *stored) {
    struct attributes a = *stored;
    if (o->temp[0] != '\0' && S_ISREG(a.mode)) {
        a.mode = access(o->path, F_OK) == 0 ? 0 : less_umask(a.mode);
        (void)place_restore(o->fd, &a); /* some file systems keep neither */
    }
}

int output_commit(struct output *o) {
    CHECK(o->fd >= 0);
    int fd = o->fd;
    if (o->temp[0] == '\0') {
        o->fd = -1;
        return fd <= STDERR_FILENO || close(fd) == 0 ? 0 : output_fail_errno(o);
    }
    int error = fsync(fd) != 0 ? errno : place_temp_finish(fd, o->unnamed, AT_FDCWD, o->temp, o->path);
    if (error) {
        errno = error;
        int rc = output_fail_errno(o);
        output_abandon(o);
        return rc;
    }
    o->fd = -1;
    o->temp[0] = '\0';
    return close(fd) == 0 && sync_directory(o->path) == 0 ? 0 : output_fail_errno(o);
}

void output_abandon(struct output *o) {
    if (o->fd > STDERR_FILENO) {
        close(o->fd);
    }
    o->fd = -1;
    if (o->temp[0] != '\0' && !o->unnamed && !o->kept) {
        unlink(o->temp);
    }
    o->temp[0] = '\0';
}
