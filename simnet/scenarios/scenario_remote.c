/* Remote clients, with the shipped client: login, rights, and revocation under faults. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "cli/lib/core/files/files.h"
#include "cli/lib/core/link/remote.h"
#include "node/wire/offer.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/remote_internal.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/content.h"
#include "simnet/world/driver.h"

#define NODES 3
#define RESPONSE_MS 60000
#define REVOKED_WITHIN_MS 5000
#define CHUNKED_SIZE 100000
#define NAMES_SIZE 256

static void ignore_ready(void *ctx, struct client_op *op) {
    (void)ctx;
    (void)op;
}

static struct sim_driver *local_client(struct sim_fixture *d, uint32_t node) {
    const struct sim_driver_params params = {
        .hosts = &node, .host_count = 1, .retry_ms = CLIENT_RETRY_MS, .ready = ignore_ready};
    return sim_driver_new(d->stage.swarm.sim, &params);
}

/* A client's credentials, and the endpoints of its ticket. */
struct login {
    struct client_credentials credentials;
    struct client_endpoint endpoints[TICKET_HOSTS_MAX];
};

/* The client knows only this node at first. */
static struct sim_driver *remote_client(struct sim_fixture *d, const struct login *login, uint32_t node) {
    struct sim_driver_params params = {
        .host_count = 1, .credentials = &login->credentials, .retry_ms = CLIENT_RETRY_MS, .ready = ignore_ready};
    for (uint32_t i = 0; i < NODES; i++) {
        if (strcmp(login->endpoints[i].address, sim_host_addr(fixture_host(d, node))) == 0) {
            params.endpoints = &login->endpoints[i];
        }
    }
    script_require(d->script, params.endpoints != NULL, "the ticket lists node %" PRIu32, node);
    return params.endpoints ? sim_driver_new(d->stage.swarm.sim, &params) : local_client(d, node);
}

static bool has_ended(const void *ctx) {
    return ((const struct client_op *)ctx)->status != CLIENT_PENDING;
}

/* `request` may be NULL, to connect only. The driver frees the call. */
static struct client_op *start(struct sim_driver *c, const struct client_message *request, const struct buf *body) {
    bool reads = request && request->kind == CLIENT_WATCH;
    const struct client_call_params params = {
        .request = request, .verb = "test", .effect = reads ? CLIENT_EFFECT_NONE : CLIENT_EFFECT_ONCE, .body = body};
    struct client_op *op = client_call(sim_driver_client(c), NULL, &params);
    CHECK(op);
    return op;
}

static struct client_op *run(struct sim_fixture *d, struct sim_driver *c, const struct client_message *request,
                             const struct buf *body) {
    struct client_op *op = start(c, request, body);
    script_expect(d->script, fixture_run_until(d, RESPONSE_MS, has_ended, op), "a request has no response");
    return op;
}

static void expect_status(struct sim_fixture *d, const struct client_op *op, int status, const char *action) {
    script_expect(d->script, op->status == status, "%s: %s instead of %s", action, err_name(op->status),
                  err_name(status));
}

static struct client_op *send_file(struct sim_fixture *d, struct sim_driver *c, enum client_kind kind, const char *name,
                                   const void *bytes, size_t size) {
    const struct client_message request = {.kind = kind, .u.put = {.name = client_text_of(name), .size = size}};
    struct buf body;
    buf_init(&body, size);
    buf_append(&body, bytes, size);
    struct client_op *op = run(d, c, &request, &body);
    buf_release(&body);
    return op;
}

static struct client_op *put_small(struct sim_fixture *d, struct sim_driver *c, const char *name) {
    return send_file(d, c, CLIENT_PUT, name, "x", 1);
}

/* Logs in through node 1. */
static struct login *log_in_as(struct sim_fixture *d, const char *name, enum access_class access,
                               const char *prefixes) {
    const struct client_message invite = {.kind = CLIENT_INVITE_CLIENT,
                                          .u.grant = {.expires_ms = RESPONSE_MS,
                                                      .uses = 1,
                                                      .name = {"", 0},
                                                      .access = access,
                                                      .prefixes = client_text_of(prefixes)}};
    struct login *login = fixture_alloc(d, sizeof(*login));
    const struct client_message *m;
    struct ticket ticket;
    struct digest seed;
    digest_of(name, strlen(name), &seed);
    bool invited =
        client_call_next(run(d, local_client(d, 1), &invite, NULL), &m, NULL) == 0 &&
        ticket_decode(m->u.text.bytes, m->u.text.size, &ticket) == 0 &&
        client_credentials_from_ticket(&ticket, seed.bytes, name, &login->credentials, login->endpoints) == 0;
    script_expect(d->script, invited, "there is no ticket for %s", name);
    struct sim_driver *c = remote_client(d, login, 1);
    expect_status(d, run(d, c, NULL, NULL), 0, "the login");
    login->credentials.login = (struct access_hello){0};
    sim_driver_free(c);
    return login;
}

static struct login *log_in(struct sim_fixture *d, const char *name, const char *prefixes) {
    return log_in_as(d, name, ACCESS_WRITE, prefixes);
}

struct sim_driver *remote_reader_new(struct sim_fixture *d) {
    return remote_client(d, log_in_as(d, "reader", ACCESS_READ, ""), 1);
}

struct sim_driver *remote_client_new(struct sim_fixture *d, const char *prefixes) {
    return remote_client(d, log_in(d, "laptop", prefixes), 1);
}

/* ---- login ------------------------------------------------------------------------------------------------------ */

void scenario_remote_login(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 2});
    if (s->failed) {
        fixture_end(d);
        return;
    }
    fixture_add_latency(d, 3, true); /* Its replica of the root group lags behind the login. */
    struct login *login = log_in(d, "laptop", "");
    expect_status(d, run(d, remote_client(d, login, 3), NULL, NULL), 0,
                  "a connection to another node just after the login");
    fixture_add_latency(d, 3, false);

    struct login *outsider = fixture_alloc(d, sizeof(*outsider));
    *outsider = *login;
    CHECK(identity_from_seed((const uint8_t[IDENTITY_SEED_SIZE]){1}, &outsider->credentials.identity) == 0);
    expect_status(d, run(d, remote_client(d, outsider, 2), NULL, NULL), ERR_AUTH, "a connection with an unknown key");
    memcpy(outsider->credentials.identity.public_key, login->credentials.identity.public_key, IDENTITY_PUBLIC_SIZE);
    expect_status(d, run(d, remote_client(d, outsider, 2), NULL, NULL), ERR_CLOSED,
                  "a connection that claims another client's key");

    uint32_t first = 1 + (uint32_t)(s->seed % NODES);
    struct sim_driver *c = remote_client(d, login, first);
    expect_status(d, put_small(d, c, "remote/before"), 0, "a put");
    fixture_crash(d, first, SIM_CRASH_POWER);
    expect_status(d, put_small(d, c, "remote/after"), 0, "a put after the only node of the credentials has failed");
    fixture_end(d);
}

static void expect_node(struct sim_fixture *d, struct sim_driver *c, uint32_t node) {
    struct client_endpoint endpoints[CLIENT_ENDPOINTS_MAX];
    expect_status(d, run(d, c, &(const struct client_message){.kind = CLIENT_WHOAMI}, NULL), 0, "a request");
    (void)client_endpoints(sim_driver_client(c), endpoints);
    script_expect(d->script, strcmp(endpoints[0].address, sim_host_addr(fixture_host(d, node))) == 0,
                  "the client uses %s instead of node %" PRIu32, endpoints[0].address, node);
    sim_driver_free(c);
}

void scenario_remote_nearest(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES});
    if (s->failed) {
        fixture_end(d);
        return;
    }
    struct login *login = log_in(d, "laptop", "");
    struct client_endpoint endpoints[CLIENT_ENDPOINTS_MAX];
    struct sim_driver *c = remote_client(d, login, 1);
    expect_status(d, run(d, c, NULL, NULL), 0, "a connection");
    const struct sim_driver_params stored = {.host_count = client_endpoints(sim_driver_client(c), endpoints),
                                             .credentials = &login->credentials,
                                             .endpoints = endpoints,
                                             .retry_ms = CLIENT_RETRY_MS,
                                             .ready = ignore_ready};
    sim_client_link_set(fixture_host(d, 2), 30000, 0);
    sim_client_link_set(fixture_host(d, 1), 2000, 0);
    expect_node(d, sim_driver_new(d->stage.swarm.sim, &stored), 1);
    sim_client_link_set(fixture_host(d, 1), 15000, 0);
    expect_node(d, sim_driver_new(d->stage.swarm.sim, &stored), 3);
    fixture_pause_one(d, 3, 2000); /* Its kernel still accepts connections. */
    expect_node(d, sim_driver_new(d->stage.swarm.sim, &stored), 1);
    fixture_end(d);
}

/* Returns a request that the node holds, because nothing changes. */
static const struct client_message *held_request(struct sim_fixture *d, struct sim_driver *c) {
    uint8_t *cursor = fixture_alloc(d, CHANGED_CURSOR_SIZE);
    struct client_message *request = fixture_alloc(d, sizeof(*request));
    const struct client_message *m;
    *request = (struct client_message){
        .kind = CLIENT_CHANGED, .u.ls = {.prefix = client_text_of("quiet/"), .cursor = {cursor, CHANGED_CURSOR_SIZE}}};
    if (client_call_next(run(d, c, request, NULL), &m, NULL) == 0) {
        memcpy(cursor, m->u.changed.cursor.bytes, CHANGED_CURSOR_SIZE);
    }
    request->u.ls.wait_ms = CHANGED_WAIT_MAX_MS;
    return request;
}

/* Without a PING, a client keeps its connection to a node that pauses. */
void scenario_remote_held(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES});
    if (s->failed) {
        fixture_end(d);
        return;
    }
    const struct login *login = log_in(d, "laptop", "");
    struct sim_driver *c = remote_client(d, login, 1);
    const struct client_message *request = held_request(d, c);
    struct client_op *held = client_file_request(sim_driver_client(c), NULL, request, NULL);
    const uint64_t connections = client_connections(sim_driver_client(c));
    fixture_pause_one(d, 1, 30000);
    (void)fixture_run_until(d, CHANGED_WAIT_MAX_MS, has_ended, held);
    script_expect(s, client_connections(sim_driver_client(c)) == connections,
                  "the client has not awaited the response");
    client_op_free(held); /* A program with a short timeout begins again. */
    held = client_file_request(sim_driver_client(c), NULL, request, NULL);
    (void)fixture_run_until(d, 6000, has_ended, held);
    script_expect(s, client_connections(sim_driver_client(c)) > connections, "the client stays with a silent node");
    script_expect(s, fixture_run_until(d, 30000, has_ended, held), "the wait does not end");

    fixture_run_for(d, 30000);
    c = remote_client(d, login, 2);
    held = client_file_request(sim_driver_client(c), NULL, held_request(d, c), NULL);
    (void)fixture_run_until(d, 3000, has_ended, held);
    fixture_pause_one(d, 2, 30000);
    struct client_op *other = start(c, &(const struct client_message){.kind = CLIENT_WHOAMI}, NULL);
    script_expect(s, fixture_run_until(d, 6000, has_ended, other), "a held request delays the failover of another");
    fixture_end(d);
}

/* ---- rights ----------------------------------------------------------------------------------------------------- */

static void append_name(char names[NAMES_SIZE], struct client_text name) {
    size_t used = strlen(names);
    (void)snprintf(names + used, NAMES_SIZE - used, "%.*s ", (int)name.size, name.bytes);
}

/* Lists in pages of two names. */
static void expect_listing(struct sim_fixture *d, struct sim_driver *c, const char *prefix, const char *expected) {
    struct client_message request = {.kind = CLIENT_LS,
                                     .u.ls = {.prefix = client_text_of(prefix), .after = {"", 0}, .limit = 2}};
    char names[NAMES_SIZE] = "";
    const struct client_message *m;
    struct rows_reader rows;
    for (bool more = true; more && client_call_next(run(d, c, &request, NULL), &m, &rows) == 0;) {
        more = m->u.list.more;
        script_expect(d->script, !more || rows.left > 0, "a page that is not the last one is empty");
        for (struct client_entry entry; rows_next(&rows, &entry) == 0; request.u.ls.after = entry.name) {
            append_name(names, entry.name);
        }
    }
    script_expect(d->script, strcmp(names, expected) == 0, "the listing of '%s' is '%s'", prefix, names);
}

/* Lists in pages of one entry. */
static void expect_folders(struct sim_fixture *d, struct sim_driver *c, const char *delimiter, const char *expected) {
    const struct client_text prefix = client_text_of("shared/");
    struct client_message request = {
        .kind = CLIENT_ENTRIES, .u.ls = {.prefix = prefix, .delimiter = {delimiter, strlen(delimiter)}, .limit = 1}};
    char names[NAMES_SIZE] = "";
    const struct client_message *m;
    struct rows_reader rows;
    struct client_entry e;
    while (client_call_next(run(d, c, &request, NULL), &m, &rows) == 0 && rows_next(&rows, &e) == 0 &&
           strlen(names) < strlen(expected) + 1) {
        append_name(names, e.name);
        request.u.ls.after = (struct client_text){e.name.bytes + prefix.size, e.name.size - prefix.size};
    }
    script_expect(d->script, strcmp(names, expected) == 0, "the folders by '%s' are '%s'", delimiter, names);
}

static void expect_contents(struct sim_fixture *d, struct sim_driver *c, const char *prefix, const char *expected) {
    const struct client_message request = {.kind = CLIENT_ENTRIES,
                                           .u.ls = {.prefix = client_text_of(prefix), .limit = 9, .contents = true}};
    char names[NAMES_SIZE] = "";
    const struct client_message *m;
    struct rows_reader rows = {0};
    struct client_entry entry;
    const bool listed = client_call_next(run(d, c, &request, NULL), &m, &rows) == 0;
    while (listed && rows_next(&rows, &entry) == 0) {
        if (entry.has_content) {
            append_name(names, entry.name);
        }
    }
    script_expect(d->script, strcmp(names, expected) == 0, "the listing of '%s' has the content of '%s'", prefix,
                  names);
}

static void expect_buckets(struct sim_fixture *d, struct sim_driver *c) {
    const struct client_message request = {.kind = CLIENT_BUCKETS, .u.bucket.bucket = {"", 0}}, *m;
    char names[NAMES_SIZE] = "";
    struct rows_reader rows = {0};
    struct client_bucket bucket;
    uint64_t files = 0;
    bool listed = client_call_next(run(d, c, &request, NULL), &m, &rows) == 0;
    while (listed && rows_next(&rows, &bucket) == 0) {
        append_name(names, bucket.name);
        files += bucket.names;
    }
    script_expect(d->script, strcmp(names, "app shared ") == 0 && files == 1,
                  "the buckets are '%s', with %" PRIu64 " files", names, files);
}

static uint64_t stored_before(struct sim_fixture *d, struct sim_driver *c, const char *name) {
    const struct client_message *m;
    const uint8_t *content = fixture_alloc(d, CHUNKED_SIZE);
    struct client_op *op = send_file(d, c, CLIENT_PUT, name, content, CHUNKED_SIZE);
    expect_status(d, op, 0, "a put of a chunk");
    return client_call_next(op, &m, NULL) == 0 ? m->u.result.before : 0;
}

/* The final audit accepts only files that the fixture has stored itself. */
static void remove_files(struct sim_fixture *d, struct sim_driver *c, const char *const *names, size_t count) {
    for (size_t i = 0; i < count; i++) {
        const struct client_message request = {.kind = CLIENT_RM,
                                               .u.put = {.name = client_text_of(names[i]), .removal = CLIENT_RM_NOW}};
        expect_status(d, run(d, c, &request, NULL), 0, "a removal");
    }
}

static void expect_changed_names(struct sim_fixture *d, struct sim_driver *owner) {
    static const char *const files[] = {"watched/mine/a", "watched/other"};
    struct sim_driver *c = remote_client(d, log_in(d, "watcher", "watched/mine/\n"), 2);
    uint8_t cursor[CHANGED_CURSOR_SIZE] = {0};
    struct client_message request = {
        .kind = CLIENT_CHANGED, .u.ls = {.prefix = client_text_of("watched/"), .cursor = {cursor, sizeof(cursor)}}};
    const struct client_message *m;
    struct changed_rows rows = {0};
    char names[NAMES_SIZE] = "";
    if (client_call_next(run(d, c, &request, NULL), &m, NULL) == 0) {
        memcpy(cursor, m->u.changed.cursor.bytes, sizeof(cursor));
    }
    request.u.ls.wait_ms = CHANGED_WAIT_MAX_MS;
    struct client_op *waiting = start(c, &request, NULL);
    expect_status(d, put_small(d, owner, files[1]), 0, "a put");
    script_expect(d->script, !fixture_run_until(d, 2000, has_ended, waiting), "a hidden name ends the wait");
    expect_status(d, put_small(d, owner, files[0]), 0, "a put");
    script_expect(d->script, fixture_run_until(d, 2000, has_ended, waiting), "a change does not end the wait");
    if (client_call_next(waiting, &m, NULL) == 0) {
        memcpy(cursor, m->u.changed.cursor.bytes, sizeof(cursor));
        rows = m->u.changed.rows;
    }
    for (struct changed_row row; changed_rows_next(&rows, &row) == 0;) {
        append_name(names, (struct client_text){row.subject.bytes, row.subject.size});
    }
    script_expect(d->script, strcmp(names, "mine/a ") == 0, "the changed names are '%s'", names);
    request.u.ls.wait_ms = 1000;
    expect_status(d, run(d, c, &request, NULL), 0, "a wait without a change");
    remove_files(d, owner, files, 2);
}

static void expect_unreadable_output(struct sim_fixture *d, struct sim_driver *owner) {
    static const char *const files[] = {"jobs/p/j/1/task/1/0123456789abcdef/log",
                                        "jobs/p/j/1/task/1/0123456789abcdef/out/a"};
    struct sim_driver *c = remote_client(d, log_in(d, "pool", "jobs/p/\n"), 2);
    expect_status(d, put_small(d, owner, files[0]), 0, "the put of a log");
    expect_status(d, put_small(d, owner, files[1]), 0, "the put of an output");
    expect_contents(d, c, "jobs/p/", "jobs/p/j/1/task/1/0123456789abcdef/log ");
    remove_files(d, owner, files, 2);
}

void scenario_remote_rights(struct script *s) {
    static const char *const files[] = {"app/1",      "secret/1",   "shared/a/1", "shared/b/1", "shared/b/2",
                                        "shared/b/3", "shared/c/1", "shared/e/1", "shared/f/1", "top"};
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 2});
    if (s->failed) {
        fixture_end(d);
        return;
    }
    struct sim_driver *owner = local_client(d, 1);
    struct sim_driver *c = remote_client(d, log_in(d, "app", "app/\nshared/b/\nshared/d/\nshared/e/\n"), 2);
    for (size_t i = 0; i < COUNT_OF(files); i++) {
        expect_status(d, put_small(d, owner, files[i]), 0, "the owner's put");
    }
    expect_listing(d, c, "shared/", "shared/b/1 shared/b/2 shared/b/3 shared/e/1 ");
    expect_listing(d, c, "", "");
    expect_folders(d, c, "/", "shared/b/ shared/e/ ");
    expect_folders(d, c, "b", "shared/b shared/e/1 ");
    expect_buckets(d, c);
    expect_contents(d, c, "shared/", "shared/b/1 shared/b/2 shared/b/3 ");
    expect_unreadable_output(d, owner);
    expect_changed_names(d, owner);
    expect_status(d, put_small(d, c, "shared/b/4"), 0, "a put within the prefixes");
    expect_status(d, put_small(d, c, "shared/c/1"), ERR_DENIED, "a put outside the prefixes");
    expect_status(d, send_file(d, c, CLIENT_COMPOSE, "app/2", "app/1\nshared/e/1\n", 17), 0, "a compose of own files");
    expect_status(d, send_file(d, c, CLIENT_COMPOSE, "app/3", "app/1\nsecret/1\n", 15), ERR_DENIED,
                  "a compose of another client's file");

    (void)stored_before(d, owner, "secret/2");
    fixture_run_for(d, 1000);
    script_require(s, stored_before(d, owner, "secret/3") > 0, "equal content is deduplicated");
    script_expect(s, stored_before(d, c, "app/4") == 0, "the client learns that another file has the same content");
    remove_files(d, owner, files, COUNT_OF(files));
    remove_files(d, owner, (const char *const[]){"app/2", "app/4", "secret/2", "secret/3", "shared/b/4"}, 5);
    fixture_end(d);
}

/* ---- offers ----------------------------------------------------------------------------------------------------- */

#define MIB ((uint64_t)CHUNK_PLAIN_MAX)
#define OFFERED_SIZE (3 * MIB + MIB / 2)
#define DROPPED_SIZE (16 * MIB)
#define DROP_EVERY (3 * MIB + MIB / 2)
#define BLOCK_SIZE ((size_t)64 * 1024)
#define BLOCK_MS 5 /* a link of 100 Mbit/s */

struct offered_file {
    const char *name;
    uint64_t content, size;
    uint64_t changed;    /* The bytes before this offset have another content. */
    uint64_t drop_every; /* The link breaks whenever the nodes have received this much; 0: never. */
    bool gives_up;       /* The client ends at the first break. */
};

static uint64_t received_bytes(struct sim_fixture *d) {
    struct metrics all = {0};
    swarm_metrics(&d->stage.swarm, &all);
    return all.client_received_bytes;
}

static uint64_t replicated_bytes(struct sim_fixture *d) {
    struct metrics all = {0};
    swarm_metrics(&d->stage.swarm, &all);
    return all.peer_sent_bytes[LANE_BULK];
}

static void fill_block(const struct offered_file *f, uint64_t at, uint8_t *block, size_t size) {
    content_fill(at < f->changed ? f->content + 1 : f->content, at, block, size);
}

/* Writes the rest of one block, and returns the next offset. */
static uint64_t write_block(const struct offered_file *f, struct client_op *op, uint64_t at) {
    uint8_t block[BLOCK_SIZE];
    const struct client_message *m;
    size_t size = at < f->size ? BLOCK_SIZE - at % BLOCK_SIZE : 0;
    fill_block(f, at, block, size);
    int rc = size > 0 ? client_put_write(op, block, size, &size) : client_put_result(op, &m);
    rc = size > 0 && at + size == f->size ? client_put_end(op, NULL) : rc;
    return rc == CLIENT_RESTART ? 0 : at + size;
}

/* Returns the bytes that the client reports as sent. */
static uint64_t put_offered(struct sim_fixture *d, const struct login *login, const struct offered_file *f) {
    const struct client_message *m,
        put = {.kind = CLIENT_PUT, .u.put = {.name = client_text_of(f->name), .size = f->size, .offered = true}};
    struct sim_driver *c = remote_client(d, login, 2);
    struct client_op *op = client_put(sim_driver_client(c), NULL, &put, true);
    uint64_t at = 0, dropped_at = received_bytes(d), sent = 0;
    const uint64_t before = dropped_at;
    for (int i = 0; i < RESPONSE_MS && op->status == CLIENT_PENDING && !d->script->failed; i++) {
        (void)sim_driver_client(c);
        at = write_block(f, op, at);
        fixture_run_for(d, BLOCK_MS);
        if (f->drop_every > 0 && received_bytes(d) >= dropped_at + f->drop_every) {
            dropped_at = received_bytes(d);
            sim_driver_disconnect(c);
            if (f->gives_up) {
                break;
            }
            fixture_run_for(d, CLIENT_RETRY_MS / 2); /* The breaks together outlast the time for retries. */
        }
    }
    if (client_put_result(op, &m) == 0) {
        sent = m->u.result.sent;
        script_expect(d->script, received_bytes(d) - before <= sent + BLOCK_SIZE,
                      "the client sends more than it reports");
    }
    script_expect(d->script, op->status == 0 || f->gives_up, "the put of %s fails: %s", f->name, client_op_error(op));
    sim_driver_free(c);
    fixture_run_for(d, 1000);
    return sent;
}

static void expect_content(struct sim_fixture *d, struct sim_driver *c, const struct offered_file *f) {
    const struct client_message *m, stat = {.kind = CLIENT_STAT, .u.get.name = client_text_of(f->name)};
    struct client_op *op = run(d, c, &stat, NULL);
    struct file_digester digester;
    uint8_t block[BLOCK_SIZE];
    struct digest stored = {0};
    file_digester_init(&digester, f->size);
    for (uint64_t at = 0; at < f->size; at += BLOCK_SIZE) {
        fill_block(f, at, block, BLOCK_SIZE);
        file_digester_add(&digester, block, BLOCK_SIZE);
    }
    if (client_call_next(op, &m, NULL) == 0) {
        memcpy(stored.bytes, m->u.stat_reply.digest, sizeof(stored.bytes));
    }
    script_expect(d->script, file_digester_matches(&digester, &stored), "%s has the wrong content", f->name);
}

static void expect_sent(struct sim_fixture *d, const struct login *login, struct offered_file f, uint64_t least,
                        uint64_t most) {
    const uint64_t sent = put_offered(d, login, &f);
    script_expect(d->script, sent >= least && sent <= most, "the put of %s sends %" PRIu64 " bytes", f.name, sent);
    expect_content(d, local_client(d, 1), &f);
}

/* Sends the digest of the content's first chunk without an offer. */
static int put_digest(struct sim_fixture *d, const struct login *login, uint64_t content, size_t record_size) {
    const struct client_message put = {.kind = CLIENT_PUT,
                                       .u.put = {.name = client_text_of("app/digest"), .size = MIB, .offered = true}};
    uint8_t *stored = fixture_alloc(d, CHUNK_STORED_MAX), record[OFFER_DIGEST_RECORD_SIZE] = {OFFER_DIGEST};
    struct digest digest;
    chunk_header_encode(stored, 0, MIB);
    content_fill(content, 0, stored + CHUNK_HEADER_SIZE, MIB);
    digest_of(stored, CHUNK_STORED_MAX, &digest);
    memcpy(record + 1, digest.bytes, sizeof(digest.bytes));
    const struct buf body = {.bytes = record, .size = record_size};
    const struct client_op *op = run(d, remote_client(d, login, 1), &put, &body);
    return op->status;
}

void scenario_remote_offers(struct script *s) {
    static const char *const names[] = {"secret/1", "secret/2", "app/1", "app/2", "app/3", "app/digest"};
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 2});
    if (s->failed) {
        fixture_end(d);
        return;
    }
    const struct login *all = log_in(d, "all", ""), *app = log_in(d, "app", "app/\n");
    const uint64_t size = OFFERED_SIZE;
    expect_sent(d, all, (struct offered_file){.name = "secret/1", .content = 2, .size = size}, size, size);
    expect_sent(d, all, (struct offered_file){.name = "secret/2", .content = 2, .size = size}, 0, 0);
    expect_sent(d, log_in(d, "other", "secret/\n"),
                (struct offered_file){.name = "secret/2", .content = 2, .size = size}, size, size);
    script_expect(s, put_digest(d, app, 2, OFFER_DIGEST_RECORD_SIZE) < 0, "a digest gives access to another's chunk");
    expect_sent(d, app, (struct offered_file){.name = "app/1", .content = 2, .size = size}, size, size);
    script_expect(s, put_digest(d, app, 2, OFFER_DIGEST_RECORD_SIZE) == 0, "a client cannot use its own chunk");
    script_expect(s, put_digest(d, app, 2, DIGEST_SIZE) == ERR_INVALID, "a truncated record is accepted");
    const uint64_t replicated = replicated_bytes(d);
    expect_sent(d, app, (struct offered_file){.name = "app/2", .content = 2, .size = size, .changed = MIB}, MIB, MIB);
    script_expect(s, replicated_bytes(d) - replicated < size, "skipped chunks are sent to the replicas again");
    struct offered_file cut = {.name = "app/3", .content = 6, .size = size, .drop_every = 2 * MIB + BLOCK_SIZE};
    cut.gives_up = true;
    script_require(s, put_offered(d, app, &cut) == 0, "a put is interrupted");
    expect_sent(d, app, (struct offered_file){.name = "app/3", .content = 6, .size = size}, MIB / 2, size - 2 * MIB);
    remove_files(d, local_client(d, 1), names, COUNT_OF(names));
    fixture_end(d);
}

/* The put has continued in the tree by the time that its second record, a digest, turns out to be unknown. */
void scenario_remote_offers_tree(struct script *s) {
    const struct client_message create = {.kind = CLIENT_BUCKET_CHANGE,
                                          .u.bucket = {.bucket = client_text_of("app"),
                                                       .change = {.action = BUCKET_CREATE, .kind.layout = LAYOUT_FS}}},
                                put = {.kind = CLIENT_PUT,
                                       .u.put = {.name = client_text_of("app/1"), .size = 2 * MIB, .offered = true}},
                                stat = {.kind = CLIENT_STAT, .u.get.name = put.u.put.name};
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 2});
    if (!s->failed) {
        const size_t size = 1 + MIB + OFFER_DIGEST_RECORD_SIZE;
        const struct buf body = {.bytes = memset(fixture_alloc(d, size), 7, size), .size = size};
        body.bytes[0] = OFFER_CONTENT;
        body.bytes[1 + MIB] = OFFER_DIGEST;
        struct sim_driver *c = remote_client(d, log_in(d, "all", ""), 1);
        expect_status(d, run(d, c, &create, NULL), 0, "a new bucket");
        script_expect(s, run(d, c, &put, &body)->status < 0, "a put succeeds without one of its chunks");
        expect_status(d, run(d, c, &stat, NULL), ERR_NOT_FOUND, "the file of the failed put");
    }
    fixture_end(d);
}

void scenario_remote_narrow(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES});
    const struct offered_file f = {.name = "app/1", .content = 2, .size = OFFERED_SIZE};
    if (!s->failed) {
        const struct login *login = log_in(d, "app", "");
        for (uint32_t node = 1; node <= NODES; node++) {
            sim_client_link_set(fixture_host(d, node), 0, 62);
        }
        expect_sent(d, login, f, f.size, f.size);
        remove_files(d, local_client(d, 1), &f.name, 1);
    }
    fixture_end(d);
}

void scenario_remote_resume(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .replicas = 1});
    const struct offered_file f = {.name = "app/1", .content = 2, .size = DROPPED_SIZE, .drop_every = DROP_EVERY};
    if (!s->failed) {
        for (uint32_t node = 1; node <= NODES; node++) {
            sim_client_link_set(fixture_host(d, node), 0, 4000);
        }
        expect_sent(d, log_in(d, "app", "app/\n"), f, DROPPED_SIZE + 1, 2 * DROPPED_SIZE);
        remove_files(d, local_client(d, 1), &f.name, 1);
    }
    fixture_end(d);
}

/* ---- revocation ------------------------------------------------------------------------------------------------- */

/* A call that has delivered a response does not move to another node, so its end shows that of the connection. */
static struct client_op *open_watch(struct sim_fixture *d, struct sim_driver *c) {
    const struct client_message request = {.kind = CLIENT_WATCH,
                                           .u.space = {.name = {"watched", 7},
                                                       .keys = {.span = SPACE_PREFIX,
                                                                .key = {"", 0},
                                                                .last = {"", 0}}}},
                                *m;
    struct client_op *op = start(c, &request, NULL);
    fixture_run_for(d, 1000);
    (void)sim_driver_client(c);
    script_require(d->script, client_call_next(op, &m, NULL) == 0, "a watch has begun");
    return op;
}

static int watch_status(struct sim_fixture *d, struct sim_driver *c, struct client_op *op) {
    const struct client_message *m;
    do {
        (void)sim_driver_client(c);
    } while (client_call_next(op, &m, NULL) == 0);
    fixture_run_for(d, 1);
    return op->status;
}

/* The node that is cut off from the others cannot learn of the revocation. With some seeds it leads the root group. */
void scenario_remote_revoked(struct script *s) {
    const struct client_message revoke = {.kind = CLIENT_REVOKE_CLIENT, .u.grant.name = client_text_of("stolen")};
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 2});
    struct sim_driver *intruders[NODES + 1];
    struct client_op *watches[NODES + 1];
    if (s->failed) {
        fixture_end(d);
        return;
    }
    const struct login *stolen = log_in(d, "stolen", ""), *honest = log_in(d, "honest", "");
    uint32_t cut = 1 + (uint32_t)(s->seed % NODES), other = fixture_other(d, cut, 0);
    struct sim_driver *bystander = remote_client(d, honest, other);
    struct client_op *kept = open_watch(d, bystander);
    for (uint32_t node = 1; node <= NODES; node++) {
        intruders[node] = remote_client(d, stolen, node);
        watches[node] = open_watch(d, intruders[node]);
    }
    fixture_isolate(d, cut, true);
    expect_status(d, run(d, local_client(d, other), &revoke, NULL), 0, "the revocation");
    fixture_run_for(d, REVOKED_WITHIN_MS - NODES);
    for (uint32_t node = 1; node <= NODES; node++) {
        int status = watch_status(d, intruders[node], watches[node]);
        script_expect(s, status == (node == cut ? ERR_UNAVAILABLE : ERR_AUTH),
                      "5 s after the revocation, the watch on node %" PRIu32 " has the status %d", node, status);
    }
    script_expect(s, watch_status(d, bystander, kept) == CLIENT_PENDING, "another client was disconnected too");
    script_expect(s, run(d, remote_client(d, stolen, cut), NULL, NULL)->status < 0,
                  "the isolated node admits the revoked client");

    fixture_isolate(d, cut, false);
    for (uint32_t node = 1; node <= NODES; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
    }
    for (uint32_t node = 1; node <= NODES; node++) {
        fixture_start(d, node);
    }
    for (uint32_t node = 1; node <= NODES && fixture_ready(d, node, RESPONSE_MS); node++) {
        expect_status(d, run(d, remote_client(d, stolen, node), NULL, NULL), ERR_AUTH,
                      "the revoked client after a restart");
        expect_status(d, run(d, remote_client(d, honest, node), NULL, NULL), 0, "another client after a restart");
    }
    fixture_end(d);
}
