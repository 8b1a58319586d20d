/* Scenarios about the share of the time that repair gets beside clients. A new node fills over limited links. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/store/chunk_files/chunks.h"
#include "node/store/store.h"
#include "simnet/scenarios/remedies.h"
#include "simnet/scenarios/scenarios.h"

#define FOUNDERS 3
#define NEWCOMER 4
#define CHUNKY 40000 /* Bytes. Large enough to be stored in chunks. */
#define LINK_BYTES_PER_MS 600
#define STEP_MS 10
#define SETTLE_MS 400 /* The running fetches end within this time. */
#define SOON_MS 30000
#define NEW_FILES 10
#define PRIORITY_TURNS 3
#define BALLAST_CONTENT 1000000
#define MIB (UINT64_C(1) << 20)

enum load { LOAD_NONE, LOAD_LIGHT, LOAD_WRITES, LOAD_READS };

struct filling {
    struct sim_fixture *fixture;
    uint32_t group;     /* that the load writes to */
    uint32_t sample_ms; /* over which a rate is measured */
};

static struct node *node_of(const struct filling *f, uint32_t host) {
    return swarm_node(&f->fixture->stage.swarm, host)->node;
}

static uint32_t number_of(const struct filling *f, uint32_t host) {
    return swarm_node(&f->fixture->stage.swarm, host)->number;
}

static void limit_links(const struct filling *f, uint32_t bytes_per_ms) {
    struct sim *sim = f->fixture->stage.swarm.sim;
    for (uint32_t host = 1; host <= FOUNDERS; host++) {
        struct sim_link link;
        sim_link_get(sim, host, NEWCOMER, &link);
        link.bytes_per_ms = bytes_per_ms;
        sim_link_set(sim, host, NEWCOMER, &link);
    }
}

/* These files only prolong the filling. The history has no space for them, so they get a bucket that it does not list.
 */
static void put_ballast(const struct filling *f, uint32_t files) {
    struct script *s = f->fixture->script;
    struct fixture_untracked *put = fixture_alloc(f->fixture, sizeof(*put));
    for (uint32_t i = 0; i < files && !s->failed; i++) {
        struct user_request request = {.kind = USER_PUT, .content = BALLAST_CONTENT + i, .size = CHUNKY};
        (void)snprintf(request.name, sizeof(request.name), "ballast/%" PRIu32, i);
        fixture_untracked(f->fixture, 1, &request, put);
        fixture_wait_untracked(f->fixture, put);
        script_expect(s, put->result.status == 0, "the put of %s fails", request.name);
    }
}

/* With four replicas the new node adds a copy to every arc. With three it only takes over copies. */
static struct filling begin_filling(struct script *s, uint32_t replicas, int files, uint32_t ballast) {
    const struct fixture_options options = {
        .nodes = NEWCOMER, .founders = FOUNDERS, .bits = 3, .replicas = replicas, .near = true, .unique = true};
    struct filling f = {.fixture = sim_fixture_new(s, &options), .group = 1, .sample_ms = PACE_PERIOD_MS};
    for (int i = 0; i < files; i++) {
        char name[USER_NAME_SIZE];
        (void)snprintf(name, sizeof(name), "file%d", i);
        const int rc = fixture_put(f.fixture, 1, name, CHUNKY);
        script_expect(s, rc == 0, "the put of %s fails: %s", name, err_name(rc));
    }
    put_ballast(&f, ballast);
    fixture_run_for(f.fixture, SOON_MS);
    limit_links(&f, LINK_BYTES_PER_MS);
    fixture_join(f.fixture, NEWCOMER, 1);
    script_require(s, fixture_ready(f.fixture, NEWCOMER, SOON_MS), "the new node starts");
    for (uint32_t ms = 0; ms < SOON_MS && !s->failed; ms += STEP_MS) {
        if (node_metrics(node_of(&f, NEWCOMER))->chunks_repaired > 0) {
            break;
        }
        fixture_run_for(f.fixture, STEP_MS);
    }
    return f;
}

static void end_filling(const struct filling *f) {
    const bool is_filling = !f->fixture->script->failed && node_metrics(node_of(f, NEWCOMER))->repair_left_bytes > 0;
    script_require(f->fixture->script, is_filling, "the new node has had work throughout");
    limit_links(f, 0);
    fixture_end(f->fixture);
}

static void set_priority(const struct filling *f, uint32_t host, enum client_priority priority) {
    const struct client_message request = {.kind = CLIENT_PRIORITY, .u.priority = priority};
    (void)fixture_exchange(f->fixture, host, &request);
}

static void write_committed(void *ctx, int status, const struct raft_config *config,
                            const struct command_result *result) {
    (void)ctx;
    (void)status;
    (void)config;
    (void)result;
}

/* The confirmation of a reference that does not exist is a proposal like any other, and changes nothing. */
static void write_once(const struct filling *f) {
    struct node *node = node_of(f, 1);
    struct chunk_ref chunk = {.size = CHUNKY};
    while (chunks_group_of(node_chunks(node), &chunk.digest) != f->group) {
        chunk.digest.bytes[0]++;
    }
    const struct command command = {.kind = COMMAND_REF_CONFIRM,
                                    .u.refs = {.version = {{1}}, .chunks = &chunk, .chunk_count = 1}};
    groups_command(node_groups(node), f->group, &command, SOON_MS, write_committed, NULL);
}

static void read_ended(void *ctx, int status, const uint8_t *body, size_t size) {
    (void)ctx;
    (void)status;
    (void)body;
    (void)size;
}

/* Another node reads for its client. The chunk does not exist, so that takes no bandwidth from the rebuild. */
static void read_once(const struct filling *f, uint32_t host) {
    struct buf body;
    buf_init(&body, PEER_BODY_MAX);
    chunk_get_encode(&(const struct chunk_get_request){.digest = {{1}}}, &body);
    peers_request(node_peers(node_of(f, host)), number_of(f, NEWCOMER), LANE_BULK, OP_CHUNK_GET, &body, SOON_MS,
                  read_ended, NULL);
    buf_release(&body);
}

static void run_load(const struct filling *f, enum load load, uint32_t lasts_ms) {
    for (uint32_t ms = 0; ms < lasts_ms && !f->fixture->script->failed; ms += STEP_MS) {
        if (load == LOAD_WRITES || (load == LOAD_LIGHT && ms % 200 == 0)) {
            write_once(f);
        } else if (load == LOAD_READS) {
            /* The requests on one link arrive in bursts between its chunks. */
            read_once(f, 1 + ms / STEP_MS % FOUNDERS);
        }
        fixture_run_for(f->fixture, STEP_MS);
    }
}

/* Returns the chunks that the new node fetches in one sample. */
static uint64_t rate_beside(const struct filling *f, enum load load) {
    struct script *s = f->fixture->script;
    run_load(f, load, SETTLE_MS);
    if (s->failed) {
        return 0;
    }
    const uint64_t before = node_metrics(node_of(f, NEWCOMER))->chunks_repaired;
    run_load(f, load, f->sample_ms);
    const uint64_t count = node_metrics(node_of(f, NEWCOMER))->chunks_repaired - before;
    script_log(s, "%" PRIu64 " chunks in a sample beside load %d", count, (int)load);
    return count;
}

static bool shows_limit(const struct filling *f, uint32_t host, enum pace_limit limit, const char *words) {
    const struct fact fact = fixture_fact(f->fixture, FACT_REPAIR_LIMIT, number_of(f, host));
    return fact.value == limit && strstr(fact.text, words);
}

static void expect_limit(const struct filling *f, enum pace_limit limit, const char *words) {
    script_expect(f->fixture->script, shows_limit(f, NEWCOMER, limit, words), "the status lacks the limit '%s'", words);
}

/* All fetches may be waiting at one source. */
static bool a_source_shows_limit(const struct filling *f) {
    for (uint32_t host = 1; host <= FOUNDERS; host++) {
        if (shows_limit(f, host, PACE_LIMIT_REBALANCE_SHARE, "--priority background")) {
            return true;
        }
    }
    return false;
}

void scenario_rebuild_share(struct script *s) {
    struct filling f = begin_filling(s, NEWCOMER, 440, 1500);
    f.sample_ms = 4 * PACE_PERIOD_MS; /* The rate of a single period varies by a third. */
    for (uint32_t host = 1; host <= FOUNDERS; host++) {
        set_priority(&f, host, CLIENT_PRIORITY_BACKGROUND); /* Only the new node yields. */
    }
    const uint64_t idle = rate_beside(&f, LOAD_NONE);
    expect_limit(&f, PACE_LIMIT_NONE, "disks and links");
    script_expect(s, rate_beside(&f, LOAD_LIGHT) >= idle * 8 / 10, "a rebuild leaves idle time unused");

    /* The writes come last, because they count for a while after their end. */
    for (enum load load = LOAD_READS; load >= LOAD_WRITES; load--) {
        const uint64_t loaded = rate_beside(&f, load);
        script_expect(s, loaded >= idle * 4 / 10, "a rebuild gets only %" PRIu64 " of %" PRIu64 " chunks", loaded,
                      idle);
        script_expect(s, loaded <= idle * 3 / 4, "a rebuild leaves too little to clients");
    }
    expect_limit(&f, PACE_LIMIT_RESTORE_SHARE, "--priority background");
    set_priority(&f, NEWCOMER, CLIENT_PRIORITY_BACKGROUND);
    script_expect(s, rate_beside(&f, LOAD_WRITES) >= idle * 8 / 10, "its priority does not speed up a rebuild");
    end_filling(&f);
}

static uint64_t count_stored_chunks(const struct filling *f) {
    struct digest after = {0}, next;
    struct txn *t;
    uint64_t count = 0;
    CHECK(store_begin(sim_host_store(fixture_host(f->fixture, NEWCOMER), DISK_CHUNKS), false, &t) == 0);
    for (; chunk_next(t, &after, &next) == 0; after = next) {
        count++;
    }
    store_abort(t);
    return count;
}

/* Returns the number of chunks that the new node has received without a repair, in total. */
static uint64_t put_new_files(const struct filling *f, uint32_t host) {
    struct script *s = f->fixture->script;
    fixture_run_for(f->fixture, PACE_PERIOD_MS);
    for (int i = 0; i < NEW_FILES; i++) {
        char name[USER_NAME_SIZE];
        (void)snprintf(name, sizeof(name), "new%" PRIu32 "-%d", host, i);
        script_expect(s, fixture_put(f->fixture, host, name, CHUNKY) == 0, "the put of %s fails", name);
    }
    fixture_run_for(f->fixture, PACE_PERIOD_MS);
    return s->failed ? 0 : count_stored_chunks(f) - node_metrics(node_of(f, NEWCOMER))->chunks_repaired;
}

/* The disk still takes chunks, but has less than the margin of a rebuild. */
static void leave_little_space(const struct filling *f) {
    f->fixture->stage.swarm.low_on_disk = true;
    for (uint64_t free_bytes = 260 * MIB; free_bytes > 0 && !f->fixture->script->failed; free_bytes -= MIB / 4) {
        sim_disk_fill(fixture_host(f->fixture, NEWCOMER), free_bytes);
        if (node_metrics(node_of(f, NEWCOMER))->disk_usable_bytes <= 2 * MIB) {
            return;
        }
    }
}

void scenario_rebuild_new_chunks(struct script *s) {
    const struct filling f = begin_filling(s, NEWCOMER, 440, 0);
    const struct client_message limit = {.kind = CLIENT_BANDWIDTH, .u.bandwidth.background = CLIENT_BANDWIDTH_MIN};
    fixture_run_for(f.fixture, PACE_PERIOD_MS);
    (void)fixture_exchange(f.fixture, NEWCOMER, &limit);
    const uint64_t sent = put_new_files(&f, 1);
    script_expect(s, sent >= NEW_FILES, "the writer sends only %" PRIu64 " chunks to the learner", sent);

    leave_little_space(&f);
    fixture_run_for(f.fixture, PACE_PERIOD_MS); /* The node frees its spare space. */
    leave_little_space(&f);
    script_expect(s, put_new_files(&f, 2) <= sent, "a writer fills the last space of a learner");
    script_expect(s, put_new_files(&f, NEWCOMER) <= sent, "a learner fills its own last space");

    sim_disk_fill(fixture_host(f.fixture, NEWCOMER), SIM_DISK_EMPTY);
    (void)fixture_exchange(f.fixture, NEWCOMER, &(const struct client_message){.kind = CLIENT_BANDWIDTH});
    limit_links(&f, 0);
    fixture_end(f.fixture);
}

/* The clients write to an arc that the new node does not get, so only its sources see them. */
void scenario_rebalance_share(struct script *s) {
    struct filling f = begin_filling(s, FOUNDERS, 480, 600);
    const uint64_t idle = rate_beside(&f, LOAD_NONE);
    while (!s->failed && groups_places(node_groups(node_of(&f, 1)), f.group, number_of(&f, NEWCOMER))) {
        f.group++;
    }
    const uint64_t loaded = rate_beside(&f, LOAD_WRITES);
    script_expect(s, loaded > 0, "rebalancing stops beside clients");
    script_expect(s, loaded <= idle * 4 / 10, "rebalancing takes as much as a rebuild");
    set_priority(&f, NEWCOMER, CLIENT_PRIORITY_BACKGROUND);
    script_expect(s, a_source_shows_limit(&f), "the status hides that the sources yield");
    run_load(&f, LOAD_WRITES, PACE_PERIOD_MS); /* The earlier fetches still wait at their sources. */

    /* The rate varies with the number of sources that have work, so both loads take turns. */
    uint64_t favoured = 0, unloaded = 0;
    for (int turn = 0; turn < PRIORITY_TURNS; turn++) {
        favoured += rate_beside(&f, LOAD_WRITES);
        unloaded += rate_beside(&f, LOAD_NONE);
    }
    script_expect(s, favoured >= unloaded * 8 / 10, "its priority gets %" PRIu64 " of %" PRIu64 " chunks", favoured,
                  unloaded);
    script_expect(s, favoured >= PRIORITY_TURNS * idle * 6 / 10, "its priority does not speed up rebalancing");

    const struct client_message limit = {.kind = CLIENT_BANDWIDTH, .u.bandwidth.background = CLIENT_BANDWIDTH_MIN};
    (void)fixture_exchange(f.fixture, NEWCOMER, &limit);
    fixture_run_for(f.fixture, PACE_PERIOD_MS);
    expect_limit(&f, PACE_LIMIT_OPERATOR, "--background none");
    (void)fixture_exchange(f.fixture, NEWCOMER, &(const struct client_message){.kind = CLIENT_BANDWIDTH});
    script_expect(s, rate_beside(&f, LOAD_NONE) >= idle / 2, "the rate stays low without the limit");
    end_filling(&f);
}
