/* Scenarios about hosts, the replica count, and drains beside unreachable nodes. */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/errors.h"
#include "simnet/scenarios/drill.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/machines.h"
#include "simnet/swarm/witness.h"

#define CHUNKY 40000 /* Bytes. Large enough to be stored in chunks. */
#define FILES 12
#define SOON_MS 10000
#define MOVED_MS 120000
#define GRACE_MS 20000
#define NEVER_OUT_MS 3600000

static struct swarm *swarm_of(struct drill *d) {
    return &d->stage.swarm;
}

static uint32_t number_of(struct drill *d, uint32_t host) {
    return swarm_node(swarm_of(d), host)->number;
}

static uint32_t group_count(const struct drill *d) {
    return 1 + (1u << d->stage.swarm.bits);
}

static const struct raft_config *config_of(struct drill *d, uint32_t group) {
    return witness_config(swarm_of(d)->witness, group);
}

static void put_files(struct drill *d, uint32_t host, const char *prefix) {
    for (int i = 0; i < FILES; i++) {
        char name[USER_NAME_SIZE];
        (void)snprintf(name, sizeof(name), "%s%d", prefix, i);
        script_expect(d->script, drill_put(d, host, name, CHUNKY) == 0, "the put of %s fails", name);
    }
}

static void get_files(struct drill *d, uint32_t host, const char *prefix) {
    for (int i = 0; i < FILES; i++) {
        char name[USER_NAME_SIZE];
        (void)snprintf(name, sizeof(name), "%s%d", prefix, i);
        script_expect(d->script, drill_get(d, host, name) == 0, "the get of %s fails", name);
    }
}

struct wanted {
    struct drill *drill;
    uint32_t replicas;
};

/* Every group has this many voters and no other replica, on as many machines as possible. */
static bool is_settled(const void *ctx) {
    const struct wanted *w = ctx;
    for (uint32_t group = 0; group < group_count(w->drill); group++) {
        const struct raft_config *c = config_of(w->drill, group);
        if (!c || c->count != w->replicas || !machines_spread(swarm_of(w->drill), c)) {
            return false;
        }
        for (uint32_t i = 0; i < c->count; i++) {
            if (c->replicas[i].flags != RAFT_VOTER) {
                return false;
            }
        }
    }
    return true;
}

static void await_replicas(struct drill *d, uint32_t replicas) {
    const struct wanted wanted = {d, replicas};
    script_expect(d->script, drill_until(d, MOVED_MS, is_settled, &wanted),
                  "the groups do not reach %" PRIu32 " replicas on separate machines", replicas);
}

struct member_watch {
    struct drill *drill;
    uint32_t observer, host;
    enum member_state state;
};

static bool has_state(const void *ctx) {
    const struct member_watch *w = ctx;
    const struct swarm_node *n = swarm_node(swarm_of(w->drill), w->observer);
    const struct member *row = n->ready ? members_find(node_members(n->node), number_of(w->drill, w->host)) : NULL;
    return row && row->state == w->state;
}

static bool becomes(struct drill *d, uint32_t host, enum member_state state, uint64_t ms) {
    const struct member_watch watch = {d, 2, host, state};
    return drill_until(d, ms, has_state, &watch);
}

/* ---- hosts ------------------------------------------------------------------------------------------------------- */

static void set_machine(struct drill *d, uint32_t machine, bool up) {
    for (uint32_t host = machine; host <= swarm_of(d)->count; host += swarm_of(d)->machines) {
        if (up) {
            drill_start(d, host);
            script_expect(d->script, drill_ready(d, host, MOVED_MS), "node %" PRIu32 " does not start", host);
        } else {
            drill_crash(d, host, SIM_CRASH_POWER);
        }
    }
}

void scenario_host_lost(struct script *s) {
    struct drill *d = drill_new(s, &(const struct drill_options){.nodes = 4, .bits = 4, .machines = 3});
    put_files(d, 1, "a");
    for (uint32_t machine = 1; machine <= 3; machine++) {
        uint32_t survivor = machine % 3 + 1;
        set_machine(d, machine, false);
        get_files(d, survivor, "a");
        put_files(d, survivor, "a");
        set_machine(d, machine, true);
        drill_pass(d, SOON_MS);
    }
    drill_end(d);
}

static bool has_shared_machine(const void *ctx) {
    struct drill *d = ((const struct wanted *)ctx)->drill;
    for (uint32_t group = 0; group < group_count(d); group++) {
        const struct raft_config *c = config_of(d, group);
        if (c && machines_most_voters(swarm_of(d), c) > 1) {
            return true;
        }
    }
    return false;
}

/* Hosts 1 and 5 share a machine, and so do 2 and 6. A new zone reshuffles many arcs. */
void scenario_host_moves(struct script *s) {
    struct drill *d = drill_new(s, &(const struct drill_options){.nodes = 6, .bits = 5, .machines = 4});
    const struct wanted any = {.drill = d};
    await_replicas(d, 3);
    for (uint32_t turn = 0; turn < 4; turn++) {
        const struct member_settings small = {.which = SETTING_ALLOWED,
                                              .allowed = turn % 2 ? 0 : MEMBER_ALLOWED_MIN * 4};
        for (uint32_t host = 1; host <= 3; host++) {
            script_expect(s, drill_set(d, 4, number_of(d, host), &small) == 0, "a capacity cannot be changed");
        }
        script_expect(s, !drill_until(d, GRACE_MS, has_shared_machine, &any), "a move puts two voters on one machine");
    }
    drill_end(d);
}

/* Hosts 1 and 5 share a machine. The second is marked out without the pause that separates two failure domains. */
void scenario_host_out(struct script *s) {
    struct drill *d =
        drill_new(s, &(const struct drill_options){.nodes = 5, .bits = 3, .machines = 4, .out_after_ms = 6 * GRACE_MS});
    set_machine(d, 1, false);
    script_arose(s, becomes(d, 1, MEMBER_OUT, 12 * GRACE_MS), "the first node of a lost machine is out");
    script_expect(s, becomes(d, 5, MEMBER_OUT, SOON_MS / 2), "the nodes of one machine wait for each other");
    set_machine(d, 1, true);
    drill_end(d);
}

static void upgrade_with_space(struct script *s) {
    struct drill *d = drill_new(
        s, &(const struct drill_options){.nodes = 4, .bits = 4, .machines = 3, .protocol_cap = PROTOCOL_BASE});
    const struct wanted any = {.drill = d};
    put_files(d, 1, "a");
    for (uint32_t host = 1; host <= 4; host++) {
        script_arose(s, has_shared_machine(&any), "an old swarm has two replicas on one machine");
        drill_crash(d, host, SIM_CRASH_PROCESS);
        swarm_node(swarm_of(d), host)->protocol_cap = 0;
        drill_start(d, host);
        script_expect(s, drill_ready(d, host, MOVED_MS), "node %" PRIu32 " does not start", host);
        script_expect(s, host == 4 || drill_replicas(d, host, 4) == ERR_VERSION, "an old swarm changes its count");
        drill_pass(d, host == 4 ? 0 : SOON_MS);
    }
    drill_pass(d, 4 * SOON_MS); /* Several times the delay of a finalization. */
    await_replicas(d, 3);
    script_expect(s, !has_shared_machine(&any), "an upgraded swarm keeps two replicas on one machine");
    drill_end(d);
}

static bool has_published_host(const void *ctx) {
    const struct members *table = node_members(swarm_node(swarm_of(((const struct wanted *)ctx)->drill), 1)->node);
    for (size_t i = 0; i < members_count(table); i++) {
        if (members_at(table, i)->host[0] != '\0') {
            return true;
        }
    }
    return false;
}

/* Hosts 1 and 4 share a machine. With placement by host, the small host 3 would have to hold every arc. */
static void upgrade_without_space(struct script *s) {
    const struct member_settings small = {.which = SETTING_ALLOWED, .allowed = MEMBER_ALLOWED_MIN};
    const struct member_settings all = {.which = SETTING_ALLOWED};
    struct drill *d = drill_new(
        s,
        &(const struct drill_options){
            .nodes = 4, .bits = 4, .machines = 3, .unique = true, .protocol_cap = feature_version(FEATURE_HOSTS) - 1});
    const struct wanted any = {.drill = d};
    script_expect(s, drill_set(d, 1, number_of(d, 3), &small) == 0, "a capacity cannot be changed");
    drill_pass(d, SOON_MS);
    for (char name[] = "a"; name[0] <= 't'; name[0]++) {
        script_expect(s, drill_put(d, 1, name, MEMBER_ALLOWED_MIN / 16) == 0, "a put fails");
    }
    for (uint32_t host = 1; host <= 4; host++) {
        drill_crash(d, host, SIM_CRASH_PROCESS);
        swarm_node(swarm_of(d), host)->protocol_cap = 0;
        drill_start(d, host);
        script_expect(s, drill_ready(d, host, MOVED_MS), "node %" PRIu32 " does not start", host);
    }
    script_expect(s, !drill_until(d, 6 * SOON_MS, has_published_host, &any), "an upgrade overfills a small machine");
    script_expect(s, drill_replicas(d, 1, 3) == 0, "the upgrade is not finalized");
    script_expect(s, drill_set(d, 1, number_of(d, 3), &all) == 0, "a capacity cannot be changed");
    await_replicas(d, 3);
    drill_end(d);
}

void scenario_host_upgrade(struct script *s) {
    upgrade_with_space(s);
    upgrade_without_space(s);
}

/* ---- the replica count ------------------------------------------------------------------------------------------- */

/* Files are written and read while the groups change, and none of these operations may fail. */
static void change_count(struct drill *d, uint32_t host, uint32_t replicas) {
    const struct wanted wanted = {d, replicas};
    script_expect(d->script, drill_replicas(d, host, replicas) == 0, "%" PRIu32 " replicas are refused", replicas);
    script_arose(d->script, !is_settled(&wanted), "files are written while the count changes");
    put_files(d, host, "b");
    get_files(d, host, "a");
    await_replicas(d, replicas);
    get_files(d, host, "b");
}

void scenario_replica_count(struct script *s) {
    struct drill *d = drill_new(s, &(const struct drill_options){.nodes = 5, .bits = 4, .unique = true});
    put_files(d, 1, "a");
    drill_work(d);
    script_expect(s, drill_replicas(d, 1, 6) == ERR_REFUSED, "more replicas than nodes are accepted");
    change_count(d, 2, 5);
    change_count(d, 3, 3);
    change_count(d, 4, 1);
    change_count(d, 5, 3);
    drill_end(d);
}

/* The count survives the member that stores it, restarts, a node that missed the change, and a later join. */
void scenario_replica_count_kept(struct script *s) {
    struct drill *d = drill_new(s, &(const struct drill_options){.nodes = 6, .founders = 5, .bits = 2});
    drill_crash(d, 5, SIM_CRASH_POWER);
    script_expect(s, drill_replicas(d, 3, 2) == 0 && drill_replicas(d, 1, 4) == 0, "a change is refused");
    drill_start(d, 5);
    await_replicas(d, 4);
    swarm_node(swarm_of(d), 1)->leaving = true;
    script_expect(s, drill_member(d, 2, CLIENT_DRAIN, number_of(d, 1), false) == 0, "the drain is refused");
    script_expect(s, becomes(d, 1, MEMBER_GONE, MOVED_MS), "the drain does not end");
    drill_join(d, 6, 2);
    script_expect(s, drill_ready(d, 6, MOVED_MS), "a node cannot join");
    for (uint32_t host = 2; host <= 6; host++) {
        drill_crash(d, host, SIM_CRASH_POWER);
    }
    for (uint32_t host = 2; host <= 6; host++) {
        drill_start(d, host);
    }
    drill_pass(d, 3 * SOON_MS);
    await_replicas(d, 4);
    drill_end(d);
}

/* I6. Two of five nodes miss the chunks, and their disks are slow when they return. Some arcs keep exactly these two
 * and one other node. */
void scenario_replica_count_lowered(struct script *s) {
    struct drill *d = drill_new(s, &(const struct drill_options){.nodes = 5, .bits = 4, .replicas = 5, .unique = true});
    for (uint32_t host = 4; host <= 5; host++) {
        drill_crash(d, host, SIM_CRASH_POWER);
    }
    put_files(d, 1, "a");
    put_files(d, 1, "b");
    for (uint32_t host = 4; host <= 5; host++) {
        drill_start(d, host);
        drill_hang_one(d, host, DISK_CHUNKS, 8000);
    }
    script_expect(s, drill_replicas(d, 1, 3) == 0, "3 replicas are refused");
    for (int look = 0; look < 200 && !s->failed; look++) {
        drill_pass(d, 50);
        promises_check_all(&d->stage.load.promises);
    }
    await_replicas(d, 3);
    drill_end(d);
}

void scenario_replica_count_space(struct script *s) {
    const struct member_settings small = {.which = SETTING_ALLOWED, .allowed = MEMBER_ALLOWED_MIN};
    const struct member_settings all = {.which = SETTING_ALLOWED};
    struct drill *d = drill_new(s, &(const struct drill_options){.nodes = 3, .bits = 3, .replicas = 2, .unique = true});
    script_expect(s, drill_set(d, 1, number_of(d, 3), &small) == 0, "a capacity cannot be changed");
    drill_pass(d, SOON_MS);
    for (char name[] = "a"; name[0] <= 'p'; name[0]++) {
        script_expect(s, drill_put(d, 1, name, MEMBER_ALLOWED_MIN / 16) == 0, "a put fails");
    }
    drill_pass(d, SOON_MS);
    script_expect(s, drill_replicas(d, 1, 3) == ERR_NO_SPACE, "a node is given more than its capacity");
    script_expect(s, drill_set(d, 1, number_of(d, 3), &all) == 0, "a capacity cannot be changed");
    drill_pass(d, SOON_MS);
    script_expect(s, drill_replicas(d, 1, 3) == 0, "replicas that fit are refused");
    await_replicas(d, 3);
    drill_end(d);
}

/* ---- drains ------------------------------------------------------------------------------------------------------ */

static void drain(struct drill *d, uint32_t host) {
    swarm_node(swarm_of(d), host)->leaving = true;
    script_expect(d->script, drill_member(d, 2, CLIENT_DRAIN, number_of(d, host), false) == 0, "the drain is refused");
}

void scenario_drain_beside_dead(struct script *s) {
    struct drill *d = drill_new(s, &(const struct drill_options){.nodes = 5, .bits = 4, .out_after_ms = NEVER_OUT_MS});
    put_files(d, 2, "a");
    drill_crash(d, 5, SIM_CRASH_POWER);
    drill_pass(d, s->seed % 2 ? SOON_MS : 0); /* Without this wait, the dead node first becomes a learner. */
    drain(d, 1);
    script_expect(s, becomes(d, 1, MEMBER_GONE, MOVED_MS), "a drain waits for an unrelated dead node");
    for (uint32_t group = 0; group < group_count(d) && !s->failed; group++) {
        script_expect(s, config_of(d, group)->count >= 3, "a drain leaves group %" PRIu32 " with fewer replicas",
                      group);
    }
    get_files(d, 2, "a");
    drill_start(d, 5);
    drill_end(d);
}

/* Hosts 1 and 5 share a machine. Without 3 and 4, a third replica could only go there, so the drain must wait. */
void scenario_drain_needs_host(struct script *s) {
    struct drill *d =
        drill_new(s, &(const struct drill_options){.nodes = 5, .bits = 4, .machines = 4, .out_after_ms = NEVER_OUT_MS});
    const struct wanted any = {.drill = d};
    await_replicas(d, 3);
    drill_crash(d, 4, SIM_CRASH_POWER);
    drill_pass(d, SOON_MS);
    drain(d, 3);
    script_expect(s, !drill_until(d, 6 * SOON_MS, has_shared_machine, &any), "a drain puts two voters on one machine");
    script_arose(s, becomes(d, 3, MEMBER_DRAINING, SOON_MS), "the drain needs the dead node");
    drill_start(d, 4);
    script_expect(s, becomes(d, 3, MEMBER_GONE, MOVED_MS), "the drain does not end");
    drill_end(d);
}

/* ---- health ------------------------------------------------------------------------------------------------------ */

struct takeover {
    struct drill *drill;
    uint32_t *seen; /* Leaders that were observed before their first commit. */
};

static bool counts_takeover_as_under(const void *ctx) {
    const struct takeover *t = ctx;
    struct groups *g = node_groups(swarm_node(swarm_of(t->drill), 3)->node);
    uint32_t led, healthy, under;
    for (uint32_t group = 1; group < group_count(t->drill); group++) {
        struct groups_glance glance;
        struct raft_status st;
        groups_glance(g, group, &glance);
        raft_status(glance.raft, &st);
        *t->seen += st.role == RAFT_LEADER && !st.own_term_committed;
    }
    groups_health(g, &led, &healthy, &under);
    return under > 0;
}

/* The end of a maintenance returns leaderships to node 3. */
void scenario_handover_healthy(struct script *s) {
    struct member_settings away = {.which = SETTING_AWAY, .away_for_ms = MOVED_MS};
    struct drill *d = drill_new(s, &(const struct drill_options){.nodes = 3, .bits = 4});
    const struct takeover takeover = {d, drill_alloc(d, sizeof(uint32_t))};
    script_expect(s, drill_set(d, 1, number_of(d, 3), &away) == 0, "a node cannot be in maintenance");
    drill_pass(d, SOON_MS);
    away.away_for_ms = 0;
    script_expect(s, drill_set(d, 1, number_of(d, 3), &away) == 0, "a maintenance cannot end");
    script_expect(s, !drill_until(d, SOON_MS, counts_takeover_as_under, &takeover),
                  "an arc counts as under-replicated while its leadership moves");
    script_arose(s, *takeover.seen > 0, "leadership moves");
    drill_end(d);
}
