/* The limits of the gRPC server (I13). Those of a single message are in codec.h. */
#ifndef SHOAL_GRPC_LIMITS_H
#define SHOAL_GRPC_LIMITS_H

#define GRPC_CONNECTIONS_MAX 16384      /* further clients wait in the listen queue */
#define GRPC_HTTP1_CONNECTIONS_MAX 1024 /* of those; further ones are closed */
#define GRPC_STREAMS_MAX 16384          /* on one connection */
#define GRPC_CALLS_MAX 32768
#define GRPC_HEADERS_SIZE_MAX 16384 /* of a call over HTTP/2, counted as in RFC 9113 §6.5.2 */

#define GRPC_HANDSHAKE_MS 10000   /* for TLS, and the first bytes of a request */
#define GRPC_REQUEST_MS 60000     /* for the message of a unary call, and for a silent client of HTTP/1.1 */
#define GRPC_IDLE_MS 600000       /* for an HTTP/2 connection without calls */
#define GRPC_CROWDED_IDLE_MS 1000 /* the same, while clients wait in the listen queue */
#define GRPC_LINGER_MS 5000       /* for the client to close its side */

/* Of all requests that are arriving or being served. Above it, the calls whose input has stalled longest fail. */
#define GRPC_INPUT_BYTES_MAX ((size_t)128 << 20)
#define GRPC_RESPONSE_SIZE_MAX ((size_t)256 << 20)
#define GRPC_CALL_FULL_BYTES ((size_t)512 << 10) /* see grpc_is_full */
/* Of all queued responses. Above it, every call is full, only small responses are queued, and connections close if
 * they have not taken a whole response for GRPC_STALL_MS. */
#define GRPC_OUTPUT_BYTES_MAX ((size_t)384 << 20)
/* Of the responses that one turn of the loop queues. Above it, every call is full until the sockets have had their
 * turn. */
#define GRPC_TURN_BYTES_MAX ((size_t)16 << 20)
#define GRPC_SMALL_RESPONSE_SIZE 4096
#define GRPC_STALL_MS 1000

#endif
