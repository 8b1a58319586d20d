/* Scenarios about a change of the replica count in a swarm whose disks are too small to decode everything. */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/store/disk_budget.h"
#include "simnet/scenarios/coded_fixture.h"
#include "simnet/scenarios/remedies.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/holdings.h"

#define MIB ((uint64_t)1 << 20)
#define CAPACITY (16 * MIB)
#define FILES 60 /* They take 5 MiB on each of six disks, and full copies would take 18. */
#define ARC_BITS 4
#define SMALL_CODED 140000
#define PUT_EVERY_LOOKS 100
#define COUNT_EVERY_LOOKS 10
#define LOOK_MS 200
#define PAUSED_MS 30000
#define CHANGE_MS 400000
#define OUT_MS 8000
#define PINGS_MS 2000
#define ASLEEP_MS 5000
#define MACHINE_LOSSES 9
#define PEAK_PERCENT 180 /* of the space at the start; decoding everything takes 400 */

struct recoded_swarm {
    struct sim_fixture *sim_fixture;
    struct digest digests[FILES];
    const struct fixture_call *puts[FILES];
    uint32_t count;
    uint64_t first_bytes, peak_bytes; /* on all disks */
    uint64_t capacity;
    uint32_t looks;
};

static uint64_t used_bytes(struct recoded_swarm *r) {
    uint64_t bytes = 0;
    for (uint32_t host = 1; host <= r->sim_fixture->stage.swarm.count; host++) {
        const struct swarm_node *n = swarm_node(&r->sim_fixture->stage.swarm, host);
        bytes += n->node ? disk_used_bytes(n->ports.disk) : 0;
    }
    return bytes;
}

static void set_capacities(struct recoded_swarm *r, uint64_t bytes) {
    const struct member_settings settings = {.which = SETTING_ALLOWED, .allowed = bytes};
    r->capacity = bytes;
    for (uint32_t node = 1; node <= r->sim_fixture->stage.swarm.count; node++) {
        script_expect(r->sim_fixture->script, fixture_set(r->sim_fixture, 1, node, &settings) == 0,
                      "a capacity cannot be set");
    }
}

static void fill_swarm(struct script *s, struct fixture_options options, uint32_t files, struct recoded_swarm *out) {
    options.machines = options.nodes / 2;
    options.small_disks = options.nodes;
    options.out_after_ms = OUT_MS;
    options.scrub_ms = 10 * (uint64_t)CHANGE_MS;
    options.unique = true;
    *out = (struct recoded_swarm){.sim_fixture = sim_fixture_new(s, &options), .count = files};
    set_capacities(out, CAPACITY);
    coded_set_class(out->sim_fixture, STORAGE_CODED, 0);
    for (uint32_t i = 0; i < files; i++) {
        const struct coded_file file = coded_put(out->sim_fixture);
        out->digests[i] = file.digest;
        out->puts[i] = file.put;
    }
    fixture_run_for(out->sim_fixture, 5000);
    out->first_bytes = used_bytes(out);
    script_log(s, "the disks hold %" PRIu64 " MiB", out->first_bytes / MIB);
}

static void set_replicas(struct recoded_swarm *r, uint32_t replicas) {
    const int rc = fixture_replicas(r->sim_fixture, 1, replicas);
    script_expect(r->sim_fixture->script, rc == 0, "%" PRIu32 " replicas are refused: %s", replicas, err_name(rc));
}

/* Lets some time pass, in which no disk may fill up and no put may fail. */
static void look(struct recoded_swarm *r) {
    struct sim_fixture *d = r->sim_fixture;
    fixture_run_for(d, LOOK_MS);
    r->peak_bytes = MAX(r->peak_bytes, used_bytes(r));
    for (uint32_t host = 1; host <= d->stage.swarm.count; host++) {
        const struct swarm_node *n = swarm_node(&d->stage.swarm, host);
        script_expect(d->script, !n->node || disk_space(n->ports.disk).usable_bytes > 0,
                      "the disk of node %" PRIu32 " is full", host);
    }
    if (r->looks++ % PUT_EVERY_LOOKS == 0) {
        const int rc = fixture_put(d, 1, CODED_BUCKET "/meanwhile", SMALL_CODED);
        script_expect(d->script, rc == 0, "a put fails: %s", err_name(rc));
    }
}

/* Whether the running nodes hold exactly one shard, or for fewer than three one copy, for each replica. */
static bool has_form(struct swarm *w, const struct digest *digest, uint32_t replicas) {
    const enum holding_form wanted = replicas >= 3 ? HOLDING_SHARD : HOLDING_FULL;
    uint32_t holders = 0, holder = 0;
    for (uint32_t host = 1; host <= w->count; host++) {
        const enum holding_form form = swarm_node(w, host)->node ? holdings_form(w, host, digest) : HOLDING_NONE;
        if (form == wanted) {
            holders++;
            holder = host;
        } else if (form != HOLDING_NONE) {
            return false;
        }
    }
    return holders == replicas && (wanted == HOLDING_FULL || holdings_read(w, holder, digest).k == replicas / 2 + 1);
}

static void await_files(struct recoded_swarm *r, uint32_t replicas) {
    const uint32_t count = r->count;
    struct sim_fixture *d = r->sim_fixture;
    uint32_t done = 0;
    for (uint64_t ms = 0; ms < CHANGE_MS && done < count && !d->script->failed; ms += LOOK_MS) {
        look(r);
        while (done < count && has_form(&d->stage.swarm, &r->digests[done], replicas)) {
            done++;
        }
    }
    script_expect(d->script, done == count, "a file does not reach its form for %" PRIu32 " replicas", replicas);
    script_log(d->script, "%" PRIu32 " files are done; the disks hold %" PRIu64 " MiB, and held at most %" PRIu64, done,
               used_bytes(r) / MIB, r->peak_bytes / MIB);
}

static uint32_t count_done(struct recoded_swarm *r, uint32_t replicas) {
    uint32_t done = 0;
    for (uint32_t i = 0; i < r->count && !r->sim_fixture->script->failed; i++) {
        done += has_form(&r->sim_fixture->stage.swarm, &r->digests[i], replicas);
    }
    return done;
}

/* Runs until `count` files have their final form, and others do not. */
static void await_some(struct recoded_swarm *r, uint32_t count, uint32_t replicas) {
    struct script *s = r->sim_fixture->script;
    uint32_t done = 0;
    for (uint64_t ms = 0; ms < CHANGE_MS && done < count && !s->failed; ms += LOOK_MS) {
        look(r);
        if (r->looks % COUNT_EVERY_LOOKS == 0) {
            done = count_done(r, replicas);
        }
    }
    script_require(s, done >= count && done < r->count, "a part of the files is recoded");
}

static void expect_peak(struct recoded_swarm *r, uint64_t base_bytes) {
    script_expect(r->sim_fixture->script, r->peak_bytes <= base_bytes * PEAK_PERCENT / 100,
                  "the disks have held %" PRIu64 " MiB for %" PRIu64, r->peak_bytes / MIB, base_bytes / MIB);
}

static void restart(struct recoded_swarm *r, uint32_t host) {
    fixture_crash(r->sim_fixture, host, SIM_CRASH_POWER);
    fixture_run_for(r->sim_fixture, 3000);
    fixture_start(r->sim_fixture, host);
}

static void check_change(struct script *s, uint32_t from, uint32_t to) {
    struct recoded_swarm r;
    fill_swarm(s, (struct fixture_options){.nodes = 6, .bits = ARC_BITS, .replicas = from}, FILES, &r);
    set_replicas(&r, to);
    await_some(&r, 1, to);
    script_expect(s, fixture_remedy(r.sim_fixture, "decoding") == REMEDY_AWAIT_DECODING, "the status hides the change");
    for (uint32_t host = 2; host <= 6; host += 2) {
        await_some(&r, host * FILES / 10, to);
        restart(&r, host);
    }
    await_files(&r, to);
    expect_peak(&r, r.first_bytes);
    fixture_end(r.sim_fixture);
}

void scenario_recode_wider(struct script *s) {
    check_change(s, 3, 6);
}

void scenario_recode_narrower(struct script *s) {
    check_change(s, 6, 3);
}

/* Six full copies of everything would take three times the space of the final two. */
void scenario_recode_to_copies(struct script *s) {
    struct recoded_swarm r;
    fill_swarm(s, (struct fixture_options){.nodes = 6, .bits = ARC_BITS, .replicas = 6}, FILES * 2 / 3, &r);
    set_replicas(&r, 2);
    await_files(&r, 2);
    expect_peak(&r, used_bytes(&r));
    fixture_end(r.sim_fixture);
}

/* The arcs of the dead node that still wait must get their third replica back, and not all six. */
void scenario_recode_dead_node(struct script *s) {
    struct recoded_swarm r;
    fill_swarm(s, (struct fixture_options){.nodes = 8, .bits = ARC_BITS, .replicas = 3}, FILES, &r);
    set_replicas(&r, 6);
    await_some(&r, FILES / 4, 6);
    fixture_crash(r.sim_fixture, 8, SIM_CRASH_POWER);
    await_files(&r, 6);
    expect_peak(&r, r.first_bytes);
    fixture_end(r.sim_fixture);
}

/* Hosts m and m + 3 share a machine. */
static void read_without_machine(struct recoded_swarm *r, uint32_t machine) {
    struct sim_fixture *d = r->sim_fixture;
    fixture_crash(d, machine, SIM_CRASH_POWER);
    fixture_crash(d, machine + 3, SIM_CRASH_POWER);
    for (uint32_t i = 0; i < r->count && !d->script->failed; i++) {
        const int rc = fixture_get(d, machine % 3 + 1, r->puts[i]->request.name);
        script_expect(d->script, rc == 0, "a get fails without machine %" PRIu32 ": %s", machine, err_name(rc));
    }
    for (uint32_t host = machine; host <= 6; host += 3) {
        fixture_start(d, host);
        script_expect(d->script, fixture_ready(d, host, PAUSED_MS), "node %" PRIu32 " does not start", host);
    }
}

static void change_beside_losses(struct recoded_swarm *r, uint32_t replicas) {
    set_replicas(r, replicas);
    for (uint32_t loss = 0; loss < MACHINE_LOSSES; loss++) {
        fixture_run_for(r->sim_fixture, LOOK_MS * (uint64_t)(1 + 3 * loss));
        read_without_machine(r, loss % 3 + 1);
    }
    await_files(r, replicas);
}

void scenario_recode_host_lost(struct script *s) {
    struct recoded_swarm r;
    fill_swarm(s, (struct fixture_options){.nodes = 6, .bits = ARC_BITS, .replicas = 3}, FILES / 3, &r);
    change_beside_losses(&r, 6);
    change_beside_losses(&r, 3);
    fixture_end(r.sim_fixture);
}

/* The clogged link lets the sleeper learn of the new count before it learns of some successors. */
void scenario_recode_leader_asleep(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = ARC_BITS, .replicas = 5});
    for (uint32_t sleeper = 1; sleeper <= 5 && !s->failed; sleeper++) {
        const uint32_t other = sleeper % 5 + 1;
        const uint64_t wake_us = sim_now_us(d->stage.swarm.sim) + ASLEEP_MS * SIM_MS;
        sim_host_sleep(fixture_host(d, sleeper), wake_us);
        sim_link_clog(d->stage.swarm.sim, other, sleeper, wake_us + SIM_SECOND);
        fixture_run_for(d, PINGS_MS);
        script_expect(s, fixture_replicas(d, other, 4) == 0, "the count cannot be lowered");
        fixture_run_for(d, ASLEEP_MS);
        fixture_wait_healthy(d);
        script_expect(s, fixture_replicas(d, other, 5) == 0, "the count cannot be raised");
        fixture_wait_healthy(d);
    }
    fixture_end(d);
}

void scenario_recode_undone(struct script *s) {
    struct recoded_swarm r;
    fill_swarm(s, (struct fixture_options){.nodes = 6, .bits = ARC_BITS, .replicas = 3}, FILES, &r);
    set_replicas(&r, 6);
    await_some(&r, FILES / 4, 6);
    set_replicas(&r, 3);
    await_files(&r, 3);
    expect_peak(&r, r.first_bytes);
    fixture_end(r.sim_fixture);
}

/* Other programs take all but `usable_bytes` of each disk, or of that of `only_host`, just after the forecast.
 * They later return it. Only pings tell a leader of another host's space, so host 6 is down until they have done so. */
static void check_pause(struct recoded_swarm *r, uint32_t replicas, uint32_t only_host, uint64_t usable_bytes,
                        const char *reason) {
    struct sim_fixture *d = r->sim_fixture;
    d->stage.swarm.low_on_disk = true;
    if (only_host != 0) {
        fixture_crash(d, 6, SIM_CRASH_PROCESS);
        fixture_run_for(d, PINGS_MS);
    }
    set_replicas(r, replicas);
    for (uint32_t host = 1; host <= 6; host++) {
        if (only_host == 0 || host == only_host) {
            sim_disk_fill(fixture_host(d, host), disk_budget_reserve(r->capacity) + usable_bytes);
        }
    }
    if (only_host != 0) {
        fixture_run_for(d, PINGS_MS);
        fixture_start(d, 6);
    }
    for (uint64_t ms = 0; ms < PAUSED_MS; ms += LOOK_MS) {
        look(r);
    }
    script_expect(d->script, fixture_remedy(d, reason) == REMEDY_ADD_CAPACITY, "the status hides the pause");
    script_expect(d->script, fixture_remedy(d, "moving") != REMEDY_AWAIT_MOVES, "the status advises waiting");
    for (uint32_t host = 1; host <= 6; host++) {
        sim_disk_fill(fixture_host(d, host), SIM_DISK_EMPTY);
    }
}

/* With two arcs, one needs more than the free space. */
void scenario_recode_paused(struct script *s) {
    struct recoded_swarm r;
    fill_swarm(s, (struct fixture_options){.nodes = 6, .bits = 1, .replicas = 6}, FILES, &r);
    check_pause(&r, 3, 0, 7 * MIB / 4, "decoding");
    await_files(&r, 3);
    fixture_end(r.sim_fixture);
}

/* The capacities would even allow full copies. */
void scenario_recode_paused_follower(struct script *s) {
    struct recoded_swarm r;
    uint32_t host = 1;
    fill_swarm(s, (struct fixture_options){.nodes = 6, .bits = 1, .replicas = 6}, FILES, &r);
    set_capacities(&r, 2 * CAPACITY);
    fixture_run_for(r.sim_fixture, 3000);
    while (host == fixture_leader(r.sim_fixture, 1) || host == fixture_leader(r.sim_fixture, 2)) {
        host++;
    }
    check_pause(&r, 3, host, 7 * MIB / 4, "decoding");
    await_files(&r, 3);
    fixture_end(r.sim_fixture);
}

/* Node 3 is the smallest, so it leaves the only arc. Its disk is not full, but full copies would not fit. */
void scenario_recode_leaver(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, 3, 3);
    const struct member_settings small = {.which = SETTING_ALLOWED, .allowed = 2 * CAPACITY};
    script_require(s, fixture_set(d, 1, 3, &small) == 0, "the capacity is set");
    coded_set_class(d, STORAGE_CODED, 0);
    struct coded_file file = {0};
    for (uint32_t i = 0; i < FILES / 2; i++) {
        file = coded_put(d);
    }
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(fixture_host(d, 3), disk_budget_reserve(small.allowed) + 3 * MIB);
    fixture_run_for(d, PINGS_MS);
    script_require(s, fixture_replicas(d, 1, 2) == 0, "two replicas are accepted");
    fixture_run_for(d, PAUSED_MS);
    script_expect(s, !fixture_info(d, 3, CODED_GROUP).here, "decoding waits for a node that will keep no arc");
    coded_await(&file, (struct coded_count){.copies = 2}, "with two replicas");
    sim_disk_fill(fixture_host(d, 3), SIM_DISK_EMPTY);
    fixture_end(d);
}

/* Replicated files double with the count. */
void scenario_recode_replicated(struct script *s) {
    struct recoded_swarm r;
    fill_swarm(s, (struct fixture_options){.nodes = 6, .bits = ARC_BITS, .replicas = 3}, 0, &r);
    for (uint32_t i = 0; i < FILES; i++) {
        char name[USER_NAME_SIZE];
        (void)snprintf(name, sizeof(name), "whole %" PRIu32, i);
        script_expect(s, fixture_put(r.sim_fixture, 1, name, 250000) == 0, "a put fails");
    }
    fixture_run_for(r.sim_fixture, 3000);
    const int rc = fixture_replicas(r.sim_fixture, 1, 6);
    script_expect(s, rc == ERR_NO_SPACE, "a change that cannot fit gets %s", err_name(rc));
    set_capacities(&r, 2 * CAPACITY);
    fixture_run_for(r.sim_fixture, 3000);
    check_pause(&r, 6, 0, 3 * MIB, "copies");
    fixture_end(r.sim_fixture);
}
