/* Verifies the content of a composed file, whose digest covers a tree of chunks and not just bytes (file_digest.h).
 *
 * The reader first learns the size and the digest of every chunk, from paths through that tree. A path is a CBOR array
 * of byte strings: the list in the file's row, and each list below it down to the chunk that holds a given byte. All
 * are encoded as stored lists are. The file's digest authenticates the first, and each list the next. */
#ifndef SHOAL_FILE_LAYOUT_H
#define SHOAL_FILE_LAYOUT_H

#include "node/base/buf.h"
#include "node/base/file_digest.h"

#define FILE_LAYOUT_CHUNKS_MAX ((size_t)1 << 24) /* a reader keeps 4 bytes for each */

struct file_layout {
    struct digest_state expected, actual; /* of the digests of all chunks: the listed ones, and those of the content */
    struct digest_state chunk;
    struct digest digest;
    uint64_t size;
    uint64_t known; /* bytes that the paths have covered; the next path must lead to this byte */
    struct buf chunk_sizes;
    size_t chunks_begun;
    uint64_t chunk_left;
};

/* Returns NULL if memory runs out. */
struct file_layout *file_layout_new(uint64_t size, const struct digest *digest);
void file_layout_free(struct file_layout *l); /* NULL is fine */
/* Takes the next path, which always raises `known`. Returns 0, ERR_CORRUPT, ERR_NOMEM or ERR_TOO_LARGE. */
int file_layout_add_path(struct file_layout *l, const uint8_t *path, size_t size);
/* Takes the next bytes of the content, at most `size` in all, once `known` has reached `size`. */
void file_layout_add_content(struct file_layout *l, const uint8_t *bytes, size_t size);
/* The same for content that is known to match `chunk`. It is hashed again only if the file was not cut there. */
void file_layout_add_chunk(struct file_layout *l, const struct chunk_ref *chunk, const uint8_t *content);
/* Whether the content was complete and correct. Call it once. */
bool file_layout_matches(struct file_layout *l);

#endif
