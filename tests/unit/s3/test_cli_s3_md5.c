/* The digests of bodies that arrive side by side. */
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/s3/body/md5_pool.h"
#include "cli/gateways/s3/body/md5_lanes.h"
#include "crypto/minmax.h"
#include "tests/unit/test.h"

#define MIB ((size_t)1 << 20)
#define BODIES (2 * S3_MD5_LANES + 3)
#define LOOPS 2

struct test_body {
    struct s3_md5_stream *stream; /* NULL: ended */
    const uint8_t *bytes;
    size_t size, sent, step;
    size_t stops_at; /* it sends no more from here on */
};

static uint8_t content[8 * MIB];

static int fill_content(void **state) {
    (void)state;
    for (uint32_t i = 0; i < sizeof(content); i++) {
        content[i] = (uint8_t)(i * 2654435761U >> 24);
    }
    return 0;
}

static void expect_digest(enum s3_algorithm a, const uint8_t *digest, const uint8_t *bytes, size_t size) {
    uint8_t expected[S3_HASH_MAX];
    s3_hash_bytes(a, bytes, size, expected);
    assert_memory_equal(digest, expected, s3_algorithm_info(a)->size);
}

TEST(lanes_continue_the_digests_of_libcrypto) {
    for (size_t count = 1; count <= S3_MD5_LANES; count++) {
        struct s3_hash hashes[S3_MD5_LANES], *pointers[S3_MD5_LANES];
        const uint8_t *bytes[S3_MD5_LANES];
        uint8_t digest[S3_MD5_SIZE];
        for (size_t i = 0; i < count; i++) {
            pointers[i] = &hashes[i];
            s3_hash_init(pointers[i], S3_MD5);
            s3_hash_add(pointers[i], content + i, i * S3_MD5_BLOCK_SIZE);
            bytes[i] = content + i + i * S3_MD5_BLOCK_SIZE;
        }
        s3_md5_add_lanes(pointers, bytes, count, 640);
        for (size_t i = 0; i < count; i++) {
            s3_hash_add(pointers[i], bytes[i] + 640, 7);
            s3_hash_finish(pointers[i], digest);
            expect_digest(S3_MD5, digest, content + i, i * S3_MD5_BLOCK_SIZE + 647);
        }
    }
}

static void ignore_progress(void *ctx) {
    (void)ctx;
}

static void close_body(struct test_body *b) {
    if (b->stream) {
        s3_md5_stream_close(b->stream);
    }
    b->stream = NULL;
}

/* Returns whether the body has changed. */
static bool send_step(struct test_body *b) {
    uint8_t digest[S3_MD5_SIZE];
    if (b->sent == b->size) {
        if (!s3_md5_stream_finish(b->stream, digest)) {
            return false;
        }
        expect_digest(S3_MD5, digest, b->bytes, b->size);
        close_body(b);
        return true;
    }
    size_t size = s3_md5_stream_space(b->stream);
    size = MIN(size, b->step);
    size = MIN(size, b->stops_at - b->sent);
    s3_md5_stream_add(b->stream, b->bytes + b->sent, size);
    b->sent += size;
    return size > 0;
}

/* Every third body stalls. Every sixth is closed at that point, whatever its blocks are doing. A body that waited for a
 * stalled one, or missed its callback, would never end. */
static void send_bodies(struct s3_md5_pool *pool, uv_loop_t *loop, size_t count) {
    struct test_body bodies[BODIES];
    for (size_t i = 0; i < count; i++) {
        const size_t size = i == 0 ? sizeof(content) : 2 * MIB + i * i * 9001;
        bodies[i] = (struct test_body){.stream = s3_md5_stream_open(pool, loop, ignore_progress, NULL),
                                       .bytes = content + i,
                                       .size = size,
                                       .step = 30000 + i * 7919,
                                       .stops_at = i % 3 == 2 ? i * MIB / 8 + MIB / 3 : size};
    }
    for (bool goes_on = true; goes_on;) {
        bool changed = false;
        goes_on = false;
        for (size_t i = 0; i < count; i++) {
            const bool stalls = i % 3 == 2 && bodies[i].sent == bodies[i].stops_at;
            if (stalls && i % 6 == 5) {
                close_body(&bodies[i]);
            } else if (!stalls && bodies[i].stream) {
                goes_on = true;
                changed |= send_step(&bodies[i]);
            }
        }
        if (goes_on && !changed) {
            (void)uv_run(loop, UV_RUN_ONCE);
        }
    }
    for (size_t i = 0; i < count; i++) {
        close_body(&bodies[i]);
    }
}

static void send_all(void *pool) {
    uv_loop_t loop;
    assert_int_equal(uv_loop_init(&loop), 0);
    for (size_t count = 1; count <= BODIES; count += 2) {
        send_bodies(pool, &loop, count);
    }
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&loop), 0);
}

TEST(bodies_get_their_digests_beside_stalled_and_abandoned_ones) {
    struct s3_md5_pool *pool = s3_md5_pool_open(LOOPS);
    uv_thread_t threads[LOOPS];
    (void)state;
    for (size_t i = 0; i < LOOPS; i++) {
        assert_int_equal(uv_thread_create(&threads[i], send_all, pool), 0);
    }
    for (size_t i = 0; i < LOOPS; i++) {
        assert_int_equal(uv_thread_join(&threads[i]), 0);
    }
    s3_md5_pool_close(pool);
}

int main(void) {
    return tests_run(fill_content, NULL);
}
