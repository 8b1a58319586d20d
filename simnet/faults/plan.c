#include "simnet/faults/plan.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "node/base/container.h"
#include "simnet/faults/faults.h"
#include "simnet/world/sim.h"

#define PLAN_WATCH_US (500 * SIM_MS)
#define PLAN_HASTENED_US SIM_SECOND
#define PLAN_INTENSE 120000     /* Chance, in millionths, that a seed has faults in rapid succession. */
#define PLAN_LATE_MAX 2         /* Most hosts that join after the faults have begun. */
#define PLAN_CLOCK_BOOTS 250000 /* Chance that a seed has boots with a wrong clock. */
#define PLAN_LINE_SIZE (PLAN_TEXT_SIZE + 80)

/* Random streams of the purpose PRNG_SCENARIO + 1. Stream 0 draws the seed's profile. */
#define PLAN_STREAM_FAULT ((uint64_t)1 << 32)   /* Plus the fault's number. */
#define PLAN_STREAM_RESTART ((uint64_t)2 << 32) /* Plus the last fault's number, mixed with the host. */

static void draw_stream(struct plan *p, uint64_t index, struct prng *out) {
    prng_init(out, sim_seed(p->swarm->sim), PRNG_SCENARIO + 1, index);
}

struct sim_host *plan_host(struct plan *p, uint32_t number) {
    return sim_host(p->swarm->sim, number);
}

size_t plan_link(const struct plan *p, uint32_t from, uint32_t to) {
    return (size_t)(from - 1) * p->swarm->count + (to - 1);
}

static uint64_t draw_lasting(struct plan *p, struct prng *prng) {
    return 200 * SIM_MS + prng_exponential(prng, p->lasting_us);
}

uint64_t plan_lasting(struct plan_fault *f) {
    return draw_lasting(f->plan, &f->prng);
}

uint32_t plan_leader(struct plan *p, uint64_t random, uint32_t otherwise) {
    uint32_t host = p->aim ? p->aim(p->aim_ctx, random) : 0;
    return host != 0 ? host : otherwise;
}

/* ---- the printed schedule ---------------------------------------------------------------------------------------- */

void plan_describe(struct plan_fault *f, const char *format, ...) {
    size_t size = strlen(f->text);
    va_list args;
    va_start(args, format);
    vsnprintf(f->text + size, sizeof(f->text) - size, format, args);
    va_end(args);
}

static void log_line(struct plan *p, const char *line) {
    sim_note(p->swarm->sim, "%s", line);
    if (p->log_line) {
        p->log_line(p->log_ctx, sim_now_us(p->swarm->sim), line);
    }
}

void plan_publish(struct plan_fault *f) {
    char line[PLAN_LINE_SIZE];
    char until[40] = "";
    if (f->until_us > 0) {
        snprintf(until, sizeof(until), ", until %.6f", (double)f->until_us / SIM_SECOND);
    }
    snprintf(line, sizeof(line), "#%" PRIu32 " %s: %s%s", f->number, fault_name(f->kind), f->text, until);
    f->text[0] = '\0';
    log_line(f->plan, line);
}

/* ---- crashes and restarts ---------------------------------------------------------------------------------------- */

/* A host that has not been admitted yet is started by operator.c instead. */
static bool is_member(struct plan *p, uint32_t number) {
    return swarm_present(p->swarm, number) && swarm_node(p->swarm, number)->number != 0;
}

static void restart_fire(struct event *e) {
    struct plan_host *h = CONTAINER(e, struct plan_host, restart);
    if (!sim_host_up(plan_host(h->plan, h->number)) && is_member(h->plan, h->number)) {
        sim_host_start(plan_host(h->plan, h->number));
    }
}

void plan_crash(struct plan_fault *f, uint32_t number, enum sim_crash how, uint64_t for_us) {
    struct plan *p = f->plan;
    uint64_t back_us = sim_now_us(p->swarm->sim) + for_us;
    f->until_us = 0;
    if (sim_host_up(plan_host(p, number))) {
        sim_host_crash(plan_host(p, number), how);
        sim_at(p->swarm->sim, &p->hosts[number - 1].restart, back_us);
        plan_describe(f, "%snode %" PRIu32 " until %.6f", f->text[0] == '\0' ? "" : ", ", number,
                      (double)back_us / SIM_SECOND);
    } else {
        plan_describe(f, "%snode %" PRIu32 " is down", f->text[0] == '\0' ? "" : ", ", number);
    }
}

/* Schedules the restart of nodes that have exited by themselves. */
static void watch_fire(struct event *e) {
    struct plan *p = CONTAINER(e, struct plan, watch);
    struct sim *s = p->swarm->sim;
    for (uint32_t number = 1; number <= p->swarm->count; number++) {
        struct plan_host *h = &p->hosts[number - 1];
        struct prng prng;
        if (is_member(p, number) && !sim_host_up(plan_host(p, number)) && h->restart.slot == 0) {
            draw_stream(p, (PLAN_STREAM_RESTART + p->drawn) ^ (uint64_t)number << 40, &prng);
            sim_at(s, &h->restart, sim_now_us(s) + draw_lasting(p, &prng));
        }
    }
    sim_at(s, &p->watch, sim_now_us(s) + PLAN_WATCH_US);
}

/* ---- the sequence of faults -------------------------------------------------------------------------------------- */

static void end(struct plan_fault *f) {
    f->active = false;
    if (!f->skipped) {
        fault_end(f);
    }
}

static void undo_fire(struct event *e) {
    end(CONTAINER(e, struct plan_fault, undo));
}

static uint32_t draw_host(struct plan_fault *f) {
    struct plan *p = f->plan;
    uint32_t any = 1 + (uint32_t)prng_below(&f->prng, p->swarm->count);
    bool aimed = prng_chance(&f->prng, 500000) || p->hunting;
    uint64_t aim = prng_u64(&f->prng);
    return aimed ? plan_leader(p, aim, any) : any;
}

static enum plan_kind draw_kind(struct plan_fault *f) {
    if (f->number == f->plan->clock_boot_number) {
        return PLAN_CLOCK_BOOT;
    }
    const uint32_t *weights = f->plan->weights;
    uint64_t sum = 0;
    for (int i = 0; i < PLAN_KINDS; i++) {
        sum += weights[i];
    }
    uint64_t at = prng_below(&f->prng, sum);
    int kind = 0;
    while (at >= weights[kind]) {
        at -= weights[kind++];
    }
    CHECK(kind < PLAN_KINDS);
    return (enum plan_kind)kind;
}

/* Schedules the next fault. The time comes from that fault's own stream, so skipping others does not change it. */
static void draw_next(struct plan *p) {
    struct sim *s = p->swarm->sim;
    CHECK(p->drawn < UINT32_MAX - 1);
    draw_stream(p, PLAN_STREAM_FAULT + p->drawn + 1, &p->coming);
    sim_at(s, &p->next, sim_now_us(s) + 1 + prng_exponential(&p->coming, p->pace_us));
}

/* A skipped fault also occupies its slot, so that the same later faults find a free one. */
static void begin(struct plan_fault *f, uint32_t number, const struct prng *prng) {
    struct plan *p = f->plan;
    f->number = number;
    f->prng = *prng;
    f->active = true;
    f->skipped = p->select && !selected(p->select, number);
    f->kind = draw_kind(f);
    f->host = draw_host(f);
    f->until_us = sim_now_us(p->swarm->sim) + plan_lasting(f);
    f->text[0] = '\0';
    uint64_t keeps_us = fault_keeps_us(f);
    f->until_us = keeps_us != 0 ? sim_now_us(p->swarm->sim) + keeps_us : f->until_us;
    sim_at(p->swarm->sim, &f->undo, f->until_us);
    if (!f->skipped) {
        p->counts[f->kind]++;
        fault_begin(f);
        plan_publish(f);
    }
}

/* After half of the faults that start a repair or a move, the next fault comes early enough to meet it. */
static void hasten_next(struct plan *p, enum plan_kind kind) {
    struct sim *s = p->swarm->sim;
    const bool starts_repair = kind == PLAN_LOST_DISK || kind == PLAN_DRAIN || kind == PLAN_JOIN ||
                               kind == PLAN_REPLICAS || kind == PLAN_OLD_COPY || kind == PLAN_RECORDS ||
                               kind == PLAN_PARTS || kind == PLAN_ROLE;
    if (starts_repair && prng_chance(&p->coming, 500000)) {
        sim_cancel(s, &p->next);
        sim_at(s, &p->next, sim_now_us(s) + 1 + prng_exponential(&p->coming, PLAN_HASTENED_US));
    }
}

static void next_fire(struct event *e) {
    struct plan *p = CONTAINER(e, struct plan, next);
    const struct prng prng = p->coming;
    uint32_t number = ++p->drawn;
    draw_next(p);
    for (int i = 0; i < PLAN_ACTIVE_MAX; i++) {
        if (!p->faults[i].active) {
            begin(&p->faults[i], number, &prng);
            hasten_next(p, p->faults[i].kind);
            return;
        }
    }
}

void plan_acknowledged(void *plan, uint64_t size) {
    struct plan *p = plan;
    for (int i = 0; i < PLAN_ACTIVE_MAX; i++) {
        if (p->faults[i].active && !p->faults[i].skipped) {
            fault_acknowledged(&p->faults[i], size);
        }
    }
}

/* ---- setup and healing ------------------------------------------------------------------------------------------- */

static void draw_founders(struct plan *p, struct prng *prng) {
    uint32_t count = p->swarm->count;
    uint32_t late = (uint32_t)prng_range(prng, 0, PLAN_LATE_MAX);
    p->founders = prng_chance(prng, 500000) && late < count ? count - late : count;
    if (p->founders < count) {
        p->weights[PLAN_JOIN] = fault_weight(PLAN_JOIN);
    }
}

/* Such a boot weakens the check of dates for the rest of a run. Few seeds therefore have any, but those have one early.
 */
static void draw_clock_boots(struct plan *p, struct prng *prng) {
    if (prng_chance(prng, PLAN_CLOCK_BOOTS)) {
        p->weights[PLAN_CLOCK_BOOT] = fault_weight(PLAN_CLOCK_BOOT);
        p->clock_boot_number = (uint32_t)prng_range(prng, 2, 4);
    }
}

static void draw_profile(struct plan *p) {
    struct prng prng;
    draw_stream(p, 0, &prng);
    for (int i = 0; i < PLAN_KINDS; i++) {
        if (i != PLAN_CLOCK_BOOT && i < PLAN_ROLE && prng_chance(&prng, 700000)) {
            p->weights[i] = fault_weight((enum plan_kind)i);
        }
    }
    p->weights[PLAN_KILL]++; /* Keeps the sum of the weights above 0. */
    bool intense = prng_chance(&prng, PLAN_INTENSE);
    p->pace_us =
        intense ? prng_range(&prng, 300 * SIM_MS, 2 * SIM_SECOND) : prng_range(&prng, 2 * SIM_SECOND, 20 * SIM_SECOND);
    p->lasting_us = prng_range(&prng, 1 * SIM_SECOND, 12 * SIM_SECOND);
    draw_founders(p, &prng);
    draw_clock_boots(p, &prng);
    if (p->swarm->roles) {
        p->weights[PLAN_ROLE] = fault_weight(PLAN_ROLE);
    }
    for (int i = PLAN_ROLE + 1; i < PLAN_KINDS; i++) {
        if (prng_chance(&prng, 500000)) {
            p->weights[i] = fault_weight((enum plan_kind)i);
        }
    }
}

void plan_init(struct plan *p, struct swarm *w) {
    *p = (struct plan){.swarm = w};
    size_t links = (size_t)w->count * w->count;
    operator_init(&p->sim_operator, w);
    sim_event_init(&p->next, next_fire, 0);
    sim_event_init(&p->watch, watch_fire, 0);
    p->hosts = calloc(w->count, sizeof(*p->hosts));
    p->links = calloc(links, sizeof(*p->links));
    CHECK(p->hosts && p->links);
    for (uint32_t from = 1; from <= w->count; from++) {
        p->hosts[from - 1].plan = p;
        p->hosts[from - 1].number = from;
        sim_event_init(&p->hosts[from - 1].restart, restart_fire, 0);
        for (uint32_t to = 1; to <= w->count; to++) {
            sim_link_get(w->sim, from, to, &p->links[plan_link(p, from, to)]);
        }
    }
    for (int i = 0; i < PLAN_ACTIVE_MAX; i++) {
        p->faults[i].plan = p;
        p->faults[i].blocked = calloc(links, sizeof(bool));
        CHECK(p->faults[i].blocked);
        sim_event_init(&p->faults[i].undo, undo_fire, 0);
    }
    draw_profile(p);
}

void plan_release(struct plan *p) {
    for (int i = 0; i < PLAN_ACTIVE_MAX; i++) {
        free(p->faults[i].blocked);
        sim_copy_free(p->faults[i].copy);
    }
    operator_release(&p->sim_operator);
    free(p->hosts);
    free(p->links);
    *p = (struct plan){0};
}

void plan_hunt(struct plan *p) {
    for (int i = 0; i < PLAN_KINDS; i++) {
        p->weights[i] = 0;
    }
    p->hunting = true;
    p->weights[PLAN_ISOLATE] = 4;
    p->weights[PLAN_HALVES] = 2;
    p->weights[PLAN_MUTE] = 1;
    p->weights[PLAN_PAUSE] = 1;
    p->weights[PLAN_AMBUSH] = 4;
    p->weights[PLAN_SLOW_DISK] = 2;
    p->pace_us = 5 * SIM_SECOND;
    p->lasting_us = 3 * SIM_SECOND;
}

void plan_start(struct plan *p) {
    struct sim *s = p->swarm->sim;
    draw_next(p);
    sim_at(s, &p->watch, sim_now_us(s) + PLAN_WATCH_US);
}

void plan_prefer(struct plan *p, enum plan_kind kind) {
    p->weights[kind] = fault_weight(kind);
}

void plan_keep_disks_and_members(struct plan *p) {
    for (int i = PLAN_COMMIT; i < PLAN_KINDS; i++) {
        p->weights[i] = 0;
    }
    p->clock_boot_number = 0;
}

void plan_pause(struct plan *p) {
    sim_cancel(p->swarm->sim, &p->next);
    sim_cancel(p->swarm->sim, &p->watch);
}

bool plan_is_quiet(const struct plan *p) {
    if (sim_now_us(p->swarm->sim) < p->clogged_until_us) {
        return false;
    }
    for (int i = 0; i < PLAN_ACTIVE_MAX; i++) {
        if (p->faults[i].active) {
            return false;
        }
    }
    for (uint32_t number = 1; number <= p->swarm->count; number++) {
        if (swarm_present(p->swarm, number) && !swarm_node(p->swarm, number)->ready) {
            return false;
        }
    }
    return true;
}

void plan_heal(struct plan *p) {
    struct sim *s = p->swarm->sim;
    sim_cancel(s, &p->next);
    sim_cancel(s, &p->watch);
    for (int i = 0; i < PLAN_ACTIVE_MAX; i++) {
        sim_cancel(s, &p->faults[i].undo);
        if (p->faults[i].active) {
            end(&p->faults[i]);
        }
    }
    sim_heal(s);
    for (uint32_t number = 1; number <= p->swarm->count; number++) {
        sim_cancel(s, &p->hosts[number - 1].restart);
        swarm_end_now(p->swarm, number);
        sim_disk_repair(plan_host(p, number));
        if (!sim_host_up(plan_host(p, number)) && is_member(p, number)) {
            sim_host_start(plan_host(p, number));
        } else if (!swarm_node(p->swarm, number)->belongs) {
            operator_join(&p->sim_operator, number);
        }
    }
    log_line(p, "everything is healed");
}
