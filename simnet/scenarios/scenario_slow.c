/* Disks whose syncs take seconds: the swarm becomes slower, and does not stop (I14). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "simnet/runner/redundancy.h"
#include "simnet/runner/slowness.h"
#include "simnet/scenarios/remedies.h"
#include "simnet/scenarios/scenarios.h"

#define BITS 3
#define GROUPS ((1u << BITS) + 1)
#define SLOW_NODE 2
#define SETTLE_MS 90000
#define CRAWLING_US (12 * SIM_SECOND)
#define DAY_MS INT64_C(86400000)
#define FAILOVER_MS 2000
#define MOVERS 6
#define MOVE_SECONDS_MAX 180
#define PATIENCE_SECONDS 50 /* Syncs of three seconds extend a transaction's 20 seconds to more than this. */

static struct sim_fixture *form(struct script *s, uint32_t nodes) {
    return sim_fixture_new(
        s, &(const struct fixture_options){.nodes = nodes, .bits = BITS, .out_after_ms = nodes == 4 ? 60000 : 0});
}

static void endure(struct sim_fixture *d, const struct slowness *fault) {
    d->script->failed = d->script->failed || !slowness_check(&d->stage, fault);
}

static uint32_t count_led(struct sim_fixture *d, uint32_t node) {
    uint32_t count = 0;
    for (uint32_t group = 0; group < GROUPS; group++) {
        count += fixture_info(d, node, group).leading;
    }
    return count;
}

static uint64_t sum_terms(struct sim_fixture *d) {
    uint64_t sum = 0;
    for (uint32_t group = 0; group < GROUPS; group++) {
        sum += fixture_term(d, group);
    }
    return sum;
}

void scenario_slow_leader(struct script *s) {
    struct sim_fixture *d = form(s, 3);
    struct slowness fault = {.hosts = 1 << SLOW_NODE, .sync_us = 3 * SIM_SECOND};
    fixture_run_for(d, SETTLE_MS);
    const uint32_t share = count_led(d, SLOW_NODE);
    script_require(s, share > 0, "the node leads a group");
    endure(d, &fault);
    const uint64_t terms = sum_terms(d);
    endure(d, &fault);
    fixture_run_for(d, SETTLE_MS);
    script_expect(s, count_led(d, SLOW_NODE) == 0, "the slow node leads");
    script_expect(s, sum_terms(d) == terms, "leadership keeps moving");
    script_expect(s, fixture_remedy(d, "slow") == REMEDY_CHECK_SLOW_DISK, "the status does not name the slow disk");

    sim_disk_repair(fixture_host(d, SLOW_NODE));
    fixture_run_for(d, SETTLE_MS);
    script_expect(s, count_led(d, SLOW_NODE) == share, "an idle node that has recovered gets no leadership");
    fault.victim = 1;
    fault.crash_after_us = s->seed % 4 * 10 * SIM_SECOND;
    endure(d, &fault);
    fixture_end(d);
}

/* The two other voters are a fast quorum, but neither may lead. Then one of them may, and has a wrong clock. */
void scenario_slow_leader_stays(struct script *s) {
    const struct member_settings away = {.which = SETTING_AWAY, .away_for_ms = 3600000};
    struct sim_fixture *d = form(s, 3);
    script_require(s, fixture_set(d, 1, 1, &away) == 0 && fixture_set(d, 1, 3, &away) == 0,
                   "two nodes are in maintenance");
    fixture_run_for(d, SETTLE_MS);
    endure(d, &(const struct slowness){
                  .hosts = 1 << SLOW_NODE, .sync_us = 3 * SIM_SECOND, .crash_after_us = 60 * SIM_SECOND});
    fixture_run_for(d, SETTLE_MS);
    script_expect(s, count_led(d, SLOW_NODE) == GROUPS, "the slow node does not lead what no other can");

    sim_host_set_wall(fixture_host(d, 1), -DAY_MS);
    fixture_run_for(d, SETTLE_MS);
    script_require(s, fixture_set(d, 1, 1, &(const struct member_settings){.which = SETTING_AWAY}) == 0,
                   "one maintenance ends");
    fixture_run_for(d, SETTLE_MS);
    script_expect(s, count_led(d, 1) == GROUPS, "a wrong clock outweighs a slow disk");
    const uint64_t terms = sum_terms(d);
    fixture_run_for(d, SETTLE_MS);
    script_expect(s, sum_terms(d) == terms, "leadership keeps moving");
    sim_host_set_wall(fixture_host(d, 1), 0);
    fixture_end(d);
}

void scenario_slow_quorum(struct script *s) {
    static const uint64_t syncs_us[] = {800 * SIM_MS, 2 * SIM_SECOND, SLOWNESS_SYNC_US_MAX};
    for (size_t i = 0; i < COUNT_OF(syncs_us) && !s->failed; i++) {
        struct sim_fixture *d = form(s, (s->seed + i) % 3 == 0 ? 5 : 3);
        endure(d, &(const struct slowness){.hosts = UINT64_MAX,
                                           .sync_us = syncs_us[i],
                                           .victim = 1 + (uint32_t)(s->seed % 3),
                                           .crash = s->seed % 2 == 0 ? SIM_CRASH_POWER : SIM_CRASH_PROCESS,
                                           .crash_after_us = prng_mix(s->seed + i) % (40 * SIM_SECOND)});
        fixture_end(d);
    }
}

static struct user_request request_of_mover(enum user_kind kind, uint32_t mover) {
    struct user_request q = {.kind = kind, .timeout_us = MOVE_SECONDS_MAX * (uint64_t)SIM_SECOND};
    snprintf(q.name, sizeof(q.name), "moves/%" PRIu32, mover);
    return q;
}

static int finish(struct sim_fixture *d, const struct user_request *q, struct fixture_untracked *call) {
    fixture_untracked(d, 1, q, call);
    fixture_wait_untracked(d, call);
    return call->result.status;
}

/* A move may lose to the others until its time is over. A mere timeout would leave its outcome unknown. */
static void await_moves(struct sim_fixture *d, const struct fixture_untracked *moves) {
    for (uint32_t second = 0; second < MOVE_SECONDS_MAX; second++) {
        for (uint32_t i = 0; i < MOVERS; i++) {
            const int status = moves[i].received ? moves[i].result.status : 0;
            const bool may_be_busy = second >= PATIENCE_SECONDS;
            script_expect(d->script, status == 0 || (status == ERR_BUSY && may_be_busy),
                          "a move returns %s after %" PRIu32 " s", err_name(status), second);
        }
        fixture_run_for(d, 1000);
    }
}

/* All moves have the same target, so their transactions abort each other and restart. */
void scenario_slow_moves(struct script *s) {
    struct sim_fixture *d = form(s, 3);
    struct fixture_untracked *moves = calloc(MOVERS, sizeof(*moves));
    CHECK(moves);
    for (uint32_t node = 1; node <= 3; node++) {
        sim_disk_slow_syncs(fixture_host(d, node), SLOWNESS_SYNC_US_MAX);
    }
    for (uint32_t i = 0; i < MOVERS; i++) {
        struct user_request put = request_of_mover(USER_PUT, i);
        put.content = i + 1;
        put.size = 100;
        script_require(s, finish(d, &put, &moves[i]) == 0, "a file is stored");
    }

    for (uint32_t i = 0; i < MOVERS; i++) {
        struct user_request move = request_of_mover(USER_MOVE, i);
        snprintf(move.after, sizeof(move.after), "moves/%d", MOVERS);
        fixture_untracked(d, 1 + i % 3, &move, &moves[i]);
    }
    await_moves(d, moves);

    for (uint32_t i = 0; i <= MOVERS; i++) {
        struct user_request q = request_of_mover(USER_GET, i);
        const bool has_moved = i < MOVERS && moves[i].result.status == 0;
        script_expect(s, finish(d, &q, &moves[0]) == (has_moved ? ERR_NOT_FOUND : 0),
                      "the names differ from the results of the moves");
        q.kind = USER_REMOVE; /* The final listings must not find these files. */
        q.now = true;
        (void)finish(d, &q, &moves[0]);
    }
    fixture_end(d);
    free(moves);
}

/* One long sync does not make a disk slow, so the next one is noticed as soon as the first. */
void scenario_hang_after_hang(struct script *s) {
    struct sim_fixture *d = form(s, 3);
    const uint32_t group = fixture_group(d, "photos/a");
    fixture_run_for(d, SETTLE_MS);
    const uint32_t leader = fixture_leader(d, group);
    for (int i = 0; i < 2 && !s->failed; i++) {
        script_expect(s, fixture_leader(d, group) == leader, "the leadership does not return after one hang");
        fixture_hang(d, leader, 8000);
        (void)fixture_send(d, fixture_other(d, leader, 0), USER_PUT, "photos/a", 100, CLIENT_ANY);
        script_expect(s, fixture_other_leader(d, group, leader, 2 * FAILOVER_MS) != 0, "a hang is noticed late");
        fixture_run_for(d, 20000);
    }
    fixture_end(d);
}

/* Two pauses of a shared storage make all disks slow. Many short writes then show that a new pause is a hang. */
void scenario_hang_after_pauses(struct script *s) {
    struct sim_fixture *d = form(s, 3);
    const uint32_t group = fixture_group(d, "photos/a");
    fixture_run_for(d, SETTLE_MS);
    for (int pause = 0; pause < 2; pause++) {
        for (uint32_t node = 1; node <= 3; node++) {
            fixture_hang(d, node, 2500);
        }
        for (int i = 0; i < 40; i++) {
            script_expect(s, fixture_put(d, 1, "photos/a", 100) == 0, "a put fails");
        }
        fixture_run_for(d, 3000);
    }
    const uint32_t leader = fixture_leader(d, group);
    script_require(s, fixture_fact(d, FACT_SLOW_DISK, leader).value > 0, "the leader's disk counts as slow");
    fixture_hang(d, leader, 20000);
    (void)fixture_send(d, fixture_other(d, leader, 0), USER_PUT, "photos/a", 100, CLIENT_ANY);
    script_expect(s, fixture_other_leader(d, group, leader, 3 * FAILOVER_MS) != 0, "a hang is noticed late");
    fixture_run_for(d, 20000);
    fixture_end(d);
}

/* Returns the time in which the status promises to mark the node out, or 0 if it does not call the node stalled. */
static uint64_t promised_ms(struct sim_fixture *d) {
    return fixture_fact(d, FACT_STALLED, SLOW_NODE).other;
}

static bool is_out(struct sim_fixture *d) {
    const struct swarm_node *observer = swarm_node(&d->stage.swarm, 1);
    return d->script->failed || members_find(node_members(observer->node), SLOW_NODE)->state == MEMBER_OUT;
}

/* In odd seeds, the disk works well for a few seconds between its long syncs. */
static void crawl(struct sim_fixture *d, uint32_t second) {
    char name[USER_NAME_SIZE];
    const bool rests = d->script->seed % 2 == 1 && second % 16 >= 12;
    snprintf(name, sizeof(name), "photos/%u", (unsigned)second % 16);
    sim_disk_slow_syncs(fixture_host(d, SLOW_NODE), rests ? 0 : CRAWLING_US);
    (void)fixture_send(d, 1, USER_PUT, name, 100, CLIENT_ANY);
    fixture_run_for(d, 1000);
}

void scenario_crawling_disk(struct script *s) {
    struct sim_fixture *d = form(s, 4);
    const struct sim *sim = d->stage.swarm.sim;
    uint64_t due_ms = 0;
    uint32_t second = 0;
    for (; second < 45; second++) {
        crawl(d, second);
    }
    for (; second < 150 && !is_out(d); second++) {
        const uint64_t left_ms = promised_ms(d), now_ms = sim_now_us(sim) / SIM_MS;
        due_ms = due_ms == 0 ? now_ms + left_ms : due_ms;
        script_expect(s, now_ms + left_ms < due_ms + 5000, "the status postpones its promise");
        script_expect(s, left_ms > 0 || now_ms + 5000 > due_ms, "the status withdraws its promise");
        crawl(d, second);
    }
    for (const uint32_t end = second + 120; second < end && !s->failed; second++) {
        script_expect(s, is_out(d), "the node is not out");
        crawl(d, 0);
    }
    fixture_end(d);
}
