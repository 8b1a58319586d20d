/* A chunk that is a list of chunks. What a file has more of than fit into one list stands in several, which are listed
 * again: a tree, with the row of the name as its root. The content of such a chunk is encoded as the chunks of a row
 * are, and the flags of its header say CHUNK_IS_LIST. */
#ifndef SHOAL_CHUNK_LIST_H
#define SHOAL_CHUNK_LIST_H

#include "node/machine/command.h"

#define CHUNK_IS_LIST 1u
#define CHUNK_LISTS_MAX 8 /* above each other, the row not counted */

/* Whether it refers to a list: no other chunk has so much below it. */
bool chunk_ref_is_list(const struct chunk_ref *ref);
/* Of all that is below them. */
uint64_t chunk_refs_size(const struct chunk_ref *chunks, uint32_t count);

/* As it is stored, header included; it is appended to out. */
void chunk_list_encode(const struct chunk_ref *chunks, uint32_t count, struct buf *out);
/* What `ref` refers to, into space for COMMAND_CHUNKS_MAX. ERR_CORRUPT when it is no such list. */
int chunk_list_decode(const struct chunk_ref *ref, const uint8_t *stored, size_t stored_size, struct chunk_ref *space,
                      uint32_t *ret_count);

#endif
