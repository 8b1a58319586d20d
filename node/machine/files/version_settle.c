/* Decides whether the version of an unconfirmed put is live. An aborted one can never be stored later (I7). */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/files/current_internal.h"
#include "node/machine/files/marks_internal.h"
#include "node/machine/fs/layout_internal.h"
#include "node/machine/losses.h"

#define ABORTED_SWEEP_ROWS 2 /* Number of rows that one command checks for expiry. */

/* Reads the ABORTED row of a version that is not under its name. */
static int version_get(struct apply_context *context, const struct name *name, const struct version *version,
                       struct row_key *ret_key, struct version_value *out) {
    struct slice value;
    row_key_version(name_position(name), version, ret_key);
    TRY(apply_get_row(context, TABLE_ABORTED, ret_key, &value));
    if (version_value_decode(value, out) != 0) {
        return ERR_CORRUPT;
    }
    return 0;
}

static int version_record(struct apply_context *context, const struct row_key *key, const struct version_value *value) {
    version_value_encode(value, &context->row);
    return apply_put_row(context, TABLE_ABORTED, key);
}

static int is_old_version(struct apply_context *context, const struct name *name, const struct version *version,
                          bool *ret_old) {
    struct row_key key;
    int rc = machine_undo_find(context->txn, name, version, &key);
    if (rc == ERR_NOT_FOUND) {
        rc = machine_retained_find(context->txn, name, version, &key);
    }
    *ret_old = rc == 0;
    return ignore_not_found(rc);
}

/* Sets *ret_closed if the version may no longer be put (I7): it was aborted, or was stored earlier. Its references may
 * then be released already, or belong to an old version. If the version is marked as being written, clears that
 * mark. */
int machine_version_close(struct apply_context *context, const struct name *name, const struct version *version,
                          bool *ret_closed) {
    struct row_key key;
    struct slice value;
    struct version_value known;
    int rc = version_get(context, name, version, &key, &known);
    if (rc == 0 && known.kept) {
        *ret_closed = false;
        return apply_del_row(context, TABLE_ABORTED, &key);
    }
    if (rc == ERR_NOT_FOUND) {
        rc = apply_get_row(context, TABLE_OUTBOX, &key, &value);
    }
    *ret_closed = rc == 0;
    if (rc == ERR_NOT_FOUND) {
        return is_old_version(context, name, version, ret_closed);
    }
    return rc;
}

/* A put that is late must be refused: its version may have been aborted, and the record of that may have expired. */
bool machine_version_is_late(const struct apply_context *context, uint64_t since_ms) {
    return since_ms > 0 && saturating_sub(context->wall_ms, since_ms) > VERSION_LATE_MS;
}

/* Commands that settle or store a version call this, so old rows
 * disappear without a full scan, and at the same entry on every replica. */
int machine_aborted_forget(struct apply_context *context, const struct row_key *from) {
    struct row_key at = *from;
    for (int i = 0; i < ABORTED_SWEEP_ROWS; i++) {
        struct slice key, value;
        struct version_value aborted;
        const int rc = txn_next(context->txn, TABLE_ABORTED, row_key_slice(&at), &key, &value);
        if (rc != 0) {
            return apply_ignore_corruption(context, ignore_not_found(rc));
        }
        if (!machine_arc_holds(context->arc, get_u64(key.bytes))) {
            return 0;
        }

        row_key_set(&at, key);
        if (key.size == RETAINED_KEY_SIZE) {
            memset(at.bytes + sizeof(uint64_t), UINT8_MAX, at.size - sizeof(uint64_t));
            continue; /* Skip this position's index of retained versions. */
        }
        if (mark_is_key(key)) {
            continue;
        }
        if (version_value_decode(value, &aborted) != 0) {
            return apply_ignore_corruption(context, ERR_CORRUPT);
        }
        if (saturating_sub(context->stamp_ms, aborted.stamp_ms) > VERSION_ABORTED_MS) {
            TRY(apply_del_row(context, TABLE_ABORTED, &at));
        }
    }
    return 0;
}

/* Sets *ret_used if the version's references are still needed: by a running put, or by the outbox, which finds list
 * chunks through them. *ret_key is the version's key in ABORTED, and *ret_known is set if it is already aborted. */
static int version_in_use(struct apply_context *context, const struct command *command, struct row_key *ret_key,
                          bool *ret_known, bool *ret_used) {
    struct version_value known = {0};
    struct slice value;
    int rc = version_get(context, &command->u.version.name, &command->u.version.version, ret_key, &known);
    *ret_known = rc == 0 && !known.kept;
    *ret_used = rc == 0 && known.kept && known.stamp_ms > context->stamp_ms;
    if (rc == ERR_NOT_FOUND) {
        rc = apply_get_row(context, TABLE_OUTBOX, ret_key, &value);
        *ret_used = rc == 0;
    }
    return ignore_not_found(rc);
}

/* Sets is_stored if the version is stored, or refuses with ERR_IN_USE if its references are still needed. Otherwise
 * records it as aborted, so that its references can be dropped without a late put storing it. */
static int version_settle(struct apply_context *context, const struct command *command, struct command_result *result) {
    struct row_key key;
    struct current now;
    bool known = false, used = false;
    CHECK(command->kind == COMMAND_VERSION_SETTLE);
    if (fs_is_name_of_blocks(&command->u.version.name)) {
        TRY(fs_holds_reference(context->txn, &command->u.version.name, &command->u.version.version,
                               &result->is_stored));
    }
    if (result->is_stored) {
        return 0;
    }

    TRY(current_get(context, &command->u.version.name, &key, &now));
    if (now.corrupt) {
        result->status = ERR_DAMAGED; /* The corrupt row may be this version. */
        return 0;
    }
    current_report(&now, result);
    result->is_stored = current_is(&now, &command->u.version.version);
    if (result->is_stored) {
        return 0;
    }
    TRY(is_old_version(context, &command->u.version.name, &command->u.version.version, &result->is_stored));
    if (result->is_stored) {
        return 0;
    }

    TRY(version_in_use(context, command, &key, &known, &used));
    if (used) {
        result->status = ERR_IN_USE;
        return 0;
    }
    TRY(losses_pending(context->txn, context->arc, &result->losses));
    if (known) {
        return 0;
    }
    TRY(version_record(context, &key, &(const struct version_value){.stamp_ms = context->stamp_ms}));
    return machine_aborted_forget(context, &key);
}

/* Protects the version of a running put from being aborted for `lasts_ms`. A duration of 0 ends the protection. */
static int version_keep(struct apply_context *context, const struct command *command, struct command_result *result) {
    const struct name *name = &command->u.version.name;
    uint64_t lasts_ms = command->u.version.lasts_ms;
    const struct version_value kept = {.kept = true, .stamp_ms = context->stamp_ms + lasts_ms};
    struct row_key key;
    struct current now;
    bool closed = false;
    CHECK(command->kind == COMMAND_VERSION_KEEP);
    result->wall_ms = context->wall_ms;
    TRY(current_get(context, name, &key, &now));
    if (current_is(&now, &command->u.version.version)) {
        return 0;
    }

    TRY(machine_version_close(context, name, &command->u.version.version, &closed));
    if (closed) {
        result->status = ERR_ABORTED;
        return 0;
    }
    if (lasts_ms == 0) {
        return 0;
    }
    row_key_version(name_position(name), &command->u.version.version, &key);
    return version_record(context, &key, &kept);
}

/* ---- encodings and command rows ---- */

static const struct field settle_fields[] = {F_OWN(struct command, u.version.name, field_any_name),
                                             F_FIXED(struct command, u.version.version)};
static const struct field keep_fields[] = {F_OWN(struct command, u.version.name, field_any_name),
                                           F_FIXED(struct command, u.version.version),
                                           F_UINT(struct command, u.version.lasts_ms)};

static bool keep_valid(const struct command *command) {
    return command_has_version(command) && command->u.version.lasts_ms <= VERSION_KEEP_MAX_MS;
}

static void claim_version(const struct command *command, struct claims *out) {
    claims_name(&command->u.version.name, true, out);
}

const struct command_row command_version_settle = {
    COMMAND_FIELDS(settle_fields), .valid = command_has_version, .belongs = command_version_belongs,
    .apply = version_settle,       .claims = claim_version,      .traits = COMMAND_KEEPS_PRECEDENTS};
const struct command_row command_version_keep = {COMMAND_FIELDS(keep_fields), .valid = keep_valid,
                                                 .belongs = command_version_belongs, .apply = version_keep,
                                                 .traits = COMMAND_KEEPS_PRECEDENTS};
