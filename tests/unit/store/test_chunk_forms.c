/* The three forms of a chunk in the store: what each function sees of them, which replaces which, and the format. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#ifndef _WIN32
#include <sys/syscall.h>
#endif
#include <unistd.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/store/chunk_files/chunks.h"
#include "node/store/chunk_files/compress.h"
#include "node/store/format.h"
#include "node/store/store.h"
#include "node/store/repair/store_report.h"
#include "tests/unit/test.h"
#include "tests/unit/scratch.h"
#include "tests/unit/store_use.h"

#define SHARD_BYTES 200000
#define FILE_LIMIT ((uint64_t)8 << 20)

struct forms {
    char directory[SCRATCH_SIZE];
    struct store *store;
    struct store_report report;
    struct txn *txn;
    struct slice in[CHUNK_FORMS]; /* one chunk in each form */
    uint8_t *frame;
    uint8_t whole[CHUNK_STORED_MAX], noise[CHUNK_STORED_MAX], read[CHUNK_STORED_MAX];
};

static const struct digest chunk = {{7}};

static void open_store(struct forms *f) {
    f->report = (struct store_report){0};
    const struct store_options options = {.path = f->directory,
                                          .map_size = 8 * FILE_LIMIT,
                                          .bulk = true,
                                          .file_limit = FILE_LIMIT,
                                          .file_bytes = FILE_LIMIT};
    assert_int_equal(store_open_span(&options, &f->report, &f->store), 0);
    f->txn = begin(f->store, true);
}

static void commit(struct forms *f) {
    assert_int_equal(store_commit(f->txn), 0);
    f->txn = begin(f->store, true);
}

static void reopen(struct forms *f) {
    store_abort(f->txn);
    store_close(f->store);
    open_store(f);
}

static int setup(void **state) {
    struct forms *f = calloc(1, sizeof(*f));
    uint64_t x = 1;
    assert_non_null(f);
    for (size_t i = 0; i < CHUNK_STORED_MAX; i++) {
        x = x * 6364136223846793005u + 1442695040888963407u;
        f->noise[i] = (uint8_t)(x >> 56);
        f->whole[i] = (uint8_t)('a' + f->noise[i] % 4);
    }
    f->frame = chunk_compress(f->whole, sizeof(f->whole), &f->in[CHUNK_ZSTD].size);
    assert_non_null(f->frame);
    f->in[CHUNK_ZSTD].bytes = f->frame;
    f->in[CHUNK_WHOLE] = (struct slice){f->whole, sizeof(f->whole)};
    f->in[CHUNK_SHARD] = (struct slice){f->noise, SHARD_BYTES};
    scratch_make(f->directory);
    open_store(f);
    *state = f;
    return 0;
}

static int teardown(void **state) {
    struct forms *f = *state;
    store_abort(f->txn);
    store_close(f->store);
    scratch_remove(f->directory);
    free(f->frame);
    free(f);
    return 0;
}

static void replace(struct forms *f, enum chunk_form form) {
    assert_int_equal(chunk_replace(f->txn, &chunk, form, f->in[form].bytes, f->in[form].size), 0);
}

static int add(struct forms *f, enum chunk_form form) {
    return chunk_add(f->txn, &chunk, form, f->in[form].bytes, f->in[form].size);
}

static void expect_held(struct forms *f, enum chunk_form expected) {
    enum chunk_form by_key, by_size, by_read;
    size_t held_size, size;
    assert_int_equal(chunk_form_of(f->txn, &chunk, &by_key), 0);
    assert_int_equal(chunk_held_size(f->txn, &chunk, &by_size, &held_size), 0);
    assert_int_equal(chunk_read(f->txn, &chunk, f->read, sizeof(f->read), &by_read, &size), 0);
    assert_true(by_key == expected && by_size == expected && by_read == expected);
    assert_true(size == f->in[expected].size && held_size == size);
    assert_memory_equal(f->read, f->in[expected].bytes, size);
    uint8_t head[CHUNK_SHARD_HEAD];
    assert_int_equal(chunk_shard_head(f->txn, &chunk, head, &size), expected == CHUNK_SHARD ? 0 : ERR_NOT_FOUND);
    assert_true(expected != CHUNK_SHARD || (size == held_size && memcmp(head, f->read, sizeof(head)) == 0));
}

static unsigned format_of(const struct forms *f) {
    struct store_formats formats;
    store_formats_read(f->directory, &formats);
    return formats.store;
}

TEST(test_a_compressed_copy_reads_as_a_whole_one, setup, teardown) {
    struct forms *f = *state;
    size_t size;
    replace(f, CHUNK_ZSTD);
    assert_int_equal(chunk_has(f->txn, &chunk), 0);
    assert_int_equal(chunk_get(f->txn, &chunk, f->read, sizeof(f->read) - 1, &size), ERR_TOO_LARGE);
    assert_int_equal(chunk_get(f->txn, &chunk, f->read, sizeof(f->read), &size), 0);
    assert_int_equal(size, sizeof(f->whole));
    assert_memory_equal(f->read, f->whole, size);
}

TEST(test_a_shard_is_no_full_copy_but_is_listed_and_deleted, setup, teardown) {
    struct forms *f = *state;
    struct digest found;
    size_t size;
    replace(f, CHUNK_SHARD);
    assert_int_equal(chunk_has(f->txn, &chunk), ERR_NOT_FOUND);
    assert_int_equal(chunk_get(f->txn, &chunk, f->read, sizeof(f->read), &size), ERR_NOT_FOUND);
    assert_int_equal(chunk_next(f->txn, NULL, &found), 0);
    assert_true(digest_equal(&found, &chunk));
    assert_int_equal(chunk_next(f->txn, &chunk, &found), ERR_NOT_FOUND);
    assert_int_equal(chunk_del(f->txn, &chunk), 0);
    assert_int_equal(chunk_next(f->txn, NULL, &found), ERR_NOT_FOUND);
}

TEST(test_replace_always_wins_and_add_keeps_the_better_copy, setup, teardown) {
    static const enum chunk_form after_add[CHUNK_FORMS][CHUNK_FORMS] = {
        [CHUNK_WHOLE] = {CHUNK_WHOLE, CHUNK_ZSTD, CHUNK_WHOLE},
        [CHUNK_ZSTD] = {CHUNK_ZSTD, CHUNK_ZSTD, CHUNK_ZSTD},
        [CHUNK_SHARD] = {CHUNK_WHOLE, CHUNK_ZSTD, CHUNK_SHARD}};
    struct forms *f = *state;
    for (enum chunk_form held = 0; held < CHUNK_FORMS; held++) {
        for (enum chunk_form added = 0; added < CHUNK_FORMS; added++) {
            replace(f, held);
            expect_held(f, held);
            uint64_t written = store_txn_bytes(f->txn);
            assert_int_equal(add(f, added), 0);
            expect_held(f, after_add[held][added]);
            assert_int_equal(store_txn_bytes(f->txn) == written, after_add[held][added] == held);
        }
    }
}

TEST(test_an_added_shard_replaces_another_only_if_that_is_corrupt, setup, teardown) {
    struct forms *f = *state;
    uint8_t key[DIGEST_SIZE + 1] = {7, [DIGEST_SIZE] = 0x41}; /* the shard's second piece */
    replace(f, CHUNK_SHARD);
    assert_int_equal(chunk_add(f->txn, &chunk, CHUNK_SHARD, f->noise + 1, SHARD_BYTES), ERR_EXISTS);
    assert_int_equal(chunk_add(f->txn, &chunk, CHUNK_SHARD, f->noise, SHARD_BYTES - 1), ERR_EXISTS);
    expect_held(f, CHUNK_SHARD);
    assert_int_equal(txn_del(f->txn, TABLE_CHUNKS, (struct slice){key, sizeof(key)}), 0);
    f->in[CHUNK_SHARD].bytes++;
    assert_int_equal(add(f, CHUNK_SHARD), 0);
    expect_held(f, CHUNK_SHARD);
}

TEST(test_a_whole_copy_repairs_a_wrong_frame, setup, teardown) {
    struct forms *f = *state;
    size_t size;
    assert_int_equal(chunk_replace(f->txn, &chunk, CHUNK_ZSTD, f->frame, f->in[CHUNK_ZSTD].size - 1), 0);
    assert_int_equal(chunk_get(f->txn, &chunk, f->read, sizeof(f->read), &size), ERR_CORRUPT);
    assert_int_equal(add(f, CHUNK_WHOLE), 0);
    expect_held(f, CHUNK_WHOLE);
    replace(f, CHUNK_ZSTD);
    f->whole[sizeof(f->whole) - 1] ^= 1;
    assert_int_equal(add(f, CHUNK_WHOLE), 0);
    expect_held(f, CHUNK_WHOLE);
}

TEST(test_the_format_rises_with_the_first_new_form, setup, teardown) {
    struct forms *f = *state;
    replace(f, CHUNK_WHOLE);
    commit(f);
    replace(f, CHUNK_SHARD);
    reopen(f);
    assert_int_equal(format_of(f), STORE_FORMAT);
    replace(f, CHUNK_SHARD);
    commit(f);
    assert_int_equal(format_of(f), STORE_FORMAT_FORMS);
    reopen(f);
    expect_held(f, CHUNK_SHARD);
}

static void fill_first_file(struct forms *f) {
    store_span_allow(f->store, SPAN_FEW_FILES);
    for (struct digest d = {{100}}; d.bytes[0] < 105; d.bytes[0]++) {
        assert_int_equal(chunk_put(f->txn, &d, f->noise, sizeof(f->noise)), 0);
        commit(f);
    }
}

TEST(test_a_replacement_may_go_to_another_file, setup, teardown) {
    struct forms *f = *state;
    replace(f, CHUNK_WHOLE);
    fill_first_file(f);
    assert_int_equal(format_of(f), STORE_FORMAT_SPAN);
    replace(f, CHUNK_SHARD);
    commit(f);
    reopen(f);
    assert_int_equal(format_of(f), STORE_FORMAT_FORMS);
    expect_held(f, CHUNK_SHARD);
}

/* The pages that a file's last commit has freed stay pinned, so each of the two files needs one step. */
TEST(test_space_is_reclaimed_in_every_file, setup, teardown) {
    struct forms *f = *state;
    replace(f, CHUNK_SHARD);
    fill_first_file(f);
    const struct digest in_first = {{100}}, in_second = {{200}};
    assert_int_equal(chunk_put(f->txn, &in_second, f->noise, sizeof(f->noise)), 0);
    commit(f);
    assert_int_equal(chunk_del(f->txn, &in_first), 0);
    assert_int_equal(chunk_del(f->txn, &in_second), 0);
    assert_int_equal(store_commit(f->txn), 0);

    assert_int_equal(store_reclaim(f->store, FILE_LIMIT, FILE_LIMIT), 0);
    assert_int_equal(store_reclaim(f->store, 0, FILE_LIMIT), 1);
    assert_int_equal(store_reclaim(f->store, 0, FILE_LIMIT), 1);
    assert_int_equal(store_reclaim(f->store, 0, FILE_LIMIT), 0);
    f->txn = begin(f->store, false);
    reopen(f);
    expect_held(f, CHUNK_SHARD);
}

TEST(test_a_reader_finds_a_chunk_that_moves_to_an_earlier_file, setup, teardown) {
    struct forms *f = *state;
    fill_first_file(f);
    replace(f, CHUNK_WHOLE);
    for (struct digest d = {{100}}; d.bytes[0] < 105; d.bytes[0]++) {
        assert_int_equal(chunk_del(f->txn, &d), 0);
    }
    commit(f);
    struct txn *reader = begin(f->store, false);
    replace(f, CHUNK_SHARD);
    assert_int_equal(store_commit(f->txn), 0);
    f->txn = reader;
    expect_held(f, CHUNK_SHARD);
}

#ifndef _WIN32
static int syncs_left = -1; /* before one fails */

/* LMDB calls this one instead of the C library's. */
int fdatasync(int fildes) {
    if (syncs_left >= 0 && syncs_left-- == 0) {
        errno = EIO;
        return -1;
    }
    return (int)syscall(SYS_fdatasync, fildes);
}

TEST(test_a_crash_between_two_files_leaves_a_copy, setup, teardown) {
    struct forms *f = *state;
    replace(f, CHUNK_WHOLE);
    fill_first_file(f);
    for (int syncs = 0; syncs < 2; syncs++) {
        store_abort(f->txn);
        store_span_allow(f->store, SPAN_FEW_FILES);
        f->txn = begin(f->store, true);
        replace(f, CHUNK_SHARD);
        syncs_left = syncs;
        assert_int_not_equal(store_commit(f->txn), 0);
        f->txn = begin(f->store, false);
        reopen(f);
        expect_held(f, CHUNK_WHOLE);
    }
    struct digest next;
    assert_int_equal(chunk_del(f->txn, &chunk), 0);
    assert_int_equal(chunk_next(f->txn, NULL, &next), 0);
    assert_false(digest_equal(&next, &chunk));
}
#endif

TEST(test_a_missing_file_is_reported, setup, teardown) {
    struct forms *f = *state;
    char second[SCRATCH_SIZE + sizeof("/1")];
    fill_first_file(f);
    replace(f, CHUNK_WHOLE);
    commit(f);
    (void)snprintf(second, sizeof(second), "%s/1", f->directory);
    store_abort(f->txn);
    store_close(f->store);
    scratch_remove(second);
    open_store(f);
    assert_non_null(strstr(f->report.text, second));
    assert_true(f->report.range_count > 0);
    assert_int_equal(chunk_has(f->txn, &chunk), ERR_NOT_FOUND);
    assert_int_equal(chunk_has(f->txn, &(const struct digest){{100}}), 0);
}

TEST(test_a_second_file_does_not_lower_the_format, setup, teardown) {
    struct forms *f = *state;
    replace(f, CHUNK_ZSTD);
    fill_first_file(f);
    reopen(f);
    assert_int_equal(format_of(f), STORE_FORMAT_FORMS);
    assert_int_equal(chunk_has(f->txn, &(const struct digest){{104}}), 0);
}

/* The end of the chunk is zeros, and the rest is incompressible. */
static bool compresses_with_zeros(struct forms *f, size_t size, size_t zeros) {
    size_t frame_size = 0;
    memcpy(f->read, f->noise, size - zeros);
    memset(f->read + size - zeros, 0, zeros);
    uint8_t *frame = chunk_compress(f->read, size, &frame_size);
    assert_true(frame_size <= size - size / 8);
    free(frame);
    return frame_size > 0;
}

TEST(test_a_frame_must_save_an_eighth, setup, teardown) {
    static const size_t sizes[] = {4096, 65535, 65536, CHUNK_STORED_MAX};
    for (size_t i = 0; i < COUNT_OF(sizes); i++) {
        assert_false(compresses_with_zeros(*state, sizes[i], 0));
        assert_false(compresses_with_zeros(*state, sizes[i], sizes[i] / 9));
        assert_true(compresses_with_zeros(*state, sizes[i], sizes[i] / 7));
    }
}

TEST(test_only_one_bounded_frame_is_accepted, setup, teardown) {
    /* RFC 8878 §3.1.1: the magic, a single segment with a 1-byte size, and a last block that repeats 'x' 20 times. */
    const uint8_t good[] = {0x28, 0xb5, 0x2f, 0xfd, 0x20, 20, 0xa3, 0, 0, 'x'};
    const uint8_t more_than_declared[] = {0x28, 0xb5, 0x2f, 0xfd, 0x20, 19, 0xa3, 0, 0, 'x'};
    const uint8_t less_than_declared[] = {0x28, 0xb5, 0x2f, 0xfd, 0x20, 21, 0xa3, 0, 0, 'x'};
    const uint8_t undeclared[] = {0x28, 0xb5, 0x2f, 0xfd, 0, 0, 0xa3, 0, 0, 'x'};
    const uint8_t huge[] = {0x28, 0xb5, 0x2f, 0xfd, 0xa0, 0, 0, 0, 0x40, 0xa3, 0, 0, 'x'};
    const uint8_t skippable_follows[] = {0x28, 0xb5, 0x2f, 0xfd, 0x20, 20, 0xa3, 0, 0,
                                         'x',  0x50, 0x2a, 0x4d, 0x18, 0,  0,    0, 0};
    const struct slice bad[] = {{good, 0},
                                {good, sizeof(good) - 1},
                                {more_than_declared, sizeof(more_than_declared)},
                                {less_than_declared, sizeof(less_than_declared)},
                                {undeclared, sizeof(undeclared)},
                                {huge, sizeof(huge)},
                                {skippable_follows, sizeof(skippable_follows)}};
    struct forms *f = *state;
    size_t size;
    assert_int_equal(chunk_decompress(good, sizeof(good), f->read, 20, &size), 0);
    assert_int_equal(size, 20);
    assert_memory_equal(f->read, "xxxxxxxxxxxxxxxxxxxx", size);
    for (size_t i = 0; i < COUNT_OF(bad); i++) {
        assert_int_equal(chunk_decompress(bad[i].bytes, bad[i].size, f->read, sizeof(f->read), &size), ERR_CORRUPT);
    }
}
