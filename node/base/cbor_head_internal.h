/* The head of a CBOR item (RFC 8949 §3). */
#ifndef SHOAL_CBOR_HEAD_INTERNAL_H
#define SHOAL_CBOR_HEAD_INTERNAL_H

#include <stddef.h>
#include <stdint.h>

#define CBOR_HEAD_MAX 9   /* the initial byte and a 64-bit argument */
#define MAJOR_SHIFT 5     /* The major type is in the top three bits of the initial byte. */
#define TINY_ARGUMENTS 24 /* A smaller argument is in its other bits. */

/* The values are the major types. */
enum item_kind { ITEM_UINT, ITEM_NEGATIVE, ITEM_BYTES, ITEM_TEXT, ITEM_ARRAY, ITEM_BOOL = 7, ITEM_REFUSED };

struct cbor_head {
    enum item_kind kind;
    uint64_t argument;    /* the value, length or item count */
    const uint8_t *bytes; /* content, for ITEM_BYTES and ITEM_TEXT */
};

/* Writes the shortest head, and returns its size. */
size_t cbor_head_encode(enum item_kind kind, uint64_t argument, uint8_t out[CBOR_HEAD_MAX]);
/* Reads a head of any length from at least one byte, and returns its size with that of the content. For an incomplete
 * item or another kind, it returns 0 with ITEM_REFUSED. */
size_t cbor_head_decode(const uint8_t *bytes, size_t size, struct cbor_head *out);

#endif
