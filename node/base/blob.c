/* Reference-counted bytes. */
#include "node/base/blob.h"

#include <stdlib.h>

#include "crypto/check.h"

struct blob *blob_take_part(void *memory, uint8_t *bytes, size_t size) {
    struct blob *b = malloc(sizeof(*b));
    CHECK(b && memory && bytes);
    b->refs = 1;
    b->size = size;
    b->bytes = bytes;
    b->memory = memory;
    return b;
}

struct blob *blob_take(uint8_t *bytes, size_t size) {
    return blob_take_part(bytes, bytes, size);
}

struct blob *blob_ref(struct blob *b) {
    CHECK(b->refs > 0);
    CHECK(b->refs < UINT32_MAX);
    b->refs++;
    return b;
}

void blob_unref(struct blob *b) {
    if (!b) {
        return;
    }
    CHECK(b->refs > 0);
    if (--b->refs == 0) {
        free(b->memory);
        free(b);
    }
}
