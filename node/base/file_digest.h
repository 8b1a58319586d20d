/*
 * The digest of a file's content. A put stores it in the file's row in NAMES, and readers verify it. It depends only on
 * the content, so it is the same for every version and on every machine:
 *
 *   up to INLINE_MAX bytes   digest("shoal file", bytes)
 *   up to 1024 chunks        digest("shoal chunks", [digest of the stored chunk (32), content bytes (4)]*)
 *   larger                   digest("shoal sections", [digest of all but the last section, digest of the last])
 *
 * "digest" is digest_of_parts(). Chunks have CHUNK_PLAIN_MAX bytes and sections have 1024 chunks, except for the last
 * of each. A section's digest is that of a file with only this section.
 *
 * A composed file is the exception, because it may have short chunks in the middle. No node has read all of its
 * content, and the content does not show where it was cut. Its digest covers the entries of its row, which are chunks
 * or chunk lists, and each of those is verified when it is read. This proves that all parts are present and in order,
 * but cannot be checked from the bytes alone.
 *
 *   composed                 digest("shoal parts", [digest of the stored chunk (32), content bytes (8)]*)
 */
#ifndef SHOAL_FILE_DIGEST_H
#define SHOAL_FILE_DIGEST_H

#include <stdbool.h>

#include "crypto/digest.h"
#include "node/base/chunk_header.h"

#define INLINE_MAX 32768 /* a file up to this size is stored inline, in the row of its name */

/*
 * A reference to a chunk. If the size exceeds CHUNK_PLAIN_MAX, the chunk is a list of others (chunk_list.h), and the
 * size is that of all content below it.
 */
struct chunk_ref {
    struct digest digest; /* of the stored bytes */
    uint64_t size;        /* content bytes */
};

/*
 * Makes space for one more element in an array of `count` that only this function has grown. The array may move.
 * ERR_NOMEM.
 */
int chunk_refs_grow(struct chunk_ref **refs, uint32_t count);

void file_digest_inline(const uint8_t *bytes, size_t size, struct digest *out);
void file_digest_chunks(const struct chunk_ref *chunks, uint32_t count, struct digest *out); /* at most one section */
/* The digest of a composed file, from the entries of its row. */
void file_digest_composed(const struct chunk_ref *chunks, uint32_t count, struct digest *out);

/* Computes the digest from the chunk references, in order, for a writer. Starts as all zeros. */
struct file_sections {
    struct digest before; /* of all completed sections */
    bool more;            /* `before` is valid */
    uint32_t count;       /* chunks in the current section */
    struct chunk_ref *chunks;
};
int file_sections_add(struct file_sections *s, const struct chunk_ref *chunk); /* ERR_NOMEM */
void file_sections_end(struct file_sections *s, struct digest *out);           /* requires at least one chunk */
void file_sections_release(struct file_sections *s);

/* Computes the digest from the content, in order, for a reader that knows the total size. */
struct file_digester {
    struct digest_state section, chunk;
    struct digest before; /* of all completed sections */
    uint64_t size, at;
};
void file_digester_init(struct file_digester *d, uint64_t size);
/* The total must not exceed the size given to file_digester_init(). */
void file_digester_add(struct file_digester *d, const uint8_t *bytes, size_t size);
/* As file_digester_add, for content that is known to match `chunk`. It is hashed again only if the file was not cut
 * there. */
void file_digester_add_chunk(struct file_digester *d, const struct chunk_ref *chunk, const uint8_t *content);
/* Whether the content was complete and has this digest. Call it once. */
bool file_digester_matches(struct file_digester *d, const struct digest *expected);

#endif
