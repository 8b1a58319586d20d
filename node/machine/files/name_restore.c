/* NAME_RESTORE: makes an undo version or a retained version current again. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/files/current_internal.h"
#include "node/machine/files/feed_internal.h"

/* The old version is taken out before the current one replaces it, because the number of undo versions is limited. It
 * counts as a new version for versioning, so a name never has two `null` versions. */
static int restore_undo(struct apply_context *context, const struct command *command, const struct row_key *undo,
                        struct bucket_partition *partition, struct buf *row, struct command_result *result) {
    const struct name *name = &command->u.version.name;
    struct row_key key;
    struct current now;
    struct retained null;
    TRY(retained_find_replaced(context, name, partition, &null));
    TRY(machine_old_versions_take(context, name, undo, partition, row));
    TRY(current_get(context, name, &key, &now));
    TRY(current_retire(context, name, &now, command->keeps_history, partition));
    if (null.exists) {
        TRY(retained_drop(context, name, &null, partition));
    }
    return current_set(context, command, name, row, versioning_flags(&partition->value.record), partition, result);
}

/* Only the order of the versions changes. */
static int restore_retained(struct apply_context *context, const struct command *command, const struct retained *old,
                            struct bucket_partition *partition, struct buf *row, struct command_result *result) {
    const struct name *name = &command->u.version.name;
    struct row_key key;
    struct current now;
    CHECK(old->exists && !(old->flags & SYSTEM_MARKER));
    TRY(retained_take(context, name, old, partition, row));
    TRY(current_get(context, name, &key, &now));
    TRY(current_retain(context, name, &now, partition));
    return current_set(context, command, name, row, 0, partition, result);
}

/* For a version of zeros, the newest one that is not a marker. */
static int find_restorable(struct apply_context *context, const struct name *name, const struct version *version,
                           struct retained *out) {
    if (version_is_zero(version)) {
        TRY(retained_next(context, name, NULL, out));
        for (uint32_t i = 0; (out->flags & SYSTEM_MARKER) && i < OLD_VERSIONS_SCAN_MAX; i++) {
            TRY(retained_next(context, name, out, out));
        }
    } else {
        TRY(retained_get(context, name, version, out));
    }
    if (out->flags & SYSTEM_MARKER) {
        out->exists = false;
    }
    return 0;
}

/* While versioning is suspended, the last version to end may be of either kind. */
static bool ended_later(const struct row_key *undo, const struct retained *other) {
    return !other->exists ||
           old_version_key_ended(row_key_slice(undo)) > old_version_key_ended(row_key_slice(&other->key));
}

static int name_restore(struct apply_context *context, const struct command *command, struct command_result *result) {
    const struct name *name = &command->u.version.name;
    struct row_key key, undo;
    struct current now;
    struct retained retained = {0};
    struct bucket_partition partition;
    CHECK(command->kind == COMMAND_NAME_RESTORE);
    TRY(current_get(context, name, &key, &now));
    current_report(&now, result);
    TRY(machine_flat_check(context->txn, name, &result->status));
    if (result->status != 0 || current_is(&now, &command->u.version.version)) {
        return 0;
    }
    if (now.exists && command->u.version.if_gone) {
        result->status = ERR_PRECONDITION;
        return 0;
    }

    TRY(find_restorable(context, name, &command->u.version.version, &retained));
    int rc = machine_undo_find(context->txn, name, &command->u.version.version, &undo);
    bool undoes = rc == 0 && ended_later(&undo, &retained);
    if (rc == ERR_NOT_FOUND && !retained.exists) {
        result->status = rc;
        return 0;
    }
    TRY(ignore_not_found(rc));
    TRY(machine_fence_check(context, name, &(const struct fence){0}, &result->status));
    if (result->status != 0) {
        return 0;
    }
    TRY(machine_partition_of(context, name, &partition));
    result->status = feed_refusal(context, &partition, FEED_KIND_BIT(FEED_STORED));
    if (result->status != 0) {
        return 0;
    }

    struct buf row;
    buf_init(&row, MACHINE_ROW_MAX);
    if (undoes) {
        rc = restore_undo(context, command, &undo, &partition, &row, result);
    } else {
        rc = restore_retained(context, command, &retained, &partition, &row, result);
    }
    buf_release(&row);
    if (rc != 0) {
        return rc;
    }
    TRY(feed_add_current(context, name, FEED_STORED, &partition));
    return machine_partition_put(context, &partition);
}

/* ---- encodings and command rows ---- */

/* Accepts a version of zeros, which selects the newest. */
static const struct field restore_fields[] = {F_OWN(struct command, u.version.name, field_name),
                                              F_FIXED(struct command, u.version.version),
                                              F_BOOL(struct command, u.version.if_gone)};

static void claim_version(const struct command *command, struct claims *out) {
    claims_name(&command->u.version.name, true, out);
}

static const struct command_optional restore_later_fields[] = {
    {F_BOOL(struct command, counts_return), NULL}, {F_BOOL(struct command, keeps_history), NULL}, COMMAND_LATER_END};
const struct command_row command_name_restore = {COMMAND_FIELDS(restore_fields),     .later = restore_later_fields,
                                                 .belongs = command_version_belongs, .apply = name_restore,
                                                 .traits = COMMAND_KEEPS_BYTES,      .claims = claim_version};
