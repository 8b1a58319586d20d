/* Verifies a file that was composed of parts. Its chunk lists prove the boundaries at which the content is hashed. */
#include "node/wire/file_layout.h"

#include <stdlib.h>

#include "crypto/aligned.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/codec.h"

#define LIST_ENTRIES_MAX 1024
#define PATH_LISTS_MAX 16
#define SIZE_BYTES 4

struct layout_list {
    struct chunk_ref refs[LIST_ENTRIES_MAX];
    uint32_t count;
};

struct file_layout *file_layout_new(uint64_t size, const struct digest *digest) {
    struct file_layout *l = aligned_new(_Alignof(struct file_layout), sizeof(*l));
    if (l) {
        *l = (struct file_layout){.digest = *digest, .size = size};
        buf_init(&l->chunk_sizes, FILE_LAYOUT_CHUNKS_MAX * SIZE_BYTES);
        digest_begin(&l->expected);
        digest_begin(&l->actual);
    }
    return l;
}

void file_layout_free(struct file_layout *l) {
    if (l) {
        buf_release(&l->chunk_sizes);
        aligned_free(l);
    }
}

/* Returns whether the list is the one that `parent` refers to. */
static bool read_list(struct cbor_reader *path, const struct chunk_ref *parent, bool is_row, struct layout_list *out) {
    struct cbor_reader reader;
    struct digest digest;
    uint64_t left = parent->size;
    size_t size = 0;
    const uint8_t *stored = cbor_get_bytes(path, CHUNK_STORED_MAX, &size);
    if (path->error || size < CHUNK_HEADER_SIZE) {
        return false;
    }

    cbor_reader_init(&reader, stored + CHUNK_HEADER_SIZE, size - CHUNK_HEADER_SIZE);
    out->count = (uint32_t)cbor_get_array(&reader, LIST_ENTRIES_MAX);
    for (uint32_t i = 0; i < out->count && !reader.error; i++) {
        cbor_expect_array(&reader, 2);
        cbor_get_fixed(&reader, out->refs[i].digest.bytes, DIGEST_SIZE);
        out->refs[i].size = cbor_get_uint(&reader, left);
        left -= out->refs[i].size;
    }
    if (cbor_finish(&reader) != 0) {
        return false;
    }
    if (out->count == 0 || left != 0) {
        return false;
    }

    if (is_row) {
        file_digest_composed(out->refs, out->count, &digest);
    } else {
        digest_of(stored, size, &digest);
    }
    return digest_equal(&digest, &parent->digest);
}

/* Takes the entries from `first` on, up to the next list. */
static int take_chunks(struct file_layout *l, const struct layout_list *list, uint32_t first) {
    for (uint32_t i = first; i < list->count && list->refs[i].size <= CHUNK_PLAIN_MAX; i++) {
        const struct chunk_ref *ref = &list->refs[i];
        uint8_t size[SIZE_BYTES];
        if (ref->size > 0) {
            put_u32(size, (uint32_t)ref->size);
            buf_append(&l->chunk_sizes, size, sizeof(size));
            digest_add(&l->expected, ref->digest.bytes, DIGEST_SIZE);
            l->known += ref->size;
        }
    }
    return l->chunk_sizes.error;
}

/* Descends along the path to the first chunk that is not known yet. `list` is scratch space. */
static int follow_path(struct file_layout *l, const uint8_t *path, size_t size, struct layout_list *list) {
    struct chunk_ref parent = {.digest = l->digest, .size = l->size};
    struct cbor_reader reader;
    uint64_t start = 0;
    cbor_reader_init(&reader, path, size);
    const uint64_t count = cbor_get_array(&reader, PATH_LISTS_MAX);
    for (uint64_t level = 0; level < count; level++) {
        if (!read_list(&reader, &parent, level == 0, list)) {
            return ERR_CORRUPT;
        }
        uint32_t i = 0;
        while (l->known - start >= list->refs[i].size) { /* the sizes add up to the parent's, which holds that byte */
            start += list->refs[i++].size;
        }
        parent = list->refs[i];
        if (parent.size <= CHUNK_PLAIN_MAX) {
            if (start != l->known || level + 1 != count) {
                return ERR_CORRUPT;
            }
            if (cbor_finish(&reader) != 0) {
                return ERR_CORRUPT;
            }
            return take_chunks(l, list, i);
        }
    }
    return ERR_CORRUPT;
}

int file_layout_add_path(struct file_layout *l, const uint8_t *path, size_t size) {
    CHECK(l->known < l->size);
    struct layout_list *list = malloc(sizeof(*list));
    if (!list) {
        return ERR_NOMEM;
    }
    int rc = follow_path(l, path, size, list);
    free(list);
    return rc;
}

static uint32_t next_chunk_size(const struct file_layout *l) {
    CHECK(l->chunks_begun < l->chunk_sizes.size / SIZE_BYTES);
    return get_u32(l->chunk_sizes.bytes + SIZE_BYTES * l->chunks_begun);
}

static void begin_chunk(struct file_layout *l) {
    uint8_t header[CHUNK_HEADER_SIZE];
    l->chunk_left = next_chunk_size(l);
    l->chunks_begun++;
    chunk_header_encode(header, 0, l->chunk_left);
    digest_begin(&l->chunk);
    digest_add(&l->chunk, header, sizeof(header));
}

void file_layout_add_content(struct file_layout *l, const uint8_t *bytes, size_t size) {
    CHECK(l->known == l->size);
    while (size > 0) {
        struct digest digest;
        if (l->chunk_left == 0) {
            begin_chunk(l);
        }
        const size_t take = (size_t)MIN(size, l->chunk_left);
        digest_add(&l->chunk, bytes, take);
        bytes += take;
        size -= take;
        l->chunk_left -= take;
        if (l->chunk_left == 0) {
            digest_end(&l->chunk, &digest);
            digest_add(&l->actual, digest.bytes, DIGEST_SIZE);
        }
    }
}

void file_layout_add_chunk(struct file_layout *l, const struct chunk_ref *chunk, const uint8_t *content) {
    CHECK(l->known == l->size && chunk->size > 0);
    if (l->chunk_left == 0 && chunk->size == next_chunk_size(l)) {
        l->chunks_begun++;
        digest_add(&l->actual, chunk->digest.bytes, DIGEST_SIZE);
    } else {
        file_layout_add_content(l, content, chunk->size);
    }
}

bool file_layout_matches(struct file_layout *l) {
    struct digest expected, actual;
    digest_end(&l->expected, &expected);
    digest_end(&l->actual, &actual);
    return l->known == l->size && digest_equal(&expected, &actual);
}
