/* Reads and verifies a chunk in the form that the local disk holds. */
#include "node/chunks/held.h"

#include "node/chunks/copies_internal.h"

int held_read(struct txn *t, const struct digest *digest, uint8_t *out, enum chunk_form *ret_form, size_t *ret_size) {
    struct shard_info info;
    TRY(chunk_form_of(t, digest, ret_form));
    if (*ret_form != CHUNK_SHARD) {
        return chunk_get(t, digest, out, CHUNK_STORED_MAX, ret_size);
    }
    TRY(chunk_read(t, digest, out, CHUNK_STORED_MAX, ret_form, ret_size));
    return shard_parse(out, *ret_size, &info);
}

int held_shard_info(struct txn *t, const struct digest *digest, struct shard_info *out) {
    uint8_t header[SHARD_HEADER_SIZE];
    size_t size;
    TRY(chunk_shard_head(t, digest, header, &size));
    return shard_parse(header, size, out);
}

int held_check(const struct digest *digest, enum chunk_form form, const uint8_t *bytes, size_t size) {
    struct shard_info info;
    if (form == CHUNK_SHARD) {
        return shard_check(digest, bytes, size, &info);
    }
    return copies_verify(digest, bytes, size);
}
