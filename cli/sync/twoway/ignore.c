/* Keeps the filter of a sync current. This machine's file decides first, and then the options. After those, any version
 * of the shared file may ignore a path: the local one, a stored one that has not arrived, and the conflict copies.
 * While one of those cannot be used, any path may be private, so only the rules themselves travel. */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/sync/twoway/internal.h"
#include "cli/tree/copy/ignore_files.h"
#include "cli/tree/disk/live_files.h"
#include "cli/tree/list/filter_file.h"
#include "cli/tree/list/scan.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "crypto/prefix.h"
#include "node/base/codec.h"
#include "node/system/libc.h"
#include "node/system/system.h"
#include "node/text/text.h"

#define TEXT_SIZE_MAX 65536
#define SHARED_RULES_MAX 1000 /* Each costs time for every path, on every machine. */
#define READ_SIZE 4096
#define OPEN_FLAGS (O_RDONLY | O_NONBLOCK | O_NOCTTY)
#define LISTINGS_MAX 4
#define MISTAKE_SIZE (PATH_MAX + TEXT_CAUSE_SIZE)
#define CONFLICT_START IGNORE_SHARED_PATH ".conflict-"

/* A filter tells its files apart by these addresses. */
static const char paths[RULE_FILES][sizeof(CONFLICT_START "*")] = {[RULES_OWN] = IGNORE_OWN_PATH,
                                                                   [RULES_SHARED] = IGNORE_SHARED_PATH,
                                                                   [RULES_STORED] = IGNORE_SHARED_PATH,
                                                                   [RULES_CONFLICTING] = CONFLICT_START "*"};

/* ---- rules ------------------------------------------------------------------------------------------------------- */

struct ignore_rules {
    unsigned users;
    struct filter files[RULE_FILES];
    struct filter exemption; /* The shared file does not ignore itself. */
    struct filter filter;    /* It borrows the rules of the options, and of those. */
    bool is_unusable[RULE_FILES];
    char mistake[MISTAKE_SIZE]; /* the first unusable file and its cause; or empty */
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

struct rule_text {
    enum rule_file file;
    const char *name;
    const uint8_t *bytes;
    size_t size;
    int error; /* why it was not read */
};

/* `line` is 0 for the whole file. A bad line of a shared file leaves its other lines in use. */
static void note_mistake(const struct two_way *sync, const struct rule_text *source, size_t line, const char *cause,
                         struct ignore_rules *rules) {
    const char *root = source->file == RULES_STORED ? sync->params.folder->root : sync->params.directory->root;
    const char *slash = root[strlen(root) - 1] == '/' ? "" : "/";
    char place[sizeof(":") + 3 * sizeof(line)] = "";
    if (line > 0) {
        (void)snprintf(place, sizeof(place), ":%zu", line);
    }
    if (line > 0 && source->file != RULES_OWN) {
        cli_warning("%s%s%s%s is not used: %s", root, slash, source->name, place, cause);
        return;
    }
    rules->is_unusable[source->file] = true;
    if (rules->mistake[0] == '\0') {
        (void)snprintf(rules->mistake, sizeof(rules->mistake), "%s%s%s%s: %s", root, slash, source->name, place, cause);
    }
}

static const char *why_unread(int error) {
    if (error == EFBIG) {
        return "it is larger than 64 KiB; shorten it";
    }
    return error == ELOOP ? "it is a symbolic link; replace it with a file" : strerror(error);
}

static void compile_text(const struct two_way *sync, const struct rule_text *source, struct ignore_rules *rules) {
    struct filter *filter = &rules->files[source->file];
    struct filter_file_error refused;
    struct text text;
    if (source->error != 0) {
        note_mistake(sync, source, 0, why_unread(source->error), rules);
        return;
    }
    if (source->size == 0) {
        return;
    }
    const int error = text_decode(source->bytes, source->size, TEXT_LINES, &text);
    if (error != 0) {
        note_mistake(sync, source, 0, text_strerror(&text, error), rules);
        return;
    }
    filter->reads_as_windows = sync->params.options->filter.reads_as_windows;
    if (!filter_file_add(filter, paths[source->file], text.bytes, &refused)) {
        note_mistake(sync, source, refused.line, refused.cause, rules);
    }
    text_release(&text);
    if (source->file != RULES_OWN && filter->count > SHARED_RULES_MAX) {
        filter_release(filter);
        note_mistake(sync, source, 0, "it has more than 1,000 patterns; remove some", rules);
    }
}

static void compile_file(const struct two_way *sync, enum rule_file file, struct ignore_rules *rules) {
    const struct buf *bytes = &sync->ignore.texts[file];
    struct rule_text source = {.file = file, .name = paths[file], .bytes = bytes->bytes, .size = bytes->size};
    if (bytes->error != 0) {
        source.error = EFBIG;
    } else if (file == RULES_SHARED) {
        source.error = sync->ignore.shared_error;
    }
    if (file != RULES_CONFLICTING || source.error != 0) {
        compile_text(sync, &source, rules);
        return;
    }

    struct cbor_reader copies;
    cbor_reader_init(&copies, bytes->bytes, bytes->size);
    while (copies.offset < copies.size) {
        size_t name_size;
        source.name = (const char *)cbor_get_bytes(&copies, SIZE_MAX, &name_size);
        source.error = (int)cbor_get_uint(&copies, INT_MAX);
        source.bytes = cbor_get_bytes(&copies, SIZE_MAX, &source.size);
        CHECK(!copies.error);
        compile_text(sync, &source, rules);
    }
}

static int compile(const struct two_way *sync, struct ignore_rules *rules) {
    const struct filter *options = &sync->params.options->filter;
    size_t count = 0;
    for (enum rule_file file = 0; file < RULE_FILES; file++) {
        compile_file(sync, file, rules);
        count += rules->files[file].count;
    }
    if (rules->is_unusable[RULES_OWN]) {
        cli_error("sync: %s", rules->mistake);
        return CLI_FAILED;
    }
    if (count > rules->files[RULES_OWN].count) {
        CHECK(filter_add(&rules->exemption, FILTER_INCLUDE, "/" IGNORE_SHARED_PATH, NULL) == 0);
    }
    borrow_rules(&rules->filter, &rules->files[RULES_OWN]);
    borrow_rules(&rules->filter, options);
    borrow_rules(&rules->filter, &rules->exemption);
    for (enum rule_file file = RULES_SHARED; file < RULE_FILES; file++) {
        borrow_rules(&rules->filter, &rules->files[file]);
    }
    return CLI_DONE;
}

static uint64_t hash_text(const struct buf *text) {
    struct digest digest;
    if (text->size == 0) {
        return text->error != 0;
    }
    digest_of(text->bytes, text->size, &digest);
    return get_u64(digest.bytes) + (text->error != 0);
}

/* It stays the same when the stored text arrives in a directory that had none. */
static uint64_t fingerprint_of(const struct ignore_state *state) {
    const struct buf *texts = state->texts;
    const uint64_t shared = hash_text(&texts[RULES_SHARED]), stored = hash_text(&texts[RULES_STORED]);
    const uint64_t others = 2 * hash_text(&texts[RULES_OWN]) + 3 * hash_text(&texts[RULES_CONFLICTING]);
    return others + shared + (stored != shared ? stored : 0) + (uint64_t)state->shared_error;
}

/* A new generation ends the passes that have listed with the old rules, so that they write no unmarked row. */
static int replace_rules(struct two_way *sync) {
    struct ignore_state *state = &sync->ignore;
    const uint64_t fingerprint = fingerprint_of(state);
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

/* Appends the file, and closes it. `fd` may be the -1 of a failed open. Returns an errno, but 0 for a missing file. */
static int read_text(int fd, struct buf *out) {
    uint8_t bytes[READ_SIZE];
    struct stat st;
    ssize_t size = fd >= 0 && fstat(fd, &st) == 0 ? 1 : -1;
    if (size > 0 && !S_ISREG(st.st_mode)) {
        errno = EISDIR;
        size = -1;
    }
    while (size > 0 && out->error == 0) {
        size = read(fd, bytes, sizeof(bytes));
        buf_append(out, bytes, (size_t)MAX(size, 0));
    }
    const int error = size < 0 ? errno : 0;
    sys_close(fd);
    return error == ENOENT || error == ENOTDIR ? 0 : error;
}

static struct buf *empty_text(struct two_way *sync, enum rule_file file) {
    struct buf *text = &sync->ignore.texts[file];
    buf_release(text);
    buf_init(text, TEXT_SIZE_MAX);
    return text;
}

static int read_own(struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    struct buf *text = empty_text(sync, RULES_OWN);
    (void)ignore_poll(sync);
    const int error = read_text(openat(sync->root, IGNORE_OWN_PATH, OPEN_FLAGS | O_CLOEXEC), text);
    return error == 0 ? CLI_DONE : transfer_error(&pass->up, pass->up.from, IGNORE_OWN_PATH, strerror(error));
}

/* Another member can make a shared file a link, a directory or unreadable. Its correction must still arrive. */
static int read_shared(struct two_way_pass *pass, const char *name, struct buf *text, int *ret_error) {
    *ret_error = read_text(safe_open(pass->sync->root, name, OPEN_FLAGS), text);
    if (*ret_error == 0 || *ret_error == ELOOP || *ret_error == EISDIR || *ret_error == EACCES) {
        return CLI_DONE;
    }
    return transfer_error(&pass->up, pass->up.from, name, strerror(*ret_error));
}

/* The marks must last, even if the swarm is unreachable. */
static int refresh(struct two_way_pass *pass) {
    struct two_way *sync = pass->sync;
    struct ignore_state *state = &sync->ignore;
    if (sync->root >= 0) {
        TRY(read_own(pass));
        TRY(read_shared(pass, IGNORE_SHARED_PATH, empty_text(sync, RULES_SHARED), &state->shared_error));
    }
    TRY(replace_rules(sync));
    if (state->marked_generation != sync->generation) {
        unseen_mark_excluded(&sync->base, &state->rules->filter);
        state->marked_generation = sync->generation;
    }
    return home_save(sync);
}

static bool lists_conflict_copy(const struct two_way_pass *pass) {
    const struct tree_entries *marked = &pass->scope.paths;
    const size_t at = entries_position(marked, CONFLICT_START, true);
    return !pass->up.is_partial || (at < marked->count && starts_with(marked->all[at]->path, CONFLICT_START));
}

/* Each copy has its own encoding, so they stay apart: as a name, an errno and the content. */
static int read_conflict_copy(struct two_way_pass *pass, const char *name, struct buf *out) {
    struct buf text;
    int error;
    buf_init(&text, TEXT_SIZE_MAX);
    const int exit_code = read_shared(pass, name, &text, &error);
    cbor_put_bytes(out, name, strlen(name) + 1);
    cbor_put_uint(out, (uint64_t)(text.error != 0 ? EFBIG : error));
    cbor_put_bytes(out, text.bytes, text.size);
    buf_release(&text);
    return exit_code;
}

/* A rule that has lost a conflict may protect private files, so it holds until a user deletes that copy. */
static int read_conflict_copies(struct two_way_pass *pass) {
    struct tree_entries names = {0};
    struct buf *text = empty_text(pass->sync, RULES_CONFLICTING);
    const int error = scan_names(pass->sync->root, &names);
    int exit_code = error == 0 ? CLI_DONE : transfer_error(&pass->up, pass->up.from, "", strerror(error));
    for (size_t i = 0; i < names.count && exit_code == CLI_DONE; i++) {
        if (starts_with(names.all[i]->path, CONFLICT_START)) {
            exit_code = read_conflict_copy(pass, names.all[i]->path, text);
        }
    }
    entries_release(&names);
    return exit_code;
}

static void forget_stored(struct two_way *sync) {
    (void)empty_text(sync, RULES_STORED);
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

static int read_stored_version(struct two_way_pass *pass) {
    struct ignore_state *state = &pass->sync->ignore;
    const struct tree_entry *stored = find_new_version(pass);
    if (!stored) {
        forget_stored(pass->sync);
        return CLI_DONE;
    }
    if (state->stored_stamp == stamp_of_stored(stamp_of_version(&stored->version))) {
        return CLI_DONE;
    }
    if (stored->size > TEXT_SIZE_MAX) {
        forget_stored(pass->sync);
        state->texts[RULES_STORED].error = ERR_TOO_LARGE;
        return CLI_DONE;
    }
    struct stored_record record = {.path = IGNORE_SHARED_PATH, .size_max = TEXT_SIZE_MAX};
    TRY(store_read_record(pass, &record));
    forget_stored(pass->sync);
    state->texts[RULES_STORED] = record.content;
    state->stored_stamp = record.stamp;
    return CLI_DONE;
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

void ignore_release(struct ignore_state *state) {
    ignore_drop(state->rules);
    key_set_clear(&state->kept);
    for (enum rule_file file = 0; file < RULE_FILES; file++) {
        buf_release(&state->texts[file]);
    }
}

/* ---- for passes -------------------------------------------------------------------------------------------------- */

static void adopt(struct two_way_pass *pass) {
    struct ignore_rules *rules = pass->sync->ignore.rules;
    rules->users++;
    ignore_drop(pass->rules);
    pass->rules = rules;
    pass->up_options.filter = pass->down_options.filter = rules->filter;
}

/* Other rules may concern any path. */
static int update(struct two_way_pass *pass, bool can_list_again) {
    const uint64_t fingerprint = pass->sync->ignore.fingerprint;
    const int exit_code = refresh(pass);
    if (fingerprint != pass->sync->ignore.fingerprint && !(can_list_again && scope_is_whole(&pass->scope))) {
        pass_repeat_whole(pass);
    }
    return exit_code;
}

int ignore_begin(struct two_way_pass *pass) {
    TRY(update(pass, true));
    adopt(pass);
    return CLI_DONE;
}

/* A second look at the local files also reveals one that was half written. */
int ignore_list(struct two_way_pass *pass) {
    for (int attempt = 0; attempt < LISTINGS_MAX; attempt++) {
        TRY(read_listings(pass));
        if (!pass->up.is_partial || entries_find(&pass->scope.paths, IGNORE_SHARED_PATH, true)) {
            TRY(read_stored_version(pass));
        }
        if (lists_conflict_copy(pass)) {
            TRY(read_conflict_copies(pass));
        }
        TRY(update(pass, true));
        if (pass->rules == pass->sync->ignore.rules) {
            struct transfer *up = &pass->up;
            up->ignored = pass->sync->params.watches
                              ? 0
                              : ignore_files_count(up, &pass->sync->params.options->filter, &up->destination);
            return CLI_DONE;
        }
        adopt(pass);
    }
    cli_error("sync: the ignore rules of %s keep changing; retry", pass->up.from);
    return CLI_FAILED;
}

static bool is_paused(const struct two_way_pass *pass) {
    return pass->rules->mistake[0] != '\0';
}

void ignore_defer_files(struct two_way_pass *pass) {
    if (!is_paused(pass)) {
        return;
    }
    EACH_ITEM(item, pass) {
        const char *path = item_entry(item)->path;
        const bool has_rules = strcmp(path, IGNORE_SHARED_PATH) == 0 || starts_with(path, CONFLICT_START);
        if (item->state == ITEM_NEW && !has_rules) {
            item->state = ITEM_DEFERRED;
        }
    }
}

/* A conflict copy would travel too. */
void ignore_withhold_mistakes(struct two_way_pass *pass) {
    if (!is_paused(pass)) {
        return;
    }
    EACH_ITEM(item, pass) {
        const bool is_copy = starts_with(item_entry(item)->path, CONFLICT_START);
        const bool spreads = item->step == STEP_PUT || item->step == STEP_SET_ASIDE || item->step == STEP_FETCH_ASIDE;
        if (item->state == ITEM_OPEN && spreads &&
            pass->rules->is_unusable[is_copy ? RULES_CONFLICTING : RULES_SHARED]) {
            item->state = ITEM_DEFERRED;
        }
    }
}

int ignore_report_mistake(const struct two_way_pass *pass) {
    const char *mistake = pass->sync->ignore.rules->mistake;
    if (mistake[0] == '\0') {
        return CLI_DONE;
    }
    cli_error("sync: %s; no other file is synced until it is corrected", mistake);
    return CLI_FAILED;
}

/* The stored version still counts if the directory has it, but cannot read it. */
int ignore_review(struct two_way_pass *pass) {
    const uint64_t key = rows_key((struct row_path){IGNORE_SHARED_PATH, false});
    EACH_ITEM(item, pass) {
        if (item->key != key || item->state != ITEM_DONE) {
            continue;
        }
        if (item->step == STEP_SET_ASIDE) {
            TRY(read_conflict_copies(pass));
        } else if (step_deletes(item->step) || pass->sync->ignore.shared_error == 0) {
            forget_stored(pass->sync);
        }
    }
    if (pass->rules->is_unusable[RULES_CONFLICTING]) {
        TRY(read_conflict_copies(pass));
    }
    return update(pass, false);
}

void ignore_note_kept(const struct two_way_pass *pass) {
    struct key_set *kept = &pass->sync->ignore.kept;
    if (!pass->up.is_partial) {
        key_set_clear(kept);
    }
    EACH_ITEM(item, pass) {
        const bool is_kept = item->has_ignored && item->state == ITEM_OPEN && item->step == STEP_NONE;
        if (is_kept && !key_set_has(kept, item->key)) {
            key_set_add(kept, item->key);
        }
    }
}

bool ignore_covers_mark(struct two_way *sync, const char *path) {
    struct filter *filter = sync->ignore.rules ? &sync->ignore.rules->filter : &sync->params.options->filter;
    const char *slash = strrchr(path, '/');
    char directory[PATH_MAX];
    if (strcmp(path, IGNORE_SHARED_PATH) == 0 || strcmp(path, CONFIRMED_PATH) == 0) {
        return false;
    }
    if (filter_judge(filter, path, false) != FILTER_EXCLUDED || filter_descends(filter, path)) {
        return false;
    }
    (void)snprintf(directory, sizeof(directory), "%.*s", slash ? (int)(slash - path) : 0, path);
    return !key_set_has(&sync->ignore.kept, rows_key((struct row_path){directory, true}));
}

/* Any other rule keeps a file, also one that could be junk. So does an option. */
static bool is_only_junk(const struct two_way_pass *pass, const char *path) {
    const struct filter *filter = &pass->rules->filter;
    bool is_junk = false;
    for (const struct filter_rule *rule = filter->rules; rule < filter->rules + filter->count; rule++) {
        const bool applies = rule->kind == FILTER_EXCLUDE && filter_rule_applies(rule, path);
        if (applies && !rule->is_junk) {
            return false;
        }
        is_junk |= applies;
    }
    return is_junk && filter_judge(&pass->sync->params.options->filter, path, false) == FILTER_TAKEN;
}

/* A directory may have anything in it, even a mounted disk. */
void ignore_find_junk(struct two_way_pass *pass) {
    EACH_ITEM(item, pass) {
        const struct tree_entry *local = item->entry[SIDE_LOCAL];
        const bool may_lose_directory = item->parent->state == ITEM_NEW && !item->parent->entry[SIDE_STORED];
        if (item->is_ignored && may_lose_directory && !local->is_directory && is_only_junk(pass, local->path)) {
            item->is_junk = live_find_writer(pass->sync->root, local->path) != WRITER_PRESENT;
        }
    }
}
