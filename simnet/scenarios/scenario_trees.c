/*
 * Scenarios about put, remove, move and compose on files with nested chunk lists. A list is itself a chunk, and can
 * appear in another list. Here a list has two entries, so nine chunks are four levels deep.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/store/chunk_files/chunks.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/content.h"
#include "simnet/world/prng.h"
#include "simnet/world/user.h"

#define DEEP (8 * (uint64_t)CHUNK_PLAIN_MAX + 1)
#define STEPS 12
#define STEP_MS 5
#define REMOVED_MS 250
#define CONFIRMED_MS 12000 /* A stored file's references are confirmed after this time. */
#define SETTLED_MS 30000
#define MOVES 16
#define MOVE_SLOWNESS 2
#define RACED_STEP_MS 50
#define ALONE_MS 5000
#define MISREAD_MS 1000
#define MOVED (3 * (uint64_t)CHUNK_PLAIN_MAX)
#define TINY 100
#define PARTS 5
#define FEW (CHUNK_PLAIN_MAX + 17)
#define SMALL (INLINE_MAX + 1)

static const struct fixture_options trees = {.nodes = 3, .bits = 4, .settle_ms = 5000, .list_chunks = 2};

/* The node serving the put crashes a little later in each round. */
void scenario_tree_put(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &trees);
    uint32_t cut_short = 0, stored = 0;
    for (uint32_t i = 0; i < STEPS; i++) {
        struct fixture_call *call = fixture_send(d, 1, USER_PUT, "deep", DEEP, CLIENT_ANY);
        fixture_run_for(d, STEP_MS * (i + 1));
        cut_short += call && !call->done;
        script_log(s, "the put is %s, %" PRIu32 " ms after its start", call && call->done ? "responded" : "in progress",
                   STEP_MS * (i + 1));
        fixture_crash(d, 1, SIM_CRASH_PROCESS);
        fixture_run_for(d, 1000);
        fixture_start(d, 1);
        script_expect(s, fixture_put(d, 2, "deep", DEEP) == 0, "a large file cannot be stored");
        stored += fixture_get(d, 3, "deep") == 0;
    }
    script_expect(s, stored == STEPS, "a large file that was stored cannot be read");
    script_require(s, cut_short >= STEPS / 2, "a put of a large file is cut short at most of its steps");
    fixture_run_for(d, SETTLED_MS);
    fixture_end(d);
}

static void all_far(struct sim_fixture *d, uint32_t but, bool far) {
    for (uint32_t node = 1; node <= trees.nodes; node++) {
        if (node != but) {
            fixture_add_latency(d, node, far);
        }
    }
}

/* The leader of the name's group crashes while it releases a removed file's chunks. Distant peers make that slow. */
void scenario_tree_removed(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &trees);
    uint32_t left = 0, leader = 1;
    for (uint32_t i = 0; i < STEPS; i++) {
        script_expect(s, fixture_put(d, fixture_other(d, leader, 0), "deep", DEEP) == 0,
                      "a large file cannot be stored");
        fixture_run_for(d, i % 4 == 0 ? CONFIRMED_MS : 0);
        leader = fixture_leader(d, fixture_group(d, "deep"));
        all_far(d, leader, true);
        struct fixture_call *call = fixture_send(d, leader, USER_REMOVE, "deep", 0, CLIENT_ANY);
        script_expect(s, fixture_wait_response(d, call, SETTLED_MS), "a file cannot be removed");
        fixture_run_for(d, REMOVED_MS * i);
        left += fixture_rows(d, leader, DISK_META, TABLE_OUTBOX) > 0;
        fixture_crash(d, leader, SIM_CRASH_PROCESS);
        all_far(d, leader, false);
        fixture_run_for(d, 1000);
        fixture_start(d, leader);
    }
    script_require(s, left > 0, "a leader crashes before it has released all chunks of a file");
    fixture_run_for(d, SETTLED_MS);
    fixture_end(d);
}

/* ---- moves ------------------------------------------------------------------------------------------------------- */

static struct user_request request(enum user_kind kind, const char *name) {
    struct user_request q = {.kind = kind};
    (void)snprintf(q.name, sizeof(q.name), "%s", name);
    return q;
}

static struct user_request put_of(const char *name, uint64_t content) {
    struct user_request q = request(USER_PUT, name);
    q.content = content;
    q.size = MOVED;
    return q;
}

static void send_request(struct sim_fixture *d, uint32_t node, const struct user_request *q,
                         struct fixture_untracked *a) {
    fixture_untracked(d, node, q, a);
    fixture_wait_untracked(d, a);
}

/* Returns whether the file exists with this content. Fails the script if it is neither absent nor complete. */
static bool is_there(struct script *s, struct sim_fixture *d, const char *name, uint64_t content,
                     struct fixture_untracked *a) {
    const struct user_request q = request(USER_GET, name);
    send_request(d, 2, &q, a);
    bool whole = a->result.status == 0 && !a->result.broken && a->result.size == MOVED;
    script_expect(s, s->failed || whole || a->result.status == ERR_NOT_FOUND, "a moved or composed file is incomplete");
    return whole && a->result.content == content_identity(content, MOVED);
}

static void must_put(struct script *s, struct sim_fixture *d, uint32_t node, uint64_t content,
                     struct fixture_untracked *a) {
    const struct user_request q = put_of("moves/old", content);
    send_request(d, node, &q, a);
    script_expect(s, a->result.status == 0, "a file cannot be stored");
}

static void begin_move(struct sim_fixture *d, struct fixture_untracked *a) {
    struct user_request q = request(USER_MOVE, "moves/old");
    (void)snprintf(q.after, sizeof(q.after), "moves/new");
    fixture_untracked(d, 1, &q, a);
}

static void remove_new(struct sim_fixture *d, struct fixture_untracked *a) {
    const struct user_request q = request(USER_REMOVE, "moves/new");
    send_request(d, 2, &q, a);
}

/* The node that moves a file crashes a little later in each round. The file must have exactly one of the two names. */
void scenario_move_dies(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &trees);
    struct fixture_untracked *a = calloc(1, sizeof(*a));
    uint32_t old = 0, new = 0;
    CHECK(a);
    for (uint32_t i = 0; i < MOVES && !s->failed; i++) {
        must_put(s, d, 2, i + 1, a);
        begin_move(d, a);
        fixture_run_for(d, i * i / MOVE_SLOWNESS);
        fixture_crash(d, 1, SIM_CRASH_PROCESS);
        fixture_wait_untracked(d, a);
        fixture_run_for(d, 1000);
        fixture_start(d, 1);
        fixture_run_for(d, 2000);
        bool at_old = is_there(s, d, "moves/old", i + 1, a), at_new = is_there(s, d, "moves/new", i + 1, a);
        script_expect(s, s->failed || at_old != at_new, "a file that moved has %s", at_old ? "both names" : "no name");
        old += at_old;
        new += at_new;
        remove_new(d, a);
    }
    script_require(s, s->failed || (old > 0 && new > 0), "some moves end early, and some late");
    fixture_run_for(d, SETTLED_MS);
    fixture_end(d);
    free(a);
}

/*
 * A put to the new name races with a move that requires the name to be absent. In either order, the put's file must end
 * up there.
 */
void scenario_move_onto(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &trees);
    struct fixture_untracked *move = calloc(1, sizeof(*move)), *put = calloc(1, sizeof(*put)),
                             *a = calloc(1, sizeof(*a));
    uint32_t moved = 0, refused = 0;
    CHECK(move && put && a);
    for (uint32_t i = 0; i < MOVES && !s->failed; i++) {
        struct user_request q = request(USER_MOVE, "moves/old"), small = request(USER_PUT, "moves/new");
        (void)snprintf(q.after, sizeof(q.after), "moves/new");
        q.condition = CLIENT_ABSENT;
        small.content = 1000 + i;
        small.size = TINY;
        must_put(s, d, 2, i + 1, a);
        fixture_untracked(d, 1, &q, move);
        fixture_run_for(d, i);
        fixture_untracked(d, 3, &small, put);
        fixture_wait_untracked(d, move);
        fixture_wait_untracked(d, put);
        small.kind = USER_GET;
        send_request(d, 2, &small, a);
        script_expect(s, put->result.status == 0, "a file cannot be stored");
        script_expect(s, s->failed || (a->result.status == 0 && a->result.size == TINY),
                      "a move to an absent name overwrites a concurrent put");
        moved += move->result.status == 0;
        refused += move->result.status == ERR_PRECONDITION;
        remove_new(d, a);
    }
    script_require(s, s->failed || (moved > 0 && refused > 0), "some files find their new name free, and some do not");
    fixture_run_for(d, SETTLED_MS);
    fixture_end(d);
    free(move);
    free(put);
    free(a);
}

/*
 * A put to the old name races with the move, at a different offset in each round. The put's file must never be lost. It
 * has different chunks, so the first file's chunks are released during the move.
 */
void scenario_move_raced(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &trees);
    struct fixture_untracked *move = calloc(1, sizeof(*move)), *put = calloc(1, sizeof(*put)),
                             *a = calloc(1, sizeof(*a));
    uint32_t moved = 0, refused = 0;
    CHECK(move && put && a);
    for (uint32_t i = 0; i < MOVES && !s->failed; i++) {
        uint64_t first = 2 * (uint64_t)i + 1, second = first + 1;
        must_put(s, d, 2, first, a);
        fixture_add_latency(d, 1, true);
        const struct user_request q = put_of("moves/old", second);
        if (i % 2 == 0) {
            fixture_untracked(d, 3, &q, put);
            fixture_run_for(d, (uint64_t)i * RACED_STEP_MS);
            begin_move(d, move);
        } else {
            begin_move(d, move);
            fixture_run_for(d, (uint64_t)i * RACED_STEP_MS);
            fixture_untracked(d, 3, &q, put);
        }
        fixture_wait_untracked(d, move);
        fixture_wait_untracked(d, put);
        script_expect(s, put->result.status == 0, "a file cannot be stored");
        fixture_add_latency(d, 1, false);
        fixture_run_for(d, 2000);
        script_expect(s, is_there(s, d, "moves/old", second, a) || is_there(s, d, "moves/new", second, a),
                      "a put to the old name of a moving file is lost");
        moved += is_there(s, d, "moves/new", first, a);
        refused += move->result.status != 0;
        remove_new(d, a);
    }
    script_require(s, s->failed || (moved > 0 && refused > 0),
                   "some files move before they are replaced, and some do not");
    fixture_run_for(d, SETTLED_MS);
    fixture_end(d);
    free(move);
    free(put);
    free(a);
}

/* ---- compose ----------------------------------------------------------------------------------------------------- */

/* Stores the parts. Their sizes leave a few bytes between chunks, and put two small chunks side by side. */
static void put_parts(struct script *s, struct sim_fixture *d, uint64_t content, struct fixture_untracked *a) {
    static const uint64_t ends[PARTS + 1] = {0, FEW - 10, FEW, FEW + SMALL, FEW + 2 * SMALL, MOVED};
    for (unsigned i = 0; i < PARTS; i++) {
        struct user_request q = put_of("moves/part", content);
        (void)snprintf(q.name, sizeof(q.name), "moves/part%u", i);
        q.from = ends[i];
        q.size = ends[i + 1] - ends[i];
        send_request(d, 2, &q, a);
        script_expect(s, a->result.status == 0, "a part cannot be stored");
    }
}

static void begin_compose(struct sim_fixture *d, struct fixture_untracked *a) {
    struct user_request q = request(USER_COMPOSE, "moves/new");
    (void)snprintf(q.after, sizeof(q.after), "moves/part0\nmoves/part1\nmoves/part2\nmoves/part3\nmoves/part4");
    fixture_untracked(d, 1, &q, a);
}

static void remove_parts(struct sim_fixture *d, struct fixture_untracked *a) {
    for (unsigned i = 0; i < PARTS; i++) {
        struct user_request q = request(USER_REMOVE, "");
        (void)snprintf(q.name, sizeof(q.name), "moves/part%u", i);
        q.now = true;
        send_request(d, 2, &q, a);
    }
}

/*
 * The node that composes a file crashes a little later in each round. The file must be complete or absent, and must
 * survive the removal of its parts.
 */
void scenario_compose_dies(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &trees);
    struct fixture_untracked *compose = calloc(1, sizeof(*compose)), *a = calloc(1, sizeof(*a));
    uint32_t there = 0, missing = 0;
    CHECK(compose && a);
    for (uint32_t i = 0; i < MOVES && !s->failed; i++) {
        put_parts(s, d, i + 1, a);
        begin_compose(d, compose);
        fixture_run_for(d, (uint64_t)i * i);
        fixture_crash(d, 1, SIM_CRASH_PROCESS);
        fixture_wait_untracked(d, compose);
        fixture_run_for(d, 1000);
        fixture_start(d, 1);
        fixture_run_for(d, 2000);
        remove_parts(d, a);
        fixture_run_for(d, 2000);
        bool whole = is_there(s, d, "moves/new", i + 1, a);
        script_expect(s, s->failed || whole || compose->result.status != 0, "a composed file is missing");
        there += whole;
        missing += !whole;
        remove_new(d, a);
    }
    script_require(s, s->failed || (there > 0 && missing > 0), "some compositions end early, and some late");
    fixture_run_for(d, SETTLED_MS);
    fixture_end(d);
    free(compose);
    free(a);
}

/* The small parts are read and stored again. For a moment, every read of their only copies returns other bytes. */
void scenario_compose_misread(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 2, .replicas = 1, .bits = 1});
    struct fixture_untracked *compose = fixture_alloc(d, sizeof(*compose)), *a = fixture_alloc(d, sizeof(*a));
    put_parts(s, d, 1, a);
    fixture_run_for(d, SETTLED_MS);
    d->stage.swarm.misreads = true;
    for (uint32_t node = 1; node <= 2; node++) {
        sim_disk_misread(fixture_host(d, node), PRNG_MILLION);
    }
    begin_compose(d, compose);
    fixture_run_for(d, MISREAD_MS);
    script_require(s, !compose->received || compose->result.status != 0, "the composition reads a chunk");
    for (uint32_t node = 1; node <= 2; node++) {
        sim_disk_misread(fixture_host(d, node), 0);
    }
    fixture_wait_untracked(d, compose);
    script_expect(s, compose->result.status == 0, "a faulty read fails a composition");
    script_expect(s, is_there(s, d, "moves/new", 1, a), "a composed file is missing");
    remove_parts(d, a);
    remove_new(d, a);
    fixture_end(d);
}

/* A node reads the name of a copy's source, and is paused until that file and its chunk are gone. */
void scenario_copy_raced(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &trees);
    struct fixture_untracked *copy = fixture_alloc(d, sizeof(*copy));
    const struct user_request q = {.kind = USER_COMPOSE, .name = "moves/new", .after = "moves/old"};
    script_expect(s, fixture_put(d, 1, q.after, CHUNK_PLAIN_MAX) == 0, "a file cannot be stored");
    fixture_run_for(d, SETTLED_MS);
    const uint32_t leader = fixture_leader(d, fixture_group(d, q.after)), copier = fixture_other(d, leader, 0);
    fixture_add_latency(d, copier, true);
    fixture_untracked(d, copier, &q, copy);
    fixture_run_for(d, 300); /* Until the response to its second query, for the source, is on its way. */
    fixture_pause_one(d, copier, CONFIRMED_MS);
    fixture_add_latency(d, copier, false);
    (void)fixture_send(d, leader, USER_REMOVE, q.after, 0, CLIENT_ANY);
    fixture_run_for(d, CONFIRMED_MS - 1);
    script_require(s, fixture_rows(d, leader, DISK_CHUNKS, TABLE_CHUNKS) == 0, "the chunk is deleted");
    fixture_wait_untracked(d, copy);
    script_expect(s, copy->result.status != 0, "a file is copied after its chunk was deleted");
    script_require(s, copy->result.status == ERR_STALE, "a file is removed while it is copied");
    fixture_end(d);
}

/*
 * The node that composes a file lacks some parts, and is isolated for a while, a little later in each round. The
 * compose must wait and succeed.
 */
void scenario_compose_alone(struct script *s) {
    static const struct fixture_options many = {.nodes = 5, .bits = 4, .settle_ms = 20000, .list_chunks = 2};
    struct sim_fixture *d = sim_fixture_new(s, &many);
    struct fixture_untracked *compose = calloc(1, sizeof(*compose)), *a = calloc(1, sizeof(*a));
    CHECK(compose && a);
    for (uint32_t i = 0; i < MOVES && !s->failed; i++) {
        put_parts(s, d, i + 1, a);
        fixture_add_latency(d, 1, true);
        begin_compose(d, compose);
        fixture_run_for(d, (uint64_t)i * RACED_STEP_MS);
        fixture_isolate(d, 1, true);
        fixture_run_for(d, ALONE_MS);
        fixture_isolate(d, 1, false);
        fixture_add_latency(d, 1, false);
        fixture_wait_untracked(d, compose);
        script_expect(s, compose->result.status == 0, "a compose fails on a node that was briefly isolated");
        script_expect(s, is_there(s, d, "moves/new", i + 1, a), "a composed file is missing");
        remove_parts(d, a);
        remove_new(d, a);
    }
    fixture_run_for(d, SETTLED_MS);
    fixture_end(d);
    free(compose);
    free(a);
}
