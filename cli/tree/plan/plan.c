/* Compares two trees, and lists the actions that make the destination match the source. It does no IO. */
#include "cli/tree/plan/plan.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "cli/tree/plan/file_time.h"
#include "cli/tree/plan/hard_links.h"
#include "cli/tree/plan/moves.h"
#include "cli/tree/plan/past.h"
#include "crypto/check.h"
#include "node/base/clutter.h"
#include "node/base/time_units.h"

#define FIRST_CAPACITY 64
#define BUSY_FILE_MS 5000 /* between the change of a file and its upload */

struct planner {
    struct tree_entries *source, *destination;
    const struct plan_options *options;
    const struct tree_past *past;
    struct tree_plan *plan;
};

void plan_add_action(struct tree_plan *plan, enum action_kind kind, struct tree_entry *entry) {
    if (plan->count == plan->capacity) {
        plan->capacity = 2 * plan->capacity + FIRST_CAPACITY;
        plan->actions = reallocarray(plan->actions, plan->capacity, sizeof(*plan->actions));
        CHECK(plan->actions);
    }
    plan->actions[plan->count++] = (struct plan_action){.kind = kind, .entry = entry};
}

static void emit(struct planner *p, enum action_kind kind, struct tree_entry *entry,
                 const struct tree_entry *obstacle) {
    plan_add_action(p->plan, kind, entry);
    p->plan->actions[p->plan->count - 1].obstacle = obstacle;
    if (kind == ACTION_FAIL) {
        p->plan->failures++;
    }
}

static bool is_restore(const struct planner *p) {
    return p->options->direction == PLAN_RESTORE;
}

bool plan_keeps_names(const struct plan_options *options) {
    return options->direction == PLAN_COPY || options->direction == PLAN_MOVE;
}

/* ---- what is taken, and what must stay --------------------------------------------------------------------------- */

bool plan_selects(struct filter *filter, const struct tree_entry *entry) {
    if (filter_judge(filter, entry_stored_path(entry), entry->is_directory) != FILTER_TAKEN) {
        return false;
    }
    if (entry->is_directory) {
        return !filter->has_bounds || !entry->parent;
    }
    return filter_within_bounds(filter, entry->size, entry->stored_ms);
}

static bool is_users_file(const struct tree_entry *entry) {
    return !entry->is_directory && !clutter_is_path(entry->path);
}

bool plan_takes_file(struct filter *filter, const struct tree_entry *entry) {
    return is_users_file(entry) && entry->state == ENTRY_PRESENT && plan_selects(filter, entry);
}

/* With --only, the directories that lead to a selected source entry are taken too, so that they keep their modes. */
static void apply_filter(struct tree_entries *entries, struct filter *filter, bool takes_parents) {
    for (size_t i = 0; i < entries->count; i++) {
        struct tree_entry *entry = entries->all[i];
        bool may_hide_taken = entry->state == ENTRY_UNREADABLE && entry->is_directory &&
                              filter_descends(filter, entry_stored_path(entry));
        entry->plan.taken = plan_selects(filter, entry) || may_hide_taken;
        for (struct tree_entry *above = entry->parent;
             takes_parents && entry->plan.taken && above && !above->plan.taken; above = above->parent) {
            above->plan.taken =
                above->is_implied || filter_judge(filter, entry_stored_path(above), true) != FILTER_EXCLUDED;
        }
    }
}

/* Returns the entry with the same path on the other side, even if one is a file and the other a directory, or NULL. */
static struct tree_entry *find_either(const struct tree_entries *entries, const struct tree_entry *entry) {
    if (entry->counterpart) {
        return entry->counterpart;
    }
    return entries_find(entries, entry->path, !entry->is_directory);
}

static void pair_with(struct tree_entries *entries, const struct tree_entries *other) {
    for (size_t i = 0; !entries->is_paired && i < entries->count; i++) {
        entries->all[i]->counterpart = entries_find_key(other, entries->all[i]);
    }
    entries->is_paired = true;
}

void plan_pair(const struct plan_input *in) {
    pair_with(in->source, in->destination);
    pair_with(in->destination, in->source);
}

/* The swarm can hold a file and a folder of one name, so a directory that both sides have replaces no file. */
static bool is_replaced(const struct planner *p, const struct tree_entry *file) {
    const struct tree_entry *other = find_either(p->source, file);
    return other && !(other->is_directory && other->counterpart);
}

/* Returns true if the source does not show what is at or below the path of a destination entry. */
static bool is_hidden_in_source(const struct planner *p, const struct tree_entry *entry) {
    if (!entry_fits(entry, &entry->volume) && entry->parent->counterpart && !is_replaced(p, entry)) {
        return true;
    }
    for (const struct tree_entry *at = entry; at; at = at->parent) {
        const struct tree_entry *other = find_either(p->source, at);
        if (!other) {
            continue;
        }
        const bool is_excluded = !other->plan.taken && (at == entry || !other->is_directory);
        if (other->state != ENTRY_PRESENT || is_excluded) {
            return true;
        }
    }
    return false;
}

/* A root is not recorded as a mount point, so it counts as one only if its mode would widen access. */
static bool hides_disk(const struct tree_entry *bare) {
    const struct tree_entry *stored = bare->counterpart;
    if (!stored || !stored->plan.has_files || stored->metadata.mode == 0 || bare->is_mount) {
        return false;
    }
    if (!bare->parent) {
        return (bare->metadata.mode & ~stored->metadata.mode & (S_IRWXG | S_IRWXO)) != 0;
    }
    return stored->is_mount;
}

/* Sets has_files, from the leaves up. A mount point whose disk is missing looks like an empty directory.
 * It therefore inherits is_mount from the destination until it has files or --allow-empty accepts it, so that
 * find_unmounted can prevent the deletion of its stored files. */
static void mark_files_and_mounts(struct planner *p) {
    for (size_t i = p->destination->count; i-- > 1;) {
        const struct tree_entry *entry = p->destination->all[i];
        entry->parent->plan.has_files = entry->parent->plan.has_files || entry->plan.has_files || is_users_file(entry);
    }
    for (size_t i = p->source->count; i-- > 0;) {
        struct tree_entry *entry = p->source->all[i];
        const bool is_known = !entry->is_directory && entry->parent->plan.has_files; /* saves the test of its name */
        entry->plan.has_files |= is_known || entry->hints.has_other_files || is_users_file(entry);
        if (entry->parent) {
            entry->parent->plan.has_files |= entry->plan.has_files;
        }
        const bool is_bare = entry->is_directory && !entry->plan.has_files && !p->options->allow_empty;
        entry->plan.lacks_disk = is_bare && p->options->direction == PLAN_STORE && hides_disk(entry);
        if (entry->counterpart && (!entry->parent || is_bare)) {
            entry->is_mount |= entry->counterpart->is_mount;
        }
    }
}

/* Returns true for a mount point in the destination of which the source shows no file, as if its disk were missing. */
static bool is_unmounted(const struct planner *p, const struct tree_entry *entry) {
    const struct tree_entry *other = entry->counterpart;
    if (!entry->parent || p->options->allow_empty) {
        return false;
    }
    if (!other) {
        return entry->is_mount;
    }
    return other->is_mount && !other->plan.has_files;
}

/* Emits one failure for each unmounted directory below which a file would be deleted. A failure stops all deletions. */
static void find_unmounted(struct planner *p) {
    const struct tree_entry *reported = NULL;
    for (size_t i = 0; i < p->destination->count; i++) {
        struct tree_entry *mount = NULL, *e = p->destination->all[i];
        for (struct tree_entry *at = e; at && !e->plan.is_protected && !e->is_directory; at = at->parent) {
            if (at->is_directory && is_unmounted(p, at)) {
                mount = at;
            }
        }
        if (mount && mount != reported) {
            emit(p, ACTION_FAIL, mount, mount);
            reported = mount;
        }
    }
}

/* Whether the source has a file where this entry is or has a directory, or the reverse. */
static bool is_in_the_way(const struct tree_entries *source, const struct tree_entry *entry) {
    for (const struct tree_entry *at = entry; at; at = at->parent) {
        if (entries_find(source, at->path, !at->is_directory)) {
            return true;
        }
    }
    return false;
}

/* Marks the destination entries that must not be deleted. */
static void protect(struct planner *p) {
    for (size_t i = p->destination->count; i-- > 0;) {
        struct tree_entry *entry = p->destination->all[i];
        const bool is_extra =
            entry->plan.taken && entry->state == ENTRY_PRESENT && !entry->counterpart && !entry->hints.is_unlisted;
        if (!p->options->delete_extra || !is_extra || is_hidden_in_source(p, entry)) {
            entry->plan.is_protected = true;
        }
        entry->plan.is_protected |= entry->hints.is_kept;
        entry->plan.is_protected |= entry->hints.is_doubted && is_in_the_way(p->source, entry); /* See spare_doubted. */
        /* A directory must stay while anything in it stays. A flat folder is only a name, so it can go. */
        if (entry->plan.is_protected && entry->parent && (is_restore(p) || p->options->stages)) {
            entry->parent->plan.is_protected = true;
        }
    }
}

/* ---- comparing --------------------------------------------------------------------------------------------------- */

/* An encrypted object from S3 has no mode and no time. It is not replaced only to record them. */
static bool has_only_content(const struct tree_entry *destination) {
    return destination->listed.has_sse && destination->metadata.mode == 0;
}

/* Two versions within one unit of a coarse clock look alike. Reading every file would cost too much, so this selects
 * those that were stored as soon as they had changed. */
static bool rounding_may_hide_change(const struct tree_entry *stored, const struct tree_entry *local) {
    if (stored->volume.time_unit_ns < NS_PER_MS || entry_modified_ns(stored) == entry_modified_ns(local)) {
        return false;
    }
    if (stored->listed.is_composed || stored->listed.has_sse) {
        return false;
    }
    return stored->stored_ms < (uint64_t)entry_modified_ns(stored) / NS_PER_MS + BUSY_FILE_MS;
}

static bool loses_time(const struct tree_entry *stored) {
    return !volume_holds_time(&stored->volume, entry_modified_ns(stored));
}

bool plan_compares_digests(const struct tree_entry *source, const struct tree_entry *destination,
                           const struct plan_options *options) {
    const bool restores = options->direction == PLAN_RESTORE;
    const struct tree_entry *stored = restores ? source : destination, *local = restores ? destination : source;
    uint32_t mode = source->metadata.mode;
    if (!options->skip_unchanged || source->is_directory || source->size != destination->size) {
        return false;
    }
    if (options->checksum || S_ISLNK(mode)) {
        return true;
    }
    if (entries_have_same_time(stored, local)) {
        return source->hints.is_marked || rounding_may_hide_change(stored, local);
    }
    /* Such a file has another time than its local copy. */
    return mode == 0 || has_only_content(destination) || loses_time(stored);
}

/* Returns the source entry or its counterpart, whichever is stored. */
static const struct tree_entry *stored_of(const struct planner *p, const struct tree_entry *entry) {
    return is_restore(p) ? entry : entry->counterpart;
}

static bool same_time(const struct planner *p, const struct tree_entry *entry) {
    const struct tree_entry *stored = stored_of(p, entry);
    return loses_time(stored) || entries_have_same_time(stored, stored == entry ? entry->counterpart : entry);
}

static bool same_owner(const struct planner *p, const struct file_metadata *from, const struct file_metadata *to) {
    if (!(from->flags & METADATA_OWNER)) {
        return true;
    }
    if (!is_restore(p) && !(to->flags & METADATA_OWNER)) {
        /* Root restores a name without a stored owner as its own, so root's file need not be stored again. */
        return from->uid == 0 && from->gid == 0 && !(from->mode & (S_ISUID | S_ISGID));
    }
    return from->uid == to->uid && from->gid == to->gid;
}

static bool same_metadata(const struct planner *p, const struct file_metadata *from, const struct file_metadata *to) {
    if (!is_restore(p)) {
        const bool same_xattrs = (from->flags & METADATA_NO_XATTRS) || metadata_same_xattrs(from, to);
        const bool same_link = metadata_same_link(from, to, p->options->to_file_system);
        if (S_ISDIR(from->mode) && (from->flags & ~to->flags & METADATA_MORE_XATTRS)) {
            return false; /* A restore would remove them from the directory. */
        }
        if (p->options->to_file_system && (to->flags & METADATA_UNDER_ACL)) {
            return metadata_same_under_acl(from, to) && same_xattrs && same_link;
        }
        return from->mode == to->mode && same_owner(p, from, to) && same_xattrs && same_link;
    }
    /* Set-ID bits that the restore withholds are not taken from a file that is otherwise up to date. */
    const bool compares_setgid = S_ISDIR(to->mode) && (from->flags & METADATA_OWNER);
    uint32_t ignored = (compares_setgid ? S_ISUID : S_ISUID | S_ISGID) & ~from->mode;
    bool same_mode = from->mode == 0 ? !S_ISLNK(to->mode) : from->mode == (to->mode & ~ignored);
    return same_mode && same_owner(p, from, to) && metadata_has_xattrs_of(to, from);
}

static bool same_held_metadata(const struct planner *p, const struct tree_entry *entry) {
    const struct volume *volume = &stored_of(p, entry)->volume;
    const struct file_metadata from = volume_reduce(volume, &entry->metadata);
    const struct file_metadata to = volume_reduce(volume, &entry->counterpart->metadata);
    return same_metadata(p, &from, &to);
}

static bool same_content(const struct tree_entry *a, const struct tree_entry *b) {
    return a->has_digest && b->has_digest && digest_equal(&a->digest, &b->digest);
}

/* `--update` copies lost files back. It must not replace the other S3 objects, whose headers and tags their local
 * copies lack, only to give them a mode. */
static bool is_copy_of_object(const struct planner *p, const struct tree_entry *entry) {
    const struct tree_entry *other = entry->counterpart;
    return p->options->keeps_newer && !is_restore(p) && S_ISREG(entry->metadata.mode) && other->metadata.mode == 0 &&
           same_time(p, entry);
}

static bool is_unchanged(const struct planner *p, const struct tree_entry *entry) {
    const struct tree_entry *other = entry->counterpart;
    if (!p->options->skip_unchanged || !other || other->is_implied) {
        return false;
    }
    if (plan_keeps_names(p->options)) {
        return entry->hints.is_equal;
    }
    const bool ignores_metadata = has_only_content(other) && !S_ISLNK(entry->metadata.mode);
    if (entry->is_directory && (entry->plan.lacks_disk || ignores_metadata)) {
        return true;
    }
    if (!ignores_metadata && !is_copy_of_object(p, entry) && !same_held_metadata(p, entry)) {
        return false;
    }
    if (entry->is_directory) {
        return (is_restore(p) || entry->is_mount == other->is_mount) &&
               (entry->metadata.mode == 0 || same_time(p, entry));
    }
    if (plan_compares_digests(entry, other, p->options)) {
        return same_content(entry, other) && (!S_ISLNK(entry->metadata.mode) || same_time(p, entry));
    }
    return entry->size == other->size && same_time(p, entry);
}

/* Only its stamp has revealed this edit. */
static bool has_edited_copy(const struct planner *p, const struct tree_entry *entry) {
    if (entry->history < HISTORY_OTHER_COPY || plan_keeps_names(p->options) || !same_time(p, entry)) {
        return false;
    }
    return entry->size == entry->counterpart->size && !same_content(entry, entry->counterpart);
}

static bool has_newer_copy(const struct planner *p, const struct tree_entry *entry) {
    const struct tree_entry *other = entry->counterpart;
    if (!p->options->skip_unchanged || !other || entry->is_directory) {
        return false;
    }
    if (p->options->keeps_newer && has_edited_copy(p, entry)) {
        return true;
    }
    if (entry->metadata.mode == 0 && same_content(entry, other)) {
        return false; /* only the copying was later */
    }
    return entry_modified_ns(other) > entry_modified_ns(entry);
}

static bool is_linked_already(const struct planner *p, const struct tree_entry *entry) {
    const struct tree_entry *mine = entry->counterpart, *target = entry->link_target->counterpart;
    if (entry->link_target->plan.changes || !mine || !target) {
        return false;
    }
    if (entry->volume.limits & VOLUME_HIDES_LINKS) {
        return is_unchanged(p, entry);
    }
    return mine->device == target->device && mine->inode == target->inode;
}

/* ---- actions ----------------------------------------------------------------------------------------------------- */

static void check_source_state(struct planner *p, struct tree_entry *entry) {
    if (entry->state == ENTRY_UNREADABLE || entry->state == ENTRY_UNNAMEABLE || entry->state == ENTRY_UNSUPPORTED) {
        emit(p, ACTION_FAIL, entry, NULL);
    } else if (entry->state != ENTRY_PRESENT && entry->state != ENTRY_NOT_WALKED) {
        emit(p, ACTION_SKIP, entry, NULL);
    }
    entry->plan.blocked =
        entry->state != ENTRY_PRESENT && entry->state != ENTRY_MOUNT && entry->state != ENTRY_NOT_WALKED;
}

/* The swarm can hold a file and a folder of one name, so the new one is stored even though that is an error. */
static void check_stored_obstacle(struct planner *p, struct tree_entry *entry) {
    const struct tree_entry *other = entries_find(p->destination, entry->path, !entry->is_directory);
    if (other && other->plan.taken && !other->counterpart && !p->options->delete_extra) {
        emit(p, ACTION_FAIL, entry, other);
    }
}

bool plan_link_replaces_sse(const struct tree_entry *source, const struct tree_entry *destination) {
    return destination && destination->listed.has_sse && S_ISLNK(source->metadata.mode);
}

/* Checks the entry at the path that will be written in a file system. If a file has to replace a directory or the
 * reverse, and the old entry may be deleted, the new one is staged under a temporary name for ACTION_SWAP. */
static void check_local_obstacle(struct planner *p, struct tree_entry *entry) {
    struct tree_entry *other = find_either(p->destination, entry);
    if (!other) {
        return;
    }

    bool same_kind = other == entry->counterpart;
    const bool is_off_limits = other->state == ENTRY_NODE || other->state == ENTRY_UNREADABLE;
    if (same_kind && (other->state == ENTRY_MOUNT || other->state == ENTRY_SECRET)) {
        emit(p, ACTION_SKIP, other, NULL);
        entry->plan.blocked = true;
    } else if (same_kind ? is_off_limits : other->plan.is_protected) {
        emit(p, ACTION_FAIL, entry, other);
        entry->plan.blocked = true;
    } else if (!same_kind || plan_link_replaces_sse(entry, other)) {
        entry->staged = entry;
    }
}

static void find_obstacles(struct planner *p) {
    for (size_t i = 0; i < p->source->count; i++) {
        struct tree_entry *entry = p->source->all[i];
        entry->staged = entry->parent ? entry->parent->staged : NULL;
        entry->plan.lacks_disk |= entry->parent && entry->parent->plan.lacks_disk;
        entry->plan.blocked = entry->parent && entry->parent->plan.blocked;
        if (!entry->plan.taken || entry->plan.blocked) {
            continue;
        }
        check_source_state(p, entry);
        if (entry->plan.blocked) {
            continue;
        }
        if (is_restore(p) || p->options->stages) {
            check_local_obstacle(p, entry);
        } else {
            check_stored_obstacle(p, entry);
        }
    }
}

/* A restore has to create every directory above a taken entry, also an excluded one, which gets no metadata. */
static void take_needed_directories(struct planner *p) {
    for (size_t i = p->source->count; i-- > 0;) {
        struct tree_entry *entry = p->source->all[i];
        if (entry->plan.taken && entry->parent && !entry->parent->plan.taken) {
            entry->parent->plan.taken = true;
            metadata_release(&entry->parent->metadata);
            entry->parent->metadata = (struct file_metadata){0};
        }
    }
}

/* Returns true if the newer file stays. Its hard links then become copies. */
static bool note_newer(struct planner *p, struct tree_entry *entry) {
    if (p->options->keeps_newer) {
        /* After a failed read, the next run must compare the two again. */
        if (has_edited_copy(p, entry) && entry->has_digest && entry->counterpart->has_digest) {
            entry->history = HISTORY_KEPT_COPY;
        }
        entry->plan.blocked = true;
        p->plan->selected++;
        p->plan->kept_newer++;
        return true;
    }
    if (p->plan->replaced_newer == 0) {
        p->plan->first_newer = entry;
    }
    p->plan->replaced_newer++;
    return false;
}

/* An equal file that only lacks its hard link may be replaced. An interrupted restore leaves such files. */
static bool must_keep_existing(const struct planner *p, const struct tree_entry *entry) {
    if (!p->options->keep_existing || !entry->counterpart || entry->is_directory) {
        return false;
    }
    return !is_unchanged(p, entry);
}

/* A restore leaves the metadata of an existing root alone. */
static bool may_open_directory(const struct planner *p, const struct tree_entry *entry) {
    const struct tree_entry *copy = entry->counterpart;
    if (!copy || copy->metadata.mode == 0 || entry->metadata.mode == 0 || (is_restore(p) && !entry->parent)) {
        return false;
    }
    const struct volume *volume = &stored_of(p, entry)->volume;
    const struct file_metadata from = volume_reduce(volume, &entry->metadata);
    struct file_metadata to = volume_reduce(volume, &copy->metadata);
    to.mode &= from.mode; /* A narrower mode alone opens nothing. */
    return !same_metadata(p, &from, &to);
}

static bool must_keep_last_copy(const struct planner *p, const struct tree_entry *entry) {
    if (!p->past || !pending_loss_keeps_copy(p->past, entry)) {
        return false;
    }
    if (entry->is_directory) {
        return may_open_directory(p, entry);
    }
    return !(p->options->keeps_newer && has_newer_copy(p, entry));
}

static void find_changes(struct planner *p) {
    for (size_t i = 0; i < p->source->count; i++) {
        struct tree_entry *entry = p->source->all[i];
        if (!entry->plan.taken || entry->plan.blocked) {
            continue;
        }
        if (p->options->no_clobber && entry->counterpart && !entry->is_directory) {
            entry->plan.blocked = true;
            p->plan->kept_existing++;
            continue;
        }
        if (entry->hints.is_deferred) {
            entry->plan.blocked = true;
            p->plan->selected++;
            continue;
        }

        bool unchanged;
        if (entry->link_target && !entry->link_target->plan.blocked) {
            unchanged = is_linked_already(p, entry);
        } else {
            unchanged = is_unchanged(p, entry);
        }
        if (!unchanged && must_keep_existing(p, entry)) {
            emit(p, ACTION_FAIL, entry, entry->counterpart);
            entry->plan.blocked = true;
            continue;
        }
        if (!unchanged && must_keep_last_copy(p, entry)) {
            entry->plan.blocked = entry->run.has_failed = true;
            p->plan->selected++;
            p->plan->outdated++;
            continue;
        }
        if (!unchanged && has_newer_copy(p, entry) && note_newer(p, entry)) {
            continue;
        }

        entry->plan.changes = !unchanged && (is_restore(p) || !entry->is_implied);
        if (!entry->is_directory) {
            p->plan->selected++;
        }
        if (!entry->is_directory && unchanged) {
            p->plan->unchanged++;
        }
        if (is_restore(p) && entry->plan.changes && entry->parent && !(entry->is_directory && entry->counterpart)) {
            entry->parent->plan.changes = true; /* its time has to be set again */
        }
    }

    for (size_t i = 0; i < p->destination->count; i++) {
        const struct tree_entry *entry = p->destination->all[i];
        struct tree_entry *above = entry->parent ? entry->parent->counterpart : NULL;
        if (!entry->plan.is_protected && !entry->is_directory) {
            p->plan->deletions++;
        }
        if (is_restore(p) && !entry->plan.is_protected && above && above->plan.taken && !above->plan.blocked) {
            above->plan.changes = true;
        }
    }
}

/* ---- holds ------------------------------------------------------------------------------------------------------- */

static void hold_entry(struct tree_plan *plan, struct tree_entry *entry) {
    CHECK(entry->parent && !entry->plan.is_protected);
    if (!entry->is_directory) {
        plan->held++;
        plan->deletions--;
        plan->losses -= entry_is_lost(entry);
    }
    entry->plan.is_protected = true;
    while (entry->parent->parent && !entry->parent->counterpart) {
        entry = entry->parent;
        entry->plan.is_protected = true;
    }
    entry->run.has_failed = true; /* One retry covers a whole lost directory. */
}

/* Whether a source entry needs a swap with an entry that a hold keeps. */
static bool is_obstructed(const struct tree_entries *destination, const struct tree_entry *entry) {
    if (!entry || !entry->staged) {
        return false;
    }
    const struct tree_entry *old = entries_find(destination, entry->staged->path, !entry->staged->is_directory);
    return old && old->plan.is_protected;
}

/* An empty directory is not worth keeping a file out. A moved file stays until its new path exists (I17). It may then
 * obstruct another swap. */
void plan_hold(const struct plan_input *in, struct tree_plan *plan, hold_test *is_held) {
    uint64_t known;
    do {
        known = plan->held;
        for (size_t i = 0; i < in->destination->count; i++) {
            struct tree_entry *entry = in->destination->all[i];
            if (entry->plan.is_protected || (entry->is_directory && is_in_the_way(in->source, entry))) {
                continue;
            }
            if (is_held(in->past, entry) || is_obstructed(in->destination, entry->moved_to)) {
                hold_entry(plan, entry);
            }
        }
    } while (known < plan->held);
}

/* This follows the holds, which must count these files. The correction of the mistake would otherwise delete them. */
static void spare_doubted(struct planner *p) {
    for (size_t i = p->destination->count; i-- > 0;) {
        struct tree_entry *entry = p->destination->all[i];
        if (entry->hints.is_doubted && !entry->plan.is_protected && !entry->is_directory) {
            p->plan->deletions--;
            p->plan->losses -= entry_is_lost(entry);
        }
        entry->plan.is_protected |= entry->hints.is_doubted;
        if (entry->hints.is_doubted && entry->parent) {
            entry->parent->hints.is_doubted = true;
        }
    }
    if (p->plan->refusal == PLAN_TOO_MANY && p->plan->losses <= p->options->max_delete) {
        p->plan->refusal = PLAN_ACCEPTED;
    }
}

static void block_obstructed(const struct plan_input *in) {
    for (size_t i = 0; i < in->source->count; i++) {
        struct tree_entry *entry = in->source->all[i];
        if (is_obstructed(in->destination, entry)) {
            entry->plan.blocked = true;
            entry->plan.changes = false;
        }
    }
}

/* ---- the plan ---------------------------------------------------------------------------------------------------- */

/* A source without files is probably a mistake, and would empty the destination. */
static bool loses_everything(const struct planner *p, struct filter *filter) {
    const struct tree_plan *plan = p->plan;
    if (p->options->allow_empty || plan->deletions == 0 || plan->failures > 0 ||
        p->source->all[0]->hints.has_other_files) {
        return false;
    }
    for (size_t i = 0; i < p->source->count; i++) {
        if (plan_takes_file(filter, p->source->all[i])) {
            return plan->selected == 0;
        }
    }
    for (size_t i = 0; i < p->destination->count; i++) {
        if (!p->destination->all[i]->plan.is_protected && is_users_file(p->destination->all[i])) {
            return true;
        }
    }
    return plan->selected == 0;
}

static void emit_changes(struct planner *p) {
    for (size_t i = 0; i < p->source->count; i++) {
        struct tree_entry *entry = p->source->all[i];
        bool is_existing_root =
            is_restore(p) && !entry->parent && entry->counterpart && !entry->counterpart->is_implied;
        if (!entry->plan.changes || is_existing_root) {
            continue;
        }
        if (entry->is_directory) {
            emit(p, ACTION_DIRECTORY, entry, NULL);
        } else {
            emit(p, entry->link_target ? ACTION_LINK : ACTION_TRANSFER, entry, NULL);
        }
    }
}

static void emit_destructive(struct planner *p) {
    for (size_t i = p->destination->count; i-- > 0;) {
        struct tree_entry *entry = p->destination->all[i];
        if (!entry->plan.is_protected && !entry->is_implied) {
            emit(p, ACTION_DELETE, entry, NULL);
        }
    }

    for (size_t i = p->source->count; i-- > 0;) {
        struct tree_entry *entry = p->source->all[i];
        const bool swaps = entry->staged == entry && (entry->plan.changes || !entry->counterpart);
        if (swaps && !is_obstructed(p->destination, entry)) {
            emit(p, ACTION_SWAP, entry, NULL);
        }
        if (p->options->direction != PLAN_MOVE) {
            continue;
        }
        entry->plan.is_protected |= !entry->plan.taken || entry->plan.blocked;
        if (entry->plan.is_protected && entry->parent) {
            entry->parent->plan.is_protected = true;
        } else if (!entry->plan.is_protected && entry->is_directory && !entry->is_implied) {
            emit(p, ACTION_VACATE, entry, NULL);
        }
    }
}

void plan_make(const struct plan_input *in, struct tree_plan *out) {
    struct tree_entries *source = in->source, *destination = in->destination;
    struct planner p = {source, destination, in->options, in->past, out};
    CHECK(source->count > 0 && destination->count > 0);
    *out = (struct tree_plan){0};
    apply_filter(source, in->filter, true);
    apply_filter(destination, in->filter, false);
    if (is_restore(&p)) {
        take_needed_directories(&p);
    }

    plan_pair(in);
    mark_files_and_mounts(&p);
    protect(&p);
    find_unmounted(&p);
    find_obstacles(&p);
    if (in->options->direction == PLAN_STORE) {
        hard_links_record(source);
    } else if (is_restore(&p)) {
        hard_links_resolve(source);
    }

    find_changes(&p);
    out->losses = out->deletions - moves_find(in);
    if (loses_everything(&p, in->filter)) {
        out->refusal = PLAN_EMPTY_SOURCE;
    } else if (out->losses > in->options->max_delete) {
        out->refusal = PLAN_TOO_MANY;
    }
    if (in->past) {
        hold_decide(in, out);
        pending_loss_decide(in, out);
    }
    spare_doubted(&p);
    block_obstructed(in);
    if (out->refusal == PLAN_EMPTY_SOURCE) {
        out->count = 0;
        return;
    }
    emit_changes(&p);
    emit_destructive(&p);
}

void plan_free_actions(struct tree_plan *plan) {
    free(plan->actions);
    *plan = (struct tree_plan){0};
}

bool plan_may_delete(const struct tree_plan *plan, bool all_succeeded) {
    return all_succeeded && plan->failures == 0 && plan->refusal == PLAN_ACCEPTED;
}

bool plan_is_destructive(const struct tree_plan *plan) {
    return plan->count > 0 && plan->actions[plan->count - 1].kind >= ACTION_DELETE;
}

/* ---- after the transfers ----------------------------------------------------------------------------------------- */

/* A new file that vanished before it was read may have been any of the files that resemble one. */
void plan_spare_unreplaced(const struct tree_plan *plan) {
    bool lacks_proof = false;
    for (size_t i = 0; i < plan->count; i++) {
        struct tree_entry *entry = plan->actions[i].entry;
        lacks_proof |= entry->hints.may_have_moved && entry->state == ENTRY_VANISHED;
        const bool is_unreplaced =
            entry->moved_to ? entry->moved_to->state == ENTRY_VANISHED : lacks_proof && entry->hints.may_have_moved;
        if (plan->actions[i].kind != ACTION_DELETE || !is_unreplaced) {
            continue;
        }
        for (; entry; entry = entry->parent) {
            entry->run.is_spared = true;
        }
    }
}

static bool has_failed_for_space(const struct tree_entry *entry) {
    for (const struct tree_entry *at = entry; entry->run.has_failed && at; at = at->parent) {
        if (at->run.lacks_space) {
            return true;
        }
    }
    return false;
}

bool plan_make_room(const struct tree_plan *plan, const struct tree_entries *source, uint64_t failures) {
    uint64_t for_space = 0;
    for (size_t i = 0; i < plan->count; i++) {
        if (plan->actions[i].kind == ACTION_SWAP) {
            return false;
        }
        for_space += has_failed_for_space(plan->actions[i].entry);
    }
    if (plan->losses == 0 || !plan_may_delete(plan, for_space == failures)) {
        return false;
    }

    for (size_t i = 0; i < plan->count; i++) {
        struct tree_entry *entry = plan->actions[i].entry;
        if (plan->actions[i].kind == ACTION_DELETE && (!entry_is_lost(entry) || is_in_the_way(source, entry))) {
            entry->run.is_spared = entry->run.has_failed = true;
        }
    }
    return true;
}
