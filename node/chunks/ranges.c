#include "node/chunks/ranges_internal.h"

#include <string.h>

#include "crypto/errors.h"

#define RANGE_MAGIC "SHR1"
#define RANGE_MAGIC_SIZE 4

_Static_assert(RANGE_MAGIC_SIZE <= CHUNK_HEADER_SIZE, "a range excludes the header, so its response fits a chunk");

int range_response_read(struct txn *t, const struct chunk_get_request *request, uint8_t *out, size_t *ret_size) {
    const struct chunk_range range = {request->start, request->end};
    enum chunk_form form;
    TRY(chunk_form_of(t, &request->digest, &form));
    if (form != CHUNK_WHOLE) {
        return ERR_NOT_FOUND;
    }

    TRY(chunk_read_range(t, &request->digest, range, out, request->stored_size));
    memmove(out + RANGE_MAGIC_SIZE, out + range.start, range.end - range.start);
    memcpy(out, RANGE_MAGIC, RANGE_MAGIC_SIZE);
    *ret_size = RANGE_MAGIC_SIZE + range.end - range.start;
    return 0;
}

const uint8_t *range_response_bytes(struct chunk_range range, const uint8_t *body, size_t size) {
    if (size != RANGE_MAGIC_SIZE + range.end - range.start || memcmp(body, RANGE_MAGIC, RANGE_MAGIC_SIZE) != 0) {
        return NULL;
    }
    return body + RANGE_MAGIC_SIZE;
}
