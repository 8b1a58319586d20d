/* Every digest kernel against libsodium. A kernel that this processor lacks is skipped. The eight-lane logic is also
 * compiled here for the baseline instruction set, so it runs everywhere. */
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#define LANES 8
#define LANES_TARGET
#define LANES_SHUFFLE 0
#include "crypto/digest_compress_internal.h"
#include "crypto/identity.h"
#include "tests/unit/test.h"

#define LENGTH_MAX (5 * DIGEST_BLOCK_SIZE + 1)
#define CHUNK_BYTES (1024 * 1024 + 1)
#define INPUTS_MAX 70

static bool always(void) {
    return true;
}

static bool never(void) {
    return false;
}

static const struct digest_kernel eight_lanes = {"eight lanes", LANES, compress, always, &digest_kernel_libsodium};

/* Each input has allocations of its exact size, so that a sanitizer sees a read past its end. */
struct batch {
    struct digest_input inputs[INPUTS_MAX];
    struct digest expected[INPUTS_MAX], found[INPUTS_MAX];
    uint8_t *heads[INPUTS_MAX], *bodies[INPUTS_MAX];
    size_t count;
    uint64_t random;
};

static size_t below(struct batch *b, size_t limit) {
    b->random = b->random * 6364136223846793005U + 1442695040888963407U;
    return (size_t)(b->random >> 33) % limit;
}

static uint8_t *random_bytes(struct batch *b, size_t size) {
    uint8_t *bytes = size > 0 ? malloc(size) : NULL;
    for (size_t i = 0; i < size; i++) {
        bytes[i] = (uint8_t)below(b, 256);
    }
    return bytes;
}

static void add(struct batch *b, size_t head_size, size_t size) {
    size_t i = b->count++, skew = size > 0 ? below(b, 8) : 0;
    b->heads[i] = random_bytes(b, head_size);
    b->bodies[i] = random_bytes(b, skew + size);
    b->inputs[i] = (struct digest_input){size > 0 ? b->bodies[i] + skew : NULL, size, b->heads[i], head_size};
    crypto_generichash_state s;
    crypto_generichash_init(&s, NULL, 0, DIGEST_SIZE);
    crypto_generichash_update(&s, b->heads[i], head_size);
    crypto_generichash_update(&s, b->inputs[i].bytes, size);
    crypto_generichash_final(&s, b->expected[i].bytes, DIGEST_SIZE);
}

static void expect_and_clear(struct batch *b) {
    for (size_t i = 0; i < b->count; i++) {
        assert_memory_equal(&b->found[i], &b->expected[i], DIGEST_SIZE);
        free(b->heads[i]);
        free(b->bodies[i]);
    }
    memset(b->found, 0, sizeof(b->found));
    b->count = 0;
}

static void check_lanes(const struct digest_kernel *k, struct batch *b) {
    digest_in_lanes(k, b->inputs, b->count, b->found);
    expect_and_clear(b);
}

static void check_every_length(const struct digest_kernel *k, struct batch *b) {
    for (size_t count = 1; count <= k->lanes; count++) {
        for (size_t size = 0; size <= LENGTH_MAX; size++) {
            while (b->count < count) {
                add(b, 0, size);
            }
            check_lanes(k, b);
            while (b->count < count) {
                add(b, below(b, DIGEST_HEAD_MAX + 1), b->count == size % count ? size : below(b, LENGTH_MAX));
            }
            check_lanes(k, b);
        }
    }
    while (b->count < k->lanes) {
        add(b, b->count % 2, CHUNK_BYTES - b->count / 2);
    }
    check_lanes(k, b);
}

static void check_kernel(const struct digest_kernel *k) {
    struct batch b = {0};
    if (k->compress) {
        if (!k->supported()) {
            skip();
        }
        assert_ptr_equal(digest_kernel_choose(k), k);
        check_every_length(k, &b);
    }
    for (size_t count = 0; count <= INPUTS_MAX; count++) {
        while (b.count < count) {
            add(&b, below(&b, 2) * below(&b, DIGEST_HEAD_MAX + 1), below(&b, (size_t)1 << below(&b, 14)));
        }
        digest_many_with(k, b.inputs, b.count, b.found);
        expect_and_clear(&b);
    }
}

TEST(the_fallback_equals_libsodium) {
    check_kernel(&digest_kernel_libsodium);
}

TEST(eight_lanes_equal_libsodium) {
    check_kernel(&eight_lanes);
}

#ifdef __x86_64__
TEST(avx2_equals_libsodium) {
    check_kernel(&digest_kernel_avx2);
}

TEST(avx512vl_equals_libsodium) {
    check_kernel(&digest_kernel_avx512vl);
}

TEST(avx512_equals_libsodium) {
    check_kernel(&digest_kernel_avx512);
}
#endif

static void compress_wrongly(struct digest_lanes *l, size_t count) {
    compress(l, count);
    l->state[0][LANES - 1] ^= 1;
}

TEST(a_wrong_or_unsupported_kernel_is_not_chosen) {
    const struct digest_kernel wrong = {"wrong", LANES, compress_wrongly, always, &eight_lanes};
    const struct digest_kernel absent = {"absent", LANES, compress, never, &eight_lanes};
    const struct digest_kernel above_wrong = {"above wrong", LANES, compress, always, &wrong};
    assert_ptr_equal(digest_kernel_choose(&wrong), &eight_lanes);
    assert_ptr_equal(digest_kernel_choose(&absent), &eight_lanes);
    assert_ptr_equal(digest_kernel_choose(&above_wrong), &eight_lanes);
}

/* tests.cmake runs this program a second time with the vector instructions switched off. */
TEST(the_chosen_kernel_equals_libsodium) {
    const char *tunables = getenv("GLIBC_TUNABLES");
    if (tunables && strstr(tunables, "-AVX2")) {
        assert_string_equal(digest_kernel_name(), "libsodium");
    }
    struct batch b = {0};
    for (size_t count = 0; count <= (size_t)2 * DIGEST_BATCH; count++) {
        while (b.count < count) {
            add(&b, 1, 4096 + below(&b, 256));
        }
        digest_many(b.inputs, b.count, b.found);
        expect_and_clear(&b);
    }
}
