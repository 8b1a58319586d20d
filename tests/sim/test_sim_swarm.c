/* Whole swarms under faults: a few of the seeds that shoal-simnet runs by the hundred. */
#include <string.h>

#include "crypto/identity.h"
#include "simnet/runner/run.h"
#include "simnet/world/sim.h"
#include "tests/unit/test.h"

static void run_and_expect(uint64_t seed, uint32_t nodes, uint32_t minutes, struct run_result *result) {
    const struct run_options options = {
        .seed = seed, .nodes = nodes, .faults_us = minutes * 60 * (uint64_t)SIM_SECOND, .bits = 4, .replicas = 3};
    run_seed(&options, result);
    if (!result->passed) {
        fail_msg("shoal-simnet --seed %llu --nodes %u --minutes %u: %s", (unsigned long long)seed, (unsigned)nodes,
                 (unsigned)minutes, result->reason);
    }
    assert_true(result->simulated_us >= minutes * 60 * (uint64_t)SIM_SECOND);
}

TEST(nothing_acknowledged_is_lost_or_contradicted) {
    struct run_result result;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        run_and_expect(seed, 5, 2, &result);
        assert_true(result.responded > 50);
    }
}

TEST(fewer_nodes_than_replicas_work_too) {
    struct run_result result;
    run_and_expect(1, 1, 1, &result);
    run_and_expect(2, 2, 1, &result);
    run_and_expect(3, 3, 1, &result);
}

TEST(the_same_seed_gives_the_same_run) {
    struct run_result first, second, other;
    run_and_expect(11, 5, 1, &first);
    run_and_expect(12, 5, 1, &other);
    run_and_expect(11, 5, 1, &second);
    assert_int_equal(first.hash, second.hash);
    assert_int_equal(first.events, second.events);
    assert_int_not_equal(first.hash, other.hash);
}
