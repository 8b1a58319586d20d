/* An HTTP/1.1 server on one or more libuv loops, with TLS and streamed bodies. A request and its handlers stay on one
 * loop. The functions only record what the application wants, and never call a handler before they return. */
#ifndef SHOAL_HTTP_SERVER_H
#define SHOAL_HTTP_SERVER_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/types.h>

#define HTTP_SIZE_UNKNOWN UINT64_MAX
#define HTTP_STREAM_END (-2)
#define HTTP_HEAD_MAX 32768 /* bytes of the target and the headers */
#define HTTP_HEADERS_MAX 256
#define HTTP_ADDRESS_SIZE 64
#define HTTP_ERROR_SIZE 512
#define HTTP_LOOPS_MAX 64

struct buf;
struct uv_loop_s;

struct http_header {
    const char *name, *value;
};

/* It is valid from the handler `head` until the handler `finished` returns. */
struct http_request {
    const char *method;
    const char *target; /* the path and the query, as they were sent */
    const struct http_header *headers;
    size_t header_count;
    bool head_too_large; /* `headers` is empty then */
    uint64_t body_size;  /* HTTP_SIZE_UNKNOWN if the body is chunked */
    const char *client_address;
    const char *tls_version; /* such as "1.3"; NULL without TLS */

    unsigned status; /* of the response, or 0 */
    uint64_t received_bytes, sent_bytes;
    uint64_t started_ns; /* uv_hrtime */

    bool admitted; /* set by the application for an authorized request, which a full server then never evicts */
    void *data;    /* for the application */
};

struct http_handlers {
    /* The application calls http_read_body or responds, now or later. */
    void (*head)(struct http_request *request, void *ctx);
    /* Returns the number of bytes taken. After fewer than `size`, the rest is offered after http_resume. */
    size_t (*body)(struct http_request *request, const uint8_t *bytes, size_t size);
    void (*body_end)(struct http_request *request);
    /* Fills a streamed response, and returns the number of bytes. 0 waits for http_resume, and -1 aborts.
     * HTTP_STREAM_END ends a response of HTTP_SIZE_UNKNOWN. */
    ssize_t (*fill)(struct http_request *request, uint8_t *out, size_t size);
    /* Optional. Continues the line in the access log just before `finished`: words of printable ASCII, each after a
     * space. */
    void (*write_log)(struct http_request *request, struct buf *line);
    /* The response has been sent, or the connection has been lost. It is called once for each call of `head`. */
    void (*finished)(struct http_request *request);
};

struct http_options {
    const char *listen;               /* HOST:PORT, [IPV6]:PORT or :PORT; NULL if the server only adopts connections */
    const char *cert_path, *key_path; /* PEM files, which are read again after a change or SIGHUP; NULL without TLS */
    unsigned connections_max;         /* further clients wait in the listen queue, and evict idle connections */
    unsigned address_connections_max; /* further connections from one address are closed; 0: no limit */
    uint64_t timeout_ms;              /* for a silent client, and for the whole head of a request */
    void (*access_log)(const char *line, size_t size); /* optional; each loop calls it, and it must not block */
    void (*log)(const char *format, ...) __attribute__((format(printf, 1, 2))); /* required with TLS */
    void (*alive)(void); /* optional; the first loop calls it every second or two, unless some loop hangs */
    const struct http_handlers *handlers;
    void *ctx;
};

/* Returns a listening socket and its numeric address, or -1 and a message. `text` is as `listen` above. */
int http_listen(const char *text, char address[HTTP_ADDRESS_SIZE], char error[HTTP_ERROR_SIZE]);

/* Returns NULL and a message on failure. Run the loop once more after a failure, and after http_server_close. */
struct http_server *http_server_open(struct uv_loop_s *loop, const struct http_options *options,
                                     char error[HTTP_ERROR_SIZE]);
/* Also serves connections on this loop, and passes `ctx` to their handler `head`. Call it before any of the loops runs.
 * The limits apply to all loops together. */
bool http_server_add_loop(struct http_server *server, struct uv_loop_s *loop, void *ctx, char error[HTTP_ERROR_SIZE]);
/* Takes over a non-blocking stream socket that leads to the client at `peer`. Call it on the first loop. */
void http_server_adopt(struct http_server *server, int fd, const struct sockaddr_storage *peer, socklen_t peer_size);
/* Stops accepting connections, and closes each one after its current request. Call it on the first loop. */
void http_server_drain(struct http_server *server);
/* Closes all connections, finishes their requests and frees the server. Do not call it from a handler, or while
 * another thread runs one of its loops. */
void http_server_close(struct http_server *server);
/* The numeric HOST:PORT of the listening socket. */
const char *http_server_address(const struct http_server *server);
size_t http_server_connections(const struct http_server *server);

/* Starts the handlers `body` and `body_end`, and sends "100 Continue" if the client expects it. */
void http_read_body(struct http_request *request);
void http_resume(struct http_request *request);

/* Copies a header of the response. Control characters in the value become spaces, and an invalid name is dropped. */
void http_add_header(struct http_request *request, const char *name, const char *value);
/* Takes over `bytes`, which is NULL or from malloc. Any unread part of the request's body is discarded. */
void http_respond(struct http_request *request, unsigned status, void *bytes, size_t size);
/* Takes `size` bytes from the handler `fill`, unless the method or the status forbids a body. Admits the request. */
void http_respond_stream(struct http_request *request, unsigned status, uint64_t size);
/* For an application that writes its response itself, without TLS, and then calls http_abort. The body must have ended.
 */
int http_request_socket(struct http_request *request);
/* Closes the connection. */
void http_abort(struct http_request *request);

#endif
