/* The scheduler on many agents. SHOAL_TEST_AGENTS sets their number: 200 agents place 10,000 tasks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "simnet/scenarios/job_drill.h"

#define AGENTS_DEFAULT 20

static void print_line(void *ctx, uint64_t now_us, const char *line) {
    (void)ctx;
    (void)now_us;
    print_message("%s\n", line);
}

static void a_batch_is_spread_evenly(void **state) {
    const char *agents = getenv("SHOAL_TEST_AGENTS");
    const struct run_options options = {.seed = 1};
    struct run_result result = {0};
    struct script s = {.options = &options, .seed = options.seed, .result = &result, .tell = print_line};
    (void)state;
    job_drill_even_batch(&s, agents ? (uint32_t)strtoul(agents, NULL, 10) : AGENTS_DEFAULT);
    if (s.failed) {
        fail_msg("%s", result.reason);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_batch_is_spread_evenly)};
    return crypto_init() != 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
