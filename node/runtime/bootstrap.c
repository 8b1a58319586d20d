/* Writes the first rows of a new swarm to an empty disk. */
#include "node/runtime/bootstrap.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/container.h"
#include "node/runtime/internal.h"

/* The steps run in this order, with one disk operation each. The swarm exists once LOGS has written the swarm row. */
enum founding_step { CHECK_EMPTY, STATE, CHUNKS, LOGS, FOUNDED };

struct founding {
    struct disk_op op;
    struct bootstrap_params params;
    enum founding_step step;
    struct swarm_row row;
    struct part_row part;
    bool holds_swarm, stopped;
};

static void founding_end(struct founding *f, int status) {
    if (!f->stopped) {
        f->stopped = true;
        f->params.done(f->params.ctx, status, f->row.settings.swarm);
    }
}

/* The pending operation will never complete. */
static void on_disk_failed(void *ctx, int status) {
    founding_end(ctx, status);
}

static int step_run(struct txn *txn, struct disk_op *op) {
    struct founding *f = CONTAINER(op, struct founding, op);
    struct swarm_row row;
    if (f->step == CHECK_EMPTY) {
        f->holds_swarm = swarm_row_get(txn, &row) != ERR_NOT_FOUND;
        return 0;
    }

    TRY(part_row_put(txn, &f->part));
    if (f->step == CHUNKS) {
        return 0;
    }
    if (f->step == STATE) {
        return groups_create_state(txn, f->row.settings.bits, f->row.self);
    }
    TRY(swarm_row_put(txn, &f->row));
    TRY(upgrade_row_put(txn, &(struct upgrade_row){.active = protocol_from_field(f->row.settings.protocol)}));
    return groups_create_logs(txn, f->row.settings.bits, f->row.self);
}

static void step_done(struct disk_op *op, int status) {
    static const enum disk_env envs[] = {[STATE] = DISK_META, [CHUNKS] = DISK_CHUNKS, [LOGS] = DISK_LOG};
    struct founding *f = CONTAINER(op, struct founding, op);
    CHECK(status == 0 || f->step == CHECK_EMPTY);
    if (status == 0 && f->holds_swarm) {
        status = ERR_EXISTS;
    }
    if (status != 0) {
        founding_end(f, status);
        return;
    }

    f->step++;
    if (f->step == FOUNDED) {
        founding_end(f, 0);
        return;
    }
    if (f->stopped) {
        return;
    }
    if (f->step == STATE) {
        random_fill(f->params.random, f->row.settings.swarm, sizeof(f->row.settings.swarm));
    }
    f->op = (struct disk_op){.run = step_run, .done = step_done};
    disk_write(f->params.disk, envs[f->step], &f->op);
}

int bootstrap_new(const struct bootstrap_params *params, struct founding **ret_founding) {
    CHECK(params->done && params->disk && params->random);
    if (params->bits > RING_BITS_MAX || params->replicas == 0 || params->replicas > PLACEMENT_REPLICAS_MAX) {
        return ERR_INVALID;
    }
    struct founding *f = calloc(1, sizeof(*f));
    if (!f) {
        return ERR_NOMEM;
    }

    f->params = *params;
    f->row.settings.bits = params->bits;
    f->row.settings.replicas = params->replicas;
    f->row.settings.protocol = protocol_to_field(params->protocol ? params->protocol : PROTOCOL_NEWEST);
    f->row.self = 1;
    f->part.generation = generation_draw(params->random);
    memcpy(f->part.id, params->identity->public_key, sizeof(f->part.id));
    f->op = (struct disk_op){.run = step_run, .done = step_done};
    if (!params->handles_disk_failure) {
        disk_on_failed(params->disk, on_disk_failed, f);
    }
    disk_read(params->disk, DISK_LOG, &f->op);
    *ret_founding = f;
    return 0;
}

void bootstrap_stop(struct founding *f) {
    f->stopped = true;
}

void bootstrap_free(struct founding *f) {
    free(f);
}
