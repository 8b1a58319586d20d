/* The loop fills one block while a worker hashes the other, and the hashes belong to the worker meanwhile.
 *
 *   IDLE ──a block is full──▶ QUEUED ──its job starts──▶ HASHING ──▶ IDLE
 *
 * A few long bodies have large blocks, and their full blocks share jobs, in which MD5 runs in vector lanes. Such a
 * block stays QUEUED until the other bodies have one too, but never while its own body would have to wait for it. */
#include "cli/gateways/s3/body/digester.h"

#include <stdlib.h>
#include <string.h>

#include "cli/gateways/s3/body/md5_lanes.h"
#include "crypto/check.h"

#define BLOCK_SIZE ((size_t)128 * 1024)
#define LARGE_BLOCK_SIZE ((size_t)512 * 1024)
#define LONG_BODY_MIN (4 * LARGE_BLOCK_SIZE)
#define INLINE_SIZE_MAX ((size_t)64 * 1024) /* hashing this much costs about as much as the hand-over */

enum digester_state { DIGESTER_IDLE, DIGESTER_QUEUED, DIGESTER_HASHING };

struct s3_digester {
    struct s3_digesters *all;
    struct s3_digester **slot;     /* in all->long_bodies, or NULL */
    void (*progressed)(void *ctx); /* NULL once the owner has freed it */
    void *ctx;
    enum digester_state state;
    unsigned jobs; /* that point to it */
    bool on_loop;
    uint8_t *filling, *hashing;
    size_t block_size, filled_size, hashing_size;
    unsigned algorithms;
    struct s3_hash hashes[S3_ALGORITHMS];
};

struct digest_job {
    uv_work_t work;
    size_t count;
    struct s3_digester *digesters[S3_MD5_LANES];
};

static bool computes(const struct s3_digester *d, enum s3_algorithm a) {
    return (d->algorithms & 1U << a) != 0;
}

struct s3_digester *s3_digester_new(struct s3_digesters *all, unsigned algorithms, uint64_t expected_size,
                                    void (*progressed)(void *ctx), void *ctx) {
    struct s3_digester *d = malloc(sizeof(*d));
    CHECK(d && algorithms & 1U << S3_MD5);
    *d = (struct s3_digester){.all = all,
                              .progressed = progressed,
                              .ctx = ctx,
                              .on_loop = expected_size <= INLINE_SIZE_MAX,
                              .block_size = BLOCK_SIZE,
                              .algorithms = algorithms};
    for (enum s3_algorithm a = S3_NO_CHECKSUM + 1; a < S3_ALGORITHMS; a++) {
        if (computes(d, a)) {
            s3_hash_init(&d->hashes[a], a);
        }
    }
    for (size_t i = 0; i < S3_LONG_BODIES_MAX && expected_size >= LONG_BODY_MIN && !d->slot; i++) {
        if (!all->long_bodies[i]) {
            d->slot = &all->long_bodies[i];
            *d->slot = d;
            d->block_size = LARGE_BLOCK_SIZE;
        }
    }
    return d;
}

static void leave_slot(struct s3_digester *d) {
    if (d->slot) {
        *d->slot = NULL;
        d->slot = NULL;
    }
}

void s3_digester_free(struct s3_digester *d) {
    if (!d) {
        return;
    }
    leave_slot(d);
    d->progressed = NULL;
    if (d->jobs == 0) {
        free(d->filling);
        free(d->hashing);
        free(d);
    }
}

/* ---- hashing ---------------------------------------------------------------------------------------------------- */

static void hash_besides_md5(struct s3_digester *d, const uint8_t *bytes, size_t size) {
    for (enum s3_algorithm a = S3_NO_CHECKSUM + 1; a < S3_ALGORITHMS; a++) {
        if (a != S3_MD5 && computes(d, a)) {
            s3_hash_add(&d->hashes[a], bytes, size);
        }
    }
}

/* MD5 runs first, because it is slow enough to hide the time in which the bytes enter the cache. */
static void hash(struct s3_digester *d, const uint8_t *bytes, size_t size) {
    s3_hash_add(&d->hashes[S3_MD5], bytes, size);
    hash_besides_md5(d, bytes, size);
}

static void hash_blocks(uv_work_t *work) {
    const struct digest_job *job = work->data;
    struct s3_hash *md5[S3_MD5_LANES] = {0};
    const uint8_t *blocks[S3_MD5_LANES] = {0};
    if (job->count == 1) {
        hash(job->digesters[0], job->digesters[0]->hashing, job->digesters[0]->hashing_size);
        return;
    }
    for (size_t i = 0; i < job->count; i++) {
        CHECK(job->digesters[i]->hashing_size == LARGE_BLOCK_SIZE);
        md5[i] = &job->digesters[i]->hashes[S3_MD5];
        blocks[i] = job->digesters[i]->hashing;
    }
    s3_md5_add_lanes(md5, blocks, job->count, LARGE_BLOCK_SIZE);
    for (size_t i = 0; i < job->count; i++) {
        hash_besides_md5(job->digesters[i], blocks[i], LARGE_BLOCK_SIZE);
    }
}

/* ---- jobs ------------------------------------------------------------------------------------------------------- */

static void blocks_hashed(uv_work_t *work, int status);

static void join_job(struct digest_job *job, struct s3_digester *d) {
    d->state = DIGESTER_HASHING;
    d->jobs++;
    job->digesters[job->count++] = d;
}

/* Starts the digester's block if it is queued, together with those that may share its job. */
static void start_job(struct s3_digester *d) {
    if (d->state != DIGESTER_QUEUED) {
        return;
    }
    struct digest_job *job = calloc(1, sizeof(*job));
    CHECK(job);
    job->work.data = job;
    join_job(job, d);
    for (size_t i = 0; i < S3_LONG_BODIES_MAX && d->slot && job->count < S3_MD5_LANES; i++) {
        struct s3_digester *other = d->all->long_bodies[i];
        if (other && other->state == DIGESTER_QUEUED) {
            join_job(job, other);
        }
    }
    CHECK(uv_queue_work(d->all->loop, &job->work, hash_blocks, blocks_hashed) == 0);
}

static bool awaits_others(const struct s3_digester *d) {
    size_t queued = 0, idle = 0;
    for (size_t i = 0; i < S3_LONG_BODIES_MAX && d->slot; i++) {
        const struct s3_digester *other = d->all->long_bodies[i];
        queued += other && other->state == DIGESTER_QUEUED;
        idle += other && other->state == DIGESTER_IDLE;
    }
    return idle > 0 && queued < S3_MD5_LANES;
}

static void queue_block(struct s3_digester *d) {
    uint8_t *spare = d->hashing;
    CHECK(d->state == DIGESTER_IDLE);
    d->hashing = d->filling;
    d->hashing_size = d->filled_size;
    d->filling = spare;
    d->filled_size = 0;
    d->state = DIGESTER_QUEUED;
}

/* A body whose next block is full already is limited by the hashing, so that block does not wait. */
static void blocks_hashed(uv_work_t *work, int status) {
    struct digest_job *job = work->data;
    CHECK(status == 0);
    for (size_t i = 0; i < job->count; i++) {
        struct s3_digester *d = job->digesters[i];
        d->state = DIGESTER_IDLE;
        if (d->progressed && d->filled_size == d->block_size) {
            queue_block(d);
        }
    }
    for (size_t i = 0; i < job->count; i++) {
        start_job(job->digesters[i]);
    }
    for (size_t i = 0; i < job->count; i++) {
        struct s3_digester *d = job->digesters[i];
        d->jobs--;
        if (d->progressed) {
            d->progressed(d->ctx);
        } else {
            s3_digester_free(d);
        }
    }
    free(job);
}

/* ---- the body --------------------------------------------------------------------------------------------------- */

size_t s3_digester_space(const struct s3_digester *d) {
    return d->on_loop ? SIZE_MAX : d->block_size - d->filled_size;
}

void s3_digester_add(struct s3_digester *d, const uint8_t *bytes, size_t size) {
    CHECK(size <= s3_digester_space(d));
    if (d->on_loop) {
        hash(d, bytes, size);
        return;
    }
    if (!d->filling) {
        d->filling = malloc(d->block_size);
    }
    CHECK(d->filling);
    memcpy(d->filling + d->filled_size, bytes, size);
    d->filled_size += size;
    if (d->filled_size < d->block_size) {
        return;
    }
    const bool is_starved = d->state != DIGESTER_IDLE;
    if (!is_starved) {
        queue_block(d);
    }
    if (is_starved || !awaits_others(d)) {
        start_job(d);
    }
}

bool s3_digester_finish(struct s3_digester *d, uint8_t out[S3_ALGORITHMS][S3_HASH_MAX]) {
    start_job(d);
    leave_slot(d); /* the last block is short, and so shares no job */
    if (d->state == DIGESTER_IDLE && d->filled_size > INLINE_SIZE_MAX) {
        queue_block(d);
        start_job(d);
    }
    if (d->state != DIGESTER_IDLE) {
        return false;
    }
    hash(d, d->filling, d->filled_size);
    for (enum s3_algorithm a = S3_NO_CHECKSUM + 1; a < S3_ALGORITHMS; a++) {
        if (computes(d, a)) {
            s3_hash_finish(&d->hashes[a], out[a]);
        }
    }
    return true;
}
