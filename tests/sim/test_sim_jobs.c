/* The scheduler on many agents. SHOAL_TEST_AGENTS sets their number: 200 agents place 10,000 tasks. */
#include <inttypes.h>
#include <stdlib.h>

#include "simnet/scenarios/job_fixture.h"
#include "tests/unit/test.h"

#define AGENTS_DEFAULT 10
#define STALE_MAX_MS 300
#define EVEN_TASKS 50
#define EVEN_TOLERANCE 5

/* The agents act on old views and take many changes at once, which also keeps a large simulation affordable. */
static void place_batch(struct script *s, uint32_t agents) {
    struct job_fixture *j = job_fixture_new(s, agents, agents);
    const struct sim_job *batch =
        job_fixture_add(j, &(const struct sim_job){.name = "even", .count = EVEN_TASKS * agents, .run_ms = 2000});
    uint32_t least = UINT32_MAX, most = 0;
    for (uint32_t i = 0; i < agents; i++) {
        sim_agent_slow_down(&j->pool.agents[i], STALE_MAX_MS);
    }
    job_fixture_finishes(j, batch, JOBS_SUCCEEDED);
    for (const struct sim_agent *a = j->pool.agents; a < j->pool.agents + agents; a++) {
        least = a->started < least ? a->started : least;
        most = a->started > most ? a->started : most;
    }
    script_log(s, "%" PRIu32 " agents have run %" PRIu32 " to %" PRIu32 " tasks each", agents, least, most);
    script_expect(s, least >= EVEN_TASKS - EVEN_TOLERANCE && most <= EVEN_TASKS + EVEN_TOLERANCE,
                  "the agents have run %" PRIu32 " to %" PRIu32 " tasks each", least, most);
    script_expect(s, judged_job_count(&batch->judged, 0).started == batch->count, "not every task has run once");
    script_expect(s, job_fixture_job(j, batch)->tasks.count == 0,
                  "successful tasks of a large batch keep their records");
    job_fixture_end(j);
}

static void print_line(void *ctx, uint64_t now_us, const char *line) {
    (void)ctx;
    (void)now_us;
    print_message("%s\n", line);
}

TEST(a_batch_is_spread_evenly) {
    const char *agents = getenv("SHOAL_TEST_AGENTS");
    const struct run_options options = {.seed = 1};
    struct run_result result = {0};
    struct script s = {.options = &options, .seed = options.seed, .result = &result, .log_line = print_line};
    (void)state;
    place_batch(&s, agents ? (uint32_t)strtoul(agents, NULL, 10) : AGENTS_DEFAULT);
    if (s.failed) {
        fail_msg("%s", result.reason);
    }
}
