/* The commands that begin and end a rescue in place (node/swarm/RESCUE.md). */
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/root/root_clients_internal.h"
#include "node/wire/peer.h"

#define NODE_SIZE 4
#define EPOCH_MAX (UINT64_C(1) << 48)

/* The heir's log may end with entries that were never committed, so the members' table wins up to its epoch. */
static int restore_member(struct apply_context *context, uint64_t epoch, struct root_value *root, struct member *row) {
    struct member own;
    const int rc = machine_member_get(context, row->node, &own);
    TRY(apply_ignore_corruption(context, ignore_not_found(rc)));
    if (rc == 0 && own.changed > epoch && row->state != MEMBER_GONE) {
        return 0;
    }
    root->next_node = MAX(root->next_node, row->node + 1);
    if (row->state == MEMBER_JOINING) {
        TRY(machine_joined_put(context, row->node));
    }
    root->epoch = row->changed - 1; /* The row must equal the members' copies. */
    return machine_member_put(context, root, row);
}

/* The heir's state may be older than the members' table, and may lack revocations. */
static int restore_table(struct apply_context *context, const struct command *command) {
    const struct space_bytes table = command->u.abandon.table;
    struct root_value root = {.settings = command->u.abandon.settings, .next_node = 1};
    struct members_delta delta;
    struct rows_reader rows;
    struct member row;
    TRY(ignore_not_found(machine_root_get(context, &root)));
    TRY(members_delta_open(table.bytes, table.size, &delta, &rows));
    const uint64_t own_epoch = root.epoch;
    while (rows_next(&rows, &row) == 0) {
        if (row.changed > 0) {
            TRY(restore_member(context, delta.epoch, &root, &row));
        }
    }
    root.epoch = MAX(own_epoch, delta.epoch) + RESCUE_EPOCH_GAP;
    root.settings.protocol = MAX(root.settings.protocol, command->u.abandon.settings.protocol);
    TRY(machine_root_put(context, &root));
    TRY(machine_tickets_clear(context));
    return machine_clients_clear(context);
}

static int dismiss(struct apply_context *context, struct root_value *root, uint32_t node) {
    struct member row;
    const int rc = machine_member_get(context, node, &row);
    if (rc != 0 || row.state == MEMBER_GONE) {
        return ignore_not_found(rc);
    }
    row.state = MEMBER_GONE;
    row.away_for_ms = row.away_until_ms = 0;
    TRY(machine_member_put(context, root, &row));
    return machine_tickets_revoke(context, node);
}

static bool merge_rescue(void *ctx, const struct member *row) {
    rescue_setting_merge(ctx, row->rescue);
    return true;
}

/* Reads the row that records the rescue, with the setting of the whole table, or refuses the command. */
static int read_recorder(struct apply_context *context, uint32_t node, struct root_value *ret_root,
                         struct member *ret_row, struct command_result *result) {
    TRY(machine_root_begin(context, ret_root, result));
    const int rc = machine_member_get(context, node, ret_row);
    if (rc != 0 || ret_row->state == MEMBER_GONE) {
        result->status = ERR_REFUSED;
        return ignore_not_found(rc);
    }
    return machine_members_walk(context, merge_rescue, &ret_row->rescue);
}

/* A repeat begins another era, which only restarts the rescue. Era 0 requests that, and is no consent. */
static int root_abandon(struct apply_context *context, const struct command *command, struct command_result *result) {
    const struct space_bytes lost = command->u.abandon.lost;
    struct root_value root;
    struct member row;
    if (command->u.abandon.table.size > 0) {
        TRY(restore_table(context, command));
    }
    TRY(read_recorder(context, command->u.abandon.node, &root, &row, result));
    if (result->status != 0) {
        return 0;
    }
    if (row.rescue.begun == RESCUE_ERA_MAX) {
        result->status = ERR_TOO_LARGE;
        return 0;
    }
    for (size_t at = 0; at < lost.size; at += NODE_SIZE) {
        TRY(dismiss(context, &root, get_u32(lost.bytes + at)));
    }
    if (row.rescue.ended == row.rescue.begun) {
        row.rescue.epoch = 0; /* The consent has ended with its rescue. */
    }
    row.rescue.begun = MAX(row.rescue.begun + 1, command->u.abandon.era);
    result->epoch = root.epoch + 1;
    if (command->u.abandon.era != 0) {
        row.rescue.epoch = result->epoch;
    }
    return machine_member_put(context, &root, &row);
}

static int root_rescued(struct apply_context *context, const struct command *command, struct command_result *result) {
    struct root_value root;
    struct member row;
    TRY(read_recorder(context, command->u.abandon.node, &root, &row, result));
    if (result->status != 0 || row.rescue.ended == command->u.abandon.era) {
        return 0;
    }
    if (row.rescue.begun != command->u.abandon.era) {
        result->status = ERR_STALE;
        return 0;
    }
    row.rescue.ended = row.rescue.begun;
    result->epoch = root.epoch + 1;
    return machine_member_put(context, &root, &row);
}

/* ---- encodings and command rows ---- */

static bool table_valid(struct space_bytes table) {
    struct members_delta delta;
    struct rows_reader rows;
    struct member row;
    if (members_delta_open(table.bytes, table.size, &delta, &rows) != 0 || delta.epoch > EPOCH_MAX) {
        return false;
    }
    int rc;
    while ((rc = rows_next(&rows, &row)) == 0) {
        if (row.node == 0 || row.node > MEMBERS_MAX || row.changed > delta.epoch) {
            return false;
        }
    }
    return rc == ERR_NOT_FOUND;
}

static bool abandon_valid(const struct command *command) {
    const struct space_bytes lost = command->u.abandon.lost;
    if (lost.size % NODE_SIZE != 0) {
        return false;
    }
    for (size_t at = 0; at < lost.size; at += NODE_SIZE) {
        if (get_u32(lost.bytes + at) == command->u.abandon.node) {
            return false;
        }
    }
    return command->u.abandon.table.size == 0 || table_valid(command->u.abandon.table);
}

static const struct field abandon_fields[] = {
    F_UINT(struct command, u.abandon.node),
    F_RANGE(struct command, u.abandon.era, 0, RESCUE_ERA_MAX),
    F_PART(struct command, u.abandon.settings, swarm_settings_schema),
    F_PROTOCOL(struct command, u.abandon.settings.protocol),
    F_BYTES(struct command, u.abandon.lost.bytes, u.abandon.lost.size, RAFT_ENTRY_MAX),
    F_BYTES(struct command, u.abandon.table.bytes, u.abandon.table.size, RAFT_ENTRY_MAX)};
static const struct field rescued_fields[] = {F_UINT(struct command, u.abandon.node),
                                              F_UINT(struct command, u.abandon.era)};

const struct command_row command_root_abandon = {COMMAND_FIELDS(abandon_fields), .valid = abandon_valid,
                                                 .apply = root_abandon};
const struct command_row command_root_rescued = {COMMAND_FIELDS(rescued_fields), .apply = root_rescued};
