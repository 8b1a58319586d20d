/* Codes heads without libcbor. test_cbor_head.c compares the two. */
#include <stdbool.h>

#include "node/base/cbor_head_internal.h"

#define SIMPLE_FALSE 20
#define SIMPLE_TRUE 21

size_t cbor_head_encode(enum item_kind kind, uint64_t argument, uint8_t out[CBOR_HEAD_MAX]) {
    if (kind == ITEM_BOOL) {
        argument += SIMPLE_FALSE;
    }
    if (argument < TINY_ARGUMENTS) {
        out[0] = (uint8_t)(kind << MAJOR_SHIFT | argument);
        return 1;
    }
    size_t width = 1;
    out[0] = (uint8_t)(kind << MAJOR_SHIFT | TINY_ARGUMENTS);
    while (width < sizeof(argument) && argument >> 8 * width != 0) {
        width *= 2;
        out[0]++;
    }
    for (size_t i = 0; i < width; i++) {
        out[width - i] = (uint8_t)(argument >> 8 * i);
    }
    return 1 + width;
}

size_t cbor_head_decode(const uint8_t *bytes, size_t size, struct cbor_head *out) {
    const enum item_kind kind = bytes[0] >> MAJOR_SHIFT;
    const unsigned low_bits = bytes[0] & ((1 << MAJOR_SHIFT) - 1);
    if (kind == ITEM_BOOL && (low_bits == SIMPLE_FALSE || low_bits == SIMPLE_TRUE)) {
        *out = (struct cbor_head){.kind = kind, .argument = low_bits == SIMPLE_TRUE};
        return 1;
    }
    *out = (struct cbor_head){.kind = ITEM_REFUSED};
    const size_t head_size = low_bits < TINY_ARGUMENTS ? 1 : 1 + ((size_t)1 << (low_bits - TINY_ARGUMENTS));
    if (kind > ITEM_ARRAY || head_size > CBOR_HEAD_MAX || head_size > size) {
        return 0;
    }

    uint64_t argument = head_size == 1 ? low_bits : 0;
    for (size_t i = 1; i < head_size; i++) {
        argument = argument << 8 | bytes[i];
    }
    const bool has_content = kind == ITEM_BYTES || kind == ITEM_TEXT;
    if (has_content && argument > size - head_size) {
        return 0;
    }
    *out = (struct cbor_head){.kind = kind, .argument = argument, .bytes = has_content ? bytes + head_size : NULL};
    return has_content ? head_size + argument : head_size;
}
