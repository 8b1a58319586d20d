/* Messages in gRPC's framing (PROTOCOL-HTTP2.md of gRPC). protobuf-c limits neither its recursion nor its memory, so
 * this file does. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/etcd/grpc/codec.h"
#include "crypto/count_of.h"

#define MALFORMED "grpc: failed to unmarshal the received message"
#define ALLOCATION_OVERHEAD 16
#define TIMEOUT_DIGITS_MAX 8

bool grpc_reader_fail(struct grpc_reader *reader, enum grpc_code code, const char *format, ...) {
    va_list list;
    va_start(list, format);
    (void)vsnprintf(reader->text, sizeof(reader->text), format, list);
    va_end(list);
    reader->code = code;
    return false;
}

static bool read_varint(const uint8_t **at, const uint8_t *end, uint64_t *out) {
    *out = 0;
    for (unsigned shift = 0; shift < 64 && *at < end; shift += 7) {
        const uint8_t byte = *(*at)++;
        *out |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            return true;
        }
    }
    return false;
}

/* Reads a field up to its content, which is empty for a varint. No field has the number 0. */
static bool read_field_head(const uint8_t **at, const uint8_t *end, uint64_t *ret_tag, uint64_t *ret_size) {
    uint64_t value;
    if (!read_varint(at, end, ret_tag) || *ret_tag >> 3 == 0 || *ret_tag > UINT32_MAX) {
        return false;
    }
    switch (*ret_tag & 7) {
    case PROTOBUF_C_WIRE_TYPE_VARINT:
        *ret_size = 0;
        return read_varint(at, end, &value);
    case PROTOBUF_C_WIRE_TYPE_64BIT:
        *ret_size = 8;
        return true;
    case PROTOBUF_C_WIRE_TYPE_32BIT:
        *ret_size = 4;
        return true;
    case PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED:
        return read_varint(at, end, ret_size);
    default:
        return false;
    }
}

static bool check_depth(struct grpc_reader *reader, const ProtobufCMessageDescriptor *descriptor, const uint8_t *at,
                        const uint8_t *end, unsigned depth) {
    if (depth > GRPC_DEPTH_MAX) {
        return grpc_reader_fail(reader, GRPC_INVALID_ARGUMENT, "the request nests more than %d messages",
                                GRPC_DEPTH_MAX);
    }
    while (at < end) {
        uint64_t tag, size;
        if (!read_field_head(&at, end, &tag, &size) || size > (uint64_t)(end - at)) {
            return grpc_reader_fail(reader, GRPC_INTERNAL, MALFORMED);
        }
        const ProtobufCFieldDescriptor *field =
            protobuf_c_message_descriptor_get_field(descriptor, (unsigned)(tag >> 3));
        const bool nests = field && field->type == PROTOBUF_C_TYPE_MESSAGE;
        if (nests && !check_depth(reader, field->descriptor, at, at + size, depth + 1)) {
            return false;
        }
        at += size;
    }
    return true;
}

struct decoding {
    struct http_arena *arena;
    size_t free_bytes;
    bool exhausted;
};

static void *allocate(void *ctx, size_t size) {
    struct decoding *d = ctx;
    if (size + ALLOCATION_OVERHEAD > d->free_bytes) {
        d->exhausted = true;
        return NULL;
    }
    d->free_bytes -= size + ALLOCATION_OVERHEAD;
    return http_arena_alloc(d->arena, size);
}

static void leave_to_arena(void *ctx, void *memory) {
    (void)ctx, (void)memory;
}

static bool decode(struct grpc_reader *reader, const uint8_t *bytes, size_t size, struct grpc_message *out) {
    *out = (struct grpc_message){.size = size};
    struct decoding d = {.arena = &out->arena, .free_bytes = size + GRPC_DECODE_EXTRA_MAX};
    ProtobufCAllocator allocator = {.alloc = allocate, .free = leave_to_arena, .allocator_data = &d};
    if (!check_depth(reader, reader->descriptor, bytes, bytes + size, 1)) {
        return false;
    }
    out->body = protobuf_c_message_unpack(reader->descriptor, &allocator, size, bytes);
    if (out->body) {
        reader->decoded_bytes += size + GRPC_DECODE_EXTRA_MAX - d.free_bytes;
        return true;
    }
    http_arena_release(&out->arena);
    if (d.exhausted) {
        return grpc_reader_fail(reader, GRPC_RESOURCE_EXHAUSTED, "the request has too many fields");
    }
    return grpc_reader_fail(reader, GRPC_INTERNAL, MALFORMED);
}

bool grpc_read_protobuf(struct grpc_reader *reader, struct grpc_message *out) {
    if (reader->size < GRPC_PREFIX_SIZE) {
        return false;
    }
    if (reader->bytes[0] != 0) {
        return grpc_reader_fail(reader, GRPC_INTERNAL, "grpc: the message is compressed, but has no grpc-encoding");
    }
    const uint8_t *bytes = reader->bytes + GRPC_PREFIX_SIZE;
    const size_t size = get_u32(reader->bytes + 1);
    if (size > reader->message_size_max) {
        return grpc_reader_fail(reader, GRPC_RESOURCE_EXHAUSTED, GRPC_TOO_LARGE, size, reader->message_size_max);
    }
    if (size > reader->size - GRPC_PREFIX_SIZE) {
        return false;
    }
    reader->bytes += GRPC_PREFIX_SIZE + size;
    reader->size -= GRPC_PREFIX_SIZE + size;
    return decode(reader, bytes, size, out);
}

void grpc_write_protobuf(const ProtobufCMessage *message, struct buf *out) {
    const size_t size = protobuf_c_message_get_packed_size(message);
    uint8_t *bytes = buf_extend(out, GRPC_PREFIX_SIZE + size);
    if (bytes) {
        bytes[0] = 0;
        put_u32(bytes + 1, (uint32_t)size);
        (void)protobuf_c_message_pack(message, bytes + GRPC_PREFIX_SIZE);
    }
}

bool grpc_parse_timeout(const char *text, uint64_t *ret_timeout_ms) {
    static const struct {
        char name;
        uint64_t multiplier, divisor;
    } units[] = {{'H', 3600000, 1}, {'M', 60000, 1}, {'S', 1000, 1}, {'m', 1, 1}, {'u', 1, 1000}, {'n', 1, 1000000}};
    const size_t digits = strspn(text, "0123456789");
    if (digits == 0 || digits > TIMEOUT_DIGITS_MAX || strlen(text) != digits + 1) {
        return false;
    }
    for (size_t i = 0; i < COUNT_OF(units); i++) {
        if (text[digits] == units[i].name) {
            *ret_timeout_ms =
                (strtoull(text, NULL, 10) * units[i].multiplier + units[i].divisor - 1) / units[i].divisor;
            return true;
        }
    }
    return false;
}
