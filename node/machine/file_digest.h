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

#include "node/machine/command.h"

void file_digest_inline(const uint8_t *bytes, size_t size, struct digest *out);
void file_digest_chunks(const struct chunk_ref *chunks, uint32_t count,
                        struct digest *out); /* of one section at most */
/* Of what stands in the row of a file that was composed. */
void file_digest_composed(const struct chunk_ref *chunks, uint32_t count, struct digest *out);
/* Is the row's digest of that kind? */
bool name_row_composed(const struct name_row *row);
/* Is the row's digest that of its bytes, or of its list of chunks? Of lists of lists only who reads them can tell: what
 * is no longer the row of a composed file passes for that of another, whose content differs from its digest. */
bool name_row_intact(const struct name_row *row);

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
/* Whether all bytes came and this is their digest. The digester is spent. */
bool file_digester_matches(struct file_digester *d, const struct digest *expected);

#endif
