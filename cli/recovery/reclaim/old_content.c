/* Reads the content of an old disk's files in place. A block is [piece, first byte, size]; see old_state.h. */
#include <stdlib.h>
#include <string.h>

#include "cli/backup/format/fs_access.h"
#include "cli/recovery/reclaim/old_state.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/machine/files/chunk_list.h"
#include "node/wire/fs_patches.h"

enum { PIECE_OFFSET, PIECE_SIZE, PIECE_CHUNK, PIECE_PATCHES };
enum { BLOCK_PIECE, BLOCK_FIRST, BLOCK_BYTES };

static uint64_t number_at(const json_t *array, size_t index) {
    return (uint64_t)json_integer_value(json_array_get(array, index));
}

static bool find_chunk(const json_t *piece, struct chunk_ref *out) {
    out->size = number_at(piece, PIECE_SIZE);
    return out->size > 0 && record_get_digest(json_array_get(piece, PIECE_CHUNK), &out->digest);
}

static void apply_patches(const json_t *digits, size_t size, uint8_t *out) {
    const size_t patches_size = json_string_length(digits) / 2;
    uint8_t *patches = malloc(patches_size + 1);
    CHECK(patches);
    record_unhex(json_string_value(digits), patches_size, patches);
    fs_patches_read((struct space_bytes){patches, patches_size}, 0, (uint32_t)size, out);
    free(patches);
}

/* Returns the first `size` bytes of a piece, for the caller to free, or NULL. */
static uint8_t *read_piece(struct old_disk_set *disks, const json_t *piece, size_t size) {
    struct chunk_ref chunk;
    size_t stored_size, filled = 0;
    const bool has_chunk = find_chunk(piece, &chunk);
    uint8_t *bytes = malloc(has_chunk ? CHUNK_STORED_MAX : size + 1);
    CHECK(bytes && size <= CHUNK_PLAIN_MAX);
    if (has_chunk) {
        if (old_disks_find_chunk(disks, &chunk.digest, bytes, &stored_size) != 0 ||
            stored_size < CHUNK_HEADER_SIZE + chunk.size) {
            free(bytes);
            return NULL;
        }
        filled = MIN(chunk.size, size);
        memmove(bytes, bytes + CHUNK_HEADER_SIZE, filled);
    }
    memset(bytes + filled, 0, size - filled);
    apply_patches(json_array_get(piece, PIECE_PATCHES), size, bytes);
    return bytes;
}

char *old_content_read_block(void *disks, const json_t *id, size_t *ret_size) {
    const size_t first = number_at(id, BLOCK_FIRST);
    *ret_size = number_at(id, BLOCK_BYTES);
    uint8_t *bytes = read_piece(disks, json_array_get(id, BLOCK_PIECE), first + *ret_size);
    if (!bytes) {
        return NULL;
    }
    return memmove(bytes, bytes + first, *ret_size);
}

/* ---- from pieces to blocks ---- */

struct content_resolver {
    struct old_disk_set *disks;
    struct saved_version saved;
    json_t *blocks, *extents; /* the second is NULL without holes */
    struct shoal_hasher *hasher;
    uint64_t size; /* of the blocks */
};

static bool add_data(struct content_resolver *r, const json_t *piece) {
    const uint64_t offset = number_at(piece, PIECE_OFFSET);
    size_t first = 0, end = number_at(piece, PIECE_SIZE);
    if (r->saved.inode || end == 0) {
        end = MIN(saturating_sub(r->saved.size, offset), FS_BLOCK);
    }
    uint8_t *bytes = read_piece(r->disks, piece, end);
    if (!bytes) {
        return false;
    }
    if (r->extents) {
        access_add_extent(r->extents, offset, bytes, &first, &end);
    }
    if (first < end) {
        shoal_hasher_add(r->hasher, bytes + first, end - first);
        record_append(r->blocks, record_pack("[OII]", piece, (json_int_t)first, (json_int_t)(end - first)));
        r->size += end - first;
    }
    free(bytes);
    return true;
}

/* Returns the pieces in a list of chunks, or NULL. */
static json_t *read_list(struct old_disk_set *disks, const struct chunk_ref *list) {
    struct chunk_ref *chunks = calloc(COMMAND_CHUNKS_MAX, sizeof(*chunks));
    uint8_t *stored = malloc(CHUNK_STORED_MAX);
    json_t *pieces = NULL;
    uint32_t count = 0;
    size_t size;
    CHECK(chunks && stored);
    if (old_disks_find_chunk(disks, &list->digest, stored, &size) == 0 &&
        chunk_list_decode(list, stored, size, chunks, &count) == 0) {
        pieces = record_pack("[]");
    }
    for (uint32_t i = 0; pieces && i < count; i++) {
        *digest_map_at(&disks->marks, &chunks[i].digest) |= CHUNK_OF_SEEN_FILE;
        record_append(pieces, record_pack("[iIos]", 0, (json_int_t)chunks[i].size,
                                          record_hex(&chunks[i].digest, DIGEST_SIZE), ""));
    }
    free(stored);
    free(chunks);
    return pieces;
}

/* NOLINTNEXTLINE(misc-no-recursion): it has a limit */
static bool add_pieces(struct content_resolver *r, const json_t *pieces, unsigned depth) {
    bool is_read = pieces && depth <= CHUNK_LISTS_MAX;
    for (size_t i = 0; is_read && i < json_array_size(pieces); i++) {
        struct chunk_ref chunk;
        if (find_chunk(json_array_get(pieces, i), &chunk) && chunk_ref_is_list(&chunk)) {
            json_t *listed = read_list(r->disks, &chunk);
            is_read = add_pieces(r, listed, depth + 1);
            json_decref(listed);
        } else {
            is_read = add_data(r, json_array_get(pieces, i));
        }
    }
    return is_read;
}

static bool resolve_pieces(struct content_resolver *r, json_t *version) {
    struct shoal_digest digest;
    r->blocks = json_object_get(version, "blocks");
    r->extents = json_object_get(version, "extents");
    (void)json_array_clear(r->blocks);
    (void)json_array_clear(r->extents);
    r->hasher = shoal_hasher_new();
    CHECK(r->hasher);
    const bool is_read = add_pieces(r, json_object_get(version, "pieces"), 0);
    CHECK(shoal_hasher_finish(r->hasher, &digest) == 0);
    if (!is_read || (!r->extents && r->size != r->saved.size)) {
        return false;
    }

    if (r->saved.inode || json_object_get(version, "composed")) {
        record_set(version, "digest", record_hex(&digest, DIGEST_SIZE));
    } else if (!r->saved.is_marker && memcmp(digest.bytes, r->saved.digest.bytes, DIGEST_SIZE) != 0) {
        return false;
    }
    (void)json_object_del(version, "pieces");
    return true;
}

bool old_content_resolve(const struct old_state *state, json_t *version) {
    struct content_resolver r = {.disks = state->disks};
    CHECK(catalog_get_version(version, &r.saved));
    if (!state->disks) {
        return blocks_are_stored(state->archive, r.saved.blocks, r.saved.data_size, true);
    }
    return !json_object_get(version, "pieces") || resolve_pieces(&r, version);
}
