/* Keeps the filter of a sync current. Its options decide first, and then any of three files may ignore a path: that of
 * this machine, the shared one, and a stored version of the shared one that has not arrived yet. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/sync/twoway/internal.h"
#include "cli/tree/disk/live_files.h"
#include "cli/tree/list/filter_file.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/codec.h"
#include "node/system/libc.h"
#include "node/system/system.h"
#include "node/text/text.h"

#define TEXT_SIZE_MAX 65536
#define READ_SIZE 4096

static const char *const paths[RULE_FILES] = {
    [RULES_OWN] = IGNORE_OWN_PATH, [RULES_SHARED] = IGNORE_SHARED_PATH, [RULES_STORED] = IGNORE_SHARED_PATH};

/* ---- rules ------------------------------------------------------------------------------------------------------- */

struct ignore_rules {
    unsigned users;
    struct filter files[RULE_FILES];
    struct filter exemption;                         /* The shared file travels, whatever the files say. */
    struct filter filter;                            /* It borrows the rules of the options, and of those. */
    char names[RULE_FILES][sizeof(IGNORE_OWN_PATH)]; /* A filter tells its files apart by these addresses. */
};

void ignore_drop(struct ignore_rules *rules) {
    if (!rules || --rules->users > 0) {
        return;
    }
    for (enum rule_file file = 0; file < RULE_FILES; file++) {
        filter_release(&rules->files[file]);
    }
    filter_release(&rules->exemption);
    free(rules->filter.rules);
    free(rules);
}

static void borrow_rules(struct filter *filter, const struct filter *from) {
    if (from->count == 0) {
        return;
    }
    filter->rules = reallocarray(filter->rules, filter->count + from->count, sizeof(*filter->rules));
    CHECK(filter->rules);
    memcpy(filter->rules + filter->count, from->rules, from->count * sizeof(*from->rules));
    filter->count += from->count;
}

/* This machine's file may protect private files, so its mistakes stop the sync. Any member can write the shared one. */
static int report_mistake(const struct two_way *sync, enum rule_file file, const char *place, const char *cause) {
    const char *root = file == RULES_STORED ? sync->params.folder->root : sync->params.directory->root;
    const char *slash = root[strlen(root) - 1] == '/' ? "" : "/";
    if (file == RULES_OWN) {
        cli_error("sync: %s%s%s%s: %s", root, slash, paths[file], place, cause);
        return CLI_FAILED;
    }
    cli_warning("%s%s%s%s is not used: %s", root, slash, paths[file], place, cause);
    return CLI_DONE;
}

static int compile_file(const struct two_way *sync, enum rule_file file, struct ignore_rules *rules) {
    const struct buf *bytes = &sync->ignore.texts[file];
    struct filter_file_error refused;
    struct text text;
    if (bytes->error != 0) {
        return report_mistake(sync, file, "", "the file is larger than 64 KiB");
    }
    if (bytes->size == 0) {
        return CLI_DONE;
    }
    const int error = text_decode(bytes->bytes, bytes->size, TEXT_LINES, &text);
    if (error != 0) {
        return report_mistake(sync, file, "", text_strerror(error));
    }
    int exit_code = CLI_DONE;
    rules->files[file].reads_as_windows = sync->params.options->filter.reads_as_windows;
    (void)snprintf(rules->names[file], sizeof(rules->names[file]), "%s", paths[file]);
    if (!filter_file_add(&rules->files[file], rules->names[file], text.bytes, &refused)) {
        char place[sizeof(":") + 3 * sizeof(refused.line)];
        (void)snprintf(place, sizeof(place), ":%zu", refused.line);
        exit_code = report_mistake(sync, file, place, refused.cause);
    }
    text_release(&text);
    return exit_code;
}

static int compile(const struct two_way *sync, struct ignore_rules *rules) {
    const struct filter *options = &sync->params.options->filter;
    size_t count = 0;
    for (enum rule_file file = 0; file < RULE_FILES; file++) {
        TRY(compile_file(sync, file, rules));
        count += rules->files[file].count;
    }
    if (count > 0) {
        CHECK(filter_add(&rules->exemption, FILTER_INCLUDE, "/" IGNORE_SHARED_PATH, NULL) == 0);
    }
    borrow_rules(&rules->filter, options);
    borrow_rules(&rules->filter, &rules->exemption);
    for (enum rule_file file = 0; file < RULE_FILES; file++) {
        borrow_rules(&rules->filter, &rules->files[file]);
    }
    return CLI_DONE;
}

static uint64_t hash_text(const struct buf *text) {
    struct digest digest;
    if (text->size == 0) {
        return 0;
    }
    digest_of(text->bytes, text->size, &digest);
    return get_u64(digest.bytes) + (text->error != 0);
}

/* It stays the same when the stored text arrives in a directory that had none. */
static uint64_t fingerprint_of(const struct buf texts[RULE_FILES]) {
    const uint64_t shared = hash_text(&texts[RULES_SHARED]), stored = hash_text(&texts[RULES_STORED]);
    return 2 * hash_text(&texts[RULES_OWN]) + shared + (stored != shared ? stored : 0);
}

/* A new generation ends the passes that have listed with the old rules, so that they write no unmarked row. */
static int replace_rules(struct two_way *sync) {
    struct ignore_state *state = &sync->ignore;
    const uint64_t fingerprint = fingerprint_of(state->texts);
    if (state->rules && fingerprint == state->fingerprint) {
        return CLI_DONE;
    }
    struct ignore_rules *rules = calloc(1, sizeof(*rules));
    CHECK(rules);
    rules->users = 1;
    if (compile(sync, rules) != CLI_DONE) {
        ignore_drop(rules);
        return CLI_FAILED;
    }
    ignore_drop(state->rules);
    state->rules = rules;
    state->fingerprint = fingerprint;
    sync->generation++;
    return CLI_DONE;
}

/* ---- files ------------------------------------------------------------------------------------------------------- */

/* Returns an errno. */
static int read_text(int fd, struct buf *out) {
    uint8_t bytes[READ_SIZE];
    struct stat st;
    ssize_t size = 0;
    if (fstat(fd, &st) != 0) {
        return errno;
    }
    if (!S_ISREG(st.st_mode)) {
        return EISDIR;
    }
    while (out->error == 0 && (size = read(fd, bytes, sizeof(bytes))) > 0) {
        buf_append(out, bytes, (size_t)size);
    }
    return size < 0 ? errno : 0;
}

/* Another member can make the shared file a link, a directory or unreadable. That must stop no sync. */
static bool counts_as_missing(enum rule_file file, int error) {
    if (error == ENOENT || error == ENOTDIR) {
        return true;
    }
    return file == RULES_SHARED && (error == ELOOP || error == EISDIR || error == EACCES);
}

static int read_file(struct two_way_pass *pass, enum rule_file file) {
    struct two_way *sync = pass->sync;
    struct buf *text = &sync->ignore.texts[file];
    const int flags = O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC;
    buf_release(text);
    buf_init(text, TEXT_SIZE_MAX);
    if (sync->root < 0) {
        return CLI_DONE;
    }
    const int fd =
        file == RULES_OWN ? openat(sync->root, paths[file], flags) : safe_open(sync->root, paths[file], flags);
    const int error = fd < 0 ? errno : read_text(fd, text);
    sys_close(fd);
    if (error == 0 || counts_as_missing(file, error)) {
        return CLI_DONE;
    }
    return transfer_error(&pass->up, pass->up.from, paths[file], strerror(error));
}

/* The marks must last, even if the swarm is unreachable. */
int ignore_refresh(struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    struct ignore_state *state = &sync->ignore;
    TRY(read_file(pass, RULES_OWN));
    TRY(read_file(pass, RULES_SHARED));
    TRY(replace_rules(sync));
    if (state->marked_generation != sync->generation) {
        unseen_mark_excluded(&sync->base, &state->rules->filter);
        state->marked_generation = sync->generation;
    }
    return home_save(sync);
}

void ignore_forget_stored(struct two_way *sync) {
    buf_release(&sync->ignore.texts[RULES_STORED]);
    sync->ignore.stored_stamp = 0;
}

/* Returns the listed version of the shared file, unless the directory has it. */
static const struct tree_entry *find_new_version(const struct two_way_pass *pass) {
    const struct tree_entry *stored = entries_find(&pass->up.destination, IGNORE_SHARED_PATH, false);
    const uint64_t key = rows_key((struct row_path){IGNORE_SHARED_PATH, false});
    struct agreed_row row;
    if (!stored || pass->sync->ignore.texts[RULES_SHARED].size == 0) {
        return stored;
    }
    const bool has_row = rows_get(&pass->sync->base, key, IGNORE_SHARED_PATH, &row);
    return has_row && row.stamp[SIDE_STORED] == stamp_of_stored(stamp_of_version(&stored->version)) ? NULL : stored;
}

int ignore_read_stored(struct two_way_pass *pass) {
    struct ignore_state *state = &pass->sync->ignore;
    if (pass->up.is_partial && !entries_find(&pass->scope.paths, IGNORE_SHARED_PATH, true)) {
        return CLI_DONE;
    }
    const struct tree_entry *stored = find_new_version(pass);
    if (!stored) {
        ignore_forget_stored(pass->sync);
        return CLI_DONE;
    }
    if (state->stored_stamp == stamp_of_stored(stamp_of_version(&stored->version))) {
        return CLI_DONE;
    }
    struct stored_record record = {.path = IGNORE_SHARED_PATH, .size_max = TEXT_SIZE_MAX};
    TRY(store_read_record(pass, &record));
    ignore_forget_stored(pass->sync);
    state->texts[RULES_STORED] = record.content;
    state->stored_stamp = record.stamp;
    return CLI_DONE;
}

void ignore_release(struct ignore_state *state) {
    ignore_drop(state->rules);
    for (enum rule_file file = 0; file < RULE_FILES; file++) {
        buf_release(&state->texts[file]);
    }
}

/* ---- for passes -------------------------------------------------------------------------------------------------- */

bool ignore_adopt(struct two_way_pass *pass) {
    struct ignore_rules *rules = pass->sync->ignore.rules;
    if (pass->rules == rules) {
        return false;
    }
    ignore_drop(pass->rules);
    pass->rules = rules;
    rules->users++;
    pass->up_options.filter = pass->down_options.filter = rules->filter;
    return true;
}

struct filter *ignore_filter(const struct two_way *sync) {
    return sync->ignore.rules ? &sync->ignore.rules->filter : &sync->params.options->filter;
}

/* A path that the options exclude is never deleted, whatever it is. */
static bool is_junk(const struct two_way_pass *pass, struct row_path path) {
    const struct filter *filter = &pass->rules->filter;
    if (filter_judge(&pass->sync->params.options->filter, path.path, path.is_directory) != FILTER_TAKEN) {
        return false;
    }
    for (const struct filter_rule *rule = filter->rules; rule < filter->rules + filter->count; rule++) {
        if (rule->is_junk && filter_rule_applies(rule, path.path)) {
            return true;
        }
    }
    return false;
}

void ignore_find_junk(struct two_way_pass *pass) {
    EACH_ITEM(item, pass) {
        const struct tree_entry *local = item->entry[SIDE_LOCAL];
        const bool may_lose_directory = item->parent->state == ITEM_NEW && !item->parent->entry[SIDE_STORED];
        if (!item->is_ignored || !may_lose_directory || local->is_mount || !is_junk(pass, item_path(item))) {
            continue;
        }
        item->is_junk =
            !S_ISREG(local->metadata.mode) || live_find_writer(pass->sync->root, local->path) != WRITER_PRESENT;
    }
}

bool ignore_poll(struct two_way *sync) {
    char path[2 * PATH_MAX];
    struct stat st;
    (void)snprintf(path, sizeof(path), "%s/" IGNORE_OWN_PATH, sync->params.directory->root);
    const uint64_t stamp = fstatat(AT_FDCWD, path, &st, 0) == 0 ? read_stamp(&(const struct volume){0}, &st) : 0;
    const bool has_changed = stamp != sync->ignore.polled_stamp;
    sync->ignore.polled_stamp = stamp;
    return has_changed;
}
