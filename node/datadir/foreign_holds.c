/* A store cannot tell a file that it may not open from a corrupt one, so the start looks for those first. */
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "node/datadir/foreign_holds_internal.h"
#include "node/runtime/parts.h"
#include "node/system/file_lock.h"
#include "node/system/system.h"

#define WAIT_MS 10000
#define DEPTH_MAX 2 /* A store may have files in subdirectories. */

/* Each test of a held file takes a second, because an open is retried so long. */
static bool await_path(const char *path, int depth, uint64_t end_ms, char ret_held[PATH_MAX]) {
    DIR *list = depth < DEPTH_MAX ? opendir(path) : NULL;
    while (!list && sys_is_held_by_other(AT_FDCWD, path)) {
        if (sys_monotonic_ms() >= end_ms) {
            (void)snprintf(ret_held, PATH_MAX, "%s", path);
            return false;
        }
    }
    if (!list) {
        return true;
    }
    bool is_free = true;
    for (const struct dirent *entry; is_free && (entry = readdir(list));) {
        char below[PATH_MAX];
        if (entry->d_name[0] != '.' && snprintf(below, sizeof(below), "%s/%s", path, entry->d_name) < PATH_MAX) {
            is_free = await_path(below, depth + 1, end_ms, ret_held);
        }
    }
    (void)closedir(list);
    return is_free;
}

bool foreign_holds_await(const char *dir, char ret_held[PATH_MAX]) {
    if (!SYS_HOLDS_OPEN_FILES) {
        return true;
    }
    const uint64_t end_ms = sys_monotonic_ms() + WAIT_MS;
    for (int env = 0; env < DISK_ENVS; env++) {
        char path[PATH_MAX];
        (void)snprintf(path, sizeof(path), "%s/%s", dir, parts_env_name((enum disk_env)env));
        if (!await_path(path, 0, end_ms, ret_held)) {
            return false;
        }
    }
    return true;
}
