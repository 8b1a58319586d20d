/* Finds the chunk at a file offset, and fetches the chunk lists on the way (sequence_internal.h). */
#include "node/files/sequence_internal.h"

#include <stdlib.h>

static void stop_fetch(struct sequence_reader *r) {
    if (r->fetch) {
        fetch_cancel(r->fetch);
        r->fetch = NULL;
    }
}

static void level_drop(struct sequence_reader *r) {
    sequence_release(&r->levels[--r->level_count]);
}

void sequence_reader_release(struct sequence_reader *r) {
    stop_fetch(r);
    while (r->level_count > 0) {
        level_drop(r);
    }
}

void sequence_read(struct sequence_reader *r, struct sequence *s) {
    sequence_reader_release(r);
    r->levels[r->level_count++] = *s;
    *s = (struct sequence){0};
    sequence_seek(r, 0);
}

void sequence_seek(struct sequence_reader *r, uint64_t at) {
    stop_fetch(r);
    r->status = 0;
    r->at = at;
}

/* Finds the entry that covers the current offset, in the deepest loaded list. */
static bool level_find(const struct sequence_reader *r, struct sequence_place *out) {
    const struct sequence *s = &r->levels[r->level_count - 1];
    uint64_t start = r->starts[r->level_count - 1];
    for (uint32_t i = 0; i < s->count && start <= r->at; i++) {
        if (r->at - start < s->chunks[i].size) {
            uint64_t next = i + 1 < s->count ? s->chunks[i + 1].size : 0;
            *out = (struct sequence_place){.chunk = s->chunks[i], .start = start, .next = next};
            return true;
        }
        start += s->chunks[i].size;
    }
    return false;
}

static int level_read(struct sequence_reader *r, const uint8_t *stored, size_t size) {
    struct sequence_place above;
    struct sequence below = {.chunks = calloc(COMMAND_CHUNKS_MAX, sizeof(below.chunks[0]))};
    bool found = level_find(r, &above);
    CHECK(found);
    if (!below.chunks) {
        return ERR_NOMEM;
    }
    int rc = ERR_CORRUPT;
    if (r->level_count < CHUNK_LISTS_MAX) {
        rc = chunk_list_decode(&above.chunk, stored, size, below.chunks, &below.count);
    }
    if (rc) {
        sequence_release(&below);
        return rc;
    }
    r->starts[r->level_count] = above.start;
    r->levels[r->level_count++] = below;
    return 0;
}

static void list_fetched(void *ctx, int status, uint8_t *stored, size_t size) {
    struct sequence_reader *r = ctx;
    r->fetch = NULL;
    if (status) {
        r->status = status;
    } else {
        r->status = level_read(r, stored, size);
    }
    free(stored);
    r->ready(r);
}

int sequence_place(struct sequence_reader *r, struct sequence_place *out) {
    if (r->fetch) {
        return ERR_BUSY;
    }
    if (r->status) {
        return r->status;
    }
    while (!level_find(r, out)) {
        if (r->level_count == 1) {
            return ERR_NOT_FOUND;
        }
        level_drop(r);
    }
    if (chunk_ref_is_list(&out->chunk)) {
        r->fetch = fetch_begin(r->chunks, &out->chunk.digest, FETCH_READ, list_fetched, r);
        return ERR_BUSY;
    }
    return 0;
}

uint64_t sequence_known_end(const struct sequence_reader *r) {
    const struct sequence *s = &r->levels[r->level_count - 1];
    uint64_t end = r->starts[r->level_count - 1], known_end = 0;
    for (uint32_t i = 0; i < s->count; i++) {
        end += s->chunks[i].size;
        if (!chunk_ref_is_list(&s->chunks[i])) {
            known_end = end;
        } else if (end > r->at) {
            break;
        }
    }
    return known_end;
}

void sequence_fill_stripe(const struct sequence_reader *r, struct stripe *stripe) {
    const struct sequence *s = &r->levels[r->level_count - 1];
    uint64_t start = r->starts[r->level_count - 1];
    for (uint32_t i = 0; i < s->count && start < stripe->end && stripe->count < STRIPE_CHUNKS_MAX; i++) {
        if (start >= stripe->start) {
            stripe->chunks[stripe->count++] = s->chunks[i].digest;
        }
        start += s->chunks[i].size;
    }
}
