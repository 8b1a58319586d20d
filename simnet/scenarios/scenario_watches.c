/* Scenarios about watches. space_exchange.c checks that there is no gap between a watch's responses. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/service/service.h"
#include "simnet/scenarios/space_exchange.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/rot.h"

#define SPACE "drill/watched"
#define PROGRESS_MS 6000 /* An idle watch reports its revision within this time. */
#define CUT_OFF_MS 10000 /* An isolated node's watch reports that within this time. */
#define QUERY_TIMEOUT_MS 3000
#define FILLS 20         /* Transactions of SPACE_STEPS_MAX keys each, for several pages. */
#define SETTLED_MS 15000 /* The leaders move to their preferred nodes within this time. */
#define PUSH_MS 60       /* On a LAN, a change reaches a waiting client this soon after its writer. */
#define FAILOVER_MS 800  /* The same, counted from the death of the leader. */
#define DETOUR_MS 300    /* The same, if the local replica does not get the change. */
#define HANG_MS 900      /* Shorter than the time after which a disk counts as stalled. */
#define IDLE_MS 30000
#define IDLE_MESSAGES 100 /* Of the leader in that time. Polling needs 240. */

/* Four nodes, so that one of them has no replica. */
struct watching {
    struct sim_fixture *d;
    uint32_t leader, follower, outsider;
};

static struct watching begin_with(struct script *s, struct fixture_options options) {
    options.nodes = 4;
    options.bits = SPACE_TEST_BITS;
    struct watching w = {.d = sim_fixture_new(s, &options)};
    fixture_run_for(w.d, SETTLED_MS);
    uint32_t group = space_test_group(w.d, SPACE);
    w.leader = fixture_leader(w.d, group);
    for (uint32_t node = 1; node <= 4; node++) {
        w.outsider = fixture_info(w.d, node, group).here ? w.outsider : node;
    }
    w.follower = fixture_other(w.d, w.leader, w.outsider);
    script_require(s, w.outsider != 0, "a node has no replica");
    return w;
}

static struct watching begin(struct script *s) {
    return begin_with(s, (struct fixture_options){0});
}

static uint64_t put(const struct watching *w, const char *key, const char *value) {
    return space_put_wait(w->d, w->leader, SPACE, key, value);
}

void scenario_watch_filtered(struct script *s) {
    const struct watching w = begin(s);
    (void)put(&w, "a", "0");
    for (uint32_t node = 1; node <= 4; node++) {
        const struct space_exchange *some = space_send_watch(w.d, node, SPACE, "a", 0);
        const struct space_exchange *none = space_send_watch(w.d, node, SPACE, "z", 0);
        space_exchange_expect_text(some, "reset a=0 ");
        uint64_t middle = put(&w, "a", "1");
        (void)put(&w, "a", "2");
        (void)put(&w, "b", "1");
        fixture_run_for(w.d, 500);
        uint64_t last = put(&w, "a", "0");
        fixture_run_for(w.d, PROGRESS_MS);
        script_expect(s, none->response.revision == last && none->response.age_ms < 1000,
                      "a watch reports no progress");
        space_exchange_expect_text(none, "reset ");
        space_exchange_expect_text(some, "reset a=0 a=1 a=2 a=0 ");
        space_exchange_expect_text(space_send_watch(w.d, 1 + node % 4, SPACE, "a", middle), "a=2 a=0 ");
    }
    fixture_end(w.d);
}

void scenario_watch_recreated(struct script *s) {
    const struct watching w = begin(s);
    uint64_t old = put(&w, "a", "1");
    const struct space_exchange *near = space_send_watch(w.d, w.follower, SPACE, "", 0);
    const struct space_exchange *far = space_send_watch(w.d, w.outsider, SPACE, "", 0);
    space_exchange_expect_text(near, "reset a=1 ");
    space_exchange_expect_text(far, "reset a=1 ");
    space_remove_wait(w.d, w.leader, SPACE);
    space_exchange_expect_text(near, "reset ");
    space_exchange_expect_text(far, "reset ");
    space_exchange_expect_text(space_send_watch(w.d, w.follower, SPACE, "", old), "reset ");
    uint64_t last = put(&w, "b", "1");
    space_exchange_expect_text(near, "reset b=1 ");
    space_exchange_expect_text(far, "reset b=1 ");
    space_exchange_expect_text(space_send_watch(w.d, w.follower, SPACE, "", old), "reset b=1 ");
    space_exchange_expect_text(space_send_watch(w.d, w.follower, SPACE, "", last + 1), "reset b=1 ");
    fixture_pause_one(w.d, w.outsider, 2000); /* It misses the moment at which the space is absent. */
    space_remove_wait(w.d, w.leader, SPACE);
    (void)put(&w, "c", "1");
    space_exchange_expect_text(far, "reset c=1 ");
    fixture_end(w.d);
}

/*
 * The node is isolated a little later in each round. In one of them it already knows that it must reset the watch, but
 * has not yet received the keys.
 */
void scenario_watch_reset_cut(struct script *s) {
    const struct watching w = begin(s);
    uint64_t ahead = put(&w, "a", "1") + 1000;
    fixture_add_latency(w.d, w.outsider, true);
    for (uint64_t ms = 100; ms < 700; ms += 200) {
        const struct space_exchange *q = space_send_watch(w.d, w.outsider, SPACE, "", ahead);
        fixture_run_for(w.d, ms);
        fixture_isolate(w.d, w.outsider, true);
        fixture_run_for(w.d, CUT_OFF_MS);
        fixture_isolate(w.d, w.outsider, false);
        space_exchange_expect_text(q, "reset a=1 ");
    }
    fixture_add_latency(w.d, w.outsider, false);
    fixture_end(w.d);
}

/* The second watch starts during the isolation, at an earlier revision than the node will next read for the first. */
void scenario_watch_cut_off(struct script *s) {
    const struct watching w = begin(s);
    uint64_t old = put(&w, "a", "1");
    const struct client_message resume = {
        .kind = CLIENT_WATCH,
        .u.space = {.name = space_test_text(SPACE), .keys.span = SPACE_PREFIX, .revision = old, .incarnation = old}};
    (void)put(&w, "a", "2");
    const struct space_exchange *first = space_send_watch(w.d, w.outsider, SPACE, "", old);
    space_exchange_expect_text(first, "a=2 ");
    fixture_isolate(w.d, w.outsider, true);
    const struct space_exchange *second = space_send_message(w.d, w.outsider, &resume);
    (void)put(&w, "a", "3");
    fixture_run_for(w.d, CUT_OFF_MS);
    script_expect(s, first->status == ERR_UNAVAILABLE, "a watch does not report that its node is isolated");
    script_expect(s, first->response.age_ms > 3000 && first->response.age_ms < CUT_OFF_MS + 1000,
                  "a watch reports the wrong age while its node is isolated");
    fixture_isolate(w.d, w.outsider, false);
    space_exchange_expect_text(first, "a=2 a=3 ");
    space_exchange_expect_text(second, "a=2 a=3 ");
    fixture_end(w.d);
}

/* The query of the second watch times out just before the isolation ends, and the shared query succeeds first. */
static void fail_beside_shared_query(struct script *s, uint64_t delay_ms) {
    const struct watching w = begin(s);
    const uint64_t old = put(&w, "a", "1");
    const struct client_message resume = {
        .kind = CLIENT_WATCH,
        .u.space = {.name = space_test_text(SPACE), .keys.span = SPACE_PREFIX, .revision = old, .incarnation = old}};
    (void)put(&w, "a", "2");
    space_exchange_expect_text(space_send_watch(w.d, w.outsider, SPACE, "", old), "a=2 ");
    fixture_run_for(w.d, delay_ms);
    fixture_isolate(w.d, w.outsider, true);
    const struct space_exchange *second = space_send_message(w.d, w.outsider, &resume);
    (void)put(&w, "a", "3");
    fixture_run_for(w.d, QUERY_TIMEOUT_MS);
    fixture_isolate(w.d, w.outsider, false);
    space_exchange_expect_text(second, "a=2 a=3 ");
    fixture_end(w.d);
}

void scenario_watch_behind_shared(struct script *s) {
    for (uint64_t delay_ms = 0; delay_ms < PROGRESS_MS; delay_ms += 1000) {
        fail_beside_shared_query(s, delay_ms);
    }
}

void scenario_watch_late_replica(struct script *s) {
    const struct watching w = begin(s);
    space_exchange_expect_text(space_send_watch(w.d, w.follower, SPACE, "", put(&w, "a", "1")), "");
    fixture_isolate(w.d, w.follower, true);
    const struct space_exchange *q = space_send_watch(w.d, w.follower, SPACE, "", put(&w, "a", "2"));
    fixture_run_for(w.d, CUT_OFF_MS);
    script_expect(s, q->status == ERR_UNAVAILABLE, "a watch does not report that its node is isolated");
    (void)put(&w, "a", "3");
    fixture_isolate(w.d, w.follower, false);
    space_exchange_expect_text(q, "a=3 ");
    fixture_end(w.d);
}

static bool has_response(const void *ctx) {
    return ((const struct space_exchange *)ctx)->responses > 0;
}

/* The changes and the keys fill several pages. The space is recreated in the middle of a listing. */
void scenario_watch_pages(struct script *s) {
    const struct watching w = begin(s);
    char keys[SPACE_STEPS_MAX][24];
    struct space_step steps[SPACE_STEPS_MAX];
    uint64_t first = put(&w, "a", "1");
    for (int fill = 0; fill < FILLS; fill++) {
        for (int i = 0; i < SPACE_STEPS_MAX; i++) {
            (void)snprintf(keys[i], sizeof(keys[i]), "%d/%d", fill, i);
            steps[i] = step_put(keys[i], "1", 0);
        }
        (void)space_exchange_revision(space_send_steps(w.d, w.leader, SPACE, 0, steps, SPACE_STEPS_MAX));
    }
    const struct space_exchange *changes = space_send_watch(w.d, w.outsider, SPACE, "", first);
    fixture_run_for(w.d, 2000);
    script_expect(s, changes->rows == FILLS * SPACE_STEPS_MAX, "a watch delivers only part of a revision");
    const struct space_exchange *q = space_send_watch(w.d, w.outsider, SPACE, "", 0);
    script_require(s, fixture_run_until(w.d, SPACE_TEST_TIMEOUT_MS, has_response, q) && q->response.more,
                   "a listing has several pages");
    fixture_pause_one(w.d, w.outsider, 2000);
    space_remove_wait(w.d, w.leader, SPACE);
    (void)put(&w, "b", "1");
    space_exchange_expect_text(q, "reset b=1 ");
    script_expect(s, q->resets == 2, "a later page of a listing looks like the first");
    fixture_end(w.d);
}

static const struct space_exchange *send_wait_to(const struct watching *w, uint32_t node, uint64_t revision,
                                                 bool stale) {
    const struct client_message m = {.kind = CLIENT_SPACE_CHANGES,
                                     .u.space = {.name = space_test_text(SPACE),
                                                 .keys.span = SPACE_PREFIX,
                                                 .revision = revision,
                                                 .stale = stale,
                                                 .options.wait_ms = SPACE_WAIT_MS_MAX}};
    return space_send_message(w->d, node, &m);
}

static const struct space_exchange *send_wait(const struct watching *w, uint64_t revision) {
    return send_wait_to(w, w->outsider, revision, false);
}

static const struct space_exchange *send_local_wait(const struct watching *w, uint64_t revision) {
    return send_wait_to(w, w->follower, revision, true);
}

static void expect_pushed(const struct watching *w, const struct space_exchange *q, uint64_t revision,
                          const char *who) {
    script_expect(w->d->script, q->status == 0 && q->response.revision == revision, "%s gets a change too late", who);
}

static uint64_t leader_messages(const struct watching *w) {
    const struct node *node = w->d->script->failed ? NULL : swarm_node(&w->d->stage.swarm, w->leader)->node;
    return node ? groups_messages(node_groups(node)) : 0;
}

/* The first change creates the space. The pauses spread the others over the period of the progress reports. */
void scenario_watch_pushed(struct script *s) {
    const struct watching w = begin_with(s, (struct fixture_options){.near = true});
    const struct space_exchange *watch = space_send_watch(w.d, w.outsider, SPACE, "", 0);
    uint64_t revision = 0;
    for (uint64_t round = 0; round < 12; round++) {
        const struct space_exchange *wait = send_wait(&w, revision);
        fixture_run_for(w.d, 100 + 330 * round);
        script_expect(s, wait->responses == 0, "a wait ends without a change");
        revision = put(&w, "a", "1");
        fixture_run_for(w.d, PUSH_MS);
        expect_pushed(&w, watch, revision, "a watch");
        expect_pushed(&w, wait, revision, "a wait");
    }

    const uint64_t before = leader_messages(&w);
    const struct space_exchange *idle = send_wait(&w, revision);
    fixture_run_for(w.d, IDLE_MS);
    const uint64_t messages = leader_messages(&w) - before;
    script_expect(s, messages < IDLE_MESSAGES, "the leader sends %" PRIu64 " messages for an idle watch", messages);
    script_expect(s, idle->status == 0 && idle->rows == 0, "a wait does not end by itself");

    space_remove_wait(w.d, w.leader, SPACE);
    fixture_run_for(w.d, 2 * PUSH_MS);
    script_expect(s, strcmp(watch->text, "reset ") == 0, "a watch misses the removal of its space");
    fixture_end(w.d);
}

/* The deposed leader still reaches the outsider, so no session breaks. */
void scenario_watch_failover(struct script *s) {
    struct watching w = begin_with(s, (struct fixture_options){.near = true});
    const uint32_t group = space_test_group(w.d, SPACE), third = 10 - w.leader - w.follower - w.outsider;
    uint64_t revision = put(&w, "a", "1");
    const struct space_exchange *watch = space_send_watch(w.d, w.outsider, SPACE, "", revision);
    const struct space_exchange *wait = send_wait(&w, revision);
    fixture_run_for(w.d, 500);
    fixture_cut(w.d, w.leader, w.follower, true);
    fixture_cut(w.d, w.leader, third, true);
    revision = space_put_wait(w.d, w.follower, SPACE, "a", "2");
    fixture_run_for(w.d, FAILOVER_MS);
    expect_pushed(&w, watch, revision, "a watch of a deposed leader");
    expect_pushed(&w, wait, revision, "a wait at a deposed leader");
    fixture_isolate(w.d, w.leader, false);
    fixture_run_for(w.d, IDLE_MS);

    w.leader = fixture_leader(w.d, group);
    wait = send_wait(&w, revision);
    fixture_run_for(w.d, 500);
    fixture_crash(w.d, w.leader, SIM_CRASH_PROCESS);
    const struct space_exchange *write =
        space_send_step(w.d, fixture_other(w.d, w.leader, w.outsider), SPACE, step_put("a", "3", 0));
    fixture_run_for(w.d, FAILOVER_MS);
    expect_pushed(&w, watch, write->response.revision, "a watch of a killed leader");
    expect_pushed(&w, wait, write->response.revision, "a wait at a killed leader");
    fixture_end(w.d);
}

/* The follower is isolated, so only its own replica can respond. */
void scenario_watch_local(struct script *s) {
    const struct watching w = begin_with(s, (struct fixture_options){.near = true});
    const uint64_t first = put(&w, "a", "1"), second = put(&w, "a", "2");
    fixture_run_for(w.d, PUSH_MS);
    fixture_isolate(w.d, w.follower, true);
    const uint64_t third = put(&w, "a", "3");
    const struct space_exchange *local = send_local_wait(&w, first),
                                *exact = send_wait_to(&w, w.follower, first, false);
    const struct space_exchange *silent = send_local_wait(&w, second), *from_origin = send_local_wait(&w, 1);
    fixture_run_for(w.d, CUT_OFF_MS);
    expect_pushed(&w, local, second, "a wait at an isolated replica");
    script_expect(s, exact->responses == 0, "a replica responds to a linearizable read");
    script_expect(s, silent->responses == 0, "a replica vouches for the absence of changes");
    script_expect(s, from_origin->responses == 0, "a replica vouches for the incarnation");
    fixture_isolate(w.d, w.follower, false);
    script_expect(s, space_exchange_revision(exact) == third, "a linearizable read misses a change");
    script_expect(s, space_exchange_revision(silent) == third, "a wait misses a change");

    /* This change comes within the replica's head start. */
    fixture_run_for(w.d, IDLE_MS);
    const struct space_exchange *wait = send_local_wait(&w, third);
    const uint64_t fourth = put(&w, "a", "4");
    fixture_run_for(w.d, PUSH_MS);
    expect_pushed(&w, wait, fourth, "a wait at a follower");
    fixture_end(w.d);
}

/* Returns the revision of the change. */
static uint64_t expect_detour(const struct watching *w, const struct space_exchange *wait, const char *who) {
    const uint64_t revision = put(w, "a", "1");
    fixture_run_for(w->d, DETOUR_MS);
    expect_pushed(w, wait, revision, who);
    return revision;
}

/* Each fault keeps the change from the follower's replica. */
void scenario_watch_local_faults(struct script *s) {
    const struct watching w = begin_with(s, (struct fixture_options){.near = true});
    const uint32_t group = space_test_group(w.d, SPACE);
    uint64_t revision = put(&w, "a", "1");
    fixture_run_for(w.d, PUSH_MS);
    fixture_hang_one(w.d, w.follower, DISK_LOG, HANG_MS);
    revision = expect_detour(&w, send_local_wait(&w, revision), "a wait at a lagging replica");
    const struct space_exchange *wait = send_local_wait(&w, revision);
    revision = put(&w, "a", "1");
    fixture_run_for(w.d, PUSH_MS);
    expect_pushed(&w, wait, revision, "a wait that is ahead of its replica");

    fixture_run_for(w.d, IDLE_MS);
    script_require(s, !s->failed && rot_first(&w.d->stage.swarm, w.follower, TABLE_SPACES, group), "a row rots");
    revision = expect_detour(&w, send_local_wait(&w, revision), "a wait at a corrupt replica");

    fixture_run_for(w.d, IDLE_MS);
    script_require(s, fixture_member(w.d, w.leader, CLIENT_DRAIN, w.follower, false) == 0, "a drain begins");
    for (uint32_t round = 0; fixture_info(w.d, w.follower, group).here && !s->failed; round++) {
        script_require(s, round < 100, "the replica is removed");
        wait = send_local_wait(&w, revision);
        fixture_run_for(w.d, DETOUR_MS);
        revision = expect_detour(&w, wait, "a wait at a replica that is being removed");
    }
    fixture_end(w.d);
}

void scenario_watch_crowd(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 1);
    uint64_t lease = space_grant_wait(d, 1, SPACE, 60000);
    const struct space_exchange *last = NULL;
    for (int i = 1; i <= SERVICE_REQUESTS_MAX; i++) {
        last = space_send_watch(d, 1, SPACE, "other", lease);
        if (i % 64 == 0) {
            fixture_run_for(d, 10);
        }
    }
    script_expect(s, space_exchange_status(space_send_renewal(d, 1, SPACE, lease)) == 0,
                  "watches leave no slot for a renewal");
    script_expect(s, strstr(last->text, "watches, and the limit is") != NULL, "the last watch returns: %s", last->text);
    fixture_end(d);
}
