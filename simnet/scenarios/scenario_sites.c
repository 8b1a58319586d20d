/* Six nodes at three sites that are 30 ms apart. Hosts 1 and 2 share a site, and so on. */
#include <inttypes.h>

#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"

#define NODES 6
#define APART_US 30000
#define FILE_SIZE (12 * (uint64_t)CHUNK_PLAIN_MAX)
#define READS 3

static uint32_t site_of(uint32_t host) {
    return (host - 1) / 2;
}

static struct sim_fixture *sites_new(struct script *s, uint32_t replicas, bool has_zones) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = NODES, .bits = 3, .replicas = replicas, .unique = true});
    struct swarm *w = &d->stage.swarm;
    for (uint32_t host = 1; host <= NODES && !s->failed; host++) {
        const struct member_settings zone = {.which = SETTING_ZONE, .zone = {(char)('a' + site_of(host))}};
        script_require(s, !has_zones || fixture_set(d, 1, swarm_node(w, host)->number, &zone) == 0,
                       "a node gets its zone");
        for (uint32_t to = 1; to <= NODES; to++) {
            struct sim_link link;
            sim_link_get(w->sim, host, to, &link);
            link.delay_us += site_of(host) != site_of(to) ? APART_US : 0;
            sim_link_set(w->sim, host, to, &link);
        }
    }
    fixture_run_for(d, 60000);
    fixture_wait_healthy(d);
    return d;
}

static const struct metrics *metrics_of(struct sim_fixture *d, uint32_t host) {
    return node_metrics(swarm_node(&d->stage.swarm, host)->node);
}

static uint64_t sent_by_other_sites(struct sim_fixture *d, uint32_t reader) {
    uint64_t sent = 0;
    for (uint32_t host = 1; host <= NODES && !d->script->failed; host++) {
        sent += site_of(host) != site_of(reader) ? metrics_of(d, host)->peer_sent_bytes[LANE_BULK] : 0;
    }
    return sent;
}

static void expect_near_reads(struct sim_fixture *d, uint32_t reader, uint64_t far_percent) {
    const uint64_t before = sent_by_other_sites(d, reader);
    for (int i = 0; i < READS; i++) {
        script_expect(d->script, fixture_get(d, reader, "large") == 0, "a file cannot be read");
    }
    fixture_run_for(d, 1000);
    const uint64_t far = sent_by_other_sites(d, reader) - before;
    script_expect(d->script, far <= READS * FILE_SIZE * far_percent / 100,
                  "node %" PRIu32 " gets %" PRIu64 " bytes from other sites", reader, far);
}

void scenario_sites_zones(struct script *s) {
    struct sim_fixture *d = sites_new(s, 3, true);
    script_expect(s, fixture_put(d, 1, "large", FILE_SIZE) == 0, "a file cannot be stored");
    fixture_run_for(d, 5000);
    for (uint32_t host = 3; host <= NODES && !s->failed; host += 2) {
        const uint64_t received = metrics_of(d, host)->peer_received_bytes[LANE_BULK] +
                                  metrics_of(d, host + 1)->peer_received_bytes[LANE_BULK];
        script_expect(s, received <= FILE_SIZE * 11 / 10, "a site receives %" PRIu64 " bytes for the put", received);
    }
    for (uint32_t reader = 3; reader <= 4; reader++) {
        expect_near_reads(d, reader, 5);
    }
    fixture_crash(d, 4, SIM_CRASH_POWER);
    script_expect(s, fixture_get(d, 3, "large") == 0, "a file cannot be read from other zones");
    fixture_end(d);
}

/* With five replicas, each arc that a node lacks is on its neighbour. */
void scenario_sites_latency(struct script *s) {
    struct sim_fixture *d = sites_new(s, 5, false);
    script_expect(s, fixture_put(d, 1, "large", FILE_SIZE) == 0, "a file cannot be stored");
    fixture_run_for(d, 5000);
    for (uint32_t reader = 1; reader <= 2; reader++) {
        expect_near_reads(d, reader, 100); /* The first requests measure the nodes. */
        expect_near_reads(d, reader, 10);  /* Later ones measure each far node again, or replace a late request. */
    }
    fixture_end(d);
}
