/* The digest of a file's content, which its row in NAMES holds from the put on: whoever reads a file compares. It is a
 * function of the content alone, the same for every version and on every machine:
 *
 *   at most INLINE_MAX bytes   digest("shoal file", bytes)
 *   more                       digest("shoal chunks", [digest of the chunk as it is stored (32), content bytes (4)]*)
 *   over 1024 chunks           digest("shoal sections", the digest of all before its last section, and that section's)
 *
 * all as digest_of_parts does it, with chunks of CHUNK_PLAIN_MAX bytes but for the last, and sections of 1024 chunks
 * but for the last, whose digests are those of files that consist of them alone.
 *
 * A file that was composed of others may have shorter chunks in its midst. Nobody has read all of it, and its bytes do
 * not tell where they were cut. So its digest is of what its row lists, chunks or lists of them, whose own digests are
 * compared whenever one is read: it tells the node that all is there and in order, and nothing to whoever has the bytes
 * alone.
 *
 *   composed                   digest("shoal parts", [digest of the chunk as it is stored (32), content bytes (8)]*) */
#ifndef SHOAL_FILE_DIGEST_H
#define SHOAL_FILE_DIGEST_H

#include <stdbool.h>

#include "crypto/digest.h"
#include "node/base/chunk_header.h"

#define INLINE_MAX 32768 /* a file up to this size lives in its name's group */

/* One chunk; or, with a size of more than CHUNK_PLAIN_MAX, a chunk that is a list of others (chunk_list.h), and all
 * that is below it. */
struct chunk_ref {
    struct digest digest; /* of what is stored */
    uint64_t size;        /* content bytes */
};

/* Room for one behind the `count` that there are, which may move: memory follows what is in use. ERR_NOMEM. */
int chunk_refs_grow(struct chunk_ref **refs, uint32_t count);

void file_digest_inline(const uint8_t *bytes, size_t size, struct digest *out);
void file_digest_chunks(const struct chunk_ref *chunks, uint32_t count,
                        struct digest *out); /* of one section at most */
/* Of what stands in the row of a file that was composed. */
void file_digest_composed(const struct chunk_ref *chunks, uint32_t count, struct digest *out);

/* For a writer, who learns of the chunks one by one, in order. All zeros at first. */
struct file_sections {
    struct digest before; /* of all sections but the one that is gathered */
    bool more;            /* there are such */
    uint32_t count;       /* chunks of that one */
    struct chunk_ref *chunks;
};
int file_sections_add(struct file_sections *s, const struct chunk_ref *chunk); /* ERR_NOMEM */
void file_sections_end(struct file_sections *s, struct digest *out);           /* one chunk at least was added */
void file_sections_release(struct file_sections *s);

/* For a reader of all bytes, in order, who knows how many there will be. */
struct file_digester {
    struct digest_state section, chunk;
    struct digest before; /* of all sections that are over */
    uint64_t size, at;
};
void file_digester_init(struct file_digester *d, uint64_t size);
/* Never more than `size` in all. */
void file_digester_add(struct file_digester *d, const uint8_t *bytes, size_t size);
/* As file_digester_add, for content that is known to match `chunk`. It is hashed again only if the file was not cut
 * there. */
void file_digester_add_chunk(struct file_digester *d, const struct chunk_ref *chunk, const uint8_t *content);
/* Whether all bytes came and this is their digest. The digester is spent. */
bool file_digester_matches(struct file_digester *d, const struct digest *expected);

#endif
