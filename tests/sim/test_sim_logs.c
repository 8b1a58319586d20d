/* The logs of a swarm: each event is logged once, by the nodes that observe it. */
#include "crypto/identity.h"
#include "node/base/pace.h"
#include "tests/sim/swarm_use.h"

#define NODES 3
#define LINES_MAX 4096
#define LINE_SIZE 400

struct story {
    struct swarm swarm;
    uint32_t count;
    char lines[LINES_MAX][LINE_SIZE];
};

static void on_trace(void *ctx, uint64_t now_us, const char *line) {
    struct story *s = ctx;
    (void)now_us;
    if (strstr(line, " log: ")) {
        assert_true(s->count < LINES_MAX);
        (void)snprintf(s->lines[s->count++], LINE_SIZE, "%s", line);
    }
}

static struct story *begin_with(uint64_t seed, uint32_t nodes) {
    struct story *s = calloc(1, sizeof(*s));
    assert_non_null(s);
    const struct swarm_options options = {.seed = seed,
                                          .nodes = nodes,
                                          .bits = 4,
                                          .replicas = 3,
                                          .capacity = CAPACITY,
                                          .trace = on_trace,
                                          .trace_ctx = s};
    found(&s->swarm, &options);
    expect_whole_within(&s->swarm, CALL_US);
    run_ms(&s->swarm, 10000);
    return s;
}

static struct story *begin(uint64_t seed) {
    return begin_with(seed, NODES);
}

/* Counts the host's log lines that contain these words. */
static uint32_t logged(const struct story *s, uint32_t host, const char *words) {
    char from[32];
    uint32_t count = 0;
    (void)snprintf(from, sizeof(from), "%u log: ", (unsigned)host);
    for (uint32_t i = 0; i < s->count; i++) {
        count += strncmp(s->lines[i], from, strlen(from)) == 0 && strstr(s->lines[i], words);
    }
    return count;
}

static void expect_logged(const struct story *s, uint32_t host, const char *words, uint32_t times) {
    uint32_t count = logged(s, host, words);
    for (uint32_t i = 0; i < s->count && count != times; i++) {
        print_message("%s\n", s->lines[i]);
    }
    if (count != times) {
        fail_msg("host %u said '%s' %u times, not %u", (unsigned)host, words, (unsigned)count, (unsigned)times);
    }
}

static void end_story(struct story *s) {
    end(&s->swarm);
    free(s);
}

/* A joining node is not yet known to the others, but must not be logged as an intruder. */
TEST(a_join_is_logged_without_warnings) {
    struct story *s = begin(1);
    expect_logged(s, 1, "member: node 2 (node2:7440) has joined", 1);
    for (uint32_t host = 1; host <= NODES; host++) {
        expect_logged(s, host, "is serving at", 1);
        expect_logged(s, host, "closed the connection with", 0);
        expect_logged(s, host, "is unreachable", 0);
        expect_logged(s, host, "quorum", 0);
        expect_logged(s, host, "leaders: ", 1);
    }
    expect_logged(s, 1, "admitted node 3 with ticket", 1);
    end_story(s);
}

TEST(an_isolated_node_is_logged_once_as_unreachable_and_once_as_reachable) {
    const bool first_part[NODES + 1] = {[3] = true};
    struct story *s = begin(2);
    sim_partition(s->swarm.sim, first_part);
    run_ms(&s->swarm, 20000);
    expect_logged(s, 1, "node 3 is unreachable: 16 arcs have 2 of 3 replicas", 1);
    expect_logged(s, 3, "all 2 other nodes are unreachable", 1);
    expect_logged(s, 3, "16 arcs and the member table have no quorum", 1);
    sim_heal(s->swarm.sim);
    run_ms(&s->swarm, 60000);
    for (uint32_t host = 1; host < NODES; host++) {
        expect_logged(s, host, "is unreachable", 1);
        expect_logged(s, host, "node 3 is reachable again", 1);
        expect_logged(s, host, "quorum", 0);
        expect_logged(s, 3, "quorum is restored", 1);
    }
    expect_logged(s, 3, "is unreachable", 0);
    expect_logged(s, 3, "is reachable again", 2);
    end_story(s);
}

TEST(all_nodes_log_a_drain_and_one_logs_its_client) {
    struct user_request q = {.kind = USER_MEMBER, .action = CLIENT_DRAIN, .member = 3};
    struct story *s = begin(3);
    assert_int_equal(send_and_wait(&s->swarm, 2, &q)->status, 0);
    run_ms(&s->swarm, 60000);
    expect_logged(s, 1, "was requested at this node", 0);
    expect_logged(s, 2, "node 3: 'drain' was requested at this node", 1);
    for (uint32_t host = 1; host < NODES; host++) {
        expect_logged(s, host, "is draining: ", 1);
        expect_logged(s, host, "is gone: other nodes have taken over its data", 1);
        expect_logged(s, host, "is unreachable", 0);
    }
    end_story(s);
}

/* New replicas send messages before every node knows of them. */
TEST(honest_moves_are_no_claims) {
    struct user_request q = {.kind = USER_MEMBER, .action = CLIENT_DRAIN, .member = 2};
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct story *s = begin_with(seed, 5);
        assert_int_equal(send_and_wait(&s->swarm, 1, &q)->status, 0);
        run_ms(&s->swarm, 30000);
        for (uint32_t host = 1; host <= 5; host++) {
            expect_logged(s, host, "claim: ", 0);
        }
        end_story(s);
    }
}

TEST(a_crash_and_a_start_are_logged) {
    struct story *s = begin(4);
    sim_host_crash(swarm_node(&s->swarm, 2)->host, SIM_CRASH_PROCESS);
    run_ms(&s->swarm, 1000);
    start(&s->swarm, 2);
    run_ms(&s->swarm, 10000);
    expect_logged(s, 1, "node 2 has restarted", 1);
    expect_logged(s, 1, "is unreachable", 0);
    expect_logged(s, 2, "has restarted", 0);
    end_story(s);
}

static void put_files(struct story *s, uint32_t count) {
    for (uint32_t file = 1; file <= count; file++) {
        struct user_request q = {.kind = USER_PUT, .content = file, .size = 100000};
        name_file(&q, file);
        assert_int_equal(send_and_wait(&s->swarm, 1, &q)->status, 0);
    }
}

TEST(a_finished_repair_is_logged) {
    struct story *s = begin(5);
    put_files(s, 20);
    run_ms(&s->swarm, 10000); /* every node knows that the references are permanent */
    sim_host_crash(swarm_node(&s->swarm, 2)->host, SIM_CRASH_PROCESS);
    swarm_remove_parts(&s->swarm, 2, 1u << DISK_CHUNKS, false);
    start(&s->swarm, 2);
    run_ms(&s->swarm, 30000);
    expect_logged(s, 2, "repair: finished: this node has all its chunks; fetched 20 chunks, 1 MiB", 1);
    expect_logged(s, 1, "repair: ", 0);
    end_story(s);
}

/* The references are still pending, and seconds pass between two pulls. */
TEST(a_slow_repair_is_not_logged_as_finished_early) {
    const bool first_part[NODES + 1] = {[2] = true};
    struct story *s = begin(7);
    groups_pace(node_groups(swarm_node(&s->swarm, 2)->node))->limit.rate = 20000;
    sim_partition(s->swarm.sim, first_part);
    run_ms(&s->swarm, 10000);
    put_files(s, 5);
    sim_heal(s->swarm.sim);
    run_ms(&s->swarm, 90000);
    expect_logged(s, 2, "has all its chunks; fetched 5 chunks", 1);
    expect_logged(s, 2, "has all its chunks", 1);
    end_story(s);
}

TEST(a_slow_disk_is_logged) {
    struct story *s = begin(6);
    sim_disk_hang(swarm_node(&s->swarm, 2)->host, sim_now_us(s->swarm.sim) + 10 * (uint64_t)SIM_SECOND);
    put_files(s, 3);
    run_ms(&s->swarm, 20000);
    expect_logged(s, 2, "the disk is slow", 1);
    expect_logged(s, 2, "the disk is completing writes again", 1);
    expect_logged(s, 1, "node 2 is unreachable", 1);
    expect_logged(s, 1, "node 2 is reachable again", 1);
    end_story(s);
}
