/* Holds deletions back after the source has shrunk by half, or lost a disk (I23). The strict rule also holds if the
 * source has lost most of its files and has new ones instead, as after a deployment or an attack by ransomware.
 *
 * A hold covers the entries that the source lacks when it begins. Each stays covered until it is in the source again,
 * or the user has removed it from the target. The rest of the tree is mirrored as usual, and a loss of most of that
 * rest extends the hold. */
#include "cli/tree/plan/past.h"
#include "crypto/check.h"
#include "crypto/minmax.h"

#define MOVE_MS 60000 /* A client may move files by copying all of them first, as another mirror does. */
#define ARRIVALS_MAX ((size_t)1 << 23)

#define WAS_ABSENT 1 /* a key of BASE_HOLDS_ALL */
#define TREE_SIZES 2 /* a key of BASE_COMPARED */

static bool is_strict(const struct tree_past *past) {
    return past->is_strict || past->is_mirror;
}

static bool holds_everything(const struct tree_past *past) {
    return past->holds && base_has(&past->base, BASE_HOLDS_ALL, 0);
}

bool hold_is_active(const struct tree_past *past) {
    return holds_everything(past) || (past->holds && base_count(&past->base, BASE_HELD) > 0);
}

void hold_end(struct tree_past *past) {
    base_sweep(&past->base, BASE_HELD);
    base_drop(&past->base, BASE_HOLDS_ALL, 0);
    past->recent.losses = (struct loss_memory){0};
}

void hold_everything(struct tree_past *past) {
    if (past->holds) {
        base_put(&past->base, BASE_HOLDS_ALL, is_strict(past) ? 0 : WAS_ABSENT, "", 0);
    }
}

bool hold_needs_memory(const struct tree_past *past) {
    return hold_is_active(past) || base_has(&past->base, BASE_COMPARED, TREE_SIZES);
}

/* This includes a file that has moved, whose new path may be as incomplete as the rest of the source. */
static bool is_covered(const struct tree_past *past, const struct tree_entry *entry) {
    return hold_is_active(past) && base_has(&past->base, BASE_HELD, base_path_key(entry->path));
}

/* ---- moves that span passes ---- */

void hold_expire_arrivals(struct tree_past *past, uint64_t now_ms) {
    if (now_ms - past->recent.last_arrival_ms >= MOVE_MS ||
        now_ms - past->recent.first_arrival_ms >= ACCIDENT_MEMORY_MS) {
        key_set_clear(&past->recent.arrived);
    }
}

void hold_mark_arrivals(const struct plan_input *in) {
    struct recent_passes *recent = &in->past->recent;
    for (size_t i = 0; !in->is_partial && recent->arrived.count > 0 && i < in->source->count; i++) {
        struct tree_entry *entry = in->source->all[i];
        entry->hints.is_new = key_set_has(&recent->arrived, base_path_key(entry->path)) && !is_covered(in->past, entry);
    }
}

static bool is_first_copy(const struct plan_input *in) {
    return !in->is_partial && in->destination->count == 1;
}

static void note_arrivals(const struct plan_input *in) {
    struct recent_passes *recent = &in->past->recent;
    if (!in->past->is_mirror || is_first_copy(in)) {
        return;
    }
    if (recent->arrived.count == 0) {
        recent->first_arrival_ms = in->past->now_ms;
    }
    for (size_t i = 0; i < in->source->count && recent->arrived.count < ARRIVALS_MAX; i++) {
        const struct tree_entry *entry = in->source->all[i];
        if (entry->plan.changes && !entry->counterpart && !entry->hints.is_new) {
            recent->last_arrival_ms = in->past->now_ms;
            key_set_add(&recent->arrived, base_path_key(entry->path));
        }
    }
}

/* ---- partial passes ---- */

/* A partial listing shows neither the size of the tree nor the new paths of moved files. The allowance is about half
 * of the tree, so the cost of the whole passes follows the number of deletions (I19). */
bool hold_needs_whole(const struct plan_input *in, bool is_complete) {
    struct tree_past *past = in->past;
    uint64_t missing = 0;
    bool lacks_covered = false;
    for (size_t i = 0; i < in->destination->count; i++) {
        const struct tree_entry *entry = in->destination->all[i];
        if (entry->is_directory || entries_find_key(in->source, entry)) {
            continue;
        }
        if (is_covered(past, entry)) {
            lacks_covered = true;
        } else {
            missing++;
        }
    }
    if (holds_everything(past) || (hold_is_active(past) && is_complete && !lacks_covered)) {
        return true;
    }
    if (missing > in->options->max_delete || (past->holds && missing > past->recent.allowance)) {
        return true;
    }
    past->recent.allowance -= MIN(past->recent.allowance, missing);
    past->recent.losses.lost += missing;
    return false;
}

/* A path whose examination has failed need not exist. */
static bool is_in_source(const struct tree_entry *entry) {
    return entry->counterpart && entry->counterpart->state != ENTRY_UNREADABLE;
}

/* A file that has returned can be deleted again. In a flat folder, a file and a directory may share a key. */
static bool uncover_returned(const struct plan_input *in) {
    for (size_t i = 0; i < in->source->count; i++) {
        const struct tree_entry *entry = in->source->all[i];
        const bool is_back = entry->state != ENTRY_UNREADABLE && (entry->counterpart || !entry->is_directory);
        if (is_back && !entries_find(in->destination, entry->path, !entry->is_directory)) {
            base_drop(&in->past->base, BASE_HELD, base_path_key(entry->path));
        }
    }
    return hold_is_active(in->past);
}

/* ---- whole passes ---- */

/* A file below an unreadable directory may be missing too. */
static bool may_be_missing(const struct tree_plan *plan, const struct tree_entry *entry) {
    if (!entry->plan.is_protected) {
        return !entry->moved_to;
    }
    return plan->failures > 0 && entry->plan.taken && !is_in_source(entry);
}

static void cover_missing(const struct plan_input *in, const struct tree_plan *plan) {
    CHECK(!in->is_partial);
    for (size_t i = 0; i < in->destination->count; i++) {
        if (may_be_missing(plan, in->destination->all[i])) {
            base_put(&in->past->base, BASE_HELD, base_path_key(in->destination->all[i]->path), "", 0);
        }
    }
    in->past->recent.losses.peak = 0;
}

/* A target that is unreadable or unmounted only seems to have lost its held files. */
static bool may_hide_files(const struct tree_entries *target) {
    for (size_t i = 0; i < target->count; i++) {
        if (target->all[i]->state == ENTRY_UNREADABLE) {
            return true;
        }
    }
    return target->count == 1;
}

/* Returns whether a covered file is still missing. */
static bool keep_only_missing(const struct plan_input *in, const struct tree_plan *plan) {
    bool lacks_file = false;
    for (size_t i = 0; i < in->destination->count; i++) {
        const struct tree_entry *entry = in->destination->all[i];
        if (!is_in_source(entry) && is_covered(in->past, entry)) {
            base_keep(&in->past->base, BASE_HELD, base_path_key(entry->path));
            lacks_file |= !entry->is_directory && may_be_missing(plan, entry);
        }
    }
    base_sweep(&in->past->base, BASE_HELD);
    return lacks_file;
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

static bool loses_disk(const struct plan_input *in) {
    for (size_t i = 0; in->options->direction == PLAN_STORE && i < in->destination->count; i++) {
        if (entry_is_lost(in->destination->all[i]) && is_on_missing_disk(in->destination->all[i])) {
            return true;
        }
    }
    return false;
}

static bool is_mirrored(const struct tree_entry *entry) {
    return !entry->is_directory && entry->plan.taken && (entry->counterpart || !entry->plan.is_protected);
}

uint64_t hold_count_files(const struct plan_input *in) {
    uint64_t files = 0;
    for (size_t i = 0; i < in->destination->count; i++) {
        files += is_mirrored(in->destination->all[i]);
    }
    return files;
}

/* The numbers of the plan, and of hold_count_files, without clutter. */
struct target_counts {
    uint64_t files, deletions, losses;
    uint64_t doubles; /* moved files whose new paths the target has too */
    uint64_t offered; /* the files of the source */
    bool lacks_disk;  /* a lost file is on a disk that is missing */
};

static bool is_counted(const struct tree_entry *entry) {
    return !entry->is_directory && entry->plan.taken && accident_counts(entry->path);
}

static uint64_t count_source(const struct plan_input *in) {
    uint64_t files = 0;
    for (size_t i = 0; i < in->source->count; i++) {
        const struct tree_entry *entry = in->source->all[i];
        files += is_counted(entry) && (entry->counterpart || entry->state == ENTRY_PRESENT);
    }
    return files;
}

static struct target_counts count_target(const struct plan_input *in) {
    struct target_counts counts = {.offered = count_source(in), .lacks_disk = loses_disk(in)};
    for (size_t i = 0; i < in->destination->count; i++) {
        const struct tree_entry *entry = in->destination->all[i];
        if (is_mirrored(entry) && accident_counts(entry->path)) {
            counts.files++;
            counts.deletions += !entry->plan.is_protected;
            counts.losses += entry_is_lost(entry);
            counts.doubles += entry->moved_to && entry->moved_to->counterpart;
        }
    }
    return counts;
}

/* The target may have a moved file twice. */
static uint64_t distinct_files(struct target_counts counts) {
    return counts.files - counts.doubles;
}

static void set_allowance(struct recent_passes *recent, struct target_counts counts) {
    const uint64_t staying = counts.files - counts.deletions;
    recent->allowance = recent->losses.held_until_ms > 0 ? 0 : saturating_sub(staying, recent->losses.peak / 2 + 1);
}

/* `before` is the earlier number of files in the source. */
static bool has_shrunk(uint64_t before, struct target_counts counts) {
    if (counts.losses == 0 || 2 * counts.offered > before) {
        return false;
    }
    return before - counts.offered >= ACCIDENT_FILES_MIN || counts.losses == counts.files;
}

static bool loses_most(const void *ctx, uint64_t lost_earlier) {
    const struct target_counts *counts = ctx;
    const uint64_t left = counts->files - counts->losses;
    if (counts->lacks_disk || has_shrunk(distinct_files(*counts) + lost_earlier, *counts)) {
        return true;
    }
    return counts->losses > 0 && (left == 0 || accident_takes_most(counts->losses + lost_earlier, left));
}

static bool is_accident(struct tree_past *past, struct target_counts counts) {
    const struct loss_part part = {counts.losses, distinct_files(counts) - counts.losses};
    return accident_judge(&past->recent.losses, part, loses_most, &counts, past->now_ms);
}

/* ---- the earlier size of the source ---- */

/* A deployment may upload first and delete later, or be interrupted in between. The target then has two sets of files,
 * and so overstates the earlier size of the source. */
struct tree_sizes {
    uint64_t source, target; /* in files, once the run has copied its new ones */
};

static uint64_t earlier_size(const struct tree_past *past, uint64_t target_files) {
    struct tree_sizes known = {0};
    (void)base_get(&past->base, BASE_COMPARED, TREE_SIZES, &known, sizeof(known));
    return MIN(target_files, known.source + saturating_sub(target_files, known.target));
}

static void note_sizes(const struct plan_input *in) {
    struct tree_past *past = in->past;
    uint64_t files = 0, explained = 0, arrivals = 0;
    for (size_t i = 0; i < in->destination->count; i++) {
        const struct tree_entry *entry = in->destination->all[i];
        if (is_counted(entry) && !is_covered(past, entry)) {
            files++;
            explained += pending_loss_explains(past, entry);
        }
    }
    for (size_t i = 0; i < in->source->count; i++) {
        const struct tree_entry *entry = in->source->all[i];
        arrivals += is_counted(entry) && entry->plan.changes && !entry->counterpart;
    }
    const struct tree_sizes sizes = {MAX(earlier_size(past, files - explained), count_source(in)), files + arrivals};
    if (sizes.source < sizes.target) {
        base_put(&past->base, BASE_COMPARED, TREE_SIZES, &sizes, sizeof(sizes));
    } else {
        base_drop(&past->base, BASE_COMPARED, TREE_SIZES);
    }
}

static bool has_deleted_all(const struct plan_input *in) {
    for (size_t i = 0; i < in->destination->count; i++) {
        const struct tree_entry *entry = in->destination->all[i];
        if (entry->run.has_failed && !entry->plan.is_protected) {
            return false;
        }
        if (entry->hints.is_doubted) {
            return false;
        }
    }
    return in->options->delete_extra;
}

/* ---- the decision ---- */

static void continue_hold(const struct plan_input *in, struct tree_plan *plan) {
    const bool shows_all = !in->is_partial && !may_hide_files(in->destination);
    if (holds_everything(in->past)) {
        cover_missing(in, plan);
    }
    if (shows_all) {
        base_drop(&in->past->base, BASE_HOLDS_ALL, 0);
    }
    const bool continues = shows_all ? keep_only_missing(in, plan) : uncover_returned(in);
    if (!continues) {
        hold_end(in->past);
        plan->ends_hold = true;
    }
    plan_hold(in, plan, is_covered);
}

/* A pending loss keeps its files by itself, and its own remedies must end that. */
static struct target_counts without_pending_loss(const struct plan_input *in, struct target_counts counts) {
    for (size_t i = 0; i < in->destination->count; i++) {
        const struct tree_entry *entry = in->destination->all[i];
        if (is_counted(entry) && entry_is_lost(entry) && pending_loss_explains(in->past, entry)) {
            counts.files--;
            counts.losses--;
        }
    }
    return counts;
}

/* A source that was missing or empty may be a new disk that is half restored, or a site that was built anew. */
static bool is_due(const struct plan_input *in, const struct tree_plan *plan, struct target_counts counts) {
    const bool was_absent = counts.losses > 0 && base_has(&in->past->base, BASE_HOLDS_ALL, WAS_ABSENT);
    if (is_strict(in->past)) {
        const bool is_half_restored = counts.losses >= ACCIDENT_FILES_MIN && stamps_show_restore(in, plan);
        /* A hold may leave a rest that is too small for an accident of its own. */
        const bool extends_hold = plan->held > 0 && 2 * counts.losses > counts.files;
        return is_half_restored || is_accident(in->past, counts) || was_absent || extends_hold;
    }
    const uint64_t before = earlier_size(in->past, counts.files);
    return has_shrunk(before, counts) || counts.lacks_disk || (was_absent && counts.offered < before);
}

static void review_whole(const struct plan_input *in, struct tree_plan *plan) {
    struct target_counts counts = count_target(in);
    if (plan->refusal == PLAN_EMPTY_SOURCE && !is_strict(in->past)) {
        hold_everything(in->past);
        return;
    }
    if (is_due(in, plan, is_strict(in->past) ? counts : without_pending_loss(in, counts))) {
        cover_missing(in, plan);
        plan_hold(in, plan, is_covered);
        counts = count_target(in);
        accident_note_size(&in->past->recent.losses, distinct_files(counts), in->past->now_ms);
    }
    set_allowance(&in->past->recent, counts);
}

void hold_decide(const struct plan_input *in, struct tree_plan *plan) {
    note_arrivals(in);
    if (hold_is_active(in->past)) {
        continue_hold(in, plan);
    } else if (base_count(&in->past->base, BASE_HELD) > 0) {
        (void)uncover_returned(in); /* for the next run with --hold */
    }
    if (in->past->holds && !in->is_partial) {
        review_whole(in, plan);
    }
    const bool has_seen_source = !in->is_partial && plan->refusal != PLAN_EMPTY_SOURCE && plan->failures == 0;
    if (has_seen_source && in->options->delete_extra && !may_hide_files(in->destination)) {
        base_drop(&in->past->base, BASE_HOLDS_ALL, WAS_ABSENT);
    }
    if (!in->past->is_mirror) {
        note_sizes(in);
    }
    accident_note_pause(&in->past->recent.losses, in->past->now_ms);
}

/* Otherwise the first deletion after a first copy would need a whole pass, only to count the files. */
static void count_first_copy(const struct plan_input *in) {
    struct recent_passes *recent = &in->past->recent;
    uint64_t files = 0;
    if (!in->past->is_mirror || !is_first_copy(in) || recent->losses.peak > 0) {
        return;
    }
    for (size_t i = 0; i < in->source->count; i++) {
        files += in->source->all[i]->run.is_transferred && accident_counts(in->source->all[i]->path);
    }
    accident_note_size(&recent->losses, files, in->past->now_ms);
    set_allowance(recent, (struct target_counts){.files = files});
}

void hold_record(const struct plan_input *in) {
    count_first_copy(in);
    if (!in->is_partial && has_deleted_all(in)) {
        base_drop(&in->past->base, BASE_COMPARED, TREE_SIZES);
    }
}
