/* Names the file of a base, and removes those of temporary directories and of old targets. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/term/state_home.h"
#include "cli/sync/base_file.h"
#include "cli/tree/list/scan.h"
#include "cli/tree/plan/past.h"
#include "node/base/time_units.h"
#include "node/system/kernel.h"
#include "node/system/paths.h"
#include "node/system/system.h"

#define RECENT_MS                                                                                      \
    (8 * 86400 * MS_PER_SECOND) /* A directory that is missing after a longer pause may be on a shelf. \
                                 */
#define OTHER_TARGETS_MAX 7     /* of one source, so that daily folders leave the base of a weekly one */
#define ROTATING_TARGETS_MAX 64 /* besides those; a month of daily ones then needs no further comparison */
#define BIRTH_KEY 1             /* of BASE_DEVICE */
#define SOURCE_KEY 1            /* of BASE_DIRECTORY */

/* Adds the components from last to first. The result is the same before and after the directory is created. */
static void add_directory(struct digest_state *key, const char *directory) {
    char given[PATH_MAX], real[PATH_MAX];
    (void)snprintf(given, sizeof(given), "%s", directory);
    for (char *path = given;; path = dirname(path)) {
        if (realpath(path, real)) {
            path = memcpy(given, real, strlen(real) + 1);
        }
        if (strcmp(path, "/") == 0 || strcmp(path, ".") == 0) {
            return;
        }
        if (path[0] != '\0' && path[sys_path_root_size(path)] == '\0') { /* a drive or a share */
            digest_add(key, path, strlen(path) + 1);
            return;
        }
        const char *name = basename(path);
        digest_add(key, name, strlen(name) + 1);
    }
}

/* A source that is a symbolic link stays the same source when it points to another directory. */
static void add_source_directory(struct digest_state *key, const char *directory) {
    char path[PATH_MAX];
    struct stat st;
    (void)snprintf(path, sizeof(path), "%s", directory);
    const char *name = basename(path); /* This also removes final slashes. */
    if (lstat(path, &st) != 0 || !S_ISLNK(st.st_mode)) {
        add_directory(key, directory);
        return;
    }
    digest_add(key, name, strlen(name) + 1);
    add_directory(key, dirname(path));
}

/* The source's login or data directory is no part of the name, because a rescue or a restore often changes it. */
static void format_file_name(const struct tree *source, const struct tree *target, char out[HEX_SIZE(DIGEST_SIZE)]) {
    struct digest_state key;
    struct digest digest;
    digest_begin(&key);
    if (source->swarm) {
        digest_add(&key, source->root, strlen(source->root) + 1);
    } else {
        add_source_directory(&key, source->root);
    }
    if (target->swarm) {
        const char *login = target->swarm->swarm ? target->swarm->swarm : "";
        digest_add(&key, target->root, strlen(target->root) + 1);
        digest_add(&key, login, strlen(login));
    } else {
        add_directory(&key, target->root);
    }
    digest_end(&key, &digest);
    hex_encode(digest.bytes, sizeof(digest.bytes), out);
}

void base_path_find(const struct tree *source, const struct tree *target, char out[PATH_MAX]) {
    char name[HEX_SIZE(DIGEST_SIZE)];
    format_file_name(source, target, name);
    state_home_find("mirrors", name, BASE_SUFFIX, out);
}

/* Disks that take turns at one mount point often get the same device number. */
struct disk_identity {
    uint64_t device, birth_ns; /* of its top directory, or 0 */
};

static struct disk_identity identify_disk(const char *directory, uint64_t device) {
    struct disk_identity disk = {.device = device};
    char copy[PATH_MAX];
    struct sys_birth birth;
    struct stat st;
    size_t size = SIZE_MAX;
    (void)snprintf(copy, sizeof(copy), "%s", directory);
    for (char *at = copy; strlen(at) < size && stat(at, &st) == 0 && st.st_dev == device; at = dirname(at)) {
        disk.birth_ns = sys_read_birth(AT_FDCWD, at, &birth) ? metadata_time_of(&birth.time) : 0;
        size = strlen(at);
    }
    return disk;
}

/* A directory on an unmounted disk is missing too, but the nearest one above it is then on another file system. */
static bool is_deleted(const char *directory, uint64_t device) {
    char copy[PATH_MAX];
    struct stat st = {0};
    bool exists = true;
    (void)snprintf(copy, sizeof(copy), "%s", directory);
    for (char *at = copy; stat(at, &st) != 0 && errno == ENOENT && strlen(at) > strlen("C:/"); at = dirname(at)) {
        exists = false;
    }
    return !exists && st.st_dev == device;
}

static bool has_hold_or_mirror(const struct sync_base *base) {
    const bool is_of_mirror = base_has(base, BASE_MIRRORED_SWARM, 0) || base_has(base, BASE_COMPARED, true);
    return is_of_mirror || base_count(base, BASE_HELD) + base_count(base, BASE_HOLDS_ALL) > 0;
}

/* The directory may only have been renamed for a while, so the base of a mirror or of a hold stays. */
static bool is_abandoned(const char *file, struct disk_identity disk) {
    struct sync_base base;
    struct disk_identity known = {.birth_ns = disk.birth_ns}; /* Releases up to 0.9.0 have not recorded that. */
    base_file_load(file, &base);
    const char *path = base_text(&base, BASE_DIRECTORY, 0);
    (void)base_get(&base, BASE_DEVICE, 0, &known.device, sizeof(known.device));
    (void)base_get(&base, BASE_DEVICE, BIRTH_KEY, &known.birth_ns, sizeof(known.birth_ns));
    const bool is_here = path && known.device == disk.device && known.birth_ns == disk.birth_ns;
    const bool is_gone = is_here && !has_hold_or_mirror(&base) && is_deleted(path, disk.device);
    base_release(&base);
    return is_gone;
}

static int by_last_use(const void *left, const void *right) {
    const struct tree_entry *a = *(struct tree_entry *const *)left, *b = *(struct tree_entry *const *)right;
    return (a->metadata.mtime_ns < b->metadata.mtime_ns) - (a->metadata.mtime_ns > b->metadata.mtime_ns);
}

/* Lists the paths of the bases beside this file, the most recently used one first. */
static void list_bases(const char *own_file, struct tree_entries *out) {
    char copy[PATH_MAX], file[2 * PATH_MAX];
    struct tree_entries names = {0};
    struct stat st;
    (void)snprintf(copy, sizeof(copy), "%s", own_file);
    const char *folder = dirname(copy);
    const int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    (void)scan_names(fd, &names);
    for (size_t i = 0; i < names.count; i++) {
        (void)snprintf(file, sizeof(file), "%s/%s", folder, names.all[i]->path);
        if (strstr(names.all[i]->path, BASE_SUFFIX) && stat(file, &st) == 0) {
            entries_add(out, file, false)->metadata.mtime_ns = metadata_time_of(&st.st_mtim);
        }
    }
    if (out->count > 0) {
        qsort((void *)out->all, out->count, sizeof(struct tree_entry *), by_last_use);
    }
    entries_release(&names);
    sys_close(fd);
}

static void remove_abandoned(const char *own_file, struct disk_identity disk) {
    struct tree_entries bases = {0};
    list_bases(own_file, &bases);
    for (size_t i = 0; i < bases.count; i++) {
        const bool is_recent = bases.all[i]->metadata.mtime_ns / NS_PER_MS + RECENT_MS > sys_wall_ms();
        if (is_recent && is_abandoned(bases.all[i]->path, disk)) {
            (void)unlink(bases.all[i]->path);
        }
    }
    entries_release(&bases);
}

void base_path_note_directory(const char *file, const char *directory, struct sync_base *base) {
    char path[PATH_MAX];
    struct stat st;
    if (file[0] == '\0' || !realpath(directory, path) || stat(path, &st) != 0) {
        return;
    }
    const struct disk_identity disk = identify_disk(path, st.st_dev);
    if (!base_has(base, BASE_DIRECTORY, 0)) {
        remove_abandoned(file, disk);
    }
    base_put(base, BASE_DIRECTORY, 0, path, strlen(path) + 1);
    base_put(base, BASE_DEVICE, 0, &disk.device, sizeof(disk.device));
    base_put(base, BASE_DEVICE, BIRTH_KEY, &disk.birth_ns, sizeof(disk.birth_ns));
}

/* ---- old targets ---- */

uint64_t base_path_source_key(const struct tree *source) {
    char real[PATH_MAX], path[PATH_MAX];
    struct stat st;
    (void)snprintf(path, sizeof(path), "%s", source->root);
    (void)basename(path); /* This removes final slashes. */
    if (source->swarm || (lstat(path, &st) == 0 && S_ISLNK(st.st_mode)) || !realpath(path, real)) {
        return base_path_key(path);
    }
    return base_path_key(real);
}

/* A run without changes writes nothing, but its base is in use. */
void base_path_note_use(const char *file, uint64_t source_key, struct sync_base *base) {
    const uint64_t now_ms = sys_wall_ms();
    const struct timespec now = {.tv_sec = (time_t)(now_ms / MS_PER_SECOND),
                                 .tv_nsec = (long)(now_ms % MS_PER_SECOND * NS_PER_MS)};
    if (base_count(base, BASE_STAMPS) > 0) {
        base_put(base, BASE_DIRECTORY, SOURCE_KEY, &source_key, sizeof(source_key));
        (void)utimensat(AT_FDCWD, file, (const struct timespec[]){now, now}, 0);
    }
}

/* Releases up to 0.9.0 have recorded only the local side. */
static uint64_t source_of(const struct sync_base *base) {
    const char *directory = base_text(base, BASE_DIRECTORY, 0);
    uint64_t key = directory ? base_path_key(directory) : 0;
    (void)base_get(base, BASE_DIRECTORY, SOURCE_KEY, &key, sizeof(key));
    return key;
}

/* The history of a stored source stays. Without it, a rollback of the swarm could delete the target's last copies. */
static void drop_stamps(const char *file, struct sync_base *base) {
    if (base_count(base, BASE_BOOKMARK) + base_count(base, BASE_LAST_SWARM) == 0) {
        (void)unlink(file);
        return;
    }
    base_sweep(base, BASE_STAMPS);
    stamps_note_dropped(base);
    base->is_corrupt = true; /* The file is replaced, and so shrinks. */
    (void)base_file_save(file, base);
}

bool base_path_make_room(const char *file, uint64_t source_key, bool is_dry) {
    struct tree_entries bases = {0};
    size_t targets = 0, rotating = 0;
    if (file[0] != '\0') {
        list_bases(file, &bases);
    }
    for (size_t i = 0; bases.count >= OTHER_TARGETS_MAX && i < bases.count; i++) {
        struct sync_base base;
        base_file_load(bases.all[i]->path, &base);
        const bool is_target = source_of(&base) == source_key && base_count(&base, BASE_STAMPS) > 0;
        const bool rotates = is_target && stamps_show_rotation(&base) && ++rotating <= ROTATING_TARGETS_MAX;
        if (is_target && !rotates && ++targets > OTHER_TARGETS_MAX && !has_hold_or_mirror(&base) && !is_dry) {
            drop_stamps(bases.all[i]->path, &base);
        }
        base_release(&base);
    }
    entries_release(&bases);
    return targets + rotating >= OTHER_TARGETS_MAX;
}
