/*
 * The first start after rescue_alone() (rescue.h) or a repair (state_repair.h). Every start repeats these steps until
 * the groups' one-node configurations are durable.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "crypto/check.h"
#include "node/groups/storage/stopped.h"
#include "node/runtime/internal.h"
#include "node/swarm/table/stored.h"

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
    groups_record_rescue(n->groups, n->rescued.lost_ms);
}

static int forget_run(struct txn *txn, struct disk_op *op) {
    (void)op;
    int rc = rescue_row_del(txn);
    if (rc == ERR_NOT_FOUND) {
        return 0;
    }
    return rc;
}

static int forget_repair_run(struct txn *txn, struct disk_op *op) {
    (void)op;
    return repair_row_put(txn, (struct repair_row){.phase = REPAIR_ROW_ABSENT});
}

static void forget_row(struct node *n, enum disk_env env, int (*run)(struct txn *txn, struct disk_op *op)) {
    struct disk_op *op = calloc(1, sizeof(*op));
    CHECK(op);
    *op = (struct disk_op){.run = run, .done = stored_write_free};
    disk_write(n->params.disk, env, op);
}

/*
 * Deletes the rescue row. Log writes are ordered, so this becomes durable after the groups' writes, and before another
 * node can join the groups.
 */
void rescue_start_done(struct node *n) {
    char old_id[HEX_SIZE(SWARM_SHOWN)], new_id[HEX_SIZE(SWARM_SHOWN)];
    const bool was_repaired = n->repaired.phase != REPAIR_ROW_ABSENT;
    if (was_repaired) {
        groups_note_repaired(n->groups);
        forget_row(n, DISK_META, forget_repair_run);
    }
    if (was_repaired || n->rescued.arcs > 0) {
        files_repair_records(n->files);
    }
    if (!n->rescued.found) {
        return;
    }

    forget_row(n, DISK_LOG, forget_run);
    hex_encode(n->rescued.swarm, SWARM_SHOWN, old_id);
    hex_encode(n->swarm.settings.swarm, SWARM_SHOWN, new_id);
    log_event_as(n->params.log, LOG_MEMBER, LOG_WARNING,
                 LOG_FIELDS({"others", n->rescued.others}, {"empty_arcs", n->rescued.arcs}),
                 "this node continues alone after 'shoal rescue': %" PRIu32
                 " other members of swarm %s are abandoned, %" PRIu32 " arcs start empty, and the new swarm id is %s",
                 n->rescued.others, old_id, n->rescued.arcs, new_id);
}
