/* Converts between JSON and protobuf-c's structs by their descriptors, as grpc-gateway does with original field names.
 * It knows proto3 with the types bool, int64, uint64, string, bytes, enum and message. */
#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "node/base/utf8.h"
#include "cli/gateways/etcd/grpc/codec.h"
#include "cli/gateways/http/encoding.h"
#include "crypto/check.h"
#include "crypto/minmax.h"

#define NAME_SIZE 64

static size_t value_size(const ProtobufCFieldDescriptor *field) {
    switch (field->type) {
    case PROTOBUF_C_TYPE_BOOL:
    case PROTOBUF_C_TYPE_ENUM:
        return sizeof(int);
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
        return sizeof(uint64_t);
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    default:
        CHECK(field->type == PROTOBUF_C_TYPE_STRING || field->type == PROTOBUF_C_TYPE_MESSAGE);
        return sizeof(void *);
    }
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

struct json_conversion {
    struct grpc_reader *reader;
    struct http_arena *arena;
    unsigned depth;
};

static bool read_message(struct json_conversion *c, const ProtobufCMessageDescriptor *descriptor, const json_t *json,
                         ProtobufCMessage **out);

static bool expected(const struct json_conversion *c, const char *name, const char *type) {
    return grpc_reader_fail(c->reader, GRPC_INVALID_ARGUMENT, "\"%s\" must be %s", name, type);
}

static bool read_integer(const json_t *json, bool is_signed, uint64_t *out) {
    if (json_is_integer(json)) {
        *out = (uint64_t)json_integer_value(json);
        return is_signed || json_integer_value(json) >= 0;
    }
    const char *text = json_string_value(json);
    if (!text || !isdigit((unsigned char)text[is_signed && text[0] == '-'])) {
        return false;
    }
    char *end;
    errno = 0;
    if (is_signed) {
        *out = (uint64_t)strtoll(text, &end, 10);
    } else {
        *out = strtoull(text, &end, 10);
    }
    return errno == 0 && *end == '\0';
}

static bool read_enum(const ProtobufCEnumDescriptor *descriptor, const json_t *json, int *out) {
    if (json_is_integer(json)) {
        *out = (int)json_integer_value(json);
        return *out == json_integer_value(json);
    }
    if (!json_is_string(json)) {
        return false;
    }
    const ProtobufCEnumValue *value = protobuf_c_enum_descriptor_get_value_by_name(descriptor, json_string_value(json));
    if (value) {
        *out = value->value;
    }
    return value != NULL;
}

static bool read_bytes(struct http_arena *arena, const json_t *json, ProtobufCBinaryData *out) {
    if (!json_is_string(json)) {
        return false;
    }
    const size_t size_max = json_string_length(json) / 4 * 3;
    out->data = http_arena_alloc(arena, size_max);
    return http_parse_base64(json_string_value(json), size_max, out->data, &out->len);
}

static bool read_value(struct json_conversion *c, const ProtobufCFieldDescriptor *field, const json_t *json,
                       void *out) {
    switch (field->type) {
    case PROTOBUF_C_TYPE_BOOL:
        *(protobuf_c_boolean *)out = json_is_true(json);
        return json_is_boolean(json) || expected(c, field->name, "true or false");
    case PROTOBUF_C_TYPE_INT64:
        return read_integer(json, true, out) || expected(c, field->name, "a 64-bit integer");
    case PROTOBUF_C_TYPE_UINT64:
        return read_integer(json, false, out) || expected(c, field->name, "an unsigned 64-bit integer");
    case PROTOBUF_C_TYPE_ENUM:
        return read_enum(field->descriptor, json, out) || expected(c, field->name, "a known name or a number");
    case PROTOBUF_C_TYPE_BYTES:
        return read_bytes(c->arena, json, out) || expected(c, field->name, "a string in padded base64");
    case PROTOBUF_C_TYPE_STRING:
        *(char **)out = http_arena_copy(c->arena, json_string_value(json), json_string_length(json));
        return json_is_string(json) || expected(c, field->name, "a string");
    default:
        CHECK(field->type == PROTOBUF_C_TYPE_MESSAGE);
        if (!json_is_object(json)) {
            return expected(c, field->name, "an object");
        }
        return read_message(c, field->descriptor, json, out);
    }
}

static bool read_field(struct json_conversion *c, const ProtobufCFieldDescriptor *field, const json_t *json,
                       char *message) {
    void *member = message + field->offset, *quantifier = message + field->quantifier_offset;
    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
        if (*(uint32_t *)quantifier != 0) {
            return expected(c, field->name, "the only one of its alternatives");
        }
        *(uint32_t *)quantifier = field->id;
    }
    if (field->label != PROTOBUF_C_LABEL_REPEATED) {
        return read_value(c, field, json, member);
    }
    if (!json_is_array(json)) {
        return expected(c, field->name, "an array");
    }

    const size_t count = json_array_size(json);
    char *values = http_arena_alloc(c->arena, count * value_size(field));
    *(size_t *)quantifier = count;
    *(void **)member = values;
    for (size_t i = 0; i < count; i++) {
        if (!read_value(c, field, json_array_get(json, i), values + i * value_size(field))) {
            return false;
        }
    }
    return true;
}

/* A field has its original name, or that name in lowerCamelCase. */
static const json_t *find_field(const json_t *object, const char *name) {
    const json_t *json = json_object_get(object, name);
    if (json) {
        return json;
    }
    char camel[NAME_SIZE];
    size_t size = 0;
    CHECK(strlen(name) < sizeof(camel));
    for (size_t i = 0; name[i]; i++) {
        if (i > 0 && name[i - 1] == '_') {
            camel[size - 1] = (char)toupper((unsigned char)name[i]);
        } else {
            camel[size++] = name[i];
        }
    }
    camel[size] = '\0';
    return json_object_get(object, camel);
}

static bool read_message(struct json_conversion *c, const ProtobufCMessageDescriptor *descriptor, const json_t *json,
                         ProtobufCMessage **out) {
    if (++c->depth > GRPC_DEPTH_MAX) {
        return grpc_reader_fail(c->reader, GRPC_INVALID_ARGUMENT, "the request nests more than %d messages",
                                GRPC_DEPTH_MAX);
    }
    *out = http_arena_alloc(c->arena, descriptor->sizeof_message);
    c->reader->decoded_bytes += descriptor->sizeof_message;
    protobuf_c_message_init(descriptor, *out);
    for (unsigned i = 0; i < descriptor->n_fields; i++) {
        const json_t *value = find_field(json, descriptor->fields[i].name);
        if (!value || json_is_null(value)) {
            continue;
        }
        if (!read_field(c, &descriptor->fields[i], value, (char *)*out)) {
            return false;
        }
    }
    c->depth--;
    return true;
}

struct json_source {
    const struct grpc_reader *reader;
    size_t position, value_count;
};

/* Jansson takes up to 100 times the size of its input, so this ends the input after too many values. It also counts the
 * punctuation inside strings, which base64 does not have. */
static size_t bytes_wanted(void *out, size_t size, void *ctx) {
    struct json_source *source = ctx;
    const uint8_t *bytes = source->reader->bytes + source->position;
    if (source->value_count > GRPC_JSON_VALUES_MAX) {
        return 0;
    }
    size = MIN(size, source->reader->size - source->position);
    for (size_t i = 0; i < size; i++) {
        source->value_count += bytes[i] == ',' || bytes[i] == '[' || bytes[i] == '{';
    }
    memcpy(out, bytes, size);
    source->position += size;
    return size;
}

static json_t *parse(struct grpc_reader *reader) {
    struct json_source source = {.reader = reader};
    json_error_t error;
    json_t *json = json_load_callback(bytes_wanted, &source, JSON_DISABLE_EOF_CHECK | JSON_DECODE_ANY, &error);
    if (json) {
        CHECK(error.position > 0 && (size_t)error.position <= reader->size);
        reader->bytes += error.position;
        reader->size -= (size_t)error.position;
    } else if (source.value_count > GRPC_JSON_VALUES_MAX) {
        (void)grpc_reader_fail(reader, GRPC_RESOURCE_EXHAUSTED, "the request has more than %d JSON values",
                               GRPC_JSON_VALUES_MAX);
    } else {
        (void)grpc_reader_fail(reader, GRPC_INVALID_ARGUMENT, "the request is not JSON: %s", error.text);
    }
    return json;
}

static bool convert(struct grpc_reader *reader, const json_t *json, struct grpc_message *out) {
    struct json_conversion c = {.reader = reader, .arena = &out->arena};
    if (!json_is_object(json) && !json_is_null(json)) {
        return grpc_reader_fail(reader, GRPC_INVALID_ARGUMENT, "the request must be a JSON object");
    }
    if (!read_message(&c, reader->descriptor, json, &out->body)) {
        return false;
    }
    out->size = protobuf_c_message_get_packed_size(out->body);
    reader->decoded_bytes += out->size;
    if (out->size > reader->message_size_max) {
        return grpc_reader_fail(reader, GRPC_RESOURCE_EXHAUSTED, GRPC_TOO_LARGE, out->size, reader->message_size_max);
    }
    return true;
}

bool grpc_read_json(struct grpc_reader *reader, struct grpc_message *out) {
    while (reader->size > 0 && isspace(reader->bytes[0])) {
        reader->bytes++;
        reader->size--;
    }
    if (reader->size == 0) {
        return false;
    }
    json_t *json = parse(reader);
    if (!json) {
        return false;
    }
    *out = (struct grpc_message){0};
    const bool converted = convert(reader, json, out);
    json_decref(json);
    if (!converted) {
        http_arena_release(&out->arena);
    }
    return converted;
}

/* ---- writing, without a tree that would take several times the memory of a large response -------------------------
 */

void grpc_write_text(const char *text, struct buf *out) {
    buf_append(out, text, strlen(text));
}

void grpc_write_json_string(const char *text, struct buf *out) {
    const char *end = text + strlen(text);
    grpc_write_text("\"", out);
    while (text < end) {
        const size_t size = utf8_size(text, (size_t)(end - text));
        const char escaped[] = {'\\', *text};
        char code[sizeof("\\u0000")];
        if (size == 0 || (unsigned char)*text < ' ') {
            (void)snprintf(code, sizeof(code), "\\u%04x", size == 0 ? 0xfffd : (unsigned char)*text);
            grpc_write_text(code, out);
        } else if (*text == '"' || *text == '\\') {
            buf_append(out, escaped, sizeof(escaped));
        } else {
            buf_append(out, text, size);
        }
        text += MAX(size, 1);
    }
    grpc_write_text("\"", out);
}

static void write_bytes(const ProtobufCBinaryData *bytes, struct buf *out) {
    const size_t size = HTTP_BASE64_SIZE(bytes->len);
    char *text = (char *)buf_extend(out, 1 + size);
    if (text) {
        text[0] = '"';
        http_base64(bytes->data, bytes->len, text + 1);
        text[size] = '"'; /* replaces the terminator */
    }
}

static void write_enum(const ProtobufCEnumDescriptor *descriptor, int number, struct buf *out) {
    const ProtobufCEnumValue *value = protobuf_c_enum_descriptor_get_value(descriptor, number);
    char text[sizeof("-2147483648")];
    if (value) {
        grpc_write_json_string(value->name, out);
    } else {
        (void)snprintf(text, sizeof(text), "%d", number);
        grpc_write_text(text, out);
    }
}

static void write_value(const ProtobufCFieldDescriptor *field, const void *value, struct buf *out) {
    char text[sizeof("\"-9223372036854775808\"")];
    switch (field->type) {
    case PROTOBUF_C_TYPE_BOOL:
        grpc_write_text(*(const protobuf_c_boolean *)value ? "true" : "false", out);
        break;
    case PROTOBUF_C_TYPE_INT64:
        (void)snprintf(text, sizeof(text), "\"%" PRId64 "\"", *(const int64_t *)value);
        grpc_write_text(text, out);
        break;
    case PROTOBUF_C_TYPE_UINT64:
        (void)snprintf(text, sizeof(text), "\"%" PRIu64 "\"", *(const uint64_t *)value);
        grpc_write_text(text, out);
        break;
    case PROTOBUF_C_TYPE_ENUM:
        write_enum(field->descriptor, *(const int *)value, out);
        break;
    case PROTOBUF_C_TYPE_BYTES:
        write_bytes(value, out);
        break;
    case PROTOBUF_C_TYPE_STRING:
        grpc_write_json_string(*(char *const *)value, out);
        break;
    default:
        CHECK(field->type == PROTOBUF_C_TYPE_MESSAGE);
        grpc_write_json(*(ProtobufCMessage *const *)value, out);
    }
}

/* A field with its default value is omitted, unless it is the chosen alternative of a oneof. */
static bool is_present(const ProtobufCFieldDescriptor *field, const char *message) {
    const void *member = message + field->offset, *quantifier = message + field->quantifier_offset;
    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
        return *(const uint32_t *)quantifier == field->id;
    }
    if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        return *(const size_t *)quantifier > 0;
    }
    if (field->type == PROTOBUF_C_TYPE_BYTES) {
        return ((const ProtobufCBinaryData *)member)->len > 0;
    }
    if (field->type == PROTOBUF_C_TYPE_STRING) {
        const char *text = *(char *const *)member;
        return text && text[0];
    }
    return memcmp(member, &(uint64_t){0}, value_size(field)) != 0;
}

static void write_field(const ProtobufCFieldDescriptor *field, const char *message, struct buf *out) {
    const void *member = message + field->offset, *quantifier = message + field->quantifier_offset;
    grpc_write_text("\"", out);
    grpc_write_text(field->name, out);
    grpc_write_text("\":", out);
    if (field->label != PROTOBUF_C_LABEL_REPEATED) {
        write_value(field, member, out);
        return;
    }
    for (size_t i = 0; i < *(const size_t *)quantifier; i++) {
        grpc_write_text(i == 0 ? "[" : ",", out);
        write_value(field, *(char *const *)member + i * value_size(field), out);
    }
    grpc_write_text("]", out);
}

void grpc_write_json(const ProtobufCMessage *message, struct buf *out) {
    const char *separator = "";
    grpc_write_text("{", out);
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        if (is_present(field, (const char *)message)) {
            grpc_write_text(separator, out);
            write_field(field, (const char *)message, out);
            separator = ",";
        }
    }
    grpc_write_text("}", out);
}
