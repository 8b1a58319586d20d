/* Selects stored names. They pass through remote_index.c and plan.c, so a filter means the same as in a transfer. */
#include "cli/cmd/files/finding.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/name_hints.h"
#include "cli/tree/copy/filter_review.h"
#include "cli/tree/list/remote_index.h"
#include "crypto/check.h"
#include "crypto/errors.h"

int finding_read_prefix(struct cli_args *args, const struct filter *filter, int operand, char out[NAMES_TEXT_SIZE]) {
    const char *text = operand < args->operand_count ? args->operands[operand] : "";
    if (filter_is_empty(filter)) {
        return names_find_prefix(args, text, out);
    }
    return names_find_folder(args, text[0] != '\0' ? text : "default/", out);
}

int finding_list(const struct cli_args *args, const struct listing_params *params, uint64_t at_ms) {
    char hint[HINT_SIZE];
    const int exit_code = timed_list(args, params, at_ms, NULL);
    const bool may_hint = exit_code != CLI_DONE && strchr(params->prefix, '/') && isatty(STDERR_FILENO) == 1;
    if (may_hint && hint_for_invalid(args, params->prefix, hint)) {
        cli_note("'%s' does not start with a bucket%s", params->prefix, hint);
    }
    return exit_code;
}

bool finding_takes(struct filter *filter, const char *prefix, const struct shoal_file *file) {
    struct tree_entries one = {0};
    if (filter_is_empty(filter)) {
        return true;
    }
    const struct tree_entry *entry = remote_index_add(&one, prefix, false, file);
    const bool is_taken = entry && !entry->is_directory && plan_selects(filter, entry);
    entries_release(&one);
    return is_taken;
}

/* ---- removing ---------------------------------------------------------------------------------------------------- */

struct removal_listing {
    const char *folder;
    struct tree_entries *entries;
    bool has_bounds;
    char last[SHOAL_NAME_MAX + 1];
};

/* A removed file has no size or age by which its versions could be purged. */
static bool add_newest(void *ctx, const struct shoal_file *file) {
    struct removal_listing *l = ctx;
    const bool is_removed = file->is_old || file->is_marker;
    if (strcmp(l->last, file->name) != 0 && !(is_removed && l->has_bounds)) {
        (void)remote_index_add(l->entries, l->folder, false, file);
    }
    (void)snprintf(l->last, sizeof(l->last), "%s", file->name);
    return true;
}

/* The removal is planned as a sync from an empty source. A directory stays while anything in it does. */
static int plan_removal(struct tree_options *options, const char *folder, struct tree_entries *stored) {
    const struct plan_options plan = {
        .direction = PLAN_COPY, .stages = true, .delete_extra = true, .allow_empty = true, .max_delete = PLAN_NO_LIMIT};
    struct transfer *t = malloc(sizeof(*t));
    CHECK(t);
    *t = (struct transfer){.options = options, .from = folder, .is_removal = true};
    entries_finish(&t->source);
    const struct plan_input input = {
        .source = &t->source, .destination = stored, .filter = &options->filter, .options = &plan};
    plan_make(&input, &t->plan);
    const bool may_run = filter_review(t);
    plan_free_actions(&t->plan);
    entries_release(&t->source);
    free(t);
    return may_run ? CLI_DONE : CLI_USAGE;
}

/* Listings omit the default bucket from some names, and an implied directory has no name. */
static const char *sort_key(const void *element) {
    const struct tree_entry *entry = *(struct tree_entry *const *)element;
    return entry->name ? names_key(entry->name) : "";
}

static int compare_with_key(const void *key, const void *element) {
    return strcmp(key, sort_key(element));
}

static int compare_names(const void *a, const void *b) {
    return compare_with_key(sort_key(a), b);
}

int finding_plan_removal(struct tree_options *options, const char *folder, bool with_old, struct tree_entries *out) {
    struct removal_listing l = {.folder = folder, .entries = out, .has_bounds = options->filter.has_bounds};
    const struct listing_params params = {
        .prefix = folder, .options.old_versions = with_old, .each = add_newest, .ctx = &l};
    TRY(timed_list(options->args, &params, LISTING_NOW, NULL));
    entries_finish(out);
    if (remote_index_is_empty(out)) {
        return CLI_DONE;
    }
    TRY(plan_removal(options, folder, out));
    out->all[0]->plan.is_protected = true; /* the folder itself */
    qsort(out->all, out->count, sizeof(struct tree_entry *), compare_names);
    return CLI_DONE;
}

bool finding_removes(const struct tree_entries *planned, const struct shoal_file *file) {
    struct tree_entry *const *found =
        bsearch(names_key(file->name), planned->all, planned->count, sizeof(struct tree_entry *), compare_with_key);
    return found && !(*found)->plan.is_protected &&
           memcmp(&(*found)->version, &file->version, sizeof(file->version)) == 0;
}
