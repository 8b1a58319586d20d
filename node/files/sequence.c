/* Builds the tree of chunk lists for a file, and encodes paths through it (sequence_internal.h). */
#include "node/files/sequence_internal.h"

#include <stdlib.h>
#include <string.h>

void sequence_release(struct sequence *s) {
    free(s->chunks);
    *s = (struct sequence){0};
}

int sequence_of_response(int status, const uint8_t *response, size_t size, struct sequence *out,
                         struct name_row *ret_row) {
    struct chunk_ref space[COMMAND_CHUNKS_MAX];
    *out = (struct sequence){0};
    if (status) {
        return status;
    }
    TRY(machine_name_response(response, size, space, ret_row));
    if (ret_row->chunk_count > 0) {
        out->chunks = malloc(ret_row->chunk_count * sizeof(space[0]));
        if (!out->chunks) {
            return ERR_NOMEM;
        }
        out->count = ret_row->chunk_count;
        memcpy(out->chunks, space, out->count * sizeof(space[0]));
    }
    ret_row->chunks = out->chunks;
    return 0;
}

static int level_add(struct sequence_writer *w, uint32_t level, const struct chunk_ref *ref, uint32_t most);

/* A list is recognized by its size, so its content must exceed that of one chunk. */
static bool makes_list(const struct sequence *s) {
    return s->count > 1 && chunk_refs_size(s->chunks, s->count) > CHUNK_PLAIN_MAX;
}

static int write_list(struct sequence_writer *w, const struct sequence *s, struct chunk_ref *ret_ref) {
    uint8_t *stored;
    size_t size;
    struct buf list;
    buf_init(&list, CHUNK_STORED_MAX);
    chunk_list_encode(s->chunks, s->count, &list);
    if (list.error) {
        return list.error;
    }
    buf_detach(&list, &stored, &size);
    digest_of(stored, size, &ret_ref->digest);
    ret_ref->size = chunk_refs_size(s->chunks, s->count);
    w->list(w, &ret_ref->digest, stored, size);
    return 0;
}

/*
 * Stores a level's entries as a list, which becomes one entry of the next level. Entries that are too small for a list
 * move up themselves. They may exceed list_max there, or they would push each other further up.
 */
static int level_close(struct sequence_writer *w, uint32_t level) {
    struct sequence *s = &w->levels[level];
    if (makes_list(s)) {
        struct chunk_ref ref;
        int rc = write_list(w, s, &ref);
        s->count = 0;
        if (rc) {
            return rc;
        }
        return level_add(w, level + 1, &ref, w->list_max);
    }

    const uint32_t count = s->count;
    const uint32_t most = count > 1 ? COMMAND_CHUNKS_MAX : w->list_max;
    s->count = 0;
    for (uint32_t i = 0; i < count; i++) {
        TRY(level_add(w, level + 1, &s->chunks[i], most));
    }
    return 0;
}

static int level_add(struct sequence_writer *w, uint32_t level, const struct chunk_ref *ref, uint32_t most) {
    if (level == CHUNK_LISTS_MAX) {
        return ERR_TOO_LARGE;
    }
    struct sequence *s = &w->levels[level];
    CHECK(level <= w->level_count);
    if (level == w->level_count) {
        w->level_count++;
    }

    if (s->count >= most && makes_list(s)) {
        TRY(level_close(w, level));
    }
    if (s->count == COMMAND_CHUNKS_MAX) {
        return ERR_TOO_LARGE;
    }
    TRY(chunk_refs_grow(&s->chunks, s->count));
    s->chunks[s->count++] = *ref;
    return 0;
}

int sequence_add(struct sequence_writer *w, const struct chunk_ref *chunk) {
    if (w->is_short) {
        w->composed = true; /* only the last chunk of an ordinary file is short */
    }
    w->is_short = chunk->size < CHUNK_PLAIN_MAX;
    TRY(file_sections_add(&w->sections, chunk));
    return level_add(w, 0, chunk, w->list_max);
}

const struct sequence *sequence_row(const struct sequence_writer *w) {
    CHECK(w->level_count > 0);
    return &w->levels[w->level_count - 1];
}

int sequence_end(struct sequence_writer *w, struct digest *ret_digest) {
    for (uint32_t level = 0; level + 1 < w->level_count; level++) {
        if (w->levels[level].count > 0) {
            TRY(level_close(w, level));
        }
    }
    if (w->composed) {
        file_digest_composed(sequence_row(w)->chunks, sequence_row(w)->count, ret_digest);
    } else {
        file_sections_end(&w->sections, ret_digest);
    }
    return 0;
}

void sequence_writer_release(struct sequence_writer *w) {
    for (uint32_t level = 0; level < w->level_count; level++) {
        sequence_release(&w->levels[level]);
    }
    w->level_count = 0;
    file_sections_release(&w->sections);
}

void sequence_put_path(const struct sequence_reader *r, struct buf *out) {
    struct buf list;
    buf_init(&list, CHUNK_STORED_MAX);
    cbor_put_array(out, r->level_count);
    for (uint32_t level = 0; level < r->level_count && !out->error; level++) {
        buf_clear(&list);
        chunk_list_encode(r->levels[level].chunks, r->levels[level].count, &list);
        out->error = list.error;
        cbor_put_bytes(out, list.bytes, list.size);
    }
    buf_release(&list);
}
