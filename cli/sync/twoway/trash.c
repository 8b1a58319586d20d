/* The trash has a directory for each second in which files were replaced or deleted, with their paths below it. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/tree/copy/trash.h"
#include "cli/sync/twoway/internal.h"
#include "crypto/minmax.h"
#include "node/system/system.h"

#define KEEP_MS ((uint64_t)7 * 24 * 3600000)
#define ATTEMPTS_MAX 1000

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

bool trash_take(const struct two_way *sync, int directory, const char *name, const char *path) {
    char time[TRASH_TIME_SIZE], suffix[TRASH_TIME_SIZE] = "", target[2 * PATH_MAX];
    tree_trash_name_time(sys_wall_ms(), time);
    for (unsigned attempt = 2; attempt < ATTEMPTS_MAX; attempt++) {
        (void)snprintf(target, sizeof(target), HOME_TRASH "/%s%s/%s", time, suffix, path);
        if (move_below(sync->home, target, directory, name)) {
            return true;
        }
        if (space_is_error(errno)) {
            return unlinkat(directory, name, 0) == 0;
        }
        if (errno != EEXIST && errno != ENOTDIR && errno != ELOOP) {
            return false;
        }
        (void)snprintf(suffix, sizeof(suffix), "-%u", attempt);
    }
    return false;
}

/* ---- the oldest files -------------------------------------------------------------------------------------------- */

/* Visits the directories that are older than `time`, and further ones until it has found `wanted_bytes`. */
static uint64_t visit_oldest(const struct two_way *sync, const char *time, uint64_t wanted_bytes, bool removes) {
    struct tree_entries names = {0};
    uint64_t bytes = 0;
    const int trash = safe_open(sync->home, HOME_TRASH, O_RDONLY | O_DIRECTORY);
    (void)scan_names(trash, &names);
    for (size_t i = 0; i < names.count; i++) {
        const char *name = names.all[i]->path;
        if (scan_is_real_name(name) && (strcmp(name, time) < 0 || bytes < wanted_bytes)) {
            bytes += tree_trash_visit(trash, name, removes);
        }
    }
    entries_release(&names);
    sys_close(trash);
    return bytes;
}

void trash_expire(const struct two_way *sync) {
    char oldest[TRASH_TIME_SIZE];
    tree_trash_name_time(saturating_sub(sys_wall_ms(), KEEP_MS), oldest);
    (void)visit_oldest(sync, oldest, 0, true);
}

uint64_t trash_measure(const struct two_way *sync, uint64_t bytes) {
    return visit_oldest(sync, "", bytes, false);
}

/* The trash can have thousands of directories, so a download lists them only if it lacks space. */
uint64_t trash_shrink(const struct two_way *sync, uint64_t bytes) {
    return bytes > 0 ? visit_oldest(sync, "", bytes, true) : 0;
}

/* ---- many versions of one path ----------------------------------------------------------------------------------- */

/* Also removes the directories that it leaves empty. */
static void remove_version(int trash, const struct tree_entry *entry) {
    for (bool is_removed = true; is_removed && entry->parent; entry = entry->parent) {
        const char *name;
        const int parent = safe_open_parent(trash, entry->path, &name);
        is_removed = parent >= 0 && unlinkat(parent, name, entry->is_directory ? AT_REMOVEDIR : 0) == 0;
        sys_close(parent);
    }
}

void trash_thin(const struct two_way *sync, uint64_t allowed_bytes) {
    struct tree_entries listing = {0};
    struct tree_scope scope;
    const int trash = safe_open(sync->home, HOME_TRASH, O_RDONLY | O_DIRECTORY);
    if (trash < 0) {
        return;
    }
    scope_init(&scope, NULL, 0);
    struct filter all = {0};
    const struct scan_params params = read_scan_params(trash, &all, -1);
    scan_tree(&params, &scope, &listing);
    surplus_select(&listing, allowed_bytes);
    for (size_t i = 0; i < listing.count; i++) {
        if (listing.all[i]->plan.taken) {
            remove_version(trash, listing.all[i]);
        }
    }
    entries_release(&listing);
    scope_release(&scope);
    sys_close(trash);
}
