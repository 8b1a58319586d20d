/* Fits a stored listing to a directory: each entry gets the volume and the path of its local copy. The scan and the
 * planner can then compare paths byte by byte. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/tree/copy/directory_internal.h"
#include "cli/tree/plan/local_names.h"
#include "cli/tree/copy/omissions.h"
#include "cli/tree/list/scan.h"
#include "cli/tree/disk/volume_probe.h"
#include "crypto/check.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define LOCAL_PATH_MAX (PATH_MAX - 2 * NAME_MAX) /* leaves space for a temporary name */

struct tree_fitting {
    const struct tree_side *side;
    struct tree_options *options;
    struct tree_entries *stored;
    char **paths; /* for each entry, its local path if that differs */
    bool writes, is_whole;
    int fd; /* of the current directory, or -1 */
};

static bool is_selected(struct filter *filter, const struct tree_entry *entry) {
    if (entry->state != ENTRY_PRESENT) {
        return false;
    }
    if (entry->is_directory && filter_descends(filter, entry_stored_path(entry))) {
        return true;
    }
    return plan_selects(filter, entry);
}

/* ---- another spelling -------------------------------------------------------------------------------------------- */

static bool deletes_freely(const struct tree_fitting *f) {
    const struct plan_options *plan = &f->options->plan;
    return plan->delete_extra && !plan->keeps_newer && plan->max_delete == PLAN_NO_LIMIT && !f->stored->is_incomplete;
}

/* The planner matches patterns with stored names, so it would miss an --exclude of the local spelling. */
static bool is_excluded(void *ctx, const struct local_name *name, const char *existing) {
    const struct tree_fitting *f = ctx;
    struct filter *filter = f->side->transfer->filter;
    struct stat st;
    const bool is_directory = fstatat(f->fd, existing, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(st.st_mode);
    char *path = entries_join(f->stored->all[name->index]->parent->path, existing);
    const enum filter_verdict verdict = filter_judge(filter, path, is_directory);
    const bool is_walked = is_directory && filter_descends(filter, path);
    free(path);
    /* An entry that --only omits would not be deleted, so it does not give way to one that has a substitute. */
    const bool stays = name->had_substitute ? verdict != FILTER_TAKEN : verdict == FILTER_EXCLUDED;
    return stays && !is_walked;
}

/* ---- one directory ----------------------------------------------------------------------------------------------- */

static const char *local_path(const struct tree_fitting *f, size_t index) {
    return f->paths[index] ? f->paths[index] : f->stored->all[index]->path;
}

/* Returns an array from malloc. */
static struct local_name *list_children(const struct tree_fitting *f, size_t index, size_t *ret_count) {
    const struct tree_entry *directory = f->stored->all[index];
    const size_t size = strlen(directory->path);
    size_t end = index + 1, count = 0;
    while (end < f->stored->count && strncmp(f->stored->all[end]->path, directory->path, size) == 0) {
        end++;
    }
    struct local_name *names = calloc(end - index, sizeof(*names));
    CHECK(names);
    for (size_t i = index + 1; i < end; i++) {
        const struct tree_entry *entry = f->stored->all[i];
        if (entry->parent != directory) {
            continue;
        }
        const bool is_written =
            f->writes && entry_fits(entry, &directory->volume) && is_selected(f->side->transfer->filter, entry);
        names[count++] = (struct local_name){.stored = entry->path + (size > 0 ? size + 1 : 0),
                                             .is_directory = entry->is_directory,
                                             .is_written = is_written,
                                             .index = i};
    }
    *ret_count = count;
    return names;
}

static void set_name(struct tree_fitting *f, size_t directory, const struct local_name *name) {
    struct tree_entry *entry = f->stored->all[name->index];
    if (name->naming == NAMING_OWN && !f->paths[directory]) {
        return;
    }
    entry->naming = name->naming;
    entry->hints.is_marked = name->naming == NAMING_OLD_SPELLING;
    f->paths[name->index] = entries_join(local_path(f, directory), name->local);
    if (strlen(f->paths[name->index]) > LOCAL_PATH_MAX) {
        entry->state = ENTRY_UNREADABLE;
        entry->error = ENAMETOOLONG;
    }
}

/* Returns 0 or an errno. */
static int name_children(struct tree_fitting *f, size_t index) {
    struct local_directory directory = {.volume = f->stored->all[index]->volume,
                                        .keeps_substitutes = f->options->plan.keeps_newer,
                                        .deletes_others = deletes_freely(f),
                                        .is_reserved = is_excluded,
                                        .ctx = f};
    const int error = scan_names(f->fd, &directory.existing);
    size_t count;
    struct local_name *names = list_children(f, index, &count);
    local_names_assign(&directory, names, count);
    for (size_t i = 0; i < count; i++) {
        set_name(f, index, &names[i]);
        free(names[i].local);
    }
    free(names);
    entries_release(&directory.existing);
    return error;
}

/* A source is never written to, and neither is a file system that the run leaves out. */
static struct volume find_volume(const struct tree_fitting *f, int fd, const struct tree_entry *parent) {
    const struct volume guess = volume_guess(fd, parent ? &parent->volume : NULL);
    const bool is_left_out = parent && f->options->one_file_system && guess.device != f->stored->all[0]->volume.device;
    struct volume volume = guess;
    if (f->writes && !is_left_out && guess.basis == VOLUME_GUESSED) {
        volume = volume_probe(fd, &guess);
    }
    if (f->options->owners_given && !f->writes) {
        volume.limits &= ~(uint32_t)VOLUME_NO_OWNERS;
    }
    return volume;
}

/* The limits of a source are only guessed, so its substitutes are sought on every foreign file system. */
static bool may_have_other_names(const struct tree_fitting *f, const struct volume *volume) {
    if (f->writes) {
        return volume_limits_names(volume);
    }
    return f->is_whole && volume->basis != VOLUME_NATIVE;
}

/* The scan reports a directory that cannot be opened. */
static void fit_directory(struct tree_fitting *f, size_t index) {
    struct tree_entry *entry = f->stored->all[index];
    f->fd = -1;
    if (f->side->root >= 0 && (!entry->parent || is_selected(f->side->transfer->filter, entry))) {
        f->fd = safe_open(f->side->root, local_path(f, index), O_RDONLY | O_DIRECTORY);
        if (f->fd < 0 && f->writes && (errno == EIO || errno == EMFILE || errno == ENFILE || errno == ENOMEM)) {
            entry->state = ENTRY_UNREADABLE; /* The scan may succeed, but the limits of the disk stay unknown. */
            entry->error = errno;
        }
    }
    if (f->fd >= 0) {
        entry->volume = find_volume(f, f->fd, entry->parent);
    }
    if (f->paths[index] || may_have_other_names(f, &entry->volume)) {
        const int error = name_children(f, index);
        if (error != 0 && f->writes) {
            entry->state = ENTRY_UNREADABLE;
            entry->error = error;
        }
    }
    sys_close(f->fd);
}

/* ---- the tree ---------------------------------------------------------------------------------------------------- */

static void fit_missing_root(const struct tree_fitting *f) {
    int parent = directory_open_parent(f->side, O_RDONLY);
    if (parent < 0) {
        parent = directory_open_parent(f->side, O_PATH);
    }
    if (parent >= 0) {
        f->stored->all[0]->volume = find_volume(f, parent, NULL);
    }
    sys_close(parent);
}

void directory_fit(const struct tree_side *side, const struct tree_scope *scope, struct tree_entries *stored) {
    struct tree_fitting f = {.side = side,
                             .options = side->transfer->options,
                             .stored = stored,
                             .paths = (char **)calloc(stored->count, sizeof(char *)),
                             .writes = side == &side->transfer->target_side,
                             .is_whole = scope_is_whole(scope)};
    CHECK(f.paths);
    if (side->root < 0) {
        fit_missing_root(&f);
    }
    for (size_t i = 0; i < stored->count; i++) {
        struct tree_entry *entry = stored->all[i];
        if (entry->parent) {
            entry->volume = entry->parent->volume;
        }
        if (entry->is_directory) {
            fit_directory(&f, i);
        } else if (f.writes && entry->state == ENTRY_PRESENT && !entry_fits(entry, &entry->volume)) {
            entry->state = ENTRY_UNSUPPORTED;
        }
    }
    entries_move(stored, f.paths);
}

/* A mirror reports a substitute only when it creates it. */
void directory_report_names(struct transfer *t) {
    for (size_t i = 0; i < t->source.count; i++) {
        const struct tree_entry *entry = t->source.all[i];
        if (entry->naming == NAMING_OWN || !is_selected(t->filter, entry)) {
            continue;
        }
        const char *name = sys_base_name(entry->stored_path);
        const bool is_due = !t->pass || !entries_find(&t->destination, entry->path, entry->is_directory);
        if (entry->naming == NAMING_SUBSTITUTE && is_due) {
            omissions_warn_of_name(&entry->parent->volume, t->from, entry->stored_path, entry->path);
        } else if (entry->naming == NAMING_OLD_SPELLING && (t->options->dry_run || t->options->verbose)) {
            cli_note("%s/%s gets the name %s", t->to, entry->path, name);
        }
    }
}
