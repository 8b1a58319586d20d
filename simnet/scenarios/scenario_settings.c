/* Scenarios about maintenance mode and the other settings that an operator stores in the member table. */
#include <inttypes.h>
#include <string.h>

#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"

#define GRACE_MS 10000
#define AWAY_MS 60000
#define LONGER_MS 15000 /* Longer than the grace period, but it ends within the maintenance. */
#define SOON_MS 10000
#define ALLOWED ((uint64_t)64 << 20)

struct reported { /* One member's row, as seen by the host `node`. */
    struct sim_fixture *sim_fixture;
    uint32_t node, member;
    enum member_state state; /* The state to wait for. */
};

static const struct member *row_of(const struct reported *t) {
    const struct swarm_node *n = swarm_node(&t->sim_fixture->stage.swarm, t->node);
    return n->ready ? members_find(node_members(n->node), t->member) : NULL;
}

static bool is_state(const void *ctx) {
    const struct reported *t = ctx;
    const struct member *row = row_of(t);
    return row && row->state == t->state;
}

static bool is_over(const void *ctx) {
    const struct member *row = row_of(ctx);
    return row && row->away_until_ms == 0;
}

/* ---- maintenance ------------------------------------------------------------------------------------------------- */

struct leads {
    struct sim_fixture *sim_fixture;
    uint32_t node;
};

static bool leads_nothing(const void *ctx) {
    const struct leads *l = ctx;
    for (uint32_t group = 0; group < 1 + (1u << l->sim_fixture->stage.swarm.bits); group++) {
        if (fixture_info(l->sim_fixture, l->node, group).leading) {
            return false;
        }
    }
    return true;
}

/* Finds a node that leads some arc, and has no replica of the root group. */
static uint32_t find_resting(struct sim_fixture *d) {
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        const struct leads leads = {d, node};
        if (!fixture_info(d, node, 0).here && !leads_nothing(&leads)) {
            return node;
        }
    }
    script_require(d->script, d->script->failed, "a node outside the root group leads an arc");
    return 1;
}

/* The root group changes its leader during the maintenance, which must still end on time. */
void scenario_maintenance(struct script *s) {
    const struct member_settings away = {.which = SETTING_AWAY, .away_for_ms = AWAY_MS};
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = 3, .out_after_ms = GRACE_MS});
    fixture_run_for(d, SOON_MS); /* Lets the leaders spread. */
    uint32_t resting = find_resting(d), other = fixture_other(d, resting, 0);
    uint32_t number = s->failed ? 0 : swarm_node(&d->stage.swarm, resting)->number;
    const struct leads leads = {d, resting};
    struct reported reported = {d, other, number, MEMBER_OUT};
    script_expect(s, fixture_set(d, other, number, &away) == 0, "a node cannot be in maintenance");
    script_expect(s, fixture_run_until(d, SOON_MS, leads_nothing, &leads), "a node in maintenance keeps leading");
    fixture_run_for(d, SOON_MS);
    script_expect(s, leads_nothing(&leads), "a node in maintenance leads again");
    fixture_crash(d, resting, SIM_CRASH_POWER);
    fixture_run_for(d, GRACE_MS);
    uint32_t root = fixture_leader(d, 0);
    fixture_crash(d, root, SIM_CRASH_PROCESS);
    script_require(s, fixture_other_leader(d, 0, root, SOON_MS) != 0, "the root group has another leader");
    fixture_start(d, root);
    script_expect(s, !fixture_run_until(d, LONGER_MS, is_state, &reported), "a node is out while it is in maintenance");
    script_expect(s, s->failed || !is_over(&reported), "a maintenance ends too early");
    script_expect(s, fixture_run_until(d, AWAY_MS, is_over, &reported), "a maintenance does not end");
    script_expect(s, !fixture_run_until(d, GRACE_MS / 2, is_state, &reported),
                  "a node is out as soon as its maintenance is over");
    script_expect(s, fixture_run_until(d, 6 * GRACE_MS, is_state, &reported), "a node that stays away is never out");
    fixture_start(d, resting);
    reported.state = MEMBER_UP;
    script_expect(s, fixture_run_until(d, 6 * GRACE_MS, is_state, &reported), "a node that is back is not up again");
    fixture_end(d);
}

/* ---- settings ---------------------------------------------------------------------------------------------------- */

void scenario_settings_kept(struct script *s) {
    const struct member_settings settings = {
        .which = SETTING_NAME | SETTING_ZONE | SETTING_ALLOWED, .name = "attic", .zone = "cellar", .allowed = ALLOWED};
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2});
    uint32_t changed = 3, number = s->failed ? 0 : swarm_node(&d->stage.swarm, changed)->number;
    fixture_crash(d, changed, SIM_CRASH_POWER);
    fixture_run_for(d, 1000);
    script_expect(s, fixture_set(d, 1, number, &settings) == 0, "settings of a node that is down cannot be changed");
    script_expect(s, fixture_set(d, 1, swarm_node(&d->stage.swarm, 2)->number, &settings) != 0,
                  "two nodes have one name");
    fixture_start(d, changed);
    fixture_run_for(d, SOON_MS);
    for (uint32_t node = 1; node <= 3 && !s->failed; node++) {
        const struct reported reported = {.sim_fixture = d, .node = node, .member = number};
        const struct member *row = row_of(&reported);
        bool kept = row && strcmp(row->name, "attic") == 0 && strcmp(row->zone, "cellar") == 0;
        script_expect(s, kept && row->allowed == ALLOWED, "a node reverts its settings, as seen by node %" PRIu32,
                      node);
        script_expect(s, row && row->capacity == ALLOWED, "a node offers more than it is allowed");
    }
    struct node *node = s->failed ? NULL : swarm_node(&d->stage.swarm, changed)->node;
    script_expect(s, !node || node_metrics(node)->disk_capacity_bytes == ALLOWED,
                  "a node uses more than it is allowed");
    fixture_end(d);
}
