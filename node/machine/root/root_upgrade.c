/* The command that raises a swarm's active protocol version (node/swarm/UPGRADES.md). */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"

/* A member that joined after the proposer's poll may run an older program, so the member table must be unchanged. */
static int root_upgrade(struct apply_context *context, const struct command *command, struct command_result *result) {
    struct root_value root;
    CHECK(command->kind == COMMAND_ROOT_UPGRADE);
    TRY(machine_root_begin(context, &root, result));
    if (result->status != 0) {
        return 0;
    }
    if (root.settings.protocol >= command->u.upgrade.protocol) {
        return 0;
    }
    if (root.epoch != command->u.upgrade.epoch) {
        result->status = ERR_STALE;
        return 0;
    }

    root.settings.protocol = command->u.upgrade.protocol;
    TRY(machine_root_put(context, &root));
    return apply_add_effect(context, EFFECT_ROOT, NULL, NULL);
}

static const struct field upgrade_fields[] = {F_UINT(struct command, u.upgrade.protocol),
                                              F_UINT(struct command, u.upgrade.epoch)};

static bool upgrade_valid(const struct command *command) {
    return command->u.upgrade.protocol > PROTOCOL_BASE;
}

const struct command_row command_root_upgrade = {COMMAND_FIELDS(upgrade_fields), .valid = upgrade_valid,
                                                 .apply = root_upgrade};
