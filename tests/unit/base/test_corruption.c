/* The counters of corruption, and their log events. */
#include <stdio.h>

#include "node/base/corruption.h"
#include "tests/unit/test.h"

struct reported {
    enum log_level level;
    char message[LOG_MESSAGE_SIZE];
};

static void on_event(void *ctx, const struct log_event *e) {
    struct reported *t = ctx;
    assert_int_equal(e->kind, LOG_CORRUPTION);
    t->level = e->level;
    (void)snprintf(t->message, sizeof(t->message), "%s", e->message);
}

static uint64_t now_ms(void *ctx) {
    (void)ctx;
    return 1;
}

TEST(corruption_and_repairs_are_counted_by_kind) {
    struct reported reported = {0};
    struct log log;
    struct corruption_counts d;
    log_init(&log, on_event, now_ms, &reported);
    corruption_init(&d, &log);
    corruption_found(&d, CORRUPTION_STATE, "arc %d", 17);
    assert_string_equal(reported.message, "arc 17");
    assert_int_equal(reported.level, LOG_WARNING);
    corruption_found(&d, CORRUPTION_CHUNK, "a chunk");
    corruption_repaired(&d, CORRUPTION_STATE, "arc 17 again");
    assert_string_equal(reported.message, "arc 17 again");
    assert_int_equal(reported.level, LOG_INFO);
    assert_int_equal(d.counts[CORRUPTION_STATE].found, 1);
    assert_int_equal(d.counts[CORRUPTION_STATE].mended, 1);
    assert_int_equal(d.counts[CORRUPTION_JOURNAL].found, 0);
    struct corruption_tally total = corruption_total(&d);
    assert_int_equal(total.found, 2);
    assert_int_equal(total.mended, 1);
    assert_string_equal(corruption_kind_name(CORRUPTION_CHUNK), "chunks");
}
