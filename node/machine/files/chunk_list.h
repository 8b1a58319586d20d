/* List chunks keep a large file's row small. If a file has more chunks than one list holds, they are split over several
 * lists, which are stored as chunks and listed in turn. The result is a tree whose root is the file's row. A list chunk
 * has CHUNK_IS_LIST in its header, and the same encoding as the chunk list in a row. */
#ifndef SHOAL_CHUNK_LIST_H
#define SHOAL_CHUNK_LIST_H

#include "node/machine/command.h"

#define CHUNK_IS_LIST 1u
#define CHUNK_LISTS_MAX 8 /* Maximum depth of lists below the row. */

/* A reference is to a list if it covers more bytes than one data chunk can hold. */
bool chunk_ref_is_list(const struct chunk_ref *ref);
/* Returns the total size of the content that the references cover. */
uint64_t chunk_refs_size(const struct chunk_ref *chunks, uint32_t count);

/* Appends the list chunk to `out` in its stored form, including the header. */
void chunk_list_encode(const struct chunk_ref *chunks, uint32_t count, struct buf *out);
/* Decodes the list chunk for `ref` into `space`, which holds COMMAND_CHUNKS_MAX entries. Returns ERR_CORRUPT if it is
 * malformed or does not add up to ref->size. */
int chunk_list_decode(const struct chunk_ref *ref, const uint8_t *stored, size_t stored_size, struct chunk_ref *space,
                      uint32_t *ret_count);

#endif
