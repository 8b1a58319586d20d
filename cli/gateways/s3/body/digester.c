/* The loop fills one block while a worker hashes the other, and the hashes belong to the worker meanwhile. */
#include "cli/gateways/s3/body/digester.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"

#define BLOCK_SIZE ((size_t)128 * 1024)
#define INLINE_SIZE_MAX ((size_t)64 * 1024) /* hashing this much costs about as much as the hand-over */

struct s3_digester {
    uv_loop_t *loop;
    uv_work_t work;
    void (*progressed)(void *ctx); /* NULL once the owner has freed it */
    void *ctx;
    bool on_loop, busy;
    uint8_t *filling, *hashing;
    size_t filled_size, hashing_size;
    size_t hash_count;
    struct s3_hash hashes[S3_ALGORITHMS];
};

struct s3_digester *s3_digester_new(uv_loop_t *loop, unsigned algorithms, uint64_t expected_size,
                                    void (*progressed)(void *ctx), void *ctx) {
    struct s3_digester *d = malloc(sizeof(*d));
    CHECK(d);
    *d = (struct s3_digester){.loop = loop,
                              .work.data = d,
                              .progressed = progressed,
                              .ctx = ctx,
                              .on_loop = expected_size <= INLINE_SIZE_MAX};
    for (enum s3_algorithm a = S3_NO_CHECKSUM + 1; a < S3_ALGORITHMS; a++) {
        if (algorithms & 1U << a) {
            s3_hash_init(&d->hashes[d->hash_count++], a);
        }
    }
    return d;
}

void s3_digester_free(struct s3_digester *d) {
    if (d && d->busy) {
        d->progressed = NULL;
    } else if (d) {
        free(d->filling);
        free(d->hashing);
        free(d);
    }
}

static void hash(struct s3_digester *d, const uint8_t *bytes, size_t size) {
    for (size_t i = 0; i < d->hash_count; i++) {
        s3_hash_add(&d->hashes[i], bytes, size);
    }
}

static void hash_block(uv_work_t *work) {
    struct s3_digester *d = work->data;
    hash(d, d->hashing, d->hashing_size);
}

static void block_hashed(uv_work_t *work, int status);

static void submit(struct s3_digester *d) {
    uint8_t *spare = d->hashing;
    d->hashing = d->filling;
    d->hashing_size = d->filled_size;
    d->filling = spare;
    d->filled_size = 0;
    d->busy = true;
    CHECK(uv_queue_work(d->loop, &d->work, hash_block, block_hashed) == 0);
}

static void block_hashed(uv_work_t *work, int status) {
    struct s3_digester *d = work->data;
    CHECK(status == 0);
    d->busy = false;
    if (!d->progressed) {
        s3_digester_free(d);
        return;
    }
    if (d->filled_size == BLOCK_SIZE) {
        submit(d);
    }
    d->progressed(d->ctx);
}

size_t s3_digester_space(const struct s3_digester *d) {
    return d->on_loop ? SIZE_MAX : BLOCK_SIZE - d->filled_size;
}

void s3_digester_add(struct s3_digester *d, const uint8_t *bytes, size_t size) {
    CHECK(size <= s3_digester_space(d));
    if (d->on_loop) {
        hash(d, bytes, size);
        return;
    }
    d->filling = d->filling ? d->filling : malloc(BLOCK_SIZE);
    CHECK(d->filling);
    memcpy(d->filling + d->filled_size, bytes, size);
    d->filled_size += size;
    if (d->filled_size == BLOCK_SIZE && !d->busy) {
        submit(d);
    }
}

bool s3_digester_finish(struct s3_digester *d, uint8_t out[S3_ALGORITHMS][S3_HASH_MAX]) {
    if (!d->busy && d->filled_size > INLINE_SIZE_MAX) {
        submit(d);
    }
    if (d->busy) {
        return false;
    }
    hash(d, d->filling, d->filled_size);
    for (size_t i = 0; i < d->hash_count; i++) {
        s3_hash_finish(&d->hashes[i], out[d->hashes[i].algorithm]);
    }
    return true;
}
