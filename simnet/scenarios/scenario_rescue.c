/*
 * Scenarios in which a swarm has lost its majority for good and is rescued from one disk, and about vouching for a
 * copied directory.
 */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/errors.h"
#include "simnet/scenarios/space_exchange.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/checker.h"

#define CHUNKY 300000 /* Bytes. One chunk, too large to be stored inline. */
#define FILES 12
#define SOON_MS 20000
#define CUTS 60 /* Power cuts, each 1 ms later, so that one hits every step that must be atomic. */

static const struct fixture_options three = {.nodes = 3, .bits = 3};

static void file_name(char out[USER_NAME_SIZE], uint32_t i) {
    snprintf(out, USER_NAME_SIZE, "file %" PRIu32, i);
}

/* Stores files, waits until all three nodes have applied them, and cuts the power. */
static struct sim_fixture *store(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    fixture_keep_records(d, 2);
    for (uint32_t i = 0; i < FILES; i++) {
        char name[USER_NAME_SIZE];
        file_name(name, i);
        script_require(s, fixture_put(d, 1 + i % 3, name, i % 2 == 0 ? CHUNKY : 100) == 0, "file %" PRIu32 " is stored",
                       i);
    }
    fixture_run_for(d, 5000);
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
    }
    return d;
}

static void read_all(struct sim_fixture *d, uint32_t node) {
    for (uint32_t i = 0; i < FILES; i++) {
        char name[USER_NAME_SIZE];
        file_name(name, i);
        int rc = fixture_get(d, node, name);
        script_expect(d->script, rc == 0, "file %" PRIu32 " returns %s at node %" PRIu32, i, err_name(rc), node);
    }
}

static void serves(struct sim_fixture *d, uint32_t node) {
    script_expect(d->script, fixture_ready(d, node, SOON_MS), "the last node does not start alone");
    read_all(d, node);
    script_expect(d->script, fixture_put(d, node, "alone", CHUNKY) == 0, "the last node cannot store a file");
}

static void join_again(struct sim_fixture *d, uint32_t node, uint32_t inviter) {
    if (!d->script->failed) {
        swarm_wipe_host(&d->stage.swarm, node);
    }
    fixture_join(d, node, inviter);
    script_expect(d->script, fixture_ready(d, node, SOON_MS), "a node cannot join the rescued swarm");
}

void scenario_rescued(struct script *s) {
    struct sim_fixture *d = store(s);
    fixture_start_alone(d, 2);
    serves(d, 2);
    join_again(d, 1, 2);
    join_again(d, 3, 1);
    fixture_end(d);
}

/* The surviving node has missed changes whose revisions clients have seen. It must not reuse these revisions. */
void scenario_space_rescued(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    uint64_t received = space_put_wait(d, 2, "tokens", "a", "kept");
    fixture_run_for(d, 1000);
    fixture_crash(d, 2, SIM_CRASH_POWER);
    for (int i = 0; i < 10; i++) {
        received = space_put_wait(d, 1, "tokens", "b", "lost");
    }
    fixture_crash(d, 1, SIM_CRASH_POWER);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    checker_discard_missed(d->stage.swarm.raft_checker, 2);
    fixture_start_alone(d, 2);
    script_expect(s, fixture_ready(d, 2, SOON_MS), "the last node does not start alone");
    script_expect(s, space_put_wait(d, 2, "tokens", "c", "new") > received, "a revision is reused after a rescue");
    join_again(d, 1, 2);
    join_again(d, 3, 1);
    space_exchange_expect_text(space_send_watch(d, 3, "tokens", "", received), "reset a=kept c=new ");
    (void)space_exchange_revision(
        space_send_message(d, 1, &(const struct client_message){.kind = CLIENT_SPACES, .u.spaces.from_start = true}));
    fixture_end(d);
}

/*
 * A member of the old swarm returns. It must reach no quorum, and the rescued swarm must ignore its member table and
 * its votes.
 */
void scenario_rescued_return(struct script *s) {
    struct sim_fixture *d = store(s);
    fixture_start_alone(d, 2);
    serves(d, 2);
    fixture_start(d, 1);
    join_again(d, 3, 2);
    fixture_run_for(d, SOON_MS);
    const struct swarm_node *old = s->failed ? NULL : swarm_node(&d->stage.swarm, 1);
    const struct fixture_call *put = fixture_send(d, 1, USER_PUT, "by an old member", 100, CLIENT_ANY);
    script_expect(s, !fixture_wait_response(d, put, SOON_MS) || put->result.status != 0,
                  "an old member acknowledges a put");
    script_expect(s, !old || (old->node && !old->left), "an old member is one of the new swarm");
    read_all(d, 3);
    fixture_crash(d, 1, SIM_CRASH_POWER);
    join_again(d, 1, 3);
    fixture_end(d);
}

/*
 * The power fails during the rescue. Until the decision is durable nothing changes, and afterwards every start
 * continues the rescue until it is complete.
 */
void scenario_rescued_cut(struct script *s) {
    struct sim_fixture *d = store(s);
    for (uint64_t i = 0; i < CUTS; i++) {
        fixture_start_alone(d, 2);
        fixture_run_for(d, 1 + i);
        fixture_crash(d, 2, SIM_CRASH_POWER);
    }
    fixture_start(d, 2);
    serves(d, 2);
    join_again(d, 1, 2);
    join_again(d, 3, 1);
    fixture_end(d);
}

/*
 * The surviving directory is a copy with lost journal records. It has only the old member table, in which all members
 * are up.
 */
void scenario_rescued_corrupt(struct script *s) {
    struct sim_fixture *d = store(s);
    fixture_lose_records(d, 2, 3, 2);
    fixture_move(d, 2);
    fixture_start_alone(d, 2);
    serves(d, 2);
    join_again(d, 1, 2);
    join_again(d, 3, 1);
    fixture_end(d);
}

static int vouch(struct sim_fixture *d, uint32_t node) {
    return space_exchange_status(space_send_message(d, node, &(const struct client_message){.kind = CLIENT_VOUCH}));
}

/* An outdated copy cannot be vouched for, and a current one serves only after the vouch. */
void scenario_copy_vouched(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    struct sim_copy *outdated = fixture_copy(d, 2);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    script_require(s, fixture_put(d, 1, "before", CHUNKY) == 0, "a file is stored");
    fixture_run_for(d, SOON_MS);
    fixture_crash(d, 2, SIM_CRASH_PROCESS);
    fixture_move(d, 2);
    fixture_start(d, 2);
    const struct fixture_call *put = fixture_send(d, 1, USER_PUT, "waits", 100, CLIENT_ANY);
    script_expect(s, !fixture_wait_response(d, put, SOON_MS) || put->result.status != 0,
                  "an unconfirmed copy acknowledges");
    script_expect(s, vouch(d, 2) == 0, "a current copy cannot be vouched for");
    script_expect(s, fixture_put(d, 1, "after", CHUNKY) == 0, "a copy does not serve after the vouch");
    fixture_crash(d, 2, SIM_CRASH_PROCESS);
    fixture_start(d, 2);
    script_expect(s, fixture_get(d, 1, "after") == 0, "a restart undoes the vouch");
    fixture_crash(d, 1, SIM_CRASH_PROCESS);
    fixture_crash(d, 2, SIM_CRASH_PROCESS);
    fixture_roll_back(d, 2, outdated, SIM_ENVS_ALL);
    fixture_start(d, 1);
    fixture_start(d, 2);
    fixture_run_for(d, SOON_MS);
    script_expect(s, s->failed || vouch(d, 2) == ERR_REFUSED, "an outdated copy is vouched for");
    sim_copy_free(outdated);
    fixture_end(d);
}

static bool has_joiner(const void *ctx) {
    const struct members *table = node_members(((const struct swarm_node *)ctx)->node);
    return members_count(table) == 2 && members_at(table, 1)->state == MEMBER_JOINING;
}

/*
 * Only the root group's leader can remove a member that never came up. If the copy waited for that member's
 * confirmation, it would wait forever.
 */
void scenario_copy_joiner(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 2, .founders = 1, .bits = 3, .join_after_ms = 3 * SOON_MS});
    fixture_invite(d, 2, 1, 0);
    fixture_start(d, 2);
    script_require(s, fixture_run_until(d, SOON_MS, has_joiner, swarm_node(&d->stage.swarm, 1)),
                   "a joining node is admitted");
    fixture_crash(d, 2, SIM_CRASH_POWER);
    fixture_run_for(d, 1000);
    fixture_crash(d, 1, SIM_CRASH_PROCESS);
    fixture_move(d, 1);
    fixture_start(d, 1);
    script_expect(s, fixture_ready(d, 1, SOON_MS), "the moved node does not start");
    script_expect(s, fixture_put(d, 1, "file", CHUNKY) == 0, "a copy waits for a member that never came up");
    fixture_run_for(d, (uint64_t)6 * SOON_MS);
    if (!s->failed) {
        swarm_wipe_host(&d->stage.swarm, 2);
    }
    fixture_join(d, 2, 1);
    fixture_end(d);
}
