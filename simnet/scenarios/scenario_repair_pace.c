/* A scenario about the pace and order of repair while clients are active. */
#include <inttypes.h>
#include <stdio.h>

#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"

#define PACE_BITS 6
#define PACE_GROUPS (1 + (1 << PACE_BITS))
#define PACE_OUT_MS 8000
#define PACE_REQUEST_MS 20 /* Interval between puts, which cycle through PACE_NAMES names. */
#define PACE_NAMES 64
#define PACE_SOON_MS 120

/* The state of the groups just after two nodes are lost, before repair begins. */
struct losses {
    struct sim_fixture *sim_fixture;
    uint32_t lost[2];
    uint32_t leader[PACE_GROUPS];
    uint32_t copies[PACE_GROUPS]; /* Replicas left; 0 if the first lost node was not in the group. */
    uint64_t config[PACE_GROUPS];
};

static uint32_t copies_left(const struct losses *l, const struct raft_config *c) {
    uint32_t left = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        uint32_t node = c->replicas[i].node;
        left += node != l->lost[0] && node != l->lost[1];
    }
    return left;
}

static void note_losses(struct losses *l) {
    for (uint32_t group = 1; group < PACE_GROUPS; group++) {
        l->leader[group] = stage_leader(&l->sim_fixture->stage, group);
        const struct groups_info info = fixture_info(l->sim_fixture, l->leader[group], group);
        bool first = raft_config_find_node(&info.config, l->lost[0]) != NULL;
        l->copies[group] = first ? copies_left(l, &info.config) : 0;
        l->config[group] = info.config.index;
    }
}

static bool has_begun(const struct losses *l, uint32_t group) {
    const struct groups_info info = fixture_info(l->sim_fixture, l->leader[group], group);
    return info.leading && info.config.index != l->config[group];
}

static uint32_t begun(const struct losses *l) {
    uint32_t count = 0;
    for (uint32_t group = 1; group < PACE_GROUPS; group++) {
        count += l->copies[group] > 0 && has_begun(l, group);
    }
    return count;
}

static bool any_begun(const void *ctx) {
    return begun(ctx) > 0;
}

/* Returns a group with the same leader and fewer replicas left whose repair has not begun, or 0. */
static uint32_t passed_over(const struct losses *l, uint32_t group) {
    for (uint32_t other = 1; other < PACE_GROUPS; other++) {
        if (l->leader[other] == l->leader[group] && l->copies[other] > 0 && l->copies[other] < l->copies[group] &&
            fixture_info(l->sim_fixture, l->leader[other], other).leading && !has_begun(l, other)) {
            return other;
        }
    }
    return 0;
}

static void request_for_a_while(struct sim_fixture *d, uint64_t ms, uint32_t *requested) {
    char name[16];
    for (uint64_t passed = 0; passed < ms; passed += PACE_REQUEST_MS) {
        snprintf(name, sizeof(name), "%" PRIu32, *requested % PACE_NAMES);
        (void)fixture_send(d, 1, USER_PUT, name, 100, CLIENT_ANY);
        (*requested)++;
        fixture_run_for(d, PACE_REQUEST_MS);
    }
}

/*
 * Two members are lost, and one is marked out while clients are active. The groups must not all move at once, and those
 * that have lost two replicas must go first.
 */
void scenario_repair_beside_users(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 7, .bits = PACE_BITS, .replicas = 5, .out_after_ms = PACE_OUT_MS});
    struct losses l = {.sim_fixture = d, .lost = {7, 6}};
    uint32_t requested = 0, missing = 0, twice = 0;
    fixture_run_for(d, 5000);
    fixture_crash(d, l.lost[0], SIM_CRASH_PROCESS);
    fixture_run_for(d, 1000);
    fixture_crash(d, l.lost[1], SIM_CRASH_PROCESS);
    request_for_a_while(d, PACE_OUT_MS - 2500, &requested);
    note_losses(&l);
    for (uint32_t group = 1; group < PACE_GROUPS; group++) {
        missing += l.copies[group] > 0;
        twice += l.copies[group] == 3;
    }
    script_require(s, twice > 0 && twice < missing, "some groups have lost more than others");
    for (uint32_t i = 0; i < 200 && !any_begun(&l); i++) {
        request_for_a_while(d, PACE_REQUEST_MS, &requested);
    }
    script_require(s, any_begun(&l), "groups move");
    for (uint32_t i = 0; i < PACE_SOON_MS / PACE_REQUEST_MS && !s->failed; i++) {
        for (uint32_t group = 1; group < PACE_GROUPS; group++) {
            uint32_t other = l.copies[group] > 0 && has_begun(&l, group) ? passed_over(&l, group) : 0;
            script_expect(s, other == 0,
                          "group %" PRIu32 " moves before group %" PRIu32 ", which has fewer copies left", group,
                          other);
        }
        request_for_a_while(d, PACE_REQUEST_MS, &requested);
    }
    script_expect(s, begun(&l) <= missing / 2,
                  "%" PRIu32 " of %" PRIu32 " groups move at once while clients are active", begun(&l), missing);
    fixture_end(d);
}
