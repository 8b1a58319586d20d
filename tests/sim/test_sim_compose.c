/* Copying and composing files with invalid names, on a full disk, and concurrently. */
#include "simnet/scenarios/talk.h"
#include "tests/sim/swarm_use.h"

#include "crypto/count_of.h"
#include "crypto/identity.h"
#include "node/store/chunk_files/chunks.h"
#include "tests/unit/wire/schema_fill.h"

#define DISK ((uint64_t)4 << 30)
#define NO_CHUNKS ((uint64_t)200 << 20) /* free bytes at which no chunk is written: node/store/disk_budget.h */

#define OFTEN ((USER_NAME_SIZE - 1) / 2) /* the number of one-letter names that fit into a request */
#define APPENDING_COSTS 10               /* log entries */
#define ROUNDS 20
#define CROWD 60
#define CROWD_KEEPS (8 * CHUNK_PLAIN_MAX)
#define LONG_US (600 * (uint64_t)SIM_SECOND)

static void found_one(struct swarm *w) {
    const struct swarm_options options = {.seed = 1, .nodes = 1, .bits = 2, .replicas = 1, .capacity = DISK};
    found(w, &options);
}

static void put(struct swarm *w, const char *name, uint64_t content, uint64_t size) {
    struct user_request q = {.kind = USER_PUT, .content = content, .size = size};
    (void)snprintf(q.name, sizeof(q.name), "%s", name);
    assert_int_equal(send_and_wait(w, 1, &q)->status, 0);
}

static struct user_request request_often(const char *name, const char *part) {
    struct user_request q = {.kind = USER_COMPOSE};
    (void)snprintf(q.name, sizeof(q.name), "%s", name);
    for (size_t at = 0, size = strlen(part); at + size < sizeof(q.after); at += size) {
        memcpy(q.after + at, part, size + 1);
    }
    return q;
}

static void compose_often(struct swarm *w, const char *name, const char *part) {
    struct user_request q = request_often(name, part);
    assert_int_equal(send_and_wait(w, 1, &q)->status, 0);
}

/* ---- invalid names ----------------------------------------------------------------------------------------------- */

struct request {
    struct talk *talk;
    bool responded;
};

static void note_response(void *ctx, const struct client_message *m, struct rows_reader *rows) {
    (void)m;
    (void)rows;
    ((struct request *)ctx)->responded = true;
}

static void forget_client(void *ctx, int status) {
    (void)status;
    ((struct request *)ctx)->talk = NULL;
}

static bool can_encode(const struct client_message *m) {
    struct buf frame;
    buf_init(&frame, FRAME_MAX);
    client_encode(m, &frame);
    const bool fits = frame.error != ERR_TOO_LARGE;
    buf_release(&frame);
    return fits;
}

/* A request with a stream gets an empty one. */
static void expect_response(struct swarm *w, const struct client_message *m) {
    struct request q = {.responded = false};
    const struct talk_events events = {.received = note_response, .closed = forget_client, .ctx = &q};
    if (!can_encode(m)) {
        return;
    }
    q.talk = talk_open(swarm_node(w, 1)->host, &events);
    talk_send(q.talk, m);
    if (m->kind == CLIENT_PUT || m->kind == CLIENT_COMPOSE || m->kind == CLIENT_TRANSACT) {
        talk_send(q.talk, &(const struct client_message){.kind = CLIENT_END});
    }
    while (!q.responded && q.talk) {
        sim_step(w->sim, sim_now_us(w->sim) + CALL_US);
    }
    assert_true(q.responded);
    talk_close(q.talk);
    while (q.talk) {
        sim_step(w->sim, sim_now_us(w->sim) + CALL_US);
    }
}

/* Sends the request with `text` in each of its text fields in turn, and in all of them. */
static uint32_t request_with(struct swarm *w, enum client_kind kind, const char *text) {
    const struct schema *s = client_schema(kind);
    uint32_t requested = 0;
    for (unsigned place = 0; place <= s->count; place++) {
        struct client_message m = {.kind = kind};
        uint32_t texts = 0;
        schema_fill(s, &m, false);
        for (unsigned i = 0; i < s->count; i++) {
            const struct field *f = &s->fields[i];
            if (f->type == FIELD_TEXT && (place == i || place == s->count)) {
                memcpy((uint8_t *)&m + f->at, &text, sizeof(text));
                schema_fill_number((uint8_t *)&m + f->count_at, f->count_size, strlen(text));
                texts++;
            }
        }
        if (texts > 0) {
            expect_response(w, &m);
            requested++;
        }
    }
    return requested;
}

TEST(a_request_without_a_name_does_not_crash_the_node) {
    static char long_key[NAME_KEY_MAX + 2], long_bucket[NAME_BUCKET_MAX + 4];
    const char *const texts[] = {"", "/", "/x", "x/", "X/x", "-/x", "x\ny", "x/\x7f", "x//", long_key, long_bucket};
    struct swarm w;
    uint32_t requested = 0;
    (void)state;
    memset(long_key, 'k', sizeof(long_key) - 1);
    memset(long_bucket, 'b', sizeof(long_bucket) - 1);
    long_bucket[sizeof(long_bucket) - 3] = '/';
    found_one(&w);
    for (enum client_kind kind = 0; kind < CLIENT_KINDS; kind++) {
        for (size_t i = 0; client_response_kind(kind) != CLIENT_NOTHING && i < COUNT_OF(texts); i++) {
            requested += request_with(&w, kind, texts[i]);
        }
    }
    assert_true(requested > 200);
    end(&w);
}

/* ---- a full disk ------------------------------------------------------------------------------------------------- */

/*
 * The move rewrites the file's chunk lists, which are already stored. They are no smaller than the file that does not
 * fit.
 */
TEST(a_large_file_moves_on_a_full_disk) {
    struct swarm w;
    (void)state;
    found_one(&w);
    put(&w, "p", 1, INLINE_MAX + 1);
    compose_often(&w, "q", "p\n");
    compose_often(&w, "old", "q\n");
    run_ms(&w, 1000);
    sim_disk_fill(swarm_node(&w, 1)->host, NO_CHUNKS);
    w.low_on_disk = true;
    struct user_request q = {.kind = USER_PUT, .name = "other", .content = 2, .size = INLINE_MAX + 1};
    assert_int_equal(send_and_wait(&w, 1, &q)->status, ERR_NO_SPACE);
    q = (struct user_request){.kind = USER_MOVE, .name = "old", .after = "new"};
    assert_int_equal(send_and_wait(&w, 1, &q)->status, 0);
    q = (struct user_request){.kind = USER_STAT, .name = "new"};
    assert_int_equal(send_and_wait(&w, 1, &q)->size, (uint64_t)OFTEN * OFTEN * (INLINE_MAX + 1));
    end(&w);
}

/* ---- concurrency ------------------------------------------------------------------------------------------------- */

static void begin_requests(struct swarm *w, uint32_t through, struct user_request q, struct requested *a) {
    q.timeout_us = LONG_US;
    a->responded = false;
    user_call(swarm_node(w, through)->host, &q, on_response, a);
}

/* One of two concurrent appends may have to be retried, but neither fails on a condition that its client never gave. */
TEST(a_concurrent_append_must_retry) {
    const struct swarm_options options = {.seed = 1, .nodes = 3, .bits = 2, .replicas = 3, .capacity = CAPACITY};
    const struct user_request append = {.kind = USER_COMPOSE, .name = "log", .after = "log\nx"};
    static struct requested a[2];
    struct swarm w;
    uint32_t again = 0;
    (void)state;
    found(&w, &options);
    put(&w, "log", 1, SMALL_SIZE);
    put(&w, "x", 2, SMALL_SIZE);
    for (uint64_t round = 0; round < ROUNDS; round++) {
        begin_requests(&w, 1, append, &a[0]);
        run_ms(&w, round / 2);
        begin_requests(&w, 2, append, &a[1]);
        while (!a[0].responded || !a[1].responded) {
            run_ms(&w, 1);
        }
        for (int i = 0; i < 2; i++) {
            const struct user_result *r = &a[i].response;
            assert_true(r->status == 0 || (r->status == ERR_STALE && strstr(r->message, "log: the file was replaced")));
            again += r->status != 0;
        }
    }
    assert_in_range(again, 1, ROUNDS);
    end(&w);
}

/* An append does not read and rewrite the small chunks that lie between large ones. */
TEST(append_cost_is_independent_of_file_size) {
    struct user_request q = {.kind = USER_COMPOSE, .name = "mixed", .after = "mixed\nx"};
    struct swarm w;
    (void)state;
    found_one(&w);
    put(&w, "x", 1, 1);
    put(&w, "p", 2, INLINE_MAX + 1);
    compose_often(&w, "mixed", "x\np\n");
    uint64_t before = node_metrics(swarm_node(&w, 1)->node)->raft_committed_entries;
    assert_int_equal(send_and_wait(&w, 1, &q)->status, 0);
    assert_in_range(node_metrics(swarm_node(&w, 1)->node)->raft_committed_entries - before, 1, APPENDING_COSTS);
    end(&w);
}

/* The small parts that compositions read are not sent anywhere, so no flow control limits their memory. */
TEST(many_compositions_keep_little) {
    static struct requested a[CROWD];
    char name[USER_NAME_SIZE];
    struct swarm w;
    uint64_t most = 0;
    uint32_t responded = 0;
    (void)state;
    found_one(&w);
    put(&w, "p", 1, INLINE_MAX);
    for (uint32_t i = 0; i < CROWD; i++) {
        (void)snprintf(name, sizeof(name), "all %u", (unsigned)i);
        begin_requests(&w, 1, request_often(name, "p\n"), &a[i]);
    }
    while (responded < CROWD) {
        run_ms(&w, 1);
        uint64_t bytes = node_metrics(swarm_node(&w, 1)->node)->clients_bytes;
        most = bytes > most ? bytes : most;
        responded = 0;
        for (uint32_t i = 0; i < CROWD; i++) {
            responded += a[i].responded;
        }
    }
    for (uint32_t i = 0; i < CROWD; i++) {
        assert_int_equal(a[i].response.status, 0);
    }
    assert_in_range(most, CHUNK_PLAIN_MAX, CROWD_KEEPS);
    end(&w);
}
