/* Connections to nodes, and the channels on them. A channel carries one attempt of one request.
 *
 *   NEW ──output CONNECT──▶ CONNECTING ──▶ NEGOTIATING ──▶ READY ──▶ CLOSING ──output CLOSE──▶ freed
 *                                                                     ▲ from every state
 *
 * One connection carries all channels to a node (node/wire/multiplex.h), except those of separate calls. A connection
 * to a swarm below PROTOCOL_OLDEST takes no further channels once it is ready, so each request sees the present
 * version. */
#ifndef SHOAL_CLIENT_CONNECTION_INTERNAL_H
#define SHOAL_CLIENT_CONNECTION_INTERNAL_H

#include "cli/lib/core/link/frames_internal.h"
#include "cli/lib/core/link/pacer_internal.h"

enum client_channel_state {
    CHANNEL_DETACHED, /* it may be attached */
    CHANNEL_WAITING,  /* for its connection */
    CHANNEL_OPEN,
    CHANNEL_ENDED /* by its last response, or by `status`; responses may still be queued */
};

struct client_channel {
    struct client_op *op; /* scheduled whenever the channel changes */
    enum client_channel_state state;
    struct client_conn *conn; /* while it is waiting or open */
    uint32_t node;            /* of its last attachment */
    int status;               /* of the connection's failure */
    char *message;            /* about that failure; may be NULL */
    uint64_t id;
    enum client_kind request;
    bool has_response;
    bool sends_stream;                 /* END has yet to be sent */
    bool blocked;                      /* its owner waits for client_channel_writable */
    size_t paced_bytes;                /* the rest of its body, if that is paced */
    uint64_t credit;                   /* for its stream */
    uint64_t window, queued, consumed; /* bytes of responses: allowed, in the queue, and not yet returned as credit */
    uint64_t sends_at_ms;              /* by the bandwidth limit */
    uint64_t active_ms;                /* of the last progress in either direction */
    uint64_t held_ms;                  /* how long the node may hold back its response */
    STAILQ_HEAD(, client_frame) responses;
    TAILQ_ENTRY(client_channel) waiting_link;
};

enum client_conn_state {
    CLIENT_CONN_NEW,
    CLIENT_CONN_CONNECTING,
    CLIENT_CONN_NEGOTIATING,
    CLIENT_CONN_READY,
    CLIENT_CONN_CLOSING
};

struct client_conn {
    struct client *client;
    enum client_conn_state state;
    uint32_t node;
    bool awaits_swarm;  /* The response to SWARM_ID precedes that to MULTIPLEX. */
    bool is_stopping;   /* Its node has sent a refusal for that reason. */
    bool is_separate;   /* as in struct client_call_params */
    bool has_history;   /* Its node has SOCKET_HISTORY. */
    bool has_old_swarm; /* Its node has reported a protocol below PROTOCOL_OLDEST. */
    void *socket;
    struct client_session *session; /* of a remote connection, once its socket has connected */
    LIST_ENTRY(client_conn) link;
    TAILQ_ENTRY(client_conn) output_link;
    bool has_output;
    bool announced; /* the driver knows it */

    struct buf out;
    size_t out_sent;
    bool socket_full;
    bool has_blocked; /* a channel waits for space in `out` */
    struct frame_assembler in;
    struct client_memory *memory; /* shared with its node, or NULL */

    TAILQ_HEAD(, client_channel) waiting;
    struct client_channel **open; /* sorted by id */
    size_t open_count, open_capacity;
    uint64_t last_id, sending_id, receiving_id;
    uint64_t shared_window, shared_until_ms; /* limits the windows of all downloads; see channel.c */

    struct timer timer, race_timer;
    uint64_t received_ms, pinged_ms; /* pinged_ms is 0 unless a response to PING is due */
    struct client_pacer pacer;
};

/* ---- connection_channels.c ---- */

/* Queues the connection for client_conns_next_output. */
void client_conn_mark_output(struct client_conn *conn);
/* Returns the open channel with this id, or NULL. */
struct client_channel *client_conn_channel(const struct client_conn *conn, uint64_t id);
/* Whether its node is stopping, and no longer waits for this client. */
bool client_conn_may_end(const struct client_conn *conn);
/* Takes a waiting or open channel off its connection. */
void client_conn_remove_channel(struct client_channel *channel);
/* Closes the connections that have no channel and get no new ones, apart from `kept`, which may be NULL. */
void client_close_unused(struct client *client, const struct client_conn *kept);
/* Sends new requests to the next node, unless they already avoid this one. */
void client_avoid_node(struct client *client, uint32_t node);
/* Ends the connection and its channels. `message` may be NULL. */
void client_conn_fail(struct client_conn *conn, int status, const char *message);

/* ---- connection.c ---- */

/* Returns a connection to the current node that can take another channel, or NULL if memory runs out. */
struct client_conn *client_conn_find(struct client *client, bool is_separate);
void client_conn_handle(struct client_conn *conn, const struct client_event *event);
bool client_conns_next_output(struct client *client, struct client_output *out);
void client_conn_free(struct client_conn *conn);
/* Queues a frame. If that fails, the connection fails. */
void client_conn_send(struct client_conn *conn, const struct client_message *message);
void client_conn_send_encoded(struct client_conn *conn, const uint8_t *frames, size_t size);
/* Gives a waiting channel its id. ERR_NOMEM. */
int client_conn_open_channel(struct client_conn *conn, struct client_channel *channel);

/* ---- shared_memory.c; `m` may be NULL unless it is that of a frame ---- */

void client_memory_attach(struct client_conn *conn, const struct client_mapping *mapping);
void client_memory_detach(struct client_memory *m); /* its connection is being freed */
/* Turns SHARED_DATA into DATA that points into its slot. ERR_PROTOCOL. */
int client_memory_resolve(struct client_memory *m, struct client_frame *frame);
void client_memory_free_slot(struct client_memory *m, uint32_t slot);
/* Queues FREE_SLOTS if slots were freed since the last one. */
void client_memory_report(struct client_memory *m);

/* ---- channel.c ---- */

void client_channel_init(struct client_channel *channel, struct client_op *op);
/* Abandons its request, drops its responses and leaves it detached. */
void client_channel_reset(struct client_channel *channel);
int client_channel_attach(struct client_channel *channel, bool is_separate); /* ERR_NOMEM */
/* Begins the request on a ready connection. `frame` is the encoded request, and `open` needs no id. */
void client_channel_open(struct client_channel *channel, struct multiplex_open open, enum client_kind request,
                         bool has_stream, const struct buf *frame);
/* The bytes of content that client_channel_send accepts now. */
size_t client_channel_writable(struct client_channel *channel);
/* Sends DATA or END. */
void client_channel_send(struct client_channel *channel, const struct client_message *message);
/* Takes the next response, which the caller then owns, and returns its credit to the node. NULL if there is none. */
struct client_frame *client_channel_take(struct client_channel *channel);

#endif
