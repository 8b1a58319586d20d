/* The feeds of buckets (node/wire/feed.h). */
#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "cli/lib/core/files/files.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/driver.h"

#define BUCKET "events"
#define CREATED_MS 7
#define NODES 4
#define ROUNDS 8
#define FIRST_FILTERED_ROUND 4
#define NAMES 6 /* in each round */
#define RESPONSE_MS 60000

/* The changes of each name that the consumer has read, one letter for each. */
struct consumer {
    struct sim_fixture *fixture;
    uint64_t serial;
    bool filters;
    uint64_t handled[NAME_PARTITIONS];
    char changes[ROUNDS][NAMES][8];
};

static void take_change(struct consumer *c, uint8_t partition, const struct feed_change *change) {
    const unsigned round = change->key.size == 2 ? (unsigned)(change->key.bytes[0] - 'a') : ROUNDS;
    const unsigned name = round < ROUNDS ? (unsigned)(change->key.bytes[1] - 'a') : NAMES;
    script_expect(c->fixture->script, name < NAMES && change->sequence > c->handled[partition],
                  "a change is unknown or out of order");
    c->handled[partition] = change->sequence;
    if (name < NAMES && strlen(c->changes[round][name]) + 1 < sizeof(c->changes[round][name])) {
        c->changes[round][name][strlen(c->changes[round][name])] = change->kind == FEED_STORED ? 's' : 'r';
    }
}

static void op_ready(void *ctx, struct client_op *op) {
    (void)ctx, (void)op;
}

static bool has_ended(const void *op) {
    return ((const struct client_op *)op)->status != CLIENT_PENDING;
}

/* Sends a request that may be repeated, and returns its status. The consumer takes the changes in the response. */
static int send_request(struct consumer *c, uint32_t node, const struct client_message *m) {
    const struct client_message *response;
    struct rows_reader rows = {0};
    struct feed_change change;
    if (c->fixture->script->failed) {
        return ERR_CLOSED;
    }
    struct sim_driver *driver = sim_driver_new(
        c->fixture->stage.swarm.sim,
        &(const struct sim_driver_params){.hosts = &node, .host_count = 1, .retry_ms = RESPONSE_MS, .ready = op_ready});
    struct client_op *op = client_call(
        sim_driver_client(driver), NULL,
        &(const struct client_call_params){.request = m, .verb = "feed", .effect = CLIENT_EFFECT_IDEMPOTENT});
    (void)fixture_run_until(c->fixture, 2 * (uint64_t)RESPONSE_MS, has_ended, op);
    const int status = op->status;
    if (status == 0 && m->kind == CLIENT_FEED && client_call_next(op, &response, &rows) == 0) {
        while (rows_next(&rows, &change) == 0) {
            take_change(c, m->u.feed.partition, &change);
        }
    }
    sim_driver_free(driver);
    return status;
}

static int feed(struct consumer *c, uint32_t node, enum feed_action action, uint8_t partition) {
    /* The filter selects all changes of the second name of a round, and the removals of the others. */
    const struct feed_rule rules[] = {{.kinds = FEED_ALL_KINDS, .suffix = {(const uint8_t *)"b", 1}},
                                      {.kinds = FEED_REMOVALS}};
    struct buf filter;
    buf_init(&filter, FEED_FILTER_MAX);
    if (c->filters && action == FEED_START) {
        schema_encode_list(&feed_rule_schema, rules, COUNT_OF(rules), &filter);
    }
    const struct feed_request q = {
        (uint8_t)action, BUCKET, CREATED_MS, c->serial, partition, c->handled[partition], {filter.bytes, filter.size}};
    const int status = send_request(c, node, &(const struct client_message){.kind = CLIENT_FEED, .u.feed = q});
    buf_release(&filter);
    return status;
}

static struct consumer *consumer_new(struct script *s, const struct fixture_options *options) {
    struct sim_fixture *d = sim_fixture_new(s, options);
    struct consumer *c = fixture_alloc(d, sizeof(*c));
    const struct client_message create = {
        .kind = CLIENT_BUCKET_CHANGE,
        .u.bucket = {.bucket = client_text_of(BUCKET), .change.record.created_ms = CREATED_MS}};
    *c = (struct consumer){.fixture = d, .serial = 1};
    script_require(s, send_request(c, 1, &create) == 0, "the bucket is created");
    return c;
}

static void consume(struct consumer *c, uint32_t node) {
    for (uint8_t partition = 0; partition < NAME_PARTITIONS; partition++) {
        script_expect(c->fixture->script,
                      feed(c, node, FEED_READ, partition) == 0 && feed(c, node, FEED_TRIM, partition) == 0,
                      "partition %u cannot be read and trimmed", partition);
    }
}

static void change(struct sim_fixture *d, uint32_t node, enum user_kind kind, unsigned round, unsigned name) {
    struct fixture_untracked *a = fixture_alloc(d, sizeof(*a));
    struct user_request q = {.kind = kind, .content = name, .size = name % 2 ? 100000 : 10, .now = true};
    q.timeout_us = (uint64_t)RESPONSE_MS * 1000;
    (void)snprintf(q.name, sizeof(q.name), BUCKET "/%c%c", 'a' + round, 'a' + name);
    (void)snprintf(q.after, sizeof(q.after), BUCKET "/%c%c", 'a' + round, 'a' + name + 1);
    fixture_untracked(d, node, &q, a);
    fixture_wait_untracked(d, a);
    script_require(d->script, a->result.status == 0, "%s is changed: %s", q.name, a->result.message);
}

static const char *expected_changes(unsigned round, unsigned name) {
    if (round >= FIRST_FILTERED_ROUND && name != 1) {
        return name % 2 ? "rr" : "r";
    }
    return name % 2 ? "srsr" : "sr";
}

/* In each round a node loses power with applied changes that it has not synced, and catches up later. The fourth node
 * joins while changes wait, so it receives them and the filter in snapshots. */
void scenario_feed(struct script *s) {
    struct consumer *c =
        consumer_new(s, &(const struct fixture_options){.nodes = NODES, .founders = 3, .bits = 2, .small_logs = true});
    struct sim_fixture *d = c->fixture;
    script_expect(s, feed(c, 1, FEED_READ, 0) == ERR_NOT_FOUND && feed(c, 2, FEED_START, 0) == 0, "no feed is started");
    for (unsigned round = 0; round < ROUNDS; round++) {
        const uint32_t victim = 1 + round % 3, node = 1 + victim % 3;
        if (round == FIRST_FILTERED_ROUND) {
            c->filters = true;
            script_expect(s, feed(c, node, FEED_START, 0) == 0, "the filter is refused");
        }
        for (unsigned name = 0; name < NAMES; name += 2) {
            change(d, node, USER_PUT, round, name);
            change(d, node, USER_PUT, round, name + 1);
            fixture_crash(d, victim, SIM_CRASH_POWER);
            change(d, node, USER_REMOVE, round, name + 1);
            change(d, node, USER_MOVE, round, name);
            change(d, node, USER_REMOVE, round, name + 1);
        }
        if (round % 3 == 2) {
            consume(c, node);
        }
        fixture_start(d, victim);
        if (round == 4) {
            fixture_join(d, NODES, node);
            script_require(s, fixture_ready(d, NODES, RESPONSE_MS), "the fourth node joins");
        }
        fixture_wait_healthy(d);
    }
    consume(c, NODES);
    for (unsigned i = 0; i < ROUNDS * NAMES; i++) {
        const char *seen = c->changes[i / NAMES][i % NAMES];
        script_expect(s, strcmp(seen, expected_changes(i / NAMES, i % NAMES)) == 0, "name %u has the changes '%s'", i,
                      seen);
    }
    c->serial = 3;
    script_expect(s, feed(c, 1, FEED_READ, 0) == ERR_NOT_FOUND, "a serial is served before its start");
    c->serial = UINT64_MAX;
    script_expect(s, feed(c, 1, FEED_READ, 0) == 0, "a read for any serial is refused");
    c->serial = 3;
    script_expect(s, feed(c, 3, FEED_STOP, 0) == 0, "the feed is not stopped");
    c->serial = 2;
    script_expect(s, feed(c, 1, FEED_START, 0) == ERR_STALE && feed(c, 1, FEED_READ, 9) == ERR_STALE,
                  "an outdated consumer is served");
    fixture_end(d);
}
