/* Permanently removes one version or delete marker. If a retained version is then the newest, it becomes current. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/files/current_internal.h"
#include "node/machine/files/feed_internal.h"
#include "node/machine/fs/layout_internal.h"
#include "node/machine/jumps.h"

struct version_removal {
    struct bucket_partition partition;
    struct row_key key; /* The name's key in NAMES. */
    struct current now;
    bool is_current;
    struct retained target;    /* The version to remove, unless it is current. */
    struct retained successor; /* The version that becomes current, if it exists. */
    uint64_t lock_date_ms;     /* Of the current version; see machine_lock_date. */
};

/* Finds the retained version that the removal makes current. There is none if the current version stays, or if the
 * newest remaining one is a delete marker. */
static int find_successor(struct apply_context *context, const struct name *name, struct version_removal *removal) {
    struct retained *next = &removal->successor;
    if (!removal->is_current && (removal->now.exists || !removal->target.exists)) {
        return 0;
    }
    TRY(retained_next(context, name, NULL, next));
    if (!removal->is_current && version_equal(&next->version, &removal->target.version)) {
        TRY(retained_next(context, name, next, next));
    }
    if (next->flags & SYSTEM_MARKER) {
        next->exists = false;
    }
    return 0;
}

static int plan(struct apply_context *context, const struct name *name, const struct version *version,
                struct version_removal *removal) {
    *removal = (struct version_removal){0};
    TRY(machine_partition_of(context, name, &removal->partition));
    TRY(current_get(context, name, &removal->key, &removal->now));
    removal->is_current = removal->now.exists && !removal->now.corrupt && name_head_is(&removal->now.head, version);
    if (removal->is_current) {
        TRY(machine_lock_date(context, &removal->now.head.attributes.system.lock, removal->now.head.modified_ms,
                              &removal->lock_date_ms));
    } else {
        TRY(retained_get(context, name, version, &removal->target));
    }
    return find_successor(context, name, removal);
}

static int refusal(const struct command *command, const struct version_removal *removal) {
    bool bypass = command->u.rm.bypass_governance;
    if (command->u.rm.as_object && removal->partition.value.record.created_ms == 0) {
        return ERR_NO_BUCKET;
    }
    if (!removal->is_current && !removal->target.exists) {
        if (removal->now.corrupt) {
            return ERR_DAMAGED;
        }
        return ERR_NOT_FOUND;
    }
    if (removal->successor.corrupt) {
        return ERR_DAMAGED;
    }
    TRY(current_refusal(&removal->now, command->u.rm.condition, &command->u.rm.match));
    if (!removal->is_current) {
        return retained_refusal(&removal->target, &removal->partition, bypass);
    }
    if (object_lock_protects(&removal->now.head.attributes.system.lock, removal->lock_date_ms, bypass)) {
        return ERR_LOCKED;
    }
    return 0;
}

static int promote(struct apply_context *context, const struct command *command, struct version_removal *removal) {
    const struct name *name = &command->u.rm.name;
    struct buf row;
    buf_init(&row, MACHINE_ROW_MAX);
    int rc = retained_take(context, name, &removal->successor, &removal->partition, &row);
    if (rc == 0) {
        rc = current_set(context, command, name, &row, 0, &removal->partition, &(struct command_result){0});
    }
    buf_release(&row);
    return rc;
}

/* Without versioning, the version can be undone like any other removal. */
static int remove_current(struct apply_context *context, const struct command *command,
                          struct version_removal *removal) {
    const struct name *name = &command->u.rm.name;
    bool keeps = command->u.rm.removal == REMOVAL_KEEPS && !current_is_retained(&removal->now, &removal->partition);
    if (keeps) {
        TRY(current_retire(context, name, &removal->now, command->keeps_history, &removal->partition));
    } else {
        TRY(current_discard(context, name, &removal->now, &removal->partition));
    }
    apply_note_name(context, name);
    return apply_del_row(context, TABLE_NAMES, &removal->key);
}

static int remove_undo(struct apply_context *context, const struct command *command, struct version_removal *removal,
                       struct command_result *result) {
    const struct name *name = &command->u.rm.name;
    struct row_key key;
    int rc = machine_undo_find(context->txn, name, &command->u.rm.version, &key);
    if (rc == ERR_NOT_FOUND) {
        result->status = rc;
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    result->status = current_refusal(&removal->now, command->u.rm.condition, &command->u.rm.match);
    if (result->status != 0 || context->phase == APPLY_PREPARE) {
        return 0;
    }
    result->version = command->u.rm.version;
    TRY(machine_old_versions_forget(context, name, &key, &removal->partition));
    return machine_partition_put(context, &removal->partition);
}

int machine_remove_version(struct apply_context *context, const struct command *command,
                           struct command_result *result) {
    const struct name *name = &command->u.rm.name;
    struct version_removal removal;
    TRY(plan(context, name, &command->u.rm.version, &removal));
    result->status = bucket_kind_refusal(&removal.partition.value.kind, BUCKET_OP_FLAT_NAMES);
    if (result->status != 0) {
        return 0;
    }
    if (!removal.is_current && !removal.target.exists && !command->u.rm.as_object) {
        return remove_undo(context, command, &removal, result);
    }

    result->status = refusal(command, &removal);
    if (result->status != 0) {
        return 0;
    }
    result->status = feed_refusal(context, &removal.partition, FEED_KIND_BIT(FEED_REMOVED));
    if (result->status != 0) {
        return 0;
    }
    const bool changes_current = removal.is_current || removal.successor.exists;
    if (changes_current) {
        TRY(machine_fence_check(context, name, &command->u.rm.fence, &result->status));
    }
    if (result->status != 0) {
        return 0;
    }

    if (removal.is_current) {
        current_report(&removal.now, result);
        result->flags = removal.now.head.attributes.system.flags;
    } else {
        result->version = removal.target.version;
        result->modified_ms = removal.target.modified_ms;
        result->flags = removal.target.flags;
    }
    if (context->phase == APPLY_PREPARE) {
        return 0;
    }

    CHECK(removal.is_current || removal.target.exists);
    if (removal.is_current) {
        TRY(remove_current(context, command, &removal));
    } else {
        TRY(retained_drop(context, name, &removal.target, &removal.partition));
    }
    if (removal.successor.exists) {
        TRY(promote(context, command, &removal));
    }
    if (changes_current) {
        TRY(machine_fence_see(context, name, &command->u.rm.fence));
    }
    TRY(feed_add_removal(context, name, FEED_REMOVED, &result->version, result->flags & SYSTEM_VERSIONED,
                         &removal.partition));
    return machine_partition_put(context, &removal.partition);
}

/* OLD_VERSION_DROP has no claims of its own, but removing a marker can change the current version. */
static int drop_retained(struct apply_context *context, const struct command *drop, struct command_result *result) {
    const struct name *name = &drop->u.version.name;
    const struct version *version = &drop->u.version.version;
    const struct command command = {
        .kind = COMMAND_NAME_RM, .counts_return = drop->counts_return, .u.rm = {.name = *name, .version = *version}};
    struct row_key key;
    struct claims claims;
    int rc = machine_retained_find(context->txn, name, version, &key);
    if (rc == ERR_NOT_FOUND) {
        result->status = rc;
        return 0;
    }
    if (rc != 0) {
        return rc;
    }

    claims_name(name, true, &claims);
    TRY(machine_claim(context, &claims, result));
    if (result->status != 0) {
        return 0;
    }
    return machine_remove_version(context, &command, result);
}

static int old_version_drop(struct apply_context *context, const struct command *command,
                            struct command_result *result) {
    const struct name *name = &command->u.version.name;
    struct bucket_partition partition;
    struct row_key key;
    CHECK(command->kind == COMMAND_OLD_VERSION_DROP);
    int rc = machine_undo_find(context->txn, name, &command->u.version.version, &key);
    if (rc == ERR_NOT_FOUND) {
        TRY(machine_flat_check(context->txn, name, &result->status));
        if (result->status != 0) {
            return 0;
        }
        return drop_retained(context, command, result);
    }
    if (rc != 0) {
        return rc;
    }
    TRY(machine_partition_get(context, name->bucket, name->bucket_size, name_partition(name), &partition));
    TRY(machine_old_versions_forget(context, name, &key, &partition));
    return machine_partition_put(context, &partition);
}

static const struct field drop_fields[] = {F_OWN(struct command, u.version.name, field_any_name),
                                           F_FIXED(struct command, u.version.version)};
static const struct command_optional drop_later_fields[] = {{F_BOOL(struct command, counts_return), NULL},
                                                            COMMAND_LATER_END};

const struct command_row command_old_version_drop = {COMMAND_FIELDS(drop_fields), .later = drop_later_fields,
                                                     .valid = command_has_version, .belongs = command_version_belongs,
                                                     .apply = old_version_drop};
