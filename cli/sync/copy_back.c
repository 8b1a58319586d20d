/* Makes lost files private when a single sync returns them from a disk without modes. */
#include <sys/stat.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/sync/base_file.h"
#include "cli/sync/pair.h"

#define OPEN_TO_ALL (S_IRWXU | S_IRWXG | S_IRWXO)

/* A source is not probed, so only its modes reveal a driver such as ntfs-3g. */
static bool has_invented_mode(const struct transfer *t, const struct tree_entry *entry) {
    const struct tree_entry *stored = NULL;
    for (const struct tree_entry *at = entry; at && !stored; at = at->parent) {
        stored = entries_find_key(&t->destination, at);
    }
    if (!stored || stored->volume.basis == VOLUME_NATIVE || S_ISLNK(entry->metadata.mode)) {
        return false;
    }
    return (stored->volume.limits & VOLUME_NO_MODES) || (entry->metadata.mode & OPEN_TO_ALL) == OPEN_TO_ALL;
}

/* These are the causes for which a sync in the other direction, with this base, advises copying back. */
static bool shows_loss(const struct transfer *t, const struct sync_base *base) {
    struct evidence e = {.folder = t->to};
    uint64_t stamp;
    if (base_count(base, BASE_HELD) > 0 || base_has(base, BASE_HOLDS_ALL, 0) ||
        shoal_swarm_id(t->target_side.shoal, &e.swarm) != 0) {
        return true;
    }
    if (evidence_is_other_swarm(&e, base, BASE_LAST_SWARM) || evidence_is_other_swarm(&e, base, BASE_MIRRORED_SWARM)) {
        return true;
    }
    if (!base_has(base, BASE_BOOKMARK, get_u64(e.swarm.bytes)) && !t->options->plan.keeps_newer) {
        return false; /* an ordinary upload */
    }
    return evidence_read_stamp(&e, t->target_side.shoal, &stamp) != CLI_DONE || stamp != 0;
}

static bool may_have_lost_files(const struct transfer *t) {
    char file[PATH_MAX];
    struct sync_base base;
    base_path_find(t->target_side.tree, t->source_side.tree, file);
    base_file_load(file, &base);
    base_import(file, false, &base);
    const bool may_have = shows_loss(t, &base);
    base_release(&base);
    return may_have;
}

/* Returns true for a file that becomes private. */
static bool mark_entry(struct transfer *t, struct tree_entry *entry) {
    struct tree_entry *stored = entries_find_key(&t->destination, entry);
    if (stored && !(stored->volume.limits & VOLUME_NO_MODES)) {
        stored->volume.limits |= VOLUME_NO_MODES | VOLUME_NO_OWNERS;
    }
    entry->hints.has_lost_mode = !stored || stored->metadata.mode == 0;
    if (stored || !plan_selects(t->filter, entry)) {
        return false;
    }
    if (volume_has_tag(entry->path)) {
        cli_warning("%s%s seems to be a substitute for a name that the swarm has lost; rename it with 'shoal mv%s'",
                    t->to, entry_stored_path(entry), entry->is_directory ? " -r" : "");
    }
    return !entry->is_directory;
}

void copy_back_mark(struct transfer *t) {
    bool is_checked = false;
    size_t count = 0;
    for (size_t i = 0; t->options->plan.direction == PLAN_STORE && i < t->source.count; i++) {
        if (!has_invented_mode(t, t->source.all[i])) {
            continue;
        }
        if (!is_checked && !may_have_lost_files(t)) {
            return;
        }
        is_checked = true;
        count += mark_entry(t, t->source.all[i]);
    }
    if (count > 0) {
        cli_warning("%s may have lost files, and %s does not hold their modes, so the %zu added files get mode 600",
                    t->to, t->from, count);
    }
}
