/*
 * Scenarios about the expiry of leases in spaces. Only the leader knows of renewals, so a new leader must neither end a
 * renewed lease early nor keep an abandoned one forever.
 */
#include "crypto/errors.h"
#include "simnet/scenarios/space_exchange.h"
#include "simnet/scenarios/scenarios.h"

#define SPACE "drill/held"
#define MANY 1000

static int renew(struct sim_fixture *d, uint32_t node, uint64_t lease) {
    return space_exchange_status(space_send_renewal(d, node, SPACE, lease));
}

static uint32_t leader_of(struct sim_fixture *d) {
    return fixture_leader(d, space_test_group(d, SPACE));
}

static uint64_t commit_of(struct sim_fixture *d) {
    return fixture_info(d, leader_of(d), space_test_group(d, SPACE)).commit;
}

/*
 * Each leader is replaced before the lease would expire. If each new leader restarted its full term, it would never
 * expire.
 */
void scenario_lease_flapping(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    uint64_t lease = space_grant_wait(d, 1, SPACE, 9000);
    for (int i = 0; i < 6; i++) {
        uint32_t leader = leader_of(d);
        fixture_isolate(d, leader, true);
        fixture_run_for(d, 4000);
        fixture_isolate(d, leader, false);
        script_expect(s, renew(d, fixture_other(d, leader, 0), lease) == 0, "a renewed lease expires");
    }
    for (int i = 0; i < 6; i++) {
        uint32_t leader = leader_of(d);
        fixture_isolate(d, leader, true);
        fixture_run_for(d, 4000);
        fixture_isolate(d, leader, false);
    }
    script_expect(s, renew(d, 1, lease) == ERR_EXPIRED, "leader changes keep an abandoned lease alive");
    fixture_end(d);
}

/* Only before protocol 11 does an arc take its downtime from the wall clocks. */
static struct sim_fixture *counting_downtime(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s,
        &(const struct fixture_options){.nodes = 3, .bits = SPACE_TEST_BITS, .protocol_cap = STORED_CLOCK_JUMPS - 1});
    fixture_run_for(d, 15000);
    return d;
}

/* All nodes restart with their clocks a minute ahead. The apparent downtime must not expire the lease. */
void scenario_lease_restarts(struct script *s) {
    struct sim_fixture *d = counting_downtime(s);
    uint64_t lease = space_grant_wait(d, 1, SPACE, 9000);
    uint32_t leader = leader_of(d);
    fixture_isolate(d, leader, true); /* The next leader records a doubt on the lease. */
    fixture_run_for(d, 2500);
    fixture_isolate(d, leader, false);
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_crash(d, node, SIM_CRASH_PROCESS);
        fixture_set_clock(d, node, 60000);
    }
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_start(d, node);
    }
    fixture_run_for(d, 3000);
    for (int i = 0; i < 4; i++) {
        script_expect(s, renew(d, 1, lease) == 0, "a wall clock step expires a lease");
        fixture_run_for(d, 2000);
    }
    fixture_end(d);
}

/*
 * After such a restart, the first leader stamps an entry with its estimate of the time. The next leader must not expire
 * the lease by that estimate.
 */
void scenario_lease_guessed(struct script *s) {
    struct sim_fixture *d = counting_downtime(s);
    uint64_t lease = space_grant_wait(d, 1, SPACE, 9000);
    uint32_t leader = leader_of(d);
    fixture_isolate(d, leader, true);
    fixture_run_for(d, 2500);
    fixture_isolate(d, leader, false);
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_crash(d, node, SIM_CRASH_PROCESS);
        fixture_set_clock(d, node, 60000);
        fixture_start(d, node);
    }
    fixture_run_for(d, 2000);
    (void)space_grant_wait(d, 1, SPACE, 2000);
    leader = leader_of(d);
    fixture_isolate(d, leader, true);
    fixture_run_for(d, 2000);
    script_expect(s, renew(d, fixture_other(d, leader, 0), lease) == 0,
                  "a lease expires by an earlier leader's estimate of the time");
    fixture_isolate(d, leader, false);
    fixture_end(d);
}

/*
 * An isolated leader stamps an entry that never commits. The others restart, so their time lacks the idle period before
 * that. When the old leader leads again, it must continue from their time.
 */
void scenario_lease_replaced_stamp(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    const uint32_t leader = leader_of(d);
    const uint64_t lease = space_grant_wait(d, leader, SPACE, 50000);
    fixture_run_for(d, 45000);
    script_require(s, renew(d, leader, lease) == 0, "the lease is renewed");

    fixture_isolate(d, leader, true);
    (void)space_send_step(d, leader, SPACE, step_put("other", "1", 0));
    for (uint32_t node = 1; node <= 3; node++) {
        if (node != leader) {
            fixture_crash(d, node, SIM_CRASH_PROCESS);
            fixture_start(d, node);
        }
    }
    fixture_run_for(d, 8000);
    fixture_isolate(d, leader, false);
    fixture_run_for(d, 35000);
    script_require(s, leader_of(d) == leader, "the leadership returns");
    script_expect(s, renew(d, leader, lease) == 0, "a lease expires by the stamp of a replaced entry");
    fixture_end(d);
}

/*
 * An isolated leader decides to expire a lease, which is then renewed through the next leader. The old decision must
 * have no effect.
 */
void scenario_lease_ended_late(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    uint32_t leader = leader_of(d), other = fixture_other(d, leader, 0);
    uint64_t lease = space_grant_wait(d, leader, SPACE, 2000);
    fixture_run_for(d, 2100);
    fixture_isolate(d, leader, true); /* Just before it expires the lease. */
    for (int i = 0; i < 8; i++) {
        fixture_run_for(d, 900);
        script_expect(s, renew(d, other, lease) == 0, "a lease expires when its leader is lost");
    }
    fixture_isolate(d, leader, false);
    for (int i = 0; i < 12; i++) {
        fixture_run_for(d, 900);
        script_expect(s, renew(d, other, lease) == 0, "a deposed leader expires a lease");
    }
    fixture_end(d);
}

/* A renewal arrives while the lease's expiry is being written to slow disks. If it succeeds, the lease must live. */
void scenario_lease_renewed_late(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    bool lost = false;
    for (uint64_t late_ms = 0; late_ms < 1500; late_ms += 100) {
        uint64_t lease = space_grant_wait(d, 1, SPACE, 2000);
        fixture_run_for(d, 1500);
        fixture_slow(d, DISK_LOG, 200);
        fixture_run_for(d, 700 + late_ms);
        const struct space_exchange *q = space_send_renewal(d, 1, SPACE, lease);
        fixture_run_for(d, 300);
        fixture_slow(d, DISK_LOG, 1);
        int status = space_exchange_status(q);
        fixture_run_for(d, 500);
        lost = lost || status == ERR_EXPIRED;
        script_expect(s, status != 0 || renew(d, 1, lease) == 0, "a lease expires after a successful renewal");
    }
    script_require(s, lost, "a renewal comes too late");
    fixture_end(d);
}

struct log_end {
    struct sim_fixture *sim_fixture;
    uint32_t node;
    uint64_t index;
};

static bool log_reaches(const void *ctx) {
    const struct log_end *e = ctx;
    struct groups_summary summary;
    struct raft_status st;
    groups_summary(node_groups(swarm_node(&e->sim_fixture->stage.swarm, e->node)->node),
                   space_test_group(e->sim_fixture, SPACE), &summary);
    raft_status(summary.raft, &st);
    return st.last >= e->index;
}

/*
 * A new leader's doubt commits after the leader has stopped waiting for it. The next renewal must clear the doubt, or
 * the following leader would count the lease's time from it.
 */
static void renew_after_doubt(struct sim_fixture *d) {
    struct script *s = d->script;
    uint64_t lease = space_grant_wait(d, 1, SPACE, 40000);
    fixture_run_for(d, 1000);
    uint32_t first = leader_of(d);
    fixture_crash(d, first, SIM_CRASH_PROCESS);
    uint32_t second = leader_of(d);
    const struct log_end doubt = {d, second, lease + 2}; /* Follows the first entry of the new term. */
    script_require(s, fixture_run_until(d, SPACE_TEST_TIMEOUT_MS, log_reaches, &doubt),
                   "the new leader doubts the lease");
    fixture_pause_one(d, second, 21000);
    fixture_pause_one(d, fixture_other(d, first, second), 21000);
    fixture_run_for(d, 21050);
    script_expect(s, renew(d, second, lease) == 0, "a lease expires after half of its time");
    fixture_start(d, first);
    (void)space_put_wait(d, second, SPACE, "other", "1"); /* Gives the restarted node the group's time. */
    fixture_run_for(d, 3000);
    fixture_isolate(d, second, true);
    fixture_run_for(d, 30000);
    script_expect(s, renew(d, first, lease) == 0, "a lease expires by a doubt from before its renewal");
    fixture_isolate(d, second, false);
    fixture_run_for(d, 15000);
}

/* Several times, because a leader often loses its term in such a pause. */
void scenario_lease_doubt_no_response(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    for (int i = 0; i < 4; i++) {
        renew_after_doubt(d);
    }
    fixture_end(d);
}

/* A lease must survive a fault of its leader while it is renewed, and expire afterwards. */
static void outlive(struct script *s, void (*happens)(struct sim_fixture *d, uint32_t leader)) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    uint32_t leader = leader_of(d), other = fixture_other(d, leader, 0);
    uint64_t lease = space_grant_wait(d, other, SPACE, 4000);
    happens(d, leader);
    for (int i = 0; i < 20; i++) {
        fixture_run_for(d, 1000);
        script_expect(s, renew(d, other, lease) == 0, "a renewed lease expires");
    }
    fixture_run_for(d, 10000);
    script_expect(s, renew(d, other, lease) == ERR_EXPIRED, "a lease outlives twice its time");
    fixture_end(d);
}

static void clocks_step(struct sim_fixture *d, uint32_t leader) {
    (void)leader;
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_set_clock(d, node, 3600000);
    }
}

static void leader_sleeps(struct sim_fixture *d, uint32_t leader) {
    if (!d->script->failed) {
        sim_host_sleep(fixture_host(d, leader), sim_now_us(d->stage.swarm.sim) + 10 * (uint64_t)SIM_SECOND);
    }
}

static void sync_hangs(struct sim_fixture *d, uint32_t leader) {
    fixture_hang_one(d, leader, DISK_LOG, 10000);
    (void)space_send_step(d, leader, SPACE, step_put("other", "1", 0)); /* Gives the log something to sync. */
}

void scenario_lease_clock_step(struct script *s) {
    outlive(s, clocks_step);
}

void scenario_lease_sleep(struct script *s) {
    outlive(s, leader_sleeps);
}

void scenario_lease_sync_hangs(struct script *s) {
    outlive(s, sync_hangs);
}

/* The renewals arrive while the node is paused, so they share one query. The middle one names no lease. */
void scenario_lease_kept_alive(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    uint64_t first = space_grant_wait(d, 1, SPACE, 8000), second = space_grant_wait(d, 1, SPACE, 8000),
             commit = commit_of(d);
    for (int i = 0; i < 3; i++) {
        fixture_run_for(d, 7700);
        const struct space_exchange *a = space_send_renewal(d, 1, SPACE, first);
        const struct space_exchange *none = space_send_renewal(d, 1, SPACE, second + 1);
        const struct space_exchange *b = space_send_renewal(d, 1, SPACE, second);
        fixture_pause_one(d, 1, 10);
        script_expect(s, space_exchange_status(a) == 0 && space_exchange_status(b) == 0, "a lease expires early");
        script_expect(s, space_exchange_status(none) == ERR_EXPIRED, "a lease that was never granted is renewed");
    }
    /* One entry may come from the periodic comparison of the replicas. */
    script_expect(s, commit_of(d) <= commit + 1, "renewals are written to the log");
    fixture_end(d);
}

void scenario_lease_detached(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 1);
    uint64_t other = space_grant_wait(d, 1, SPACE, 60000), lease = space_grant_wait(d, 1, SPACE, 2000);
    const struct space_step attach[] = {step_put("a", "1", lease), step_put("b", "1", lease)};
    const struct space_step detach[] = {step_put("a", "2", 0), step_put("b", "2", other)};
    (void)space_exchange_revision(space_send_steps(d, 1, SPACE, 0, attach, 2));
    (void)space_exchange_revision(space_send_steps(d, 1, SPACE, 0, detach, 2));
    fixture_run_for(d, 3000);
    space_exchange_expect_text(space_send_keys(d, 1, SPACE, 0), "a=2 b=2 ");
    script_expect(s, space_exchange_status(space_send_step(d, 1, SPACE, attach[0])) == ERR_EXPIRED,
                  "a key is attached to an expired lease");
    fixture_end(d);
}

/* One lease expires on time, and all others while the node is paused. */
void scenario_lease_mass_end(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 1);
    const struct client_message list = {.kind = CLIENT_SPACES, .u.spaces.from_start = true};
    (void)space_grant_wait(d, 1, SPACE, 2000);
    for (int i = 0; i < MANY; i++) {
        (void)space_send_step(d, 1, SPACE, step_of(SPACE_GRANT, "", 5000));
    }
    fixture_run_for(d, 4000);
    uint64_t commit = commit_of(d);
    fixture_pause(d, 6000);
    fixture_run_for(d, 300);
    script_expect(s, space_exchange_wait(space_send_step(d, 1, SPACE, step_put("a", "1", 0)), 200),
                  "a mass expiry delays a request");
    fixture_run_for(d, 700);
    const struct space_exchange *q = space_send_message(d, 1, &list);
    (void)space_exchange_revision(q);
    script_expect(s, q->state.leases == 0, "a mass expiry takes more than a second");
    script_expect(s, q->state.late_ends == MANY, "%u expiries are counted as late", (unsigned)q->state.late_ends);
    script_expect(s, commit_of(d) <= commit + MANY / 100, "a mass expiry takes many log entries");
    fixture_end(d);
}

/* An isolated leader may serve file reads under its read lease, but no request on which a lock depends. */
void scenario_lease_by_quorum(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .read_lease = true});
    fixture_run_for(d, 15000);
    uint32_t leader = leader_of(d);
    uint64_t lease = space_grant_wait(d, leader, SPACE, 9000);
    for (int i = 0; i < 2; i++) {
        (void)renew(d, leader, lease); /* Its quorum round also renews the read lease. */
    }
    fixture_isolate(d, leader, true);
    script_require(s, fixture_wait_response(d, fixture_send(d, leader, USER_STAT, "file", 0, CLIENT_ANY), 50),
                   "the read lease holds");
    const struct space_exchange *q =
        s->seed % 2 ? space_send_renewal(d, leader, SPACE, lease) : space_send_keys(d, leader, SPACE, 0);
    script_expect(s, !space_exchange_wait(q, 1000), "the read lease serves a request on which a lock depends");
    fixture_end(d);
}
