/*
 * The randomness port. Secrets come directly from the kernel. random_u64() is called in every step of the core, too
 * often for a system call, so it draws from a pool. The pool is refilled with the stream of a key from the kernel, and
 * its bytes are wiped as they are used. The process does not fork, so no pool is ever duplicated.
 */
#include "node/port/random.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/uv/uv_ports_internal.h"

#define RANDOM_MAGIC 0x72616e64u
#define RANDOM_POOL_SIZE 4096

_Static_assert(RANDOM_POOL_SIZE % sizeof(uint64_t) == 0, "a pool is a whole number of draws");

struct random {
    uint32_t magic;
    size_t used; /* bytes at the front of the pool that were used and wiped */
    uint8_t pool[RANDOM_POOL_SIZE];
};

int random_new(struct random **ret_random) {
    struct random *r = calloc(1, sizeof(*r));
    if (!r) {
        return ERR_NOMEM;
    }
    r->magic = RANDOM_MAGIC;
    r->used = sizeof(r->pool);
    *ret_random = r;
    return 0;
}

void random_free(struct random *r) {
    CHECK(r->magic == RANDOM_MAGIC);
    sodium_memzero(r, sizeof(*r));
    free(r);
}

void random_fill(struct random *r, void *out, size_t size) {
    CHECK(r->magic == RANDOM_MAGIC);
    CHECK(out || size == 0);
    randombytes_buf(out, size);
}

static void refill(struct random *r) {
    uint8_t key[randombytes_SEEDBYTES];
    randombytes_buf(key, sizeof(key));
    randombytes_buf_deterministic(r->pool, sizeof(r->pool), key);
    sodium_memzero(key, sizeof(key));
    r->used = 0;
}

uint64_t random_u64(struct random *r) {
    CHECK(r->magic == RANDOM_MAGIC);
    uint64_t v;
    if (r->used == sizeof(r->pool)) {
        refill(r);
    }
    CHECK(r->used <= sizeof(r->pool) - sizeof(v));
    memcpy(&v, r->pool + r->used, sizeof(v));
    sodium_memzero(r->pool + r->used, sizeof(v));
    r->used += sizeof(v);
    return v;
}
