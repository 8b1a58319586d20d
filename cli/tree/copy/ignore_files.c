/* See ignore_files.h. */
#include "cli/tree/copy/ignore_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/tree/list/ignore_text.h"
#include "cli/tree/list/remote_index.h"
#include "cli/tree/list/scan.h"
#include "cli/tree/list/timed_listing.h"
#include "cli/tree/plan/ignored.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/system/libc.h"
#include "node/system/system.h"

/* An ignore file that is being read. */
struct rules_place {
    const struct tree_side *side;
    const struct tree_entry *directory; /* to which its patterns refer */
    const char *name;                   /* below that directory */
};

void ignore_files_begin(struct transfer *t, struct tree_scope *scope) {
    if (t->options->no_ignore) {
        return;
    }
    t->ignore.filter = t->options->filter;
    t->ignore.filter.next = &t->ignore.rules.head;
    t->filter = &t->ignore.filter;
    if (!t->source_side.tree->swarm || !t->target_side.tree->swarm) {
        ignore_text_name_root(&t->ignore.rules, t->source_side.tree->swarm ? t->to : t->from);
    }
    for (size_t i = 0; i < scope->paths.count; i++) {
        if (ignore_is_rules_path(scope->paths.all[i]->path)) {
            scope_make_whole(scope);
        }
    }
}

void ignore_files_release(struct transfer *t) {
    ignore_set_release(&t->ignore.rules);
    ignore_set_release(&t->ignore.guards);
}

/* ---- from text to rules ------------------------------------------------------------------------------------------ */

static bool is_source(const struct tree_side *side) {
    return side == &side->transfer->source_side;
}

static struct ignore_set *set_of(const struct tree_side *side) {
    struct transfer *t = side->transfer;
    return side->tree->swarm && !is_source(side) ? &t->ignore.guards : &t->ignore.rules;
}

/* The caller frees the result. */
static char *path_of(const struct rules_place *place) {
    return entries_join(entry_stored_path(place->directory), place->name);
}

/* Writes the file as the user knows it. */
static const char *shown_name(const struct rules_place *place, char out[2 * PATH_MAX]) {
    const char *root = place->side->tree->root, *directory = place->directory->path;
    (void)snprintf(out, 2 * PATH_MAX, "%s%s%s%s%s", root, root[strlen(root) - 1] == '/' ? "" : "/", directory,
                   directory[0] != '\0' ? "/" : "", place->name);
    return out;
}

/* `separator` is empty before the mistake of a file, which has its own. */
static int refuse(const struct rules_place *place, const char *separator, const char *cause) {
    char name[2 * PATH_MAX];
    cli_error("%s: %s%s%s; nothing is changed until it can be used, or you give --no-ignore",
              place->side->transfer->options->command, shown_name(place, name), separator, cause);
    return CLI_FAILED;
}

static int check_count(const struct rules_place *place) {
    if (set_of(place->side)->count > IGNORE_FILES_MAX) {
        return refuse(place, ": ", "the tree has more than 10,000 such files; merge some");
    }
    return CLI_DONE;
}

/* ---- local files ------------------------------------------------------------------------------------------------- */

/* Returns an errno if it cannot read the file. If that changes during a run, all of its versions apply. */
static int find_local(const struct rules_place *place, int directory) {
    struct transfer *t = place->side->transfer;
    struct ignore_file *file;
    char *path = path_of(place);
    const int error = ignore_text_read(&t->ignore.rules, path, directory, place->name, &file);
    free(path);
    if (t->ignore.exit_code != CLI_DONE) {
        return error;
    }
    if (error == EBUSY) {
        t->ignore.exit_code = refuse(place, ": ", ignore_text_strerror(error));
    } else if (file) {
        t->ignore.exit_code = file->mistake ? refuse(place, "", file->mistake) : check_count(place);
    }
    return error;
}

int ignore_files_enter(void *ctx, const struct tree_entry *directory, int fd) {
    const struct tree_side *side = ctx;
    if (side->transfer->options->no_ignore) {
        return 0;
    }
    const int error = find_local(&(const struct rules_place){side, directory, IGNORE_SHARED_PATH}, fd);
    if (error != 0) {
        return error;
    }
    /* Another user's two-way sync keeps its state private. */
    const int own_error = find_local(&(const struct rules_place){side, directory, IGNORE_OWN_PATH}, fd);
    return own_error == EACCES ? 0 : own_error;
}

/* An editor may have been replacing the file when the scan entered its directory. */
static int read_local_again(const struct rules_place *place) {
    const int fd = safe_open(place->side->root, place->directory->path, O_PATH | O_DIRECTORY);
    const int error = fd < 0 ? errno : find_local(place, fd);
    sys_close(fd);
    if (error != 0 && error != ENOENT && error != ENOTDIR && place->side->transfer->ignore.exit_code == CLI_DONE) {
        return refuse(place, ": ", strerror(error));
    }
    return place->side->transfer->ignore.exit_code;
}

/* ---- stored files ------------------------------------------------------------------------------------------------ */

/* It ends as soon as the content is too large. */
static int read_content(struct shoal_op *get, struct buf *out) {
    const uint8_t *bytes;
    size_t size;
    int rc = 0;
    while (out->size <= IGNORE_TEXT_MAX && (rc = shoal_read(get, &bytes, &size)) == 0) {
        buf_append(out, bytes, MIN(size, IGNORE_TEXT_MAX + 1 - out->size));
        CHECK(!out->error);
    }
    return rc;
}

/* A mistake was made on another machine, so it stops only the deletions. */
static int take_stored(const struct rules_place *place, struct shoal_op *get, const struct shoal_file *file) {
    const char *cause = S_ISLNK(file->attributes.mode) ? IGNORE_IS_LINK : NULL;
    char name[2 * PATH_MAX];
    struct buf bytes;
    buf_init(&bytes, IGNORE_TEXT_MAX + 1);
    const int exit_code = transfer_report(place->side->transfer, get, read_content(get, &bytes));
    if (exit_code != CLI_DONE) {
        buf_release(&bytes);
        (void)refuse(place, ": ", "it is unreadable");
        return exit_code;
    }
    char *path = path_of(place);
    const struct ignore_content content = {bytes.bytes, bytes.size, cause};
    const char *mistake = ignore_text_add(set_of(place->side), path, content, IGNORE_STORED)->mistake;
    if (mistake) {
        cli_warning("%s%s; until then, nothing in that directory is deleted", shown_name(place, name), mistake);
    }
    free(path);
    buf_release(&bytes);
    return check_count(place);
}

/* `listed` is NULL if the listing need not show the file. */
static int read_stored(const struct rules_place *place, const struct tree_entry *listed) {
    const struct tree_side *side = place->side;
    const char *directory = place->directory->path;
    const struct shoal_file *file;
    char name[2 * REMOTE_NAME_SIZE];
    (void)snprintf(name, sizeof(name), "%s%s%s%s", side->tree->root, directory, directory[0] != '\0' ? "/" : "",
                   place->name);
    if (!listed && (shoal_check_name(name, strlen(name), NULL) != 0 || !remote_name_fits_encrypted(name))) {
        return CLI_DONE;
    }
    struct shoal_get_options options = {.size = sizeof(options)};
    if (listed && side->transfer->options->at_ms != LISTING_NOW) {
        options.version = listed->version;
    }
    struct shoal_op *get = shoal_get(side->shoal, listed ? listed->name : name, &options);
    const int rc = shoal_file_info(get, &file);
    const bool is_absent = !listed && (rc == SHOAL_ERR_NOT_FOUND || (rc == SHOAL_ERR_DENIED && side->is_restricted));
    int exit_code = CLI_DONE;
    if (rc == 0) {
        exit_code = take_stored(place, get, file);
    } else if (!is_absent) {
        exit_code = transfer_report(side->transfer, get, rc);
    }
    if (rc != 0 && listed) {
        (void)refuse(place, ": ", "it is unreadable");
    }
    shoal_op_free(get);
    return exit_code;
}

static int read_in(const struct rules_place *place, const struct tree_scope *scope,
                   const struct tree_entries *listing) {
    const struct tree_side *side = place->side;
    const struct filter *filter = side->transfer->filter;
    char *path = entries_join(place->directory->path, place->name);
    const struct tree_entry *listed = entries_find(listing, path, false);
    const bool is_superseded = side->tree->swarm && !is_source(side) &&
                               ignore_set_find(&side->transfer->ignore.rules, path, IGNORE_LOCAL | IGNORE_STORED);
    free(path);
    const bool may_exist = listed || scope_is_partial(scope, place->directory->path);
    if (!may_exist || is_superseded || !filter_descends(filter, entry_stored_path(place->directory))) {
        return CLI_DONE;
    }
    return side->tree->swarm ? read_stored(place, listed) : read_local_again(place);
}

/* A local target matters only if the run would delete the file. */
static int refuse_misnamed(const struct tree_side *side, const struct tree_entry *file) {
    const struct transfer *t = side->transfer;
    const char *cause = side->tree->swarm ? NULL : ignore_set_why_misnamed(&t->ignore.rules, entry_stored_path(file));
    if (!cause) {
        return CLI_DONE;
    }
    if (!is_source(side) && (!t->options->plan.delete_extra || entries_find(&t->source, file->path, false))) {
        return CLI_DONE;
    }
    return refuse(&(const struct rules_place){side, file->parent, sys_base_name(file->path)}, ": ", cause);
}

int ignore_files_read(struct tree_side *side, const struct tree_scope *scope, const struct tree_entries *listing) {
    const struct transfer *t = side->transfer;
    const bool shows_names = side->tree->swarm ? !side->tree->swarm->ciphertext : side->root >= 0;
    TRY(t->ignore.exit_code);
    for (size_t i = 0; !t->options->no_ignore && shows_names && i < listing->count; i++) {
        const struct tree_entry *entry = listing->all[i];
        if (entry->is_directory && entry->state == ENTRY_PRESENT) {
            TRY(read_in(&(const struct rules_place){side, entry, IGNORE_SHARED_PATH}, scope, listing));
        } else if (!entry->is_directory) {
            TRY(refuse_misnamed(side, entry));
        }
    }
    return CLI_DONE;
}

/* ---- counting ---------------------------------------------------------------------------------------------------- */

struct ignored_count {
    struct filter *filter, *patterns;
    const struct tree_entries *counted; /* the other side's listing, if its files are in `files` */
    uint64_t files;
};

static void count_file(struct ignored_count *c, const char *path, const char *stored_path) {
    const bool is_counted = c->counted && entries_find(c->counted, path, false);
    c->files += !is_counted && filter_judge(c->patterns, stored_path, false) == FILTER_TAKEN;
}

static bool is_directory(DIR *listing, const struct dirent *child) {
    struct stat st;
    if (child->d_type != DT_UNKNOWN) {
        return child->d_type == DT_DIR;
    }
    return fstatat(dirfd(listing), child->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(st.st_mode);
}

static void count_directory(struct ignored_count *c, DIR *listing, const char *path, struct tree_entries *queue) {
    for (const struct dirent *child; (child = readdir(listing)) != NULL;) {
        char *below = entries_join(path, child->d_name);
        if (!is_directory(listing, child)) {
            count_file(c, below, below);
        } else if (scan_is_real_name(child->d_name) && filter_descends(c->patterns, below)) {
            (void)entries_add(queue, below, true);
        }
        free(below);
    }
}

/* It reads only names, because such a directory is often large. */
static void count_skipped(struct ignored_count *c, int root, const struct tree_entry *top) {
    struct tree_entries queue = {0};
    (void)entries_add(&queue, top->path, true);
    for (size_t i = 0; i < queue.count; i++) {
        struct stat st;
        DIR *listing = top->is_mount ? NULL : safe_open_listing(root, queue.all[i]->path);
        if (listing && fstat(dirfd(listing), &st) == 0 && st.st_dev == top->device) {
            count_directory(c, listing, queue.all[i]->path, &queue);
        } else {
            c->files++;
        }
        if (listing) {
            (void)closedir(listing);
        }
    }
    entries_release(&queue);
}

static bool is_ignored_file(struct filter *filter, const struct tree_entry *entry) {
    if ((entry->hints.is_kept || entry->hints.is_doubted) && !ignore_is_rules_path(entry->path)) {
        return true;
    }
    return filter_judge(filter, entry_stored_path(entry), false) == FILTER_EXCLUDED;
}

static void count_listing(struct ignored_count *c, const struct tree_entries *listing, int root) {
    for (size_t i = 0; i < listing->count; i++) {
        const struct tree_entry *entry = listing->all[i];
        if (!entry->is_directory && is_ignored_file(c->filter, entry)) {
            count_file(c, entry->path, entry_stored_path(entry));
        } else if (entry->state == ENTRY_NOT_WALKED && filter_descends(c->patterns, entry_stored_path(entry))) {
            count_skipped(c, root, entry);
        }
    }
}

/* A stored listing has all its files, so it comes first. */
uint64_t ignore_files_count(const struct transfer *t, struct filter *patterns, const struct tree_entries *target) {
    struct ignored_count c = {.filter = t->filter, .patterns = patterns};
    const bool stores = t->options->plan.direction == PLAN_STORE;
    if (!(t->filter->next && t->filter->next->next) && t->ignore.guards.count == 0) {
        return 0;
    }
    count_listing(&c, stores ? target : &t->source, -1);
    c.counted = stores ? target : &t->source;
    count_listing(&c, stores ? &t->source : target, stores ? t->source_side.root : t->target_side.root);
    return c.files;
}

/* ---- before the plan --------------------------------------------------------------------------------------------- */

static void keep_local_rules(struct transfer *t, const struct plan_input *input) {
    ignored_keep_local_rules(input, &t->ignore.rules);
    for (size_t i = 0; !t->is_partial && i < t->source.count; i++) {
        const struct tree_entry *entry = t->source.all[i];
        if (entry->hints.is_deferred && plan_selects(t->filter, entry)) {
            const struct ignore_file *offered =
                ignore_set_find(&t->ignore.rules, entry_stored_path(entry), IGNORE_STORED);
            (void)transfer_error(t, t->to, entry->path,
                                 offered && offered->mistake
                                     ? "not fetched, because the stored file has a mistake; --no-ignore fetches it"
                                     : "not replaced, because the stored file ignores less; delete it to get that one");
            t->skipped++;
        }
    }
}

void ignore_files_apply(struct transfer *t) {
    const struct plan_input input = transfer_plan_input(t);
    if (t->ignore.guards.count > 0) {
        ignored_guard_stored(&input, &t->ignore.guards);
    }
    if (t->ignore.rules.count > 0) {
        ignored_keep_below_mistakes(&input, &t->ignore.rules);
    }
    if (t->ignore.rules.count > 0 && t->options->plan.direction == PLAN_RESTORE) {
        keep_local_rules(t, &input);
    }
    if (!t->is_partial) {
        t->ignored = ignore_files_count(t, &t->options->filter, &t->destination);
    }
}
