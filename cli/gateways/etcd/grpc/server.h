/* A server for protobuf services on one libuv loop. One port serves gRPC over HTTP/2, and the same methods as JSON over
 * HTTP/1.1, with or without TLS. The functions never call a handler before they return. */
#ifndef SHOAL_GRPC_SERVER_H
#define SHOAL_GRPC_SERVER_H

#include <protobuf-c/protobuf-c.h>

#include "cli/gateways/http/arena.h"
#include "cli/gateways/http/server.h"
#include "node/base/buf.h"

enum grpc_code {
    GRPC_OK = 0,
    GRPC_CANCELLED = 1,
    GRPC_UNKNOWN = 2,
    GRPC_INVALID_ARGUMENT = 3,
    GRPC_DEADLINE_EXCEEDED = 4,
    GRPC_NOT_FOUND = 5,
    GRPC_PERMISSION_DENIED = 7,
    GRPC_RESOURCE_EXHAUSTED = 8,
    GRPC_FAILED_PRECONDITION = 9,
    GRPC_ABORTED = 10,
    GRPC_OUT_OF_RANGE = 11,
    GRPC_UNIMPLEMENTED = 12,
    GRPC_INTERNAL = 13,
    GRPC_UNAVAILABLE = 14,
    GRPC_DATA_LOSS = 15
};

/* A call belongs to the application from its first message until grpc_end or the handler `cancelled`. */
struct grpc_call {
    const struct grpc_method *method;
    void *ctx;     /* from the options */
    bool has_flag; /* the request has the metadata `flag_name` with the value "true" */
    void *data;    /* for the application; NULL at the first message */
};

/* A decoded request. The application takes over the arena, which holds all of the message. */
struct grpc_message {
    ProtobufCMessage *body;
    size_t size; /* in its protobuf encoding */
    struct http_arena arena;
};

struct grpc_handlers {
    /* A stream gets its next message only after grpc_receive, and not while its own queue of responses is full. */
    void (*received)(struct grpc_call *call, struct grpc_message *message);
    /* Streams only: the client has sent its last message. It follows a grpc_receive. */
    void (*input_ended)(struct grpc_call *call);
    /* Streams only, and optional: grpc_is_full has returned true, and would now return false. */
    void (*writable)(struct grpc_call *call);
    /* The client has gone, its deadline has passed, it has sent a malformed message, it exceeds a limit, or the server
     * closes. The call has ended, so do not pass it to any function. */
    void (*cancelled)(struct grpc_call *call);
};

struct grpc_method {
    const char *name;          /* such as "/etcdserverpb.KV/Range" */
    const char *json_paths[2]; /* after one of `json_prefixes`, such as "/kv/range"; the second may be NULL */
    const ProtobufCMessageDescriptor *request;
    bool streams; /* in both directions */
    const struct grpc_handlers *handlers;
    const void *data; /* for the application */
    bool is_endless;  /* The stream runs until it fails, or until its client leaves. */
};

struct grpc_page {
    const char *query; /* of the request, from its question mark on, or empty; set by the server */
    unsigned status;
    const char *content_type;
    struct buf body; /* initialized by the server */
};

struct grpc_options {
    const char *listen;               /* as in struct http_options */
    const char *cert_path, *key_path; /* PEM files, which are read again after a change or SIGHUP; NULL without TLS */
    const char *client_ca_path;       /* every client needs a certificate that one of these has signed; or NULL */
    const struct grpc_method *methods;
    size_t method_count;
    const char *const *json_prefixes; /* such as "/v3"; ends with NULL */
    const char *flag_name;            /* see struct grpc_call */
    size_t message_size_max;          /* of a request, in its protobuf encoding */
    /* Serves a GET or HEAD over HTTP/1.1. `path` has no query. Returns false if there is no such page. */
    bool (*page)(void *ctx, const char *path, struct grpc_page *out);
    void (*log)(const char *format, ...) __attribute__((format(printf, 1, 2)));
    void *ctx;
};

struct grpc_usage {
    size_t connections, calls;
    uint64_t queued_bytes, received_bytes, sent_bytes;
};

/* Raises the process's limit of open files. Returns NULL and a message on failure. Run the loop once more after a
 * failure, and after grpc_server_close. */
struct grpc_server *grpc_server_open(struct uv_loop_s *loop, const struct grpc_options *options,
                                     char error[HTTP_ERROR_SIZE]);
/* Cancels all calls, and frees the server. Do not call it from a handler. */
void grpc_server_close(struct grpc_server *server);
/* While this is set, the server sends GOAWAY on its HTTP/2 connections, closes them when their unary calls have ended,
 * and closes new ones before its SETTINGS, so that clients use another server. HTTP/1.1 is still served. */
void grpc_server_turn_away(struct grpc_server *server, bool turns_away);
const char *grpc_server_address(const struct grpc_server *server); /* numeric HOST:PORT */
bool grpc_server_is_loopback(const struct grpc_server *server);
void grpc_server_usage(const struct grpc_server *server, struct grpc_usage *out);

/* Requests the next message of a stream. */
void grpc_receive(struct grpc_call *call);
/* Encodes and queues a response. A unary call has one, unless it fails. A response that exceeds a limit fails the call,
 * and returns false: that status replaces GRPC_OK in grpc_end, and `cancelled` follows if the call stays open. */
bool grpc_send(struct grpc_call *call, const ProtobufCMessage *message);
/* Whether the client, or all clients together, have so much unread data that the application should wait for
 * `writable`. */
bool grpc_is_full(struct grpc_call *call);
/* Ends the call after the queued responses. No handler is called for it afterwards. `text` is copied, and may be NULL.
 */
void grpc_end(struct grpc_call *call, enum grpc_code code, const char *text);

#endif
