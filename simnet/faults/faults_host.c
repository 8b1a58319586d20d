/*
 * Faults of whole hosts: crashes, pauses, CPU starvation, wrong clocks, membership changes, lost and rolled-back disks,
 * and clones.
 */
#include <inttypes.h>

#include "simnet/faults/faults_internal.h"
#include "simnet/swarm/checker.h"
#include "simnet/swarm/copies.h"
#include "simnet/swarm/nat.h"
#include "simnet/swarm/roles.h"
#include "simnet/world/sim.h"

#define FAULT_LONG_US (45 * SIM_SECOND) /* For leaders to move, or for a large put or a range to occur. */
#define FAULT_PAUSE_US_MAX (10 * SIM_SECOND)
#define FAULT_ROLLING_DOWN_US (3 * SIM_SECOND)
#define FAULT_ROLLING_PAUSE_US (4 * SIM_SECOND)
#define FAULT_STUMBLE_US (100 * SIM_MS) /* Mean uptime in a crash loop. */
#define FAULT_SLOWNESS_MAX 60
#define FAULT_GAP_US_MIN (300 * SIM_MS) /* Time without the CPU. */
#define FAULT_GAP_US_MAX (1500 * SIM_MS)
#define FAULT_SLICE_US_MAX (300 * SIM_MS) /* Time with the CPU. */
#define FAULT_WALL_MS_MAX 20000
#define FAULT_WALL_FAR_MS_MAX 180000
#define FAULT_YEAR_MS (366ll * 24 * 3600 * 1000)
#define FAULT_WALL_YEARS_MS_MAX (3 * FAULT_YEAR_MS)
#define FAULT_1970_OFF_MS (60000 - (int64_t)SIM_WALL_START_MS) /* The minute keeps slow clocks above 0. */
#define FAULT_CLOCK_BOOT_US (60 * SIM_SECOND)
#define FAULT_CLOCK_BOOT_DOWN_US (3 * SIM_SECOND)
#define FAULT_CLOCK_CORRECTION_US (2 * SIM_SECOND) /* Mean interval between the corrections of two hosts. */
#define FAULT_LOSE_US (60 * SIM_SECOND)            /* How long a fault waits until it is safe to inject. */
#define FAULT_COPY_US_MIN (3 * SIM_SECOND) /* The peers may not have stored any progress since a younger copy. */
#define FAULT_COPY_US_MAX (40 * SIM_SECOND)
#define FAULT_TURNOVER_US (45 * SIM_SECOND)
#define FAULT_RECORDS_BITS 8 /* Up to 2^7 records are lost, and up to 2^7 follow them. */
#define FAULT_LOSE_AGAIN_US (250 * SIM_MS)

uint64_t fault_keeps_us(const struct plan_fault *f) {
    if (f->kind == PLAN_ROLLING) {
        return f->plan->swarm->count * (uint64_t)(FAULT_ROLLING_DOWN_US + FAULT_ROLLING_PAUSE_US) + 1;
    }
    if (f->kind == PLAN_OLD_COPY || f->kind == PLAN_RECORDS) {
        return FAULT_COPY_US_MAX + FAULT_LOSE_US;
    }
    if (f->kind == PLAN_CLOCK_BOOT) {
        return FAULT_CLOCK_BOOT_US;
    }
    if (f->kind == PLAN_OFF_SITE || f->kind == PLAN_FORWARDER || f->kind == PLAN_RANGE_HOLDER ||
        f->kind == PLAN_PAUSED_DISKS) {
        return FAULT_LONG_US;
    }
    if (f->kind == PLAN_TURNOVER) {
        return FAULT_TURNOVER_US;
    }
    return f->kind == PLAN_LOST_DISK || f->kind == PLAN_CLONE ? FAULT_LOSE_US : 0;
}

/* ---- processes and power ----------------------------------------------------------------------------------------- */

void begin_kill(struct plan_fault *f) {
    plan_crash(f, f->host, SIM_CRASH_PROCESS, plan_lasting(f));
}

void begin_power(struct plan_fault *f) {
    plan_crash(f, f->host, SIM_CRASH_POWER, plan_lasting(f));
}

static void crash_all(struct plan_fault *f, enum sim_crash how) {
    for (uint32_t number = 1; number <= f->plan->swarm->count; number++) {
        plan_crash(f, number, how, plan_lasting(f));
    }
}

void begin_blackout(struct plan_fault *f) {
    crash_all(f, SIM_CRASH_POWER);
}

void begin_kill_all(struct plan_fault *f) {
    crash_all(f, SIM_CRASH_PROCESS);
}

static bool is_stopping(const struct plan_fault *f, uint32_t number) {
    return f->host == number && f->stopping_boots == sim_host_boots(plan_host(f->plan, number));
}

/* A node that has not exited by the end of the fault is killed, as by an impatient supervisor. */
void fault_end_stop(struct plan_fault *f) {
    if (f->stopping_boots != 0 && is_stopping(f, f->host)) {
        plan_crash(f, f->host, SIM_CRASH_PROCESS, prng_range(&f->prng, 50 * SIM_MS, FAULT_ROLLING_DOWN_US));
        plan_publish(f);
    }
    f->stopping_boots = 0;
}

static void node_handed_over(void *fault) {
    fault_step_after(fault, fault_end_stop, 0);
}

void begin_stop(struct plan_fault *f) {
    struct node *n = swarm_node(f->plan->swarm, f->host)->node;
    bool takes_signal = n != NULL;
    for (int i = 0; i < PLAN_ACTIVE_MAX; i++) {
        takes_signal &= !is_stopping(&f->plan->faults[i], f->host);
    }
    plan_describe(f, "node %" PRIu32 "%s", f->host, takes_signal ? "" : " is down or stopping");
    if (takes_signal) {
        f->stopping_boots = sim_host_boots(plan_host(f->plan, f->host));
        node_hand_over(n, node_handed_over, f);
    }
}

/* Restarts the next host in a rolling restart, soon after the previous one is back. */
static void rolling_step(struct plan_fault *f) {
    if (f->turn == f->plan->swarm->count) {
        return;
    }
    uint32_t number = 1 + (f->host + f->turn++) % f->plan->swarm->count;
    uint64_t down_us = prng_range(&f->prng, 50 * SIM_MS, FAULT_ROLLING_DOWN_US);
    uint64_t pause_us = prng_range(&f->prng, 0, FAULT_ROLLING_PAUSE_US);
    plan_crash(f, number, SIM_CRASH_PROCESS, down_us);
    plan_publish(f);
    fault_step_after(f, rolling_step, down_us + pause_us);
}

void begin_rolling(struct plan_fault *f) {
    plan_describe(f, "every node is restarted");
    fault_step_after(f, rolling_step, 0);
}

static void stumble_step(struct plan_fault *f) {
    uint64_t down_us = prng_range(&f->prng, 10 * SIM_MS, 500 * SIM_MS);
    uint64_t up_us = 1 + prng_exponential(&f->prng, FAULT_STUMBLE_US);
    plan_crash(f, f->host, prng_chance(&f->prng, 500000) ? SIM_CRASH_POWER : SIM_CRASH_PROCESS, down_us);
    plan_publish(f);
    fault_step_after(f, stumble_step, down_us + up_us);
}

void begin_stumble(struct plan_fault *f) {
    plan_describe(f, "node %" PRIu32 " dies again and again", f->host);
    fault_step_after(f, stumble_step, 0);
}

static void hold_up(struct plan_fault *f, void (*how)(struct sim_host *h, uint64_t until_us)) {
    bool all = prng_chance(&f->prng, 150000);
    f->until_us = sim_now_us(fault_sim(f)) + prng_range(&f->prng, 50 * SIM_MS, FAULT_PAUSE_US_MAX);
    for (uint32_t number = 1; number <= f->plan->swarm->count; number++) {
        if ((all || number == f->host) && sim_host_up(plan_host(f->plan, number))) {
            how(plan_host(f->plan, number), f->until_us);
        }
    }
    if (all) {
        plan_describe(f, "all nodes");
    } else {
        plan_describe(f, "node %" PRIu32, f->host);
    }
}

void begin_pause(struct plan_fault *f) {
    hold_up(f, sim_host_pause);
}

void begin_sleep(struct plan_fault *f) {
    hold_up(f, sim_host_sleep);
}

/* ---- CPU starvation ---------------------------------------------------------------------------------------------- */

/* Sets each host's CPU slowdown to the highest among the active faults on it. */
void fault_set_speed(struct plan *p) {
    for (uint32_t number = 1; number <= p->swarm->count; number++) {
        uint32_t factor = 1;
        for (int i = 0; i < PLAN_ACTIVE_MAX; i++) {
            const struct plan_fault *f = &p->faults[i];
            bool on_it = f->active && (f->everywhere || f->host == number);
            factor = on_it && f->slowness > factor ? f->slowness : factor;
        }
        sim_host_slow(plan_host(p, number), factor);
    }
}

/* Pauses each affected host for a random gap, and schedules the next gap after a short time slice. */
static void slice_step(struct plan_fault *f) {
    uint64_t now_us = sim_now_us(fault_sim(f)), longest_us = 0;
    for (uint32_t number = 1; number <= f->plan->swarm->count; number++) {
        uint64_t gap_us = prng_range(&f->prng, FAULT_GAP_US_MIN, FAULT_GAP_US_MAX);
        if ((f->everywhere || f->host == number) && sim_host_up(plan_host(f->plan, number))) {
            sim_host_pause(plan_host(f->plan, number), now_us + gap_us);
            longest_us = gap_us > longest_us ? gap_us : longest_us;
        }
    }
    fault_step_after(f, slice_step, longest_us + prng_range(&f->prng, SIM_MS, FAULT_SLICE_US_MAX));
}

void begin_starve(struct plan_fault *f) {
    bool slices = prng_chance(&f->prng, 500000);
    f->everywhere = prng_chance(&f->prng, 500000);
    f->slowness = (uint32_t)prng_range(&f->prng, 2, FAULT_SLOWNESS_MAX);
    fault_set_speed(f->plan);
    if (f->everywhere) {
        plan_describe(f, "all nodes");
    } else {
        plan_describe(f, "node %" PRIu32, f->host);
    }
    plan_describe(f, ", %" PRIu32 " times slower%s", f->slowness, slices ? ", in slices" : "");
    if (slices) {
        fault_step_after(f, slice_step, 0);
    }
}

/* ---- clocks ------------------------------------------------------------------------------------------------------ */

/* Draws a clock offset: usually seconds, sometimes minutes, and if allowed, anything up to years. */
static int64_t draw_off_ms(struct plan_fault *f, bool may_be_years) {
    bool far = prng_chance(&f->prng, 250000), years = prng_chance(&f->prng, 300000);
    int64_t most_ms = far ? FAULT_WALL_FAR_MS_MAX : FAULT_WALL_MS_MAX;
    if (years && may_be_years) {
        most_ms = FAULT_WALL_YEARS_MS_MAX >> prng_below(&f->prng, 20);
    }
    return (int64_t)prng_below(&f->prng, 2 * (uint64_t)most_ms) - most_ms;
}

/*
 * Only one host at a time may be off by more than minutes, so that a majority's clocks stay right. With one or two
 * nodes the right clock cannot be identified, but the swarm must keep working.
 */
static bool may_be_years(const struct plan_fault *f) {
    const struct plan *p = f->plan;
    for (uint32_t number = 1; number <= p->swarm->count; number++) {
        int64_t off_ms = p->hosts[number - 1].stepped_ms;
        if (number != f->host && (off_ms > FAULT_WALL_FAR_MS_MAX || off_ms < -FAULT_WALL_FAR_MS_MAX)) {
            return false;
        }
    }
    return true;
}

static void set_clock(struct plan *p, uint32_t number, int64_t off_ms) {
    struct plan_host *host = &p->hosts[number - 1];
    sim_host_step_wall(plan_host(p, number), off_ms - host->stepped_ms);
    host->stepped_ms = off_ms;
}

void begin_wall(struct plan_fault *f) {
    int64_t to_ms = draw_off_ms(f, may_be_years(f));
    set_clock(f->plan, f->host, to_ms);
    plan_describe(f, "clock of node %" PRIu32 " is set to be off by %+.3f s", f->host, (double)to_ms / 1e3);
    f->until_us = 0;
}

/* A clock that a later fault has set stays as it is. */
static void correct_clock(struct plan_fault *f, uint32_t number) {
    if (f->plan->hosts[number - 1].stepped_ms == f->clock_off_ms) {
        set_clock(f->plan, number, 0);
    }
}

static void correction_step(struct plan_fault *f) {
    const uint32_t number = 1 + (f->host + f->turn++) % f->plan->swarm->count;
    correct_clock(f, number);
    plan_describe(f, "ends for node %" PRIu32, number);
    plan_publish(f);
    if (f->turn < f->plan->swarm->count) {
        fault_step_after(f, correction_step, prng_exponential(&f->prng, FAULT_CLOCK_CORRECTION_US));
    }
}

/* After a power cut, all hosts boot in 1970 or years ahead. A time server later corrects one after the other. */
void begin_clock_boot(struct plan_fault *f) {
    struct plan *p = f->plan;
    if (prng_chance(&f->prng, PRNG_MILLION / 3)) {
        f->clock_off_ms = FAULT_1970_OFF_MS;
        plan_describe(f, "in 1970");
    } else {
        const int64_t years = (int64_t)prng_range(&f->prng, 2, 10);
        f->clock_off_ms = years * FAULT_YEAR_MS;
        sim_allow_wall_clocks_ahead(fault_sim(f), (uint64_t)f->clock_off_ms);
        plan_describe(f, "%" PRId64 " years ahead", years);
    }
    for (uint32_t number = 1; number <= p->swarm->count; number++) {
        plan_crash(f, number, SIM_CRASH_POWER, prng_range(&f->prng, 50 * SIM_MS, FAULT_CLOCK_BOOT_DOWN_US));
        set_clock(p, number, f->clock_off_ms);
    }
    fault_step_after(f, correction_step, prng_range(&f->prng, FAULT_CLOCK_BOOT_DOWN_US, FAULT_CLOCK_BOOT_US / 2));
}

void fault_end_clock_boot(struct plan_fault *f) {
    for (uint32_t number = 1; number <= f->plan->swarm->count; number++) {
        correct_clock(f, number);
    }
}

void begin_rate(struct plan_fault *f) {
    int32_t ppm = (int32_t)prng_range(&f->prng, 0, 2 * SIM_DRIFT_PPM_MAX) - SIM_DRIFT_PPM_MAX;
    sim_host_set_rate(plan_host(f->plan, f->host), ppm);
    plan_describe(f, "clocks of node %" PRIu32 " run %+" PRId32 " ppm faster", f->host, ppm);
    f->until_us = 0;
}

/* ---- members ----------------------------------------------------------------------------------------------------- */

uint32_t fault_join_vacant(struct plan *p) {
    for (uint32_t number = 1; number <= p->swarm->count; number++) {
        struct swarm_node *n = swarm_node(p->swarm, number);
        if (swarm_present(p->swarm, number) || sim_host_up(n->host) || operator_joining(&p->sim_operator, number) ||
            n->clone_of != 0 || n->exited_as_clone) { /* An original that exited will get its clone's directory. */
            continue;
        }
        if (n->left) {
            operator_replace(&p->sim_operator, number);
        } else {
            operator_join(&p->sim_operator, number);
        }
        return number;
    }
    return 0;
}

void begin_join(struct plan_fault *f) {
    uint32_t number = fault_join_vacant(f->plan);
    f->until_us = 0;
    if (number != 0) {
        plan_describe(f, "node %" PRIu32, number);
    } else {
        plan_describe(f, "no node is left");
    }
}

static uint32_t count_staying(struct plan *p) {
    uint32_t count = 0;
    for (uint32_t number = 1; number <= p->swarm->count; number++) {
        count += swarm_present(p->swarm, number) && !swarm_node(p->swarm, number)->leaving;
    }
    return count;
}

/* Drains a member, or cancels its drain. At least as many members as replicas remain. */
void begin_drain(struct plan_fault *f) {
    struct plan *p = f->plan;
    struct swarm_node *n = swarm_node(p->swarm, f->host);
    bool member = swarm_present(p->swarm, f->host) && n->number != 0;
    bool spared = count_staying(p) > p->swarm->replicas && !swarm_has_clones(p->swarm) &&
                  !nat_needs(p->swarm, f->host) && !sim_roles_need(p->swarm, f->host);
    bool stays = prng_chance(&f->prng, 300000);
    f->until_us = 0;
    if (member && n->leaving && stays) {
        n->leaving = false;
        operator_request(&p->sim_operator, f->host, CLIENT_DRAIN_STOP);
        plan_describe(f, "node %" PRIu32 " is to stay", f->host);
    } else if (member && !n->leaving && spared) {
        n->leaving = true;
        operator_request(&p->sim_operator, f->host, CLIENT_DRAIN);
        plan_describe(f, "node %" PRIu32, f->host);
    } else {
        plan_describe(f, "node %" PRIu32 " cannot be spared", f->host);
    }
}

void begin_role(struct plan_fault *f) {
    struct swarm *w = f->plan->swarm;
    const enum member_role role = (enum member_role)prng_below(&f->prng, MEMBER_ROLES);
    const uint32_t host = sim_roles_need(w, f->host) ? w->count : f->host;
    f->until_us = 0;
    if (sim_roles_need(w, host) || !operator_role(&f->plan->sim_operator, host, role)) {
        plan_describe(f, "node %" PRIu32 " keeps its role", host);
        return;
    }
    plan_describe(f, "node %" PRIu32 " becomes %s", host, member_role_name(role));
}

static void lower_replicas(struct plan_fault *f) {
    operator_replicas(&f->plan->sim_operator, f->host, f->plan->swarm->replicas);
    plan_describe(f, "back to %u", f->plan->swarm->replicas);
    plan_publish(f);
}

/* Raises the count, and mostly lowers it again as the fault ends. It never falls below the count at the founding, on
 * which the other faults rely. */
void begin_replicas(struct plan_fault *f) {
    struct plan *p = f->plan;
    uint32_t least = p->swarm->replicas, staying = count_staying(p);
    uint32_t most = staying < PLACEMENT_REPLICAS_MAX ? staying : PLACEMENT_REPLICAS_MAX;
    uint32_t replicas = most > least ? (uint32_t)prng_range(&f->prng, least + 1, most) : least;
    if (replicas > least && prng_chance(&f->prng, 750000)) {
        fault_step_after(f, lower_replicas, f->until_us - sim_now_us(fault_sim(f)) - 1);
    }
    f->until_us = 0;
    operator_replicas(&p->sim_operator, f->host, replicas);
    plan_describe(f, "%" PRIu32, replicas);
}

/*
 * Returns whether all running nodes have the same member table. A node that misses several replacements can end up
 * knowing too few members to learn the table, and may need an operator. faults_turnover.c tests that separately.
 */
static bool all_know_members(const struct swarm *w) {
    uint64_t epoch = 0;
    for (uint32_t i = 0; i < w->count; i++) {
        const struct swarm_node *n = &w->nodes[i];
        uint64_t known = n->ready && !n->left ? members_epoch(node_members(n->node)) : epoch;
        if (epoch != 0 && known != epoch) {
            return false;
        }
        epoch = known;
    }
    return true;
}

/* This may read all data of the swarm, so callers test their other conditions first. */
static bool may_lose(struct plan *p, uint32_t number) {
    const struct swarm_node *n = swarm_node(p->swarm, number);
    return swarm_present(p->swarm, number) && n->number != 0 && !n->leaving && !n->unfit &&
           operator_done(&p->sim_operator) && all_know_members(p->swarm) && copies_host_expendable(p->swarm, number);
}

/* Waits until the other nodes have all of the host's data, then destroys its disk. */
static void lose_disk(struct plan_fault *f) {
    struct plan *p = f->plan;
    if (nat_needs(p->swarm, f->host) || !may_lose(p, f->host)) {
        fault_step_after(f, lose_disk, FAULT_LOSE_AGAIN_US);
        return;
    }
    sim_host_crash(plan_host(p, f->host), SIM_CRASH_POWER);
    sim_cancel(fault_sim(f), &p->hosts[f->host - 1].restart);
    plan_describe(f, "node %" PRIu32 ", which was member %" PRIu32 ", loses its disk", f->host,
                  swarm_node(p->swarm, f->host)->number);
    f->until_us = 0;
    plan_publish(f);
    operator_replace(&p->sim_operator, f->host);
}

/*
 * Returns whether every other member has stored a mark of this host that is newer than the copy. Otherwise the rollback
 * would be undetectable.
 */
static bool remembered(const struct plan_fault *f) {
    struct swarm *w = f->plan->swarm;
    uint64_t durability_checker = copies_record_number(sim_copy_store(f->copy, DISK_LOG));
    for (uint32_t number = 1; number <= w->count; number++) {
        bool other = number != f->host && swarm_present(w, number) && swarm_node(w, number)->number != 0;
        if (other && copies_incarnation_mark(w, number, swarm_node(w, f->host)->number).record <= durability_checker) {
            return false;
        }
    }
    return true;
}

/*
 * Returns whether at least two other members that the copy knows are still running. With fewer, the node cannot confirm
 * the changes that it has missed, and may need an operator (node/swarm/join/rejoin.c).
 */
static bool known(const struct plan_fault *f) {
    const struct swarm *w = f->plan->swarm;
    uint32_t count = 0;
    for (uint32_t i = 0; i < w->count && i < PLAN_KNOWN_MAX; i++) {
        bool same = w->nodes[i].number != 0 && w->nodes[i].number == f->copied_numbers[i];
        count += i + 1 != f->host && same && w->nodes[i].ready && !w->nodes[i].leaving;
    }
    return count >= 2;
}

/*
 * The copy must be of the host's current identity. A copy of a single store also requires that the host has not
 * restarted since, or the node would refuse the mixed directory.
 */
static bool fits(const struct plan_fault *f) {
    return f->copied_identities == swarm_node(f->plan->swarm, f->host)->wipe_count &&
           (f->copied_envs == SIM_ENVS_ALL || f->copied_boots == sim_host_boots(plan_host(f->plan, f->host)));
}

static void put_copy_back(struct plan_fault *f) {
    struct plan *p = f->plan;
    if (!fits(f)) {
        return;
    }
    if (!sim_host_up(plan_host(p, f->host)) || !known(f) || !remembered(f) || !may_lose(p, f->host)) {
        fault_step_after(f, put_copy_back, FAULT_LOSE_AGAIN_US);
        return;
    }
    plan_crash(f, f->host, SIM_CRASH_POWER, plan_lasting(f));
    swarm_roll_back(p->swarm, f->host, f->copy, f->copied_envs);
    plan_describe(f, ", has its earlier disk contents again%s",
                  f->copied_envs == SIM_ENVS_ALL ? "" : ", in its journal");
    plan_publish(f);
}

/*
 * Returns whether the host is the only voter of a group. An old copy of it serves alone if it reaches no member for a
 * few seconds, which any later fault can cause (node/peers/README.md). The scenarios sole-voter-* test such copies.
 */
static bool votes_alone(const struct swarm *w, uint32_t host) {
    for (uint32_t group = 0; group <= 1u << w->bits; group++) {
        const struct raft_config *c = checker_config(w->raft_checker, group);
        uint32_t others = 0;
        for (uint32_t i = 0; c && i < c->count; i++) {
            others += (c->replicas[i].flags & RAFT_VOTER) && copies_host(w, c->replicas[i].node) != host;
        }
        if (others == 0) {
            return true;
        }
    }
    return false;
}

/*
 * Copies the host's stores, and later rolls back to the copy. This simulates a restored backup, a reverted machine
 * snapshot, or a disk that loses synced writes.
 */
void begin_old_copy(struct plan_fault *f) {
    const struct swarm_node *n = swarm_node(f->plan->swarm, f->host);
    uint64_t age_us = prng_range(&f->prng, FAULT_COPY_US_MIN, FAULT_COPY_US_MAX);
    bool all = prng_chance(&f->prng, 600000);
    f->until_us = 0;
    if (n->number == 0 || n->left || n->unfit || !swarm_present(f->plan->swarm, f->host)) {
        plan_describe(f, "node %" PRIu32 " holds nothing, or not all", f->host);
        return;
    }
    if (votes_alone(f->plan->swarm, f->host)) {
        plan_describe(f, "node %" PRIu32 " is a sole voter", f->host);
        return;
    }
    f->copy = sim_disk_copy(plan_host(f->plan, f->host));
    /* A start in progress is still pairing the stores. */
    f->copied_envs = all || !n->ready ? SIM_ENVS_ALL : 1u << DISK_LOG;
    f->copied_identities = n->wipe_count;
    f->copied_boots = sim_host_boots(plan_host(f->plan, f->host));
    for (uint32_t i = 0; i < f->plan->swarm->count && i < PLAN_KNOWN_MAX; i++) {
        f->copied_numbers[i] = f->plan->swarm->nodes[i].number;
    }
    plan_describe(f, "the disks of node %" PRIu32 " are copied", f->host);
    fault_step_after(f, put_copy_back, age_us);
}

/* Corrupts journal records at the end or in the middle, as soon as the other nodes have all of the host's data. */
static void lose_records(struct plan_fault *f) {
    struct plan *p = f->plan;
    if (!sim_host_up(plan_host(p, f->host)) || !may_lose(p, f->host)) {
        fault_step_after(f, lose_records, FAULT_LOSE_AGAIN_US);
        return;
    }
    uint32_t count = 1 + (uint32_t)prng_below(&f->prng, UINT64_C(1) << prng_below(&f->prng, FAULT_RECORDS_BITS));
    uint32_t behind = (uint32_t)prng_below(&f->prng, UINT64_C(1) << prng_below(&f->prng, FAULT_RECORDS_BITS));
    plan_crash(f, f->host, prng_chance(&f->prng, 500000) ? SIM_CRASH_POWER : SIM_CRASH_PROCESS, plan_lasting(f));
    if (swarm_lose_records(p->swarm, f->host, behind, count)) {
        plan_describe(f, ", loses %" PRIu32 " records of its journal, %" PRIu32 " behind the last", count, behind);
    }
    plan_publish(f);
}

void begin_records(struct plan_fault *f) {
    const struct swarm_node *n = swarm_node(f->plan->swarm, f->host);
    if (!n->ready || !swarm_present(f->plan->swarm, f->host)) {
        plan_describe(f, "node %" PRIu32 " has none to lose", f->host);
        f->until_us = 0;
        return;
    }
    sim_journal_mark(n->host);
    plan_describe(f, "of the journal of node %" PRIu32 ", when it can be spared", f->host);
    fault_step_after(f, lose_records, prng_range(&f->prng, 0, FAULT_COPY_US_MAX));
}

/* Returns a host that is down and belongs to no member, or 0. */
static uint32_t vacant_host(struct plan *p) {
    for (uint32_t number = 1; number <= p->swarm->count; number++) {
        bool absent = !swarm_present(p->swarm, number) && !operator_joining(&p->sim_operator, number) &&
                      swarm_node(p->swarm, number)->clone_of == 0 && !swarm_node(p->swarm, number)->exited_as_clone;
        if (absent && !sim_host_up(plan_host(p, number))) {
            return number;
        }
    }
    return 0;
}

/*
 * Starts a clone. The original keeps running, and may be isolated for a while. The only relay gets no clone, which
 * could replace it at an address that the nodes behind NAT cannot learn or reach.
 */
static void start_clone(struct plan_fault *f) {
    struct plan *p = f->plan;
    uint32_t host = vacant_host(p);
    const struct swarm_node *n = swarm_node(p->swarm, f->host);
    if (host == 0 || !n->ready || nat_needs(p->swarm, f->host) || fault_forging(p, f) || !may_lose(p, f->host)) {
        fault_step_after(f, start_clone, FAULT_LOSE_AGAIN_US);
        return;
    }
    if (swarm_node(p->swarm, host)->left) {
        swarm_wipe_host(p->swarm, host);
    }
    struct sim_copy *copy = sim_disk_copy(n->host);
    operator_clone(&p->sim_operator, host, f->host, copy);
    sim_copy_free(copy);
    plan_describe(f, "host %" PRIu32 " runs a copy of ", host);
    if (prng_chance(&f->prng, 500000)) {
        begin_isolate(f);
        plan_describe(f, ", which is cut off");
    } else {
        plan_describe(f, "node %" PRIu32, f->host);
        f->until_us = 0;
    }
    plan_publish(f);
}

void begin_clone(struct plan_fault *f) {
    plan_describe(f, "of node %" PRIu32 ", when it can be spared", f->host);
    fault_step_after(f, start_clone, 0);
}

void begin_lost_disk(struct plan_fault *f) {
    plan_describe(f, "node %" PRIu32 ", when it can be spared", f->host);
    fault_step_after(f, lose_disk, 0);
}
