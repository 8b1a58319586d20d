/* The delays of files that keep changing, and the wait for the close of one that has shrunk. */
#include "cli/sync/watch/pacing_internal.h"
#include "tests/unit/test.h"

#define SECOND_MS 1000
#define HOUR_S 3600
#define LARGE 10000000

struct paced_model {
    struct pacing pacing;
    struct file_sample file, copy;
    enum file_writer writer;
    bool seems_complete;
    uint64_t now_ms;
    unsigned copies;
};

static void resize(struct paced_model *m, uint64_t size) {
    m->now_ms += SECOND_MS;
    m->file = (struct file_sample){size, (int64_t)m->now_ms};
    pacing_written(&m->pacing, "f", m->file, m->now_ms);
}

static bool is_copied(struct paced_model *m) {
    const struct paced_change change = {"f", m->file.size, m->copy, m->writer, m->now_ms, m->seems_complete};
    if (pacing_judge(&m->pacing, &change, m->now_ms) != PACING_COPY) {
        return false;
    }
    m->copy = m->file;
    m->copies++;
    pacing_copied(&m->pacing, "f", m->file.size, m->now_ms);
    pacing_settle(&m->pacing);
    return true;
}

static unsigned count_copies_in_an_hour(uint64_t size, bool closes) {
    struct paced_model m = {.copy.size = size};
    for (unsigned i = 1; i <= HOUR_S; i++) {
        resize(&m, size + i);
        if (closes) {
            pacing_closed(&m.pacing, "f");
        }
        (void)is_copied(&m);
        assert_in_range(pacing_lag_ms(&m.pacing, m.now_ms), 0, PACING_DELAY_MAX_MS);
    }
    pacing_release(&m.pacing);
    return m.copies;
}

TEST(only_open_or_large_files_back_off) {
    assert_int_equal(count_copies_in_an_hour(LARGE, false), 12); /* after 5, 10 ... 320 s, and then every 600 s */
    assert_int_equal(count_copies_in_an_hour(LARGE, true), 39);  /* after 1, 4, 16 and 64 s, and then every 101 s */
    assert_int_equal(count_copies_in_an_hour(100, true), HOUR_S);
}

TEST(a_dump_waits_for_its_close_although_it_outgrows_its_copy) {
    struct paced_model m = {.copy.size = 100};
    resize(&m, 0);
    for (unsigned i = 0; i < HOUR_S; i++) {
        resize(&m, LARGE + i);
        assert_false(is_copied(&m));
        assert_int_equal(pacing_lag_ms(&m.pacing, m.now_ms), i * SECOND_MS);
    }
    pacing_closed(&m.pacing, "f");
    m.seems_complete = true;
    assert_true(is_copied(&m));
    assert_int_equal(pacing_lag_ms(&m.pacing, m.now_ms), 0);
    pacing_release(&m.pacing);
}

TEST(a_file_that_is_never_closed_is_marked_and_copied_in_the_end) {
    struct paced_model m = {.copy.size = 100, .writer = WRITER_PRESENT};
    struct dirty_paths dirty;
    dirty_init(&dirty, UINT32_MAX, 0);
    assert_false(is_copied(&m));
    pacing_mark_due(&m.pacing, &dirty, m.now_ms);
    assert_null(dirty.fresh.marks);
    m.now_ms += (uint64_t)LIVE_CLOSE_WAIT_HOURS * HOUR_S * SECOND_MS;
    pacing_mark_due(&m.pacing, &dirty, m.now_ms);
    assert_non_null(dirty.fresh.marks);
    assert_true(is_copied(&m));
    pacing_mark_due(&m.pacing, &dirty, 2 * m.now_ms);
    assert_null(m.pacing.files);
    dirty_release(&dirty);
}

TEST(a_shrunk_file_with_unknown_writers_waits_until_it_seems_complete) {
    struct paced_model m = {.file.size = 8, .copy.size = LARGE};
    assert_false(is_copied(&m));
    m.seems_complete = true;
    assert_true(is_copied(&m));
    pacing_release(&m.pacing);
}

TEST(a_file_on_a_share_is_followed_after_a_small_cut_or_when_it_has_grown_again) {
    struct paced_model m = {.file.size = LARGE - 1, .copy.size = LARGE};
    assert_true(is_copied(&m));
    m.now_ms += PACING_DELAY_MAX_MS;
    m.file.size = 8;
    assert_false(is_copied(&m));
    m.file.size = LARGE + 1;
    assert_true(is_copied(&m));
    pacing_release(&m.pacing);
}

TEST(an_observed_writer_outweighs_an_idle_file) {
    struct paced_model m = {.copy.size = LARGE, .seems_complete = true};
    resize(&m, 8);
    assert_false(is_copied(&m));
    pacing_release(&m.pacing);
}

TEST(a_rotated_log_does_not_wait) {
    struct paced_model m = {.copy.size = LARGE, .writer = WRITER_PRESENT};
    pacing_moved(&m.pacing, "f", 0, m.now_ms);
    resize(&m, 1);
    assert_true(is_copied(&m));
    pacing_release(&m.pacing);
}

TEST(a_file_that_is_truncated_after_its_move_waits) {
    struct paced_model m = {.copy.size = LARGE, .writer = WRITER_PRESENT};
    pacing_moved(&m.pacing, "f", LARGE, m.now_ms);
    resize(&m, 1);
    assert_false(is_copied(&m));
    pacing_release(&m.pacing);
}
