/* The trash has a directory for each second in which files were replaced or deleted, with their paths below it. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "cli/tree/scan.h"
#include "cli/twoway/internal.h"
#include "crypto/minmax.h"
#include "node/system/system.h"

#define KEEP_MS ((uint64_t)7 * 24 * 3600000)
#define RESERVE_MAX ((uint64_t)1 << 30)
#define RESERVE_SHARE 50 /* of a small disk */
#define TIME_NAME_SIZE 32
#define ATTEMPTS_MAX 1000

/* These names sort by time, and have no colon. */
static void name_of_time(uint64_t time_ms, char out[TIME_NAME_SIZE]) {
    const time_t seconds = (time_t)(time_ms / 1000);
    struct tm parts = {0};
    (void)gmtime_r(&seconds, &parts);
    (void)strftime(out, TIME_NAME_SIZE, "%Y-%m-%dT%H%M%SZ", &parts);
}

/* It follows no link, because the trash may hold some. */
static bool move_below(int directory, char *path, int from_directory, const char *from) {
    char *slash = strchr(path, '/');
    if (!slash) {
        return local_rename_new(from_directory, from, directory, path);
    }
    *slash = '\0';
    const int below =
        sys_make_directory(directory, path, S_IRWXU) ? safe_open(directory, path, O_RDONLY | O_DIRECTORY) : -1;
    const bool is_moved = below >= 0 && move_below(below, slash + 1, from_directory, from);
    sys_close(below);
    return is_moved;
}

bool trash_take(const struct two_way *sync, const char *slot, const char *path) {
    char time[TIME_NAME_SIZE], suffix[TIME_NAME_SIZE] = "", target[2 * PATH_MAX];
    name_of_time(sys_wall_ms(), time);
    for (unsigned attempt = 2; attempt < ATTEMPTS_MAX; attempt++) {
        (void)snprintf(target, sizeof(target), HOME_TRASH "/%s%s/%s", time, suffix, path);
        if (move_below(sync->home, target, sync->swap, slot)) {
            return true;
        }
        if (errno == ENOSPC || errno == EDQUOT) {
            return unlinkat(sync->swap, slot, 0) == 0;
        }
        if (errno != EEXIST && errno != ENOTDIR && errno != ELOOP) {
            return false;
        }
        (void)snprintf(suffix, sizeof(suffix), "-%u", attempt);
    }
    return false;
}

static bool is_real_name(const char *name) {
    return name[0] != '\0' && strcmp(name, ".") != 0 && strcmp(name, "..") != 0;
}

/* What cannot be removed stays for the next attempt. */
static void remove_tree(int parent, const char *name) {
    struct tree_entries names = {0};
    const int directory = safe_open(parent, name, O_RDONLY | O_DIRECTORY);
    (void)scan_names(directory, &names);
    for (size_t i = 0; i < names.count; i++) {
        if (is_real_name(names.all[i]->path)) {
            remove_tree(directory, names.all[i]->path);
        }
    }
    entries_release(&names);
    sys_close(directory);
    (void)unlinkat(parent, name, directory >= 0 ? AT_REMOVEDIR : 0);
}

static bool is_space_low(int directory, uint64_t needed_bytes) {
    struct statvfs fs;
    if (fstatvfs(directory, &fs) != 0 || fs.f_blocks == 0) {
        return false;
    }
    const uint64_t reserve = MIN((uint64_t)fs.f_blocks * fs.f_frsize / RESERVE_SHARE, RESERVE_MAX);
    return (uint64_t)fs.f_bavail * fs.f_frsize < reserve + needed_bytes;
}

void trash_expire(const struct two_way *sync, uint64_t needed_bytes) {
    char oldest[TIME_NAME_SIZE];
    struct tree_entries names = {0};
    const int trash = safe_open(sync->home, HOME_TRASH, O_RDONLY | O_DIRECTORY);
    name_of_time(saturating_sub(sys_wall_ms(), KEEP_MS), oldest);
    (void)scan_names(trash, &names);
    for (size_t i = 0; i < names.count; i++) {
        const char *name = names.all[i]->path;
        if (!is_real_name(name)) {
            continue;
        }
        if (strcmp(name, oldest) >= 0 && !is_space_low(trash, needed_bytes)) {
            break;
        }
        remove_tree(trash, name);
    }
    entries_release(&names);
    sys_close(trash);
}

/* The trash can have thousands of directories, so a download lists them only if it lacks space. */
void trash_make_space(const struct two_way *sync, uint64_t needed_bytes) {
    if (is_space_low(sync->home, needed_bytes)) {
        trash_expire(sync, needed_bytes);
    }
}
