/* Requests whose work lasts longer than their clients wait. The node's memory stays bounded (I13). */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/service/service.h"
#include "simnet/scenarios/raw_client.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/scenarios/space_exchange.h"

#define MIB ((size_t)1024 * 1024)
#define BODY_BYTES 30000
#define ROUND_REQUESTS 300
#define ROUND_MS 100
#define SPACES 16 /* Raft limits the uncommitted entries of each single group. */
#define NAME_SIZE 32
#define HANG_MS 15000
#define DRAIN_MS 60000
#define LARGE_STEPS 4
#define WAITING_REQUESTS 700
#define WAITING_BYTES_MAX (SERVICE_BODY_BYTES_MAX + 26 * MIB) /* with the intake and its spare */
#define RETRIED_TRANSACTIONS 100

static const uint8_t body[BODY_BYTES];

static struct space_step large_step(const char *key) {
    struct space_step step = step_put(key, "", 0);
    step.value = (struct space_bytes){body, sizeof(body)};
    return step;
}

static void send_put(struct raw_client *c) {
    (void)raw_put(c, "impatient/file", CLIENT_ABSENT, 1, BODY_BYTES);
}

static void send_transaction(struct raw_client *c) {
    const struct space_step step = large_step("key");
    (void)raw_transact(c, "impatient", &step, 1);
}

static void send_with_body(struct raw_client *c, const struct client_message *m, const void *bytes, size_t size) {
    struct raw_request *r = raw_open(c, m);
    raw_write(r, bytes, size);
    raw_end(r);
}

/* The size of a transaction's commands has a limit of its own, so this one is small. */
static void send_commit(struct raw_client *c) {
    const struct client_part part = {.kind = CLIENT_PART_CHECK, .name = client_text_of("impatient/file")};
    struct buf parts;
    buf_init(&parts, FRAME_MAX);
    client_parts_encode(&part, 1, &parts);
    send_with_body(c, &(const struct client_message){.kind = CLIENT_COMMIT}, parts.bytes, parts.size);
    buf_release(&parts);
}

static void send_fs_change(struct raw_client *c) {
    const struct client_message m = {
        .kind = CLIENT_FS_CHANGE,
        .u.fs = {.bucket = client_text_of("tree"), .request = {.op = FS_SETXATTR, .inode = 1}}};
    send_with_body(c, &m, body, sizeof(body));
}

static void send_get(struct raw_client *c) {
    (void)raw_open(
        c, &(const struct client_message){
               .kind = CLIENT_GET, .u.get = {.name = client_text_of("impatient/file"), .length = CLIENT_SIZE_UNKNOWN}});
}

struct impatient_kind {
    const char *name;
    void (*send)(struct raw_client *c);
    uint32_t accepted_max; /* The node may accept the requests of two more rounds before their clients leave. */
};
static const struct impatient_kind writes[] = {
    {"puts", send_put, SERVICE_BODY_BYTES_MAX / BODY_BYTES},
    {"transactions", send_transaction, SERVICE_BODY_BYTES_MAX / BODY_BYTES},
    {"cross-group transactions", send_commit, SERVICE_REQUESTS_MAX},
    {"changes of a file system", send_fs_change, SERVICE_BODY_BYTES_MAX / BODY_BYTES}};
static const struct impatient_kind get_requests = {"gets", send_get, SERVICE_REQUESTS_MAX + 2 * ROUND_REQUESTS};

/* Returns the number of requests that were still in progress when their client left. */
static uint32_t send_and_leave(struct sim_fixture *d, const struct impatient_kind *kind) {
    struct raw_client *c = raw_connect(d, 1, 1);
    uint32_t accepted = 0;
    for (uint32_t i = 0; i < ROUND_REQUESTS; i++) {
        kind->send(c);
    }
    fixture_run_for(d, ROUND_MS);
    for (uint64_t id = 1; id <= c->opened; id++) {
        accepted += !c->requests[id].done;
    }
    raw_close(c);
    return accepted;
}

static struct sim_fixture *form_one_node(struct script *s) {
    return sim_fixture_new(s, &(const struct fixture_options){.nodes = 1, .replicas = 1, .bits = SPACE_TEST_BITS});
}

static void remove_file(struct sim_fixture *d) {
    struct fixture_untracked *removal = fixture_alloc(d, sizeof(*removal));
    fixture_untracked(d, 1, &(const struct user_request){.kind = USER_REMOVE, .name = "impatient/file", .now = true},
                      removal);
    fixture_wait_untracked(d, removal);
}

static void send_until_refused(struct sim_fixture *d, const struct impatient_kind *kind) {
    const uint32_t accepted_max = kind->accepted_max + 2 * ROUND_REQUESTS;
    uint32_t accepted = 0, last = ROUND_REQUESTS;
    while (last > 0 && accepted <= accepted_max && !d->script->failed) {
        last = send_and_leave(d, kind);
        accepted += last;
    }
    script_expect(d->script, accepted >= kind->accepted_max / 2 && accepted <= accepted_max,
                  "the node keeps %" PRIu32 " abandoned %s", accepted, kind->name);
}

/* Abandoned writes must not stop gets, which have a limit too. */
void scenario_impatient(struct script *s) {
    struct sim_fixture *d = form_one_node(s);
    for (size_t i = 0; i < COUNT_OF(writes); i++) {
        fixture_hang(d, 1, HANG_MS);
        send_until_refused(d, &writes[i]);
        if (i == 0) {
            send_until_refused(d, &get_requests);
        }
        fixture_run_for(d, DRAIN_MS);
        script_expect(s, fixture_put(d, 1, "photos/a", BODY_BYTES) == 0, "a put fails after the %s", writes[i].name);
    }
    remove_file(d);
    space_remove_wait(d, 1, "impatient");
    fixture_end(d);
}

static void send_large_transactions(struct sim_fixture *d, uint32_t count) {
    const struct space_step steps[LARGE_STEPS] = {large_step("a"), large_step("b"), large_step("c"), large_step("d")};
    for (uint32_t i = 0; i < count; i++) {
        char name[NAME_SIZE];
        snprintf(name, sizeof(name), "large/%" PRIu32, i % SPACES);
        (void)space_send_steps(d, 1, name, 0, steps, LARGE_STEPS);
    }
}

static void remove_spaces_and_end(struct sim_fixture *d) {
    fixture_run_for(d, DRAIN_MS);
    for (uint32_t i = 0; i < SPACES; i++) {
        char name[NAME_SIZE];
        snprintf(name, sizeof(name), "large/%" PRIu32, i);
        space_remove_wait(d, 1, name);
    }
    fixture_end(d);
}

static struct raw_request *open_transaction(struct raw_client *c, uint32_t number) {
    char name[NAME_SIZE];
    snprintf(name, sizeof(name), "large/%" PRIu32, number % SPACES);
    return raw_open(c, &(const struct client_message){.kind = CLIENT_TRANSACT, .u.space.name = space_test_text(name)});
}

static size_t count_unfinished(struct raw_request *const *requests, size_t count) {
    size_t unfinished = 0;
    for (size_t i = 0; i < count; i++) {
        unfinished += !requests[i]->done;
    }
    return unfinished;
}

/* All requests are admitted before the first body arrives, so only the intake can stop the bodies. */
void scenario_waiting_transactions(struct script *s) {
    const struct space_step steps[LARGE_STEPS] = {large_step("a"), large_step("b"), large_step("c"), large_step("d")};
    struct sim_fixture *d = form_one_node(s);
    struct raw_client *clients[SPACES];
    struct raw_request *requests[WAITING_REQUESTS];
    struct buf encoded;
    size_t most_bytes = 0;
    buf_init(&encoded, FRAME_MAX);
    space_steps_encode(steps, LARGE_STEPS, &encoded);
    for (uint8_t i = 0; i < SPACES; i++) {
        clients[i] = raw_connect(d, 1, i + 1);
    }
    fixture_hang(d, 1, HANG_MS);
    for (uint32_t i = 0; i < WAITING_REQUESTS; i++) {
        requests[i] = open_transaction(clients[i % SPACES], i);
    }
    fixture_run_for(d, ROUND_MS);
    for (size_t i = 0; i < WAITING_REQUESTS && !s->failed; i++) {
        raw_write(requests[i], encoded.bytes, encoded.size);
        raw_end(requests[i]);
        most_bytes = MAX(most_bytes, count_unfinished(requests, i + 1) * encoded.size);
    }
    buf_release(&encoded);
    script_require(s, most_bytes > SERVICE_BODY_BYTES_MAX / 2, "the transactions wait");
    script_expect(s, most_bytes <= WAITING_BYTES_MAX, "the node holds %zu bytes of transactions", most_bytes);
    remove_spaces_and_end(d);
}

/* Each attempt that times out leaves an entry in the leader's log. */
void scenario_retried_proposals(struct script *s) {
    struct sim_fixture *d = form_one_node(s);
    uint64_t bytes = 0;
    fixture_hang_one(d, 1, DISK_LOG, HANG_MS);
    send_large_transactions(d, RETRIED_TRANSACTIONS);
    fixture_run_for(d, HANG_MS - 1000);
    for (uint32_t group = 0; group <= 1u << SPACE_TEST_BITS && !s->failed; group++) {
        struct groups_summary leader;
        groups_summary(node_groups(swarm_node(&d->stage.swarm, 1)->node), group, &leader);
        bytes += raft_log_bytes(leader.raft);
    }
    script_require(s, bytes > GROUPS_PROPOSED_BYTES_MAX / 2, "the logs have several attempts of a transaction");
    script_expect(s, bytes <= GROUPS_PROPOSED_BYTES_MAX + MIB, "the logs have %" PRIu64 " bytes", bytes);
    remove_spaces_and_end(d);
}
