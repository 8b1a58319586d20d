/* Immutable shared bytes with a reference count. Only the loop thread may change the count. */
#ifndef SHOAL_BLOB_H
#define SHOAL_BLOB_H

#include <stddef.h>
#include <stdint.h>

struct blob {
    uint32_t refs;
    size_t size;
    uint8_t *bytes;
    void *memory; /* the allocation that holds the bytes */
};

struct blob *blob_take(uint8_t *bytes, size_t size); /* takes ownership of bytes; the blob has one reference */
struct blob *blob_take_part(void *memory, uint8_t *bytes, size_t size); /* the same for bytes inside `memory` */
struct blob *blob_ref(struct blob *b);
void blob_unref(struct blob *b); /* NULL is fine */

#endif
