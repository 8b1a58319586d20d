/* Follows the moves that cross the border of the ignored paths. The base has the last path of each local directory
 * under its inode, and the ignored local paths without their content. If a move could uncover one of those, it also
 * has a row of BASE_IGNORED_ENTRY, which outlasts it:
 *
 *   path | 0 | identity of the first entry at that path (8 bytes) */
#include <stdlib.h>
#include <string.h>

#include "cli/sync/twoway/internal.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/clutter.h"
#include "node/base/codec.h"
#include "node/base/time_units.h"

#define MARKED_PATHS_MAX 65536
#define VANISHED_MAX 16384 /* rows of BASE_IGNORED_ENTRY, beyond those of existing paths */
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

static uint64_t identity_of(const struct two_way *sync, const struct tree_entry *entry) {
    return S_ISLNK(entry->metadata.mode) ? 0 : read_identity(sync, entry->path);
}

static void note_ignored(struct two_way *sync, const struct tree_entry *entry) {
    const uint64_t key = base_path_key(entry->path);
    const size_t size = strlen(entry->path) + 1;
    char elsewhere[sizeof(ELSEWHERE) + PATH_MAX];
    uint8_t value[PATH_MAX + sizeof(uint64_t)];
    CHECK(size <= PATH_MAX);
    put_path(&sync->base, BASE_IGNORED_PATH, key, entry->path);
    (void)snprintf(elsewhere, sizeof(elsewhere), ELSEWHERE "%s", sys_base_name(entry->path));
    if (!base_has(&sync->base, BASE_IGNORED_ENTRY, key) && !has_rule(sync, elsewhere, entry->is_directory)) {
        memcpy(value, entry->path, size);
        put_u64(value + size, identity_of(sync, entry));
        base_put(&sync->base, BASE_IGNORED_ENTRY, key, value, size + sizeof(uint64_t));
    }
    base_keep(&sync->base, BASE_IGNORED_ENTRY, key);
}

/* The background may be using the base. Beyond the limit, the root stands for all further paths. */
void places_note_mark(struct two_way *sync, const char *path) {
    struct tree_entries *marked = &sync->ignore.marked;
    struct stat st;
    if (marked->count <= MARKED_PATHS_MAX && matters(sync, path) && read_status(sync, path, &st)) {
        entries_add(marked, marked->count < MARKED_PATHS_MAX ? path : "", S_ISDIR(st.st_mode))->metadata.mode =
            st.st_mode;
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

void places_note_results(struct two_way_pass *pass) {
    EACH_ITEM(item, pass) {
        const struct tree_entry *file = item->step == STEP_FETCH ? item->entry[SIDE_STORED] : item->entry[SIDE_LOCAL];
        if (item->state == ITEM_APPLIED && file && !file->is_directory && !step_deletes(item->step)) {
            item->identity = identity_of(pass->sync, file);
        }
    }
}

static bool misses_local_file(const struct two_way_pass *pass) {
    EACH_ITEM(item, pass) {
        const bool is_undecided = item->step == STEP_REMOVE || item->step == STEP_HOLD || item->step == STEP_WAIT;
        if (item->state == ITEM_OPEN && !item->entry[SIDE_LOCAL] && is_undecided) {
            return true;
        }
    }
    return false;
}

void places_settle(struct two_way_pass *pass) {
    struct sync_base *base = &pass->sync->base;
    if (pass->up.is_partial || misses_local_file(pass)) {
        return;
    }
    base_sweep(base, BASE_IGNORED_PATH);
    base_sweep(base, BASE_DIRECTORY_PATH);
    if (base_count(base, BASE_IGNORED_ENTRY) > base_count(base, BASE_IGNORED_PATH) + VANISHED_MAX) {
        base_sweep(base, BASE_IGNORED_ENTRY);
    }
    if (base_count(base, BASE_IGNORED_PATH) > 0) {
        base_put(base, BASE_ALL_PRESENT, 0, &pass->began_ms, sizeof(pass->began_ms));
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

/* A pass may have given a file its conflict name after a new rule had covered it. */
static bool had_rule_before_conflict(struct two_way_pass *pass, const struct tree_entry *entry) {
    char original[PATH_MAX];
    if (entry->is_directory || !conflict_is_name(sys_base_name(entry->path)) || !has_no_row(pass->sync, entry)) {
        return false;
    }
    conflict_strip_tag(entry->path, original);
    return !private_is_shared(pass, (struct row_path){entry->path, false}) && has_rule(pass->sync, original, false);
}

struct namesake_search {
    struct two_way *sync;
    struct key_set new_names, moved_names;
};

/* A move through another disk may keep nothing but the name, and a new entry may have taken the old path. */
static void note_if_moved(void *ctx, uint64_t key, const uint8_t *value, size_t size) {
    struct namesake_search *search = ctx;
    struct two_way *sync = search->sync;
    const char *path = (const char *)value;
    const size_t path_size = strnlen(path, size) + 1;
    (void)key;
    if (path_size > size || path_size > PATH_MAX) {
        return;
    }
    const uint64_t identity = size == path_size + sizeof(uint64_t) ? get_u64(value + path_size) : 0;
    for (int is_directory = false; is_directory <= true; is_directory++) {
        const uint64_t name = key_of_name(path, is_directory);
        if (!key_set_has(&search->new_names, name) || !has_rule(sync, path, is_directory)) {
            continue;
        }
        if (read_is_missing(sync, path) || (identity != 0 && identity != read_identity(sync, path))) {
            key_set_add(&search->moved_names, name);
        }
    }
}

/* Finds the names that have left an ignored path at any time, and that a new entry has. */
static struct key_set find_moved_names(struct two_way *sync, const struct tree_entries *local) {
    struct namesake_search search = {.sync = sync};
    for (size_t i = 1; i < local->count; i++) {
        if (has_no_row(sync, local->all[i]) && plan_selects(&sync->params.options->filter, local->all[i])) {
            key_set_add(&search.new_names, key_of_name(local->all[i]->path, local->all[i]->is_directory));
        }
    }
    if (search.new_names.count > 0) {
        base_each(&sync->base, BASE_IGNORED_PATH, note_if_moved, &search);
        base_each(&sync->base, BASE_IGNORED_ENTRY, note_if_moved, &search);
    }
    key_set_clear(&search.new_names);
    return search.moved_names;
}

void places_find_uncovered(struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    const struct tree_entries *local = &pass->up.source;
    struct tree_entries *marked = &sync->ignore.marked;
    for (size_t i = 0; i < marked->count; i++) {
        note_ignored(sync, marked->all[i]);
    }
    entries_release(marked);
    if (sync->ignore.rules.count == 0) {
        return;
    }
    struct key_set moved_names = find_moved_names(sync, local);
    for (size_t i = 1; i < local->count; i++) {
        struct tree_entry *entry = local->all[i];
        const bool has_moved =
            key_set_has(&moved_names, key_of_name(entry->path, entry->is_directory)) && has_no_row(sync, entry);
        if (entry->parent->hints.is_kept) {
            entry->hints.is_kept = true;
        } else if (has_moved || had_rule_before_rename(sync, entry) || had_rule_before_conflict(pass, entry)) {
            entry->hints.is_kept = plan_selects(&pass->up_options.filter, entry) && private_has_content(sync, entry);
        }
    }
    key_set_clear(&moved_names);
}

/* ---- into the ignored paths -------------------------------------------------------------------------------------- */

/* A search of the ignored paths for the shared files that are missing. */
struct hidden_search {
    struct two_way_pass *pass;
    uint64_t recent_ms;             /* A file with an earlier ctime has existed beside those files. */
    struct key_set sizes, contents; /* of those files */
    struct key_set signs, found;    /* their identities and names; those that an ignored file has */
    char example[PATH_MAX];
};

/* No other path keeps its content, and no watcher has seen its deletion. */
static bool may_be_hidden(const struct two_way_pass *pass, const struct merge_item *item, struct agreed_row *out) {
    const char *path = item_entry(item)->path;
    if (item->state != ITEM_OPEN || item->step != STEP_REMOVE || item->is_moved) {
        return false;
    }
    const bool was_unlinked = pass->hooks.was_unlinked && pass->hooks.was_unlinked(pass->hooks.ctx, path);
    return !was_unlinked && rows_get(&pass->sync->base, item->key, path, out) && out->size > 0;
}

/* Without an identity, a copy that has kept its time cannot be told from the file itself. */
static uint64_t sign_of_row(const struct agreed_row *row) {
    return row->identity != 0 ? row->identity : stamp_of_traits(row->size, row->time_ns[SIDE_LOCAL]);
}

static bool is_copy(struct hidden_search *search, const struct tree_entry *file) {
    struct digest digest;
    if (!key_set_has(&search->sizes, file->size) || !scan_digest(search->pass->sync->root, file, &digest)) {
        return false;
    }
    return key_set_has(&search->contents, census_content_key(&digest));
}

/* Most programs save an edit as a new file, so only its name remains. */
static bool may_be_saved_anew(struct hidden_search *search, const struct tree_entry *file) {
    if (file->ctime_ns / NS_PER_MS < search->recent_ms || clutter_is_path(file->path)) {
        return false;
    }
    return key_set_has(&search->signs, key_of_name(file->path, false)) && !is_copy(search, file);
}

static void note_sign(struct hidden_search *search, const struct tree_entry *file, uint64_t sign) {
    if (key_set_has(&search->signs, sign) && !plan_selects(&search->pass->up_options.filter, file)) {
        key_set_add(&search->found, sign);
        (void)snprintf(search->example, sizeof(search->example), "%s", file->path);
    }
}

/* The listing keeps no file. */
static bool examine_and_omit(void *ctx, struct tree_entry *file) {
    struct hidden_search *search = ctx;
    note_sign(search, file, identity_of(search->pass->sync, file));
    note_sign(search, file, stamp_of_traits(file->size, file->metadata.mtime_ns));
    if (may_be_saved_anew(search, file)) {
        note_sign(search, file, key_of_name(file->path, false));
    }
    return true;
}

static void collect_path(void *paths, uint64_t key, const uint8_t *value, size_t size) {
    (void)key;
    if (size > 0 && size <= PATH_MAX && value[size - 1] == '\0') {
        (void)entries_add(paths, (const char *)value, false);
    }
}

static void search_ignored_paths(struct hidden_search *search) {
    struct two_way_pass *pass = search->pass;
    struct two_way *sync = pass->sync;
    struct filter own_names = {.rules = pass->up_options.filter.rules, .count = TWO_WAY_OWN_NAMES};
    struct tree_entries ignored = {0}, directories = {0};
    struct tree_scope scope;
    uint64_t present_ms = 0;
    (void)base_get(&sync->base, BASE_ALL_PRESENT, 0, &present_ms, sizeof(present_ms));
    search->recent_ms = saturating_sub(present_ms, TICK_MS + sync->volume.time_unit_ns / NS_PER_MS);

    base_each(&sync->base, BASE_IGNORED_PATH, collect_path, &ignored);
    struct tree_path *paths = calloc(ignored.count + 1, sizeof(*paths));
    CHECK(paths);
    for (size_t i = 0; i < ignored.count; i++) {
        paths[i].path = ignored.all[i]->path;
    }
    scope_init(&scope, paths, ignored.count);
    struct scan_params params = read_scan_params(sync->root, &own_names, pass->up.interrupt_fd);
    params.omits = examine_and_omit;
    params.ctx = search;
    scan_tree(&params, &scope, &directories);
    scope_release(&scope);
    free(paths);
    entries_release(&ignored);
    entries_release(&directories);
}

static void hold_found(struct hidden_search *search) {
    struct two_way_pass *pass = search->pass;
    struct agreed_row row;
    EACH_ITEM(item, pass) {
        if (!may_be_hidden(pass, item, &row)) {
            continue;
        }
        const uint64_t name = key_of_name(item_entry(item)->path, false);
        if (key_set_has(&search->found, sign_of_row(&row)) || key_set_has(&search->found, name)) {
            merge_hold(&pass->merge, item);
        }
    }
    cli_warning("%s/%s seems to have moved to an ignored path, which the other machines would take for a deletion",
                pass->up.from, search->example);
}

void places_hold_hidden(struct two_way_pass *pass) {
    struct hidden_search search = {.pass = pass};
    struct agreed_row row;
    if (pass->merge.options.allows_empty || base_count(&pass->sync->base, BASE_IGNORED_PATH) == 0) {
        return;
    }
    EACH_ITEM(item, pass) {
        if (may_be_hidden(pass, item, &row)) {
            key_set_add(&search.signs, sign_of_row(&row));
            key_set_add(&search.signs, key_of_name(item_entry(item)->path, false));
            key_set_add(&search.sizes, row.size);
            key_set_add(&search.contents, census_content_key(&row.digest));
        }
    }
    if (search.signs.count > 0) {
        search_ignored_paths(&search);
    }
    if (search.found.count > 0) {
        hold_found(&search);
    }
    key_set_clear(&search.sizes);
    key_set_clear(&search.contents);
    key_set_clear(&search.signs);
    key_set_clear(&search.found);
}
