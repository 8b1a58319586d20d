/* Changes the attributes, the system part or the lock of a version. Its id and date stay. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/files/current_internal.h"
#include "node/machine/jumps.h"

struct updated_row {
    enum txn_table table;
    struct row_key key;
    struct name_head head;
};

/* A delete marker counts as ERR_NOT_FOUND. */
static int find_row(struct apply_context *context, const struct command *command, struct updated_row *out) {
    const struct name *name = &command->u.update.name;
    const struct version *version = &command->u.update.version;
    struct current now;
    struct slice value;
    TRY(current_get(context, name, &out->key, &now));
    if (now.corrupt) {
        return ERR_DAMAGED;
    }
    if (now.exists && (version_is_zero(version) || name_head_is(&now.head, version))) {
        out->table = TABLE_NAMES;
        out->head = now.head;
        return 0;
    }

    out->table = TABLE_OLD_VERSIONS;
    int rc = machine_retained_find(context->txn, name, version, &out->key);
    if (rc == ERR_NOT_FOUND && command->u.update.may_be_undo) {
        rc = machine_undo_find(context->txn, name, version, &out->key);
    }
    TRY(rc);
    TRY(name_head_get(context->txn, TABLE_OLD_VERSIONS, row_key_slice(&out->key), &value, &out->head));
    if (out->head.attributes.system.flags & SYSTEM_MARKER) {
        return ERR_NOT_FOUND;
    }
    return 0;
}

static int revision_or_lock_refusal(uint64_t date_ms, const struct attributes_update *update,
                                    const struct system_part *stored, const struct bucket_record *record) {
    if (update->if_revision && stored->revision != update->to.system.revision) {
        return ERR_PRECONDITION;
    }
    if ((update->parts & (UPDATE_RETENTION | UPDATE_LEGAL_HOLD)) && !record->object_lock) {
        return ERR_INVALID;
    }
    bool allowed = object_lock_allows(&stored->lock, &update->to.system.lock, date_ms, update->bypass_governance);
    if ((update->parts & UPDATE_RETENTION) && !allowed) {
        return ERR_LOCKED;
    }
    return 0;
}

static void merge(const struct attributes_update *update, struct attributes *attributes) {
    /* UPDATE_ATTRIBUTES overwrites the whole struct, so the system part is edited in a copy and put back last. */
    struct system_part system = attributes->system;
    const struct system_part *to = &update->to.system;
    if (update->parts & UPDATE_SYSTEM) {
        system.summary = to->summary;
        system.summary_size = to->summary_size;
        system.details = to->details;
        system.details_size = to->details_size;
    }
    if (update->parts & UPDATE_RETENTION) {
        system.lock.retention = to->lock.retention;
        system.lock.until_ms = to->lock.until_ms;
    }
    if (update->parts & UPDATE_LEGAL_HOLD) {
        system.lock.legal_hold = to->lock.legal_hold;
    }
    if (update->parts & UPDATE_ATTRIBUTES) {
        *attributes = update->to;
    }
    system.revision++;
    attributes->system = system;
}

/* A refusal is a normal outcome: it sets result->status and returns 0. An error is returned only if the command could
 * not be applied, for example because a row is corrupt. */
static int name_update(struct apply_context *context, const struct command *command, struct command_result *result) {
    const struct name *name = &command->u.update.name;
    struct bucket_partition partition;
    struct updated_row row;
    CHECK(command->kind == COMMAND_NAME_UPDATE);
    TRY(machine_partition_of(context, name, &partition));
    result->status = bucket_kind_refusal(&partition.value.kind, BUCKET_OP_FLAT_NAMES);
    /* A request for an object needs a bucket that was created explicitly, and so has a record. */
    if (command->u.update.as_object && partition.value.record.created_ms == 0) {
        result->status = ERR_NO_BUCKET;
    }
    if (result->status != 0) {
        return 0;
    }

    const int rc = find_row(context, command, &row);
    if (rc == ERR_NOT_FOUND) {
        result->status = rc;
        return 0;
    }
    if (rc != 0) {
        return rc;
    }

    /* This date leaves out the clock's jumps, so that a clock that was set forward cannot end a retention. */
    uint64_t date_ms;
    TRY(machine_lock_date(context, &row.head.attributes.system.lock, row.head.modified_ms, &date_ms));
    result->version = row.head.version;
    result->modified_ms = row.head.modified_ms;
    result->flags = row.head.attributes.system.flags;
    result->status = revision_or_lock_refusal(date_ms, &command->u.update.change, &row.head.attributes.system,
                                              &partition.value.record);
    /* An encrypted bucket allows only a change of the lock. So does a fenced name, because an update has no token. */
    if (result->status == 0 && (command->u.update.change.parts & (UPDATE_ATTRIBUTES | UPDATE_SYSTEM))) {
        result->status = bucket_kind_refusal(&partition.value.kind, BUCKET_OP_UPDATE);
        if (result->status == 0) {
            TRY(machine_fence_check(context, name, &(const struct fence){0}, &result->status));
        }
    }
    if (result->status != 0 || context->phase == APPLY_PREPARE) {
        return 0;
    }

    merge(&command->u.update.change, &row.head.attributes);
    name_head_encode(&row.head, &context->row);
    apply_note_name(context, name);
    return apply_put_row(context, row.table, &row.key);
}

/* ---- the command's row ---- */

static const struct field update_fields[] = {
    F_OWN(struct command, u.update.name, field_name), F_FIXED(struct command, u.update.version),
    F_BOOL(struct command, u.update.as_object), F_STRUCT(struct command, u.update.change, attributes_update_schema)};
static const struct command_optional update_later_fields[] = {{F_BOOL(struct command, u.update.may_be_undo), NULL},
                                                              COMMAND_LATER_END};

static bool update_belongs(const struct machine_arc *arc, const struct command *command) {
    return machine_arc_holds(arc, name_position(&command->u.update.name));
}

/* A lock can be changed on a full disk, because lifting one may be the only way to free space. */
static bool update_adds_bytes(const struct command *command) {
    return (command->u.update.change.parts & (UPDATE_ATTRIBUTES | UPDATE_SYSTEM)) != 0;
}

static void claim_update(const struct command *command, struct claims *out) {
    claims_name(&command->u.update.name, true, out);
}

const struct command_row command_name_update = {COMMAND_FIELDS(update_fields),   .later = update_later_fields,
                                                .belongs = update_belongs,       .apply = name_update,
                                                .adds_bytes = update_adds_bytes, .claims = claim_update};
