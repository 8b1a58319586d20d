/* Any bytes as a stream of gRPC messages, and as a timeout. A message that is accepted must encode to bytes that decode
 * to the same message. */
#include <string.h>

#include "cli/gateways/etcd/etcd.pb-c.h"
#include "cli/gateways/etcd/grpc/codec.h"
#include "crypto/check.h"
#include "crypto/minmax.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct buf encode(const ProtobufCMessage *message) {
    struct buf out;
    buf_init(&out, SIZE_MAX);
    grpc_write_protobuf(message, &out);
    CHECK(!out.error);
    return out;
}

static void check_round_trip(const ProtobufCMessage *message) {
    struct buf first = encode(message);
    struct grpc_reader reader = {
        .descriptor = message->descriptor, .message_size_max = SIZE_MAX, .bytes = first.bytes, .size = first.size};
    struct grpc_message again;
    CHECK(protobuf_c_message_check(message));
    CHECK(grpc_read_protobuf(&reader, &again) && reader.size == 0);
    struct buf second = encode(again.body);
    CHECK(first.size == second.size && memcmp(first.bytes, second.bytes, first.size) == 0);
    grpc_write_json(message, &first); /* It follows every pointer that an application would. */
    buf_release(&first);
    buf_release(&second);
    http_arena_release(&again.arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const ProtobufCMessageDescriptor *const descriptors[] = {&pb__txn_request__descriptor,
                                                             &pb__watch_request__descriptor};
    for (size_t i = 0; i < 2; i++) {
        struct grpc_reader reader = {
            .descriptor = descriptors[i], .message_size_max = 4096, .bytes = data, .size = size};
        struct grpc_message message;
        while (grpc_read_protobuf(&reader, &message)) {
            CHECK(message.size <= reader.message_size_max && reader.bytes + reader.size == data + size);
            check_round_trip(message.body);
            http_arena_release(&message.arena);
        }
        CHECK((reader.code == GRPC_OK) == (reader.text[0] == '\0'));
    }

    char timeout[16] = "";
    uint64_t timeout_ms;
    memcpy(timeout, data, MIN(size, sizeof(timeout) - 1));
    CHECK(!grpc_parse_timeout(timeout, &timeout_ms) || timeout_ms < (uint64_t)100000000 * 3600000);
    return 0;
}
