/* The round trips of small puts: their credit, and the checks that their leader makes. */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/base/s3_record.h"
#include "simnet/scenarios/raw_client.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/checker.h"

#define APART_US 100000
#define CACHES_EXPIRE_MS 1500
#define SMALL_SIZE 4096
#define CHUNKED_SIZE 65536
#define TREE_BITS 3
#define TREES 12
#define TREE_FILES 16
#define RESCUE_MS 20000

static const uint8_t zeros[CHUNK_PLAIN_MAX];

static struct client_message put_of(const char *name, size_t size) {
    return (struct client_message){.kind = CLIENT_PUT, .u.put = {.name = client_text_of(name), .size = size}};
}

/* Uses up the initial credit of each put. Returns how many then have credit for exactly their rest, and one byte. */
static unsigned count_granted(struct raw_client *c, unsigned puts, size_t size) {
    const struct client_message put = put_of("file", size);
    unsigned granted = 0;
    for (unsigned i = 0; i < puts; i++) {
        raw_write(raw_open(c, &put), zeros, MULTIPLEX_INITIAL_CREDIT);
    }
    fixture_run_for(c->sim_fixture, 100);
    for (unsigned i = 0; i < puts; i++) {
        granted += c->requests[c->opened - i].credit == size + 1 - MULTIPLEX_INITIAL_CREDIT;
    }
    return granted;
}

void scenario_small_credit(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 1, .bits = 1, .replicas = 1});
    struct raw_client *c = raw_connect(d, 1, 1);
    unsigned granted = count_granted(c, 100, 900000);
    script_expect(s, granted >= 8 && granted <= 16, "%u files of 900 kB get their whole credit", granted);
    script_expect(s, raw_status(raw_put(c, "inline", CLIENT_ANY, 1, SMALL_SIZE)) == 0, "stalled files block another");
    raw_close(c);
    fixture_run_for(d, 100);

    c = raw_connect(d, 1, 2);
    granted = count_granted(c, 192, CHUNKED_SIZE);
    script_expect(s, granted == 192, "%u of 192 files get their whole credit", granted);
    struct raw_request *longer = &c->requests[1];
    raw_write(longer, zeros, sizeof(zeros));
    raw_end(longer);
    script_expect(s, raw_status(longer) == 0 && longer->size == MULTIPLEX_INITIAL_CREDIT + sizeof(zeros),
                  "a file that is longer than announced is not stored");
    raw_close(c);
    fixture_abandon(d);
}

/* ---- guards ---- */

static struct raw_client *connect_without_key(struct sim_fixture *d, uint32_t node) {
    struct raw_client *c = raw_connect(d, node, (uint8_t)node);
    c->next.plain_only = true;
    c->next.protocol = SOCKET_PROTOCOL_NEWEST;
    return c;
}

static struct raw_request *send_put(struct raw_client *c, const struct client_message *put, size_t size) {
    struct raw_request *r = raw_open(c, put);
    raw_write(r, zeros, size);
    raw_end(r);
    return r;
}

static struct raw_request *put_plain(struct raw_client *c, const char *name, size_t announced, size_t size) {
    struct client_message put = put_of(name, announced);
    put.u.put.protects_sse = true;
    return send_put(c, &put, size);
}

static void put_encrypted(struct raw_client *c, const char *name) {
    struct client_message put = put_of(name, SMALL_SIZE);
    struct buf summary;
    buf_init(&summary, SYSTEM_SUMMARY_MAX);
    s3_record_summary_encode(&(const struct s3_record_summary){.encrypted = true}, &summary);
    put.u.put.attributes.system = (struct system_part){.summary = summary.bytes, .summary_size = summary.size};
    script_require(c->sim_fixture->script, raw_status(send_put(c, &put, SMALL_SIZE)) == 0, "an object is stored");
    buf_release(&summary);
}

static void create_bucket(struct sim_fixture *d, uint32_t node, const char *name, struct bucket_kind kind) {
    const struct client_message create = {
        .kind = CLIENT_BUCKET_CHANGE,
        .u.bucket = {.bucket = client_text_of(name), .change = {.action = BUCKET_CREATE, .kind = kind}}};
    struct raw_client *c = connect_without_key(d, node);
    script_require(d->script, raw_status(raw_open(c, &create)) == 0, "a bucket is created");
    raw_close(c);
}

/* Counts the entries in a replica's log that are large enough to hold a file. */
static unsigned logged_files(struct sim_fixture *d, uint32_t node, const char *name, uint64_t after) {
    struct groups_summary summary;
    const struct raft_entry *entry;
    unsigned count = 0;
    if (d->script->failed) {
        return 0;
    }
    groups_summary(node_groups(swarm_node(&d->stage.swarm, node)->node), fixture_group(d, name), &summary);
    while ((entry = raft_entry_at(summary.raft, ++after)) != NULL) {
        count += entry->size >= SMALL_SIZE;
    }
    return count;
}

static void expect_refused(struct raw_client *c, const char *name, int status) {
    static const size_t sizes[][2] = {
        {SMALL_SIZE, SMALL_SIZE}, {CHUNKED_SIZE, CHUNKED_SIZE}, {CHUNKED_SIZE, SMALL_SIZE}, {SMALL_SIZE, CHUNKED_SIZE}};
    struct sim_fixture *d = c->sim_fixture;
    for (size_t i = 0; i < COUNT_OF(sizes); i++) {
        fixture_run_for(d, CACHES_EXPIRE_MS);
        const uint64_t commit = fixture_info(d, 1, fixture_group(d, name)).commit;
        const int rc = raw_status(put_plain(c, name, sizes[i][0], sizes[i][1]));
        fixture_run_for(d, 100);
        script_expect(d->script, rc == status, "%s: a put ends with: %s", name, err_text(rc));
        script_expect(d->script, logged_files(d, 1, name, commit) == 0, "%s: a refused file is in the log", name);
        script_expect(d->script, fixture_rows(d, 1, DISK_CHUNKS, TABLE_CHUNKS) == 0, "%s: a refused chunk is stored",
                      name);
    }
}

static void expect_refusals(struct sim_fixture *d) {
    create_bucket(d, 1, "required", (struct bucket_kind){.sse = BUCKET_SSE_REQUIRED});
    create_bucket(d, 1, "keyed", (struct bucket_kind){.key_id = {1}});
    create_bucket(d, 1, "tree", (struct bucket_kind){.layout = LAYOUT_FS});
    for (uint32_t node = 1; node <= 3; node++) {
        struct raw_client *c = connect_without_key(d, node);
        put_encrypted(c, "flat/object");
        put_encrypted(c, "tree/object");
        expect_refused(c, "required/file", ERR_DENIED);
        expect_refused(c, "keyed/file", ERR_ENCRYPTED);
        expect_refused(c, "flat/object", ERR_DENIED);
        expect_refused(c, "tree/object", ERR_DENIED);
        script_expect(d->script, raw_status(put_plain(c, "tree/file", SMALL_SIZE, SMALL_SIZE)) == 0,
                      "a put into a tree fails");
        script_expect(d->script, raw_status(put_plain(c, "flat/file", CHUNKED_SIZE, SMALL_SIZE)) == 0,
                      "a short put fails");
        raw_close(c);
    }
}

static void expect_two_round_trips(struct sim_fixture *d) {
    struct sim *sim = d->stage.swarm.sim;
    for (uint32_t i = 0; i < 9; i++) {
        sim_link_set(sim, 1 + i / 3, 1 + i % 3, &(const struct sim_link){.delay_us = APART_US});
    }
    fixture_run_for(d, 90000);
    for (uint32_t node = 1; node <= 3; node++) {
        struct raw_client *c = connect_without_key(d, node);
        fixture_run_for(d, CACHES_EXPIRE_MS);
        const uint64_t began_us = sim_now_us(sim);
        script_expect(d->script, raw_status(put_plain(c, "flat/file", SMALL_SIZE, SMALL_SIZE)) == 0, "a put fails");
        const double trips = (double)(sim_now_us(sim) - began_us) / (2 * APART_US);
        script_log(d->script, "figure: a first put through node %" PRIu32 " takes %.1f round trips", node, trips);
        script_expect(d->script, trips < 2.9, "a put takes %.1f round trips", trips);
        raw_close(c);
    }
}

/* A node that has not learned of the upgrade yet must make the checks without a guard. */
void scenario_guarded_put(struct script *s) {
    struct fixture_options options = {.nodes = 3, .bits = 2};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    expect_refusals(d);
    expect_two_round_trips(d);
    fixture_abandon(d);

    options.protocol_cap = feature_version(FEATURE_GUARDS) - 1;
    d = sim_fixture_new(s, &options);
    expect_refusals(d);
    fixture_abandon(d);
}

/* The leader and one of its four followers are suspended, and miss the creation of the bucket. */
void scenario_guarded_deposed(struct script *s) {
    static const char name[] = "required/file";
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = 1, .replicas = 5});
    fixture_run_for(d, 30000);
    const uint32_t group = fixture_group(d, name), leader = fixture_leader(d, group),
                   follower = fixture_other(d, leader, 0);
    struct raw_client *clients[] = {connect_without_key(d, leader), connect_without_key(d, follower)};
    const uint64_t commit = fixture_info(d, leader, group).commit;
    const uint64_t wakes_us = sim_now_us(d->stage.swarm.sim) + 20 * SIM_SECOND;
    for (uint32_t host = 1; host <= 5 && !s->failed; host++) {
        if (host != leader && host != follower) {
            sim_link_clog(d->stage.swarm.sim, host, leader, wakes_us + 60 * SIM_SECOND);
            sim_link_clog(d->stage.swarm.sim, host, follower, wakes_us + 60 * SIM_SECOND);
        }
    }
    if (!s->failed) {
        sim_host_sleep(fixture_host(d, leader), wakes_us);
        sim_host_sleep(fixture_host(d, follower), wakes_us);
    }
    create_bucket(d, fixture_other(d, leader, follower), "required", (struct bucket_kind){.sse = BUCKET_SSE_REQUIRED});
    script_require(s, fixture_info(d, leader, group).leading, "the deposed leader still leads");

    struct raw_request *puts[2];
    for (int i = 0; i < 2; i++) {
        puts[i] = put_plain(clients[i], name, SMALL_SIZE, SMALL_SIZE);
    }
    for (int i = 0; i < 2; i++) {
        script_expect(s, raw_status(puts[i]) == ERR_UNAVAILABLE, "a put without a quorum has another result");
        raw_close(clients[i]);
    }
    script_expect(s, logged_files(d, leader, name, commit) == 0, "a deposed leader has logged plain text");
    fixture_abandon(d);
}

static unsigned count_refused(struct sim_fixture *d, unsigned tree) {
    struct raw_client *c = connect_without_key(d, 1);
    char name[USER_NAME_SIZE];
    unsigned refused = 0;
    for (unsigned i = 0; i < TREE_FILES; i++) {
        const size_t size = i % 2 ? SMALL_SIZE : CHUNKED_SIZE;
        (void)snprintf(name, sizeof(name), "tree%u/%u", tree, i);
        const int rc = raw_status(put_plain(c, name, size, size));
        script_expect(d->script, rc == 0 || rc == ERR_NO_BUCKET, "%s: a put ends with: %s", name, err_text(rc));
        refused += rc != 0;
    }
    raw_close(c);
    return refused;
}

/* Half of the arcs start empty. */
void scenario_lost_tree(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 2, .bits = TREE_BITS, .replicas = 1});
    char bucket[USER_NAME_SIZE];
    unsigned lost = 0;
    for (unsigned tree = 0; tree < TREES; tree++) {
        (void)snprintf(bucket, sizeof(bucket), "tree%u", tree);
        create_bucket(d, 1, bucket, (struct bucket_kind){.layout = LAYOUT_FS});
    }
    fixture_run_for(d, RESCUE_MS);
    fixture_crash(d, 2, SIM_CRASH_POWER);
    fixture_crash(d, 1, SIM_CRASH_PROCESS);
    swarm_wipe_host(&d->stage.swarm, 2);
    checker_release(d->stage.swarm.raft_checker); /* The empty arcs begin new logs, in a new swarm. */
    checker_init(d->stage.swarm.raft_checker, &d->stage.swarm, TREE_BITS);
    fixture_start_alone(d, 1);
    fixture_run_for(d, RESCUE_MS);

    for (unsigned tree = 0; tree < TREES && !s->failed; tree++) {
        const unsigned refused = count_refused(d, tree);
        script_expect(s, refused == 0 || refused == TREE_FILES, "tree %u refuses only %u files", tree, refused);
        lost += refused > 0;
    }
    script_require(s, lost > 0 && lost < TREES, "some trees are lost");
    fixture_abandon(d);
}
