/* The monitor logs each lasting change of the swarm's state once, and ignores brief ones. */
#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/runtime/monitor_internal.h"
#include "tests/unit/test.h"

#define SECOND 1000

struct fixture {
    struct monitor monitor;
    struct monitor_view view;
    struct monitor_copies copies;
    struct log log;
    uint32_t lines;
    enum log_kind kind;
    char last[LOG_MESSAGE_SIZE];
};

static void on_event(void *ctx, const struct log_event *e) {
    struct fixture *f = ctx;
    f->lines++;
    f->kind = e->kind;
    (void)snprintf(f->last, sizeof(f->last), "%s", e->message);
}

static uint64_t now_ms(void *ctx) {
    return ((struct fixture *)ctx)->view.now_ms;
}

static void count_copies(void *ctx, struct monitor_copies *out) {
    *out = ((struct fixture *)ctx)->copies;
}

static void begin(struct fixture *f) {
    *f = (struct fixture){.view.now_ms = 100 * SECOND};
    log_init(&f->log, on_event, now_ms, f);
    monitor_init(&f->monitor, &f->log, count_copies, f);
}

static void look_for(struct fixture *f, uint32_t seconds) {
    for (uint32_t i = 0; i < seconds; i++) {
        f->view.now_ms += SECOND;
        monitor_check(&f->monitor, &f->view);
    }
}

static void expect(struct fixture *f, enum log_kind kind, const char *message) {
    assert_int_equal(f->lines, 1);
    assert_int_equal(f->kind, kind);
    assert_string_equal(f->last, message);
    f->lines = 0;
}

TEST(an_unreachable_member_is_logged_once_with_the_consequence) {
    struct fixture f;
    begin(&f);
    f.copies.arcs[2][3] = 614;
    f.copies.arcs[1][2] = 3;
    monitor_unreachable(&f.monitor, 5, f.view.now_ms, true);
    look_for(&f, 2);
    assert_int_equal(f.lines, 0);
    look_for(&f, 60);
    expect(&f, LOG_REACHABILITY,
           "node 5 is unreachable (it closed its connections; its process may have exited): 3 arcs have 1 of 2 "
           "replicas, 614 arcs have 2 of 3 replicas");
    f.copies = (struct monitor_copies){0};
    monitor_reachable(&f.monitor, 5, f.view.now_ms);
    expect(&f, LOG_REACHABILITY, "node 5 is reachable again after 62 s");
    look_for(&f, 60);
    assert_int_equal(f.lines, 0);
    monitor_release(&f.monitor);
}

TEST(a_member_is_reported_when_its_maintenance_ends) {
    struct fixture f;
    begin(&f);
    monitor_unreachable(&f.monitor, 5, f.view.now_ms, false);
    monitor_set_maintenance(&f.monitor, 5, true);
    look_for(&f, 60);
    expect(&f, LOG_REACHABILITY, "node 5 is unreachable (in maintenance)");
    monitor_set_maintenance(&f.monitor, 5, true);
    look_for(&f, 60);
    assert_int_equal(f.lines, 0);
    monitor_set_maintenance(&f.monitor, 5, false);
    look_for(&f, 60);
    expect(&f, LOG_REACHABILITY, "node 5 is unreachable");
    monitor_release(&f.monitor);
}

TEST(a_failure_is_logged_with_its_reason) {
    struct fixture f;
    begin(&f);
    look_for(&f, 60);
    assert_int_equal(f.lines, 0);
    f.view.failed[metric_result(ERR_UNAVAILABLE)] = 2;
    look_for(&f, 50);
    expect(
        &f, LOG_USERS,
        "2 client requests failed at this node, 2 of them with: unavailable: no quorum responded before the timeout");
    f.view.failed[metric_result(ERR_UNAVAILABLE)] = 3;
    f.view.failed[metric_result(ERR_NO_SPACE)] = 5;
    look_for(&f, 60);
    expect(&f, LOG_USERS, "6 client requests failed at this node, 5 of them with: disk full: no space left");
    look_for(&f, 100);
    assert_int_equal(f.lines, 0);
    monitor_release(&f.monitor);
}

TEST(an_isolated_node_logs_only_its_isolation) {
    struct fixture f;
    begin(&f);
    f.view.others = 2;
    f.view.heard = 2;
    look_for(&f, 5);
    f.view.heard = 0;
    monitor_unreachable(&f.monitor, 5, f.view.now_ms, false);
    monitor_unreachable(&f.monitor, 6, f.view.now_ms, false);
    look_for(&f, 60);
    expect(&f, LOG_REACHABILITY,
           "all 2 other nodes are unreachable; check that they are running and that this machine's network works. They "
           "may continue without this node");
    f.view.heard = 1;
    monitor_reachable(&f.monitor, 5, f.view.now_ms);
    look_for(&f, 60);
    expect(&f, LOG_REACHABILITY, "node 5 is reachable again after 60 s");
    monitor_release(&f.monitor);
}

TEST(a_brief_outage_is_not_logged) {
    struct fixture f;
    begin(&f);
    monitor_unreachable(&f.monitor, 5, f.view.now_ms, false);
    look_for(&f, 2);
    monitor_reachable(&f.monitor, 5, f.view.now_ms);
    monitor_unreachable(&f.monitor, 6, f.view.now_ms, false);
    monitor_forget(&f.monitor, 6);
    look_for(&f, 60);
    assert_int_equal(f.lines, 0);
    monitor_release(&f.monitor);
}

TEST(a_lost_quorum_is_logged_until_it_is_back) {
    struct fixture f;
    begin(&f);
    monitor_unreachable(&f.monitor, 5, f.view.now_ms, false);
    look_for(&f, 3);
    f.lines = 0;
    f.copies.unled = 7;
    f.copies.root_unled = true;
    monitor_unreachable(&f.monitor, 6, f.view.now_ms, false);
    look_for(&f, 60);
    assert_int_equal(f.lines, 2);
    assert_int_equal(f.kind, LOG_QUORUM);
    assert_non_null(strstr(f.last, "7 arcs and the member table have no quorum"));
    f.lines = 0;
    f.copies = (struct monitor_copies){0}; /* restored by a new configuration; no node has returned */
    look_for(&f, 60);
    expect(&f, LOG_QUORUM, "quorum is restored everywhere after 58 s");
    monitor_release(&f.monitor);
}

TEST(a_repair_is_logged_from_start_to_end) {
    struct fixture f;
    begin(&f);
    look_for(&f, 1);
    f.view.missing = true;
    look_for(&f, 10);
    assert_int_equal(f.lines, 0); /* it may turn out that nothing is missing */
    f.view.chunks = 1;
    look_for(&f, 1);
    expect(&f, LOG_REPAIR, "started: fetching missing chunks from other nodes");
    f.view.chunks = 40;
    f.view.chunks_bytes = 40 << 20;
    look_for(&f, MONITOR_PAUSE_MS / SECOND);
    expect(&f, LOG_REPAIR, "in progress: fetched 40 chunks, 40 MiB in 71 s");
    f.view.missing = false;
    look_for(&f, 1);
    expect(&f, LOG_REPAIR, "finished: this node has all its chunks; fetched 40 chunks, 40 MiB in 72 s");
    look_for(&f, 100);
    assert_int_equal(f.lines, 0);
    monitor_release(&f.monitor);
}

TEST(many_similar_events_share_one_line) {
    struct fixture f;
    begin(&f);
    for (uint32_t i = 0; i < 300; i++) {
        monitor_leader(&f.monitor, true);
    }
    look_for(&f, 3);
    assert_int_equal(f.lines, 0);
    monitor_leader(&f.monitor, false);
    look_for(&f, 3);
    expect(&f, LOG_LEADERS, "this node gained leadership of 300 groups and lost 1; it now leads 299 groups");
    f.view.given = 2;
    look_for(&f, 10);
    expect(&f, LOG_SNAPSHOT, "this node received 0 snapshots and sent 2");
    monitor_leader(&f.monitor, false);
    look_for(&f, MONITOR_PAUSE_MS / SECOND - 15);
    assert_int_equal(f.lines, 0);
    look_for(&f, 15);
    expect(&f, LOG_LEADERS, "this node gained leadership of 0 groups and lost 1; it now leads 298 groups");
    monitor_release(&f.monitor);
}
