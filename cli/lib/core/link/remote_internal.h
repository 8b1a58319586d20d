/* The Noise session of a remote connection. Frames wait in conn->out as plaintext, and are encrypted in batches when
 * the socket can take them and the node has admitted the client. */
#ifndef SHOAL_CLIENT_REMOTE_INTERNAL_H
#define SHOAL_CLIENT_REMOTE_INTERNAL_H

#include "cli/lib/core/link/connection_internal.h"
#include "cli/lib/core/link/remote.h"

struct client_remote {
    struct client_credentials credentials;
    struct access_record record;
    uint64_t expires_ms;
    uint64_t endpoints_revision;
};

struct client_session {
    struct session *noise;
    struct buf wire; /* the bytes for the socket */
    size_t wire_sent;
    size_t plain_size;                /* of the bytes of conn->out that `wire` holds */
    uint8_t id[IDENTITY_PUBLIC_SIZE]; /* of the node, once it has proved its key */
    bool admitted;
};

/* Queues the knock and the first handshake message. On failure the connection fails. */
void client_session_start(struct client_conn *conn);
void client_session_free(struct client_session *session); /* NULL is fine */
/* Passes the decrypted bytes to `plain`, with the connection as its context. On failure the connection fails. */
void client_session_receive(struct client_conn *conn, const uint8_t *bytes, size_t size, session_plain *plain);
/* Returns the next bytes for the socket, or NULL if there are none. May fail the connection. */
const uint8_t *client_session_output(struct client_conn *conn, size_t *ret_size);
/* The socket has taken `size` bytes. Returns the number of bytes of conn->out that have now been sent. */
size_t client_session_sent(struct client_session *session, size_t size);
/* The socket has failed. Fails the connection with the likely cause. */
void client_session_closed(struct client_conn *conn, int status, const char *message);
/* Handles an ACCESS frame. ERR_PROTOCOL. */
int client_session_access(struct client_conn *conn, const struct client_frame *frame);

#endif
