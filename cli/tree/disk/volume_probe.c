/* Finds the limits of a file system from its type, and by experiment: FUSE and the network can hide any disk. */
#include "cli/tree/disk/volume_probe.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "cli/tree/disk/metadata_io.h"
#include "cli/tree/disk/safe_path.h"
#include "crypto/count_of.h"
#include "crypto/minmax.h"
#include "node/base/time_units.h"
#include "node/system/file_tree.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define NTFS_UNIT_NS 100
#define EXFAT_UNIT_NS (10 * NS_PER_MS)
#define FAT_LIMITS                                                                                               \
    (VOLUME_IGNORES_CASE | VOLUME_NO_PUNCTUATION | VOLUME_NO_BACKSLASH | VOLUME_NO_CONTROLS | VOLUME_ONLY_UTF8 | \
     VOLUME_NO_FINAL_DOT | VOLUME_NO_MODES | VOLUME_NO_OWNERS | VOLUME_NO_XATTRS | VOLUME_NO_SYMLINKS |          \
     VOLUME_NO_HARD_LINKS | VOLUME_NARROW_TIMES)
/* Windows can create CON and "a.", but its other programs could not open or delete them. */
#define WINDOWS_LIMITS                                                                                    \
    (VOLUME_IGNORES_CASE | VOLUME_FORBIDS_NAMES | VOLUME_NO_MODES | VOLUME_NO_OWNERS | VOLUME_NO_XATTRS | \
     VOLUME_NO_SYMLINKS)
/* No experiment disproves these. A driver may show any time until the file leaves its cache. */
#define HIDDEN_LIMITS (VOLUME_NARROW_TIMES | VOLUME_NO_SYNCFS)

#define PROBE_XATTR "user.shoal-probe"
#define PROBE_NS 1000000001999999999ll   /* just before an even second */
#define EARLY_NS (-300000000000000000ll) /* 1960 */
#define LATE_NS 7000000000000000000ll    /* 2191 */

/* ---- types ------------------------------------------------------------------------------------------------------- */

static const struct volume guesses[] = {
    [SYS_VOLUME_UNKNOWN] = {.basis = VOLUME_GUESSED},
    [SYS_VOLUME_NATIVE] = {.basis = VOLUME_NATIVE},
    [SYS_VOLUME_FAT] = {.basis = VOLUME_GUESSED, .limits = FAT_LIMITS, .time_unit_ns = VOLUME_COARSEST_NS},
    [SYS_VOLUME_EXFAT] = {.basis = VOLUME_GUESSED, .limits = FAT_LIMITS, .time_unit_ns = EXFAT_UNIT_NS},
    [SYS_VOLUME_FUSE] = {.basis = VOLUME_GUESSED, .limits = VOLUME_NO_SYNCFS},
    [SYS_VOLUME_FUSE_EXFAT] = {.basis = VOLUME_GUESSED,
                               .limits = FAT_LIMITS | VOLUME_NO_SYNCFS,
                               .time_unit_ns = NS_PER_SECOND},
    [SYS_VOLUME_WINDOWS] = {.basis = VOLUME_GUESSED, .limits = WINDOWS_LIMITS, .time_unit_ns = NTFS_UNIT_NS},
    [SYS_VOLUME_MACOS] = {.basis = VOLUME_GUESSED, .limits = VOLUME_MERGES_NAMES},
};

static struct volume guess_device(int directory, const struct volume *above) {
    struct stat st;
    if (fstat(directory, &st) != 0) {
        return (struct volume){.basis = VOLUME_GUESSED};
    }
    if (above && above->device == st.st_dev) {
        return *above;
    }
    const struct sys_volume found = sys_volume_of(directory, st.st_dev);
    struct volume v = guesses[found.type];
    v.device = st.st_dev;
    v.name_max = found.name_max;
    return v;
}

struct volume volume_guess(int directory, const struct volume *above) {
    struct volume v = guess_device(directory, above);
    if (v.basis == VOLUME_NATIVE && sys_ignores_case(directory)) {
        v.basis = VOLUME_GUESSED;
        v.limits = VOLUME_MERGES_NAMES;
    }
    return v;
}

/* ---- experiments ------------------------------------------------------------------------------------------------- */

struct volume_trial {
    int directory, fd;
    char name[TEMP_NAME_SIZE]; /* of `fd` */
    bool is_spoiled;           /* by an error that shows no limit */
    struct volume found;
};

/* Takes the result of a system call. Drivers refuse with many codes, among them ENOENT for a forbidden name. */
static bool is_refused(struct volume_trial *trial, int rc) {
    static const int accidents[] = {ENOSPC, EDQUOT, EROFS, ENOMEM, EMFILE, ENFILE, EINTR, ENOTCONN, ETIMEDOUT, ESTALE};
    for (size_t i = 0; rc < 0 && i < COUNT_OF(accidents); i++) {
        trial->is_spoiled |= errno == accidents[i];
    }
    return rc < 0;
}

static int create_file(const struct volume_trial *trial, const char *name) {
    return openat(trial->directory, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
}

static void try_names(struct volume_trial *trial) {
    static const struct {
        enum volume_limit limit;
        const char *prefix, *suffix;
        const char *alias; /* another suffix, which must not lead to the same file; or NULL */
    } names[] = {{VOLUME_IGNORES_CASE, "", "a", "A"},
                 {VOLUME_IGNORES_FORM, "", "\u00e9", "e\u0301"},
                 {VOLUME_NO_PUNCTUATION, "", VOLUME_PUNCTUATION, NULL},
                 {VOLUME_NO_BACKSLASH, "", "\\b", NULL},
                 {VOLUME_NO_CONTROLS, "", "\x01", NULL},
                 {VOLUME_ONLY_UTF8, "", "\xff", "\xfe"},
                 {VOLUME_NO_FINAL_DOT, "", "b.", "b"},
                 {VOLUME_NO_FINAL_DOT, "", "c ", "c"},
                 {VOLUME_NO_DEVICE_NAMES, "nul", "", NULL}};
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        char name[2 * TEMP_NAME_SIZE], alias[sizeof(name)];
        struct stat st;
        (void)snprintf(name, sizeof(name), "%s%s%s", names[i].prefix, trial->name, names[i].suffix);
        const int fd = create_file(trial, name);
        if (is_refused(trial, fd)) {
            trial->found.limits |= names[i].limit;
            continue;
        }
        sys_close(fd);
        if (names[i].alias) {
            (void)snprintf(alias, sizeof(alias), "%s%s", trial->name, names[i].alias);
            /* After an I/O error, a wrong "no" would let one file replace another. */
            if (!is_refused(trial, fstatat(trial->directory, alias, &st, AT_SYMLINK_NOFOLLOW)) || errno == EIO) {
                trial->found.limits |= names[i].limit;
            }
        }
        (void)unlinkat(trial->directory, name, 0);
    }
}

static bool shows_same_inode(const struct volume_trial *trial, const char *link) {
    struct stat first, second;
    if (fstatat(trial->directory, trial->name, &first, 0) != 0 || fstatat(trial->directory, link, &second, 0) != 0) {
        return false;
    }
    return first.st_ino == second.st_ino;
}

static void try_links(struct volume_trial *trial) {
    char name[TEMP_NAME_SIZE];
    temp_name(name);
    if (is_refused(trial, symlinkat(trial->name, trial->directory, name))) {
        trial->found.limits |= VOLUME_NO_SYMLINKS;
    }
    (void)unlinkat(trial->directory, name, 0);
    if (is_refused(trial, linkat(trial->directory, trial->name, trial->directory, name, 0))) {
        trial->found.limits |= VOLUME_NO_HARD_LINKS;
    } else if (!shows_same_inode(trial, name)) {
        trial->found.limits |= VOLUME_HIDES_LINKS;
    }
    (void)unlinkat(trial->directory, name, 0);
}

static bool keeps_mode(struct volume_trial *trial) {
    const mode_t mode = S_IRWXU | S_IRGRP | S_IXOTH; /* No mount has this as its fixed mode. */
    struct stat st;
    if (is_refused(trial, fchmod(trial->fd, mode)) || is_refused(trial, fstat(trial->fd, &st))) {
        return false;
    }
    return (st.st_mode & ACCESSPERMS) == mode;
}

/* A lack of privilege is no limit of the file system. */
static bool keeps_owner(int fd) {
    struct stat before, after;
    if (fstat(fd, &before) != 0) {
        return true;
    }
    if (fchown(fd, (uid_t)-1, before.st_gid ^ 1) != 0) {
        return errno != ENOSYS && errno != ENOTSUP;
    }
    return fstat(fd, &after) != 0 || after.st_gid != before.st_gid;
}

static void try_metadata(struct volume_trial *trial) {
    if (is_refused(trial, fsetxattr(trial->fd, PROBE_XATTR, "1", 1, 0)) && errno == ENOTSUP) {
        /* NFS 3 has ACLs, but no other attributes. */
        if (fremovexattr(trial->fd, XATTR_ACCESS_ACL) != 0 && errno == ENOTSUP) {
            trial->found.limits |= VOLUME_NO_XATTRS;
        }
    }
    if (!keeps_mode(trial)) {
        trial->found.limits |= VOLUME_NO_MODES | VOLUME_NO_OWNERS;
    } else if (!keeps_owner(trial->fd)) {
        trial->found.limits |= VOLUME_NO_OWNERS;
    }
}

/* Returns the nanoseconds by which the file system changes a time, or UINT64_MAX. */
static uint64_t time_error(int fd, int64_t time_ns) {
    struct stat st;
    if (metadata_set_time(fd, NULL, (uint64_t)time_ns) != 0 || fstat(fd, &st) != 0) {
        return UINT64_MAX;
    }
    const uint64_t lost_ns = (uint64_t)time_ns - metadata_time_of(&st.st_mtim);
    return MIN(lost_ns, -lost_ns);
}

/* On one side of an even second, rounding changes a time by a whole unit less 1 ns. */
static void try_times(int fd, struct volume *found) {
    const uint64_t down_ns = time_error(fd, PROBE_NS), up_ns = time_error(fd, PROBE_NS + 2);
    const uint64_t error_ns = MAX(down_ns, up_ns);
    if (error_ns >= VOLUME_COARSEST_NS) {
        found->limits |= VOLUME_NO_TIMES;
    } else {
        found->time_unit_ns = (uint32_t)error_ns + 1;
    }
    if (time_error(fd, EARLY_NS) != 0 || time_error(fd, LATE_NS) != 0) {
        found->limits |= VOLUME_NARROW_TIMES;
    }
}

/* If this fails, a restore sets the directory's time again. */
static void reset_time(int directory, const struct stat *before) {
    (void)metadata_set_time(directory, ".", metadata_time_of(&before->st_mtim));
}

struct volume volume_probe(int directory, const struct volume *above) {
    const struct volume guess = volume_guess(directory, above);
    struct volume_trial trial = {.directory = directory, .found = guess};
    struct stat before;
    if (guess.basis != VOLUME_GUESSED || fstat(directory, &before) != 0) {
        return guess;
    }
    temp_name(trial.name);
    trial.fd = create_file(&trial, trial.name);
    if (trial.fd < 0) {
        return guess;
    }

    trial.found.basis = VOLUME_PROBED;
    if (guess.limits != WINDOWS_LIMITS) {
        trial.found.limits &= HIDDEN_LIMITS;
    }
    try_times(trial.fd, &trial.found);
    try_metadata(&trial);
    sys_close(trial.fd);
    try_links(&trial);
    try_names(&trial);
    trial.is_spoiled |= unlinkat(directory, trial.name, 0) != 0; /* Another run with --delete may have been here. */
    reset_time(directory, &before);
    return trial.is_spoiled ? guess : trial.found;
}

uint32_t volume_probe_time_unit(int directory) {
    struct volume found = {0};
    struct temp_file file;
    struct stat before;
    if (fstat(directory, &before) != 0) {
        return 0;
    }
    if (temp_file_open(&file, directory, S_IRUSR | S_IWUSR) == 0) {
        try_times(file.fd, &found);
    }
    const bool has_touched_directory = file.is_named;
    temp_file_close(&file);
    if (has_touched_directory) {
        reset_time(directory, &before);
    }
    return found.time_unit_ns;
}
