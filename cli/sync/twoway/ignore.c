/* Keeps the ignore rules of a sync current: the local files, the stored versions that have not arrived, and the former
 * ones of private.c. A mistake that was made here stops the sync. Any other only keeps new files from being stored. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "cli/sync/twoway/status_internal.h"
#include "cli/tree/copy/ignore_files.h"
#include "cli/tree/disk/digest_file.h"
#include "cli/tree/disk/live_files.h"
#include "cli/tree/list/ignore_text.h"
#include "crypto/errors.h"

#define LISTINGS_MAX 8

static bool is_in_use(const struct two_way_pass *pass, const struct ignore_file *file) {
    return file->directory[0] == '\0' || filter_descends(&pass->up_options.filter, file->directory);
}

/* ---- local files ------------------------------------------------------------------------------------------------- */

/* Without access to its directory, the last reading stays. */
static int reread(struct two_way_pass *pass, const char *path) {
    const int error = ignore_text_reread(&pass->sync->ignore.rules, pass->sync->root, path);
    if (error != 0 && error != EACCES) {
        return transfer_error(&pass->up, pass->up.from, path, ignore_text_strerror(error));
    }
    return CLI_DONE;
}

static void reread_row(void *ctx, uint64_t key, struct row_path path, const struct agreed_row *row) {
    struct two_way *sync = ctx;
    (void)key;
    (void)row;
    if (ignore_is_rules_path(path.path)) {
        (void)ignore_text_reread(&sync->ignore.rules, sync->root, path.path);
    }
}

/* The listing may have missed a file that was created while its directory was read. */
static int read_local(struct two_way_pass *pass) {
    const struct tree_entries *local = &pass->up.source;
    (void)ignore_poll(pass->sync);
    TRY(reread(pass, IGNORE_OWN_PATH));
    TRY(reread(pass, IGNORE_SHARED_PATH));
    EACH_IGNORE_FILE(file, &pass->sync->ignore.rules) {
        if (file->directory[0] != '\0' && local->count > 0 && scope_includes(&pass->scope, file->path)) {
            (void)ignore_text_reread(&pass->sync->ignore.rules, pass->sync->root, file->path);
        }
    }
    int exit_code = CLI_DONE;
    for (size_t i = 1; i < local->count && exit_code == CLI_DONE; i++) {
        if (local->all[i]->is_directory && local->all[i]->state == ENTRY_PRESENT) {
            char *path = entries_join(local->all[i]->path, IGNORE_SHARED_PATH);
            exit_code = reread(pass, path);
            free(path);
        }
    }
    return exit_code;
}

/* A new generation ends the passes that have listed with the old rules, so that they write no unmarked row. The marks
 * must last, even if the swarm is unreachable. Former rules are read last, because a step saves them first. */
static int refresh(struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    struct ignore_state *state = &sync->ignore;
    if (sync->root >= 0) {
        TRY(read_local(pass));
        ignore_set_sweep(&state->rules);
        TRY(private_read_former(pass));
    }
    ignore_set_sweep(&state->rules);
    if (state->rules.count > IGNORE_FILES_MAX) {
        return transfer_error(&pass->up, pass->up.from, "", "it has more than 10,000 ignore files; merge some");
    }
    sync->generation += state->rules.has_changed;
    state->needs_whole |= state->rules.has_changed;
    state->rules.has_changed = false;
    if (state->marked_generation != sync->generation) {
        unseen_mark_excluded(&sync->base, &pass->up_options.filter, notice_covered, sync);
        state->marked_generation = sync->generation;
    }
    return home_save(sync);
}

bool ignore_poll(struct two_way *sync) {
    struct stat st;
    const uint64_t stamp = read_status(sync, IGNORE_OWN_PATH, &st) ? read_stamp(&(const struct volume){0}, &st) : 0;
    const bool has_changed = stamp != sync->ignore.polled_stamp;
    sync->ignore.polled_stamp = stamp;
    return has_changed;
}

/* ---- stored files ------------------------------------------------------------------------------------------------ */

/* A version that the directory has had counts while the user's deletion of it has not travelled. */
static int read_stored_version(struct two_way_pass *pass, const struct tree_entry *stored) {
    struct ignore_set *rules = &pass->sync->ignore.rules;
    const struct ignore_file *known = ignore_set_find(rules, stored->path, IGNORE_STORED);
    const uint64_t stamp = stamp_of_stored(stamp_of_version(&stored->version));
    struct stored_record record = {.path = stored->key, .size_max = IGNORE_TEXT_MAX};
    struct agreed_row row = {0};
    (void)rows_get(&pass->sync->base, rows_key((struct row_path){stored->path, false}), stored->path, &row);
    if (row.stamp[SIDE_STORED] == stamp && ignore_set_find(rules, stored->path, IGNORE_LOCAL)) {
        ignore_set_forget(rules, stored->path, IGNORE_STORED);
        return CLI_DONE;
    }
    if (known && known->stamp == stamp) {
        return CLI_DONE;
    }

    struct ignore_content content = {NULL, stored->size, S_ISLNK(stored->metadata.mode) ? IGNORE_IS_LINK : NULL};
    if (!content.cause && stored->size <= IGNORE_TEXT_MAX) {
        TRY(store_read_record(pass, &record));
        const bool is_lost = record.content.size == 0 && stored->size > 0;
        content =
            (struct ignore_content){record.content.bytes, record.content.size, is_lost ? "it is unreadable" : NULL};
    }
    ignore_set_forget(rules, stored->path, IGNORE_STORED);
    ignore_text_add(rules, stored->path, content, IGNORE_STORED)->stamp = stamp;
    buf_release(&record.content);
    return CLI_DONE;
}

static int read_stored(struct two_way_pass *pass) {
    const struct tree_entries *stored = &pass->up.destination;
    EACH_IGNORE_FILE(file, &pass->sync->ignore.rules) {
        if (scope_includes(&pass->scope, file->path) && !entries_find(stored, file->path, false)) {
            file->holders &= ~(unsigned)IGNORE_STORED;
        }
    }
    for (size_t i = 1; i < stored->count; i++) {
        const struct tree_entry *entry = stored->all[i];
        const bool has_rules = !entry->is_directory && ignore_is_rules_path(entry->path);
        if (has_rules && (!entry->parent->parent || filter_descends(&pass->up_options.filter, entry->parent->path))) {
            TRY(read_stored_version(pass, entry));
        }
    }
    return CLI_DONE;
}

/* ---- mistakes ---------------------------------------------------------------------------------------------------- */

static bool is_edited_here(const struct two_way_pass *pass, const struct ignore_file *file) {
    struct agreed_row row;
    struct digest digest;
    if ((file->holders & (IGNORE_LOCAL | IGNORE_STORED)) != IGNORE_LOCAL || !is_in_use(pass, file)) {
        return false;
    }
    if (rows_get(&pass->sync->base, rows_key((struct row_path){file->path, false}), file->path, &row)) {
        digest_bytes(file->bytes.bytes, file->bytes.size, &digest);
        return file->is_read ? !digest_equal(&digest, &row.digest) : file->size != row.size;
    }
    return file->is_read || !private_is_shared(pass, (struct row_path){file->path, true});
}

static int stop(const struct two_way_pass *pass, const char *path, const char *separator, const char *cause) {
    const char *root = pass->up.from;
    cli_error("sync: %s%s%s%s%s; nothing is synced until then", root, root[strlen(root) - 1] == '/' ? "" : "/", path,
              separator, cause);
    pass->sync->ignore.needs_whole = true;
    return CLI_FAILED;
}

static int check_files(struct two_way_pass *pass) {
    const struct ignore_set *rules = &pass->sync->ignore.rules;
    EACH_IGNORE_FILE(file, rules) {
        if (file->mistake && is_edited_here(pass, file)) {
            return stop(pass, file->path, "", file->mistake);
        }
    }
    for (size_t i = 1; i < pass->up.source.count; i++) {
        const struct tree_entry *entry = pass->up.source.all[i];
        const char *cause = entry->is_directory ? NULL : ignore_set_why_misnamed(rules, entry->path);
        if (cause && !private_is_shared(pass, (struct row_path){entry->path, false})) {
            return stop(pass, entry->path, ": ", cause);
        }
    }
    return CLI_DONE;
}

static bool has_usable_version(const struct ignore_set *rules, const char *path) {
    EACH_IGNORE_FILE(file, rules) {
        if (!file->mistake && strcmp(file->path, path) == 0) {
            return true;
        }
    }
    return false;
}

/* With an earlier usable version, this machine still knows its private paths. A correction must travel. */
static bool lacks_usable_rules(const struct ignore_set *rules, const char *path) {
    EACH_IGNORE_FILE(file, rules) {
        if (file->mistake && ignore_file_is_above(file, path) && !has_usable_version(rules, file->path)) {
            return !ignore_is_rules_path(path);
        }
    }
    return false;
}

/* Whether a put would store content that no pass has been able to share. */
static bool is_unshared(const struct two_way *sync, const struct merge_item *item) {
    struct agreed_row row;
    if (!rows_get(&sync->base, item->key, item_entry(item)->path, &row)) {
        return !item->entry[SIDE_STORED];
    }
    return !item_entry(item)->is_directory && row.mark == ROW_UNSEEN &&
           row.stamp[SIDE_LOCAL] != item->stamp[SIDE_LOCAL];
}

static int check_item(struct two_way_pass *pass, struct merge_item *item, bool has_edits) {
    const struct ignore_set *rules = &pass->sync->ignore.rules;
    const struct row_path path = item_path(item);
    const bool is_new = item->state == ITEM_NEW && is_unshared(pass->sync, item);
    char message[IGNORE_MESSAGE_SIZE];
    struct ignore_doubt doubt;
    const bool is_doubtful = (is_new || has_edits) && ignore_set_doubts(rules, path.path, path.is_directory, &doubt);
    if (is_doubtful) {
        ignore_doubt_describe(&doubt, path.path, message);
    }
    if (is_doubtful && is_edited_here(pass, doubt.file)) {
        return stop(pass, "", "", message);
    }
    if (!is_new || (!is_doubtful && !lacks_usable_rules(rules, path.path))) {
        return CLI_DONE;
    }
    item->state = ITEM_FAILED;
    item->cause = is_doubtful ? entries_add(&pass->causes, message, false)->path
                              : "it may be private, so it is not stored until a mistake in " IGNORE_SHARED_PATH
                                " is corrected";
    return CLI_DONE;
}

int ignore_check_items(struct two_way_pass *pass) {
    const bool warns = !pass->up.is_partial && pass->sync->counts.passes == 0;
    bool has_edits = false;
    notice_upgrade(pass->sync);
    EACH_IGNORE_FILE(file, &pass->sync->ignore.rules) {
        const bool is_shared = ignore_is_rules_path(file->path);
        has_edits |= is_shared && is_edited_here(pass, file);
        if (file->mistake && file->holders != IGNORE_FORMER && warns && is_in_use(pass, file)) {
            cli_warning("%s%s%s; the folder has this mistake, so correct it on any machine", pass->up.to, file->path,
                        file->mistake);
        }
    }
    EACH_ITEM(item, pass) {
        if (item->entry[SIDE_LOCAL] && (item->state == ITEM_NEW || (item->is_ignored && has_edits))) {
            TRY(check_item(pass, item, has_edits));
        }
    }
    return CLI_DONE;
}

/* ---- for passes -------------------------------------------------------------------------------------------------- */

/* The rows name the files of the subdirectories, so that one listing usually suffices. */
int ignore_begin(struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    pass->up_options.filter.next = pass->down_options.filter.next = &sync->ignore.rules.head;
    if (sync->root >= 0 && sync->ignore.marked_generation != sync->generation) {
        rows_each(&sync->base, BASE_AGREED, reread_row, sync);
    }
    TRY(private_upgrade(pass));
    return refresh(pass);
}

/* Returns with `needs_whole` if the rules have changed. A second look also reveals a file that an editor has moved. */
static int list_once(struct two_way_pass *pass) {
    struct ignore_state *state = &pass->sync->ignore;
    if (state->needs_whole) {
        scope_make_whole(&pass->scope);
    }
    const int exit_code = read_listings(pass);
    state->needs_whole &= exit_code != CLI_DONE;
    TRY(exit_code);
    TRY(refresh(pass));
    TRY(read_stored(pass));
    ignore_set_sweep(&state->rules);
    if (!state->needs_whole && !state->rules.has_changed) {
        TRY(check_files(pass));
        TRY(private_keep(pass));
    }
    ignore_set_sweep(&state->rules);
    return state->rules.has_changed ? refresh(pass) : CLI_DONE;
}

int ignore_list(struct two_way_pass *pass) {
    struct transfer *up = &pass->up;
    for (int attempt = 0; attempt < LISTINGS_MAX; attempt++) {
        TRY(list_once(pass));
        if (!pass->sync->ignore.needs_whole) {
            up->ignored =
                up->is_partial ? 0 : ignore_files_count(up, &pass->sync->params.options->filter, &up->destination);
            return CLI_DONE;
        }
    }
    cli_error("sync: the ignore rules of %s keep changing; retry", up->from);
    return CLI_FAILED;
}

/* Stored rules that cannot arrive are all that protects the paths of this machine. */
int ignore_review(struct two_way_pass *pass) {
    struct ignore_set *rules = &pass->sync->ignore.rules;
    const uint64_t generation = pass->sync->generation;
    EACH_ITEM(item, pass) {
        const char *path = item_entry(item)->path;
        struct ignore_file *stored = ignore_is_rules_path(path) ? ignore_set_find(rules, path, IGNORE_STORED) : NULL;
        if (stored && item->state == ITEM_DONE && item->step != STEP_SET_ASIDE) {
            stored->holders &= ~(unsigned)IGNORE_STORED;
            rules->has_changed |= ignore_set_find(rules, NULL, IGNORE_FORMER) != NULL; /* Those may now end. */
        } else if (stored && (item->state == ITEM_LEFT_OUT || item->state == ITEM_FAILED)) {
            (void)private_save_former(pass->sync, path, &stored->bytes);
        }
    }
    const int exit_code = refresh(pass);
    if (generation != pass->sync->generation) {
        pass_repeat_whole(pass);
    }
    return exit_code;
}

/* ---- ignored paths ----------------------------------------------------------------------------------------------- */

/* A marked path that gets no pass may be the new one of a deleted file. */
bool two_way_ignores(struct two_way *sync, const char *path) {
    struct filter filter = sync->params.options->filter;
    const char *slash = strrchr(path, '/');
    char directory[PATH_MAX];
    filter.next = &sync->ignore.rules.head;
    if (ignore_is_rules_path(path) || strcmp(path, CONFIRMED_PATH) == 0 || conflict_is_name(sys_base_name(path))) {
        return false;
    }
    if (filter_judge(&filter, path, false) != FILTER_EXCLUDED || filter_descends(&filter, path)) {
        return false;
    }
    places_note_mark(sync, path);
    (void)snprintf(directory, sizeof(directory), "%.*s", slash ? (int)(slash - path) : 0, path);
    return !key_set_has(&sync->ignore.kept, rows_key((struct row_path){directory, true}));
}

/* An option keeps a file too. A directory may have anything in it, even a mounted disk. */
static bool is_junk(const struct two_way_pass *pass, const struct merge_item *item) {
    const struct tree_entry *local = item->entry[SIDE_LOCAL];
    const bool may_lose_directory = item->parent->state == ITEM_NEW && !item->parent->entry[SIDE_STORED];
    if (!may_lose_directory || local->is_directory || !ignore_set_is_junk(&pass->sync->ignore.rules, local->path)) {
        return false;
    }
    return filter_judge(&pass->sync->params.options->filter, local->path, false) == FILTER_TAKEN &&
           live_find_writer(pass->sync->root, local->path) != WRITER_PRESENT;
}

void ignore_find_junk(struct two_way_pass *pass) {
    EACH_ITEM(item, pass) {
        item->is_junk = item->is_ignored && item->entry[SIDE_LOCAL] && is_junk(pass, item);
    }
}

void ignore_note_kept(const struct two_way_pass *pass) {
    struct key_set *kept = &pass->sync->ignore.kept;
    if (!pass->up.is_partial) {
        key_set_clear(kept);
    }
    EACH_ITEM(item, pass) {
        const bool is_kept =
            item->has_ignored && !item->is_passive && item->state == ITEM_OPEN && item->step == STEP_NONE;
        if (is_kept && !key_set_has(kept, item->key)) {
            key_set_add(kept, item->key);
            notice_kept(pass->sync, item_entry(item)->path);
        }
    }
}
