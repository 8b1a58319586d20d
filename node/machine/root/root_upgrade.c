/* The command that raises a swarm's active protocol version (node/swarm/UPGRADES.md). */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"

/* A member that joined after the proposer's poll may run an older program, so the member table must be unchanged. */
static int root_upgrade(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct root_value root;
    CHECK(c->kind == COMMAND_ROOT_UPGRADE);
    int rc = machine_root_begin(a, &root, r);
    if (rc != 0 || r->status != 0) {
        return rc;
    }
    if (root.settings.protocol >= c->u.upgrade.protocol) {
        return 0;
    }
    if (root.epoch != c->u.upgrade.epoch) {
        r->status = ERR_STALE;
        return 0;
    }
    root.settings.protocol = c->u.upgrade.protocol;
    rc = machine_root_put(a, &root);
    return rc == 0 ? apply_add_effect(a, EFFECT_ROOT, NULL, NULL) : rc;
}

static const struct field upgrade_fields[] = {F_UINT(struct command, u.upgrade.protocol),
                                              F_UINT(struct command, u.upgrade.epoch)};

static bool upgrade_valid(const struct command *c) {
    return c->u.upgrade.protocol > PROTOCOL_BASE;
}

const struct command_row command_root_upgrade = {COMMAND_FIELDS(upgrade_fields), .valid = upgrade_valid,
                                                 .apply = root_upgrade};
