/* Machines that `abandon` has given up run again. The operator ends one of the two histories, and recovers the other.
 */
#include <inttypes.h>
#include <string.h>

#include "crypto/errors.h"
#include "simnet/disasters/internal.h"
#include "simnet/swarm/checker.h"
#include "simnet/swarm/copies.h"

#define HOSTS_MAX 8
#define HALF (PRNG_MILLION / 2)
#define FILES 6
#define FILE_SIZE 100
#define HANG_US (8 * (uint64_t)SIM_SECOND)
#define SETTLE_SECONDS 20

struct fork_side {
    const char *file; /* Only this history has it. */
    bool has_file;
    bool has_abandoned;
    uint32_t hosts[HOSTS_MAX], count;
};

struct fork_run {
    struct disaster *d;
    struct fork_side rescued, lost;
    bool has_far_host; /* One of the lost hosts never reaches the other side. */
};

void given_up_shape(struct prng *prng, struct swarm_options *out) {
    out->nodes = (uint32_t)prng_range(prng, 2, prng_chance(prng, HALF) ? 3 : HOSTS_MAX);
    out->replicas = prng_chance(prng, HALF) ? 3 : (unsigned)prng_range(prng, 1, 3);
    out->bits = 2;
    if (prng_chance(prng, HALF / 2)) {
        out->behind_nat = UINT64_C(1) << out->nodes;
    }
}

/* ---- one side ---- */

static struct swarm_node *node_at(struct disaster *d, const struct fork_side *side, uint32_t index) {
    return swarm_node(&d->stage.swarm, side->hosts[index]);
}

static uint32_t any_host(struct disaster *d, const struct fork_side *side) {
    return side->hosts[prng_below(&d->prng, side->count)];
}

static void switch_off(struct disaster *d, const struct fork_side *side) {
    for (uint32_t i = 0; i < side->count; i++) {
        swarm_end_now(&d->stage.swarm, side->hosts[i]);
        if (sim_host_up(node_at(d, side, i)->host)) {
            sim_host_crash(node_at(d, side, i)->host, SIM_CRASH_POWER);
        }
    }
}

static void switch_on(struct disaster *d, const struct fork_side *side) {
    for (uint32_t i = 0; i < side->count; i++) {
        if (!sim_host_up(node_at(d, side, i)->host)) {
            sim_host_start(node_at(d, side, i)->host);
        }
    }
}

static bool request_file(struct disaster *d, uint32_t host, enum user_kind kind, const char *name) {
    struct user_request request = {.kind = kind, .content = 1, .size = FILE_SIZE};
    snprintf(request.name, sizeof(request.name), INVENTORY_PLAIN "/%s", name);
    return stage_request(&d->stage, host, &request, &d->response);
}

static bool try_own_file(struct disaster *d, struct fork_side *side) {
    const bool good = request_file(d, any_host(d, side), USER_PUT, side->file);
    side->has_file = d->response.status == 0;
    return good;
}

/* A side that has stored its file can still read it, and can write it exactly if `may_write`. */
static bool check_access(struct disaster *d, const struct fork_side *side, bool may_write) {
    for (const uint32_t *host = side->hosts; host < side->hosts + side->count; host++) {
        if (side->has_file && (!request_file(d, *host, USER_GET, side->file) || d->response.status != 0)) {
            return stage_fail(&d->stage, "host %" PRIu32 " cannot read its history: %s", *host, d->response.message);
        }
        if (may_write && !side->has_file) {
            continue;
        }
        if (!request_file(d, *host, USER_PUT, side->file)) {
            return false;
        }
        if (may_write && d->response.status != 0) {
            return stage_fail(&d->stage, "host %" PRIu32 " refuses a write: %s", *host, d->response.message);
        }
        if (!may_write && d->response.status == 0) {
            return stage_fail(&d->stage, "host %" PRIu32 " acknowledges a write that the other side never sees", *host);
        }
    }
    return true;
}

/* Returns the host of this side on which the status advises to yield, or 0 if the run has failed. */
static uint32_t read_advice(struct disaster *d, const struct fork_side *side) {
    struct swarm_verdict verdict;
    const uint32_t host = any_host(d, side);
    if (!stage_verdict(&d->stage, host, &verdict)) {
        return 0;
    }
    for (const struct verdict_reason *reason = verdict.reasons; reason < verdict.reasons + verdict.count; reason++) {
        console_log(d, "host %" PRIu32 ": %s; %s", host, reason->problem, reason->remedy);
        if (reason->advice.kind == REMEDY_YIELD && (side->has_abandoned || verdict.count == 1)) {
            return copies_host(&d->stage.swarm, reason->advice.others.first[0]);
        }
    }
    return stage_fail(&d->stage, "host %" PRIu32 " does not advise a choice between the histories", host);
}

/* The swarm refuses if every group has a quorum on this side. */
static bool try_abandon(struct disaster *d, struct fork_side *side, const struct fork_side *other) {
    struct client_message request = {.kind = CLIENT_ABANDON, .u.abandon = {.confirms = true, .count = other->count}};
    for (uint32_t i = 0; i < other->count; i++) {
        request.u.abandon.nodes[i] = node_at(d, other, i)->number;
    }
    const bool good = console_call(d, any_host(d, side), &request, NULL);
    side->has_abandoned = d->response.status != ERR_REFUSED;
    return good && console_wait(d, SETTLE_SECONDS);
}

/* ---- the phases ---- */

static bool separate(struct fork_run *f) {
    bool is_lost[2 * HOSTS_MAX] = {0};
    for (uint32_t i = 0; i < f->lost.count; i++) {
        is_lost[f->lost.hosts[i]] = true;
    }
    sim_heal(f->d->stage.swarm.sim);
    sim_partition(f->d->stage.swarm.sim, is_lost);
    return console_wait(f->d, SETTLE_SECONDS);
}

static bool reunite(struct fork_run *f) {
    console_log(f->d, "the sides meet");
    sim_heal(f->d->stage.swarm.sim);
    if (f->lost.count > 1 && f->has_far_host) {
        for (uint32_t i = 0; i < f->rescued.count; i++) {
            sim_link_block(f->d->stage.swarm.sim, f->lost.hosts[1], f->rescued.hosts[i], true);
            sim_link_block(f->d->stage.swarm.sim, f->rescued.hosts[i], f->lost.hosts[1], true);
        }
    }
    switch_on(f->d, &f->lost);
    return console_wait(f->d, SETTLE_SECONDS);
}

static bool form_swarm(struct fork_run *f) {
    struct disaster *d = f->d;
    for (uint32_t host = 1; host <= d->stage.founders; host++) {
        f->rescued.hosts[f->rescued.count++] = host;
        if (host > 1 && prng_chance(&d->prng, HALF)) {
            swarm_node(&d->stage.swarm, host)->role = (enum member_role)prng_below(&d->prng, MEMBER_ROLES);
        }
    }
    return stage_form_swarm(&d->stage, &d->response) && console_wait(d, SETTLE_SECONDS) && inventory_store(d, FILES) &&
           copiers_run(d) && console_wait(d, SETTLE_SECONDS);
}

/* Loses more and more machines, until the rest needs a rescue. The first is the founder, which is always steady. */
static bool lose_machines(struct fork_run *f) {
    struct disaster *d = f->d;
    d->has_forked = d->has_consented = d->stage.swarm.raft_checker->is_suspended = d->stage.swarm.has_rivals = true;
    while (!f->rescued.has_abandoned && f->rescued.count > 1) {
        for (uint64_t left = prng_range(&d->prng, 1, f->rescued.count - 1); left > 0; left--) {
            uint32_t *host = &f->rescued.hosts[f->lost.count == 0 ? 0 : prng_below(&d->prng, f->rescued.count)];
            console_log(d, "host %" PRIu32 " is cut off", *host);
            f->lost.hosts[f->lost.count++] = *host;
            *host = f->rescued.hosts[--f->rescued.count];
        }
        if (!separate(f) || !try_abandon(d, &f->rescued, &f->lost)) {
            return false;
        }
    }
    return true;
}

static bool diverge(struct fork_run *f) {
    struct disaster *d = f->d;
    if (prng_chance(&d->prng, HALF / 2) && !try_abandon(d, &f->lost, &f->rescued)) {
        return false;
    }
    if (!try_own_file(d, &f->rescued) || !try_own_file(d, &f->lost)) {
        return false;
    }
    if (prng_chance(&d->prng, HALF)) {
        switch_off(d, &f->lost);
    }
    f->has_far_host = prng_chance(&d->prng, HALF);
    return true;
}

/* The other side cannot remind the restarted nodes. */
static bool check_restart(struct fork_run *f, const struct fork_side *side) {
    console_log(f->d, "the suspended side restarts alone");
    if (!separate(f)) {
        return false;
    }
    switch_off(f->d, side);
    switch_on(f->d, side);
    return console_wait(f->d, SETTLE_SECONDS) && check_access(f->d, side, false) && reunite(f);
}

static void early_put_ended(void *ctx, const struct user_result *result) {
    struct disaster *d = ctx;
    if (result->status == 0) {
        swarm_fail(&d->stage.swarm, "a put is acknowledged after the suspension, because it began before");
    }
}

/* The put waits for the disk while the sides meet. */
static bool meet_during_put(struct fork_run *f) {
    struct sim *sim = f->d->stage.swarm.sim;
    struct sim_host *host = node_at(f->d, &f->lost, 0)->host;
    const struct user_request put = {
        .kind = USER_PUT, .name = INVENTORY_PLAIN "/early", .size = FILE_SIZE, .timeout_us = STAGE_CALL_US};
    if (f->lost.count == 1 && sim_host_up(host) && !f->lost.has_abandoned) {
        sim_disk_hang(host, sim_now_us(sim) + HANG_US);
        user_call(host, &put, early_put_ended, f->d);
    }
    return reunite(f);
}

static bool check_suspension(struct fork_run *f) {
    if (!check_access(f->d, &f->lost, false) || !try_abandon(f->d, &f->lost, &f->rescued)) {
        return false;
    }
    if (f->lost.has_abandoned) {
        return stage_fail(&f->d->stage, "a suspended node gives up the running side");
    }
    return check_restart(f, &f->lost);
}

static bool choose(struct fork_run *f, const struct fork_side *winner, const struct fork_side *loser) {
    struct disaster *d = f->d;
    const uint32_t host = read_advice(d, loser);
    if (host == 0 || read_advice(d, winner) == 0) {
        return false;
    }
    console_log(d, "operator: shoal yield, on host %" PRIu32, host);
    if (!console_call(d, host, &(const struct client_message){.kind = CLIENT_YIELD}, NULL) || d->response.status != 0) {
        return stage_fail(&d->stage, "the advised yield fails: %s", d->response.message);
    }
    return console_wait(d, SETTLE_SECONDS) && check_restart(f, loser) && check_access(d, winner, true);
}

/* The manual's last step. The status repeats it for all but part-time nodes, which it takes for away. After a refusal,
 * its advice leads on. */
static bool remove_members(struct disaster *d, const uint32_t *nodes, uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        if (!console_request(
                d, (struct user_request){.kind = USER_MEMBER, .action = CLIENT_DISMISS, .member = nodes[i]})) {
            return false;
        }
    }
    return true;
}

/* The machines of the other side become spares. They could not join a last survivor behind NAT. */
static bool continue_without(struct disaster *d, const struct fork_side *loser) {
    uint32_t part_time[HOSTS_MAX], count = 0;
    sim_heal(d->stage.swarm.sim);
    sim_host_set_router(sim_host(d->stage.swarm.sim, d->stage.founders), 0);
    switch_off(d, loser);
    for (uint32_t i = 0; i < loser->count; i++) {
        const struct swarm_node *n = node_at(d, loser, i);
        if (n->role == MEMBER_PART_TIME) {
            part_time[count++] = n->number;
        }
        old_disks_add(d, loser->hosts[i]);
        swarm_wipe_host(&d->stage.swarm, loser->hosts[i]);
    }
    if (!remove_members(d, part_time, count)) {
        return false;
    }
    inventory_assess(d);
    if (!obedient_recover(d)) {
        return false;
    }
    d->has_forked = false;
    return inventory_check(d) && inventory_store(d, FILES) && disaster_conclude(d);
}

static uint32_t count_left(struct disaster *d, const struct fork_side *side) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < side->count; i++) {
        count += node_at(d, side, i)->left;
    }
    return count;
}

bool given_up_play(struct disaster *d) {
    struct fork_run f = {.d = d, .rescued.file = "rescued", .lost.file = "lost"};
    if (!form_swarm(&f) || !lose_machines(&f)) {
        return false;
    }
    if (!f.rescued.has_abandoned) {
        return continue_without(d, &f.lost);
    }
    const bool is_root_rescued = members_epoch(node_members(node_at(d, &f.rescued, 0)->node)) > RESCUE_EPOCH_GAP;
    if (!diverge(&f) || !meet_during_put(&f) || !check_access(d, &f.rescued, true)) {
        return false;
    }
    if (count_left(d, &f.lost) > 0) {
        if (is_root_rescued) {
            return stage_fail(&d->stage, "a node leaves, although its root group has not removed it");
        }
        return continue_without(d, &f.lost);
    }
    if (!f.lost.has_abandoned && !check_suspension(&f)) {
        return false;
    }
    if (prng_chance(&d->prng, HALF)) {
        return choose(&f, &f.rescued, &f.lost) && continue_without(d, &f.lost);
    }
    return choose(&f, &f.lost, &f.rescued) && continue_without(d, &f.rescued);
}
