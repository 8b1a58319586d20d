/* Scenarios with multiplexed connections that use all the resources that a node allows (node/service/usage.h). */
#include <inttypes.h>
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/service/service.h"
#include "simnet/scenarios/space_exchange.h"
#include "simnet/scenarios/raw_client.h"
#include "simnet/scenarios/scenarios.h"

#define FILE_SIZE 1500000
#define SHORT_SIZE 140000 /* More than one DATA message. */
#define UNREAD_GETS 100
#define UPLOADS 1000
#define WATCHES 3000 /* Times VALUE_SIZE, this is more than a connection may leave unread. */
#define VALUE_SIZE 30000
#define PROMPT_MS 900 /* Stalled uploads may waste one round of turns, but not two. */

static uint32_t count_refused(const struct raw_client *c) {
    uint32_t count = 0;
    for (uint64_t id = 1; id <= c->opened; id++) {
        count += c->requests[id].status == ERR_BUSY;
    }
    return count;
}

/* Each upload uses its initial credit and then stalls. */
static struct raw_client *flood_uploads(struct sim_fixture *d, const uint8_t *bytes) {
    struct raw_client *c = raw_connect(d, 1, 1);
    const struct client_message put = {.kind = CLIENT_PUT,
                                       .u.put = {.name = client_text_of("greedy/never"), .size = CLIENT_SIZE_UNKNOWN}};
    for (int i = 0; i < UPLOADS; i++) {
        raw_write(raw_open(c, &put), bytes, MULTIPLEX_INITIAL_CREDIT);
    }
    fixture_run_for(d, 2000);
    script_expect(d->script, (UPLOADS - count_refused(c)) * MULTIPLEX_INITIAL_CREDIT <= SERVICE_BODY_BYTES_MAX / 2,
                  "only %" PRIu32 " of a flood of uploads are refused", count_refused(c));
    return c;
}

/* No get is ever granted more than its first byte. */
static struct raw_client *flood_gets(struct sim_fixture *d) {
    struct raw_client *c = raw_connect(d, 1, 2);
    c->next.window = 1;
    for (int i = 0; i < SERVICE_REQUESTS_MAX; i++) {
        (void)raw_open(
            c, &(const struct client_message){
                   .kind = CLIENT_GET, .u.get = {.name = client_text_of("short"), .length = CLIENT_SIZE_UNKNOWN}});
    }
    fixture_run_for(d, 5000);
    script_expect(d->script, count_refused(c) >= SERVICE_REQUESTS_MAX / 2,
                  "only %" PRIu32 " of a flood of gets are refused", count_refused(c));
    return c;
}

/* Some of the gets wait for a chunk slot when the connection becomes full. */
static void get_without_reading(struct raw_client *c) {
    if (c->socket) {
        sim_client_pause(c->socket);
    }
    for (int i = 0; i < UNREAD_GETS; i++) {
        (void)raw_open(
            c, &(const struct client_message){
                   .kind = CLIENT_GET, .u.get = {.name = client_text_of("file"), .length = CLIENT_SIZE_UNKNOWN}});
    }
    fixture_run_for(c->sim_fixture, 3000);
}

static struct raw_client *watch_without_reading(struct sim_fixture *d) {
    struct raw_client *c = raw_connect(d, 1, 3);
    for (int i = 0; i < WATCHES; i++) {
        (void)raw_open(c, &(const struct client_message){
                              .kind = CLIENT_WATCH,
                              .u.space = {.name = space_test_text("greedy"), .keys.key = space_test_text("a")}});
    }
    fixture_run_for(d, 3000);
    if (c->socket) {
        sim_client_pause(c->socket);
    }
    return c;
}

struct awaited {
    const struct raw_client *client;
    uint64_t revision;
    uint64_t *next; /* The first watch that has not reached the revision. */
};

static bool all_have_revision(const void *ctx) {
    const struct awaited *a = ctx;
    while (*a->next <= a->client->opened && a->client->requests[*a->next].revision >= a->revision) {
        ++*a->next;
    }
    return *a->next > a->client->opened;
}

static void expect_prompt(struct sim_fixture *d, enum user_kind kind, const char *name, const char *description) {
    const struct fixture_call *call = fixture_send(d, 1, kind, name, FILE_SIZE, CLIENT_ANY);
    script_expect(d->script, fixture_wait_response(d, call, PROMPT_MS) && call->result.status == 0,
                  "greedy connections delay or fail %s", description);
}

/* Reports are due every 5 s, and the connection is full for two of them. */
void scenario_watch_beside_gets(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    script_expect(s, fixture_put(d, 1, "file", FILE_SIZE) == 0, "a put fails without faults");
    (void)space_put_wait(d, 1, "greedy", "a", "1");
    struct raw_client *c = raw_connect(d, 1, 1);
    const struct raw_request *watch = raw_open(
        c, &(const struct client_message){
               .kind = CLIENT_WATCH, .u.space = {.name = space_test_text("greedy"), .keys.key = space_test_text("a")}});
    fixture_run_for(d, 1000);
    get_without_reading(c);
    fixture_run_for(d, 8000);
    const uint32_t responses = watch->responses;
    if (c->socket) {
        sim_client_resume(c->socket);
    }
    fixture_run_for(d, 1000);
    script_expect(s, watch->responses > responses, "a watch misses its reports while its connection is full");
    raw_close(c);
    fixture_end(d);
}

void scenario_greedy(struct script *s) {
    struct sim_fixture *d = space_fixture_new(s, 3);
    uint8_t *bytes = calloc(1, MULTIPLEX_INITIAL_CREDIT);
    struct space_step steps[] = {step_put("a", "", 0), step_put("b", "", 0), step_put("c", "", 0)};
    CHECK(bytes);
    for (size_t i = 0; i < 3; i++) {
        steps[i].value = (struct space_bytes){bytes, VALUE_SIZE};
    }
    script_expect(s, fixture_put(d, 1, "file", FILE_SIZE) == 0, "a put fails without faults");
    script_expect(s, fixture_put(d, 1, "short", SHORT_SIZE) == 0, "a put fails without faults");
    (void)space_put_wait(d, 1, "greedy", "a", "1");
    struct raw_client *watches = watch_without_reading(d), *uploads = flood_uploads(d, bytes), *gets = flood_gets(d);
    struct raw_client *unread = raw_connect(d, 1, 5);
    get_without_reading(unread);
    struct raw_client *worker = raw_connect(d, 1, 4);
    uint64_t began_us = s->now_us(s->now_ctx);
    struct raw_request *change = raw_transact(worker, "greedy", steps, 3);
    script_expect(s, raw_status(change) == 0, "greedy connections fail a transaction");
    script_expect(s, raw_status(raw_put(worker, "greedy/mine", CLIENT_ANY, 1, FILE_SIZE)) == 0,
                  "greedy connections fail a multiplexed put");
    script_expect(s, s->now_us(s->now_ctx) - began_us < (uint64_t)PROMPT_MS * 1000,
                  "greedy connections delay a multiplexed client");
    expect_prompt(d, USER_STATUS, "", "status");
    expect_prompt(d, USER_GET, "file", "a get");
    expect_prompt(d, USER_PUT, "other", "a put");
    if (watches->socket) {
        sim_client_resume(watches->socket);
    }
    uint64_t next = 1;
    script_expect(
        s, fixture_run_until(d, 120000, all_have_revision, &(const struct awaited){watches, change->revision, &next}),
        "watches miss a change that happened while their client did not read");
    raw_close(watches);
    raw_close(uploads);
    raw_close(gets);
    raw_close(unread);
    raw_close(worker);
    fixture_end(d);
    free(bytes);
}
