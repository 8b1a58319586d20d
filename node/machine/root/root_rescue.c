/* The command with which one member continues after its swarm has lost a majority. The swarm gets a new id, so old
 * members that return cannot connect, vote, or spread another member table. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/root/root_clients_internal.h"
#include "node/wire/peer.h"

/* Marks the member at `at` as gone. The row gets a new epoch even if it was gone before, because this node's stored
 * copy of the table starts afresh. A corrupt row, passed without a value, is deleted, since no other copy exists. */
static int dismiss(struct apply_context *a, struct root_value *root, const struct row_key *at, struct slice value,
                   uint32_t except) {
    struct member row;
    if (!value.bytes) {
        return apply_del_row(a, TABLE_ROOT, at);
    }
    if (member_row_decode(value.bytes, value.size, &row) != 0 || row.node > MEMBERS_MAX) {
        return ERR_CORRUPT;
    }
    if (row.node == except) {
        return 0;
    }
    row.state = MEMBER_GONE;
    root->next_node = row.node < root->next_node ? root->next_node : row.node + 1;
    return machine_member_put(a, root, &row);
}

static int dismiss_others(struct apply_context *a, struct root_value *root, uint32_t except) {
    struct row_key at, tag;
    struct slice key = {0}, value;
    row_key_root(ROOT_MEMBER, NULL, 0, &tag);
    int rc = txn_seek(a->t, TABLE_ROOT, row_key_slice(&tag), &key, &value);
    while ((rc == 0 || apply_tolerates_corruption(a, rc)) && slice_starts(key, row_key_slice(&tag))) {
        at = tag;
        CHECK(key.size <= sizeof(at.bytes));
        memcpy(at.bytes, key.bytes, key.size);
        at.size = key.size;
        rc = dismiss(a, root, &at, rc == 0 ? value : (struct slice){0}, except);
        rc = rc == 0 ? txn_next(a->t, TABLE_ROOT, row_key_slice(&at), &key, &value) : rc;
    }
    return rc == ERR_NOT_FOUND || rc == ERR_DAMAGED ? 0 : rc; /* Here, a corrupt row is beyond the members. */
}

/* Starts a new table if the old one is lost. A repeat after an interrupted startup finds the new swarm id, and does
 * nothing. */
static int root_rescue(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct root_value root = {.next_node = 1};
    struct member self = c->u.rescue.self;
    CHECK(c->kind == COMMAND_ROOT_RESCUE);
    int rc = machine_root_get(a, &root);
    bool done = rc == 0 && memcmp(root.settings.swarm, c->u.rescue.settings.swarm, sizeof(root.settings.swarm)) == 0;
    r->node = self.node;
    r->epoch = root.epoch;
    if (done || (rc != 0 && rc != ERR_NOT_FOUND && !apply_tolerates_corruption(a, rc))) {
        return rc;
    }
    if (member_check(&self) != 0 || self.node >= c->u.rescue.next_node || c->u.rescue.next_node > MEMBERS_MAX + 1) {
        r->status = ERR_INVALID;
        return 0;
    }
    uint32_t protocol = root.settings.protocol;
    root.settings = c->u.rescue.settings;
    root.settings.protocol = protocol > root.settings.protocol ? protocol : root.settings.protocol;
    root.epoch = root.epoch > c->u.rescue.epoch ? root.epoch : c->u.rescue.epoch;
    root.next_node = root.next_node > c->u.rescue.next_node ? root.next_node : c->u.rescue.next_node;
    self.state = MEMBER_UP;
    rc = dismiss_others(a, &root, self.node);
    rc = rc == 0 ? machine_tickets_clear(a) : rc;
    rc = rc == 0 ? machine_clients_clear(a) : rc; /* This replica may have missed a revocation. */
    rc = rc == 0 ? machine_member_put(a, &root, &self) : rc;
    r->epoch = root.epoch;
    return rc;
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
