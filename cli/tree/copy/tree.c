/* The steps of every run: list both sides, examine them, plan, apply, and report. */
#include "cli/tree/copy/tree.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/name_args.h"
#include "cli/tree/copy/ignore_files.h"
#include "cli/tree/copy/ignore_review.h"
#include "cli/tree/copy/kind.h"
#include "cli/tree/copy/omissions.h"
#include "cli/tree/plan/past.h"
#include "cli/tree/copy/receipt.h"
#include "cli/tree/list/remote_index.h"
#include "crypto/check.h"
#include "crypto/errors.h"

static int list_side(struct tree_side *side, const struct tree_scope *scope, struct tree_entries *out) {
    entries_release(out);
    return side->tree->kind->list(side, scope, out);
}

static int begin_side(struct tree_side *side) {
    if (!side->tree->kind->begin) {
        return CLI_DONE;
    }
    return side->tree->kind->begin(side);
}

static int list_source(struct transfer *t, const struct tree_scope *scope) {
    TRY(list_side(&t->source_side, scope, &t->source));
    const bool must_exist = t->source_side.tree->swarm && !t->pass && !t->options->plan.allow_empty;
    if (must_exist && remote_index_is_empty(&t->source)) {
        return names_report_empty_folder(t->source_side.tree->swarm, t->from);
    }
    return t->source_side.tree->swarm ? ignore_files_read(&t->source_side, scope, &t->source) : CLI_DONE;
}

static int list_target(struct transfer *t, const struct tree_scope *scope) {
    TRY(begin_side(&t->target_side));
    return list_side(&t->target_side, scope, &t->destination);
}

/* A folder is listed before its source, so that a file that another command copies meanwhile is not deleted. A
 * directory is listed afterwards, because only the source's paths may matter in it. */
static int list_both(struct transfer *t, const struct tree_scope *scope) {
    if (t->options->plan.direction == PLAN_RESTORE) {
        TRY(list_source(t, scope));
        return list_target(t, scope);
    }
    TRY(list_target(t, scope));
    return list_source(t, scope);
}

/* A directory that has vanished since the last pass lacks more than the marked paths. */
static bool lacks_target(const struct transfer *t) {
    return t->options->plan.direction == PLAN_RESTORE && t->target_side.root < 0;
}

static bool needs_whole(struct transfer *t) {
    const struct plan_input input = transfer_plan_input(t);
    return input.past && hold_needs_whole(&input, t->pass->is_complete);
}

static bool has_odd_names(const struct transfer *t) {
    if (t->source.has_moved || t->destination.has_moved) {
        return true;
    }
    return t->options->plan.direction == PLAN_RESTORE && remote_index_has_odd_names(&t->source);
}

static int list_enough(struct transfer *t, struct tree_scope *scope) {
    struct tree_options *options = t->options;
    for (;;) {
        if (options->has_odd_names) {
            scope_make_whole(scope);
        }
        TRY(list_both(t, scope));
        options->has_odd_names = has_odd_names(t);
        if (scope_is_whole(scope)) {
            return CLI_DONE;
        }
        if (lacks_target(t)) {
            scope_make_whole(scope);
        } else if (!options->has_odd_names && !scope_widen(scope, &t->source, &t->destination)) {
            if (!needs_whole(t) && !ignore_review_has_doubt(t)) {
                return CLI_DONE;
            }
            scope_make_whole(scope);
        }
    }
}

static bool may_delete(const struct transfer *t) {
    for (size_t i = 0; t->options->plan.delete_extra && i < t->destination.count; i++) {
        const struct tree_entry *entry = t->destination.all[i];
        if (!entries_find(&t->source, entry->path, entry->is_directory)) {
            return true;
        }
    }
    return false;
}

static int find_other_file(struct transfer *t, struct tree_entry *directory) {
    struct tree_entries found = {0};
    struct tree_scope scope;
    scope_init(&scope, &(const struct tree_path){.path = directory->path}, 1);
    scope.needs_one_file = true;
    const int exit_code = list_side(&t->source_side, &scope, &found);
    /* A disk may have been mounted since the first listing. */
    const struct tree_entry *again = exit_code == CLI_DONE ? entries_find(&found, directory->path, true) : NULL;
    const bool is_same = again && again->device == directory->device && again->inode == directory->inode;
    for (size_t i = 0; is_same && i < found.count; i++) {
        directory->hints.has_other_files |= plan_takes_file(t->filter, found.all[i]);
    }
    entries_release(&found);
    scope_release(&scope);
    return exit_code;
}

/* The planner deletes nothing below a root or a mount point without files. Those may lie outside the scope. */
static int find_other_files(struct transfer *t, const struct tree_scope *scope) {
    const bool deletes = may_delete(t);
    for (size_t i = 0; deletes && i < t->source.count; i++) {
        struct tree_entry *entry = t->source.all[i];
        if (!entry->is_directory || !scope_is_partial(scope, entry->path)) {
            continue;
        }
        const struct tree_entry *other = entries_find(&t->destination, entry->path, true);
        if (!entry->parent || entry->is_mount || (other && other->is_mount)) {
            TRY(find_other_file(t, entry));
        }
    }
    return CLI_DONE;
}

/* The name of a stored directory ends with a slash, but its path does not. */
static struct tree_entry *find_directory(const struct tree_entries *entries, const char *name) {
    char path[SHOAL_FILE_KEY_MAX + 1];
    size_t size = strlen(name);
    if (size > 0 && name[size - 1] == '/') {
        size--;
    }
    (void)snprintf(path, sizeof(path), "%.*s", (int)size, name);
    return entries_find(entries, path, true);
}

/* A named directory may have replaced another one, so its files count as named. The root is left out, because a pass
 * also names it when the changes are unknown. */
static void mark_named_paths(struct transfer *t, const struct tree_scope *scope) {
    for (size_t i = 0; t->pass && t->pass->paths && i < t->pass->path_count; i++) {
        struct tree_entry *directory = find_directory(&t->source, t->pass->paths[i].path);
        if (directory && directory->parent && !t->pass->paths[i].is_shallow) {
            directory->hints.is_marked = true;
        }
    }
    for (size_t i = 0; i < t->source.count; i++) {
        struct tree_entry *entry = t->source.all[i];
        const char *path = entry->name ? entry_stored_path(entry) : entry->path;
        const bool is_named_file = !entry->is_directory && entries_find(&scope->paths, path, true);
        if (is_named_file || (entry->parent && entry->parent->hints.is_marked)) {
            entry->hints.is_marked = true;
        }
    }
}

/* Gives the planner all its facts. */
static int examine(struct transfer *t, const struct tree_scope *scope) {
    const struct tree_options *options = t->options;
    t->is_partial = !scope_is_whole(scope);
    if (t->is_partial) {
        TRY(find_other_files(t, scope));
    } else {
        TRY(ignore_review_lines(t));
    }
    if (t->target_side.tree->swarm && may_delete(t)) {
        TRY(ignore_files_read(&t->target_side, scope, &t->destination));
    }
    ignore_files_apply(t);
    mark_named_paths(t, scope);
    for (size_t i = 0; t->pass && t->pass->listed && i < t->source.count; i++) {
        t->pass->listed(t->pass->ctx, t, t->source.all[i]);
    }
    if (options->plan.delete_extra && t->source_side.tree->swarm) {
        TRY(remote_index_find_unlisted(t->source_side.shoal, t->from, &t->destination));
    }
    if (t->pass && t->pass->check_source) {
        TRY(t->pass->check_source(t->pass->ctx, t->source_side.shoal));
    }
    if (options->memory) {
        options->memory->listed(options->memory, t);
    }
    if (options->receipt) {
        receipt_begin_tree(options->receipt, t);
    }
    if (t->source_side.tree->kind->complete) {
        t->source_side.tree->kind->complete(t);
    }
    TRY(t->target_side.tree->kind->examine(t));
    transfer_read_proofs(t);
    return CLI_DONE;
}

static int run(struct transfer *t, struct tree_scope *scope) {
    struct tree_memory *memory = t->options->memory;
    const bool may_clear_paths = memory && (t->pass || t->options->plan.delete_extra) && scope_is_whole(scope);
    TRY(begin_side(&t->source_side));
    if (may_clear_paths && t->source_side.tree->swarm) {
        TRY(transfer_connect(&t->source_side));
        memory->before_listing(memory, t);
    }
    TRY(list_enough(t, scope));
    TRY(examine(t, scope));
    if (!t->is_applied && transfer_plan(t)) {
        TRY(t->target_side.tree->kind->apply(t));
        omissions_warn(t);
        t->is_applied = true;
    }
    if (memory && t->is_applied) {
        memory->applied(memory, t);
    }
    return transfer_finish(t);
}

/* ---- the result of a pass ---------------------------------------------------------------------------------------- */

static size_t report_failed_entries(const struct tree_pass *pass, const struct tree_entries *entries) {
    size_t count = 0;
    for (size_t i = 0; i < entries->count; i++) {
        const struct tree_entry *entry = entries->all[i];
        if (entry->run.has_failed) {
            pass->failed(pass->ctx, entry->key ? entry->key : entry->path);
            count++;
        }
    }
    return count;
}

static void report_failed(const struct transfer *t) {
    const struct tree_pass *pass = t->pass;
    size_t count = 0;
    if (t->is_applied && t->gave_up == CLI_DONE) {
        count += report_failed_entries(pass, &t->source);
        count += report_failed_entries(pass, &t->destination);
    }
    if (count > 0) {
        return;
    }
    const bool has_become_whole = t->is_applied && !t->is_partial;
    if (!pass->paths || has_become_whole) {
        pass->failed(pass->ctx, "");
        return;
    }
    for (size_t i = 0; i < pass->path_count; i++) {
        pass->failed(pass->ctx, pass->paths[i].path);
    }
}

static void finish_pass(struct transfer *t, int exit_code) {
    t->pass->counts = (struct tree_counts){.copied = t->copied,
                                           .bytes = t->copied_bytes,
                                           .sent = t->sent,
                                           .unchanged = t->plan.unchanged,
                                           .removed = t->removed,
                                           .skipped = t->skipped + t->plan.kept_newer,
                                           .failed = t->failed,
                                           .ignored = t->ignored};
    for (size_t i = 0; t->pass->copied && i < t->source.count; i++) {
        if (t->source.all[i]->run.is_transferred) {
            t->pass->copied(t->pass->ctx, t->source.all[i]);
        }
    }
    if (exit_code == CLI_DONE) {
        return;
    }
    transfer_note_error(t, exit_code);
    if (t->pass->failed) {
        report_failed(t);
    }
}

int tree_sync(struct tree_options *options, const struct tree *source, const struct tree *target,
              struct tree_pass *pass) {
    struct transfer *t = malloc(sizeof(*t));
    struct tree_scope scope;
    CHECK(t);
    CHECK((target->kind == &tree_directory_kind) == (options->plan.direction == PLAN_RESTORE));
    transfer_init(t, options, source, target, pass);
    scope_init(&scope, pass ? pass->paths : NULL, pass ? pass->path_count : 0);
    ignore_files_begin(t, &scope);

    const int exit_code = run(t, &scope);
    if (options->receipt) {
        receipt_end_tree(options->receipt, t);
    }
    if (pass) {
        finish_pass(t, exit_code);
    }
    scope_release(&scope);
    transfer_release(t);
    free(t);
    return exit_code;
}
