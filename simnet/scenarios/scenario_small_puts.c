/* The round trips of small puts: their credit, and the checks that their leader makes. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "dht/ring.h"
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
#define SURVIVED 1 /* the groups of two arcs */
#define EMPTIED 2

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
    create_bucket(d, 1, "usual", (struct bucket_kind){.sse = BUCKET_SSE_DEFAULT});
    create_bucket(d, 1, "usual-tree", (struct bucket_kind){.layout = LAYOUT_FS, .sse = BUCKET_SSE_DEFAULT});
    create_bucket(d, 1, "keyed", (struct bucket_kind){.key_id = {1}});
    create_bucket(d, 1, "tree", (struct bucket_kind){.layout = LAYOUT_FS});
    for (uint32_t node = 1; node <= 3; node++) {
        struct raw_client *c = connect_without_key(d, node);
        put_encrypted(c, "flat/object");
        put_encrypted(c, "tree/object");
        expect_refused(c, "required/file", ERR_DENIED);
        expect_refused(c, "usual/file", ERR_DENIED);
        expect_refused(c, "usual-tree/file", ERR_DENIED);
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

void scenario_guarded_put(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2});
    expect_refusals(d);
    expect_two_round_trips(d);
    fixture_abandon(d);

    /* A leader of the previous release does not refuse plain text for sse=default, so the serving node must. */
    d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2, .protocol_cap = PROTOCOL_OLDEST});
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

static void create_trees(struct sim_fixture *d) {
    char bucket[USER_NAME_SIZE];
    for (unsigned tree = 0; tree < TREES; tree++) {
        (void)snprintf(bucket, sizeof(bucket), "tree%u", tree);
        create_bucket(d, 1, bucket, (struct bucket_kind){.layout = LAYOUT_FS});
    }
    fixture_run_for(d, RESCUE_MS);
}

/* All other nodes are lost, and their arcs start empty. */
static void continue_alone(struct sim_fixture *d, uint32_t survivor, unsigned bits) {
    if (d->script->failed) {
        return;
    }
    for (uint32_t host = 1; host <= d->stage.swarm.count; host++) {
        fixture_crash(d, host, host == survivor ? SIM_CRASH_PROCESS : SIM_CRASH_POWER);
        if (host != survivor) {
            swarm_wipe_host(&d->stage.swarm, host);
        }
    }
    checker_release(d->stage.swarm.raft_checker); /* The empty arcs begin new logs, in a new swarm. */
    checker_init(d->stage.swarm.raft_checker, &d->stage.swarm, bits);
    fixture_start_alone(d, survivor);
    fixture_run_for(d, RESCUE_MS);
}

void scenario_lost_tree(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 2, .bits = TREE_BITS, .replicas = 1});
    unsigned lost = 0;
    create_trees(d);
    continue_alone(d, 1, TREE_BITS);
    for (unsigned tree = 0; tree < TREES && !s->failed; tree++) {
        const unsigned refused = count_refused(d, tree);
        script_expect(s, refused == 0 || refused == TREE_FILES, "tree %u refuses only %u files", tree, refused);
        lost += refused > 0;
    }
    script_require(s, lost > 0 && lost < TREES, "some trees are lost");
    fixture_abandon(d);
}

/* Returns how many puts succeed. They all wait at once. */
static unsigned count_accepted(struct sim_fixture *d, uint32_t node, const char *bucket) {
    struct raw_client *c = connect_without_key(d, node);
    struct raw_request *puts[TREE_FILES];
    char name[USER_NAME_SIZE];
    unsigned accepted = 0;
    for (unsigned i = 0; i < TREE_FILES; i++) {
        (void)snprintf(name, sizeof(name), "%.32s/%u", bucket, i);
        puts[i] = put_plain(c, name, SMALL_SIZE, SMALL_SIZE);
    }
    for (unsigned i = 0; i < TREE_FILES; i++) {
        accepted += raw_status(puts[i]) == 0;
    }
    raw_close(c);
    return accepted;
}

/* Of three nodes, none has both arcs. That with the first continues alone, and the others join it. */
static void rescue_first_arc(struct sim_fixture *d) {
    const uint32_t survivor = fixture_leader(d, SURVIVED);
    script_require(d->script, fixture_leader(d, EMPTIED) != survivor, "two nodes have the arcs");
    continue_alone(d, survivor, 1);
    for (uint32_t host = 1; host <= d->stage.swarm.count; host++) {
        if (host != survivor) {
            fixture_join(d, host, survivor);
        }
    }
    fixture_run_for(d, RESCUE_MS);
}

/* Finds a name in the group that begins with `prefix`. */
static void find_name(struct sim_fixture *d, const char *prefix, uint32_t group, char name[USER_NAME_SIZE]) {
    unsigned i = 0;
    do {
        (void)snprintf(name, USER_NAME_SIZE, "%s%u", prefix, i++);
    } while (!d->script->failed && fixture_group(d, name) != group);
}

/* Only the arc that is down knows the layout. */
static void hide_layout(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 1, .replicas = 1});
    char file[USER_NAME_SIZE];
    create_trees(d);
    rescue_first_arc(d);
    const uint32_t down = fixture_leader(d, SURVIVED), up = fixture_leader(d, EMPTIED);
    script_require(s, down != up, "two nodes have the arcs again");
    find_name(d, "docs/", EMPTIED, file);
    script_require(s, fixture_put(d, down, file, SMALL_SIZE) == 0, "an ordinary bucket takes a file");
    fixture_crash(d, down, SIM_CRASH_POWER);

    unsigned hidden = 0;
    for (unsigned tree = 0; tree < TREES && !s->failed; tree++) {
        char bucket[USER_NAME_SIZE];
        struct name root;
        (void)snprintf(bucket, sizeof(bucket), "tree%u", tree);
        CHECK(fs_name_of(bucket, strlen(bucket), &root) == 0);
        if (1 + ring_arc(name_position(&root), 1) == EMPTIED) {
            hidden++;
            script_expect(s, count_accepted(d, up, bucket) == 0, "%s has lost its tree, and accepts a file", bucket);
        }
    }
    script_require(s, hidden > 0, "some trees are lost");
    script_expect(s, fixture_remove_kept(d, up, file) == 0, "a removal needs the other partitions");
    fixture_abandon(d);
}

/* Without its second member, a swarm looks as if it might have been rescued. */
static void lose_nothing(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = TREE_BITS, .replicas = 1});
    struct swarm_node *second = swarm_node(&d->stage.swarm, 2);
    second->leaving = true;
    script_require(s, fixture_member(d, 1, CLIENT_DRAIN, second->number, false) == 0, "a node drains");
    fixture_run_for(d, RESCUE_MS);
    script_require(s, second->left, "the drain ends");
    fixture_crash(d, 3, SIM_CRASH_POWER);
    const unsigned accepted = count_accepted(d, 1, "docs");
    script_expect(s, accepted > 0, "an arc without a loss refuses puts to an ordinary bucket");
    script_require(s, accepted < TREE_FILES, "some arcs are down");
    fixture_abandon(d);
}

void scenario_lost_tree_partial(struct script *s) {
    hide_layout(s);
    lose_nothing(s);
}
