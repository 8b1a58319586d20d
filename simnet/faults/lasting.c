#include "simnet/faults/lasting.h"

#include "simnet/world/partial_faults.h"

#define HANG_US (2 * SIM_SECOND) /* Each step renews a hang, so that it can end. */
#define PACKET_MAX 1400
#define RESTART_STEPS 8
#define FLAP_STEPS 48

static const struct {
    const char *name;
    enum lasting_effect effect;
} kinds[] = {
#define LASTING_ROW(id, name, effect) {name, LASTING_##effect},
    LASTING_KINDS(LASTING_ROW)
#undef LASTING_ROW
};

const char *lasting_name(enum lasting_kind kind) {
    return kinds[kind].name;
}

enum lasting_effect lasting_effect(enum lasting_kind kind) {
    return kinds[kind].effect;
}

/* Returns the same value at each step. */
static uint32_t severity(const struct lasting_fault *f, uint32_t low, uint32_t high) {
    return low + (uint32_t)(prng_mix(f->random) % (high - low + 1));
}

static void fail_commits(const struct lasting_fault *f, struct swarm_node *n, enum disk_env env) {
    if (!sim_host_up(n->host) && f->steps % RESTART_STEPS == 0) {
        sim_host_start(n->host);
    }
    n->excused = true;
    sim_disk_fail_commit(n->host, env);
}

static void step_host(const struct lasting_fault *f) {
    struct swarm_node *n = swarm_node(f->swarm, f->host);
    const uint64_t until_us = sim_now_us(f->swarm->sim) + HANG_US;
    const enum disk_env env = (enum disk_env)(f->random % DISK_ENVS);
    switch (f->kind) {
    case LASTING_HUNG_DISK:
        sim_disk_hang(n->host, until_us);
        break;
    case LASTING_HUNG_STORE:
        sim_disk_hang_one(n->host, env, until_us);
        break;
    case LASTING_FROZEN_CHUNKS:
        sim_disk_hang_writes(n->host, DISK_CHUNKS, until_us);
        break;
    case LASTING_HUNG_READS:
        sim_disk_hang_reads(n->host, DISK_CHUNKS, until_us);
        break;
    case LASTING_CRAWLING_DISK:
        sim_disk_slow_syncs(n->host, severity(f, 11 * SIM_SECOND, 20 * SIM_SECOND));
        break;
    case LASTING_FAILING_COMMITS:
        fail_commits(f, n, env);
        break;
    case LASTING_MISREADS:
        f->swarm->misreads = true;
        sim_disk_misread(n->host, severity(f, 10000, 200000));
        break;
    case LASTING_SLOW_DISK:
        sim_disk_slow(n->host, env, severity(f, 100, 1000));
        sim_disk_delay_syncs(n->host, severity(f, 0, 2 * SIM_SECOND));
        break;
    case LASTING_POWER_OFF:
        if (sim_host_up(n->host)) {
            sim_host_crash(n->host, SIM_CRASH_POWER);
        }
        break;
    default:
        break;
    }
}

static void step_link(const struct lasting_fault *f, uint32_t from, uint32_t to) {
    struct sim *s = f->swarm->sim;
    const bool is_drawn_direction = (from == f->host) == (f->random % 2 == 0);
    struct sim_link link = f->usual;
    switch (f->kind) {
    case LASTING_MTU:
        sim_link_limit_packets(s, from, to, PACKET_MAX);
        return;
    case LASTING_MTU_ONE_WAY:
        sim_link_limit_packets(s, from, to, is_drawn_direction ? PACKET_MAX : 0);
        return;
    case LASTING_MTU_PAIR:
        sim_link_limit_packets(s, from, to, from == f->peer || to == f->peer ? PACKET_MAX : 0);
        return;
    case LASTING_ONE_WAY:
        sim_link_block(s, from, to, is_drawn_direction);
        return;
    case LASTING_FLAPPING:
        sim_link_block(s, from, to, f->steps % FLAP_STEPS >= severity(f, 2, FLAP_STEPS / 2));
        return;
    case LASTING_BIT_FLIPS:
        link.garble_millionths = severity(f, 10000, 300000);
        break;
    case LASTING_RESETS:
        link.reset_millionths = severity(f, 10000, 300000);
        break;
    case LASTING_NARROW:
        link.bytes_per_ms = severity(f, 100, 1000);
        link.loss_millionths = 10000;
        break;
    default:
        return;
    }
    sim_link_set(s, from, to, &link);
}

static void end_link(const struct lasting_fault *f, uint32_t from, uint32_t to) {
    sim_link_set(f->swarm->sim, from, to, &f->usual);
    sim_link_limit_packets(f->swarm->sim, from, to, 0);
    sim_link_block(f->swarm->sim, from, to, false);
}

static void visit_links(const struct lasting_fault *f,
                        void (*visit)(const struct lasting_fault *f, uint32_t from, uint32_t to)) {
    for (uint32_t other = 1; other <= f->swarm->count; other++) {
        if (other != f->host) {
            visit(f, f->host, other);
            visit(f, other, f->host);
        }
    }
}

void lasting_step(struct lasting_fault *f) {
    if (f->steps == 0) {
        sim_note(f->swarm->sim, "node %u has %s from now on", (unsigned)f->host, lasting_name(f->kind));
        sim_link_get(f->swarm->sim, f->host, f->peer, &f->usual);
    }
    if (f->steps == 0 || f->kind == LASTING_FLAPPING) {
        visit_links(f, step_link);
    }
    step_host(f);
    f->steps++;
}

void lasting_end(struct lasting_fault *f) {
    struct sim_host *host = sim_host(f->swarm->sim, f->host);
    sim_note(f->swarm->sim, "the lasting fault ends");
    visit_links(f, end_link);
    sim_disk_repair(host);
    swarm_end_now(f->swarm, f->host);
    if (!sim_host_up(host)) {
        sim_host_start(host);
    }
}
