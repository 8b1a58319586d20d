/* Machines of any size and role join, leave and return, while clients and other programs fill their disks, and
 * file systems shrink and grow (I22, I25, I27). */
#include <inttypes.h>
#include <string.h>

#include "crypto/count_of.h"
#include "crypto/minmax.h"
#include "node/base/time_units.h"
#include "node/store/disk_budget.h"
#include "simnet/disasters/spread_internal.h"
#include "simnet/world/disk_space.h"

#define MIB ((uint64_t)1 << 20)
#define MACHINES_MAX 8
#define DOMAINS_MAX 4
#define DOMAINS_STREAM 73
#define DISK_MIN (16 * MIB)
#define DISK_RATIO_MAX 100
#define LEFT_MAX (8 * MIB) /* of a disk that other programs fill, above the node's reserve */
#define STEPS_MIN 12
#define RUN_US (300 * (uint64_t)SIM_SECOND)
#define BURST_FILES_MAX 30
#define PROBE_FILES 3
#define FAULT_SECONDS 15
#define ABSENCE_SECONDS_MAX 60
#define DRAIN_US (120 * (uint64_t)SIM_SECOND)
#define QUIET_SECONDS 10
#define REACTION_SECONDS 75 /* A node waits for a minute before it follows other programs' files. */

void household_shape(struct prng *prng, struct swarm_options *out) {
    static const unsigned replicas[] = {1, 2, 3, 3, 3, 3};
    out->nodes = (uint32_t)prng_range(prng, 1, MACHINES_MAX);
    out->replicas = replicas[prng_below(prng, COUNT_OF(replicas))];
    out->capacity = DISK_RATIO_MAX * DISK_MIN;

    struct prng domains;
    prng_init(&domains, out->seed, PRNG_SCENARIO, DOMAINS_STREAM);
    if (prng_below(&domains, 4) == 0) {
        out->machines = (uint32_t)prng_range(&domains, 1, DOMAINS_MAX);
    } else if (prng_below(&domains, 3) == 0) {
        out->zones = (unsigned)prng_range(&domains, 2, DOMAINS_MAX);
    }
}

static bool one_in(struct disaster *d, uint64_t count) {
    return prng_below(&d->prng, count) == 0;
}

static void fill_with_other_files(struct disaster *d, uint32_t host) {
    struct sim_host *h = sim_host(d->stage.swarm.sim, host);
    const uint64_t left = prng_below(&d->prng, LEFT_MAX);
    console_log(d, "other programs leave %" PRIu64 " KiB on host %" PRIu32, left >> 10, host);
    sim_disk_fill(h, disk_budget_reserve(sim_disk_size_bytes(h)) + left);
}

static uint64_t draw_disk_bytes(struct disaster *d) {
    static const unsigned ratios[] = {1, 1, 1, 2, 4, 16, DISK_RATIO_MAX, DISK_RATIO_MAX};
    return DISK_MIN * ratios[prng_below(&d->prng, COUNT_OF(ratios))];
}

static void draw_machine(struct disaster *d, uint32_t host) {
    struct swarm_node *n = swarm_node(&d->stage.swarm, host);
    const bool is_server = host == 1 && !one_in(d, 4);
    const uint64_t size = is_server ? DISK_RATIO_MAX * DISK_MIN : draw_disk_bytes(d);
    sim_disk_resize(n->host, size);
    if (host > 1 && one_in(d, 3)) {
        n->role = one_in(d, 2) ? MEMBER_PART_TIME : MEMBER_WITNESS;
    }
    console_log(d, "host %" PRIu32 " has %" PRIu64 " MiB, and is %s", host, size / MIB, member_role_name(n->role));
    if (host > 1 && one_in(d, 2)) {
        fill_with_other_files(d, host);
    }
}

/* ---- steps ------------------------------------------------------------------------------------------------------- */

static bool store(struct disaster *d, uint64_t count, uint32_t newcomer) {
    for (; count > 0 && d->file_count < INVENTORY_MAX; count--) {
        if (!inventory_try_store(d)) {
            return false;
        }
        if (d->response.status != 0) {
            return household_check_refusal(d, newcomer);
        }
    }
    return true;
}

static bool store_burst(struct disaster *d) {
    return store(d, prng_range(&d->prng, 1, BURST_FILES_MAX), 0);
}

static bool has_recovered(const void *plan) {
    return plan_is_quiet(plan);
}

/* They strike while the data of the last step moves. */
static bool suffer_faults(struct disaster *d) {
    plan_start(&d->plan);
    const bool good = console_wait(d, FAULT_SECONDS);
    plan_pause(&d->plan);
    return good && stage_run_until(&d->stage, RUN_US, has_recovered, &d->plan) && console_wait(d, QUIET_SECONDS);
}

static bool join(struct disaster *d) {
    uint32_t host = 1;
    while (host <= d->stage.founders && swarm_node(&d->stage.swarm, host)->number != 0) {
        host++;
    }
    if (host > d->stage.founders) {
        return store_burst(d);
    }
    struct redundancy before = household_redundancy(d, true);
    before.voters = 0; /* take_step checks them. */
    if (!console_require(d, (struct user_request){.kind = USER_INVITE, .uses = 1})) {
        return false;
    }
    draw_machine(d, host);
    struct ticket *ticket = &swarm_node(&d->stage.swarm, host)->ticket;
    CHECK(ticket_decode(d->response.ticket, strlen(d->response.ticket), ticket) == 0);
    if (!stage_start_node(&d->stage, host) || (one_in(d, 3) && !suffer_faults(d))) {
        return false;
    }
    return console_wait(d, QUIET_SECONDS) && household_await(d, before) && store(d, PROBE_FILES, host);
}

static bool has_left(const void *node) {
    return ((const struct swarm_node *)node)->left;
}

static bool drain(struct disaster *d) {
    const uint32_t host = console_host(d);
    struct swarm_node *n = swarm_node(&d->stage.swarm, host);
    struct user_request request = {.kind = USER_MEMBER, .action = CLIENT_DRAIN, .member = n->number};
    if (!household_has_other_steady(d, host)) {
        return true;
    }
    console_log(d, "shoal drain %" PRIu32, n->number);
    if (!console_request(d, request)) {
        return false;
    }
    if (d->response.status == 0 && !stage_run_until(&d->stage, DRAIN_US, has_left, n)) {
        return false;
    }
    if (n->left) {
        return true;
    }
    request.action = CLIENT_DRAIN_STOP;
    return household_check_failed_drain(d, host) && console_request(d, request);
}

/* The absent host may be needed for a quorum or for its space, so a put may fail. */
static bool store_during_absence(struct disaster *d) {
    for (uint64_t count = prng_range(&d->prng, 1, BURST_FILES_MAX); count > 0; count--) {
        if (d->file_count == INVENTORY_MAX || console_host(d) == 0) {
            return true;
        }
        if (!inventory_try_store(d)) {
            return false;
        }
        if (d->response.status != 0) {
            return true;
        }
    }
    return true;
}

static bool leave_and_return(struct disaster *d) {
    const uint32_t host = console_host(d);
    struct sim_host *h = sim_host(d->stage.swarm.sim, host);
    const uint64_t least_seconds = one_in(d, 3) ? 0 : d->stage.swarm.out_after_ms / MS_PER_SECOND;
    console_log(d, "host %" PRIu32 " is switched off", host);
    sim_host_crash(h, SIM_CRASH_POWER);
    if (!console_wait(d, least_seconds + prng_range(&d->prng, 1, ABSENCE_SECONDS_MAX)) || !store_during_absence(d)) {
        return false;
    }
    if (one_in(d, 3)) {
        fill_with_other_files(d, host);
    }
    console_log(d, "host %" PRIu32 " is switched on", host);
    return (sim_host_up(h) || stage_start_node(&d->stage, host)) && console_wait(d, REACTION_SECONDS);
}

static bool change_other_files(struct disaster *d) {
    const uint32_t host = console_host(d);
    if (one_in(d, 2)) {
        fill_with_other_files(d, host);
    } else {
        console_log(d, "other programs free host %" PRIu32, host);
        sim_disk_fill(sim_host(d->stage.swarm.sim, host), SIM_DISK_EMPTY);
    }
    return console_wait(d, REACTION_SECONDS);
}

/* A dataset of a shared pool is as large as its files and the pool's free space. */
static void draw_size(struct disaster *d, uint32_t host) {
    struct sim_host *h = sim_host(d->stage.swarm.sim, host);
    sim_disk_fill(h, SIM_DISK_EMPTY);
    const uint64_t used = sim_disk_size_bytes(h) - sim_disk_free_bytes(h);
    const uint64_t drawn = draw_disk_bytes(d);
    const uint64_t size = MIN(MAX(drawn, used + DISK_MIN / 2), DISK_RATIO_MAX * DISK_MIN);
    console_log(d, "host %" PRIu32 " restarts with %" PRIu64 " MiB", host, size / MIB);
    sim_disk_resize(h, size);
}

/* One host restarts, or all of them at once. */
static bool resize_disks(struct disaster *d) {
    const uint32_t only = one_in(d, 3) ? 0 : console_host(d);
    for (uint32_t host = 1; host <= d->stage.founders; host++) {
        struct sim_host *h = sim_host(d->stage.swarm.sim, host);
        if (sim_host_up(h) && (only == 0 || host == only)) {
            draw_size(d, host);
            sim_host_crash(h, SIM_CRASH_POWER);
            sim_host_start(h);
        }
    }
    return console_wait(d, REACTION_SECONDS);
}

static bool take_step(struct disaster *d, struct chunk_spreads *spreads) {
    static bool (*const steps[])(struct disaster *) = {join,
                                                       join,
                                                       join,
                                                       join,
                                                       store_burst,
                                                       store_burst,
                                                       store_burst,
                                                       drain,
                                                       leave_and_return,
                                                       change_other_files,
                                                       resize_disks};
    bool (*const step)(struct disaster *) = steps[prng_below(&d->prng, COUNT_OF(steps))];
    const unsigned voters = household_redundancy(d, false).voters;
    spread_record(d, spreads);
    if (!step(d) || (one_in(d, 6) && !suffer_faults(d))) {
        return false;
    }
    if (!console_wait(d, QUIET_SECONDS) || !household_await(d, household_possible(d))) {
        return false;
    }
    if (step == drain) {
        return true;
    }
    return household_await(d, (struct redundancy){.voters = voters}) && (step == join || spread_check(d, spreads));
}

/* ---- the run ----------------------------------------------------------------------------------------------------- */

static void fault_logged(void *ctx, uint64_t now_us, const char *line) {
    (void)now_us;
    console_log(ctx, "%s", line);
}

static bool live(struct disaster *d) {
    const struct user_request code = {
        .kind = USER_STORAGE, .name = INVENTORY_CODED "/", .storage.storage_class = STORAGE_CODED};
    console_log(d, "%u replicas, %" PRIu32 " shared machines, %u zones", d->stage.swarm.replicas,
                d->stage.swarm.machines, d->stage.swarm.zones);
    draw_machine(d, 1);
    if (!stage_start_node(&d->stage, 1) || !store_burst(d)) {
        return false;
    }
    if (one_in(d, 3) && !console_require(d, code)) {
        return false;
    }
    struct chunk_spreads spreads = {0};
    for (int step = 0; step < STEPS_MIN || sim_now_us(d->stage.swarm.sim) < RUN_US; step++) {
        if (!take_step(d, &spreads)) {
            return false;
        }
    }
    return household_follow_advice(d) && inventory_check(d) && stage_wait_idle(&d->stage);
}

bool household_play(struct disaster *d) {
    d->stage.swarm.low_on_disk = true;
    plan_init(&d->plan, &d->stage.swarm);
    plan_keep_disks_and_members(&d->plan);
    d->plan.log_line = fault_logged;
    d->plan.log_ctx = d;
    return live(d);
}
