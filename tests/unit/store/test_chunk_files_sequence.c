/* The store of chunks writes and reads large files in sequence, and gives that up when it would waste space. */
#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "node/base/buf.h"
#include "node/store/chunk_files/chunks.h"
#include "node/store/deferred.h"
#include "node/store/repair/pages_internal.h"
#include "tests/unit/linux_forms.h"
#include "tests/unit/scratch.h"
#include "tests/unit/store_use.h"

#define MIB ((uint64_t)1 << 20)
#define PER_COMMIT 2
#define SMALL_BYTES 40000

struct sequence_fixture {
    char directory[SCRATCH_SIZE];
    struct store *store;
    uint64_t free_bytes;
    uint32_t count;
    uint8_t bytes[CHUNK_STORED_MAX];
};

static struct {
    unsigned overwrites; /* of pages other than LMDB's first two */
    char kinds[64];      /* of the written pages, without repetitions: 't' for a tree and 'v' for a value */
    unsigned prefetches, evicted_tree_pages;
    uint64_t prefetched_bytes, evicted_bytes;
} seen;

static void note_write(int fd, off_t offset) {
    struct stat st;
    assert_int_equal(fstat(fd, &st), 0);
    seen.overwrites += offset >= 2L * getpagesize() && offset < st.st_size;
}

static void note_kind(const void *page) {
    const size_t count = strlen(seen.kinds);
    const char kind = ((const struct page_head *)page)->kind == KIND_OVERFLOW ? 'v' : 't';
    if (count == 0 || (seen.kinds[count - 1] != kind && count + 1 < sizeof(seen.kinds))) {
        seen.kinds[count] = kind;
    }
}

/* The store and LMDB call these five instead of the C library's. */
int fdatasync(int fildes) {
    (void)fildes;
    return 0;
}

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset) {
    note_write(fd, offset);
    return syscall(SYS_pwrite64, fd, buf, n, offset);
}

ssize_t writev(int fd, const struct iovec *iovec, int count) {
    note_write(fd, lseek(fd, 0, SEEK_CUR));
    for (int i = 0; i < count; i++) {
        note_kind(iovec[i].iov_base);
    }
    return syscall(SYS_writev, fd, iovec, count);
}

static bool is_cached;

int mincore(void *start, size_t len, unsigned char *vec);
int mincore(void *start, size_t len, unsigned char *vec) {
    (void)start;
    assert_int_equal(len, 1);
    *vec = is_cached;
    return 0;
}

int posix_fadvise(int fd, off_t offset, off_t len, int advise) {
    struct page_head head;
    if (advise == POSIX_FADV_WILLNEED) {
        seen.prefetches++;
        seen.prefetched_bytes += (uint64_t)len;
        return 0;
    }
    seen.evicted_bytes += (uint64_t)len;
    for (off_t at = offset; at < offset + len; at += getpagesize()) {
        assert_int_equal(pread(fd, &head, sizeof(head), at), sizeof(head));
        seen.evicted_tree_pages += head.kind == KIND_LEAF || head.kind == KIND_BRANCH;
    }
    return 0;
}

static uint64_t free_bytes_of(const void *owner) {
    return ((const struct sequence_fixture *)owner)->free_bytes;
}

static struct digest name_of(uint32_t number) {
    struct digest digest;
    memset(digest.bytes, 'd', DIGEST_SIZE);
    put_u32(digest.bytes, (number + 1) * 2654435761u);
    return digest;
}

/* Returns the number of writes that did not append. */
static unsigned put_chunks(struct sequence_fixture *f, unsigned commits, size_t size) {
    seen.overwrites = 0;
    for (unsigned i = 0; i < commits; i++) {
        struct txn *t = begin(f->store, true);
        txn_defer_values(t, (struct slice){f->bytes, size});
        for (int k = 0; k < PER_COMMIT; k++) {
            const struct digest name = name_of(f->count++);
            assert_int_equal(chunk_put(t, &name, f->bytes, size), 0);
        }
        assert_int_equal(store_commit(t), 0);
    }
    return seen.overwrites;
}

static int setup(void **state) {
    struct sequence_fixture *f = calloc(1, sizeof(*f));
    struct store_report report = {0};
    assert_non_null(f);
    scratch_make(f->directory);
    const struct store_options options = {.path = f->directory,
                                          .map_size = 256 * MIB,
                                          .bulk = true,
                                          .file_limit = INT64_MAX,
                                          .file_bytes = 60 * MIB,
                                          .free_bytes = free_bytes_of,
                                          .owner = f};
    f->free_bytes = UINT64_MAX;
    is_cached = true;
    assert_int_equal(store_open_span(&options, &report, &f->store), 0);
    store_span_allow(f->store, SPAN_INDEXED);
    (void)put_chunks(f, 4, CHUNK_STORED_MAX);
    memset(&seen, 0, sizeof(seen));
    *state = f;
    return 0;
}

static int teardown(void **state) {
    struct sequence_fixture *f = *state;
    store_close(f->store);
    scratch_remove(f->directory);
    free(f);
    return 0;
}

TEST(large_chunks_only_append_also_after_a_pause, setup, teardown) {
    struct sequence_fixture *f = *state;
    assert_int_equal(put_chunks(f, 4, CHUNK_STORED_MAX), 0);
    (void)put_chunks(f, 1, SMALL_BYTES);
    (void)store_return_space(f->store, false);
    assert_int_equal(put_chunks(f, 4, CHUNK_STORED_MAX), 0);
}

/* The tree after the values is LMDB's list of tables and its free list. */
TEST(a_commit_writes_its_leaves_and_then_its_values, setup, teardown) {
    struct sequence_fixture *f = *state;
    for (int i = 0; i < 20; i++) {
        memset(seen.kinds, 0, sizeof(seen.kinds));
        assert_int_equal(put_chunks(f, 1, CHUNK_STORED_MAX), 0);
        assert_string_equal(seen.kinds, "tvt");
    }
}

TEST(small_commits_return_to_reusing_pages, setup, teardown) {
    struct sequence_fixture *f = *state;
    assert_true(put_chunks(f, 100, SMALL_BYTES) > 0);
    assert_true(store_spare_bytes(f->store) < MIB);
}

TEST(the_pages_of_deleted_chunks_are_reused, setup, teardown) {
    struct sequence_fixture *f = *state;
    struct txn *t = begin(f->store, true);
    for (uint32_t number = 0; number < f->count; number++) {
        const struct digest name = name_of(number);
        assert_int_equal(chunk_del(t, &name), 0);
    }
    assert_int_equal(store_commit(t), 0);
    (void)put_chunks(f, 6, CHUNK_STORED_MAX);
    assert_true(store_spare_bytes(f->store) < MIB);
}

TEST(a_filling_disk_reuses_pages, setup, teardown) {
    struct sequence_fixture *f = *state;
    f->free_bytes = 500 * MIB;
    assert_true(put_chunks(f, 2, CHUNK_STORED_MAX) > 0);
}

TEST(a_full_disk_gets_the_unused_pages_without_a_commit, setup, teardown) {
    need_linux_forms();
    struct sequence_fixture *f = *state;
    (void)put_chunks(f, 12, CHUNK_STORED_MAX);
    const uint64_t before = store_spare_bytes(f->store);
    (void)store_return_space(f->store, true);
    assert_true(store_spare_bytes(f->store) < before / 2);
}

TEST(values_leave_the_page_cache_and_the_tree_stays, setup, teardown) {
    need_linux_forms();
    (void)put_chunks(*state, 22, CHUNK_STORED_MAX);
    assert_in_range(seen.evicted_bytes, 12 * MIB, 21 * MIB);
    assert_int_equal(seen.evicted_tree_pages, 0);
}

TEST(the_next_file_appends_and_evicts_too, setup, teardown) {
    need_linux_forms();
    (void)put_chunks(*state, 30, CHUNK_STORED_MAX);
    seen.evicted_bytes = 0;
    assert_int_equal(put_chunks(*state, 22, CHUNK_STORED_MAX), 0);
    assert_in_range(seen.evicted_bytes, 12 * MIB, 21 * MIB);
    assert_int_equal(seen.evicted_tree_pages, 0);
}

TEST(a_chunk_is_read_in_one_request_without_its_neighbours, setup, teardown) {
    struct sequence_fixture *f = *state;
    const struct digest name = name_of(f->count);
    size_t size;
    (void)put_chunks(f, 2, MIB / 2);
    is_cached = false;
    struct txn *t = begin(f->store, false);
    assert_int_equal(chunk_get(t, &name, f->bytes, sizeof(f->bytes), &size), 0);
    store_abort(t);
    assert_int_equal(seen.prefetches, 1);
    assert_in_range(seen.prefetched_bytes, size - CHUNK_PIECE / 2, size + CHUNK_PIECE / 2);
}
