/* Follows the moves that cross the border of the ignored paths. The base has the last path of each local directory
 * under its inode, and the ignored local paths without their content. If a move could uncover one of those, it is
 * also there under its name and inode, and that row outlasts the path. */
#include <stdlib.h>
#include <string.h>

#include "cli/sync/twoway/internal.h"
#include "crypto/check.h"
#include "node/base/clutter.h"
#include "node/base/time_units.h"

#define MARKED_PATHS_MAX 65536
#define VANISHED_MAX 16384 /* rows of BASE_IGNORED_INODE, beyond those of existing paths */
#define ELSEWHERE "\x01/"  /* a directory that no rule names */
#define TICK_MS 20         /* by which a ctime may lag behind the clock */

/* ---- the rows ---------------------------------------------------------------------------------------------------- */

static void put_path(struct sync_base *base, enum base_kind kind, uint64_t key, const char *path) {
    base_put(base, kind, key, path, strlen(path) + 1);
    base_keep(base, kind, key);
}

static bool matters(const struct two_way *sync, const char *path) {
    const bool is_own = strstr(path, TWO_WAY_HOME) || strstr(path, PARTIAL_START);
    return !is_own && !clutter_is_path(path) && !ignore_set_is_junk(&sync->ignore.rules, path);
}

/* A rule covers the path itself. A user who takes a file out of an ignored directory means to share it. */
static bool has_rule(struct two_way *sync, const char *path, bool is_directory) {
    char parent[2 * PATH_MAX];
    const char *slash = strrchr(path, '/');
    (void)snprintf(parent, sizeof(parent), "%.*s", slash ? (int)(slash - path) : 0, path);
    return filter_descends(&sync->ignore.rules.head, parent) &&
           filter_judge(&sync->ignore.rules.head, path, is_directory) != FILTER_TAKEN;
}

static uint64_t key_of_name(const char *path, bool is_directory) {
    return rows_key((struct row_path){sys_base_name(path), is_directory});
}

static uint64_t key_of_inode(const struct tree_entry *entry) {
    return key_of_name(entry->path, entry->is_directory) ^ entry->inode;
}

static void note_ignored(struct two_way *sync, const struct tree_entry *entry) {
    char elsewhere[sizeof(ELSEWHERE) + PATH_MAX];
    (void)snprintf(elsewhere, sizeof(elsewhere), ELSEWHERE "%s", sys_base_name(entry->path));
    put_path(&sync->base, BASE_IGNORED_PATH, base_path_key(entry->path), entry->path);
    if (!has_rule(sync, elsewhere, entry->is_directory)) {
        put_path(&sync->base, BASE_IGNORED_INODE, key_of_inode(entry), entry->path);
    }
}

/* The background may be using the base. Beyond the limit, the root stands for all further paths. */
void places_note_mark(struct two_way *sync, const char *path) {
    struct tree_entries *marked = &sync->ignore.marked;
    struct stat st;
    if (marked->count <= MARKED_PATHS_MAX && matters(sync, path) && read_status(sync, path, &st)) {
        (void)entries_add(marked, marked->count < MARKED_PATHS_MAX ? path : "", false);
    }
}

void places_note_listing(struct two_way_pass *pass) {
    EACH_ITEM(item, pass) {
        const struct tree_entry *local = item->entry[SIDE_LOCAL];
        if (local && item->is_ignored && matters(pass->sync, local->path)) {
            note_ignored(pass->sync, local);
        }
        if (local && local->is_directory && local->state == ENTRY_PRESENT &&
            !scope_is_partial(&pass->scope, local->path)) {
            put_path(&pass->sync->base, BASE_DIRECTORY_PATH, local->inode, local->path);
        }
    }
}

void places_settle(struct two_way_pass *pass) {
    struct sync_base *base = &pass->sync->base;
    base_sweep(base, BASE_IGNORED_PATH);
    base_sweep(base, BASE_DIRECTORY_PATH);
    if (base_count(base, BASE_IGNORED_INODE) > base_count(base, BASE_IGNORED_PATH) + VANISHED_MAX) {
        base_sweep(base, BASE_IGNORED_INODE);
    }
    if (base_count(base, BASE_IGNORED_PATH) > 0) {
        base_put(base, BASE_ALL_PRESENT, 0, &pass->began_ms, sizeof(pass->began_ms));
    }
}

static void collect_path(void *paths, uint64_t key, const uint8_t *value, size_t size) {
    (void)key;
    if (size > 0 && size <= PATH_MAX && value[size - 1] == '\0') {
        (void)entries_add(paths, (const char *)value, false);
    }
}

/* ---- out of the ignored paths ------------------------------------------------------------------------------------ */

static bool had_rule_before_rename(struct two_way *sync, const struct tree_entry *entry) {
    char path[2 * PATH_MAX];
    for (const struct tree_entry *above = entry->parent; above->parent; above = above->parent) {
        const char *old = base_text(&sync->base, BASE_DIRECTORY_PATH, above->inode);
        if (!old || strcmp(old, above->path) == 0) {
            continue;
        }
        (void)snprintf(path, sizeof(path), "%s%s", old, entry->path + strlen(above->path));
        if (has_rule(sync, path, entry->is_directory)) {
            return true;
        }
    }
    return false;
}

static bool has_no_row(const struct two_way *sync, const struct tree_entry *entry) {
    return !base_has(&sync->base, BASE_AGREED, rows_key((struct row_path){entry->path, entry->is_directory})) &&
           !base_has(&sync->base, BASE_IGNORED_PATH, base_path_key(entry->path));
}

/* It may have been outside the directory for any number of passes. */
static bool has_returned(struct two_way *sync, const struct tree_entry *entry) {
    if (base_count(&sync->base, BASE_IGNORED_INODE) == 0) {
        return false;
    }
    const char *old = base_text(&sync->base, BASE_IGNORED_INODE, key_of_inode(entry));
    return old && has_no_row(sync, entry) && has_rule(sync, old, entry->is_directory);
}

/* Finds the names that have left an ignored path, and that a new entry has. */
static void find_moved_names(struct two_way *sync, const struct tree_entries *local, struct key_set *out) {
    struct tree_entries ignored = {0};
    struct key_set new_names = {0};
    for (size_t i = 1; i < local->count; i++) {
        if (has_no_row(sync, local->all[i]) && plan_selects(&sync->params.options->filter, local->all[i])) {
            key_set_add(&new_names, key_of_name(local->all[i]->path, local->all[i]->is_directory));
        }
    }
    if (new_names.count > 0) {
        base_each(&sync->base, BASE_IGNORED_PATH, collect_path, &ignored);
    }
    for (size_t i = 0; i < ignored.count; i++) {
        const char *path = ignored.all[i]->path;
        for (int is_directory = false; is_directory <= true; is_directory++) {
            const uint64_t name = key_of_name(path, is_directory);
            if (key_set_has(&new_names, name) && has_rule(sync, path, is_directory) && read_is_missing(sync, path)) {
                key_set_add(out, name);
            }
        }
    }
    key_set_clear(&new_names);
    entries_release(&ignored);
}

void places_find_uncovered(struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    const struct tree_entries *local = &pass->up.source;
    struct tree_entries *marked = &sync->ignore.marked;
    struct key_set moved_names = {0};
    for (size_t i = 0; i < marked->count; i++) {
        put_path(&sync->base, BASE_IGNORED_PATH, base_path_key(marked->all[i]->path), marked->all[i]->path);
    }
    entries_release(marked);
    if (sync->ignore.rules.count == 0) {
        return;
    }
    find_moved_names(sync, local, &moved_names);
    for (size_t i = 1; i < local->count; i++) {
        struct tree_entry *entry = local->all[i];
        const bool has_moved =
            key_set_has(&moved_names, key_of_name(entry->path, entry->is_directory)) && has_no_row(sync, entry);
        if (entry->parent->hints.is_kept) {
            entry->hints.is_kept = true;
        } else if (has_moved || has_returned(sync, entry) || had_rule_before_rename(sync, entry)) {
            entry->hints.is_kept = plan_selects(&pass->up_options.filter, entry) && private_has_content(sync, entry);
        }
    }
    key_set_clear(&moved_names);
}

/* ---- into the ignored paths -------------------------------------------------------------------------------------- */

/* No other path keeps its content, and no watcher has seen its deletion. */
static bool may_be_hidden(const struct two_way_pass *pass, const struct merge_item *item, struct agreed_row *out) {
    const char *path = item_entry(item)->path;
    if (item->state != ITEM_OPEN || item->step != STEP_REMOVE || item->is_moved) {
        return false;
    }
    const bool was_unlinked = pass->hooks.was_unlinked && pass->hooks.was_unlinked(pass->hooks.ctx, path);
    return !was_unlinked && rows_get(&pass->sync->base, item->key, path, out) && out->size > 0;
}

static bool has_other_traits(void *traits, struct tree_entry *file) {
    return !key_set_has(traits, stamp_of_traits(file->size, file->metadata.mtime_ns));
}

static void list_ignored_files(struct two_way_pass *pass, struct key_set *traits, struct tree_entries *out) {
    struct filter own_names = {.rules = pass->up_options.filter.rules, .count = TWO_WAY_OWN_NAMES};
    struct tree_entries ignored = {0};
    struct tree_scope scope;
    base_each(&pass->sync->base, BASE_IGNORED_PATH, collect_path, &ignored);
    struct tree_path *paths = calloc(ignored.count + 1, sizeof(*paths));
    CHECK(paths);
    for (size_t i = 0; i < ignored.count; i++) {
        paths[i].path = ignored.all[i]->path;
    }
    scope_init(&scope, paths, ignored.count);
    struct scan_params params = read_scan_params(pass->sync->root, &own_names, pass->up.interrupt_fd);
    params.omits = has_other_traits;
    params.ctx = traits;
    scan_tree(&params, &scope, out);
    scope_release(&scope);
    free(paths);
    entries_release(&ignored);
}

/* A file that has moved has a new ctime, or has kept its stamp in a moved directory. Any other is an older copy. */
static bool is_hidden_file(void *ctx, const struct tree_entry *file, const struct merge_item *item) {
    struct two_way_pass *pass = ctx;
    const struct two_way *sync = pass->sync;
    struct agreed_row row;
    uint64_t present_ms = 0;
    if (!may_be_hidden(pass, item, &row) || plan_selects(&pass->up_options.filter, file)) {
        return false;
    }
    (void)base_get(&sync->base, BASE_ALL_PRESENT, 0, &present_ms, sizeof(present_ms));
    const bool is_old = sync->volume.basis == VOLUME_NATIVE && file->ctime_ns / NS_PER_MS + TICK_MS < present_ms;
    if (is_old && row.stamp[SIDE_LOCAL] != 0 && row.stamp[SIDE_LOCAL] != stamp_of_entry(&sync->volume, file)) {
        return false;
    }
    const bool has_name = strcmp(sys_base_name(file->path), sys_base_name(item_entry(item)->path)) == 0;
    return has_name || read_has_digest(sync, file, &row.digest);
}

void places_hold_hidden(struct two_way_pass *pass) {
    struct tree_entries files = {0};
    struct key_set traits = {0};
    struct agreed_row row;
    if (pass->merge.options.allows_empty || base_count(&pass->sync->base, BASE_IGNORED_PATH) == 0) {
        return;
    }
    EACH_ITEM(item, pass) {
        if (may_be_hidden(pass, item, &row)) {
            key_set_add(&traits, stamp_of_traits(row.size, row.time_ns[SIDE_LOCAL]));
        }
    }
    if (traits.count > 0) {
        list_ignored_files(pass, &traits, &files);
    }
    const struct tree_entry *example = moves_hold_hidden(&pass->merge, &files, is_hidden_file, pass);
    if (example) {
        cli_warning("%s/%s has moved to an ignored path, which the other machines would take for a deletion",
                    pass->up.from, example->path);
    }
    key_set_clear(&traits);
    entries_release(&files);
}
