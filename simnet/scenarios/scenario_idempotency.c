/* Requests with an idempotency key (node/wire/multiplex.h). The audit at the end of each scenario finds references that
 * a duplicate put has leaked, and chunks that it has wrongly released. */
#include <inttypes.h>
#include <string.h>

#include "crypto/errors.h"
#include "simnet/scenarios/space_exchange.h"
#include "simnet/scenarios/raw_client.h"
#include "simnet/scenarios/scenarios.h"

#define SMALL 100
#define LARGE 1500000
#define SESSIONS 40
#define PAUSE_MS ((uint64_t)25 * 60 * 60 * 1000)

/* One session with connections to two nodes. */
struct retrying_session {
    struct script *script;
    struct raw_client *first, *second;
};

static struct retrying_session session_open(struct sim_fixture *d, uint32_t first, uint32_t second) {
    struct retrying_session x = {.script = d->script, .first = raw_connect(d, first, 1)};
    x.second = raw_connect(d, second, 1);
    x.second->next.retry = true;
    return x;
}

static void next_key(struct retrying_session *x) {
    x->second->next.key = x->second->next.floor = x->first->next.floor = ++x->first->next.key;
}

static struct raw_request *succeeds(struct raw_request *r) {
    int status = raw_status(r);
    script_expect(r->client->sim_fixture->script, status == 0, "request %" PRIu64 " fails with %s", r->id,
                  err_name(status));
    return r;
}

static void expect_same(const struct raw_request *first, struct raw_request *retry, const char *description) {
    int status = raw_status(retry);
    script_expect(first->client->sim_fixture->script,
                  status == first->status && retry->size == first->size && retry->revision == first->revision &&
                      memcmp(retry->version, first->version, sizeof(first->version)) == 0,
                  "the retry of %s does not return the first result: %s", description, err_name(status));
}

static void repeat_message(struct retrying_session *x, const struct client_message *m, const char *description) {
    next_key(x);
    const struct raw_request *first = succeeds(raw_open(x->first, m));
    expect_same(first, raw_open(x->second, m), description);
}

static void repeat_put(struct retrying_session *x, const char *name, enum client_condition condition, size_t size) {
    next_key(x);
    const struct raw_request *first = succeeds(raw_put(x->first, name, condition, size, size));
    expect_same(first, raw_put(x->second, name, condition, size, size), "a put");
}

static struct raw_request *append_to_itself(struct raw_client *c, const char *name) {
    struct raw_request *r =
        raw_open(c, &(const struct client_message){.kind = CLIENT_COMPOSE, .u.put.name = client_text_of(name)});
    for (int i = 0; i < 2; i++) {
        raw_write(r, name, strlen(name));
        raw_write(r, "\n", 1);
    }
    raw_end(r);
    return r;
}

void scenario_retried(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    struct retrying_session x = session_open(d, 1, 2);
    struct raw_client *other = raw_connect(d, 3, 2);
    const struct client_message remove = {.kind = CLIENT_RM, .u.put.name = client_text_of("keys/large")};
    const struct client_message copy = {
        .kind = CLIENT_COPY, .u.copy = {.from = client_text_of("keys/large"), .to = client_text_of("keys/copy")}};
    const struct space_step add = step_add("n", 1);
    repeat_put(&x, "keys/small", CLIENT_ANY, SMALL);
    other->next.key = x.first->next.key;
    script_expect(s, raw_status(raw_put(other, "keys/small", CLIENT_ABSENT, 1, SMALL)) == ERR_PRECONDITION,
                  "a session gets the result of another session's key");
    other->next.key = 0;
    repeat_put(&x, "keys/large", CLIENT_ABSENT, LARGE);
    repeat_message(&x, &remove, "a removal");
    repeat_message(&x,
                   &(const struct client_message){.kind = CLIENT_RESTORE,
                                                  .u.get = {.name = client_text_of("keys/large"), .if_gone = true}},
                   "a restore");
    next_key(&x);
    const struct raw_request *first = succeeds(append_to_itself(x.first, "keys/large"));
    expect_same(first, append_to_itself(x.second, "keys/large"), "an append");
    next_key(&x);
    first = succeeds(raw_open(x.first, &copy));
    (void)succeeds(raw_open(other, &remove));
    expect_same(first, raw_open(x.second, &copy), "a copy whose source is gone");
    next_key(&x);
    script_expect(s, raw_status(raw_open(x.second, &copy)) == ERR_NOT_FOUND, "a retry hides that its source is gone");
    next_key(&x);
    first = succeeds(raw_transact(x.first, "keys", &add, 1));
    expect_same(first, raw_transact(x.second, "keys", &add, 1), "a transaction");
    space_exchange_expect_text(space_send_keys(d, 3, "keys", 0), "n=1 ");
    raw_close(x.first);
    raw_close(x.second);
    raw_close(other);
    fixture_end(d);
}

/* ---- the first attempt ends last --------------------------------------------------------------------------------- */

struct named {
    struct sim_fixture *sim_fixture;
    uint32_t node;
};

static bool has_name(const void *ctx) {
    const struct named *n = ctx;
    return fixture_rows(n->sim_fixture, n->node, DISK_META, TABLE_NAMES) > 0;
}

/* The put is applied, but its node is cut off before the result arrives. The client retries elsewhere and moves on, so
 * that the group drops the result. Then the first node proposes the put again. */
void scenario_retry_overtakes(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    uint32_t leader = fixture_leader(d, fixture_group(d, "keys/file")), slow = fixture_other(d, leader, 0);
    struct retrying_session x = session_open(d, slow, leader);
    const struct named named = {d, leader};
    fixture_add_latency(d, slow, true);
    next_key(&x);
    struct raw_request *first = raw_put(x.first, "keys/file", CLIENT_ABSENT, 1, LARGE);
    script_require(s, fixture_run_until(d, 20000, has_name, &named) && !first->done, "the result is on its way");
    fixture_crash(d, leader, SIM_CRASH_POWER);
    fixture_isolate(d, slow, true);
    fixture_start(d, leader);
    (void)fixture_ready(d, leader, 10000);
    raw_close(x.second);
    x.second = raw_connect(d, leader, 1);
    x.second->next.key = x.second->next.floor = 2;
    script_expect(s, raw_status(raw_put(x.second, "keys/file", CLIENT_ABSENT, 2, SMALL)) == ERR_PRECONDITION,
                  "the first put was lost");
    fixture_isolate(d, slow, false);
    fixture_add_latency(d, slow, false);
    script_require(s, raw_status(first) == ERR_STALE, "the first attempt ends with %s", err_name(first->status));
    fixture_run_for(d, 10000);
    (void)succeeds(raw_open(x.second, &(const struct client_message){.kind = CLIENT_GET,
                                                                     .u.get = {.name = client_text_of("keys/file"),
                                                                               .length = CLIENT_SIZE_UNKNOWN}}));
    raw_close(x.first);
    raw_close(x.second);
    fixture_end(d);
}

/* ---- sweeping ---------------------------------------------------------------------------------------------------- */

static size_t run_sessions(struct sim_fixture *d, uint8_t from) {
    for (uint8_t session = from; session < from + SESSIONS; session++) {
        struct raw_client *c = raw_connect(d, 1, session);
        c->next.key = c->next.floor = 1;
        (void)succeeds(raw_put(c, "keys/file", CLIENT_ANY, session, SMALL));
        raw_close(c);
    }
    fixture_run_for(d, 3000);
    return fixture_rows(d, 1, DISK_META, TABLE_CLIENTS);
}

void scenario_short_sessions(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 1, .replicas = 1, .bits = 1});
    size_t first_day = run_sessions(d, 0);
    fixture_pause(d, PAUSE_MS);
    fixture_run_for(d, 10000);
    size_t second_day = run_sessions(d, SESSIONS);
    script_require(s, first_day >= SESSIONS, "sessions leave rows: %zu", first_day);
    script_expect(s, second_day < first_day + first_day / 2, "the client table grows from %zu to %zu rows", first_day,
                  second_day);
    fixture_end(d);
}
