/* A leader that accepts fewer proposals than its clients send. */
#include <inttypes.h>
#include <stdio.h>

#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"

#define WRITERS 64
#define FILE_SIZE 8000
#define STATE_SLOWNESS 2000
#define STEP_MS 5
#define LOAD_MS 36000

/* On average, a put takes a few seconds. None may run into its timeout of 20. */
void scenario_overload_fair(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .small_logs = true});
    struct fixture_untracked *puts = fixture_alloc(d, WRITERS * sizeof(*puts));
    uint32_t sent = 0, failed = 0;
    fixture_slow(d, DISK_META, STATE_SLOWNESS);
    for (uint64_t at_ms = 0; at_ms < LOAD_MS && !s->failed; at_ms += STEP_MS) {
        for (uint32_t i = 0; i < WRITERS; i++) {
            if (at_ms > 0 && !puts[i].received) {
                continue;
            }
            failed += puts[i].result.status != 0;
            struct user_request request = {.kind = USER_PUT, .content = sent++, .size = FILE_SIZE};
            (void)snprintf(request.name, sizeof(request.name), "file %" PRIu32, sent);
            fixture_untracked(d, 1, &request, &puts[i]);
        }
        fixture_run_for(d, STEP_MS);
    }
    script_require(s, sent > 5 * WRITERS && sent < 50 * WRITERS, "the leader is overloaded, with %" PRIu32 " puts",
                   sent);
    script_expect(s, failed == 0, "%" PRIu32 " of %" PRIu32 " puts have starved", failed, sent);
    fixture_abandon(d);
}
