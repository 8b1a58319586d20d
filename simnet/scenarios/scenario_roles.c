/* Scenarios about part-time nodes and changes of role. Hosts join in order, so each has its number as a member too. */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/count_of.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/checker.h"
#include "simnet/swarm/roles.h"
#include "simnet/swarm/rot.h"

#define HOST(n) (UINT64_C(1) << (n))
#define GRACE_MS 10000 /* A part-time node has four times as long. */
#define SOON_MS 15000
#define FILES 6
#define FILE_BYTES 140000 /* One chunk, large enough to be coded. */
#define SLOW_BYTES 65536  /* A second's worth of the lowest bandwidth limit. */
#define ALL_STORES (1u << DISK_LOG | 1u << DISK_META | 1u << DISK_CHUNKS)

static int set_role(struct sim_fixture *d, uint32_t node, enum member_role role) {
    return fixture_set(d, 1, node, &(const struct member_settings){.which = SETTING_ROLE, .role = role});
}

static void put_files(struct sim_fixture *d, const char *prefix) {
    char name[32];
    for (int i = 0; i < FILES; i++) {
        snprintf(name, sizeof(name), "%s%d", prefix, i);
        script_expect(d->script, fixture_put(d, 1, name, FILE_BYTES) == 0, "the put of %s fails", name);
    }
}

static void get_files(struct sim_fixture *d, uint32_t node, const char *prefix) {
    char name[32];
    for (int i = 0; i < FILES; i++) {
        snprintf(name, sizeof(name), "%s%d", prefix, i);
        script_expect(d->script, fixture_get(d, node, name) == 0, "the get of %s fails", name);
    }
}

static bool is_out(struct sim_fixture *d, uint32_t node) {
    return !d->script->failed &&
           members_find(node_members(swarm_node(&d->stage.swarm, 1)->node), node)->state == MEMBER_OUT;
}

static bool leads(struct sim_fixture *d, uint32_t node) {
    for (uint32_t group = 0; group <= 1u << d->stage.swarm.bits; group++) {
        if (fixture_info(d, node, group).leading) {
            return true;
        }
    }
    return false;
}

static void suspend(struct sim_fixture *d, uint32_t node, uint64_t ms) {
    if (!d->script->failed) {
        sim_host_sleep(fixture_host(d, node), sim_now_us(d->stage.swarm.sim) + ms * SIM_MS);
    }
}

void scenario_part_time_away(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){
               .nodes = 5, .bits = 4, .part_time = HOST(4) | HOST(5), .out_after_ms = GRACE_MS, .unique = true});
    script_require(s,
                   fixture_storage(d, 1, "photos", &(const struct storage_policy){.storage_class = STORAGE_CODED}) == 0,
                   "a bucket is coded");
    fixture_run_for(d, SOON_MS);
    put_files(d, "photos/old");
    script_expect(s, !leads(d, 4) && !leads(d, 5), "a part-time node leads");

    suspend(d, 4, 3 * GRACE_MS);
    fixture_crash(d, 5, SIM_CRASH_POWER);
    get_files(d, 2, "photos/old");
    put_files(d, "photos/new");
    put_files(d, "new");
    fixture_run_for(d, 2 * GRACE_MS);
    script_expect(s, !is_out(d, 4) && !is_out(d, 5), "a part-time node is out as early as a steady one");

    fixture_readdress(d, 4, 14);
    fixture_run_for(d, 4 * GRACE_MS);
    script_expect(s, is_out(d, 5), "a part-time node is never out");
    get_files(d, 4, "photos/new");
    fixture_end(d);
}

void scenario_part_time_learner(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 2, .bits = 1, .part_time = HOST(2), .unique = true});
    struct sim_copy *empty = fixture_copy(d, 2);
    put_files(d, "old");
    fixture_crash(d, 2, SIM_CRASH_POWER);
    fixture_crash(d, 1, SIM_CRASH_POWER);
    fixture_start(d, 1);
    script_expect(s, fixture_ready(d, 1, SOON_MS), "the server does not start alone");
    put_files(d, "new");

    /* The learner returns with less than it has acknowledged. */
    fixture_roll_back(d, 2, empty, ALL_STORES);
    sim_copy_free(empty);
    fixture_start(d, 2);
    fixture_run_for(d, 2 * SOON_MS);
    fixture_wait_healthy(d);

    script_require(s, fixture_put(d, 1, "row", 100) == 0, "a small file is stored");
    fixture_run_for(d, SOON_MS);
    script_require(s, s->failed || rot_name(&d->stage.swarm, 1, "row", CHECKER_CORRUPT), "its row is corrupted");
    script_require(s, fixture_get(d, 1, "row") != 0, "the server finds that");
    get_files(d, 1, "old");

    fixture_crash(d, 1, SIM_CRASH_POWER);
    fixture_crash(d, 2, SIM_CRASH_POWER);
    fixture_start_alone(d, 2);
    script_expect(s, fixture_ready(d, 2, SOON_MS), "the laptop cannot be rescued");
    get_files(d, 2, "old");
    get_files(d, 2, "new");
    fixture_abandon(d);
}

static uint32_t count_healthy_arcs(struct sim_fixture *d) {
    return fixture_exchange(d, 1, &(const struct client_message){.kind = CLIENT_STATUS}).u.status_reply.arcs_healthy;
}

/* The references are still pending, and the laptop learns of them from the log, so no audit counts its chunks. */
void scenario_part_time_behind(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){
               .nodes = 2, .bits = 1, .part_time = HOST(2), .settle_ms = 100 * SOON_MS, .unique = true});
    struct client_message limit = {.kind = CLIENT_BANDWIDTH, .u.bandwidth.background = SLOW_BYTES};
    fixture_exchange(d, 2, &limit);
    fixture_isolate(d, 2, true);
    script_require(s, fixture_put(d, 1, "large", 200 * SLOW_BYTES) == 0, "a file is stored");
    fixture_isolate(d, 2, false);
    fixture_run_for(d, 4 * SOON_MS);
    const size_t held = fixture_rows(d, 2, DISK_CHUNKS, TABLE_CHUNKS);
    script_require(s, held > 0 && held < fixture_rows(d, 1, DISK_CHUNKS, TABLE_CHUNKS), "the laptop is fetching");
    script_expect(s, count_healthy_arcs(d) < 2, "the status counts copies that the laptop lacks");

    limit.u.bandwidth.background = 0;
    fixture_exchange(d, 2, &limit);
    fixture_end(d);
}

/* Copies a server with a laptop, lets the other hosts join, and starts the server from that copy. */
static struct sim_fixture *roll_back_to_sole_voter(struct script *s, const struct fixture_options *options) {
    struct sim_fixture *d = sim_fixture_new(s, options);
    put_files(d, "old");
    struct sim_copy *copy = fixture_copy(d, 1);
    for (uint32_t host = options->founders + 1; host <= options->nodes; host++) {
        fixture_join(d, host, 1);
        script_require(s, fixture_ready(d, host, SOON_MS), "node %" PRIu32 " joins", host);
    }
    fixture_run_for(d, SOON_MS);
    fixture_wait_healthy(d);
    put_files(d, "new");
    fixture_run_for(d, SOON_MS);

    fixture_crash(d, 1, SIM_CRASH_POWER);
    fixture_run_for(d, SOON_MS);
    fixture_roll_back(d, 1, copy, ALL_STORES);
    sim_copy_free(copy);
    fixture_start(d, 1);
    return d;
}

void scenario_sole_voter_old_copy(struct script *s) {
    /* A laptop behind NAT needs seconds to find the server again. */
    for (uint64_t behind_nat = 0; behind_nat <= HOST(2); behind_nat += HOST(2)) {
        struct sim_fixture *d = roll_back_to_sole_voter(
            s, &(const struct fixture_options){
                   .nodes = 3, .founders = 2, .bits = 1, .part_time = HOST(2), .behind_nat = behind_nat});
        fixture_run_for(d, 2 * SOON_MS);
        get_files(d, 1, "new");
        fixture_end(d);
    }
}

void scenario_sole_voter_undecided(struct script *s) {
    struct sim_fixture *d = roll_back_to_sole_voter(
        s, &(const struct fixture_options){.nodes = 3, .founders = 2, .bits = 1, .replicas = 2, .witnesses = HOST(2)});
    fixture_run_for(d, 4 * SOON_MS);
    script_expect(s, fixture_info(d, 1, 1).here && !leads(d, 1), "the old copy does not wait for an operator");
    fixture_abandon(d);
}

/* Restarts the server, and lets it write more journal records than put_files does. */
static void restart_and_write(struct sim_fixture *d) {
    fixture_crash(d, 1, SIM_CRASH_POWER);
    fixture_start(d, 1);
    script_require(d->script, fixture_ready(d, 1, SOON_MS), "the server starts");
    for (int i = 0; i < 3; i++) {
        put_files(d, "later");
    }
}

void scenario_sole_voter_restarts(struct script *s) {
    for (uint64_t behind_nat = 0; behind_nat <= HOST(2); behind_nat += HOST(2)) {
        struct sim_fixture *d = sim_fixture_new(
            s, &(const struct fixture_options){.nodes = 2, .bits = 1, .part_time = HOST(2), .behind_nat = behind_nat});
        fixture_crash(d, 2, SIM_CRASH_POWER);
        restart_and_write(d);
        restart_and_write(d);
        fixture_start(d, 2);
        fixture_wait_healthy(d);
        get_files(d, 2, "later");
        fixture_end(d);
    }
}

/* The laptop last saw the incarnation of the copy, or a later one whose number the copy uses again. */
/* Only the lineage shows this rollback. With spans, the two nodes would keep apart instead (sides-laptop). */
void scenario_sole_voter_fork(struct script *s) {
    const struct fixture_options options = {
        .nodes = 2, .bits = 1, .part_time = HOST(2), .protocol_cap = FEATURE_SPANS - 1};
    for (int restarts_seen = 0; restarts_seen <= 1; restarts_seen++) {
        struct sim_fixture *d = sim_fixture_new(s, &options);
        struct sim_copy *copy = fixture_copy(d, 1);
        if (restarts_seen > 0) {
            fixture_crash(d, 1, SIM_CRASH_POWER);
            fixture_start(d, 1);
            fixture_run_for(d, SOON_MS);
        }
        put_files(d, "only on the laptop");
        fixture_run_for(d, SOON_MS);
        fixture_crash(d, 2, SIM_CRASH_POWER);
        fixture_crash(d, 1, SIM_CRASH_POWER);
        fixture_roll_back(d, 1, copy, ALL_STORES);
        sim_copy_free(copy);
        d->stage.swarm.raft_checker->is_suspended = true;
        for (int i = 0; i < restarts_seen + 2; i++) {
            restart_and_write(d);
        }

        fixture_start(d, 2);
        fixture_run_for(d, 2 * SOON_MS);
        script_expect(s, fixture_put(d, 1, "refused", 1) != 0, "the old copy serves although the laptop has more");
        fixture_crash(d, 1, SIM_CRASH_POWER);
        fixture_crash(d, 2, SIM_CRASH_POWER);
        fixture_start_alone(d, 2);
        script_expect(s, fixture_ready(d, 2, SOON_MS), "the laptop cannot be rescued");
        get_files(d, 2, "only on the laptop");
        fixture_abandon(d);
    }
}

void scenario_part_time_order(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 1, .part_time = HOST(2) | HOST(3)});
    fixture_crash(d, 2, SIM_CRASH_POWER);
    script_require(s, set_role(d, 2, MEMBER_STEADY) == 0, "a node that is down becomes steady");
    fixture_run_for(d, SOON_MS);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    put_files(d, "file");
    fixture_end(d);
}

/* The server misses its own removal. When it returns, the only voter needs the laptop as a second source. */
void scenario_part_time_confirms(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 4, .bits = 1, .part_time = HOST(4), .out_after_ms = GRACE_MS});
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_run_for(d, GRACE_MS + 2 * SOON_MS);
    script_expect(s, fixture_member(d, 1, CLIENT_DRAIN, 2, true) == 0, "a server cannot be drained");
    fixture_run_for(d, 2 * SOON_MS);
    const struct raft_config config = fixture_info(d, 1, GROUPS_ROOT + 1).config;
    const struct raft_replica *laptop = raft_config_find_node(&config, 4);
    script_require(s, config.count == 2 && laptop && laptop->flags == RAFT_LEARNER, "one voter and a learner are left");
    fixture_start(d, 3);
    fixture_wait_healthy(d);
    fixture_end(d);
}

/* The server receives from the laptop before it can send to it. */
void scenario_part_time_half_link(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 2, .witnesses = HOST(2)});
    fixture_crash(d, 2, SIM_CRASH_POWER);
    fixture_run_for(d, SOON_MS);
    script_require(s, set_role(d, 2, MEMBER_PART_TIME) == 0, "the absent node becomes a laptop");
    fixture_run_for(d, SOON_MS);
    script_require(s, fixture_info(d, 1, GROUPS_ROOT + 1).config.count == 1, "it has no replica");
    fixture_block(d, 1, 2, true);
    fixture_start(d, 2);
    fixture_run_for(d, 2000);
    fixture_block(d, 1, 2, false);
    fixture_run_for(d, 2 * SOON_MS);
    script_expect(s, fixture_info(d, 2, GROUPS_ROOT + 1).here, "the laptop gets no replica");
    fixture_end(d);
}

void scenario_part_time_repair(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 5, .bits = 4, .part_time = HOST(5), .out_after_ms = 10 * GRACE_MS});
    const struct raft_config root = fixture_info(d, fixture_leader(d, GROUPS_ROOT), GROUPS_ROOT).config;
    uint32_t lost = 1;
    while (raft_config_find_node(&root, lost)) {
        lost++;
    }
    fixture_crash(d, 5, SIM_CRASH_POWER);
    fixture_crash(d, lost, SIM_CRASH_POWER);
    fixture_run_for(d, 10 * GRACE_MS + 2 * SOON_MS);
    for (uint32_t group = 1; group <= 1u << d->stage.swarm.bits; group++) {
        for (uint32_t node = 1; node <= 4; node++) {
            const struct groups_info info = fixture_info(d, node, group);
            const bool waits = raft_config_find_node(&info.config, lost) && !raft_config_find_node(&info.config, 5);
            script_expect(s, !info.leading || !waits, "group %" PRIu32 " is not repaired", group);
        }
    }
    fixture_end(d);
}

void scenario_role_changes(struct script *s) {
    static const struct {
        uint32_t node;
        enum member_role role;
    } changes[] = {{1, MEMBER_PART_TIME}, {2, MEMBER_PART_TIME}, {2, MEMBER_WITNESS}, {1, MEMBER_WITNESS},
                   {1, MEMBER_STEADY},    {3, MEMBER_PART_TIME}, {2, MEMBER_STEADY}};
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 1});
    script_require(s,
                   fixture_storage(d, 1, "photos", &(const struct storage_policy){.storage_class = STORAGE_CODED}) == 0,
                   "a bucket is coded");
    put_files(d, "photos/file");
    for (size_t i = 0; i < COUNT_OF(changes); i++) {
        const uint32_t node = changes[i].node;
        script_expect(s, set_role(d, node, changes[i].role) == 0, "change %zu is refused", i);
        put_files(d, "file");
        fixture_wait_healthy(d);
        fixture_run_for(d, SOON_MS);
        const struct groups_info info = fixture_info(d, fixture_leader(d, 1), 1);
        script_expect(s, sim_roles_settled(&d->stage.swarm, &info.config, 3), "wrong voters after change %zu", i);
        script_expect(s, changes[i].role == MEMBER_STEADY || !leads(d, node), "demoted node %" PRIu32 " leads", node);
        get_files(d, node, "photos/file");
    }
    fixture_end(d);
}

void scenario_role_keeps_copies(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 3, .bits = 1, .witnesses = HOST(3), .out_after_ms = GRACE_MS});
    fixture_crash(d, 2, SIM_CRASH_POWER);
    fixture_run_for(d, 3 * GRACE_MS);
    script_expect(s, !is_out(d, 2), "one of two servers is out");
    put_files(d, "file");
    fixture_end(d);
}
