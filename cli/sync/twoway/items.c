/* Pairs the two listings, decides which paths are unknown, and selects the files whose content must be read. */
#include <stdlib.h>
#include <string.h>

#include "cli/tree/plan/file_time.h"
#include "cli/tree/list/remote_index.h"
#include "cli/tree/copy/transfer.h"
#include "cli/sync/twoway/merge_internal.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/minmax.h"
#include "node/base/codec.h"
#include "node/system/libc.h"

/* ---- stamps ------------------------------------------------------------------------------------------------------ */

static uint64_t stamp_of_bytes(const uint8_t *bytes, size_t size) {
    struct digest digest;
    digest_of(bytes, size, &digest);
    return get_u64(digest.bytes) | 1;
}

/* Other file systems may number their inodes anew at each mount. */
uint64_t stamp_of_local(const struct volume *volume, uint64_t inode, uint64_t size, uint64_t mtime_ns,
                        uint64_t ctime_ns) {
    const uint64_t numbers[] = {volume->basis == VOLUME_NATIVE ? inode : 0, size, mtime_ns, ctime_ns};
    uint8_t bytes[sizeof(numbers)];
    for (size_t i = 0; i < COUNT_OF(numbers); i++) {
        put_u64(bytes + i * sizeof(numbers[0]), numbers[i]);
    }
    return stamp_of_bytes(bytes, sizeof(bytes));
}

uint64_t stamp_of_entry(const struct volume *volume, const struct tree_entry *local) {
    return stamp_of_local(volume, local->inode, local->size, local->metadata.mtime_ns, local->ctime_ns);
}

uint64_t stamp_of_traits(uint64_t size, uint64_t time_or_name) {
    return stamp_of_local(&(const struct volume){0}, 0, size, time_or_name, 0);
}

uint64_t stamp_of_stored(struct file_stamp version) {
    return stamp_of_bytes(version.bytes, sizeof(version.bytes));
}

/* ---- unknown paths ----------------------------------------------------------------------------------------------- */

static void close_item(struct merge_item *item, enum item_state state, const char *cause) {
    item->state = state;
    item->cause = cause;
}

static void judge_entry(struct merge_item *item, const struct tree_entry *entry, enum side side) {
    if (!entry || item->state != ITEM_NEW) {
        return;
    }
    if (side == SIDE_LOCAL && entry->is_mount) {
        close_item(item, ITEM_LEFT_OUT, "on another file system: its content is left out");
    } else if (entry->state == ENTRY_VANISHED) {
        close_item(item, ITEM_STALE, NULL);
    } else if (entry->state == ENTRY_UNREADABLE) {
        close_item(item, ITEM_FAILED, entry->error ? NULL : FILE_STAND_IN_TEXT);
        item->error = entry->error;
    } else if (entry->state != ENTRY_PRESENT) {
        close_item(item, entry->state == ENTRY_UNNAMEABLE ? ITEM_FORBIDDEN : ITEM_LEFT_OUT, transfer_state_text(entry));
    }
}

/* A substitute could travel back as a rename, so such a file gets none. */
static const char *why_it_cannot_be_fetched(const struct volume *volume, const struct tree_entry *stored) {
    const char *name = sys_base_name(stored->path);
    if (remote_index_is_odd(stored)) {
        return "no directory can hold this name: rename it with 'shoal mv'";
    }
    if (!volume_allows_name(volume, name) || strlen(name) > NAME_MAX) {
        return "this disk does not allow the name: rename it on another machine, or exclude it";
    }
    return entry_fits(stored, volume) ? NULL : "this disk cannot hold symbolic links: exclude it";
}

static bool hides_content(const struct merge_item *directory) {
    return directory->state != ITEM_NEW && directory->state != ITEM_DONE;
}

static void judge_item(const struct merge *m, struct merge_item *item, struct filter *filter) {
    const struct tree_entry *local = item->entry[SIDE_LOCAL], *stored = item->entry[SIDE_STORED];
    const struct row_path path = item_path(item);
    const bool is_taken = filter_judge(filter, path.path, path.is_directory) == FILTER_TAKEN;
    const bool is_entered = path.is_directory ? filter_descends(filter, path.path) : is_taken;
    item->is_passive = !is_taken;
    if (hides_content(item->parent) || !is_entered) {
        close_item(item, ITEM_LEFT_OUT, NULL);
        item->is_ignored = !hides_content(item->parent);
    }
    judge_entry(item, local, SIDE_LOCAL);
    judge_entry(item, stored, SIDE_STORED);
    if (item->state == ITEM_NEW && stored && (!local || !entry_fits(stored, &m->volume))) {
        const char *cause = why_it_cannot_be_fetched(&m->volume, stored);
        close_item(item, cause ? ITEM_FORBIDDEN : ITEM_NEW, cause);
    }
}

/* The scan cannot tell whether a path that it failed to examine is a directory. */
static bool is_unreadable_as_other_kind(const struct tree_entries *local, struct row_path path) {
    const struct tree_entry *other = entries_find(local, path.path, !path.is_directory);
    return other && (other->state == ENTRY_UNREADABLE || other->state == ENTRY_VANISHED);
}

/* The scan has seen an unchanged file, which has no item, and then a directory that has replaced it. */
static bool replaces_omitted_file(const struct tree_entries *stored, struct row_path path) {
    const struct tree_entry *file = path.is_directory ? entries_find(stored, path.path, false) : NULL;
    return file && file->hints.is_unchanged;
}

/* ---- pairing ----------------------------------------------------------------------------------------------------- */

static bool is_below(const struct merge_item *item, const struct merge_item *directory) {
    const struct tree_entry *above = item_entry(directory);
    const size_t size = strlen(above->path);
    const char *path = item_entry(item)->path;
    if (!directory->parent) {
        return true;
    }
    return above->is_directory && directory->key != 0 && strncmp(path, above->path, size) == 0 && path[size] == '/';
}

static void describe_item(const struct merge *m, struct merge_item *item) {
    struct tree_entry *local = item->entry[SIDE_LOCAL], *stored = item->entry[SIDE_STORED];
    item->mode = item->local_mode = MODE_UNKNOWN;
    if (stored && !stored->is_implied) {
        item->stamp[SIDE_STORED] = stamp_of_stored(stamp_of_version(&stored->version));
    }
    if (local) {
        const bool has_mode = !(m->volume.limits & VOLUME_NO_MODES) && !S_ISLNK(local->metadata.mode);
        item->local_mode = has_mode ? travelling_mode(local->metadata.mode, local->is_directory) : MODE_UNKNOWN;
        item->local_time_ns = local->metadata.mtime_ns;
        item->stamp[SIDE_LOCAL] = stamp_of_entry(&m->volume, local);
    }
}

static void add_item(struct merge *m, struct tree_entry *local, struct tree_entry *stored) {
    CHECK(local || stored);
    struct merge_item *item = &m->items[m->count++];
    *item = (struct merge_item){.entry = {local, stored}, .parent = item - 1};
    while (!is_below(item, item->parent)) {
        item->parent = item->parent->parent;
    }
    item->key = stored && remote_index_is_odd(stored) ? 0 : rows_key(item_path(item));
    describe_item(m, item);
    if (local && stored) {
        local->counterpart = stored;
        stored->counterpart = local;
    }
}

static void pair_listings(struct merge *m, const struct tree_entries *local, const struct tree_entries *stored) {
    m->items = calloc(local->count + stored->count, sizeof(*m->items)); /* Unused pages cost nothing. */
    CHECK(m->items);
    m->items[0] = (struct merge_item){.entry = {local->all[0], stored->all[0]}, .state = ITEM_DONE};
    m->count = 1;
    local->all[0]->counterpart = stored->all[0];
    stored->all[0]->counterpart = local->all[0];
    for (size_t l = 1, s = 1; l < local->count || s < stored->count;) {
        if (l < local->count && entries_compare(local->all[l], local->all[l - 1]) == 0) {
            l++; /* readdir may repeat a name that is replaced meanwhile. Either entry is checked before its step. */
            continue;
        }
        int order = l < local->count ? -1 : 1;
        if (l < local->count && s < stored->count) {
            order = entries_compare(local->all[l], stored->all[s]);
        }
        const struct tree_entry *next = s < stored->count ? stored->all[s] : NULL;
        if (next && order >= 0 && (next->path[0] == '\0' || remote_index_is_odd(next))) {
            order = 1;
        }
        if (order > 0 && next && next->hints.is_unchanged) {
            m->omitted++;
        } else {
            add_item(m, order <= 0 ? local->all[l] : NULL, order >= 0 ? stored->all[s] : NULL);
        }
        l += order <= 0;
        s += order >= 0;
    }
}

/* ---- paths that both sides lack ---------------------------------------------------------------------------------- */

/* Such a row would take a file that is created again for one that the other side has deleted. */
struct forgetting {
    struct sync_base *base;
    struct tree_entries **listings;
    const struct tree_scope *scope;
    enum base_kind kind;
};

static bool may_hide(const struct tree_entries *listing, const char *path) {
    char at[PATH_MAX];
    (void)snprintf(at, sizeof(at), "%s", path);
    for (char *end = at + strlen(at); end; end = strrchr(at, '/')) {
        *end = '\0';
        const struct tree_entry *directory = entries_find(listing, at, true), *file = entries_find(listing, at, false);
        if ((directory && directory->state != ENTRY_PRESENT) || (file && file->state == ENTRY_UNREADABLE)) {
            return true;
        }
    }
    return false;
}

static bool is_absent(const struct forgetting *f, struct row_path path) {
    for (enum side side = SIDE_LOCAL; side < SIDES; side++) {
        if (entries_find(f->listings[side], path.path, path.is_directory) || may_hide(f->listings[side], path.path)) {
            return false;
        }
    }
    return true;
}

static void forget_if_absent(void *ctx, uint64_t key, struct row_path path, const struct agreed_row *row) {
    const struct forgetting *f = ctx;
    (void)row;
    if (scope_covers(f->scope, path.path) && is_absent(f, path)) {
        base_drop(f->base, f->kind, key);
    }
}

/* Only a directory that the base knows costs a search of all rows. */
static void forget_absent(struct forgetting f) {
    bool must_search = scope_is_whole(f.scope);
    for (size_t i = 1; i < f.scope->paths.count; i++) {
        struct tree_entry *listed = f.scope->paths.all[i];
        const struct row_path file = {listed->path, false}, directory = {listed->path, true};
        listed->is_implied &= !is_absent(&f, directory);
        const uint64_t key = rows_key(directory);
        must_search |=
            !listed->is_implied && (base_has(f.base, BASE_AGREED, key) || base_has(f.base, BASE_INTENT, key));
        if (is_absent(&f, directory)) {
            base_drop(f.base, BASE_AGREED, rows_key(directory));
            base_drop(f.base, BASE_INTENT, rows_key(directory));
        }
        if (is_absent(&f, file)) {
            base_drop(f.base, BASE_AGREED, rows_key(file));
            base_drop(f.base, BASE_INTENT, rows_key(file));
        }
    }
    for (f.kind = BASE_AGREED; must_search && f.kind <= BASE_INTENT; f.kind++) {
        rows_each(f.base, f.kind, forget_if_absent, &f);
    }
}

void merge_begin(struct merge *m, struct tree_entries *listings[SIDES], struct tree_scope *scope,
                 struct filter *filter) {
    CHECK(listings[SIDE_LOCAL]->all[0]->state == ENTRY_PRESENT);
    pair_listings(m, listings[SIDE_LOCAL], listings[SIDE_STORED]);
    for (struct merge_item *item = m->items + 1; item < m->items + m->count; item++) {
        if (!item->entry[SIDE_LOCAL] && is_unreadable_as_other_kind(listings[SIDE_LOCAL], item_path(item))) {
            close_item(item, ITEM_LEFT_OUT, NULL);
        } else if (replaces_omitted_file(listings[SIDE_STORED], item_path(item))) {
            close_item(item, ITEM_STALE, NULL);
        } else {
            judge_item(m, item, filter);
        }
    }
    unseen_mark_hidden(m->base, listings[SIDE_LOCAL]);
    forget_absent((struct forgetting){.base = m->base, .listings = listings, .scope = scope});
}

void merge_remove(struct merge *m, bool (*selects)(const struct tree_entry *entry)) {
    struct merge_item *old = m->items;
    size_t kept = 0;
    for (size_t i = 0; i < m->count; i++) {
        kept += !selects(item_entry(&old[i]));
    }
    CHECK(kept > 0);
    m->items = calloc(kept, sizeof(*m->items));
    CHECK(m->items);
    struct merge_item *next = m->items;
    for (struct merge_item *item = old; item < old + m->count; item++) {
        if (!selects(item_entry(item))) {
            *next = *item;
            next->source = NULL;
            next->parent = item->parent ? item->parent->parent : NULL;
            item->parent = next++; /* Its content finds the new item here. */
        }
    }
    m->count = kept;
    free(old);
}

void merge_release(struct merge *m) {
    entries_release(&m->survivors);
    free(m->items);
    m->items = NULL;
    m->count = 0;
}

/* ---- admission --------------------------------------------------------------------------------------------------- */

static bool is_as_agreed(const struct merge *m, const struct merge_item *item) {
    const struct tree_entry *stored = item->entry[SIDE_STORED];
    const uint16_t stored_mode = merge_stored_mode(item);
    struct agreed_row row;
    if (!stored || !item->entry[SIDE_LOCAL] || !rows_get(m->base, item->key, stored->path, &row)) {
        return false;
    }
    if (row.is_held || (stored_mode != MODE_UNKNOWN && stored_mode != row.mode)) {
        return false;
    }
    if (stored->is_directory) {
        return item->local_mode == MODE_UNKNOWN || item->local_mode == row.mode;
    }
    const bool has_mode = item->local_mode == MODE_UNKNOWN || item->local_mode == row.mode;
    return has_mode && memcmp(row.stamp, item->stamp, sizeof(row.stamp)) == 0 &&
           row.time_ns[SIDE_STORED] == (uint64_t)entry_modified_ns(stored) &&
           !base_has(m->base, BASE_INTENT, item->key);
}

/* The plans of other files look at conflict copies, and the summary names them. */
bool merge_is_unchanged(const struct merge *m, struct tree_entry *local, struct tree_entry *stored) {
    struct merge_item item = {.entry = {local, stored}, .key = rows_key((struct row_path){local->path, false})};
    struct agreed_row row;
    if (local->state != ENTRY_PRESENT || conflict_is_name(sys_base_name(local->path))) {
        return false;
    }
    describe_item(m, &item);
    if (!is_as_agreed(m, &item) || !rows_get(m->base, item.key, local->path, &row)) {
        return false;
    }
    const bool needs_identity = row.identity == 0 && !row.is_link && m->volume.basis == VOLUME_NATIVE;
    return row.mark == ROW_UNMARKED && !needs_identity;
}

bool merge_is_quiet(const struct merge *m) {
    for (const struct merge_item *item = m->items; item < m->items + m->count; item++) {
        if (item->state == ITEM_NEW && !is_as_agreed(m, item)) {
            return false;
        }
    }
    return true;
}

/* A fetch needs no comparison, so a stored file is resolved only if the local one may have changed too. */
static bool may_equal_known_content(const struct merge *m, const struct merge_item *item,
                                    const struct agreed_row *row) {
    const struct tree_entry *local = item->entry[SIDE_LOCAL], *stored = item->entry[SIDE_STORED];
    struct intent_row intent;
    const bool may_have_acted =
        rows_get_intent(m->base, item->key, stored->path, &intent) && item->stamp[intent.target] != intent.stamp;
    if (may_have_acted && intent.result.size == stored->size) {
        return true;
    }
    if (local && !item->must_read) {
        return false;
    }
    return (local && local->size == stored->size) || (row && row->size == stored->size);
}

static bool is_new_file(const struct merge_item *item, enum side side, const struct agreed_row *row) {
    const struct tree_entry *entry = item->entry[side];
    return entry && !entry->is_directory && item->stamp[side] != row->stamp[side];
}

/* Returns false if the base knows the content of both sides. */
static bool find_needs(const struct merge *m, struct merge_item *item) {
    struct tree_entry *stored = item->entry[SIDE_STORED];
    struct agreed_row row = {.mode = MODE_UNKNOWN};
    const bool has_row = rows_get(m->base, item->key, item_entry(item)->path, &row);
    bool is_new[SIDES];
    for (enum side side = SIDE_LOCAL; side < SIDES; side++) {
        struct tree_entry *entry = item->entry[side];
        is_new[side] = is_new_file(item, side, &row);
        if (entry && !is_new[side]) {
            entry->digest = row.digest;
            entry->has_digest = true;
        }
    }
    item->must_read = item->is_rewritten = is_new[SIDE_LOCAL];
    item->must_resolve = is_new[SIDE_STORED] && may_equal_known_content(m, item, has_row ? &row : NULL);
    item->must_describe =
        stored && stored->listed.has_record && (is_new[SIDE_STORED] || merge_stored_mode(item) != row.mode);
    item->parent->must_flush |= item->must_read || !has_row;
    return is_new[SIDE_LOCAL] || is_new[SIDE_STORED];
}

bool merge_has_new_file(const struct merge *m, const struct merge_item *item) {
    struct agreed_row row = {0};
    (void)rows_get(m->base, item->key, item_entry(item)->path, &row);
    return is_new_file(item, SIDE_LOCAL, &row) || is_new_file(item, SIDE_STORED, &row);
}

static uint64_t size_of(const struct merge_item *item, enum side side) {
    return item->entry[side] ? item->entry[side]->size : 0;
}

uint64_t merge_larger_size(const struct merge_item *item) {
    return MAX(size_of(item, SIDE_LOCAL), size_of(item, SIDE_STORED));
}

/* The plan of a file needs the directories above it, and its conflict copies. A rename needs both of its paths. */
static bool may_wait_for_later_batch(const struct merge_item *item) {
    if (item_entry(item)->is_directory || item->source || item->is_source) {
        return false;
    }
    return !conflict_is_name(sys_base_name(item_entry(item)->path));
}

bool merge_admit(struct merge *m, struct batch_limits limits) {
    uint64_t files = 0, bytes = 0;
    bool has_more = false;
    for (struct merge_item *item = m->items; item < m->items + m->count; item++) {
        if (item->state != ITEM_NEW) {
            continue;
        }
        const bool is_full = files >= limits.files || bytes >= limits.bytes;
        if (is_full && may_wait_for_later_batch(item)) {
            has_more = true;
            continue;
        }
        if (find_needs(m, item) && !item->source) {
            files++;
            bytes += merge_larger_size(item);
        }
        item->state = ITEM_OPEN;
    }
    return has_more;
}

/* The files of one class have sizes between two powers of two. */
#define SIZE_CLASSES 65

struct size_classes {
    uint64_t files[SIZE_CLASSES], bytes[SIZE_CLASSES];
};

static unsigned class_of(uint64_t size) {
    return size == 0 ? 0 : SIZE_CLASSES - 1 - (unsigned)__builtin_clzll(size);
}

/* Returns the first class that exceeds the limits, together with the smaller ones. */
static unsigned find_bulk(const struct size_classes *classes, struct batch_limits limits) {
    uint64_t files = 0, bytes = 0;
    for (unsigned class = 0; class < SIZE_CLASSES; class ++) {
        files += classes->files[class];
        bytes += classes->bytes[class];
        if (files > limits.files || bytes > limits.bytes) {
            return class;
        }
    }
    return SIZE_CLASSES;
}

static bool is_edit(const struct merge_item *item) {
    return item->entry[SIDE_LOCAL] && item->entry[SIDE_STORED];
}

/* Edits have limits of their own, so that no crowd of new files takes them along. */
bool merge_admit_small(struct merge *m, struct batch_limits limits) {
    bool has_opened = false;
    struct size_classes classes[2] = {0};
    for (struct merge_item *item = m->items; item < m->items + m->count; item++) {
        if (item->state != ITEM_NEW) {
            continue;
        }
        const uint64_t size = merge_larger_size(item);
        const bool is_free = !find_needs(m, item) || item->source;
        if (is_free || (size <= limits.bytes && !may_wait_for_later_batch(item))) {
            item->state = ITEM_OPEN;
            has_opened = true;
            continue;
        }
        classes[is_edit(item)].files[class_of(size)]++;
        classes[is_edit(item)].bytes[class_of(size)] += MIN(size, limits.bytes + 1);
    }
    const unsigned bulk[] = {find_bulk(&classes[false], limits), find_bulk(&classes[true], limits)};
    for (struct merge_item *item = m->items; item < m->items + m->count; item++) {
        if (item->state == ITEM_NEW && class_of(merge_larger_size(item)) < bulk[is_edit(item)]) {
            item->state = ITEM_OPEN;
            has_opened = true;
        }
    }
    return has_opened;
}

/* A conflict needs a further pass, without which its path would stay empty. */
static bool is_plain_save(const struct merge *m, struct merge_item *item) {
    struct agreed_row row = {0};
    (void)find_needs(m, item);
    (void)rows_get(m->base, item->key, item_entry(item)->path, &row);
    return item->must_read && (!item->entry[SIDE_STORED] || item->stamp[SIDE_STORED] == row.stamp[SIDE_STORED]);
}

void merge_keep_saves(struct merge *m) {
    for (struct merge_item *item = merge_first(m); item != merge_end(m); item++) {
        if (item->state == ITEM_NEW && !item_entry(item)->is_directory && !is_plain_save(m, item)) {
            item->state = ITEM_DEFERRED;
        }
    }
}
