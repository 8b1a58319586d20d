/* The digest of a file (node/base/file_digest.h), computed while the caller reads on. Chunks are gathered in batches
 * that fill the lanes of digest_many. Each full batch gets a thread of its own: starting one takes a few percent of the
 * time that its digests take. */
#include <stdlib.h>
#include <string.h>

#include "cli/lib/files_internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/identity.h"
#include "crypto/minmax.h"
#include "node/system/threads.h"

#define SCALAR_BATCHES 4 /* without vector lanes, a batch is one chunk */
#define VECTOR_BATCHES 2

struct hasher_batch {
    uint8_t *contents[DIGEST_BATCH]; /* allocated when first needed */
    size_t size;                     /* bytes in all of them */
    struct digest digests[DIGEST_BATCH];
    bool runs; /* the thread owns the members above until it is joined */
    pthread_t thread;
};

struct shoal_hasher {
    struct hasher_batch batches[SCALAR_BATCHES];
    size_t batch_count; /* used in rotation */
    size_t batch_size;  /* bytes in a full one */
    uint64_t size;      /* bytes added so far */
    struct file_sections sections;
    int status;
    bool no_thread;
};

static size_t chunk_count(const struct hasher_batch *batch) {
    return (batch->size + CHUNK_PLAIN_MAX - 1) / CHUNK_PLAIN_MAX;
}

static size_t chunk_size(const struct hasher_batch *batch, size_t chunk) {
    size_t left = batch->size - chunk * CHUNK_PLAIN_MAX;
    return MIN(left, CHUNK_PLAIN_MAX);
}

static void *batch_digest(void *batch) {
    struct hasher_batch *b = batch;
    uint8_t headers[DIGEST_BATCH][CHUNK_HEADER_SIZE];
    struct digest_input inputs[DIGEST_BATCH] = {0};
    for (size_t i = 0; i < chunk_count(b); i++) {
        chunk_header_encode(headers[i], 0, chunk_size(b, i));
        inputs[i] = (struct digest_input){
            .head = headers[i], .head_size = CHUNK_HEADER_SIZE, .bytes = b->contents[i], .size = chunk_size(b, i)};
    }
    digest_many(inputs, chunk_count(b), b->digests);
    return NULL;
}

/* A batch has no thread if it is not full, or if the system had none to give. */
static void batch_collect(struct shoal_hasher *h, struct hasher_batch *batch) {
    if (batch->runs) {
        CHECK(pthread_join(batch->thread, NULL) == 0);
    } else {
        (void)batch_digest(batch);
    }
    for (size_t i = 0; i < chunk_count(batch) && h->status == 0; i++) {
        h->status = file_sections_add(&h->sections, &(const struct chunk_ref){batch->digests[i], chunk_size(batch, i)});
    }
    batch->size = 0;
    batch->runs = false;
}

struct shoal_hasher *shoal_hasher_new(void) {
    if (crypto_init() != 0) {
        return NULL;
    }
    struct shoal_hasher *h = calloc(1, sizeof(*h));
    if (!h) {
        return NULL;
    }
    h->batch_count = digest_kernel_lanes() > 1 ? VECTOR_BATCHES : SCALAR_BATCHES;
    h->batch_size = digest_kernel_lanes() * CHUNK_PLAIN_MAX;
    return h;
}

void shoal_hasher_add(struct shoal_hasher *h, const void *bytes, size_t size) {
    const uint8_t *next = bytes;
    while (h && size > 0 && h->status == 0) {
        struct hasher_batch *batch = &h->batches[h->size / h->batch_size % h->batch_count];
        size_t at = h->size % CHUNK_PLAIN_MAX;
        size_t take = MIN(size, CHUNK_PLAIN_MAX - at);

        /* A batch that is used again still holds the chunks of its last turn. */
        if (h->size % h->batch_size == 0) {
            batch_collect(h, batch);
        }

        uint8_t **content = &batch->contents[batch->size / CHUNK_PLAIN_MAX];
        if (!*content) {
            *content = malloc(CHUNK_PLAIN_MAX);
        }
        if (!*content) {
            h->status = ERR_NOMEM;
            return;
        }

        memcpy(*content + at, next, take);
        batch->size += take;
        if (batch->size == h->batch_size && !h->no_thread) {
            batch->runs = sys_thread_start(&batch->thread, batch_digest, batch);
        }
        h->size += take;
        next += take;
        size -= take;
    }
}

static int finish(void *state, struct digest *out) {
    struct shoal_hasher *h = state;
    struct digest digest = {0};

    if (h->size <= INLINE_MAX) {
        file_digest_inline(h->batches[0].contents[0], h->size, &digest);
    } else {
        /* The oldest batch follows the newest one in the rotation. */
        const uint64_t newest = (h->size - 1) / h->batch_size;
        for (uint64_t i = 1; i <= h->batch_count; i++) {
            batch_collect(h, &h->batches[(newest + i) % h->batch_count]);
        }
        if (h->status == 0) {
            file_sections_end(&h->sections, &digest);
        }
    }

    const int status = h->status;
    if (out) {
        *out = digest;
    }
    file_sections_release(&h->sections);
    for (size_t i = 0; i < h->batch_count; i++) {
        for (size_t chunk = 0; chunk < DIGEST_BATCH; chunk++) {
            free(h->batches[i].contents[chunk]);
        }
    }
    free(h);
    return status;
}

int shoal_hasher_finish(struct shoal_hasher *h, struct shoal_digest *out) {
    struct digest digest;
    if (!h) {
        return ERR_NOMEM;
    }
    TRY(finish(h, &digest));
    if (out) {
        memcpy(out->bytes, digest.bytes, sizeof(out->bytes));
    }
    return 0;
}

static void *begin(uint64_t size) {
    if (size <= CHUNK_PLAIN_MAX) {
        return NULL;
    }
    return shoal_hasher_new();
}

static void *begin_serial(uint64_t size) {
    struct shoal_hasher *h = begin(size);
    if (h) {
        h->no_thread = true;
    }
    return h;
}

static void add(void *state, const uint8_t *bytes, size_t size) {
    shoal_hasher_add(state, bytes, size);
}

const struct client_hasher lib_threaded_hasher = {.begin = begin, .add = add, .finish = finish};
const struct client_hasher lib_serial_hasher = {.begin = begin_serial, .add = add, .finish = finish};
