/* The store of chunks prepares for cold reads: it gathers the leaves of a file, and reads ahead. */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/store/chunk_files/span_internal.h"
#include "node/store/repair/pages_internal.h"
#include "tests/unit/linux_forms.h"
#include "tests/unit/scratch.h"
#include "tests/unit/store_use.h"

#define MIB ((uint64_t)1 << 20)
#define FILE_BYTES (48 * MIB)
#define SMALL_BYTES 5000
#define SMALL_CHUNKS 1500 /* for about 30 leaves */
#define REGION_CHUNKS 8
#define SHORT_FREE_BYTES (2 * MIB)

struct cold_fixture {
    char directory[SCRATCH_SIZE];
    struct store_options options;
    struct store *store;
    uint64_t free_bytes;
    uint32_t count;
    uint8_t bytes[CHUNK_STORED_MAX];
};

static struct {
    bool is_cold;
    int next_write_error;
    uint64_t written_bytes, overwritten_bytes, prefetched_bytes;
} disk;

static bool accepts_write(int fd, off_t offset, size_t size) {
    struct stat st;
    assert_int_equal(fstat(fd, &st), 0);
    disk.written_bytes += size;
    disk.overwritten_bytes += offset < st.st_size ? size : 0;
    errno = disk.next_write_error;
    disk.next_write_error = 0;
    return errno == 0;
}

/* The store and LMDB call these five instead of the C library's. */
int fdatasync(int fildes) {
    (void)fildes;
    return 0;
}

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset) {
    return accepts_write(fd, offset, n) ? syscall(SYS_pwrite64, fd, buf, n, offset) : -1;
}

ssize_t writev(int fd, const struct iovec *iovec, int count) {
    size_t size = 0;
    for (int i = 0; i < count; i++) {
        size += iovec[i].iov_len;
    }
    return accepts_write(fd, lseek(fd, 0, SEEK_CUR), size) ? syscall(SYS_writev, fd, iovec, count) : -1;
}

int mincore(void *start, size_t len, unsigned char *vec);
int mincore(void *start, size_t len, unsigned char *vec) {
    (void)start, (void)len;
    *vec = !disk.is_cold;
    return 0;
}

int posix_fadvise(int fd, off_t offset, off_t len, int advise) {
    (void)fd, (void)offset;
    disk.prefetched_bytes += advise == POSIX_FADV_WILLNEED ? (uint64_t)len : 0;
    return 0;
}

static uint64_t free_bytes_of(const void *owner) {
    return ((const struct cold_fixture *)owner)->free_bytes;
}

static void reopen(struct cold_fixture *f) {
    struct store_report report = {0};
    store_close(f->store);
    assert_int_equal(store_open_span(&f->options, &report, &f->store), 0);
    store_span_allow(f->store, SPAN_SUMMARIZED);
}

static int setup(void **state) {
    struct cold_fixture *f = calloc(1, sizeof(*f));
    assert_non_null(f);
    scratch_make(f->directory);
    f->options = (struct store_options){.path = f->directory,
                                        .map_size = 256 * MIB,
                                        .bulk = true,
                                        .file_limit = INT64_MAX,
                                        .file_bytes = FILE_BYTES,
                                        .free_bytes = free_bytes_of,
                                        .owner = f};
    f->free_bytes = UINT64_MAX;
    memset(&disk, 0, sizeof(disk));
    reopen(f);
    *state = f;
    return 0;
}

static int teardown(void **state) {
    struct cold_fixture *f = *state;
    store_close(f->store);
    scratch_remove(f->directory);
    free(f);
    return 0;
}

static struct span_store *span_of(const struct cold_fixture *f) {
    return (struct span_store *)f->store;
}

static struct digest name_of(uint32_t number) {
    struct digest digest;
    memset(digest.bytes, 'd', DIGEST_SIZE);
    put_u32(digest.bytes, (number + 1) * 2654435761u);
    return digest;
}

static void put_chunks(struct cold_fixture *f, unsigned count, size_t size) {
    struct txn *t = begin(f->store, true);
    for (unsigned i = 0; i < count; i++) {
        const struct digest name = name_of(f->count);
        put_u32(f->bytes, f->count++);
        assert_int_equal(chunk_put(t, &name, f->bytes, size), 0);
    }
    assert_int_equal(store_commit(t), 0);
}

static void expect_chunks(struct cold_fixture *f) {
    struct txn *t = begin(f->store, false);
    struct digest name = {{0}};
    size_t size;
    for (uint32_t number = 0; number < f->count; number++) {
        const struct digest wanted = name_of(number);
        assert_int_equal(chunk_get(t, &wanted, f->bytes, sizeof(f->bytes), &size), 0);
        assert_int_equal(get_u32(f->bytes), number);
        assert_int_equal(chunk_next(t, &name, &name), 0);
    }
    assert_int_equal(chunk_next(t, &name, &name), ERR_NOT_FOUND);
    store_abort(t);
}

/* ---- gathering ---- */

static struct leaf_survey survey(const struct cold_fixture *f, uint32_t number) {
    struct span_visit visit;
    assert_int_equal(span_visit_begin(span_of(f), number, false, &visit), 0);
    const struct leaf_survey leaves = store_lmdb_survey_leaves(visit.txn, TABLE_CHUNKS);
    span_visit_end(span_of(f), &visit);
    return leaves;
}

static bool is_scattered(const struct cold_fixture *f, uint32_t number) {
    const struct leaf_survey leaves = survey(f, number);
    return leaves.jumps > leaves.count / 2;
}

static void expect_gathered(struct cold_fixture *f, uint32_t number) {
    char path[PATH_SIZE];
    assert_int_equal(survey(f, number).jumps, 1);
    span_path(span_of(f), number, "/" STORE_DATA_NAME, path);
    assert_int_equal(pages_check(path, &(const struct pages_options){0}, NULL), 0);
    expect_chunks(f);
}

/* The next write begins another file. */
static void fill_target(struct cold_fixture *f) {
    put_chunks(f, SMALL_CHUNKS, SMALL_BYTES);
    while (span_of(f)->target->file_bytes < FILE_BYTES) {
        put_chunks(f, 1, CHUNK_STORED_MAX);
    }
    assert_true(is_scattered(f, span_of(f)->target->number));
}

/* As an earlier release leaves file 1, with the free pages that appending has left among its chunks. */
static void make_old_file(struct cold_fixture *f) {
    put_chunks(f, FILE_BYTES / MIB, CHUNK_STORED_MAX);
    fill_target(f);
    f->free_bytes = SHORT_FREE_BYTES;
    span_of(f)->target->spare_bytes = 0; /* Otherwise the target would stay, to reuse its pages. */
    put_chunks(f, 1, SMALL_BYTES);
    assert_int_equal(span_of(f)->target->number, 2);
    assert_true(is_scattered(f, 1));
    f->free_bytes = UINT64_MAX;
    reopen(f);
}

static void maintain(struct cold_fixture *f) {
    int rc;
    do {
        rc = store_span_maintain(f->store, MIB);
    } while (rc > 0);
    assert_int_equal(rc, 0);
}

/* Returns the bytes that the writer has written because of the scrub. */
static uint64_t scrub(struct cold_fixture *f, uint32_t number) {
    uint64_t at_bytes = 0;
    maintain(f);
    struct txn *t = begin(f->store, false);
    assert_false(chunk_file_warm(t, number, 0, &at_bytes));
    store_abort(t);
    disk.written_bytes = disk.overwritten_bytes = 0;
    maintain(f);
    return disk.written_bytes;
}

TEST(a_target_is_gathered_when_it_is_replaced, setup, teardown) {
    struct cold_fixture *f = *state;
    need_linux_forms();
    fill_target(f);
    put_chunks(f, 1, SMALL_BYTES);
    expect_gathered(f, SPAN_HOME);
}

TEST(a_target_is_gathered_after_a_restart, setup, teardown) {
    struct cold_fixture *f = *state;
    need_linux_forms();
    fill_target(f);
    reopen(f);
    put_chunks(f, 1, SMALL_BYTES);
    expect_gathered(f, SPAN_HOME);
}

TEST(a_commit_without_space_is_no_error, setup, teardown) {
    struct cold_fixture *f = *state;
    need_linux_forms();
    fill_target(f);
    assert_int_equal(span_upgrade(span_of(f)), 0);
    disk.next_write_error = ENOSPC;
    assert_int_equal(span_gather(span_of(f), span_of(f)->target, f->free_bytes), 0);
    assert_int_equal(disk.next_write_error, 0);
    assert_true(is_scattered(f, SPAN_HOME));
    put_chunks(f, 1, SMALL_BYTES);
    expect_chunks(f);
}

TEST(a_scrub_gathers_an_old_file_once_without_filling_its_free_pages, setup, teardown) {
    struct cold_fixture *f = *state;
    need_linux_forms();
    make_old_file(f);
    const uint64_t tree_bytes = survey(f, 1).tree_bytes;
    assert_in_range(scrub(f, 1), tree_bytes, 2 * tree_bytes);
    assert_true(disk.overwritten_bytes < tree_bytes / 2);
    expect_gathered(f, 1);
    assert_int_equal(scrub(f, 1), 0);
}

TEST(a_scrub_gathers_in_a_short_address_space, setup, teardown) {
    struct cold_fixture *f = *state;
    need_linux_forms();
    make_old_file(f);
    f->options.address_bytes = f->options.map_size;
    reopen(f);
    (void)scrub(f, 1);
    expect_gathered(f, 1);
}

TEST(a_scrub_gathers_nothing_on_a_full_disk, setup, teardown) {
    struct cold_fixture *f = *state;
    need_linux_forms();
    make_old_file(f);
    f->free_bytes = SHORT_FREE_BYTES;
    assert_int_equal(scrub(f, 1), 0);
}

static int note_first_leaf(void *ctx, const struct pages_row *row) {
    uint64_t *offset = ctx;
    if (row->key.size <= DIGEST_SIZE || !row->stored.bytes) {
        return 0;
    }
    *offset = row->offset / (uint64_t)getpagesize() * (uint64_t)getpagesize();
    return ERR_EXISTS;
}

TEST(a_file_with_a_corrupt_leaf_is_not_written, setup, teardown) {
    struct cold_fixture *f = *state;
    uint64_t offset = 0;
    const struct pages_visit visit = {.ctx = &offset, .row = note_first_leaf};
    char path[PATH_SIZE];
    need_linux_forms();
    make_old_file(f);
    maintain(f);
    span_path(span_of(f), 1, "/" STORE_DATA_NAME, path);
    assert_int_equal(pages_check(path, &(const struct pages_options){.visit = &visit}, NULL), ERR_EXISTS);

    /* LMDB would free the page with this number. */
    const uint64_t wrong_number = 2;
    const int fd = open(path, O_WRONLY);
    assert_int_equal(pwrite(fd, &wrong_number, sizeof(wrong_number), (off_t)offset), sizeof(wrong_number));
    assert_int_equal(close(fd), 0);
    assert_int_equal(scrub(f, 1), 0);
}

/* ---- reading ahead ---- */

/* Returns the whole MiB that were requested. No file stays open between the reads. */
static uint64_t announce(struct cold_fixture *f, uint32_t first, uint32_t count, uint32_t step) {
    uint64_t mib = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct digest name = name_of(first + i * step);
        struct txn *t = begin(f->store, false);
        disk.prefetched_bytes = 0;
        chunk_announce_read(t, &name);
        store_abort(t);
        mib += disk.prefetched_bytes / (REGION_CHUNKS * MIB) * REGION_CHUNKS;
    }
    return mib;
}

/* Returns the first chunk of file 1. */
static uint32_t make_cold_file(struct cold_fixture *f) {
    need_linux_forms();
    put_chunks(f, FILE_BYTES / MIB, CHUNK_STORED_MAX);
    put_chunks(f, FILE_BYTES / MIB + REGION_CHUNKS, CHUNK_STORED_MAX);
    put_chunks(f, 1, SMALL_BYTES);
    maintain(f);
    disk.is_cold = true;
    return FILE_BYTES / MIB;
}

TEST(cold_reads_in_sequence_gain_a_lead_of_two_regions, setup, teardown) {
    struct cold_fixture *f = *state;
    const uint32_t first = make_cold_file(f);
    assert_int_equal(announce(f, first, 4, 1), 0);
    assert_int_equal(announce(f, first + 4, REGION_CHUNKS - 4, 1), 3 * REGION_CHUNKS);
    assert_int_equal(announce(f, first + REGION_CHUNKS, REGION_CHUNKS, 1), REGION_CHUNKS);
}

TEST(one_of_two_interleaved_uploads_is_not_read_ahead, setup, teardown) {
    struct cold_fixture *f = *state;
    assert_int_equal(announce(f, make_cold_file(f), FILE_BYTES / MIB / 2, 2), 0);
}

TEST(a_preload_stops_the_read_ahead, setup, teardown) {
    struct cold_fixture *f = *state;
    const uint32_t first = make_cold_file(f);
    assert_true(announce(f, first, REGION_CHUNKS, 1) > 0);
    struct txn *t = begin(f->store, false);
    const struct digest name = name_of(first);
    chunk_announce_preload(t, &name);
    store_abort(t);
    assert_int_equal(announce(f, first + REGION_CHUNKS, 4, 1), 0);
}

TEST(a_preload_requests_all_leaves_only_if_they_are_gathered, setup, teardown) {
    struct cold_fixture *f = *state;
    const struct digest name = name_of(0);
    uint64_t bytes[2];
    need_linux_forms();
    fill_target(f);
    for (size_t i = 0; i < COUNT_OF(bytes); i++) {
        struct txn *t = begin(f->store, false);
        chunk_announce_preload(t, &name); /* The transaction has then found the chunk. */
        disk.is_cold = true;
        disk.prefetched_bytes = 0;
        chunk_announce_preload(t, &name);
        bytes[i] = disk.prefetched_bytes;
        disk.is_cold = false;
        store_abort(t);
        put_chunks(f, 1, SMALL_BYTES);
    }
    assert_int_equal(bytes[0], 0);
    assert_int_equal(bytes[1], survey(f, SPAN_HOME).tree_bytes);
}

TEST(a_reader_of_an_indexed_chunk_skips_the_target, setup, teardown) {
    struct cold_fixture *f = *state;
    const uint32_t first = make_cold_file(f);
    const uint64_t before = atomic_load(&span_of(f)->lookups);
    (void)announce(f, first, 1, 1);
    assert_int_equal(atomic_load(&span_of(f)->lookups) - before, 2); /* its file and the home file */
}

TEST(only_an_announced_read_takes_the_neighbours_of_a_leaf, setup, teardown) {
    struct cold_fixture *f = *state;
    const struct digest name = name_of(make_cold_file(f));
    struct txn *t = begin(f->store, false);
    disk.prefetched_bytes = 0;
    assert_int_equal(chunk_read_range(t, &name, (struct chunk_range){100, 200}, f->bytes, CHUNK_STORED_MAX), 0);
    store_abort(t);
    assert_int_equal(disk.prefetched_bytes, 0);
    assert_int_equal(announce(f, FILE_BYTES / MIB, 1, 1), 0);
    assert_true(disk.prefetched_bytes > 0);
}
