/* Any bytes as concatenated JSON messages. A message that is accepted is written again, and must be read as a message
 * with the same protobuf encoding. */
#include <string.h>

#include "cli/gateways/etcd/etcd.pb-c.h"
#include "cli/gateways/etcd/grpc/codec.h"
#include "crypto/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct buf encode(void (*write)(const ProtobufCMessage *, struct buf *), const ProtobufCMessage *message) {
    struct buf out;
    buf_init(&out, SIZE_MAX);
    write(message, &out);
    CHECK(!out.error);
    return out;
}

static void check_round_trip(const ProtobufCMessage *message) {
    struct buf json = encode(grpc_write_json, message);
    struct grpc_reader reader = {
        .descriptor = message->descriptor, .message_size_max = SIZE_MAX, .bytes = json.bytes, .size = json.size};
    struct grpc_message again;
    CHECK(grpc_read_json(&reader, &again) && reader.size == 0);
    struct buf first = encode(grpc_write_protobuf, message), second = encode(grpc_write_protobuf, again.body);
    CHECK(first.size == second.size && memcmp(first.bytes, second.bytes, first.size) == 0);
    buf_release(&json);
    buf_release(&first);
    buf_release(&second);
    http_arena_release(&again.arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    /* The response has the types that no request has. */
    const ProtobufCMessageDescriptor *const descriptors[] = {
        &pb__txn_request__descriptor, &pb__watch_request__descriptor, &pb__status_response__descriptor};
    for (size_t i = 0; i < 3; i++) {
        struct grpc_reader reader = {
            .descriptor = descriptors[i], .message_size_max = 4096, .bytes = data, .size = size};
        struct grpc_message message;
        while (grpc_read_json(&reader, &message)) {
            CHECK(message.size <= reader.message_size_max && reader.bytes + reader.size == data + size);
            check_round_trip(message.body);
            http_arena_release(&message.arena);
        }
        CHECK((reader.code == GRPC_OK) == (reader.size == 0 && reader.text[0] == '\0'));
    }
    return 0;
}
