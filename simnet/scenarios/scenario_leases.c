/*
 * Scenarios about the expiry of leases in spaces. Only the leader knows of renewals, so a new leader must neither end a
 * renewed lease early nor keep an abandoned one forever.
 */
#include "crypto/errors.h"
#include "simnet/scenarios/asking.h"
#include "simnet/scenarios/scenarios.h"

#define SPACE "drill/held"
#define MANY 1000

static int renew(struct drill *d, uint32_t node, uint64_t lease) {
    return question_status(ask_renewal(d, node, SPACE, lease));
}

static uint32_t leader_of(struct drill *d) {
    return drill_leader(d, ask_group_of(d, SPACE));
}

static uint64_t commit_of(struct drill *d) {
    return drill_info(d, leader_of(d), ask_group_of(d, SPACE)).commit;
}

/*
 * Each leader is replaced before the lease would expire. If each new leader restarted its full term, it would never
 * expire.
 */
void scenario_lease_flapping(struct script *s) {
    struct drill *d = ask_drill(s, 3);
    uint64_t lease = ask_lease(d, 1, SPACE, 9000);
    for (int i = 0; i < 6; i++) {
        uint32_t leader = leader_of(d);
        drill_isolate(d, leader, true);
        drill_pass(d, 4000);
        drill_isolate(d, leader, false);
        script_expect(s, renew(d, drill_other(d, leader, 0), lease) == 0, "a renewed lease expires");
    }
    for (int i = 0; i < 6; i++) {
        uint32_t leader = leader_of(d);
        drill_isolate(d, leader, true);
        drill_pass(d, 4000);
        drill_isolate(d, leader, false);
    }
    script_expect(s, renew(d, 1, lease) == ERR_EXPIRED, "leader changes keep an abandoned lease alive");
    drill_end(d);
}

/* All nodes restart with their clocks a minute ahead. The apparent downtime must not expire the lease. */
void scenario_lease_restarts(struct script *s) {
    struct drill *d = ask_drill(s, 3);
    uint64_t lease = ask_lease(d, 1, SPACE, 9000);
    uint32_t leader = leader_of(d);
    drill_isolate(d, leader, true); /* The next leader records a doubt on the lease. */
    drill_pass(d, 2500);
    drill_isolate(d, leader, false);
    for (uint32_t node = 1; node <= 3; node++) {
        drill_crash(d, node, SIM_CRASH_PROCESS);
        drill_set_clock(d, node, 60000);
    }
    for (uint32_t node = 1; node <= 3; node++) {
        drill_start(d, node);
    }
    drill_pass(d, 3000);
    for (int i = 0; i < 4; i++) {
        script_expect(s, renew(d, 1, lease) == 0, "a wall clock step expires a lease");
        drill_pass(d, 2000);
    }
    drill_end(d);
}

/*
 * After such a restart, the first leader stamps an entry with its estimate of the time. The next leader must not expire
 * the lease by that estimate.
 */
void scenario_lease_guessed(struct script *s) {
    struct drill *d = ask_drill(s, 3);
    uint64_t lease = ask_lease(d, 1, SPACE, 9000);
    uint32_t leader = leader_of(d);
    drill_isolate(d, leader, true);
    drill_pass(d, 2500);
    drill_isolate(d, leader, false);
    for (uint32_t node = 1; node <= 3; node++) {
        drill_crash(d, node, SIM_CRASH_PROCESS);
        drill_set_clock(d, node, 60000);
        drill_start(d, node);
    }
    drill_pass(d, 2000);
    (void)ask_lease(d, 1, SPACE, 2000);
    leader = leader_of(d);
    drill_isolate(d, leader, true);
    drill_pass(d, 2000);
    script_expect(s, renew(d, drill_other(d, leader, 0), lease) == 0,
                  "a lease expires by an earlier leader's estimate of the time");
    drill_isolate(d, leader, false);
    drill_end(d);
}

/*
 * An isolated leader decides to expire a lease, which is then renewed through the next leader. The old decision must
 * have no effect.
 */
void scenario_lease_ended_late(struct script *s) {
    struct drill *d = ask_drill(s, 3);
    uint32_t leader = leader_of(d), other = drill_other(d, leader, 0);
    uint64_t lease = ask_lease(d, leader, SPACE, 2000);
    drill_pass(d, 2100);
    drill_isolate(d, leader, true); /* Just before it expires the lease. */
    for (int i = 0; i < 8; i++) {
        drill_pass(d, 900);
        script_expect(s, renew(d, other, lease) == 0, "a lease expires when its leader is lost");
    }
    drill_isolate(d, leader, false);
    for (int i = 0; i < 12; i++) {
        drill_pass(d, 900);
        script_expect(s, renew(d, other, lease) == 0, "a deposed leader expires a lease");
    }
    drill_end(d);
}

/* A renewal arrives while the lease's expiry is being written to slow disks. If it succeeds, the lease must live. */
void scenario_lease_renewed_late(struct script *s) {
    struct drill *d = ask_drill(s, 3);
    bool lost = false;
    for (uint64_t late_ms = 0; late_ms < 1500; late_ms += 100) {
        uint64_t lease = ask_lease(d, 1, SPACE, 2000);
        drill_pass(d, 1500);
        drill_slow(d, DISK_LOG, 200);
        drill_pass(d, 700 + late_ms);
        const struct question *q = ask_renewal(d, 1, SPACE, lease);
        drill_pass(d, 300);
        drill_slow(d, DISK_LOG, 1);
        int status = question_status(q);
        drill_pass(d, 500);
        lost = lost || status == ERR_EXPIRED;
        script_expect(s, status != 0 || renew(d, 1, lease) == 0, "a lease expires after a successful renewal");
    }
    script_arose(s, lost, "a renewal comes too late");
    drill_end(d);
}

struct log_end {
    struct drill *drill;
    uint32_t node;
    uint64_t index;
};

static bool log_reaches(const void *ctx) {
    const struct log_end *e = ctx;
    struct groups_glance glance;
    struct raft_status st;
    groups_glance(node_groups(swarm_node(&e->drill->stage.swarm, e->node)->node), ask_group_of(e->drill, SPACE),
                  &glance);
    raft_status(glance.raft, &st);
    return st.last >= e->index;
}

/*
 * A new leader's doubt commits after the leader has stopped waiting for it. The next renewal must clear the doubt, or
 * the following leader would count the lease's time from it.
 */
static void renew_after_doubt(struct drill *d) {
    struct script *s = d->script;
    uint64_t lease = ask_lease(d, 1, SPACE, 40000);
    drill_pass(d, 1000);
    uint32_t first = leader_of(d);
    drill_crash(d, first, SIM_CRASH_PROCESS);
    uint32_t second = leader_of(d);
    const struct log_end doubt = {d, second, lease + 2}; /* Follows the first entry of the new term. */
    script_arose(s, drill_until(d, ASK_ANSWER_MS, log_reaches, &doubt), "the new leader doubts the lease");
    drill_pause_one(d, second, 21000);
    drill_pause_one(d, drill_other(d, first, second), 21000);
    drill_pass(d, 21050);
    script_expect(s, renew(d, second, lease) == 0, "a lease expires after half of its time");
    drill_start(d, first);
    (void)ask_put(d, second, SPACE, "other", "1"); /* Gives the restarted node the group's time. */
    drill_pass(d, 3000);
    drill_isolate(d, second, true);
    drill_pass(d, 30000);
    script_expect(s, renew(d, first, lease) == 0, "a lease expires by a doubt from before its renewal");
    drill_isolate(d, second, false);
    drill_pass(d, 15000);
}

/* Several times, because a leader often loses its term in such a pause. */
void scenario_lease_doubt_unanswered(struct script *s) {
    struct drill *d = ask_drill(s, 3);
    for (int i = 0; i < 4; i++) {
        renew_after_doubt(d);
    }
    drill_end(d);
}

/* A lease must survive a fault of its leader while it is renewed, and expire afterwards. */
static void outlive(struct script *s, void (*happens)(struct drill *d, uint32_t leader)) {
    struct drill *d = ask_drill(s, 3);
    uint32_t leader = leader_of(d), other = drill_other(d, leader, 0);
    uint64_t lease = ask_lease(d, other, SPACE, 4000);
    happens(d, leader);
    for (int i = 0; i < 20; i++) {
        drill_pass(d, 1000);
        script_expect(s, renew(d, other, lease) == 0, "a renewed lease expires");
    }
    drill_pass(d, 10000);
    script_expect(s, renew(d, other, lease) == ERR_EXPIRED, "a lease outlives twice its time");
    drill_end(d);
}

static void clocks_step(struct drill *d, uint32_t leader) {
    (void)leader;
    for (uint32_t node = 1; node <= 3; node++) {
        drill_set_clock(d, node, 3600000);
    }
}

static void leader_sleeps(struct drill *d, uint32_t leader) {
    if (!d->script->failed) {
        sim_host_sleep(drill_host(d, leader), sim_now_us(d->stage.swarm.sim) + 10 * (uint64_t)SIM_SECOND);
    }
}

static void sync_hangs(struct drill *d, uint32_t leader) {
    drill_hang_one(d, leader, DISK_LOG, 10000);
    (void)ask_step(d, leader, SPACE, step_put("other", "1", 0)); /* Gives the log something to sync. */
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
    struct drill *d = ask_drill(s, 3);
    uint64_t first = ask_lease(d, 1, SPACE, 8000), second = ask_lease(d, 1, SPACE, 8000), commit = commit_of(d);
    for (int i = 0; i < 3; i++) {
        drill_pass(d, 7700);
        const struct question *a = ask_renewal(d, 1, SPACE, first);
        const struct question *none = ask_renewal(d, 1, SPACE, second + 1);
        const struct question *b = ask_renewal(d, 1, SPACE, second);
        drill_pause_one(d, 1, 10);
        script_expect(s, question_status(a) == 0 && question_status(b) == 0, "a lease expires early");
        script_expect(s, question_status(none) == ERR_EXPIRED, "a lease that was never granted is renewed");
    }
    /* One entry may come from the periodic comparison of the replicas. */
    script_expect(s, commit_of(d) <= commit + 1, "renewals are written to the log");
    drill_end(d);
}

void scenario_lease_detached(struct script *s) {
    struct drill *d = ask_drill(s, 1);
    uint64_t other = ask_lease(d, 1, SPACE, 60000), lease = ask_lease(d, 1, SPACE, 2000);
    const struct space_step attach[] = {step_put("a", "1", lease), step_put("b", "1", lease)};
    const struct space_step detach[] = {step_put("a", "2", 0), step_put("b", "2", other)};
    (void)question_done(ask_steps(d, 1, SPACE, 0, attach, 2));
    (void)question_done(ask_steps(d, 1, SPACE, 0, detach, 2));
    drill_pass(d, 3000);
    question_tells(ask_keys(d, 1, SPACE, 0), "a=2 b=2 ");
    script_expect(s, question_status(ask_step(d, 1, SPACE, attach[0])) == ERR_EXPIRED,
                  "a key is attached to an expired lease");
    drill_end(d);
}

/* One lease expires on time, and all others while the node is paused. */
void scenario_lease_mass_end(struct script *s) {
    struct drill *d = ask_drill(s, 1);
    const struct client_message list = {.kind = CLIENT_SPACES, .u.spaces.from_start = true};
    (void)ask_lease(d, 1, SPACE, 2000);
    for (int i = 0; i < MANY; i++) {
        (void)ask_step(d, 1, SPACE, step_of(SPACE_GRANT, "", 5000));
    }
    drill_pass(d, 4000);
    uint64_t commit = commit_of(d);
    drill_pause(d, 6000);
    drill_pass(d, 300);
    script_expect(s, question_over(ask_step(d, 1, SPACE, step_put("a", "1", 0)), 200),
                  "a mass expiry delays a request");
    drill_pass(d, 700);
    const struct question *q = ask_message(d, 1, &list);
    (void)question_done(q);
    script_expect(s, q->state.leases == 0, "a mass expiry takes more than a second");
    script_expect(s, q->state.late_ends == MANY, "%u expiries are counted as late", (unsigned)q->state.late_ends);
    script_expect(s, commit_of(d) <= commit + MANY / 100, "a mass expiry takes many log entries");
    drill_end(d);
}

/* An isolated leader may serve file reads under its read lease, but no request on which a lock depends. */
void scenario_lease_by_quorum(struct script *s) {
    struct drill *d = drill_new(s, &(const struct drill_options){.nodes = 3, .read_lease = true});
    drill_pass(d, 15000);
    uint32_t leader = leader_of(d);
    uint64_t lease = ask_lease(d, leader, SPACE, 9000);
    for (int i = 0; i < 2; i++) {
        (void)renew(d, leader, lease); /* Its quorum round also renews the read lease. */
    }
    drill_isolate(d, leader, true);
    script_arose(s, drill_heard(d, drill_ask(d, leader, USER_STAT, "file", 0, CLIENT_ANY), 50), "the read lease holds");
    const struct question *q = s->seed % 2 ? ask_renewal(d, leader, SPACE, lease) : ask_keys(d, leader, SPACE, 0);
    script_expect(s, !question_over(q, 1000), "the read lease serves a request on which a lock depends");
    drill_end(d);
}
