/* Only its own user can share a path that was ignored on this machine (I28). README.md has the rules.
 *
 * A file in FORMER_PATH has the path of a replaced file of rules, a zero byte, and its content. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/sync/twoway/status_internal.h"
#include "cli/tree/disk/digest_file.h"
#include "cli/tree/list/ignore_lines.h"
#include "cli/tree/list/ignore_text.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/prefix.h"
#include "node/base/clutter.h"
#include "node/system/system.h"

#define FORMER_PATH TWO_WAY_HOME "/former-rules"
#define FORMER_NAME_SIZE (sizeof(FORMER_PATH "/") + 4 * sizeof(uint64_t) + sizeof(".new"))
#define KEPT_TEXT \
    ", so it is now in " IGNORE_OWN_PATH ", and no edits of it leave or arrive; remove it there to share it"
#define KEPT_PATHS_MAX 200 /* at once; each costs time for every path */

bool private_is_shared(const struct two_way_pass *pass, struct row_path path) {
    return base_has(&pass->sync->base, BASE_AGREED, rows_key(path)) ||
           entries_find(&pass->up.destination, path.path, path.is_directory);
}

/* ---- former rules ------------------------------------------------------------------------------------------------ */

static void name_former(const char *path, const struct buf *bytes, const char *suffix, char out[FORMER_NAME_SIZE]) {
    struct digest digest;
    digest_of(bytes->size > 0 ? bytes->bytes : (const void *)"", bytes->size, &digest);
    (void)snprintf(out, FORMER_NAME_SIZE, FORMER_PATH "/%016" PRIx64 "%016" PRIx64 "%s", base_path_key(path),
                   get_u64(digest.bytes), suffix);
}

int private_save_former(const struct two_way *sync, const char *path, const struct buf *bytes) {
    char name[FORMER_NAME_SIZE], temporary[FORMER_NAME_SIZE];
    struct buf record;
    if (bytes->size == 0 || sync->params.options->dry_run) {
        return 0;
    }
    name_former(path, bytes, "", name);
    name_former(path, bytes, ".new", temporary);
    buf_init(&record, PATH_MAX + IGNORE_TEXT_MAX);
    buf_append(&record, path, strlen(path) + 1);
    buf_append(&record, bytes->bytes, bytes->size);
    CHECK(!record.error);
    const struct sys_file file = {record.bytes, record.size, .mode = S_IRUSR | S_IWUSR};
    const bool is_saved = sys_make_directory(sync->root, FORMER_PATH, S_IRWXU) &&
                          sys_sync_parent(sync->root, FORMER_PATH) &&
                          sys_replace_file(sync->root, temporary, name, &file);
    const int error = is_saved ? 0 : errno;
    buf_release(&record);
    return error;
}

/* A file that cannot be read as rules has protected nothing. */
int private_save_local(const struct two_way *sync, int directory, const char *name, const char *path) {
    struct buf bytes;
    if (!ignore_is_rules_path(path)) {
        return 0;
    }
    buf_init(&bytes, IGNORE_TEXT_MAX);
    int error = ignore_text_load(directory, name, &bytes);
    if (error == 0) {
        error = private_save_former(sync, path, &bytes);
    }
    buf_release(&bytes);
    return error == ELOOP || error == EFBIG || error == EACCES || error == EISDIR ? 0 : error;
}

static int read_former(struct two_way *sync, int directory, const char *name) {
    struct buf record;
    buf_init(&record, PATH_MAX + IGNORE_TEXT_MAX);
    const int error = ignore_text_load(directory, name, &record);
    const uint8_t *end = error == 0 && record.size > 0 ? memchr(record.bytes, '\0', record.size) : NULL;
    if (end && ignore_is_rules_path((const char *)record.bytes)) {
        const struct ignore_content content = {end + 1, record.size - (size_t)(end + 1 - record.bytes), NULL};
        (void)ignore_text_add(&sync->ignore.rules, (const char *)record.bytes, content, IGNORE_FORMER);
    }
    buf_release(&record);
    return error;
}

/* It stays while a step may still replace the local file. */
static void drop_former(struct two_way *sync, struct ignore_file *file) {
    char name[FORMER_NAME_SIZE];
    name_former(file->path, &file->bytes, "", name);
    const bool is_claimed = background_has_claimed(sync, rows_key((struct row_path){file->path, false}));
    if (!is_claimed && !sync->params.options->dry_run && unlinkat(sync->root, name, 0) == 0) {
        file->holders &= ~(unsigned)IGNORE_FORMER;
    }
}

/* The background may have replaced the file, and a partial pass need not have read it since. */
static bool is_still_local(struct two_way *sync, const struct ignore_file *file) {
    return ignore_text_reread(&sync->ignore.rules, sync->root, file->path) == 0 && (file->holders & IGNORE_LOCAL);
}

int private_read_former(struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    struct tree_entries names = {0};
    const int directory = safe_open(sync->root, FORMER_PATH, O_RDONLY | O_DIRECTORY);
    int error = directory >= 0 || errno == ENOENT ? scan_names(directory, &names) : errno;
    ignore_set_forget(&sync->ignore.rules, NULL, IGNORE_FORMER);
    for (size_t i = 1; error == 0 && i < names.count; i++) {
        error = strchr(names.all[i]->path, '.') ? 0 : read_former(sync, directory, names.all[i]->path);
    }
    entries_release(&names);
    sys_close(directory);
    EACH_IGNORE_FILE(file, &sync->ignore.rules) {
        if ((file->holders & IGNORE_FORMER) && is_still_local(sync, file)) {
            drop_former(sync, file);
        }
    }
    return error == 0 ? CLI_DONE : transfer_error(&pass->up, pass->up.from, FORMER_PATH, strerror(error));
}

/* Release 0.9.0 has also obeyed the conflict copies of the top file. It may have run again, after a rollback. */
int private_upgrade(struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    struct tree_entries names = {0};
    if (sync->home < 0 || notice_is_upgraded(sync)) {
        return CLI_DONE;
    }
    int error = scan_names(sync->root, &names);
    for (size_t i = 1; error == 0 && i < names.count; i++) {
        if (starts_with(names.all[i]->path, IGNORE_SHARED_PATH ".conflict-")) {
            error = private_save_local(sync, sync->root, names.all[i]->path, IGNORE_SHARED_PATH);
        }
    }
    entries_release(&names);
    if (error != 0) {
        return transfer_error(&pass->up, pass->up.from, FORMER_PATH, strerror(error));
    }
    return CLI_DONE;
}

/* ---- uncovered paths --------------------------------------------------------------------------------------------- */

/* Adds the entries with `is_kept`, but not their content, to this machine's own rules. Returns an errno. */
static int keep_paths(struct two_way *sync, const struct tree_entries *local, const char *reason) {
    struct buf lines;
    size_t count = 0;
    buf_init(&lines, IGNORE_TEXT_MAX);
    for (size_t i = 1; i < local->count; i++) {
        if (local->all[i]->hints.is_kept && !local->all[i]->parent->hints.is_kept && count++ < KEPT_PATHS_MAX) {
            char *line = ignore_lines_quote(local->all[i]->path);
            buf_append(&lines, line, strlen(line));
            buf_append(&lines, "\n", 1);
            free(line);
        }
    }
    int error = count > KEPT_PATHS_MAX || lines.error ? EFBIG : 0;
    if (error == 0 && count > 0 && sync->params.options->dry_run) {
        const struct ignore_content content = {lines.bytes, lines.size, NULL};
        (void)ignore_text_add(&sync->ignore.rules, IGNORE_OWN_PATH, content, IGNORE_PLANNED);
    } else if (error == 0 && count > 0) {
        error = ignore_text_append_own(sync->root, (const char *)lines.bytes, lines.size);
        sync->ignore.rules.has_changed |= error == 0;
    }
    for (size_t i = 1; error == 0 && i < local->count; i++) {
        if (local->all[i]->hints.is_kept && !local->all[i]->parent->hints.is_kept) {
            notice_rules(sync, local->all[i]->path, reason);
        }
    }
    buf_release(&lines);
    return error;
}

/* The edits of a shared file were private too while it was ignored. */
bool private_has_content(struct two_way *sync, const struct tree_entry *entry) {
    struct agreed_row row;
    if (!rows_get(&sync->base, rows_key((struct row_path){entry->path, entry->is_directory}), entry->path, &row)) {
        return !clutter_is_name(sys_base_name(entry->path));
    }
    if (entry->is_directory) {
        return entry->state != ENTRY_PRESENT;
    }
    return stamp_of_entry(&sync->volume, entry) != row.stamp[SIDE_LOCAL] && !read_has_digest(sync, entry, &row.digest);
}

/* The user of this machine has not given up the lines that have lost a conflict. */
static bool has_conflict_copy(const struct tree_entries *local, const struct ignore_file *file) {
    struct digest digest;
    digest_bytes(file->bytes.bytes, file->bytes.size, &digest);
    for (size_t i = entries_position(local, file->path, false); i < local->count; i++) {
        if (!starts_with(local->all[i]->path, file->path)) {
            break;
        }
        if (conflict_is_name_for(sys_base_name(local->all[i]->path), IGNORE_SHARED_PATH, &digest)) {
            return true;
        }
    }
    return false;
}

/* A stored version may cover the same paths, and vanish before it arrives. While its successor has a mistake, a former
 * version is the last usable one. */
static bool has_ended(void *ctx, const struct ignore_file *file) {
    const struct two_way_pass *pass = ctx;
    const struct ignore_set *rules = &pass->sync->ignore.rules;
    if (file->holders != IGNORE_FORMER || has_conflict_copy(&pass->up.source, file)) {
        return false;
    }
    EACH_IGNORE_FILE(other, rules) {
        if (other->holders == IGNORE_STORED) {
            return false;
        }
    }
    const struct ignore_file *local = ignore_set_find(rules, file->path, IGNORE_LOCAL);
    const struct ignore_file *stored = ignore_set_find(rules, file->path, IGNORE_STORED);
    return !(local && local->mistake) && !(stored && stored->mistake);
}

/* Returns an errno. */
static int keep_uncovered(struct two_way_pass *pass, struct filter *ended) {
    struct tree_entries local = {0};
    int error = 0;
    const struct scan_params params =
        read_scan_params(pass->sync->root, &pass->up_options.filter, pass->up.interrupt_fd);
    scan_tree(&params, &pass->scope, &local);
    for (size_t i = 0; i < local.count; i++) {
        struct tree_entry *entry = local.all[i];
        const bool is_uncovered = plan_selects(&pass->up_options.filter, entry) && !plan_selects(ended, entry);
        entry->hints.is_kept =
            (i > 0 && entry->parent->hints.is_kept) || (is_uncovered && private_has_content(pass->sync, entry));
        error = entry->state == ENTRY_UNREADABLE && entry->error != EACCES ? EIO : error;
    }
    if (error == 0) {
        error = keep_paths(pass->sync, &local, "another machine no longer ignores it" KEPT_TEXT);
    }
    entries_release(&local);
    return error;
}

static void end_former(struct two_way_pass *pass) {
    struct ignore_set *rules = &pass->sync->ignore.rules, ended = {0};
    if (pass->up.is_partial || pass->sync->params.options->dry_run ||
        !ignore_set_split(rules, has_ended, pass, &ended)) {
        return;
    }
    const int error = keep_uncovered(pass, &ended.head);
    EACH_IGNORE_FILE(file, &ended) {
        if (error == 0) {
            drop_former(pass->sync, file);
        } else if (error == EFBIG) {
            notice_rules(pass->sync, "",
                         "another machine has uncovered many private paths, so the former rules still apply here; to "
                         "share those paths, delete " FORMER_PATH);
        }
    }
    ignore_set_join(rules, &ended);
}

/* Once the base has the new places, no pass can recognize a move. So a failure stops this one. */
int private_keep(struct two_way_pass *pass) {
    struct transfer *up = &pass->up;
    if (pass->sync->home < 0) {
        return CLI_DONE;
    }
    end_former(pass);
    places_find_uncovered(pass);
    const int error = keep_paths(pass->sync, &up->source, "it was ignored at its last path" KEPT_TEXT);
    if (error == 0) {
        return CLI_DONE;
    }
    pass->sync->ignore.needs_whole = true;
    return transfer_error(up, up->from, IGNORE_OWN_PATH,
                          error == EFBIG
                              ? "a renamed directory has uncovered too many paths; give the rules its new name"
                              : strerror(error));
}
