/* The command that changes the replica count of a swarm. The count is stored in a member's row, so that it reaches
 * every node with the member table and takes effect at one epoch (dht/members.h). */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/placement.h"
#include "node/machine/command_row_internal.h"

static int root_replicas(struct apply_context *context, const struct command *command, struct command_result *result) {
    struct root_value root;
    struct member row;
    CHECK(command->kind == COMMAND_ROOT_REPLICAS);
    int rc = machine_root_get(context, &root);
    if (rc == 0) {
        rc = machine_member_get(context, command->u.replicas.node, &row);
    }
    if (rc == ERR_NOT_FOUND) {
        result->status = ERR_NOT_FOUND;
        return 0;
    }
    if (rc != 0) {
        return rc;
    }

    result->node = row.node;
    if (row.state == MEMBER_GONE) {
        result->status = ERR_REFUSED; /* The row of a gone member is final. */
    } else {
        row.replicas = (struct replica_setting){.count = command->u.replicas.count, .epoch = root.epoch + 1};
        TRY(machine_member_put(context, &root, &row));
    }
    result->epoch = root.epoch;
    return 0;
}

static const struct field replicas_fields[] = {F_UINT(struct command, u.replicas.node),
                                               F_RANGE(struct command, u.replicas.count, 1, PLACEMENT_REPLICAS_MAX)};

const struct command_row command_root_replicas = {COMMAND_FIELDS(replicas_fields), .apply = root_replicas};
