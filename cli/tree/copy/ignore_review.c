/* See ignore_review.h. */
#include "cli/tree/copy/ignore_review.h"

#include <string.h>

static bool stores(const struct transfer *t) {
    return t->options->plan.direction == PLAN_STORE;
}

/* An ignored path matters only for a line that fails to take it back. */
static bool may_matter(const struct transfer *t, const struct tree_entry *entry) {
    if (!entry->parent || entry->parent->state != ENTRY_PRESENT) {
        return false;
    }
    if (!plan_selects(t->filter, entry)) {
        return stores(t) && plan_selects(&t->options->filter, entry) && !plan_selects(t->filter->next, entry);
    }
    return entry->state == ENTRY_PRESENT && (stores(t) || !entries_find(&t->source, entry->path, entry->is_directory));
}

/* Returns the first path that raises a doubt, or NULL. */
static const struct tree_entry *find_doubt(const struct transfer *t, struct ignore_doubt *out) {
    const bool deletes_locally = t->options->plan.direction == PLAN_RESTORE && t->options->plan.delete_extra;
    const struct tree_entries *local = stores(t) ? &t->source : &t->destination;
    if (t->ignore.rules.count == 0 || (!stores(t) && !deletes_locally)) {
        return NULL;
    }
    for (size_t i = 0; i < local->count; i++) {
        (void)plan_selects(t->filter, local->all[i]); /* The lines note their effect. */
    }
    for (size_t i = 0; i < local->count; i++) {
        const struct tree_entry *entry = local->all[i];
        if (may_matter(t, entry) &&
            ignore_set_doubts(&t->ignore.rules, entry_stored_path(entry), entry->is_directory, out)) {
            return entry;
        }
    }
    return NULL;
}

bool ignore_review_has_doubt(const struct transfer *t) {
    struct ignore_doubt doubt;
    return find_doubt(t, &doubt) != NULL;
}

int ignore_review_lines(const struct transfer *t) {
    char message[IGNORE_MESSAGE_SIZE];
    struct ignore_doubt doubt;
    const struct tree_entry *entry = find_doubt(t, &doubt);
    if (!entry) {
        return CLI_DONE;
    }
    const char *root = !stores(t) && (doubt.file->holders & IGNORE_LOCAL) ? t->to : t->from;
    ignore_doubt_describe(&doubt, entry->path, message);
    cli_error("%s: %s%s%s; nothing is changed until then, or until you give --no-ignore", t->options->command, root,
              root[strlen(root) - 1] == '/' ? "" : "/", message);
    return CLI_FAILED;
}
