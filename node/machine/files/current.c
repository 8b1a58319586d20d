/* Reads, ends and sets the current version of a name; see current_internal.h. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/files/current_internal.h"

int current_get(struct apply_context *context, const struct name *name, struct row_key *ret_key, struct current *out) {
    *out = (struct current){0};
    row_key_name(name, ret_key);
    const int rc = name_head_get(context->txn, TABLE_NAMES, row_key_slice(ret_key), &out->row, &out->head);
    if (rc == ERR_NOT_FOUND) {
        return 0;
    }
    TRY(apply_ignore_corruption(context, rc));
    out->exists = true;
    out->corrupt = rc != 0;
    return 0;
}

void current_report(const struct current *now, struct command_result *result) {
    if (now->exists && !now->corrupt) {
        result->version = now->head.version;
        result->modified_ms = now->head.modified_ms;
    }
}

bool current_is(const struct current *now, const struct version *version) {
    return now->exists && !now->corrupt && version_equal(&now->head.version, version);
}

/* A corrupt row can only be replaced or removed without a condition. */
int current_refusal(const struct current *now, enum name_condition condition, const struct version *match) {
    if (condition == CONDITION_ANY) {
        return 0;
    }
    if (now->corrupt) {
        return ERR_DAMAGED;
    }
    if (condition == CONDITION_ABSENT && now->exists) {
        return ERR_PRECONDITION;
    }
    if (condition != CONDITION_ABSENT && !current_is(now, match)) {
        return ERR_PRECONDITION;
    }
    return 0;
}

/* The row's own flags count too, so a locked version stays protected in a partition that has lost its bucket record. */
bool current_is_retained(const struct current *now, const struct bucket_partition *partition) {
    const struct system_part *system = &now->head.attributes.system;
    return partition->value.record.versioning == VERSIONING_ENABLED || (system->flags & SYSTEM_VERSIONED) ||
           object_lock_is_set(&system->lock);
}

/* ---- ending a version ---- */

/* Subtracts the current version from the partition's counts. Returns whether there is a row to keep. The chunks of a
 * corrupt row are unknown, so they stay. */
static bool uncount(const struct current *now, struct bucket_partition *partition) {
    CHECK(now->exists || !now->corrupt);
    if (now->exists) {
        machine_count_subtract(&partition->value.count.names, 1);
        machine_count_subtract(&partition->value.count.bytes, now->head.size);
        partition->unsure = partition->unsure || now->corrupt;
    }
    return now->exists && !now->corrupt;
}

int current_retain(struct apply_context *context, const struct name *name, const struct current *now,
                   struct bucket_partition *partition) {
    if (!uncount(now, partition)) {
        return 0;
    }
    return retained_add(context, name, &now->head, partition);
}

int current_discard(struct apply_context *context, const struct name *name, const struct current *now,
                    struct bucket_partition *partition) {
    const bool has_row = uncount(now, partition);
    if (!has_row || now->head.is_inline) {
        return 0;
    }
    return machine_outbox_add(context, name, &now->head.version, now->head.chunks);
}

int current_retire(struct apply_context *context, const struct name *name, const struct current *now,
                   bool keeps_history, struct bucket_partition *partition) {
    if (current_is_retained(now, partition)) {
        return current_retain(context, name, now, partition);
    }
    if (!uncount(now, partition)) {
        return 0;
    }
    return machine_old_versions_add(context, name, now->row, &now->head, keeps_history, partition);
}

int current_drop(struct apply_context *context, const struct name *name, const struct current *now, bool all,
                 struct bucket_partition *partition) {
    if (all) {
        TRY(machine_old_versions_check(context, name, CLEAR_UNTIL_HISTORY, partition));
    }
    if (current_is_retained(now, partition)) {
        TRY(current_retain(context, name, now, partition));
    } else {
        TRY(current_discard(context, name, now, partition));
    }
    if (all) {
        TRY(machine_old_versions_clear(context, name, CLEAR_UNTIL_HISTORY, partition));
    }
    return 0;
}

/* With automatic retention, a short-lived version is not kept if an older undo version exists. For a file that is
 * rewritten rapidly, the version from before the burst is the more useful one. */
int current_replace(struct apply_context *context, const struct name *name, const struct current *now,
                    bool keeps_history, struct bucket_partition *partition) {
    const uint64_t modified_ms = now->head.modified_ms;
    const uint64_t brief_ms = keeps_history ? HISTORY_BRIEF_MS : UNDO_BRIEF_MS;
    const bool is_brief = context->wall_ms >= modified_ms && context->wall_ms - modified_ms < brief_ms;
    bool keeps_older = false;
    if (now->exists && is_brief && bucket_is_automatic(&partition->value.settings)) {
        TRY(machine_old_versions_holds(context, name, partition, &keeps_older));
    }
    if (keeps_older) {
        return current_drop(context, name, now, false, partition);
    }
    return current_retire(context, name, now, keeps_history, partition);
}

int current_set(struct apply_context *context, const struct command *command, const struct name *name,
                const struct buf *row, uint8_t flags, struct bucket_partition *partition,
                struct command_result *result) {
    struct name_head head;
    struct row_key key;
    CHECK(name_head_decode((struct slice){row->bytes, row->size}, &head) == 0);
    head.attributes.system.flags |= flags;
    head.is_history = false;
    if (command->counts_return) {
        /* Round up to the next multiple of the step, so that the revision shows that this version has returned. */
        head.attributes.system.revision = (head.attributes.system.revision | (SYSTEM_RETURN_STEP - 1)) + 1;
    }
    partition->value.count.names++;
    partition->value.count.bytes += head.size;
    result->version = head.version;
    result->modified_ms = head.modified_ms;
    row_key_name(name, &key);
    name_head_encode(&head, &context->row);
    apply_note_name(context, name);
    return apply_put_row(context, TABLE_NAMES, &key);
}
