/*
 * Scenarios about cross-group transactions in which a node crashes during the two-phase commit: the coordinator, the
 * leader of the deciding group, or the leader of a participant.
 */
#include "crypto/errors.h"
#include "simnet/scenarios/space_exchange.h"
#include "simnet/scenarios/scenarios.h"

#define ROUNDS 40
#define UNREACHABLE_ROUNDS 16
#define LATER_MS 1 /* Each round's crash comes this much later. */
#define SOON_MS 8000
#define READ_MS 5000 /* An abandoned transaction is resolved within two seconds, and then read. */

/* The spaces are in different groups. */
#define SPACES 3
static const char *const names[SPACES] = {"drill/a", "drill/b", "drill/c"};

/* ---- requests ---------------------------------------------------------------------------------------------------- */

/* Transfers `amount` from the first space to each of the others, so the sum stays 0. If `amount` is 0, reads all. */
static const struct space_exchange *begin_trade(struct sim_fixture *d, uint32_t node, int64_t amount) {
    struct space_step steps[SPACES];
    for (int i = 0; i < SPACES; i++) {
        steps[i] = amount ? step_add("n", i == 0 ? (1 - SPACES) * amount : amount) : step_of(SPACE_GET, "n", 0);
    }
    return send_cross_space(d, node, names, steps, SPACES);
}

static int64_t read_one(struct sim_fixture *d, uint32_t node, int space) {
    const struct space_exchange *q = space_send_keys(d, node, names[space], 0);
    bool responded = space_exchange_wait(q, READ_MS) && (q->status == 0 || q->status == ERR_NOT_FOUND);
    script_expect(d->script, responded, "a space cannot be read: %s", err_name(q->status));
    return q->values[0];
}

/*
 * Reads the spaces one by one. If the first has changed, the others must have too, even if their groups have not
 * learned the decision yet.
 */
static void read_in_turn(struct sim_fixture *d, uint32_t node, int64_t before) {
    int64_t first = read_one(d, node, 0);
    int64_t sum = first == before ? 0 : first + read_one(d, node, 1) + read_one(d, node, 2);
    script_expect(d->script, sum == 0, "a read sees part of a transaction: %lld", (long long)sum);
}

/* Reads all spaces in one transaction, and checks their sum. Returns the first one's value. */
static int64_t read_all(struct sim_fixture *d, uint32_t node) {
    const struct space_exchange *t = begin_trade(d, node, 0);
    bool responded = space_exchange_wait(t, READ_MS) && t->status == 0;
    int64_t first = t->values[0], sum = 0;
    for (int i = 0; i < SPACES; i++) {
        sum += t->values[i];
    }
    script_expect(d->script, responded, "spaces cannot be read together: %s", err_name(t->status));
    script_expect(d->script, !responded || sum == 0, "a transaction is applied in part: %lld", (long long)sum);
    return first;
}

/* ---- scenarios --------------------------------------------------------------------------------------------------- */

enum victim { VICTIM_COORDINATOR, VICTIM_DECIDER, VICTIM_PARTICIPANT };

/* Crashes the chosen node a little later in each round. */
static void story(struct script *s, enum victim client) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = SPACE_TEST_BITS});
    uint32_t done = 0, undone = 0;
    int64_t before = 0;
    fixture_run_for(d, SOON_MS);
    for (uint32_t i = 0; i < ROUNDS && !s->failed; i++) {
        uint32_t victim = client == VICTIM_COORDINATOR
                              ? 1
                              : fixture_leader(d, space_test_group(d, names[client == VICTIM_PARTICIPANT]));
        uint32_t node = client == VICTIM_COORDINATOR ? 1 : fixture_other(d, victim, 0);
        const struct space_exchange *t = begin_trade(d, node, 1 + i);
        fixture_run_for(d, i * LATER_MS);
        fixture_crash(d, victim, SIM_CRASH_PROCESS);
        bool reported = space_exchange_status(t) == 0;
        script_expect(s, t->status != ERR_INVALID, "a retried prepare conflicts with its own intent");
        if (i % 3 == 1) {
            read_in_turn(d, fixture_other(d, victim, 0), before);
        } else if (i % 3 == 2) {
            fixture_run_for(d, 4000); /* No read triggers the recovery during this time. */
        }
        int64_t now = read_all(d, fixture_other(d, victim, 0));
        script_expect(s, !reported || now != before, "an acknowledged transaction is lost");
        done += now != before;
        undone += now == before;
        before = now;
        fixture_start(d, victim);
        fixture_run_for(d, 2000);
    }
    script_require(s, s->failed || (done > 0 && (undone > 0 || client != VICTIM_COORDINATOR)),
                   "some transactions commit, and some abort");
    fixture_end(d);
}

void scenario_txn_began(struct script *s) {
    story(s, VICTIM_COORDINATOR);
}

void scenario_txn_decides(struct script *s) {
    story(s, VICTIM_DECIDER);
}

void scenario_txn_participant(struct script *s) {
    story(s, VICTIM_PARTICIPANT);
}

/* Returns whether the space's group has no majority without these two nodes. */
static bool needs(struct sim_fixture *d, const char *space, uint32_t a, uint32_t b) {
    const struct groups_info of_a = fixture_info(d, a, space_test_group(d, space)),
                             of_b = fixture_info(d, b, space_test_group(d, space));
    return of_a.here && of_b.here;
}

/* Finds two nodes whose loss takes the majority from one participant group only. out[2] receives a third node. */
static bool find_two(struct sim_fixture *d, uint32_t out[3]) {
    for (uint32_t a = 1; a <= 5; a++) {
        for (uint32_t b = a + 1; b <= 5; b++) {
            if (!needs(d, names[0], a, b) && needs(d, names[1], a, b) && !needs(d, names[2], a, b)) {
                out[0] = a;
                out[1] = b;
                out[2] = fixture_other(d, a, b);
                return true;
            }
        }
    }
    return false;
}

/* A participant group is unavailable for longer than any timeout. The decision must still exist when it returns. */
void scenario_txn_unreachable(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = SPACE_TEST_BITS});
    uint32_t nodes[3] = {0};
    fixture_run_for(d, SOON_MS);
    bool found = !s->failed && find_two(d, nodes);
    for (uint32_t i = 0; i < UNREACHABLE_ROUNDS && found && !s->failed; i++) {
        const struct space_exchange *t = begin_trade(d, nodes[2], 1 + i);
        fixture_run_for(d, 2 * (uint64_t)i);
        fixture_crash(d, nodes[0], SIM_CRASH_PROCESS);
        fixture_crash(d, nodes[1], SIM_CRASH_PROCESS);
        (void)space_exchange_status(t);
        fixture_run_for(d, SPACE_TEST_TIMEOUT_MS);
        /* This node's next command makes the deciding group drop its cached result, which also holds the decision. */
        (void)space_put_wait(d, nodes[2], names[0], "later", "0");
        fixture_start(d, nodes[0]);
        fixture_start(d, nodes[1]);
        fixture_run_for(d, SOON_MS);
        (void)read_all(d, nodes[2]);
    }
    script_require(s, s->failed || found, "two nodes are a majority of exactly one participant group");
    fixture_end(d);
}
