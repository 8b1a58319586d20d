/* See ignored.h. */
#include "cli/tree/plan/ignored.h"

#include <string.h>

#include "node/system/libc.h"

bool ignored_is_rules_path(const char *path) {
    return strcmp(sys_base_name(path), IGNORE_SHARED_PATH) == 0;
}

const struct ignore_file *ignored_find(const struct filter *chain, const char *path, bool of_source) {
    for (const struct filter *f = chain->next; f; f = f->next) {
        const struct ignore_file *file = (const struct ignore_file *)f;
        if ((of_source ? file->is_of_source : file->is_of_target) && strcmp(file->path, path) == 0) {
            return file;
        }
    }
    return NULL;
}

static bool is_same_rule(const struct filter_rule *a, const struct filter_rule *b) {
    const bool is_alike = a->kind == b->kind && a->first_wins == b->first_wins && a->count == b->count;
    return is_alike && strcmp(a->text, b->text) == 0;
}

/* Whether `wider` is `rules` with further exclusions, so that it ignores all of their paths. */
static bool covers(const struct filter *wider, const struct filter *rules) {
    size_t found = 0;
    for (size_t i = 0; i < wider->count; i++) {
        if (found < rules->count && is_same_rule(&wider->rules[i], &rules->rules[found])) {
            found++;
        } else if (wider->rules[i].kind != FILTER_EXCLUDE) {
            return false;
        }
    }
    return found == rules->count;
}

static bool is_rules_file(const struct tree_entry *entry) {
    return !entry->is_directory && ignored_is_rules_path(entry->path);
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
        if (entries->all[i]->hints.is_kept || !plan_selects(in->filter, entries->all[i])) {
            return true;
        }
    }
    return false;
}

void ignored_keep_local_rules(const struct plan_input *in) {
    plan_pair(in);
    for (size_t i = 0; i < in->destination->count; i++) {
        struct tree_entry *entry = in->destination->all[i];
        const struct ignore_file *own =
            is_rules_file(entry) ? ignored_find(in->filter, entry_stored_path(entry), false) : NULL;
        if (!own) {
            continue;
        }
        if (!entry->counterpart) {
            entry->hints.is_kept = entry->parent->counterpart || has_kept_entry(in, entry->parent);
            continue;
        }
        const struct ignore_file *offered = ignored_find(in->filter, own->path, true);
        entry->counterpart->hints.is_deferred |= !offered || !covers(&offered->filter, &own->filter);
    }
}

void ignored_guard_stored(const struct plan_input *in, struct filter *guards) {
    plan_pair(in);
    for (size_t i = 0; i < in->destination->count; i++) {
        struct tree_entry *entry = in->destination->all[i];
        entry->hints.is_kept = !entry->counterpart && !plan_selects(guards, entry);
    }
    for (size_t i = 0; i < in->destination->count; i++) {
        struct tree_entry *entry = in->destination->all[i];
        if (is_rules_file(entry) && !entry->counterpart && has_kept_entry(in, entry->parent)) {
            entry->hints.is_kept = true;
        }
    }
}
