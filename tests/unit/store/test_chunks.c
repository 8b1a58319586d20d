/* Chunks stored as pieces, on both stores: boundary sizes, corruption, deletion and iteration. */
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
#include "node/store/store.h"
#include "tests/unit/test.h"
#include "tests/unit/scratch.h"
#include "tests/unit/store_use.h"

#define FIRST_PIECE (CHUNK_PIECE - 8)

struct place {
    char directory[SCRATCH_SIZE];
    struct store *store;
    struct txn *txn; /* one write transaction for the whole test */
    uint8_t *stored; /* CHUNK_STORED_MAX bytes */
    uint8_t *read;
};

static int setup(void **state, bool lmdb) {
    struct place *p = calloc(1, sizeof(*p));
    assert_non_null(p);
    scratch_make(p->directory);
    assert_int_equal(lmdb ? open_lmdb(p->directory, 64u << 20, &p->store) : store_open_mem(&p->store), 0);
    assert_int_equal(store_begin(p->store, true, &p->txn), 0);
    p->stored = malloc(CHUNK_STORED_MAX);
    p->read = malloc(CHUNK_STORED_MAX);
    assert_true(p->stored && p->read);
    for (size_t i = 0; i < CHUNK_STORED_MAX; i++) {
        p->stored[i] = (uint8_t)(i * 7 + i / 65536);
    }
    *state = p;
    return 0;
}

static int setup_lmdb(void **state) {
    return setup(state, true);
}

static int setup_mem(void **state) {
    return setup(state, false);
}

static int teardown(void **state) {
    struct place *p = *state;
    store_abort(p->txn);
    store_close(p->store);
    scratch_remove(p->directory);
    free(p->stored);
    free(p->read);
    free(p);
    return 0;
}

static struct digest numbered(uint8_t n) {
    struct digest d = {{0}};
    d.bytes[0] = n;
    d.bytes[DIGEST_SIZE - 1] = 0xff;
    return d;
}

static size_t count_pieces(struct place *p) {
    size_t count = 0;
    struct slice key = {0};
    struct slice value;
    int rc = txn_seek(p->txn, TABLE_CHUNKS, key, &key, &value);
    while (rc == 0) {
        assert_true(value.size <= CHUNK_PIECE);
        count++;
        rc = txn_next(p->txn, TABLE_CHUNKS, key, &key, &value);
    }
    assert_int_equal(rc, ERR_NOT_FOUND);
    return count;
}

TEST_ON_BOTH_STORES(test_every_boundary_size_round_trips) {
    struct place *p = *state;
    static const struct {
        size_t size, pieces;
    } cases[] = {
        {CHUNK_HEADER_SIZE, 1},
        {CHUNK_HEADER_SIZE + 1, 1},
        {FIRST_PIECE - 1, 1},
        {FIRST_PIECE, 1},
        {FIRST_PIECE + 1, 2},
        {FIRST_PIECE + CHUNK_PIECE, 2},
        {FIRST_PIECE + CHUNK_PIECE + 1, 3},
        {CHUNK_STORED_MAX - 1, 17},
        {CHUNK_STORED_MAX, 17},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct digest d = numbered((uint8_t)i);
        size_t size = 0;
        assert_int_equal(chunk_has(p->txn, &d), ERR_NOT_FOUND);
        assert_int_equal(chunk_put(p->txn, &d, p->stored, cases[i].size), 0);
        assert_int_equal(count_pieces(p), cases[i].pieces);
        assert_int_equal(chunk_has(p->txn, &d), 0);
        memset(p->read, 0, CHUNK_STORED_MAX);
        assert_int_equal(chunk_get(p->txn, &d, p->read, CHUNK_STORED_MAX, &size), 0);
        assert_int_equal(size, cases[i].size);
        assert_memory_equal(p->read, p->stored, size);
        assert_int_equal(chunk_get(p->txn, &d, p->read, cases[i].size, &size), 0);
        assert_int_equal(chunk_get(p->txn, &d, p->read, cases[i].size - 1, &size), ERR_TOO_LARGE);
        assert_int_equal(chunk_del(p->txn, &d), 0);
        assert_int_equal(count_pieces(p), 0);
    }
}

static int read_range(struct place *p, const struct digest *digest, size_t start, size_t end) {
    memset(p->read, 0xee, CHUNK_STORED_MAX);
    TRY(chunk_read_range(p->txn, digest, (struct chunk_range){start, end}, p->read, CHUNK_STORED_MAX));
    assert_memory_equal(p->read + start, p->stored + start, end - start);
    return 0;
}

TEST_ON_BOTH_STORES(test_a_range_needs_only_its_pieces) {
    static const size_t offsets[] = {0,
                                     FIRST_PIECE - 1,
                                     FIRST_PIECE,
                                     FIRST_PIECE + 1,
                                     FIRST_PIECE + CHUNK_PIECE,
                                     CHUNK_STORED_MAX - 1,
                                     CHUNK_STORED_MAX};
    struct place *p = *state;
    const struct digest d = numbered(1);
    assert_int_equal(chunk_put(p->txn, &d, p->stored, CHUNK_STORED_MAX), 0);
    assert_int_equal(store_commit(p->txn), 0);
    p->txn = begin(p->store, true);
    for (size_t end = 1; end < COUNT_OF(offsets); end++) {
        for (size_t start = 0; start < end; start++) {
            assert_int_equal(read_range(p, &d, offsets[start], offsets[end]), 0);
        }
    }

    uint8_t key[DIGEST_SIZE + 1] = {0};
    memcpy(key, d.bytes, DIGEST_SIZE);
    assert_int_equal(txn_del(p->txn, TABLE_CHUNKS, (struct slice){key, sizeof(key)}), 0);
    key[DIGEST_SIZE] = 2;
    assert_int_equal(txn_put(p->txn, TABLE_CHUNKS, (struct slice){key, sizeof(key)}, (struct slice){p->stored, 1}), 0);
    assert_int_equal(read_range(p, &d, FIRST_PIECE, FIRST_PIECE + CHUNK_PIECE), 0);
    assert_int_equal(read_range(p, &d, FIRST_PIECE - 1, FIRST_PIECE + 1), ERR_CORRUPT);
    assert_int_equal(read_range(p, &d, FIRST_PIECE, FIRST_PIECE + CHUNK_PIECE + 1), ERR_CORRUPT);
}

TEST_ON_BOTH_STORES(test_absent_chunks_are_not_found) {
    struct place *p = *state;
    struct digest d = numbered(1);
    size_t size = 77;
    assert_int_equal(chunk_get(p->txn, &d, p->read, CHUNK_STORED_MAX, &size), ERR_NOT_FOUND);
    assert_int_equal(size, 77);
    assert_int_equal(chunk_del(p->txn, &d), ERR_NOT_FOUND);
    assert_int_equal(chunk_next(p->txn, NULL, &d), ERR_NOT_FOUND);
}

TEST_ON_BOTH_STORES(test_storing_again_replaces_a_corrupt_copy) {
    struct place *p = *state;
    struct digest d = numbered(1);
    size_t size;
    static const size_t corrupt[] = {1000, 150000, 200000, CHUNK_STORED_MAX - 1};
    for (size_t i = 0; i < COUNT_OF(corrupt); i++) {
        assert_int_equal(chunk_put(p->txn, &d, p->stored + 1, corrupt[i]), 0);
        assert_int_equal(chunk_put(p->txn, &d, p->stored, 200000), 0);
        assert_int_equal(chunk_put(p->txn, &d, p->stored, 200000), 0);
        assert_int_equal(chunk_get(p->txn, &d, p->read, CHUNK_STORED_MAX, &size), 0);
        assert_int_equal(size, 200000);
        assert_memory_equal(p->read, p->stored, 200000);
        assert_int_equal(chunk_del(p->txn, &d), 0);
        assert_int_equal(chunk_del(p->txn, &d), ERR_NOT_FOUND); /* no piece of the longer one was left */
    }
}

TEST_ON_BOTH_STORES(test_deleting_spares_the_neighbours) {
    struct place *p = *state;
    for (uint8_t n = 1; n <= 3; n++) {
        struct digest d = numbered(n);
        assert_int_equal(chunk_put(p->txn, &d, p->stored, 200000), 0);
    }
    struct digest middle = numbered(2);
    assert_int_equal(chunk_del(p->txn, &middle), 0);
    assert_int_equal(chunk_has(p->txn, &middle), ERR_NOT_FOUND);
    for (uint8_t n = 1; n <= 3; n += 2) {
        struct digest d = numbered(n);
        size_t size;
        assert_int_equal(chunk_get(p->txn, &d, p->read, CHUNK_STORED_MAX, &size), 0);
        assert_memory_equal(p->read, p->stored, 200000);
    }
}

TEST_ON_BOTH_STORES(test_next_meets_each_chunk_once) {
    struct place *p = *state;
    struct digest d;
    struct digest found;
    for (uint8_t n = 9; n > 0; n -= 3) {
        d = numbered(n);
        assert_int_equal(chunk_put(p->txn, &d, p->stored, 200000), 0);
    }
    memset(d.bytes, 0xff, DIGEST_SIZE);
    assert_int_equal(chunk_put(p->txn, &d, p->stored, 20), 0);
    assert_int_equal(chunk_next(p->txn, NULL, &found), 0);
    assert_int_equal(found.bytes[0], 3);
    assert_int_equal(chunk_next(p->txn, &found, &found), 0);
    assert_int_equal(found.bytes[0], 6);
    assert_int_equal(chunk_next(p->txn, &found, &found), 0);
    assert_int_equal(found.bytes[0], 9);
    assert_int_equal(chunk_next(p->txn, &found, &found), 0);
    assert_true(digest_equal(&found, &d));
    assert_int_equal(chunk_next(p->txn, &found, &found), ERR_NOT_FOUND);
}

/* Replaces one piece of a three-piece chunk (size SIZE_MAX: removes it) and expects the read to notice. */
static void expect_noticed(struct place *p, uint8_t piece, size_t size) {
    struct digest d = numbered(5);
    uint8_t key[DIGEST_SIZE + 1];
    size_t got = 77;
    assert_int_equal(chunk_put(p->txn, &d, p->stored, 150000), 0);
    memcpy(key, d.bytes, DIGEST_SIZE);
    key[DIGEST_SIZE] = piece;
    struct slice k = {key, sizeof(key)};
    if (size == SIZE_MAX) {
        assert_int_equal(txn_del(p->txn, TABLE_CHUNKS, k), 0);
    } else {
        assert_int_equal(txn_put(p->txn, TABLE_CHUNKS, k, (struct slice){p->stored, size}), 0);
    }
    assert_int_equal(chunk_get(p->txn, &d, p->read, CHUNK_STORED_MAX, &got), ERR_CORRUPT);
    assert_int_equal(got, 77);
    assert_int_equal(chunk_del(p->txn, &d), 0);
    assert_int_equal(count_pieces(p), 0);
}

TEST_ON_BOTH_STORES(test_altered_pieces_are_corrupt) {
    struct place *p = *state;
    expect_noticed(p, 0, 0);
    expect_noticed(p, 0, 7);
    expect_noticed(p, 0, CHUNK_PIECE); /* its length field now holds the pattern, which is far too large */
    expect_noticed(p, 1, SIZE_MAX);
    expect_noticed(p, 1, CHUNK_PIECE - 1);
    expect_noticed(p, 2, SIZE_MAX);
    expect_noticed(p, 2, 0);
    expect_noticed(p, 2, CHUNK_PIECE);
}

TEST(test_headers) {
    uint8_t h[CHUNK_HEADER_SIZE];
    uint32_t flags;
    uint64_t plain;
    chunk_header_encode(h, 0, 0x12345);
    assert_memory_equal(h, "SHC1\0\0\0\0\0\0\0\0\0\x01\x23\x45", sizeof(h));
    assert_int_equal(chunk_header_decode(h, 0x12345 + sizeof(h), &flags, &plain), 0);
    assert_int_equal(flags, 0);
    assert_true(plain == 0x12345);
    assert_int_equal(chunk_header_decode(h, 0x12345 + sizeof(h) - 1, &flags, &plain), ERR_CORRUPT);
    assert_int_equal(chunk_header_decode(h, 0x12345 + sizeof(h) + 1, &flags, &plain), ERR_CORRUPT);
    assert_int_equal(chunk_header_decode(h, sizeof(h) - 1, &flags, &plain), ERR_CORRUPT);
    chunk_header_encode(h, 0, CHUNK_PLAIN_MAX);
    assert_int_equal(chunk_header_decode(h, CHUNK_STORED_MAX, &flags, &plain), 0);
    chunk_header_encode(h, 0x80000001, CHUNK_PLAIN_MAX);
    assert_int_equal(chunk_header_decode(h, 100, &flags, &plain), 0); /* packed: any stored size */
    assert_true(flags == 0x80000001);
    assert_int_equal(chunk_header_decode(h, CHUNK_STORED_MAX + 1, &flags, &plain), ERR_CORRUPT);
    h[13]++; /* plain length past the limit */
    assert_int_equal(chunk_header_decode(h, 100, &flags, &plain), ERR_CORRUPT);
    chunk_header_encode(h, 0, 0);
    h[0] = 'X';
    assert_int_equal(chunk_header_decode(h, sizeof(h), &flags, &plain), ERR_CORRUPT);
}

/* ---- an unreadable sector ---------------------------------------------------------------------------------------- */

#ifndef _WIN32
static bool sector_breaks; /* the next large read fails */
static off_t broken = -1;  /* the offset of that read */

/* Replaces the C library's pread. */
ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset) {
    if (sector_breaks && nbytes > 4096) {
        sector_breaks = false;
        broken = offset;
    }
    if (offset == broken) {
        errno = EIO;
        return -1;
    }
    return syscall(SYS_pread64, fd, buf, nbytes, offset);
}

/* Only the unreadable chunk counts as corrupt, and it can be written again. */
TEST(test_an_unreadable_piece_is_a_corrupt_copy, setup_lmdb, teardown) {
    struct place *p = *state;
    const struct digest whole = numbered(1), bad = numbered(2);
    size_t size;
    assert_int_equal(chunk_put(p->txn, &whole, p->stored, CHUNK_STORED_MAX), 0);
    assert_int_equal(chunk_put(p->txn, &bad, p->stored, CHUNK_STORED_MAX), 0);
    assert_int_equal(store_commit(p->txn), 0);
    p->txn = begin(p->store, false);
    sector_breaks = true;
    assert_int_equal(chunk_get(p->txn, &bad, p->read, CHUNK_STORED_MAX, &size), ERR_CORRUPT);
    assert_true(broken >= 0);
    assert_int_equal(chunk_get(p->txn, &bad, p->read, CHUNK_STORED_MAX, &size), ERR_CORRUPT);
    assert_int_equal(chunk_get(p->txn, &whole, p->read, CHUNK_STORED_MAX, &size), 0);
    store_abort(p->txn);
    p->txn = begin(p->store, true);
    assert_int_equal(chunk_put(p->txn, &bad, p->stored, CHUNK_STORED_MAX), 0);
    assert_int_equal(store_commit(p->txn), 0);
    p->txn = begin(p->store, false);
    assert_int_equal(chunk_get(p->txn, &bad, p->read, CHUNK_STORED_MAX, &size), 0);
    assert_memory_equal(p->read, p->stored, CHUNK_STORED_MAX);
    broken = -1;
}
#endif
