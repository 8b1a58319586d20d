/* Decides when a hold begins and ends; see hold_internal.h. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "cli/mirror/hold_internal.h"
#include "cli/tree/held_deletions.h"
#include "crypto/check.h"
#include "crypto/minmax.h"

#define LOSS_MIN 4      /* Fewer files begin a hold only if they are all. */
#define PEAK_MS 3600000 /* A slow `rm -r` arrives in parts, which count together for this long. */
#define MOVE_MS 60000   /* A client may move files by copying all of them first, as another mirror does. */
#define PART_MS 60000   /* A held loss in parts has ended after a pause of this length. */
#define SUDDEN_MS 2000  /* A loss that was found at once may be only the first part. */
#define ARRIVALS_MAX ((size_t)1 << 23)

static void end_hold(struct deletion_hold *hold) {
    hold->is_active = false;
    hold->peak = hold->gradual_until_ms = 0;
    file_set_clear(&hold->covered);
    if (!hold->is_dry_run) {
        (void)unlink(hold->file); /* A leftover only makes the next start cautious. */
    }
}

static void save_hold(struct deletion_hold *hold) {
    CHECK(hold->is_enabled);
    hold->is_active = true;
    if (!hold->is_dry_run && !file_set_save(&hold->covered, hold->file)) {
        cli_warning("cannot remember the held deletions in $XDG_STATE_HOME: %s; do not run this command again "
                    "before all files have returned",
                    strerror(errno));
    }
}

void hold_open(struct deletion_hold *hold, const struct tree_options *options, bool no_hold, const struct tree *source,
               const struct tree *target) {
    const bool is_waived = no_hold || options->plan.allow_empty;
    *hold =
        (struct deletion_hold){.is_enabled = options->plan.delete_extra && !is_waived, .is_dry_run = options->dry_run};
    state_find_file(source, target, STATE_HOLD, hold->file);
    if (hold->is_enabled) {
        hold->is_active = file_set_load(&hold->covered, hold->file);
    } else if (is_waived) {
        end_hold(hold);
    }
}

void hold_close(struct deletion_hold *hold) {
    file_set_clear(&hold->covered);
    file_set_clear(&hold->arrived);
}

static bool holds_everything(const struct deletion_hold *hold) {
    return hold->is_active && hold->covered.count == 0;
}

void hold_everything(struct deletion_hold *hold) {
    if (hold->is_enabled && !holds_everything(hold)) {
        file_set_clear(&hold->covered);
        save_hold(hold);
    }
}

/* ---- moves that span passes ---- */

void hold_expire_arrivals(struct deletion_hold *hold, uint64_t now_ms) {
    if (now_ms - hold->last_arrival_ms >= MOVE_MS || now_ms - hold->first_arrival_ms >= PEAK_MS) {
        file_set_clear(&hold->arrived);
    }
}

void hold_mark_arrivals(struct deletion_hold *hold, struct transfer *t) {
    for (size_t i = 0; !t->is_partial && hold->arrived.count > 0 && i < t->source.count; i++) {
        const uint64_t key = file_set_key(t->source.all[i]->path);
        t->source.all[i]->hints.is_new = file_set_has(&hold->arrived, key) && !file_set_has(&hold->covered, key);
    }
}

static void note_arrivals(struct deletion_hold *hold, const struct transfer *t, uint64_t now_ms) {
    const bool is_first_copy = !t->is_partial && t->destination.count == 1;
    if (is_first_copy) {
        return;
    }
    if (hold->arrived.count == 0) {
        hold->first_arrival_ms = now_ms;
    }
    for (size_t i = 0; i < t->source.count && hold->arrived.count < ARRIVALS_MAX; i++) {
        const struct tree_entry *entry = t->source.all[i];
        if (entry->plan.changes && !entry->counterpart && !entry->hints.is_new) {
            hold->last_arrival_ms = now_ms;
            file_set_add(&hold->arrived, file_set_key(entry->path));
        }
    }
}

/* ---- partial passes ---- */

static bool is_covered(struct deletion_hold *hold, const struct tree_entry *entry) {
    return file_set_has(&hold->covered, file_set_key(entry->path));
}

/* A partial listing shows neither the size of the tree nor the new paths of moved files. The allowance is about half
 * of the tree, so the cost of the whole passes follows the number of deletions (I19). */
bool hold_needs_whole(struct deletion_hold *hold, const struct transfer *t, bool is_complete) {
    uint64_t missing = 0;
    bool lacks_covered = false;
    for (size_t i = 0; i < t->destination.count; i++) {
        const struct tree_entry *entry = t->destination.all[i];
        if (entry->is_directory || entries_find_key(&t->source, entry)) {
            continue;
        }
        if (is_covered(hold, entry)) {
            lacks_covered = true;
        } else {
            missing++;
        }
    }
    if (holds_everything(hold) || (hold->is_active && is_complete && !lacks_covered)) {
        return true;
    }
    if (missing > t->options->plan.max_delete || (hold->is_enabled && missing > hold->allowance)) {
        return true;
    }
    hold->allowance -= MIN(hold->allowance, missing);
    return false;
}

/* A file that has returned can be deleted again. In a flat folder, a file and a directory may share a key. */
static void uncover_returned(struct deletion_hold *hold, const struct transfer *t) {
    struct file_set returned = {0};
    for (size_t i = 0; i < t->destination.count; i++) {
        const struct tree_entry *entry = t->destination.all[i];
        if (entry->counterpart && is_covered(hold, entry) &&
            !entries_find(&t->destination, entry->path, !entry->is_directory)) {
            file_set_add(&returned, file_set_key(entry->path));
        }
    }
    if (file_set_subtract(&hold->covered, &returned)) {
        save_hold(hold);
    }
    file_set_clear(&returned);
    if (hold->covered.count == 0) {
        end_hold(hold);
    }
}

/* ---- whole passes ---- */

static bool is_mirrored_file(const struct tree_entry *entry) {
    return !entry->is_directory && entry->plan.taken && (entry->counterpart || !entry->plan.is_protected);
}

/* A file below an unreadable directory may be missing too. */
static bool may_be_missing(const struct transfer *t, const struct tree_entry *entry) {
    if (!entry->plan.is_protected) {
        return !entry->moved_to;
    }
    return t->plan.failures > 0 && entry->plan.taken && !entry->counterpart;
}

static void cover_missing(struct deletion_hold *hold, const struct transfer *t) {
    CHECK(!t->is_partial);
    for (size_t i = 0; i < t->destination.count; i++) {
        if (may_be_missing(t, t->destination.all[i])) {
            file_set_add(&hold->covered, file_set_key(t->destination.all[i]->path));
        }
    }
    hold->peak = 0;
    save_hold(hold);
}

static void keep_only_missing(struct deletion_hold *hold, const struct transfer *t) {
    struct file_set missing = {0};
    bool lacks_file = false;
    for (size_t i = 0; i < t->destination.count; i++) {
        const struct tree_entry *entry = t->destination.all[i];
        if (!entry->counterpart && is_covered(hold, entry)) {
            file_set_add(&missing, file_set_key(entry->path));
            lacks_file |= !entry->is_directory && may_be_missing(t, entry);
        }
    }
    const bool has_changed = missing.count != hold->covered.count;
    file_set_clear(&hold->covered);
    hold->covered = missing;
    if (!lacks_file) {
        end_hold(hold);
    } else if (has_changed) {
        save_hold(hold);
    }
}

static bool is_on_missing_disk(const struct tree_entry *entry) {
    for (const struct tree_entry *above = entry->parent; above->parent; above = above->parent) {
        const struct tree_entry *now = above->counterpart;
        if (above->is_mount && (!now || !now->is_mount || !now->plan.has_files)) {
            return true;
        }
    }
    return false;
}

static bool loses_disk(const struct transfer *t) {
    for (size_t i = 0; t->options->plan.direction == PLAN_STORE && i < t->destination.count; i++) {
        if (entry_is_lost(t->destination.all[i]) && is_on_missing_disk(t->destination.all[i])) {
            return true;
        }
    }
    return false;
}

uint64_t hold_count_files(const struct transfer *t) {
    uint64_t files = 0;
    for (size_t i = 0; i < t->destination.count; i++) {
        files += is_mirrored_file(t->destination.all[i]);
    }
    return files;
}

/* Updates the peak and the allowance. */
static void measure_target(struct deletion_hold *hold, const struct transfer *t, uint64_t now_ms) {
    const uint64_t files = hold_count_files(t);
    CHECK(files >= t->plan.deletions && t->plan.deletions >= t->plan.losses);
    const uint64_t staying = files - t->plan.deletions;
    const uint64_t unmoved = staying + t->plan.losses; /* The target may have a moved file twice. */
    if (unmoved >= hold->peak || now_ms - hold->peak_ms >= PEAK_MS) {
        hold->peak = unmoved;
        hold->peak_ms = now_ms;
    }
    hold->allowance = hold->gradual_until_ms > 0 ? 0 : staying - MIN(staying, (hold->peak + 1) / 2);
}

static bool loses_most(uint64_t peak, uint64_t files, uint64_t losses) {
    const uint64_t left = files - losses;
    const uint64_t lost = MAX(peak, files) - left;
    return losses > 0 && lost > left && (lost >= LOSS_MIN || left == 0);
}

bool hold_is_due(const struct transfer *t) {
    return loses_most(0, hold_count_files(t), t->plan.losses) || loses_disk(t);
}

/* Returns whether the losses of the plan must be held. An `rm -r` goes on after its hold has begun. It would
 * otherwise take half of the rest, again and again. */
static bool note_loss(struct deletion_hold *hold, const struct transfer *t, uint64_t now_ms) {
    const uint64_t left = hold_count_files(t) - t->plan.losses;
    if (hold->gradual_until_ms > 0 && t->plan.losses > 0 && left + LOSS_MIN <= hold->gradual_left) {
        hold->gradual_until_ms = now_ms + PART_MS;
        return true;
    }
    const bool is_sudden = hold_is_due(t);
    if (!is_sudden && !loses_most(hold->peak, hold_count_files(t), t->plan.losses)) {
        return false;
    }
    hold->gradual_left = left;
    hold->gradual_until_ms = MAX(hold->gradual_until_ms, now_ms + (is_sudden ? SUDDEN_MS : PART_MS));
    return true;
}

/* ---- the plan ---- */

static void update_cover(struct deletion_hold *hold, const struct transfer *t) {
    if (holds_everything(hold)) {
        cover_missing(hold, t);
    }
    if (t->is_partial) {
        uncover_returned(hold, t);
    } else {
        keep_only_missing(hold, t);
    }
    if (!hold->is_active) {
        cli_log("sync: deletions in %s are no longer held back", t->to);
    }
}

/* This includes a file that seems to have moved, because an unrelated new one may have its size and time. */
static void withhold_covered(struct deletion_hold *hold, struct transfer *t) {
    for (size_t i = 0; i < t->destination.count; i++) {
        struct tree_entry *entry = t->destination.all[i];
        if (!entry->plan.is_protected && is_covered(hold, entry)) {
            held_deletions_add(&t->plan, entry);
        }
    }
    held_deletions_withdraw(&t->plan, &t->destination);
}

static void report_hold(const struct transfer *t) {
    cli_error("sync: %s lacks %" PRIu64 " of the %" PRIu64 " files in %s, so their deletion is held back; "
              "mount their disk, or copy them back with 'sync --update%s' in the other direction; "
              "to delete them, run this sync once %swith --allow-empty, or always with --no-hold",
              t->from, t->plan.held, t->plan.held + hold_count_files(t), t->to,
              t->options->bucket.updates ? " --bucket-settings" : "", t->pass ? "without --watch and " : "");
}

static void review_whole(struct deletion_hold *hold, struct transfer *t, bool is_restored, uint64_t now_ms) {
    measure_target(hold, t, now_ms);
    const bool is_half_restored = is_restored && t->plan.losses >= LOSS_MIN;
    if (is_half_restored || note_loss(hold, t, now_ms)) {
        cover_missing(hold, t);
        withhold_covered(hold, t);
        measure_target(hold, t, now_ms);
    }
    if (t->plan.held > 0) {
        report_hold(t);
    }
}

void hold_review(struct deletion_hold *hold, struct transfer *t, bool is_restored, uint64_t now_ms) {
    note_arrivals(hold, t, now_ms);
    if (hold->is_active) {
        update_cover(hold, t);
        withhold_covered(hold, t);
    }
    if (hold->is_enabled && !t->is_partial) {
        review_whole(hold, t, is_restored, now_ms);
    }
    /* This comes last, because the time that a busy mirror needs for a pass is no pause of the loss. */
    if (now_ms >= hold->gradual_until_ms) {
        hold->gradual_until_ms = 0;
    }
}
