/* The bandwidth limits of a node. */
#include <inttypes.h>

#include "node/base/chunk_header.h"
#include "simnet/scenarios/raw_client.h"
#include "simnet/scenarios/scenarios.h"

#define FILE_SIZE (16 * (uint64_t)CHUNK_PLAIN_MAX)
#define RATE ((uint64_t)400000)
#define MEASURED_MS 30000

static void set_limits(struct sim_fixture *d, uint32_t node, uint64_t upload, uint64_t background) {
    struct raw_client *c = raw_connect(d, node, 1);
    const struct client_message m = {.kind = CLIENT_BANDWIDTH, .u.bandwidth = {upload, background}};
    script_expect(d->script, raw_status(raw_open(c, &m)) == 0, "a node refuses its limits");
    raw_close(c);
}

/* Bytes count as sent as soon as they are queued, so this counts those that arrive at node 3, or from node 1. */
static uint64_t limited_bytes(struct sim_fixture *d, uint32_t node) {
    uint64_t bytes = 0;
    for (uint32_t host = node == 1 ? 2 : 3; host <= 3 && !d->script->failed; host++) {
        const struct metrics *m = node_metrics(swarm_node(&d->stage.swarm, host)->node);
        bytes += m->peer_received_bytes[LANE_BULK] - (node == 1 ? m->peer_sent_bytes[LANE_BULK] : 0);
    }
    return bytes;
}

static void expect_rate(struct sim_fixture *d, uint32_t node, const char *limit) {
    fixture_run_for(d, 5000);
    const uint64_t before = limited_bytes(d, node);
    fixture_run_for(d, MEASURED_MS);
    const uint64_t rate = (limited_bytes(d, node) - before) * 1000 / MEASURED_MS;
    script_expect(d->script, rate >= RATE * 9 / 10 && rate <= RATE * 11 / 10,
                  "the limit on %s gives %" PRIu64 " bytes a second", limit, rate);
}

void scenario_bandwidth(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2, .unique = true});
    set_limits(d, 1, RATE, UINT64_MAX);
    const struct fixture_call *put = fixture_send(d, 1, USER_PUT, "first", FILE_SIZE, CLIENT_ANY);
    expect_rate(d, 1, "uploads");
    set_limits(d, 1, 0, UINT64_MAX);
    script_expect(s, fixture_wait_response(d, put, 5000) && put->result.status == 0, "a removed limit still holds");
    fixture_run_for(d, 5000);

    set_limits(d, 3, UINT64_MAX, RATE);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    script_expect(s, fixture_put(d, 1, "second", FILE_SIZE) == 0, "a file cannot be stored");
    fixture_start(d, 3);
    expect_rate(d, 3, "background work");
    fixture_end(d);
}
