/* The command with which one member continues after its swarm has lost a majority. The swarm gets a new id, so old
 * members that return cannot connect, vote, or spread another member table. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/root/root_clients_internal.h"
#include "node/wire/peer.h"
#include "crypto/minmax.h"

/* Marks the member at `at` as gone. The row gets a new epoch even if it was gone before, because this node's stored
 * copy of the table starts afresh. A corrupt row, passed without a value, is deleted, since no other copy exists. */
static int dismiss(struct apply_context *context, struct root_value *root, const struct row_key *at, struct slice value,
                   uint32_t except) {
    struct member row;
    if (!value.bytes) {
        return apply_del_row(context, TABLE_ROOT, at);
    }
    if (member_row_decode(value.bytes, value.size, &row) != 0) {
        return ERR_CORRUPT;
    }
    if (row.node > MEMBERS_MAX) {
        return ERR_CORRUPT;
    }
    if (row.node == except) {
        return 0;
    }

    row.state = MEMBER_GONE;
    root->next_node = MAX(root->next_node, row.node + 1);
    return machine_member_put(context, root, &row);
}

static int dismiss_others(struct apply_context *context, struct root_value *root, uint32_t except) {
    struct row_key at, tag;
    struct slice key = {0}, value;
    row_key_root(ROOT_MEMBER, NULL, 0, &tag);
    int rc = txn_seek(context->txn, TABLE_ROOT, row_key_slice(&tag), &key, &value);
    while ((rc == 0 || apply_tolerates_corruption(context, rc)) && slice_starts(key, row_key_slice(&tag))) {
        row_key_set(&at, key);
        if (rc != 0) {
            value = (struct slice){0};
        }
        rc = dismiss(context, root, &at, value, except);
        if (rc == 0) {
            rc = txn_next(context->txn, TABLE_ROOT, row_key_slice(&at), &key, &value);
        }
    }
    return scan_end(rc); /* Here, a corrupt row is beyond the members. */
}

/* Starts a new table if the old one is lost. A repeat after an interrupted startup finds the new swarm id, and does
 * nothing. */
static int root_rescue(struct apply_context *context, const struct command *command, struct command_result *result) {
    struct root_value root = {.next_node = 1};
    struct member self = command->u.rescue.self;
    CHECK(command->kind == COMMAND_ROOT_RESCUE);
    int rc = machine_root_get(context, &root);
    bool is_repeat =
        rc == 0 && memcmp(root.settings.swarm, command->u.rescue.settings.swarm, sizeof(root.settings.swarm)) == 0;
    result->node = self.node;
    result->epoch = root.epoch;
    if (is_repeat) {
        return 0;
    }

    TRY(apply_ignore_corruption(context, ignore_not_found(rc)));
    const bool numbers_fit = self.node < command->u.rescue.next_node && command->u.rescue.next_node <= MEMBERS_MAX + 1;
    if (member_check(&self) != 0 || !numbers_fit) {
        result->status = ERR_INVALID;
        return 0;
    }

    uint32_t protocol = root.settings.protocol;
    root.settings = command->u.rescue.settings;
    root.settings.protocol = MAX(protocol, root.settings.protocol);
    root.epoch = MAX(root.epoch, command->u.rescue.epoch);
    root.next_node = MAX(root.next_node, command->u.rescue.next_node);
    self.state = MEMBER_UP;
    TRY(dismiss_others(context, &root, self.node));
    TRY(machine_tickets_clear(context));
    TRY(machine_clients_clear(context)); /* This replica may have missed a revocation. */
    TRY(machine_member_put(context, &root, &self));
    result->epoch = root.epoch;
    return 0;
}

/* ---- encoding and command row ---- */

static const struct field rescue_fields[] = {
    F_PART(struct command, u.rescue.settings, swarm_settings_schema), F_UINT(struct command, u.rescue.epoch),
    F_UINT(struct command, u.rescue.next_node), F_STRUCT(struct command, u.rescue.self, member_row_schema)};

/* The protocol version that the rescued directory requires. As the only member, it determines the swarm's version. */
static const struct command_optional rescue_later[] = {{F_PROTOCOL(struct command, u.rescue.settings.protocol), NULL},
                                                       COMMAND_LATER_END};

const struct command_row command_root_rescue = {COMMAND_FIELDS(rescue_fields), .later = rescue_later,
                                                .apply = root_rescue, .traits = COMMAND_OFFLINE};
