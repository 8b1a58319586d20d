/* When the gateway's shared reader may use the node's own replica. The test plays the node and the clock. */
#include "cli/gateways/etcd/feed_internal.h"
#include "tests/unit/test.h"

#define FIRST_REVISION 100
#define STEP_MS 40
#define STEPS 10

static uint64_t now_ms;
static struct etcd_read *page; /* the outstanding read */

uint64_t __wrap_uv_now(const uv_loop_t *loop);
void __wrap_etcd_read(struct etcd_task *task, struct etcd_read *read, etcd_step *next, void *ctx);

uint64_t __wrap_uv_now(const uv_loop_t *loop) {
    (void)loop;
    return now_ms;
}

void __wrap_etcd_read(struct etcd_task *task, struct etcd_read *read, etcd_step *next, void *ctx) {
    page = read;
    page->task = task;
    page->next = next;
    page->ctx = ctx;
}

static void advanced(struct etcd_gateway *gateway) {
    (void)gateway;
}

/* The space changes, the gateway hears of it elsewhere, and the read returns a page that is `lag` revisions behind. */
static void step(struct etcd_gateway *gateway, uint64_t lag) {
    now_ms += STEP_MS;
    gateway->revision += 2;
    page->summary.incarnation = 1;
    page->summary.revision = page->summary.latest_revision = gateway->revision - lag;
    page->next(page->ctx);
}

TEST(a_replica_that_has_changes_but_falls_behind_loses_the_reads) {
    static const struct etcd_feed_handlers handlers = {.advanced = advanced};
    struct etcd_gateway gateway = {.revision = FIRST_REVISION};
    struct etcd_cursor cursor = {.span.key = "key", .revision = FIRST_REVISION};
    assert_int_equal(uv_loop_init(&gateway.loop), 0);
    gateway.budget = etcd_budget_open(&gateway);
    struct etcd_feed *feed = etcd_feed_open(&gateway, &handlers);
    etcd_feed_add(feed, &cursor, FIRST_REVISION);
    for (unsigned i = 0; i < STEPS; i++) {
        step(&gateway, 1);
        assert_true(page->local);
    }

    for (uint64_t lag = 2; lag < 2 + STEPS && page->local; lag++) {
        step(&gateway, lag);
    }
    assert_false(page->local);

    step(&gateway, 0);
    assert_true(page->local);
    assert_int_equal(cursor.revision, gateway.revision);

    etcd_feed_remove(feed, &cursor);
    etcd_feed_close(feed);
    etcd_budget_close(gateway.budget);
    assert_int_equal(uv_run(&gateway.loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&gateway.loop), 0);
}
