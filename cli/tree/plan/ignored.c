/* See ignored.h. */
#include "cli/tree/plan/ignored.h"

static bool is_rules_file(const struct tree_entry *entry) {
    return !entry->is_directory && ignore_is_rules_path(entry->path);
}

static bool is_below(const struct tree_entry *entry, const struct tree_entry *directory) {
    while (entry && entry != directory) {
        entry = entry->parent;
    }
    return entry != NULL;
}

static bool has_kept_entry(const struct plan_input *in, const struct tree_entry *directory) {
    const struct tree_entries *entries = in->destination;
    for (size_t i = entries_position(entries, directory->path, true) + 1;
         i < entries->count && is_below(entries->all[i], directory); i++) {
        const struct tree_entry *entry = entries->all[i];
        if (entry->hints.is_kept || entry->hints.is_doubted || !plan_selects(in->filter, entry)) {
            return true;
        }
    }
    return false;
}

void ignored_keep_local_rules(const struct plan_input *in, const struct ignore_set *rules) {
    plan_pair(in);
    for (size_t i = 0; i < in->destination->count; i++) {
        struct tree_entry *entry = in->destination->all[i];
        if (is_rules_file(entry) && !entry->counterpart) {
            entry->hints.is_kept |= entry->parent->counterpart || has_kept_entry(in, entry->parent);
        }
    }
    for (size_t i = 0; i < in->source->count; i++) {
        struct tree_entry *entry = in->source->all[i];
        if (!is_rules_file(entry)) {
            continue;
        }
        const struct ignore_file *own = ignore_set_find(rules, entry_stored_path(entry), IGNORE_LOCAL);
        const struct ignore_file *offered = ignore_set_find(rules, entry_stored_path(entry), IGNORE_STORED);
        const bool uncovers = own && (!offered || !ignore_file_covers(offered, own));
        entry->hints.is_deferred |= uncovers || (offered && offered->mistake);
    }
}

void ignored_keep_below_mistakes(const struct plan_input *in, const struct ignore_set *rules) {
    plan_pair(in);
    EACH_IGNORE_FILE(file, rules) {
        for (size_t i = 0; file->mistake && i < in->destination->count; i++) {
            struct tree_entry *entry = in->destination->all[i];
            entry->hints.is_doubted |= !entry->counterpart && ignore_file_is_above(file, entry_stored_path(entry));
        }
    }
}

void ignored_guard_stored(const struct plan_input *in, struct ignore_set *guards) {
    plan_pair(in);
    for (size_t i = 0; i < in->destination->count; i++) {
        struct tree_entry *entry = in->destination->all[i];
        entry->hints.is_kept = !entry->counterpart && !plan_selects(&guards->head, entry);
    }
    ignored_keep_below_mistakes(in, guards);
    for (size_t i = 0; i < in->destination->count; i++) {
        struct tree_entry *entry = in->destination->all[i];
        if (is_rules_file(entry) && !entry->counterpart && has_kept_entry(in, entry->parent)) {
            entry->hints.is_kept = true;
        }
    }
}
