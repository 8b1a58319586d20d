/* The digest of a whole file: writers compute it from the chunks' digests, and readers from the content. */
#include "node/base/file_digest.h"

#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/buf.h"

#define REFS_MIN 16 /* a power of two */
#define TAG_INLINE "shoal file"
#define TAG_CHUNKS "shoal chunks"
#define TAG_SECTIONS "shoal sections"
#define TAG_PARTS "shoal parts"
#define ENTRY_SIZE (DIGEST_SIZE + 4)
#define SECTION_CHUNKS 1024
#define SECTION_SIZE ((uint64_t)SECTION_CHUNKS * CHUNK_PLAIN_MAX)

static void add_length(struct digest_state *s, uint64_t length) {
    uint8_t bytes[8];
    put_u64(bytes, length);
    digest_add(s, bytes, sizeof(bytes));
}

/* Starts the hash that digest_of_parts() computes for two parts: the tag, and `size` bytes that follow. */
static void begin_tagged(struct digest_state *s, const char *tag, size_t tag_size, uint64_t size) {
    digest_begin(s);
    add_length(s, tag_size);
    digest_add(s, tag, tag_size);
    add_length(s, size);
}

static void begin_inline(struct digest_state *s, uint64_t size) {
    begin_tagged(s, TAG_INLINE, sizeof(TAG_INLINE) - 1, size);
}

static void begin_chunks(struct digest_state *s, uint64_t count) {
    begin_tagged(s, TAG_CHUNKS, sizeof(TAG_CHUNKS) - 1, count * ENTRY_SIZE);
}

static void add_entry(struct digest_state *s, const struct digest *digest, uint32_t size) {
    uint8_t bytes[4];
    put_u32(bytes, size);
    digest_add(s, digest->bytes, sizeof(digest->bytes));
    digest_add(s, bytes, sizeof(bytes));
}

void file_digest_inline(const uint8_t *bytes, size_t size, struct digest *out) {
    struct digest_state s;
    CHECK(size <= INLINE_MAX);
    begin_inline(&s, size);
    digest_add(&s, bytes, size);
    digest_end(&s, out);
}

void file_digest_chunks(const struct chunk_ref *chunks, uint32_t count, struct digest *out) {
    struct digest_state s;
    CHECK(chunks && count > 0 && count <= SECTION_CHUNKS);
    begin_chunks(&s, count);
    for (uint32_t i = 0; i < count; i++) {
        add_entry(&s, &chunks[i].digest, (uint32_t)chunks[i].size);
    }
    digest_end(&s, out);
}

void file_digest_composed(const struct chunk_ref *chunks, uint32_t count, struct digest *out) {
    struct digest_state s;
    CHECK(chunks && count > 0);
    begin_tagged(&s, TAG_PARTS, sizeof(TAG_PARTS) - 1, count * (uint64_t)(DIGEST_SIZE + 8));
    for (uint32_t i = 0; i < count; i++) {
        digest_add(&s, chunks[i].digest.bytes, sizeof(chunks[i].digest.bytes));
        add_length(&s, chunks[i].size);
    }
    digest_end(&s, out);
}

/* Folds a section's digest into `before`. `more` is false for the first section. */
static void add_section(struct digest *before, bool more, const struct digest *section) {
    const struct digest both[2] = {*before, *section};
    struct digest_state s;
    if (!more) {
        *before = *section;
        return;
    }
    begin_tagged(&s, TAG_SECTIONS, sizeof(TAG_SECTIONS) - 1, sizeof(both));
    digest_add(&s, both, sizeof(both));
    digest_end(&s, before);
}

/* ---- for writers ---- */

int chunk_refs_grow(struct chunk_ref **refs, uint32_t count) {
    bool full = count == 0 || (count >= REFS_MIN && (count & (count - 1)) == 0); /* the capacity doubles */
    if (!full) {
        return 0;
    }
    const size_t capacity = MAX(2 * (size_t)count, REFS_MIN);
    struct chunk_ref *grown = realloc(*refs, capacity * sizeof(**refs));
    if (!grown) {
        return ERR_NOMEM;
    }
    *refs = grown;
    return 0;
}

int file_sections_add(struct file_sections *s, const struct chunk_ref *chunk) {
    struct digest section;
    if (s->count == SECTION_CHUNKS) {
        file_digest_chunks(s->chunks, s->count, &section);
        add_section(&s->before, s->more, &section);
        s->more = true;
        s->count = 0;
    }
    TRY(chunk_refs_grow(&s->chunks, s->count));
    s->chunks[s->count++] = *chunk;
    return 0;
}

void file_sections_end(struct file_sections *s, struct digest *out) {
    struct digest section;
    file_digest_chunks(s->chunks, s->count, &section);
    add_section(&s->before, s->more, &section);
    *out = s->before;
    file_sections_release(s);
}

void file_sections_release(struct file_sections *s) {
    free(s->chunks);
    *s = (struct file_sections){.chunks = NULL};
}

/* ---- for readers ---- */

static bool is_chunked(const struct file_digester *d) {
    return d->size > INLINE_MAX;
}

/* The size of the chunk or section that holds byte d->at, if all but the last have `most` bytes. */
static uint64_t part_size(const struct file_digester *d, uint64_t most) {
    uint64_t left = d->size - (d->at - d->at % most);
    return MIN(left, most);
}

void file_digester_init(struct file_digester *d, uint64_t size) {
    d->size = size;
    d->at = 0;
    if (!is_chunked(d)) {
        begin_inline(&d->section, size);
    }
}

/* Adds the chunk that ends at d->at to its section. */
static void end_chunk(struct file_digester *d, const struct digest *chunk, uint64_t size) {
    struct digest section;
    d->at -= size;
    const uint64_t section_size = part_size(d, SECTION_SIZE);
    if (d->at % SECTION_SIZE == 0) {
        begin_chunks(&d->section, (section_size + CHUNK_PLAIN_MAX - 1) / CHUNK_PLAIN_MAX);
    }
    add_entry(&d->section, chunk, (uint32_t)size);
    if (d->at % SECTION_SIZE + size == section_size) {
        digest_end(&d->section, &section);
        add_section(&d->before, d->at >= SECTION_SIZE, &section);
    }
    d->at += size;
}

/* The bytes must not cross a chunk boundary. */
static void add_of_chunk(struct file_digester *d, const uint8_t *bytes, size_t size) {
    const uint64_t whole = part_size(d, CHUNK_PLAIN_MAX);
    const uint64_t within = d->at % CHUNK_PLAIN_MAX;
    struct digest digest;
    if (within == 0) {
        uint8_t header[CHUNK_HEADER_SIZE];
        chunk_header_encode(header, 0, whole);
        digest_begin(&d->chunk);
        digest_add(&d->chunk, header, sizeof(header));
    }
    digest_add(&d->chunk, bytes, size);
    d->at += size;
    if (within + size == whole) {
        digest_end(&d->chunk, &digest);
        end_chunk(d, &digest, whole);
    }
}

void file_digester_add(struct file_digester *d, const uint8_t *bytes, size_t size) {
    CHECK(size <= d->size - d->at);
    if (!is_chunked(d)) {
        digest_add(&d->section, bytes, size);
        d->at += size;
        return;
    }
    while (size > 0) {
        size_t left = (size_t)(part_size(d, CHUNK_PLAIN_MAX) - d->at % CHUNK_PLAIN_MAX);
        size_t take = MIN(size, left);
        add_of_chunk(d, bytes, take);
        bytes += take;
        size -= take;
    }
}

void file_digester_add_chunk(struct file_digester *d, const struct chunk_ref *chunk, const uint8_t *content) {
    CHECK(chunk->size > 0 && chunk->size <= d->size - d->at);
    if (is_chunked(d) && d->at % CHUNK_PLAIN_MAX == 0 && chunk->size == part_size(d, CHUNK_PLAIN_MAX)) {
        d->at += chunk->size;
        end_chunk(d, &chunk->digest, chunk->size);
    } else {
        file_digester_add(d, content, chunk->size);
    }
}

bool file_digester_matches(struct file_digester *d, const struct digest *expected) {
    if (!is_chunked(d)) {
        digest_end(&d->section, &d->before);
    }
    return d->at == d->size && digest_equal(&d->before, expected);
}
