/* Codes heads with libcbor. One call of its streaming decoder yields one item. */
#include <cbor/encoding.h>
#include <cbor/streaming.h>

#include "node/base/cbor_head_internal.h"

/* The callbacks of libcbor 0.9 take another type, which differs from size_t on macOS. */
#if CBOR_MAJOR_VERSION == 0 && CBOR_MINOR_VERSION < 9
typedef size_t item_length;
#else
typedef uint64_t item_length;
#endif

size_t cbor_head_encode(enum item_kind kind, uint64_t argument, uint8_t out[CBOR_HEAD_MAX]) {
    switch (kind) {
    case ITEM_UINT:
        return cbor_encode_uint(argument, out, CBOR_HEAD_MAX);
    case ITEM_NEGATIVE:
        return cbor_encode_negint(argument, out, CBOR_HEAD_MAX);
    case ITEM_BYTES:
        return cbor_encode_bytestring_start(argument, out, CBOR_HEAD_MAX);
    case ITEM_TEXT:
        return cbor_encode_string_start(argument, out, CBOR_HEAD_MAX);
    case ITEM_ARRAY:
        return cbor_encode_array_start(argument, out, CBOR_HEAD_MAX);
    case ITEM_BOOL:
        return cbor_encode_bool(argument, out, CBOR_HEAD_MAX);
    default:
        return 0;
    }
}

static void on_uint8(void *item, uint8_t v) {
    *(struct cbor_head *)item = (struct cbor_head){.kind = ITEM_UINT, .argument = v};
}
static void on_uint16(void *item, uint16_t v) {
    *(struct cbor_head *)item = (struct cbor_head){.kind = ITEM_UINT, .argument = v};
}
static void on_uint32(void *item, uint32_t v) {
    *(struct cbor_head *)item = (struct cbor_head){.kind = ITEM_UINT, .argument = v};
}
static void on_uint64(void *item, uint64_t v) {
    *(struct cbor_head *)item = (struct cbor_head){.kind = ITEM_UINT, .argument = v};
}
static void on_negint8(void *item, uint8_t v) {
    *(struct cbor_head *)item = (struct cbor_head){.kind = ITEM_NEGATIVE, .argument = v};
}
static void on_negint16(void *item, uint16_t v) {
    *(struct cbor_head *)item = (struct cbor_head){.kind = ITEM_NEGATIVE, .argument = v};
}
static void on_negint32(void *item, uint32_t v) {
    *(struct cbor_head *)item = (struct cbor_head){.kind = ITEM_NEGATIVE, .argument = v};
}
static void on_negint64(void *item, uint64_t v) {
    *(struct cbor_head *)item = (struct cbor_head){.kind = ITEM_NEGATIVE, .argument = v};
}
static void on_bytes(void *item, cbor_data bytes, item_length size) {
    *(struct cbor_head *)item = (struct cbor_head){.kind = ITEM_BYTES, .argument = size, .bytes = bytes};
}
static void on_text(void *item, cbor_data bytes, item_length size) {
    *(struct cbor_head *)item = (struct cbor_head){.kind = ITEM_TEXT, .argument = size, .bytes = bytes};
}
static void on_array(void *item, item_length count) {
    *(struct cbor_head *)item = (struct cbor_head){.kind = ITEM_ARRAY, .argument = count};
}
static void on_bool(void *item, bool v) {
    *(struct cbor_head *)item = (struct cbor_head){.kind = ITEM_BOOL, .argument = v};
}

/* The null callbacks leave the item ITEM_REFUSED. */
static const struct cbor_callbacks item_callbacks = {
    .uint8 = on_uint8,
    .uint16 = on_uint16,
    .uint32 = on_uint32,
    .uint64 = on_uint64,
    .negint8 = on_negint8,
    .negint16 = on_negint16,
    .negint32 = on_negint32,
    .negint64 = on_negint64,
    .byte_string_start = cbor_null_byte_string_start_callback,
    .byte_string = on_bytes,
    .string = on_text,
    .string_start = cbor_null_string_start_callback,
    .indef_array_start = cbor_null_indef_array_start_callback,
    .array_start = on_array,
    .indef_map_start = cbor_null_indef_map_start_callback,
    .map_start = cbor_null_map_start_callback,
    .tag = cbor_null_tag_callback,
    .float2 = cbor_null_float2_callback,
    .float4 = cbor_null_float4_callback,
    .float8 = cbor_null_float8_callback,
    .undefined = cbor_null_undefined_callback,
    .null = cbor_null_null_callback,
    .boolean = on_bool,
    .indef_break = cbor_null_indef_break_callback,
};

size_t cbor_head_decode(const uint8_t *bytes, size_t size, struct cbor_head *out) {
    *out = (struct cbor_head){.kind = ITEM_REFUSED};
    const struct cbor_decoder_result result = cbor_stream_decode(bytes, size, &item_callbacks, out);
    if (result.status != CBOR_DECODER_FINISHED) {
        out->kind = ITEM_REFUSED;
    }
    return out->kind == ITEM_REFUSED ? 0 : result.read;
}
