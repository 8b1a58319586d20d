/* Under load, the leader waits for a slow follower, so that it does not fall behind far enough to need a snapshot. */
#include "node/groups/groups.h"
#include "tests/sim/swarm_use.h"

#define NODES 3
#define SLOW 3
#define SLOWER 60        /* slowdown factor of its log's disk */
#define VALUE_SIZE 32000 /* inline */
#define LOG_MAX (4u << 20)
#define GROUPS 3 /* the root, and two arcs */
#define BEFORE_MS 300
#define BACK_SIZE 7500
#define SLOW_BACK 30
#define LOADED_US (6 * (uint64_t)SIM_SECOND)
#define WHOLE_US (120 * (uint64_t)SIM_SECOND)

struct seen {
    uint64_t log_bytes_max; /* of one group, at its leader */
    bool snapshot;          /* a snapshot was sent */
};

static void look(struct swarm *w, struct seen *seen) {
    for (uint32_t host = 1; host <= NODES; host++) {
        const struct groups *g = node_groups(swarm_node(w, host)->node);
        for (uint32_t group = 0; group < groups_count(g); group++) {
            struct groups_summary summary;
            struct raft_status st;
            groups_summary(g, group, &summary);
            if (!summary.raft) {
                continue;
            }
            raft_status(summary.raft, &st);
            bool leads = st.role == RAFT_LEADER;
            seen->log_bytes_max = leads && st.log_bytes > seen->log_bytes_max ? st.log_bytes : seen->log_bytes_max;
            for (uint32_t i = 0; i < st.progress_count; i++) {
                seen->snapshot = seen->snapshot || st.progress[i].snapshot;
            }
        }
    }
}

static bool is_busy(const struct load *l) {
    bool busy = false;
    for (uint32_t i = 0; i < l->putters; i++) {
        busy = busy || l->list[i].busy;
    }
    return busy;
}

TEST(a_slow_follower_is_waited_for) {
    struct swarm w;
    struct seen seen = {0};
    struct load load = {.swarm = &w, .putters = PUTTERS_MAX, .files_each = FILES_EACH_MAX, .size = VALUE_SIZE};
    const struct swarm_options options = {
        .seed = 1, .nodes = NODES, .bits = 1, .replicas = NODES, .capacity = CAPACITY};
    (void)state;
    found(&w, &options);
    expect_whole_within(&w, WHOLE_US);
    sim_disk_slow(sim_host(w.sim, SLOW), DISK_LOG, SLOWER);
    load_start(&load, 1, 2);
    while (is_busy(&load)) {
        run_ms(&w, 2);
        look(&w, &seen);
    }
    printf("a leader retained up to %llu bytes\n", (unsigned long long)seen.log_bytes_max);
    assert_true(seen.log_bytes_max > LOG_MAX / 2); /* the follower did lag */
    assert_false(seen.snapshot);
    sim_disk_slow(sim_host(w.sim, SLOW), DISK_LOG, 1);
    expect_whole_within(&w, WHOLE_US);
    expect_all_stored(&load, SLOW);
    end(&w);
}

/* Counts the snapshot transfers to the host that other leaders have begun. */
static uint32_t count_snapshots(struct swarm *w, uint32_t host, bool sends[][NODES + 1]) {
    uint32_t begun = 0;
    for (uint32_t from = 1; from <= NODES; from++) {
        const struct groups *g = from != host ? node_groups(swarm_node(w, from)->node) : NULL;
        for (uint32_t group = 1; g && group < groups_count(g); group++) {
            struct groups_summary summary;
            struct raft_status st = {0};
            bool now = false;
            groups_summary(g, group, &summary);
            if (summary.raft) {
                raft_status(summary.raft, &st);
            }
            for (uint32_t i = 0; i < st.progress_count && st.role == RAFT_LEADER; i++) {
                now = now || st.progress[i].snapshot;
            }
            begun += now && !sends[group][from];
            sends[group][from] = now;
        }
    }
    return begun;
}

/*
 * The node needs a snapshot, and the log exceeds its limit during the transfer. The leader must keep the entries after
 * the snapshot until the node has them.
 */
TEST(one_that_comes_back_gets_no_snapshots_without_end) {
    struct swarm w;
    struct load load = {.swarm = &w, .putters = PUTTERS_MAX, .files_each = FILES_EACH_MAX, .size = BACK_SIZE};
    const struct swarm_options options = {
        .seed = 1, .nodes = NODES, .bits = 1, .replicas = NODES, .capacity = CAPACITY};
    bool sends[GROUPS][NODES + 1] = {0};
    uint32_t snapshots = 0;
    (void)state;
    found(&w, &options);
    expect_whole_within(&w, WHOLE_US);
    sim_host_crash(sim_host(w.sim, SLOW), SIM_CRASH_PROCESS);
    load_start(&load, 1, 2);
    run_ms(&w, BEFORE_MS);
    start(&w, SLOW);
    sim_disk_slow(sim_host(w.sim, SLOW), DISK_LOG, SLOW_BACK);
    for (uint64_t until_us = sim_now_us(w.sim) + LOADED_US; sim_now_us(w.sim) < until_us;) {
        if (!is_busy(&load)) {
            load_start(&load, 1, 2);
        }
        run_ms(&w, 2);
        snapshots += count_snapshots(&w, SLOW, sends);
    }
    printf("%u snapshots of %u groups\n", (unsigned)snapshots, GROUPS - 1);
    assert_in_range(snapshots, 1, 2 * (GROUPS - 1)); /* the first may take too long */
    sim_disk_slow(sim_host(w.sim, SLOW), DISK_LOG, 1);
    expect_whole_within(&w, WHOLE_US);
    end(&w);
}
