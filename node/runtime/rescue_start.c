/*
 * The first start after rescue_alone() (rescue.h). Every start repeats these steps until the groups' one-node
 * configurations are durable.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "crypto/check.h"
#include "node/runtime/internal.h"

#define SWARM_SHOWN 6 /* bytes of a swarm id to show in the log */

void rescue_start_begin(struct node *n) {
    const struct members *table = roster_members(n->roster);
    const struct member *self = members_find(table, n->swarm.self);
    struct command command = {.kind = COMMAND_ROOT_RESCUE};
    if (!n->rescued.found) {
        return;
    }
    CHECK(self); /* if the table was corrupt, roster_start() has added this node's row */
    command.u.rescue.settings = n->swarm.settings;
    command.u.rescue.epoch = members_epoch(table);
    command.u.rescue.next_node = n->rescued.next_node;
    command.u.rescue.self = *self;
    groups_force_single_node(n->groups, &command);
}

static int forget_run(struct txn *txn, struct disk_op *op) {
    (void)op;
    int rc = rescue_row_del(txn);
    if (rc == ERR_NOT_FOUND) {
        return 0;
    }
    return rc;
}

static void forget_done(struct disk_op *op, int status) {
    CHECK(status == 0);
    free(op);
}

/*
 * Deletes the rescue row. Log writes are ordered, so this becomes durable after the groups' writes, and before another
 * node can join the groups.
 */
void rescue_start_done(struct node *n) {
    char old_id[HEX_SIZE(SWARM_SHOWN)], new_id[HEX_SIZE(SWARM_SHOWN)];
    if (!n->rescued.found) {
        return;
    }

    struct disk_op *op = calloc(1, sizeof(*op));
    CHECK(op);
    *op = (struct disk_op){.run = forget_run, .done = forget_done};
    disk_write(n->params.disk, DISK_LOG, op);
    if (n->rescued.arcs > 0) {
        files_repair_records(n->files);
    }
    hex_encode(n->rescued.swarm, SWARM_SHOWN, old_id);
    hex_encode(n->swarm.settings.swarm, SWARM_SHOWN, new_id);
    log_event_as(n->params.log, LOG_MEMBER, LOG_WARNING,
                 LOG_FIELDS({"others", n->rescued.others}, {"empty_arcs", n->rescued.arcs}),
                 "this node continues alone after 'shoal rescue': %" PRIu32
                 " other members of swarm %s are abandoned, %" PRIu32 " arcs start empty, and the new swarm id is %s",
                 n->rescued.others, old_id, n->rescued.arcs, new_id);
}
