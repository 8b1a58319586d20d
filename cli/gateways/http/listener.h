/* A listening socket on a libuv loop, with the certificate for its connections. It reads the certificate's files again
 * after a change or SIGHUP. */
#ifndef SHOAL_HTTP_LISTENER_H
#define SHOAL_HTTP_LISTENER_H

#include <sys/socket.h>

#include "cli/gateways/http/certificate.h"

struct http_listener_options {
    const char *listen; /* as in struct http_options */
    struct http_tls_files tls;
    void (*log)(const char *format, ...) __attribute__((format(printf, 1, 2))); /* required with TLS */
    /* After true, clients wait in the listen queue until http_listener_resume, or for a second. */
    bool (*is_full)(void *ctx);
    /* Takes over a non-blocking socket. */
    void (*accepted)(void *ctx, int fd, const struct sockaddr_storage *peer, socklen_t peer_size);
    void *ctx;
};

/* Returns NULL and a message on failure. */
struct http_listener *http_listener_open(struct uv_loop_s *loop, const struct http_listener_options *options,
                                         char error[HTTP_ERROR_SIZE]);
void http_listener_resume(struct http_listener *l);
/* Accepts a last batch of clients, and frees the port. */
void http_listener_stop(struct http_listener *l);
/* Run the loop once more afterwards. */
void http_listener_close(struct http_listener *l);

const char *http_listener_address(const struct http_listener *l); /* numeric HOST:PORT */
/* Returns the certificate for new connections without a reference, or NULL without TLS. */
struct http_certificate *http_listener_certificate(const struct http_listener *l);
/* The number of connections that wait to be accepted. Any thread may call it. */
size_t http_listener_queue_length(const struct http_listener *l);

#endif
