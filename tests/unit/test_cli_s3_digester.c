/* The digests of bodies that arrive side by side. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cli/gateways/s3/body/digester.h"
#include "cli/gateways/s3/body/md5_lanes.h"

#define MIB ((size_t)1 << 20)
#define BODIES (S3_LONG_BODIES_MAX + 3)
#define ALGORITHMS (1U << S3_MD5 | 1U << S3_CRC64NVME)

struct test_body {
    struct s3_digester *digester; /* NULL: ended */
    const uint8_t *bytes;
    size_t size, sent, step;
    size_t stops_at; /* it sends no more from here on */
};

static uint8_t content[4 * MIB];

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

static void lanes_continue_the_digests_of_libcrypto(void **state) {
    (void)state;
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

/* Returns whether the body has changed. */
static bool send_step(struct test_body *b) {
    uint8_t digests[S3_ALGORITHMS][S3_HASH_MAX];
    if (b->digester && b->sent == b->size && s3_digester_finish(b->digester, digests)) {
        expect_digest(S3_MD5, digests[S3_MD5], b->bytes, b->size);
        expect_digest(S3_CRC64NVME, digests[S3_CRC64NVME], b->bytes, b->size);
        s3_digester_free(b->digester);
        b->digester = NULL;
    }
    size_t size = b->digester ? s3_digester_space(b->digester) : 0;
    size = size < b->step ? size : b->step;
    size = size < b->stops_at - b->sent ? size : b->stops_at - b->sent;
    if (size > 0) {
        s3_digester_add(b->digester, b->bytes + b->sent, size);
        b->sent += size;
    }
    return size > 0;
}

/* Every third body stalls. Every sixth is freed at that point, whatever its blocks are doing. */
static void send_bodies(size_t count) {
    uv_loop_t loop;
    struct s3_digesters all = {.loop = &loop};
    struct test_body bodies[BODIES];
    assert_int_equal(uv_loop_init(&loop), 0);
    for (size_t i = 0; i < count; i++) {
        const size_t size = 2 * MIB + i * i * 9001;
        bodies[i] = (struct test_body){.digester = s3_digester_new(&all, ALGORITHMS, size, ignore_progress, NULL),
                                       .bytes = content + i,
                                       .size = size,
                                       .step = 30000 + i * 7919,
                                       .stops_at = i % 3 == 2 ? i * MIB / 8 + MIB / 3 : size};
    }
    for (bool goes_on = true; goes_on;) {
        goes_on = false;
        for (size_t i = 0; i < count; i++) {
            goes_on = send_step(&bodies[i]) || goes_on;
            if (i % 6 == 5 && bodies[i].sent == bodies[i].stops_at) {
                s3_digester_free(bodies[i].digester);
                bodies[i].digester = NULL;
            }
        }
        if (!goes_on && uv_loop_alive(&loop)) {
            (void)uv_run(&loop, UV_RUN_ONCE);
            goes_on = true;
        }
    }
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(bodies[i].sent, bodies[i].stops_at);
        assert_true(i % 3 == 2 || !bodies[i].digester);
        s3_digester_free(bodies[i].digester);
    }
    assert_memory_equal(all.long_bodies, (struct s3_digesters){0}.long_bodies, sizeof(all.long_bodies));
    assert_int_equal(uv_loop_close(&loop), 0);
}

static void bodies_get_their_digests_beside_stalled_and_abandoned_ones(void **state) {
    (void)state;
    for (size_t count = 1; count <= BODIES; count++) {
        send_bodies(count);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lanes_continue_the_digests_of_libcrypto),
        cmocka_unit_test(bodies_get_their_digests_beside_stalled_and_abandoned_ones),
    };
    return cmocka_run_group_tests(tests, fill_content, NULL);
}
