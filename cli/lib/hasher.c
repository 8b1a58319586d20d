/* The digest of a file (node/wire/file_digest.h), computed on several processors while the caller reads on. Each full
 * chunk gets a thread of its own: starting one takes a few percent of the time that its digest takes. */
#include <stdlib.h>
#include <string.h>

#include "cli/lib/files_internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/identity.h"

#define HASHER_THREADS 4 /* each holds one chunk in memory */

struct hasher_slot {
    uint8_t *stored;      /* the chunk, behind its header */
    struct chunk_ref ref; /* size 0: the slot is empty */
    bool runs;            /* the thread owns the members above until it is joined */
    pthread_t thread;
};

struct shoal_hasher {
    struct hasher_slot slots[HASHER_THREADS];
    uint64_t size; /* bytes added so far */
    struct file_sections sections;
    int status;
};

static void *slot_digest(void *slot) {
    struct hasher_slot *s = slot;
    chunk_header_encode(s->stored, 0, s->ref.size);
    digest_of(s->stored, CHUNK_HEADER_SIZE + s->ref.size, &s->ref.digest);
    return NULL;
}

/* A chunk has no thread if it is short, or if the system had none to give. */
static void slot_collect(struct shoal_hasher *h, struct hasher_slot *s) {
    if (s->ref.size == 0) {
        return;
    }
    if (s->runs) {
        CHECK(pthread_join(s->thread, NULL) == 0);
    } else {
        (void)slot_digest(s);
    }
    h->status = h->status ? h->status : file_sections_add(&h->sections, &s->ref);
    *s = (struct hasher_slot){.stored = s->stored};
}

struct shoal_hasher *shoal_hasher_new(void) {
    return crypto_init() == 0 ? calloc(1, sizeof(struct shoal_hasher)) : NULL;
}

void shoal_hasher_add(struct shoal_hasher *h, const void *bytes, size_t size) {
    const uint8_t *next = bytes;
    while (h && size > 0 && h->status == 0) {
        struct hasher_slot *s = &h->slots[h->size / CHUNK_PLAIN_MAX % HASHER_THREADS];
        size_t at = h->size % CHUNK_PLAIN_MAX, take = size < CHUNK_PLAIN_MAX - at ? size : CHUNK_PLAIN_MAX - at;
        if (at == 0) {
            slot_collect(h, s);
            s->stored = s->stored ? s->stored : malloc(CHUNK_STORED_MAX);
        }
        if (!s->stored) {
            h->status = ERR_NOMEM;
            return;
        }
        memcpy(s->stored + CHUNK_HEADER_SIZE + at, next, take);
        s->ref.size += take;
        s->runs = s->ref.size == CHUNK_PLAIN_MAX && lib_start_thread(&s->thread, slot_digest, s);
        h->size += take;
        next += take;
        size -= take;
    }
}

static int finish(void *state, struct digest *out) {
    struct shoal_hasher *h = state;
    struct digest digest = {0};
    if (h->size <= INLINE_MAX) {
        file_digest_inline(h->size > 0 ? h->slots[0].stored + CHUNK_HEADER_SIZE : NULL, h->size, &digest);
    }
    for (uint64_t i = 1; h->size > INLINE_MAX && i <= HASHER_THREADS; i++) {
        slot_collect(h, &h->slots[((h->size - 1) / CHUNK_PLAIN_MAX + i) % HASHER_THREADS]);
    }
    int status = h->status;
    if (status == 0 && h->size > INLINE_MAX) {
        file_sections_end(&h->sections, &digest);
    }
    if (out) {
        *out = digest;
    }
    file_sections_release(&h->sections);
    for (size_t i = 0; i < HASHER_THREADS; i++) {
        free(h->slots[i].stored);
    }
    free(h);
    return status;
}

int shoal_hasher_finish(struct shoal_hasher *h, struct shoal_digest *out) {
    struct digest digest;
    int rc = h ? finish(h, &digest) : ERR_NOMEM;
    if (rc == 0 && out) {
        memcpy(out->bytes, digest.bytes, sizeof(out->bytes));
    }
    return rc;
}

static void *begin(uint64_t size) {
    return size > CHUNK_PLAIN_MAX ? shoal_hasher_new() : NULL;
}

static void add(void *state, const uint8_t *bytes, size_t size) {
    shoal_hasher_add(state, bytes, size);
}

const struct client_hasher lib_threaded_hasher = {.begin = begin, .add = add, .finish = finish};
