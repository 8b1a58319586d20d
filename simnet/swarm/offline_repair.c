/* `shoal rescue --repair --yes` on a host. It is a process of its own, so the host goes down at its end. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "simnet/swarm/checker.h"

static void exit_with(struct swarm_node *n, int status) {
    sim_note(n->swarm->sim, "%u repaired: %s", (unsigned)sim_host_number(n->host), err_name(status));
    n->repairs = false;
    n->exit_status = status;
    sim_at(n->swarm->sim, &n->down, sim_now_us(n->swarm->sim));
}

static void file_lost(void *ctx, enum file_loss kind, const struct name *name) {
    struct swarm_node *n = ctx;
    sim_note(n->swarm->sim, "%u gives up %s/%s", (unsigned)sim_host_number(n->host), name->bucket, name->key);
    if (n->repair_output.lost) {
        n->repair_output.lost(n->repair_output.ctx, kind, name);
    }
}

static bool progress_made(void *ctx, uint64_t size_bytes) {
    (void)ctx;
    (void)size_bytes;
    return true;
}

static void step_done(void *ctx, int status) {
    struct swarm_node *n = ctx;
    const enum repair_verdict verdict = state_repair_report(n->repair)->verdict;
    if (status != 0 || n->rescuing || verdict == REPAIR_NEEDLESS) {
        exit_with(n, status);
    } else if (verdict != REPAIR_POSSIBLE) {
        remedy_print(n->exit_message, (struct remedy){.kind = state_repair_report(n->repair)->remedy});
        exit_with(n, ERR_REFUSED);
    } else {
        n->rescuing = true;
        state_repair_apply(n->repair, clock_wall_ms(n->ports.clock));
    }
}

static void directory_read(void *ctx, int status) {
    struct swarm_node *n = ctx;
    const struct file_audit_events events = {.lost = file_lost, .progress = progress_made, .done = step_done, .ctx = n};
    if (status != 0) {
        exit_with(n, status);
        return;
    }
    CHECK(state_repair_new(n->ports.disk, n->rescue, &events, &n->repair) == 0);
}

void swarm_run_repair(struct swarm_node *n) {
    const struct rescue_params params = {
        .disk = n->ports.disk, .random = n->ports.random, .done = directory_read, .ctx = n};
    checker_forget_states(n->swarm->raft_checker);
    n->rescuing = false;
    n->exit_message[0] = '\0';
    CHECK(rescue_new(&params, &n->rescue) == 0);
}
