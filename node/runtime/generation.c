/*
 * Every start gives the environments a new generation, so that parts of different copies of a directory are detected. A
 * change from generation a to b ("turn") has these steps:
 *
 *   log: a         meta: a    chunks: a
 *   log: a -> b                              durable before anything else is written
 *                  meta: b    chunks: b      while the node continues to start
 *   log: b                                   when both are durable
 *
 * A start first completes an interrupted turn, so no part is ever more than one generation behind the log. The other
 * environments also record their previous generation, because the log may lose the record that announced the new one.
 *
 * A chunk store that was missing at the start gets its generation only when it is complete again.
 */
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/runtime/internal.h"

struct part_op {
    struct disk_op op;
    struct parts_turn *turn;
    struct part_row row;
    struct swarm_row swarm; /* copied to every environment, so that it survives the corruption of one */
};

struct parts_turn {
    struct node *node;
    void (*then)(struct node *n);
    uint64_t from, to; /* generations */
    bool interrupted;  /* this completes the turn of the previous start */
    unsigned writes_pending;
    struct part_op ops[DISK_ENVS];
};

uint64_t generation_draw(struct random *random) {
    uint64_t drawn = random_u64(random);
    return MAX(drawn, 1);
}

static int part_run(struct txn *txn, struct disk_op *op) {
    const struct part_op *part = (struct part_op *)op;
    TRY(part_row_put(txn, &part->row));
    return swarm_row_put(txn, &part->swarm);
}

static void part_write(struct parts_turn *turn, enum disk_env env, uint64_t generation, uint64_t other,
                       void (*done)(struct disk_op *op, int status)) {
    struct part_op *part = &turn->ops[env];
    struct node *n = turn->node;
    *part = (struct part_op){
        .op = {.run = part_run, .done = done}, .turn = turn, .row = {.generation = generation, .turn = other}};
    memcpy(part->row.id, n->identity.public_key, sizeof(part->row.id));
    part->swarm = n->swarm;
    disk_write(n->params.disk, env, &part->op);
}

static struct parts_turn *turn_of(struct disk_op *op) {
    return ((struct part_op *)op)->turn;
}

static void turn_begin(struct parts_turn *turn, uint64_t from);

static void turn_durable(struct disk_op *op, int status) {
    struct parts_turn *turn = turn_of(op);
    struct node *n = turn->node;
    void (*then)(struct node * n) = turn->then;
    CHECK(status == 0);
    if (n->state != NODE_STOPPED && turn->interrupted) {
        turn_begin(turn, turn->to);
        return;
    }
    free(turn);
    if (n->state != NODE_STOPPED && then) {
        then(n);
    }
}

static void part_stamped(struct disk_op *op, int status) {
    struct parts_turn *turn = turn_of(op);
    CHECK(status == 0 && turn->writes_pending > 0);
    if (--turn->writes_pending > 0) {
        return;
    }
    if (turn->node->state == NODE_STOPPED) {
        free(turn);
    } else {
        part_write(turn, DISK_LOG, turn->to, 0, turn_durable);
    }
}

static void stamp_others(struct parts_turn *turn) {
    turn->writes_pending = turn->node->chunks_unverified ? 1 : 2;
    part_write(turn, DISK_META, turn->to, turn->from, part_stamped);
    if (!turn->node->chunks_unverified) {
        part_write(turn, DISK_CHUNKS, turn->to, turn->from, part_stamped);
    }
}

static struct parts_turn *turn_new(struct node *n, void (*then)(struct node *n)) {
    struct parts_turn *turn = calloc(1, sizeof(*turn));
    CHECK(turn);
    turn->node = n;
    turn->then = then;
    return turn;
}

void generation_first(struct node *n, void (*then)(struct node *n)) {
    struct parts_turn *turn = turn_new(n, then);
    turn->to = n->generation = generation_draw(n->params.random);
    stamp_others(turn);
}

static void turn_announced(struct disk_op *op, int status) {
    struct parts_turn *turn = turn_of(op);
    struct node *n = turn->node;
    void (*then)(struct node * n) = turn->then;
    CHECK(status == 0);
    if (n->state == NODE_STOPPED) {
        free(turn);
        return;
    }
    turn->then = NULL;
    stamp_others(turn);
    then(n);
}

static void turn_begin(struct parts_turn *turn, uint64_t from) {
    struct node *n = turn->node;
    turn->interrupted = false;
    turn->from = from;
    turn->to = n->generation = generation_draw(n->params.random);
    part_write(turn, DISK_LOG, turn->from, turn->to, turn_announced);
}

void generation_advance(struct node *n, const struct part_row *log, void (*then)(struct node *n)) {
    struct parts_turn *turn = turn_new(n, then);
    if (log->turn == 0) {
        turn_begin(turn, log->generation);
        return;
    }
    turn->interrupted = true;
    turn->from = log->generation;
    turn->to = log->turn;
    stamp_others(turn);
}

void generation_stamp_chunks(struct node *n) {
    CHECK(n->chunks_unverified && n->generation != 0);
    n->chunks_unverified = false;
    part_write(turn_new(n, NULL), DISK_CHUNKS, n->generation, 0, turn_durable);
    log_event_as(n->params.log, LOG_DISK, LOG_INFO, NULL,
                 "chunks/ is restored: all chunks that other nodes had for it are fetched");
}
