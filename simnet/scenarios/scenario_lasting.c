/* Faults that persist: the swarm replaces a node that has stopped working, and no other (I14, I25, I26). */
#include <stdio.h>

#include "crypto/count_of.h"
#include "simnet/runner/redundancy.h"
#include "simnet/scenarios/coded_fixture.h"
#include "simnet/scenarios/remedies.h"
#include "simnet/scenarios/scenarios.h"

#define LONG_MS (6 * REDUNDANCY_OUT_AFTER_MS)
#define FILE_SIZE 40000
#define PUTS 24 /* Their chunks reach every node. */
#define OLD_FILES 4
#define READ_EVERY_MS 500

static const char *const old_names[OLD_FILES] = {"photos/a", "photos/b", "photos/c", "photos/d"};

static struct sim_fixture *form(struct script *s, uint32_t nodes, uint32_t machines) {
    const struct fixture_options options = {.nodes = nodes,
                                            .machines = machines,
                                            .bits = nodes > 4 ? 4 : 2,
                                            .detours = true,
                                            .unique = true,
                                            .out_after_ms = REDUNDANCY_OUT_AFTER_MS};
    return sim_fixture_new(s, &options);
}

static struct lasting_fault fault_of(struct sim_fixture *d, enum lasting_kind kind, uint32_t host) {
    struct swarm *w = &d->stage.swarm;
    return (struct lasting_fault){
        .swarm = w, .kind = kind, .host = host, .peer = host % w->count + 1, .random = w->seed + 1};
}

static void endure_kinds(struct script *s, enum lasting_kind first, enum lasting_kind last) {
    for (enum lasting_kind kind = first; kind <= last && !s->failed; kind++) {
        struct sim_fixture *d = form(s, 4, 0);
        struct lasting_fault fault = fault_of(d, kind, fixture_leader(d, (uint32_t)(s->seed % 5)));
        script_log(s, "%s", lasting_name(kind));
        s->failed = s->failed || !redundancy_check(&d->stage, &fault, d->response);
        fixture_end(d);
    }
}

void scenario_lasting_disks(struct script *s) {
    endure_kinds(s, LASTING_HUNG_DISK, LASTING_SLOW_DISK);
}

void scenario_lasting_links(struct script *s) {
    endure_kinds(s, LASTING_MTU, LASTING_POWER_OFF);
}

/* Returns the host that relays for nodes 4 and 5. */
static uint32_t find_relay(struct sim_fixture *d) {
    struct swarm *w = &d->stage.swarm;
    struct peers_connection way = {0};
    if (!d->script->failed) {
        (void)peers_connection_to(node_peers(swarm_node(w, 4)->node), swarm_node(w, 5)->number, &way);
    }
    uint32_t host = 1;
    while (host < 3 && swarm_node(w, host)->number != way.relay) {
        host++;
    }
    script_require(d->script, swarm_node(w, host)->number == way.relay, "node 4 reaches node 5 through a relay");
    return host;
}

void scenario_lasting_relay(struct script *s) {
    const struct fixture_options options = {.nodes = 5,
                                            .bits = 4,
                                            .behind_nat = 1 << 4 | 1 << 5,
                                            .detours = true,
                                            .unique = true,
                                            .out_after_ms = REDUNDANCY_OUT_AFTER_MS};
    for (enum lasting_kind kind = LASTING_MTU; kind <= LASTING_RESETS && !s->failed; kind++) {
        struct sim_fixture *d = sim_fixture_new(s, &options);
        fixture_run_for(d, REDUNDANCY_OUT_AFTER_MS);
        struct lasting_fault fault = fault_of(d, kind, find_relay(d));
        fault.peer = 4;
        script_log(s, "%s", lasting_name(kind));
        s->failed = s->failed || !redundancy_check(&d->stage, &fault, d->response);
        fixture_end(d);
    }
}

/* Node 2 is full, and so does not count as working. Reads still depend on it. */
void scenario_lasting_needed(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, 3, 3);
    struct fixture_untracked *status = fixture_alloc(d, sizeof(*status));
    coded_fill_disk(d, 2, true);
    (void)coded_put(d);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_run_for(d, REDUNDANCY_OUT_AFTER_MS);
    fixture_untracked(d, 1, &(const struct user_request){.kind = USER_STATUS_DETAILS}, status);
    fixture_wait_untracked(d, status);
    script_expect(s, status->result.needed == (1 << 1 | 1 << 2), "the status does not need both running nodes");
    coded_fill_disk(d, 2, false);
    fixture_end(d);
}

/* Runs under the faults, with puts at the start. Returns the number of changes of the member table. */
static uint64_t count_changes(struct sim_fixture *d, struct lasting_fault *faults, size_t count) {
    if (d->script->failed) {
        return 0;
    }
    const struct node *node = swarm_node(&d->stage.swarm, 1)->node;
    for (unsigned i = 0; i < OLD_FILES; i++) {
        script_expect(d->script, fixture_put(d, 1, old_names[i], FILE_SIZE) == 0, "a put fails before the fault");
    }
    const uint64_t epoch = members_epoch(node_members(node));
    for (size_t i = 0; i < PUTS; i++) {
        char name[USER_NAME_SIZE];
        snprintf(name, sizeof(name), "photos/due %zu", i);
        (void)fixture_send(d, faults[i % count].peer, USER_PUT, name, FILE_SIZE, CLIENT_ANY);
    }
    for (uint64_t ms = 0; ms < LONG_MS; ms += LASTING_STEP_US / SIM_MS) {
        for (size_t i = 0; i < count; i++) {
            lasting_step(&faults[i]);
        }
        if (faults->kind == LASTING_FROZEN_CHUNKS && ms % READ_EVERY_MS == 0) { /* These reads still complete. */
            (void)fixture_send(d, faults->host, USER_GET, old_names[ms / READ_EVERY_MS % OLD_FILES], 0, CLIENT_ANY);
        }
        fixture_run_for(d, LASTING_STEP_US / SIM_MS);
    }
    return members_epoch(node_members(node)) - epoch;
}

static const enum lasting_kind stopping[] = {LASTING_HUNG_DISK, LASTING_FROZEN_CHUNKS, LASTING_MTU};

void scenario_stalled_stays_out(struct script *s) {
    for (size_t i = 0; i < COUNT_OF(stopping) && !s->failed; i++) {
        struct sim_fixture *d = form(s, 4, 0);
        struct lasting_fault fault = fault_of(d, stopping[i], 3);
        fixture_run_for(d, REDUNDANCY_OUT_AFTER_MS);
        const uint64_t changes = count_changes(d, &fault, 1);
        script_expect(s, changes == 1, "%s changed the member table %u times", lasting_name(fault.kind),
                      (unsigned)changes);
        lasting_end(&fault);
        fixture_end(d);
    }
}

/* The fourth node shares the machine of the first, so it is no replacement for the third. */
void scenario_stalled_irreplaceable(struct script *s) {
    for (size_t i = 0; i < 2 * COUNT_OF(stopping) && !s->failed; i++) {
        struct sim_fixture *d = form(s, 3 + i % 2, 3);
        struct lasting_fault fault = fault_of(d, stopping[i / 2], 3);
        fixture_run_for(d, REDUNDANCY_OUT_AFTER_MS);
        script_expect(s, count_changes(d, &fault, 1) == 0, "a node with %s went out", lasting_name(fault.kind));
        script_expect(s, fixture_fact(d, FACT_TOLERANCE, 0).value == 0, "the status can spare a node");
        const enum remedy_kind remedy = fault.kind == LASTING_MTU ? REMEDY_CHECK_LINK : REMEDY_CHECK_DISK;
        script_expect(s, fixture_remedy(d, "copies") == remedy, "the advice does not suit %s",
                      lasting_name(fault.kind));
        lasting_end(&fault);
        fixture_end(d);
    }
}

/* Nodes 1 and 4 share a machine, node 2 is the other server, and node 3 is the witness. */
static uint64_t changes_beside_witness(struct script *s, uint32_t hung) {
    const struct fixture_options options = {.nodes = 4,
                                            .machines = 3,
                                            .bits = 2,
                                            .witnesses = 1 << 3,
                                            .unique = true,
                                            .out_after_ms = REDUNDANCY_OUT_AFTER_MS};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    struct lasting_fault fault = fault_of(d, LASTING_HUNG_DISK, hung);
    fixture_run_for(d, REDUNDANCY_OUT_AFTER_MS);
    const uint64_t changes = count_changes(d, &fault, 1);
    lasting_end(&fault);
    fixture_end(d);
    return changes;
}

void scenario_stalled_beside_witness(struct script *s) {
    script_expect(s, changes_beside_witness(s, 4) == 1, "a hung disk is not replaced by the other of its machine");
    script_expect(s, changes_beside_witness(s, 2) == 0, "the only disk of the second server went out");
}

/* The three other nodes could hold all replicas. */
void scenario_stalled_majority(struct script *s) {
    for (size_t i = 1; i < COUNT_OF(stopping) && !s->failed; i++) {
        struct sim_fixture *d = form(s, 7, 0);
        struct lasting_fault faults[4];
        for (uint32_t k = 0; k < COUNT_OF(faults); k++) {
            faults[k] = fault_of(d, stopping[i], 4 + k);
        }
        fixture_run_for(d, REDUNDANCY_OUT_AFTER_MS);
        script_expect(s, count_changes(d, faults, COUNT_OF(faults)) == 0, "%s on most nodes moved data",
                      lasting_name(stopping[i]));
        for (size_t k = 0; k < COUNT_OF(faults); k++) {
            lasting_end(&faults[k]);
        }
        fixture_end(d);
    }
}
