/* Log events: their content and their rate limit. */
#include <stdio.h>

#include "node/base/log.h"
#include "tests/unit/test.h"

struct reader {
    uint64_t now_ms;
    uint32_t count;
    enum log_level level;
    uint64_t number;
    char last[LOG_MESSAGE_SIZE], before[LOG_MESSAGE_SIZE];
};

static void read_event(void *ctx, const struct log_event *e) {
    struct reader *r = ctx;
    r->count++;
    r->level = e->level;
    r->number = e->fields ? e->fields[0].value : 0;
    (void)snprintf(r->before, sizeof(r->before), "%s", r->last);
    (void)snprintf(r->last, sizeof(r->last), "%s", e->message);
}

static uint64_t now_ms(void *ctx) {
    return ((struct reader *)ctx)->now_ms;
}

static void begin(struct reader *r, struct log *l) {
    *r = (struct reader){.now_ms = 5};
    log_init(l, read_event, now_ms, r);
}

TEST(an_event_has_a_sentence_a_level_and_numbers) {
    struct reader r;
    struct log l;
    begin(&r, &l);
    log_event(&l, LOG_CLAIM, LOG_FIELDS({"node", 7}), "node %d says so", 7);
    assert_string_equal(r.last, "node 7 says so");
    assert_int_equal(r.number, 7);
    assert_int_equal(r.level, LOG_WARNING);
    log_event_as(&l, LOG_DISK, LOG_INFO, NULL, "the disk has room again");
    assert_int_equal(r.level, LOG_INFO);
    log_event(NULL, LOG_DISK, NULL, "nobody reads this");
    log_flush_suppressed(NULL);
    assert_int_equal(r.count, 2);
}

TEST(one_kind_does_not_drown_the_others) {
    struct reader r;
    struct log l;
    begin(&r, &l);
    for (uint32_t i = 0; i < 100; i++) {
        log_event(&l, LOG_CORRUPTION, NULL, "damage %u", (unsigned)i);
    }
    assert_int_equal(r.count, LOG_LINES);
    log_event(&l, LOG_MEMBER, NULL, "somebody joined");
    assert_string_equal(r.last, "somebody joined");
}

TEST(suppressed_lines_are_counted) {
    struct reader r;
    struct log l;
    begin(&r, &l);
    for (uint32_t i = 0; i < LOG_LINES + 3; i++) {
        log_event(&l, LOG_CORRUPTION, NULL, "damage");
    }
    r.now_ms += LOG_WINDOW_MS - 1;
    log_flush_suppressed(&l);
    assert_int_equal(r.count, LOG_LINES);
    r.now_ms++;
    log_event(&l, LOG_CORRUPTION, NULL, "damage again");
    assert_int_equal(r.count, LOG_LINES + 2);
    assert_string_equal(r.before, "suppressed 3 more lines of this kind");
    assert_string_equal(r.last, "damage again");
    for (uint32_t i = 0; i < LOG_LINES; i++) {
        log_event(&l, LOG_CORRUPTION, NULL, "damage");
    }
    r.now_ms += LOG_WINDOW_MS;
    log_flush_suppressed(&l); /* also without a further event */
    assert_string_equal(r.last, "suppressed 1 more lines of this kind");
    assert_int_equal(r.number, 1);
    uint32_t count = r.count;
    log_flush_suppressed(&l);
    assert_int_equal(r.count, count);
}
