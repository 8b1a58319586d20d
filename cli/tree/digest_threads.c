/* Each full chunk gets a thread of its own: to start one takes a few hundredths of the time that its digest takes. */
#include "cli/tree/digest_threads.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "node/store/chunks.h"

static void *slot_digest(void *slot) {
    struct digest_slot *s = slot;
    chunk_header_encode(s->stored, 0, s->ref.size);
    digest_of(s->stored, CHUNK_HEADER_SIZE + s->ref.size, &s->ref.digest);
    return NULL;
}

/* A chunk has no thread if it is short, or if the system had none to give. */
static void slot_collect(struct digest_slot *s, struct file_sections *sections) {
    if (s->ref.size == 0) {
        return;
    }
    if (s->runs) {
        CHECK(pthread_join(s->thread, NULL) == 0);
    } else {
        (void)slot_digest(s);
    }
    CHECK(file_sections_add(sections, &s->ref) == 0);
    *s = (struct digest_slot){.stored = s->stored};
}

void digest_threads_add(struct digest_threads *d, const uint8_t *bytes, size_t size) {
    while (size > 0) {
        struct digest_slot *s = &d->slots[d->size / CHUNK_PLAIN_MAX % DIGEST_THREADS];
        size_t at = d->size % CHUNK_PLAIN_MAX, take = size < CHUNK_PLAIN_MAX - at ? size : CHUNK_PLAIN_MAX - at;
        if (at == 0) {
            slot_collect(s, &d->sections);
            s->stored = s->stored ? s->stored : malloc(CHUNK_STORED_MAX);
        }
        CHECK(s->stored && s->ref.size == at);
        memcpy(s->stored + CHUNK_HEADER_SIZE + at, bytes, take);
        s->ref.size += take;
        s->runs = s->ref.size == CHUNK_PLAIN_MAX && pthread_create(&s->thread, NULL, slot_digest, s) == 0;
        d->size += take;
        bytes += take;
        size -= take;
    }
}

void digest_threads_end(struct digest_threads *d, struct digest *out) {
    if (d->size <= INLINE_MAX) {
        file_digest_inline(d->size > 0 ? d->slots[0].stored + CHUNK_HEADER_SIZE : NULL, d->size, out);
    } else {
        uint64_t newest = (d->size - 1) / CHUNK_PLAIN_MAX;
        for (uint64_t i = 1; i <= DIGEST_THREADS; i++) {
            slot_collect(&d->slots[(newest + i) % DIGEST_THREADS], &d->sections);
        }
        file_sections_end(&d->sections, out);
    }
    for (size_t i = 0; i < DIGEST_THREADS; i++) {
        free(d->slots[i].stored);
    }
}
