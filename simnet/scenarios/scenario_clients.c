/*
 * Scenarios with misbehaving clients, which stall in the middle of an upload, do not read their responses, or send
 * requests without waiting for responses.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/service/local.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/raw_client.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/scenarios/talk.h"
#include "simnet/world/content.h"
#include "simnet/world/user.h"

#define VISITORS 24
#define BLOCKS 2                 /* A stalling client sends this many of its three blocks. */
#define BLOCK (1000 * 1000)      /* Bytes. */
#define INTAKE (4 * 1000 * 1000) /* The node's buffer space for uploads. */
#define BEYOND (6 * 1000 * 1000) /* It may exceed INTAKE by at most this much. */
#define DEAF 30                  /* Clients that never read their get: more than a node has chunk buffers. */
#define SLOW_MS 64000            /* Duration of the slow put. */
#define SLOW_BLOCKS 16           /* Its number of blocks. */
#define TURN_MS 15000            /* A well-behaved client must be served within this time. */

struct visitor {
    struct talk *talk; /* NULL if disconnected or never connected. */
    bool has_response;
};

static void visitor_received(void *ctx, const struct client_message *m, struct rows_reader *rows) {
    (void)m;
    (void)rows;
    ((struct visitor *)ctx)->has_response = true;
}

static void visitor_closed(void *ctx, int status) {
    (void)status;
    ((struct visitor *)ctx)->talk = NULL;
}

static struct talk *visitor_connect(struct visitor *g, struct sim_fixture *d) {
    const struct talk_events events = {.received = visitor_received, .closed = visitor_closed, .ctx = g};
    g->talk = talk_open(fixture_host(d, 1), &events);
    return g->talk;
}

static void visitor_end(struct visitor *g) {
    if (g->talk) {
        talk_close(g->talk);
    }
}

static void send_put(struct talk *talk, const char *name, enum client_condition condition) {
    struct client_message put = {.kind = CLIENT_PUT};
    put.u.put.name = client_text_of(name);
    put.u.put.condition = (uint8_t)condition;
    put.u.put.size = CLIENT_SIZE_UNKNOWN;
    talk_send(talk, &put);
}

static void send_blocks(struct talk *talk, uint64_t content, uint32_t from, uint32_t to) {
    struct client_message data = {.kind = CLIENT_DATA};
    uint8_t *block = malloc(BLOCK);
    CHECK(block);
    for (uint32_t i = from; i < to; i++) {
        content_fill(content, (uint64_t)i * BLOCK, block, BLOCK);
        data.u.data.bytes = block;
        data.u.data.size = BLOCK;
        talk_send(talk, &data);
    }
    free(block);
}

static void send_end(struct talk *talk) {
    talk_send(talk, &(struct client_message){.kind = CLIENT_END});
}

/* ---- checking the result ----------------------------------------------------------------------------------------- */

struct found {
    bool received;
    struct user_result result;
};

static void found_file(void *ctx, const struct user_result *result) {
    struct found *f = ctx;
    f->received = true;
    f->result = *result;
}

static bool is_found(const void *ctx) {
    return ((const struct found *)ctx)->received;
}

/* Reads a file, and returns whether it is either absent or has exactly this content. */
static bool whole_or_absent(struct sim_fixture *d, const char *name, uint64_t content, uint64_t size, bool *ret_there) {
    struct found *f = fixture_alloc(d, sizeof(*f));
    struct user_request q = {.kind = USER_GET, .timeout_us = 60 * (uint64_t)SIM_SECOND};
    (void)snprintf(q.name, sizeof(q.name), "%s", name);
    user_call(fixture_host(d, 1), &q, found_file, f);
    bool received = fixture_run_until(d, 70000, is_found, f);
    const struct user_result *r = &f->result;
    *ret_there = received && r->status == 0;
    bool whole = *ret_there && r->size == size && r->content == content_identity(content, size);
    return received && !r->broken && (whole || r->status == ERR_NOT_FOUND);
}

/* ---- stalled clients --------------------------------------------------------------------------------------------- */

static uint64_t clients_bytes(struct sim_fixture *d) {
    struct swarm_node *n = swarm_node(&d->stage.swarm, 1);
    return n->node ? node_metrics(n->node)->clients_bytes : 0;
}

static struct visitor *given_up(struct visitor visitors[VISITORS]) {
    for (size_t i = 0; i < VISITORS; i++) {
        if (visitors[i].talk && visitors[i].has_response) {
            return &visitors[i];
        }
    }
    return NULL;
}

/* A client whose put was aborted sends the rest of it anyway, followed by a complete second put. */
static void go_on(struct script *s, struct sim_fixture *d, struct visitor *g) {
    bool there = false;
    send_blocks(g->talk, 1, BLOCKS, BLOCKS + 1);
    send_end(g->talk);
    send_put(g->talk, "visitors/after", CLIENT_ANY);
    send_blocks(g->talk, 2, 0, 2);
    send_end(g->talk);
    fixture_run_for(d, TURN_MS);
    script_expect(s, whole_or_absent(d, "visitors/half", 1, (BLOCKS + 1) * BLOCK, &there) && !there,
                  "an aborted put is stored, in part or whole");
    script_expect(s, whole_or_absent(d, "visitors/after", 2, 2 * BLOCK, &there) && there,
                  "a connection cannot store a file after an aborted put");
}

/* Many clients send part of a file and stall. A well-behaved client must still be served. */
void scenario_crowd(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2, .intake_bytes = INTAKE});
    struct visitor *visitors = calloc(VISITORS, sizeof(*visitors));
    uint64_t most = 0;
    CHECK(visitors);
    for (size_t i = 0; i < VISITORS && !s->failed; i++) {
        struct talk *talk = visitor_connect(&visitors[i], d);
        send_put(talk, "visitors/half", CLIENT_ANY);
        send_blocks(talk, 1, 0, BLOCKS);
    }
    for (int i = 0; i < 450 && !s->failed; i++) {
        uint64_t bytes = clients_bytes(d);
        most = bytes > most ? bytes : most;
        fixture_run_for(d, 10);
    }
    script_require(s, s->failed || most > INTAKE, "the stalled puts fill the buffers; the peak is %" PRIu64 " bytes",
                   most);
    script_expect(s, most <= INTAKE + BEYOND, "%" PRIu64 " bytes of stalled puts are buffered", most);
    struct fixture_call *put = fixture_send(d, 1, USER_PUT, "mine", 4 * BLOCK, CLIENT_ANY);
    struct fixture_call *status = fixture_send(d, 1, USER_STATUS, "", 0, CLIENT_ANY);
    script_expect(s, s->failed || fixture_wait_response(d, status, 1000), "stalled puts delay a status request");
    script_expect(s, s->failed || fixture_wait_response(d, put, TURN_MS), "stalled puts starve another put");
    script_expect(s, s->failed || put->result.status == 0, "stalled puts make another put fail");
    struct visitor *g = s->failed ? NULL : given_up(visitors);
    script_require(s, s->failed || g, "a stalled put is aborted");
    if (g) {
        go_on(s, d, g);
    }
    for (size_t i = 0; i < VISITORS && !s->failed; i++) {
        visitor_end(&visitors[i]);
    }
    fixture_end(d);
    free(visitors);
}

/* Clients take every connection slot at once and send nothing. A put and a status request arrive right behind them. */
void scenario_idle_burst(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2});
    struct visitor *visitors = calloc(LOCAL_CONNS_MAX, sizeof(*visitors));
    size_t evicted = 0;
    CHECK(visitors);
    for (size_t i = 0; i < LOCAL_CONNS_MAX && !s->failed; i++) {
        (void)visitor_connect(&visitors[i], d);
    }
    fixture_run_for(d, 100);
    struct fixture_call *put = fixture_send(d, 1, USER_PUT, "mine", 1000, CLIENT_ANY);
    struct fixture_call *status = fixture_send(d, 1, USER_STATUS, "", 0, CLIENT_ANY);
    script_expect(s, fixture_wait_response(d, status, TURN_MS) && status->result.status == 0,
                  "idle clients lock out status");
    script_expect(s, fixture_wait_response(d, put, TURN_MS) && put->result.status == 0, "idle clients lock out a put");
    for (size_t i = 0; i < LOCAL_CONNS_MAX; i++) {
        evicted += visitors[i].talk == NULL;
        visitor_end(&visitors[i]);
    }
    script_require(s, evicted > 0, "the node runs out of connection slots");
    fixture_end(d);
    free(visitors);
}

/* Many clients request a file and never read it. A well-behaved client must still be served. */
void scenario_deaf(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2});
    struct visitor *visitors = calloc(DEAF, sizeof(*visitors));
    struct client_message get = {.kind = CLIENT_GET};
    CHECK(visitors);
    script_expect(s, fixture_put(d, 1, "large", 4 * BLOCK) == 0, "a put fails without faults");
    get.u.get.name = client_text_of("large");
    get.u.get.length = CLIENT_SIZE_UNKNOWN;
    for (size_t i = 0; i < DEAF && !s->failed; i++) {
        struct talk *talk = visitor_connect(&visitors[i], d);
        talk_stop_reading(talk);
        talk_send(talk, &get);
    }
    fixture_run_for(d, 2000);
    struct fixture_call *read = fixture_send(d, 1, USER_GET, "large", 0, CLIENT_ANY);
    script_expect(s, s->failed || fixture_wait_response(d, read, TURN_MS), "clients that do not read delay a get");
    script_expect(s, s->failed || read->result.status == 0, "clients that do not read make a get fail");
    for (size_t i = 0; i < DEAF && !s->failed; i++) {
        visitor_end(&visitors[i]);
    }
    fixture_end(d);
    free(visitors);
}

/* ---- pipelining -------------------------------------------------------------------------------------------------- */

/*
 * Each client sends two puts back to back. The first may be rejected early, and none of its data may end up in the
 * second.
 */
void scenario_pipelines(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2, .intake_bytes = INTAKE / 8});
    struct visitor *visitors = calloc(VISITORS, sizeof(*visitors));
    char name[16];
    uint32_t stored = 0;
    CHECK(visitors);
    script_expect(s, fixture_put(d, 1, "taken", 100) == 0, "a put fails without faults");
    for (uint32_t i = 0; i < VISITORS && !s->failed; i++) {
        struct talk *talk = visitor_connect(&visitors[i], d);
        send_put(talk, i % 2 == 0 ? "taken" : "visitors/free", CLIENT_ABSENT);
        send_blocks(talk, 100, 0, 3);
        send_end(talk);
        (void)snprintf(name, sizeof(name), "visitors/%" PRIu32, i);
        send_put(talk, name, CLIENT_ANY);
        send_blocks(talk, 101 + i, 0, 2);
        send_end(talk);
    }
    fixture_run_for(d, 30000);
    for (uint32_t i = 0; i < VISITORS && !s->failed; i++) {
        bool there = false;
        (void)snprintf(name, sizeof(name), "visitors/%" PRIu32, i);
        script_expect(s, whole_or_absent(d, name, 101 + i, 2 * BLOCK, &there), "a pipelined put stores wrong content");
        stored += there;
    }
    script_require(s, s->failed || stored > 0, "a pipelined put is stored");
    for (size_t i = 0; i < VISITORS && !s->failed; i++) {
        visitor_end(&visitors[i]);
    }
    fixture_end(d);
    free(visitors);
}

/* ---- slow clients ------------------------------------------------------------------------------------------------ */

/* The put is so slow that the references of its first chunks look abandoned. */
void scenario_slow_put(struct script *s) {
    const struct fixture_options options = {.nodes = 3, .bits = 2, .settle_ms = SLOW_MS / 8};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    struct visitor visitor = {.talk = NULL};
    bool there = false;
    send_put(visitor_connect(&visitor, d), "visitors/slow", CLIENT_ANY);
    fixture_run_for(d, 1000);
    for (uint32_t i = 0; i < SLOW_BLOCKS && !s->failed; i++) {
        if (!visitor.talk) {
            script_expect(s, false, "a slow client is disconnected");
            break;
        }
        send_blocks(visitor.talk, 7, i, i + 1);
        if (i + 1 == SLOW_BLOCKS) {
            send_end(visitor.talk);
        }
        fixture_run_for(d, SLOW_MS / SLOW_BLOCKS);
    }
    script_expect(s, whole_or_absent(d, "visitors/slow", 7, SLOW_BLOCKS * BLOCK, &there) && there,
                  "a slow put is not stored");
    visitor_end(&visitor);
    fixture_end(d);
}

/* ---- old clients ------------------------------------------------------------------------------------------------- */

void scenario_old_client(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 1, .replicas = 1, .bits = 1});
    struct raw_client *c = raw_connect(d, 1, 1);
    const struct client_message rm = {.kind = CLIENT_RM, .u.put.name = client_text_of("visitors/kept")};
    const struct client_message ls = {.kind = CLIENT_LS, .u.ls = {.prefix = client_text_of("visitors/"), .limit = 1}};
    bool there = false;
    c->next.protocol = SOCKET_PROTOCOL_OLDEST;
    script_expect(s, raw_status(raw_put(c, "visitors/kept", CLIENT_ANY, 1, 100)) == 0, "a supported client is refused");

    c->next.protocol = SOCKET_PROTOCOL_OLDEST - 1;
    script_expect(s, raw_status(raw_put(c, "visitors/kept", CLIENT_ANY, 2, 100)) == ERR_REFUSED,
                  "an old client stores");
    script_expect(s, raw_status(raw_open(c, &rm)) == ERR_REFUSED, "an old client removes");
    script_expect(s, raw_status(raw_open(c, &ls)) == ERR_REFUSED, "an old client gets a listing");
    script_expect(s, whole_or_absent(d, "visitors/kept", 1, 100, &there) && there, "an old client changes a file");
    raw_close(c);
    fixture_end(d);
}
