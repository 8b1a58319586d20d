/* Names the file of a base, and removes those of temporary directories. */
#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/term/state_home.h"
#include "cli/sync/base_file.h"
#include "cli/tree/list/scan.h"
#include "node/base/time_units.h"
#include "node/system/paths.h"
#include "node/system/system.h"

/* A new pair reads no older base, because dated folders leave one each day. */
#define RECENT_MS (8 * 86400 * MS_PER_SECOND)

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

/* The directory may only have been renamed for a while, so the base of a mirror or of a hold stays. */
static bool is_abandoned(const char *file, uint64_t device) {
    struct sync_base base;
    uint64_t known = 0;
    base_file_load(file, &base);
    const char *path = base_text(&base, BASE_DIRECTORY, 0);
    const bool is_here = path && base_get(&base, BASE_DEVICE, 0, &known, sizeof(known)) && known == device;
    const bool is_of_mirror = base_has(&base, BASE_MIRRORED_SWARM, 0) || base_has(&base, BASE_COMPARED, true);
    const bool matters = is_of_mirror || base_count(&base, BASE_HELD) + base_count(&base, BASE_HOLDS_ALL) > 0;
    const bool is_gone = is_here && !matters && is_deleted(path, device);
    base_release(&base);
    return is_gone;
}

static bool is_recent(const char *file) {
    struct stat st;
    return stat(file, &st) == 0 && (uint64_t)st.st_mtime * MS_PER_SECOND + RECENT_MS > sys_wall_ms();
}

static void remove_abandoned(const char *own_file, uint64_t device) {
    char copy[PATH_MAX], file[2 * PATH_MAX];
    struct tree_entries names = {0};
    (void)snprintf(copy, sizeof(copy), "%s", own_file);
    const char *folder = dirname(copy);
    const int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    (void)scan_names(fd, &names);
    for (size_t i = 0; i < names.count; i++) {
        (void)snprintf(file, sizeof(file), "%s/%s", folder, names.all[i]->path);
        if (strstr(names.all[i]->path, BASE_SUFFIX) && is_recent(file) && is_abandoned(file, device)) {
            (void)unlink(file);
        }
    }
    entries_release(&names);
    sys_close(fd);
}

void base_path_note_directory(const char *file, const char *directory, struct sync_base *base) {
    char path[PATH_MAX];
    struct stat st;
    if (file[0] == '\0' || !realpath(directory, path) || stat(path, &st) != 0) {
        return;
    }
    const uint64_t device = st.st_dev;
    if (!base_has(base, BASE_DIRECTORY, 0)) {
        remove_abandoned(file, device);
    }
    base_put(base, BASE_DIRECTORY, 0, path, strlen(path) + 1);
    base_put(base, BASE_DEVICE, 0, &device, sizeof(device));
}
