/* NAME_RM, which removes a file, and NAME_CHECK, which only tests the condition of a removal. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/files/current_internal.h"
#include "node/machine/files/feed_internal.h"
#include "node/machine/jumps.h"

static int has_old_versions(struct apply_context *context, const struct name *name, bool *ret_has) {
    struct row_key key;
    int rc = machine_retained_next(context->txn, name, NULL, &key);
    if (rc == ERR_NOT_FOUND) {
        rc = machine_undo_find(context->txn, name, &(const struct version){0}, &key);
    }
    *ret_has = rc == 0;
    return ignore_not_found(rc);
}

static bool adds_marker(const struct command *command, const struct current *now,
                        const struct bucket_partition *partition) {
    return command->u.rm.removal != REMOVAL_NOW &&
           (partition->value.record.versioning != VERSIONING_OFF || current_is_retained(now, partition));
}

static int refuse_purge(struct apply_context *context, const struct command *command, const struct current *now,
                        const struct bucket_partition *partition, int *ret_status) {
    bool bypass = command->u.rm.bypass_governance;
    const struct object_lock *lock = &now->head.attributes.system.lock;
    uint64_t date_ms;
    TRY(machine_lock_date(context, lock, now->head.modified_ms, &date_ms));
    if (object_lock_protects(lock, date_ms, bypass)) {
        *ret_status = ERR_LOCKED;
        return 0;
    }
    return retained_check_all(context, &command->u.rm.name, partition, bypass, ret_status);
}

static int refuse_rm(struct apply_context *context, const struct command *command, const struct current *now,
                     const struct bucket_partition *partition, int *ret_status) {
    const bool purges = command->u.rm.removal == REMOVAL_NOW;
    bool found = now->exists || (command->u.rm.as_object && adds_marker(command, now, partition));
    if (!found && purges) {
        TRY(has_old_versions(context, &command->u.rm.name, &found));
    }
    if (command->u.rm.as_object && partition->value.record.created_ms == 0) {
        *ret_status = ERR_NO_BUCKET;
    } else if (!found) {
        *ret_status = ERR_NOT_FOUND;
    } else {
        *ret_status = current_refusal(now, command->u.rm.condition, &command->u.rm.match);
    }
    if (*ret_status != 0) {
        return 0;
    }

    TRY(machine_fence_check(context, &command->u.rm.name, &command->u.rm.fence, ret_status));
    if (*ret_status != 0 || !purges) {
        return 0;
    }
    return refuse_purge(context, command, now, partition, ret_status);
}

static int purge(struct apply_context *context, const struct name *name, const struct current *now,
                 struct bucket_partition *partition) {
    const uint64_t retained = partition->value.count.retained;
    TRY(machine_old_versions_check(context, name, CLEAR_ALL, partition));
    TRY(current_discard(context, name, now, partition));
    TRY(retained_drop_all(context, name, partition));
    if (now->exists || partition->value.count.retained != retained) { /* Feeds ignore undo versions. */
        TRY(feed_add_removal(context, name, FEED_REMOVED, &now->head.version, false, partition));
    }
    return machine_old_versions_clear(context, name, CLEAR_ALL, partition);
}

/* A locked version refuses the whole purge, but a step would find it only after earlier ones have dropped others. */
static bool may_purge_some(const struct apply_context *context, const struct command *command,
                           const struct bucket_partition *partition) {
    return command->u.rm.in_steps && context->phase == APPLY_STANDALONE && !partition->value.record.object_lock;
}

/* The current version stays until the last step, so that the condition holds for each. */
static int purge_some(struct apply_context *context, const struct command *command, struct bucket_partition *partition,
                      struct command_result *result) {
    const struct name *name = &command->u.rm.name;
    struct retained last;
    result->status = feed_refusal(context, partition, FEED_KIND_BIT(FEED_REMOVED));
    if (result->status != 0) {
        return 0;
    }
    result->must_repeat = true;
    TRY(retained_drop_some(context, name, partition, &last));
    TRY(feed_add_removal(context, name, FEED_REMOVED, &last.version, last.flags & SYSTEM_VERSIONED, partition));
    return machine_partition_put(context, partition);
}

static int remove_current(struct apply_context *context, const struct command *command, const struct current *now,
                          struct bucket_partition *partition, struct command_result *result) {
    const struct name *name = &command->u.rm.name;
    const bool is_versioned = partition->value.record.versioning == VERSIONING_ENABLED;
    const bool marks = adds_marker(command, now, partition);
    const bool all = command->u.rm.removal == REMOVAL_LOW_SPACE && bucket_is_automatic(&partition->value.settings);
    struct retained null;
    struct version marker;
    CHECK(now->exists || marks);

    TRY(retained_find_replaced(context, name, partition, &null));
    if (all || command->u.rm.removal == REMOVAL_MOVED) {
        TRY(current_drop(context, name, now, all, partition));
    } else {
        TRY(current_retire(context, name, now, command->keeps_history, partition));
    }
    if (null.exists) {
        TRY(retained_drop(context, name, &null, partition));
    }
    if (!marks) {
        return feed_add_removal(context, name, FEED_REMOVED, &now->head.version, is_versioned, partition);
    }

    TRY(retained_add_marker(context, name, partition, &marker));
    if (command->u.rm.as_object) {
        result->version = marker;
        result->modified_ms = context->wall_ms;
        result->flags = SYSTEM_MARKER | versioning_flags(&partition->value.record);
    }
    return feed_add_removal(context, name, FEED_MARKED, &marker, is_versioned, partition);
}

static int name_rm(struct apply_context *context, const struct command *command, struct command_result *result) {
    struct row_key key;
    struct current now;
    struct bucket_partition partition;
    const struct name *name = &command->u.rm.name;
    CHECK(command->kind == COMMAND_NAME_RM);
    if (!version_is_zero(&command->u.rm.version)) {
        return machine_remove_version(context, command, result);
    }
    TRY(machine_partition_of(context, name, &partition));
    TRY(current_get(context, name, &key, &now));
    result->status = bucket_kind_refusal(&partition.value.kind, BUCKET_OP_FLAT_NAMES);
    if (result->status != 0) {
        return 0;
    }

    current_report(&now, result);
    TRY(refuse_rm(context, command, &now, &partition, &result->status));
    if (result->status == ERR_TOO_LARGE && may_purge_some(context, command, &partition)) {
        return purge_some(context, command, &partition, result);
    }
    if (result->status != 0) {
        return 0;
    }
    result->status = feed_refusal(context, &partition, FEED_REMOVALS);
    if (result->status != 0 || context->phase == APPLY_PREPARE) {
        return 0;
    }

    if (command->u.rm.removal == REMOVAL_NOW) {
        TRY(purge(context, name, &now, &partition));
    } else {
        TRY(remove_current(context, command, &now, &partition, result));
    }
    apply_note_name(context, name);
    TRY(apply_del_row(context, TABLE_NAMES, &key));
    TRY(machine_fence_see(context, name, &command->u.rm.fence));
    return machine_partition_put(context, &partition);
}

static int name_check(struct apply_context *context, const struct command *command, struct command_result *result) {
    struct row_key key;
    struct current now;
    TRY(current_get(context, &command->u.rm.name, &key, &now));
    TRY(machine_flat_check(context->txn, &command->u.rm.name, &result->status));
    if (result->status != 0) {
        return 0;
    }
    current_report(&now, result);
    result->status = current_refusal(&now, command->u.rm.condition, &command->u.rm.match);
    return 0;
}

/* ---- encodings and command rows ---- */

static bool has_removal_fence(const struct command *command) {
    return command->u.rm.fence.token > 0;
}

static const struct field object_removal_fields[] = {F_BOOL(struct command, u.rm.as_object),
                                                     F_FIXED(struct command, u.rm.version.bytes),
                                                     F_BOOL(struct command, u.rm.bypass_governance)};
static const struct schema object_removal_schema = {SCHEMA(struct command, object_removal_fields)};

static const struct field rm_fields[] = {F_OWN(struct command, u.rm.name, field_name),
                                         F_RANGE(struct command, u.rm.condition, 0, CONDITION_MATCH),
                                         F_FIXED(struct command, u.rm.match)};

static bool rm_valid(const struct command *command) {
    return command->u.rm.condition != CONDITION_ABSENT;
}

static bool rm_belongs(const struct machine_arc *arc, const struct command *command) {
    return machine_arc_holds(arc, name_position(&command->u.rm.name));
}

static bool rm_keeps_bytes(const struct command *command) {
    return command->u.rm.removal != REMOVAL_NOW && version_is_zero(&command->u.rm.version);
}

static void claim_rm(const struct command *command, struct claims *out) {
    claims_name(&command->u.rm.name, command->kind != COMMAND_NAME_CHECK, out);
}

static const struct command_optional removal_later_fields[] = {
    {F_RANGE(struct command, u.rm.removal, 0, REMOVAL_MOVED), NULL},
    {F_STRUCT(struct command, u.rm.fence, fence_schema), has_removal_fence},
    {{.name = "object", .type = FIELD_STRUCT, .schema = &object_removal_schema}, NULL},
    {F_BOOL(struct command, counts_return), NULL},
    {F_BOOL(struct command, u.rm.in_steps), NULL},
    {F_BOOL(struct command, keeps_history), NULL},
    COMMAND_LATER_END};

const struct command_row command_name_rm = {
    COMMAND_FIELDS(rm_fields), .later = removal_later_fields, .valid = rm_valid, .belongs = rm_belongs,
    .apply = name_rm,          .keeps_bytes = rm_keeps_bytes, .claims = claim_rm};
const struct command_row command_name_check = {COMMAND_FIELDS(rm_fields), .belongs = rm_belongs, .apply = name_check,
                                               .claims = claim_rm};
