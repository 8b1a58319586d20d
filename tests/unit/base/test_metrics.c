/*
 * Counters, the Prometheus text, and METRICS.md, which is generated from the metric rows. After changing those, run
 * this program with SHOAL_WRITE_DOCS=1 and review the difference.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/count_of.h"
#include "node/base/metrics.h"
#include "tests/unit/test.h"

#define TEXT_MAX (256 * 1024)

static char *text_of(const struct metrics *m) {
    struct buf b;
    uint8_t *text;
    size_t size;
    buf_init(&b, TEXT_MAX);
    assert_int_equal(metrics_write_page(m, 0, &b), 0);
    buf_append(&b, "", 1);
    assert_int_equal(b.error, 0);
    buf_detach(&b, &text, &size);
    assert_int_equal(strlen((char *)text), size - 1);
    return (char *)text;
}

static void has_line(const char *text, const char *line) {
    char wanted[256];
    (void)snprintf(wanted, sizeof(wanted), "\n%s\n", line);
    if (!strstr(text, wanted)) {
        fail_msg("missing: %s", line);
    }
}

/* ---- counting ---------------------------------------------------------------------------------------------------- */

TEST(a_duration_falls_into_the_first_bucket_that_it_does_not_exceed) {
    static const struct {
        uint64_t us;
        unsigned bucket;
    } cases[] = {{0, 0},
                 {1, 0},
                 {16, 0},
                 {17, 1},
                 {32, 1},
                 {33, 2},
                 {1000, 6},
                 {1024, 6},
                 {1025, 7},
                 {(uint64_t)16 << 22, 22},
                 {((uint64_t)16 << 22) + 1, 23},
                 {UINT64_MAX, 23}};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct durations d = {0};
        durations_add(&d, cases[i].us);
        assert_int_equal(d.buckets[cases[i].bucket], 1);
        assert_int_equal(d.sum_us, cases[i].us);
        assert_int_equal(durations_count(&d), 1);
    }
}

TEST(counters_add_up_and_of_gauges_the_highest_stays) {
    static struct metrics sum, one = {.members = 3, .raft_commits = 2}, two = {.members = 2, .raft_commits = 5};
    (void)state;
    one.operations[7][metric_result(ERR_NO_SPACE)] = 1;
    two.operations[7][metric_result(ERR_NO_SPACE)] = 1;
    two.operation_names[7] = "put";
    durations_add(&one.operation_duration[7], 100);
    durations_add(&two.operation_duration[7], 200);
    metrics_add(&sum, &one);
    metrics_add(&sum, &two);
    assert_int_equal(sum.members, 3);
    assert_int_equal(sum.raft_commits, 7);
    assert_int_equal(sum.operations[7][metric_result(ERR_NO_SPACE)], 2);
    assert_int_equal(durations_count(&sum.operation_duration[7]), 2);
    assert_int_equal(sum.operation_duration[7].sum_us, 300);
    assert_string_equal(sum.operation_names[7], "put");
}

/* ---- the text ---------------------------------------------------------------------------------------------------- */

TEST(the_text_shows_the_counted_values) {
    static struct metrics m = {.members = 3, .peer_sent_bytes = {10, UINT64_MAX}, .operation_names = {[2] = "GET"}};
    (void)state;
    m.operations[2][metric_result(0)] = 4;
    m.operations[2][metric_result(ERR_NOT_FOUND)] = 1;
    durations_add(&m.operation_duration[2], 20);
    durations_add(&m.operation_duration[2], 3000000);
    durations_add(&m.operation_duration[2], UINT32_MAX);
    char *text = text_of(&m);
    has_line(text, "# TYPE shoal_operations_total counter");
    has_line(text, "shoal_operations_total{operation=\"get\",result=\"ok\"} 4");
    has_line(text, "shoal_operations_total{operation=\"get\",result=\"not_found\"} 1");
    has_line(text, "shoal_operations_total{operation=\"get\",result=\"busy\"} 0");
    has_line(text, "# TYPE shoal_operation_duration_seconds histogram");
    has_line(text, "shoal_operation_duration_seconds_bucket{operation=\"get\",le=\"0.000016\"} 0");
    has_line(text, "shoal_operation_duration_seconds_bucket{operation=\"get\",le=\"0.000032\"} 1");
    has_line(text, "shoal_operation_duration_seconds_bucket{operation=\"get\",le=\"4.194304\"} 2");
    has_line(text, "shoal_operation_duration_seconds_bucket{operation=\"get\",le=\"+Inf\"} 3");
    has_line(text, "shoal_operation_duration_seconds_sum{operation=\"get\"} 4297.967315");
    has_line(text, "shoal_operation_duration_seconds_count{operation=\"get\"} 3");
    has_line(text, "shoal_peer_sent_bytes_total{lane=\"bulk\"} 18446744073709551615");
    has_line(text, "# TYPE shoal_members gauge");
    has_line(text, "shoal_members 3");
    has_line(text, "shoal_damage_found_total{kind=\"chunks\"} 0");
    free(text);
}

/* The service has 74 operations. */
TEST(pages_of_any_size_add_up_to_the_whole_text) {
    static struct metrics m;
    struct buf whole, page;
    (void)state;
    for (unsigned i = 0; i < METRIC_OPERATIONS; i++) {
        m.operation_names[i] = "bucket_storage_set";
        m.operation_duration[i].buckets[0] = UINT64_MAX;
    }
    buf_init(&whole, 8 * (size_t)TEXT_MAX);
    assert_int_equal(metrics_write_page(&m, 0, &whole), 0);

    for (size_t size = 8192; size <= (size_t)TEXT_MAX; size *= 2) {
        size_t at = 0;
        uint32_t next = 0;
        buf_init(&page, size);
        do {
            next = metrics_write_page(&m, next, &page);
            assert_int_equal(page.error, 0);
            assert_in_range(page.size, 1, whole.size - at);
            assert_memory_equal(page.bytes, whole.bytes + at, page.size);
            at += page.size;
            buf_clear(&page);
        } while (next != 0);
        assert_int_equal(at, whole.size);
        assert_int_equal(metrics_write_page(&m, UINT32_MAX, &page), 0);
        assert_int_equal(page.size, 0);
        buf_release(&page);
    }
    buf_release(&whole);
}

TEST(label_values_are_escaped) {
    static struct metrics m = {.operation_names = {"a\"b\\c\nd"}};
    (void)state;
    m.operations[0][0] = 1;
    char *text = text_of(&m);
    has_line(text, "shoal_operations_total{operation=\"a\\\"b\\\\c\\nd\",result=\"ok\"} 1");
    free(text);
}

/* ---- the docs ---------------------------------------------------------------------------------------------------- */

#define END_COUNTER "_total"
#define END_GAUGE ""
#define END_DURATION "_seconds"
#define TYPE_COUNTER "counter"
#define TYPE_GAUGE "gauge"
#define TYPE_DURATION "histogram"
#define KEY_NONE ""
#define KEY_OPERATION "`operation` "
#define KEY_RESULT "`result` "
#define KEY_LANE "`lane` "
#define KEY_STORE "`store` "
#define KEY_CORRUPTION "`kind` "

TEST(the_docs_list_every_row) {
    static const char docs[] =
        "# Metrics\n\n"
        "The output of `shoal metrics`. Generated by `tests/unit/base/test_metrics.c` from `metrics.h`.\n\n"
        "| name | type | labels | description |\n"
        "|---|---|---|---|\n"
#define ROW(type, name, first, second, help) \
    "| `shoal_" #name END_##type "` | " TYPE_##type " | " KEY_##first KEY_##second "| " help " |\n"
        METRICS(ROW)
#undef ROW
        ;
    static char stored[sizeof(docs) + 1];
    const char *path = SOURCE_TOP "/node/base/METRICS.md";
    (void)state;
    if (getenv("SHOAL_WRITE_DOCS")) {
        FILE *f = fopen(path, "wb");
        assert_non_null(f);
        assert_int_equal(fwrite(docs, 1, strlen(docs), f), strlen(docs));
        assert_int_equal(fclose(f), 0);
    }
    FILE *f = fopen(path, "rb");
    assert_non_null(f);
    size_t size = fread(stored, 1, sizeof(stored), f);
    assert_int_equal(fclose(f), 0);
    if (size != strlen(docs) || memcmp(stored, docs, size) != 0) {
        fail_msg("%s is not what the rows say: run this with SHOAL_WRITE_DOCS=1", path);
    }
}
