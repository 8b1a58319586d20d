/* Identifies the files of a source across runs; see compared_internal.h. */
#include "cli/mirror/compared_internal.h"
#include "node/base/codec.h"
#include "node/base/time_units.h"

#define CLOCK_TOLERANCE_MS 100 /* If the target's clock is further ahead, the last copies are compared once more. */

void compared_open(struct compared_files *compared, const struct tree *source, const struct tree *target) {
    *compared = (struct compared_files){0};
    state_find_file(source, target, ".compared", compared->file);
    compared->is_known = file_set_load(&compared->set, compared->file);
}

void compared_close(struct compared_files *compared) {
    file_set_clear(&compared->set);
}

/* A stored file has a version. A local file has an inode, whose ctime reveals a reuse of its number. */
static uint64_t identity_of(const struct tree_entry *entry) {
    const uint64_t numbers[] = {file_set_key(entry->path), get_u64(entry->version.bytes),
                                get_u64(entry->version.bytes + sizeof(uint64_t)), entry->inode, entry->ctime_ns};
    struct digest digest;
    digest_of(numbers, sizeof(numbers), &digest);
    return get_u64(digest.bytes);
}

/* The remembered file may have left and returned, and a pass may have copied another one in between. */
static bool is_written_since(const struct tree_entry *copy, uint64_t time_ms) {
    const uint64_t written_ms = copy->name ? copy->stored_ms : copy->ctime_ns / NS_PER_MS;
    return written_ms > time_ms + CLOCK_TOLERANCE_MS;
}

void compared_mark_others(struct compared_files *compared, struct transfer *t) {
    if (t->is_partial || !compared->is_known) {
        return;
    }
    for (size_t i = 0; i < t->source.count; i++) {
        struct tree_entry *entry = t->source.all[i];
        const struct tree_entry *copy = entries_find_key(&t->destination, entry);
        if (entry->is_directory || !copy) {
            continue;
        }
        if (is_written_since(copy, compared->set.saved_ms) || !file_set_has(&compared->set, identity_of(entry))) {
            entry->hints.is_marked = true;
        }
    }
}

bool compared_shows_restore(const struct compared_files *compared, const struct transfer *t) {
    uint64_t recreated = 0;
    if (t->is_partial || compared->is_current || t->options->plan.direction != PLAN_STORE) {
        return false;
    }
    for (size_t i = 0; i < t->source.count; i++) {
        const struct tree_entry *entry = t->source.all[i];
        if (entry->plan.taken && entry->hints.is_marked && entry->counterpart && !entry->plan.changes) {
            recreated += !is_written_since(entry->counterpart, compared->set.saved_ms);
        }
    }
    return recreated > t->plan.selected / 2;
}

void compared_remember(struct compared_files *compared, const struct transfer *t) {
    if (t->is_partial) {
        return;
    }
    file_set_clear(&compared->set);
    for (size_t i = 0; i < t->source.count; i++) {
        const struct tree_entry *entry = t->source.all[i];
        if (!entry->is_directory && entry->plan.taken && !entry->plan.blocked && !entry->run.has_failed) {
            file_set_add(&compared->set, identity_of(entry));
        }
    }
    compared->is_known = compared->is_current = true;
    (void)file_set_save(&compared->set, compared->file); /* The copy is complete without it. */
}
