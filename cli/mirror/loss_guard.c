/* See loss_guard_internal.h. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/mirror/loss_guard_internal.h"
#include "cli/term/connect.h"
#include "cli/term/losses.h"
#include "cli/tree/file_time.h"
#include "cli/tree/held_deletions.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/time_units.h"
#include "node/system/system.h"

/* ---- the state ---- */

void loss_guard_open(struct loss_guard *guard, const struct tree *source, const struct tree *target) {
    *guard = (struct loss_guard){0};
    if (source->swarm) {
        guard->source = source;
        guard->target = target;
        (void)snprintf(guard->bucket, sizeof(guard->bucket), "%.*s", (int)strcspn(source->root, "/"), source->root);
    }
}

/* An older bookmark only reveals less, so a failure is no error. */
void loss_guard_save(struct loss_guard *guard) {
    if (!guard->has_unsaved) {
        return;
    }
    guard->has_unsaved = false;
    (void)state_write(guard->bookmark_file, &guard->bookmark, sizeof(guard->bookmark));
    if (guard->cleared.count > 0) {
        (void)file_set_save(&guard->cleared, guard->cleared_file);
    } else {
        (void)remove(guard->cleared_file);
    }
}

void loss_guard_close(struct loss_guard *guard) {
    loss_guard_save(guard);
    file_set_clear(&guard->cleared);
}

static int load(struct loss_guard *guard, struct shoal *source) {
    struct shoal_bookmark_token stored;
    TRY(cli_report_last(shoal_swarm_id(source, &guard->swarm)));
    state_find_swarm_file(guard->source, guard->target, &guard->swarm, STATE_BOOKMARK, guard->bookmark_file);
    state_find_swarm_file(guard->source, guard->target, &guard->swarm, "cleared", guard->cleared_file);
    if (sys_read_file(AT_FDCWD, guard->bookmark_file, 0, &stored, sizeof(stored)) == (ssize_t)sizeof(stored)) {
        guard->bookmark = stored;
    }
    (void)file_set_load(&guard->cleared, guard->cleared_file);
    guard->is_loaded = true;
    return CLI_DONE;
}

/* ---- the record ---- */

static int read_record(struct loss_guard *guard, struct shoal *source, int action, uint64_t *ret_stamp) {
    bool is_rolled_back = false;
    if (!guard->is_loaded) {
        TRY(load(guard, source));
    }
    const struct shoal_bookmark_token before = guard->bookmark;
    TRY(losses_bookmark(source, guard->bucket, action, &guard->bookmark, &is_rolled_back));
    const bool has_moved = memcmp(&before, &guard->bookmark, sizeof(before)) != 0;
    guard->has_unsaved |= has_moved && action == SHOAL_BOOKMARK_MOVE;
    guard->is_rolled_back |= is_rolled_back;
    if (is_rolled_back && action == SHOAL_BOOKMARK_CHECK) {
        return CLI_FAILED;
    }
    if (is_rolled_back && !has_moved) {
        cli_error("sync: the swarm of %s was rolled back, and has not recorded that; if it stays below protocol 13, "
                  "accept the rollback by deleting %s",
                  guard->source->root, guard->bookmark_file);
        return CLI_FAILED;
    }
    return losses_stamp(source, guard->bucket, ret_stamp);
}

void loss_guard_read(struct loss_guard *guard, struct shoal *source, bool is_dry_run) {
    uint64_t stamp = 0;
    if (!guard->source) {
        return;
    }
    guard->is_unsure =
        read_record(guard, source, is_dry_run ? SHOAL_BOOKMARK_CHECK : SHOAL_BOOKMARK_MOVE, &stamp) != CLI_DONE;
    if (guard->is_unsure) {
        return;
    }
    if (stamp == 0 && guard->holds_other_swarm &&
        state_has_other_id(guard->source, guard->target, STATE_LAST_SWARM, &guard->swarm)) {
        stamp = LOSSES_UNRECORDED;
    }
    guard->is_stamp_new = stamp != guard->stamp;
    guard->stamp = stamp;
    if (!file_set_has(&guard->cleared, stamp)) {
        file_set_clear(&guard->cleared);
    }
}

/* ---- a run ---- */

/* A directory must not clear a file of the same path. */
static uint64_t key_of(const struct tree_entry *entry) {
    return file_set_key(entry->path) + entry->is_directory;
}

static bool is_held(struct loss_guard *guard, const struct tree_entry *entry) {
    return guard->is_unsure || (guard->stamp != 0 && !file_set_has(&guard->cleared, key_of(entry)));
}

/* A file's own time can be set, and the other two come from different clocks, so both comparisons must agree. */
static bool is_newer(const struct tree_entry *entry, const struct tree_entry *copy) {
    const uint64_t copied_ms = copy->name ? copy->stored_ms : copy->ctime_ns / NS_PER_MS;
    return entry->stored_ms > copied_ms && entry_modified_ns(entry) > entry_modified_ns(copy);
}

static void note_event_time(void *ctx, const struct shoal_loss *event) {
    uint64_t *latest_ms = ctx;
    *latest_ms = event->repeats > 0 ? UINT64_MAX : MAX(*latest_ms, event->time_ms);
}

/* Returns UINT64_MAX if that time is unknown. */
static uint64_t read_last_loss_ms(const struct loss_guard *guard, struct shoal *source) {
    uint64_t latest_ms = 0;
    if (guard->is_unsure || guard->stamp == 0 || guard->stamp == LOSSES_UNRECORDED) {
        return UINT64_MAX;
    }
    if (losses_each(source, guard->bucket, SHOAL_LOSS_PENDING, note_event_time, &latest_ms) != CLI_DONE) {
        return UINT64_MAX;
    }
    return latest_ms;
}

/* An old version that returns from a backup has a new storage time too. */
static bool was_written_after(const struct tree_entry *entry, uint64_t time_ms) {
    const int64_t modified_ns = entry_modified_ns(entry);
    return entry->stored_ms > time_ms && modified_ns > 0 && (uint64_t)modified_ns / NS_PER_MS > time_ms;
}

void loss_guard_mark(struct loss_guard *guard, struct transfer *t) {
    const uint64_t loss_ms = read_last_loss_ms(guard, t->source_side.shoal);
    for (size_t i = 0; i < t->source.count; i++) {
        struct tree_entry *entry = t->source.all[i];
        if (!is_held(guard, entry)) {
            continue;
        }
        if (entry->is_directory) {
            entry->hints.may_be_outdated = true; /* Its times do not date its permissions. */
        } else if (!was_written_after(entry, loss_ms)) {
            const struct tree_entry *copy = entries_find_key(&t->destination, entry);
            /* A restore gives every file a new storage time. */
            entry->hints.may_be_outdated = copy && (guard->stamp == LOSSES_UNRECORDED || !is_newer(entry, copy));
        }
    }
}

const char *option_to_copy_back(const struct tree_options *options) {
    if (options->plan.direction == PLAN_RESTORE && !options->policy.owners) {
        return " --no-owners"; /* The copies belong to this user, and root would store that. */
    }
    return options->bucket.updates ? " --bucket-settings" : "";
}

/* A later version can have an earlier time, as after `cp -p`. Only the user knows which version is the right one. */
static void report_skipped_by_update(const struct transfer *t) {
    for (size_t i = 0; i < t->source.count; i++) {
        const struct tree_entry *entry = t->source.all[i];
        const bool is_outdated = entry->hints.may_be_outdated && entry->run.has_failed && !entry->is_directory;
        if (is_outdated && entry_modified_ns(entry) > entry_modified_ns(entry->counterpart)) {
            cli_warning("the kept copy of %s has an earlier modification time, so --update skips it; if it is the "
                        "right version, copy it back with --only '/%s' instead of --update",
                        entry->name, entry_stored_path(entry));
        }
    }
}

static void report_held(const struct loss_guard *guard, const struct transfer *t) {
    if (guard->is_unsure && !guard->is_rolled_back) {
        cli_error("sync: the record of loss for %s is unreadable, so %" PRIu64
                  " of the files in %s will not be deleted or replaced; correct the error above, and retry",
                  t->from, guard->held, t->to);
        return;
    }
    report_skipped_by_update(t);
    if (guard->stamp == LOSSES_UNRECORDED) {
        cli_error("sync: %s is in another swarm than before, so %" PRIu64
                  " of the files in %s will not be deleted or replaced; "
                  "copy them back with 'sync --update%s' in the other direction, or give them up by running this sync "
                  "once with --allow-empty",
                  t->from, guard->held, t->to, option_to_copy_back(t->options));
        return;
    }
    cli_error(
        "sync: the swarm of %s may have lost data, so %" PRIu64 " of the files in %s will not be deleted or replaced; "
        "copy them back with 'sync --update%s' in the other direction, or give them up with 'shoal lost --accept'",
        t->from, guard->held, t->to, option_to_copy_back(t->options));
}

void loss_guard_withhold(struct loss_guard *guard, struct transfer *t) {
    const uint64_t held_by_others = t->plan.held, reported = guard->held;
    guard->held = 0;
    if (guard->stamp == 0 && !guard->is_unsure) {
        return;
    }
    for (size_t i = 0; i < t->destination.count; i++) {
        struct tree_entry *entry = t->destination.all[i];
        if (!entry->plan.is_protected && is_held(guard, entry)) {
            held_deletions_add(&t->plan, entry);
        }
    }
    held_deletions_withdraw(&t->plan, &t->destination);

    guard->held = t->plan.held - held_by_others + t->plan.outdated;
    if (guard->held > 0 && (!t->is_partial || reported == 0)) {
        report_held(guard, t);
    }
}

void loss_guard_clear(struct loss_guard *guard, const struct transfer *t) {
    struct file_set found = {0}; /* An addition to the other set would make its next search sort it. */
    if (guard->stamp == 0 || guard->is_unsure || guard->is_stamp_new) {
        return;
    }
    if (guard->cleared.count == 0) {
        file_set_add(&guard->cleared, guard->stamp);
    }
    for (size_t i = 0; i < t->source.count; i++) {
        const struct tree_entry *entry = t->source.all[i];
        const bool is_equal = entry->plan.taken && !entry->plan.blocked && !entry->run.has_failed;
        if (is_equal && is_held(guard, entry)) {
            file_set_add(&found, key_of(entry));
        }
    }
    for (size_t i = 0; i < found.count; i++) {
        file_set_add(&guard->cleared, found.keys[i]);
    }
    guard->has_unsaved |= found.count > 0;
    file_set_clear(&found);
}
