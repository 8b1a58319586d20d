#include "cli/place.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "crypto/check.h"

/* Neither `..` nor a link leads out: openat2(2). */
static int open_below(int root, const char *path, uint64_t flags) {
    const struct open_how how = {.flags = flags | O_CLOEXEC, .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS};
    return (int)syscall(SYS_openat2, root, path, &how, sizeof(how));
}

/* Every directory above the last part of the path, which ends the parent's. */
static int make_parents(int root, char *path) {
    for (char *slash = strchr(path, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        char *last = strrchr(path, '/');
        int above = -1;
        if (last) {
            *last = '\0';
            above = open_below(root, path, O_PATH | O_DIRECTORY);
            *last = '/';
        }
        int rc = last && above < 0 ? errno : mkdirat(last ? above : root, last ? last + 1 : path, 0777) ? errno : 0;
        if (above >= 0) {
            close(above);
        }
        *slash = '/';
        if (rc != 0 && rc != EEXIST) {
            return rc;
        }
    }
    return 0;
}

int place_open(struct target *p, int root, const char *below) {
    char path[PATH_MAX];
    *p = (struct target){.parent = -1, .fd = -1};
    size_t size = strlen(below);
    while (size > 0 && below[size - 1] == '/') {
        size--;
    }
    if (size >= sizeof(path)) {
        return ENAMETOOLONG;
    }
    memcpy(path, below, size);
    path[size] = '\0';
    char *slash = strrchr(path, '/');
    const char *base = slash ? slash + 1 : path;
    if (base[0] == '\0' || strcmp(base, ".") == 0 || strcmp(base, "..") == 0 || path[0] == '/') {
        return EINVAL;
    }
    size = strlen(base);
    if (size >= sizeof(p->base)) {
        return ENAMETOOLONG;
    }
    memcpy(p->base, base, size + 1);
    if (slash) {
        *slash = '\0';
    }
    const char *parent = slash ? path : ".";
    p->parent = open_below(root, parent, O_PATH | O_DIRECTORY);
    if (p->parent < 0 && errno == ENOENT && slash) {
        *slash = '/';
        int rc = make_parents(root, path);
        *slash = '\0';
        if (rc != 0) {
            return rc;
        }
        p->parent = open_below(root, parent, O_PATH | O_DIRECTORY);
    }
    return p->parent < 0 ? errno : 0;
}

void place_close(struct target *p) {
    if (p->fd >= 0) {
        close(p->fd);
    }
    if (p->temp[0] != '\0' && !p->unnamed) {
        (void)unlinkat(p->parent, p->temp, 0);
    }
    if (p->parent >= 0) {
        close(p->parent);
    }
    *p = (struct target){.parent = -1, .fd = -1};
}

void place_temp_name(char out[TEMP_NAME_SIZE]) {
    uint64_t number;
    CHECK(getrandom(&number, sizeof(number), 0) == sizeof(number));
    (void)snprintf(out, TEMP_NAME_SIZE, ".shoal-%016" PRIx64, number);
}

int place_temp_open(int at, const char *directory, const char *temp, mode_t mode, bool *ret_unnamed) {
    int fd = openat(at, directory, O_TMPFILE | O_WRONLY | O_CLOEXEC, mode);
    *ret_unnamed = fd >= 0;
    return fd >= 0 ? fd : openat(at, temp, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
}

int place_temp_finish(int fd, bool unnamed, int at, const char *temp, const char *name) {
    char self[32];
    (void)snprintf(self, sizeof(self), "/proc/self/fd/%d", fd);
    if (unnamed && linkat(AT_FDCWD, self, at, name, AT_SYMLINK_FOLLOW) == 0) {
        return 0;
    }
    if (unnamed && linkat(AT_FDCWD, self, at, temp, AT_SYMLINK_FOLLOW) != 0) {
        return errno;
    }
    int error = renameat(at, temp, at, name) == 0 ? 0 : errno; /* only a rename replaces what is there */
    if (error && unnamed) {
        (void)unlinkat(at, temp, 0);
    }
    return error;
}

static int put_in_place(struct target *p) {
    int error = place_temp_finish(p->fd, p->unnamed, p->parent, p->temp, p->base);
    if (!error) {
        p->temp[0] = '\0';
    }
    return error;
}

static void times_of(const struct attributes *a, struct timespec out[2]) {
    int64_t ns = (int64_t)a->changed_ns, part = ns % 1000000000;
    part += part < 0 ? 1000000000 : 0;
    out[0] = (struct timespec){.tv_nsec = UTIME_OMIT};
    out[1] = (struct timespec){.tv_sec = (ns - part) / 1000000000, .tv_nsec = part};
    if (a->changed_ns == 0 && a->mode == 0) {
        out[1].tv_nsec = UTIME_OMIT; /* nothing is known */
    }
}

int place_restore(int fd, const struct attributes *a) {
    struct timespec times[2];
    times_of(a, times);
    return (a->mode != 0 && fchmod(fd, a->mode & PLACE_PERMISSIONS) != 0) || futimens(fd, times) != 0 ? errno : 0;
}

int place_file_begin(struct target *p, const struct attributes *a) {
    mode_t mode = a->mode != 0 ? a->mode & 0600 : 0666; /* nobody sees more of it than of the whole file */
    place_temp_name(p->temp);
    p->fd = place_temp_open(p->parent, ".", p->temp, mode, &p->unnamed);
    if (p->fd < 0) {
        p->temp[0] = '\0';
        return errno;
    }
    return 0;
}

int place_file_end(struct target *p, const struct attributes *a) {
    int error = place_restore(p->fd, a);
    if (!error && !p->unnamed) { /* a file system over a network tells of failed writes when the file is closed */
        error = close(p->fd) == 0 ? 0 : errno;
        p->fd = -1;
    }
    return error ? error : put_in_place(p);
}

int place_link(struct target *p, const char *target, const struct attributes *a) {
    struct timespec times[2];
    times_of(a, times);
    place_temp_name(p->temp);
    if (symlinkat(target, p->parent, p->temp) != 0) {
        p->temp[0] = '\0';
        return errno;
    }
    return utimensat(p->parent, p->temp, times, AT_SYMLINK_NOFOLLOW) == 0 ? put_in_place(p) : errno;
}

int place_directory(struct target *p) {
    return mkdirat(p->parent, p->base, 0777) == 0 || errno == EEXIST ? 0 : errno;
}

int place_unlock(int at, const char *directory) {
    struct stat st;
    bool locked = fstatat(at, directory, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(st.st_mode) &&
                  (st.st_mode & S_IRWXU) != S_IRWXU;
    return locked && fchmodat(at, directory, (st.st_mode & ALLPERMS) | S_IRWXU, AT_SYMLINK_NOFOLLOW) == 0
               ? (int)(st.st_mode & ALLPERMS)
               : -1;
}

int place_attributes(struct target *p, const struct attributes *a) {
    p->fd = open_below(p->parent, p->base, O_RDONLY | O_DIRECTORY);
    return p->fd < 0 ? errno : place_restore(p->fd, a);
}
