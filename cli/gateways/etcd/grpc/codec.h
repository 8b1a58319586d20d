/* The two encodings of a message: gRPC's length-prefixed protobuf, and protobuf's JSON mapping. */
#ifndef SHOAL_GRPC_CODEC_H
#define SHOAL_GRPC_CODEC_H

#include "cli/gateways/etcd/grpc/server.h"

#define GRPC_PREFIX_SIZE 5                      /* a flag for compression, and the size of the message */
#define GRPC_DEPTH_MAX 64                       /* of messages inside a request */
#define GRPC_DECODE_EXTRA_MAX ((size_t)8 << 20) /* memory for decoding protobuf, beyond the size of the message */
#define GRPC_JSON_VALUES_MAX 32768              /* in one request */
#define GRPC_TOO_LARGE                                                                            \
    "grpc: received message larger than max (%zu vs. %zu)" /* grpc-go's text, which clients match \
                                                            */

/* A cursor over a client's bytes, with a sticky error. */
struct grpc_reader {
    const ProtobufCMessageDescriptor *descriptor;
    size_t message_size_max;
    const uint8_t *bytes; /* the unread ones */
    size_t size;
    size_t decoded_bytes; /* about the memory of the messages that it has returned */
    enum grpc_code code;
    char text[256];
};

/* Returns false. */
bool grpc_reader_fail(struct grpc_reader *reader, enum grpc_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* These two decode the next message. They return false if there is none, or after an error. The first one waits for the
 * rest of a partial message, but the second one needs all of the input. */
bool grpc_read_protobuf(struct grpc_reader *reader, struct grpc_message *out);
bool grpc_read_json(struct grpc_reader *reader, struct grpc_message *out);

void grpc_write_protobuf(const ProtobufCMessage *message, struct buf *out);
void grpc_write_json(const ProtobufCMessage *message, struct buf *out);
/* Replaces bytes that are not UTF-8. */
void grpc_write_json_string(const char *text, struct buf *out);
void grpc_write_text(const char *text, struct buf *out);

/* Parses the value of the header grpc-timeout, and rounds it up. */
bool grpc_parse_timeout(const char *text, uint64_t *ret_timeout_ms);

#endif
