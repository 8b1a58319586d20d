/* The catalogue of a backup beyond the size that fits into memory, and packs after an interrupted sweep. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "cli/backup/entries.h"
#include "tests/unit/scratch.h"

#define KEYS 4000
#define VALUE_SIZE 6000 /* so that all keys take three times the memory of a catalogue */
#define BLOCKS 100

struct backup_world {
    char directory[SCRATCH_SIZE];
    struct archive archive;
    unsigned values[KEYS]; /* 0: absent */
};

static void open_archive(struct backup_world *w) {
    assert_int_equal(blocks_open(&w->archive, w->directory, ARCHIVE_WRITE), 0);
    assert_int_equal(archive_prepare(&w->archive, &(const struct digest){{1}}), 0);
}

static int setup(void **state) {
    struct backup_world *w = *state = calloc(1, sizeof(*w));
    assert_non_null(w);
    scratch_make(w->directory);
    open_archive(w);
    return 0;
}

static int teardown(void **state) {
    struct backup_world *w = *state;
    blocks_close(&w->archive);
    scratch_remove(w->directory);
    free(w);
    return 0;
}

static char *text_of(unsigned number, int size) {
    char *text = NULL;
    assert_true(asprintf(&text, "%0*u", size, number) > 0);
    return text;
}

static void set(struct backup_world *w, struct catalog *c, unsigned key, unsigned value) {
    w->values[key] = value;
    catalog_set(c, text_of(key, 4), value ? text_of(value, VALUE_SIZE) : NULL);
}

static void expect_values(const struct backup_world *w, struct catalog *c) {
    struct catalog_cursor *all = catalog_scan(c, "");
    for (unsigned i = 0; i < KEYS; i++) {
        char *key = text_of(i, 4), *value = catalog_get(c, key);
        assert_int_equal(value ? strtoul(value, NULL, 10) : 0, w->values[i]);
        if (value) {
            const struct catalog_entry *e = catalog_next(all);
            assert_non_null(e);
            assert_string_equal(e->key, key);
            assert_string_equal(e->value, value);
        }
        if (i % 10 == 0) { /* a scan of ten keys, which may start between two pages */
            key[3] = '\0';
            struct catalog_cursor *some = catalog_scan(c, key);
            for (unsigned k = i; k < i + 10; k++) {
                const struct catalog_entry *e = w->values[k] ? catalog_next(some) : NULL;
                assert_true(!w->values[k] || (e && strtoul(e->key, NULL, 10) == k));
            }
            assert_null(catalog_next(some));
            catalog_cursor_free(some);
        }
        free(value);
        free(key);
    }
    assert_null(catalog_next(all));
    catalog_cursor_free(all);
}

static void later_changes_override_spilled_ones(void **state) {
    struct backup_world *w = *state;
    struct catalog c;
    catalog_init(&c, &w->archive);
    for (unsigned i = 0; i < KEYS; i++) {
        set(w, &c, i ^ 7, i + 1);
    }
    assert_int_equal(c.count, 1); /* nearly sorted input */
    for (unsigned i = 0; i < KEYS; i++) {
        set(w, &c, i * 997 % (KEYS - 1), i % 3 ? KEYS + i : 0);
    }
    assert_true(c.count > 1 && c.changes);
    expect_values(w, &c);
    catalog_clear(&c);
}

/* Stores `c`, and replaces `stored` with the result. Returns its number of runs. */
static size_t store(struct backup_world *w, struct catalog *c, struct catalog *stored) {
    char fault[BLOCK_FAULT_SIZE];
    json_t *runs = NULL;
    assert_int_equal(catalog_store(&w->archive, c, stored, &runs), 0);
    catalog_clear(stored);
    assert_true(catalog_open(stored, runs, fault));
    json_decref(runs);
    expect_values(w, stored);
    return stored->count;
}

static void a_snapshot_adds_only_its_differences(void **state) {
    struct backup_world *w = *state;
    struct catalog c, stored;
    catalog_init(&c, &w->archive);
    catalog_init(&stored, &w->archive);
    for (unsigned i = 1; i < KEYS / 4; i++) {
        set(w, &c, i, i);
    }
    assert_int_equal(store(w, &c, &stored), 1);
    assert_int_equal(store(w, &c, &stored), 1);
    const uint64_t before = stored.stored_bytes;
    set(w, &c, 0, 1);
    set(w, &c, 500, 0);
    set(w, &c, 600, 1);
    assert_int_equal(store(w, &c, &stored), 2);
    assert_true(stored.stored_bytes < before + 3 * VALUE_SIZE);
    for (unsigned i = 100; i < KEYS / 4; i++) {
        set(w, &c, i, 0);
    }
    assert_int_equal(store(w, &c, &stored), 1);
    catalog_clear(&c);
    catalog_clear(&stored);
}

static bool is_used(void *ctx, const struct digest *d) {
    (void)ctx;
    return d->bytes[0] < 64;
}

static void expect_used_blocks(struct backup_world *w, bool others_too) {
    blocks_close(&w->archive);
    open_archive(w);
    for (unsigned i = 0; i < BLOCKS; i++) {
        char fault[BLOCK_FAULT_SIZE];
        struct digest d;
        size_t size = 0;
        digest_of(&i, sizeof(i), &d);
        char *bytes = packs_read(&w->archive, &d, &size, fault);
        assert_int_equal(bytes != NULL, others_too || is_used(NULL, &d));
        free(bytes);
    }
}

/* The first pack is put back, as if the sweep had ended before it removed both files, or only the index. */
static void an_interrupted_sweep_copies_no_block_twice(void **state) {
    static const char *const names[][2] = {{"packs/00000001.index", "index"}, {"packs/00000001", "data"}};
    struct backup_world *w = *state;
    for (unsigned i = 0; i < BLOCKS; i++) {
        struct digest d;
        digest_of(&i, sizeof(i), &d);
        assert_int_equal(packs_add(&w->archive, &d, &i, sizeof(i)), 0);
    }
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(linkat(w->archive.fd, names[i][0], w->archive.fd, names[i][1], 0), 0);
    }
    assert_int_equal(packs_sweep(&w->archive, is_used, NULL), 0);
    for (size_t left = 1; left <= 2; left++) {
        for (size_t i = 0; i < left; i++) {
            assert_int_equal(linkat(w->archive.fd, names[i][1], w->archive.fd, names[i][0], 0), 0);
        }
        expect_used_blocks(w, left == 2);
        assert_int_equal(packs_sweep(&w->archive, is_used, NULL), 0);
        assert_int_equal(w->archive.written_bytes, 0);
        expect_used_blocks(w, false);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(later_changes_override_spilled_ones, setup, teardown),
        cmocka_unit_test_setup_teardown(a_snapshot_adds_only_its_differences, setup, teardown),
        cmocka_unit_test_setup_teardown(an_interrupted_sweep_copies_no_block_twice, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
