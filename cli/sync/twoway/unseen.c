/* Marks the rows of the paths that the sync cannot see, so that a missing local file is not taken for a deletion.
 * A mark lasts until the sides agree on that path again. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cli/sync/twoway/merge_internal.h"
#include "cli/tree/plan/ignore_set.h"
#include "node/base/clutter.h"

struct covered_files {
    uint64_t count;
    char example[PATH_MAX];
};

struct row_marking {
    struct sync_base *base;
    struct filter *filter;
    const struct tree_entries *hidden; /* each as a directory, whatever its type */
    struct covered_files *covered;
};

static void visit_rows(struct row_marking marking, rows_visitor *visit) {
    rows_each(marking.base, BASE_AGREED, visit, &marking);
    rows_each(marking.base, BASE_INTENT, visit, &marking);
}

static void mark_as_copied(void *ctx, uint64_t key, struct row_path path, const struct agreed_row *row) {
    const struct row_marking *marking = ctx;
    (void)path;
    (void)row;
    rows_mark(marking->base, key, ROW_COPIED);
}

void unseen_mark_copy(struct sync_base *base) {
    visit_rows((struct row_marking){.base = base}, mark_as_copied);
}

static void mark_if_excluded(void *ctx, uint64_t key, struct row_path path, const struct agreed_row *row) {
    const struct row_marking *marking = ctx;
    if (filter_judge(marking->filter, path.path, path.is_directory) == FILTER_TAKEN) {
        return;
    }
    const bool is_news = row->mark == ROW_UNMARKED && !path.is_directory && !clutter_is_path(path.path);
    if (is_news && ignore_is_shared_rule(marking->filter, path.path) && marking->covered->count++ == 0) {
        (void)snprintf(marking->covered->example, PATH_MAX, "%s", path.path);
    }
    rows_mark(marking->base, key, ROW_UNSEEN);
}

void unseen_mark_excluded(struct sync_base *base, struct filter *filter, covered_visitor *visit, void *ctx) {
    struct covered_files covered = {0};
    visit_rows((struct row_marking){.base = base, .filter = filter, .covered = &covered}, mark_if_excluded);
    if (covered.count > 0) {
        visit(ctx, covered.example, covered.count);
    }
}

/* The scan has seen the end of a directory that was removed or replaced meanwhile. The filter has its own marks. */
static bool hides_paths(const struct tree_entry *entry) {
    if (entry->state == ENTRY_VANISHED || entry->state == ENTRY_NOT_WALKED || entry->error == ENOTDIR) {
        return false;
    }
    return entry->state != ENTRY_PRESENT || entry->is_mount;
}

static void mark_if_hidden(void *ctx, uint64_t key, struct row_path path, const struct agreed_row *row) {
    const struct row_marking *marking = ctx;
    char at[PATH_MAX];
    (void)row;
    (void)snprintf(at, sizeof(at), "%s", path.path);
    for (char *end = at + strlen(at); end; end = strrchr(at, '/')) {
        *end = '\0';
        const struct tree_entry *above = entries_find(marking->hidden, at, true);
        if (above && !above->is_implied) {
            rows_mark(marking->base, key, ROW_UNSEEN);
            return;
        }
    }
}

/* A partial listing may have a directory without the paths below it, so this goes by the rows. */
void unseen_mark_hidden(struct sync_base *base, const struct tree_entries *local) {
    struct tree_entries hidden = {0};
    for (size_t i = 1; i < local->count; i++) {
        if (hides_paths(local->all[i])) {
            (void)entries_add(&hidden, local->all[i]->path, true);
        }
    }
    if (hidden.count > 0) {
        entries_finish(&hidden);
        visit_rows((struct row_marking){.base = base, .hidden = &hidden}, mark_if_hidden);
    }
    entries_release(&hidden);
}
