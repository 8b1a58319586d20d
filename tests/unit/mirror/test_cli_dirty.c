/* The marks of a mirror, against a model in which files change during passes and copies fail. */
#include <stdio.h>
#include <stdlib.h>

#include "cli/sync/watch/dirty_internal.h"
#include "tests/unit/test.h"

#define FILES 12
#define RESCAN_MS 100000000

struct model_file {
    char path[2];
    uint32_t source, target; /* 0: it is missing */
    uint64_t changed_ms;     /* of the first change that no pass has copied, or 0 */
    bool is_failing;
};

struct model {
    struct dirty_paths dirty;
    struct model_file files[FILES];
    unsigned seed;
    uint32_t changes;
    uint64_t now_ms;
};

static unsigned draw(struct model *m, unsigned below) {
    return (unsigned)rand_r(&m->seed) % below;
}

static struct shoal_version version_of(uint32_t content) {
    return (struct shoal_version){{(uint8_t)content, (uint8_t)(content >> 8), (uint8_t)(content >> 16)}};
}

static void change(struct model *m, struct model_file *file) {
    const struct shoal_version before = version_of(file->source);
    const bool is_in_place = file->source != 0 && draw(m, 2) == 0;
    m->changes++;
    file->source = is_in_place || draw(m, 3) != 0 ? m->changes : 0;
    if (file->changed_ms == 0) {
        file->changed_ms = m->now_ms;
    }
    if (is_in_place) {
        dirty_add_version(&m->dirty, &before);
    } else {
        dirty_add(&m->dirty, (enum mark_kind)draw(m, MARK_WRITING + 1), file->path);
    }
}

static void compare(struct model *m, struct model_file *file, bool may_delete, bool has_faults) {
    const struct shoal_version listed = version_of(file->source);
    file->is_failing = has_faults && draw(m, 8) == 0;
    if (file->is_failing) {
        dirty_failed(&m->dirty, file->path);
        return;
    }
    if (file->source != 0 || file->target == 0 || may_delete) {
        file->target = file->source;
        file->changed_ms = 0;
    } else {
        dirty_postponed(&m->dirty, file->path);
    }
    if (has_faults && draw(m, 8) == 0) {
        change(m, file);
    }
    dirty_listed(&m->dirty, file->path, &listed);
}

static void run_pass(struct model *m, const struct mark_batch *batch, bool has_faults) {
    bool is_marked[FILES] = {0};
    for (size_t i = 0; i < batch->count; i++) {
        is_marked[batch->paths[i].path[0] - 'a'] = true;
    }
    for (size_t i = 0; i < FILES; i++) {
        if (!batch->paths || is_marked[i]) {
            compare(m, &m->files[i], batch->may_delete, has_faults);
        } else {
            assert_false(batch->may_delete && m->files[i].is_failing);
        }
    }
    dirty_end(&m->dirty, true, m->now_ms);
}

static void step(struct model *m, bool has_faults) {
    struct mark_batch batch;
    m->now_ms += 100 + draw(m, 1000);
    if (has_faults) {
        change(m, &m->files[draw(m, FILES)]);
    }
    dirty_confirm(&m->dirty, m->now_ms);
    const uint64_t idle_until_ms = dirty_idle_until_ms(&m->dirty);
    if (dirty_begin(&m->dirty, m->now_ms, &batch)) {
        assert_true(m->now_ms >= idle_until_ms);
        run_pass(m, &batch, has_faults);
    }
    for (const struct model_file *file = m->files; file < m->files + FILES; file++) {
        if (file->source != file->target) {
            assert_true(dirty_lag_ms(&m->dirty, m->now_ms) >= m->now_ms - file->changed_ms);
        }
    }
}

TEST(the_target_converges_and_the_lag_is_an_upper_bound) {
    for (unsigned seed = 1; seed <= 300; seed++) {
        struct model m = {.seed = seed};
        for (int i = 0; i < FILES; i++) {
            m.files[i].path[0] = (char)('a' + i);
        }
        dirty_init(&m.dirty, RESCAN_MS, 0);
        m.dirty.retries_for_deletions = seed % 3 == 0;
        m.dirty.skips_listed = seed % 4 == 0;
        dirty_add(&m.dirty, MARK_TREE, "");
        for (int i = 0; i < 500; i++) {
            step(&m, i < 150);
        }
        for (int i = 0; i < FILES; i++) {
            assert_int_equal(m.files[i].source, m.files[i].target);
        }
        assert_int_equal(dirty_lag_ms(&m.dirty, m.now_ms), 0);
        dirty_release(&m.dirty);
    }
}

static void expect_whole_pass(struct dirty_paths *m, uint64_t now_ms, bool succeeds) {
    struct mark_batch batch;
    assert_true(dirty_begin(m, now_ms, &batch));
    assert_null(batch.paths);
    assert_false(batch.may_delete);
    dirty_end(m, succeeds, now_ms);
    assert_false(dirty_begin(m, now_ms + 1, &batch));
}

TEST(an_overflow_a_failure_and_the_timer_compare_everything) {
    struct dirty_paths m;
    char path[16];
    (void)state;
    dirty_init(&m, RESCAN_MS, 0);
    for (int i = 0; i <= DIRTY_MAX; i++) {
        (void)snprintf(path, sizeof(path), "%d", i);
        dirty_add(&m, MARK_ENTRY, path);
    }
    expect_whole_pass(&m, 0, false);
    expect_whole_pass(&m, DIRTY_RETRY_MIN_MS, true);
    expect_whole_pass(&m, DIRTY_RETRY_MIN_MS + RESCAN_MS, true);
    dirty_release(&m);
}

static bool is_only_moved(struct dirty_paths *d) {
    struct mark_batch batch;
    assert_true(dirty_begin(d, 0, &batch));
    assert_int_equal(batch.count, 1);
    const bool is_move = batch.paths[0].is_move;
    dirty_end(d, true, 0);
    return is_move;
}

TEST(a_rename_hides_no_other_mark_of_its_path) {
    struct dirty_paths d;
    dirty_init(&d, RESCAN_MS, 0);
    dirty_add(&d, MARK_MOVE, "a");
    assert_true(is_only_moved(&d));
    dirty_add(&d, MARK_MOVE, "a");
    dirty_add(&d, MARK_ENTRY, "a");
    dirty_add(&d, MARK_MOVE, "a");
    assert_false(is_only_moved(&d));
    dirty_release(&d);
}

/* Returns whether a pass may delete the path, which is missing. */
static bool finds_missing(struct dirty_paths *d, const char *path, uint64_t now_ms) {
    struct mark_batch batch;
    assert_true(dirty_begin(d, now_ms, &batch));
    if (!batch.may_delete) {
        dirty_postponed(d, path);
    }
    dirty_end(d, true, now_ms);
    return batch.may_delete;
}

TEST(deletions_wait_for_a_quiet_source_but_not_forever) {
    struct dirty_paths d;
    struct mark_batch batch;
    uint64_t now_ms = 0;
    (void)state;
    dirty_init(&d, RESCAN_MS, 0);
    for (; now_ms <= DIRTY_POSTPONE_MS + 1000; now_ms += 1000) {
        dirty_add(&d, MARK_ENTRY, "a");
        dirty_confirm(&d, now_ms);
        assert_int_equal(finds_missing(&d, "a", now_ms), now_ms == DIRTY_POSTPONE_MS);
    }
    assert_false(dirty_begin(&d, now_ms, &batch));
    dirty_confirm(&d, now_ms);
    assert_true(finds_missing(&d, "a", now_ms));
    dirty_release(&d);
}

TEST(an_open_file_waits_although_the_folder_has_long_been_quiet) {
    const uint64_t now_ms = 10 * DIRTY_WRITING_MS;
    struct dirty_paths d;
    struct mark_batch batch;
    dirty_init(&d, RESCAN_MS, 1);
    d.local_ms = now_ms;
    dirty_add(&d, MARK_WRITING, "open");
    assert_false(dirty_begin(&d, now_ms + 1, &batch));

    dirty_add(&d, MARK_ENTRY, "closed");
    assert_true(dirty_begin(&d, now_ms + 1, &batch));
    assert_true(dirty_is_being_written(&d, "open"));
    dirty_end(&d, true, now_ms + 1);

    /* A file that never closes is copied all the same. */
    assert_true(dirty_begin(&d, now_ms + DIRTY_WRITING_MS, &batch));
    dirty_add(&d, MARK_WRITING, "open");
    assert_false(dirty_is_being_written(&d, "open"));
    dirty_end(&d, true, now_ms + DIRTY_WRITING_MS);
    dirty_release(&d);
}
