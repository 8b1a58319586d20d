/* The bytes of a file. A chunk is identified by its digest, so an intact copy from any directory will do. */
#include <string.h>

#include "node/datadir/import/old_swarm_internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/store/repair/pages.h"

#define LENGTH_SIZE 8   /* before the first piece of a chunk */
#define CHUNK_HEADER 16 /* magic (4), flags (4), size (8); covered by the digest */
#define DIGEST_SHOWN 6

void old_reader_init(struct old_reader *reader, const struct old_swarm *swarm, const struct old_file *file) {
    *reader = (struct old_reader){.swarm = swarm, .is_inline = file->is_inline};
    buf_init(&reader->chunk, LENGTH_SIZE + CHUNK_HEADER + OLD_CHUNK_MAX);
    cbor_reader_init(&reader->content, file->content.bytes, file->content.size);
    if (file->is_inline) {
        reader->blocks_left = 1;
    } else {
        reader->blocks_left = cbor_get_array(&reader->content, OLD_CHUNKS_MAX);
    }
}

void old_reader_release(struct old_reader *reader) {
    buf_release(&reader->chunk);
}

static int piece_found(void *ctx, const struct pages_row *row) {
    struct buf *chunk = ctx;
    buf_append(chunk, row->stored.bytes, row->stored.size);
    return chunk->error;
}

/* The digest decides: a chunk that matches it is intact even if the file has corrupt pages. */
static bool load_chunk(struct old_reader *reader, const struct old_node *node, const struct digest *digest,
                       size_t size) {
    const struct slice prefix = {digest->bytes, sizeof(digest->bytes)};
    struct buf *chunk = &reader->chunk;
    struct digest actual;
    char name[HEX_SIZE(DIGEST_SHOWN)];

    buf_clear(chunk);
    int rc = pages_scan(node->chunks_file, &(const struct pages_range){"chunks", prefix, prefix}, piece_found, chunk);
    if (chunk->size == LENGTH_SIZE + CHUNK_HEADER + size) {
        digest_of(chunk->bytes + LENGTH_SIZE, CHUNK_HEADER + size, &actual);
        if (digest_equal(&actual, digest)) {
            return true;
        }
    }
    if (chunk->size > 0 || (rc != 0 && rc != ERR_NOT_FOUND)) {
        hex_encode(digest->bytes, DIGEST_SHOWN, name);
        old_swarm_warn(reader->swarm, "%s: chunk %s is corrupt; trying the other directories", node->chunks_file, name);
    }
    return false;
}

static int next_chunk(struct old_reader *reader, struct slice *ret_bytes) {
    struct digest digest;
    uint32_t size;
    old_get_chunk(&reader->content, &digest, &size);
    for (size_t i = 0; i < reader->swarm->node_count; i++) {
        if (load_chunk(reader, &reader->swarm->nodes[i], &digest, size)) {
            *ret_bytes = (struct slice){reader->chunk.bytes + LENGTH_SIZE + CHUNK_HEADER, size};
            return 0;
        }
    }
    return ERR_CORRUPT;
}

int old_reader_next(struct old_reader *reader, struct slice *ret_bytes) {
    int rc = 0;
    *ret_bytes = (struct slice){0};
    while (reader->blocks_left > 0 && ret_bytes->size == 0) {
        reader->blocks_left--;
        if (reader->is_inline) {
            ret_bytes->bytes = cbor_get_bytes(&reader->content, OLD_INLINE_MAX, &ret_bytes->size);
        } else {
            rc = next_chunk(reader, ret_bytes);
        }
        if (rc != 0) {
            break;
        }
    }
    CHECK(reader->content.error == 0); /* the content was validated when the file was decoded */
    return rc;
}
