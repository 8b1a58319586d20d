/* The state that the files of the gRPC server share. */
#ifndef SHOAL_GRPC_INTERNAL_H
#define SHOAL_GRPC_INTERNAL_H

#include <bsd/sys/queue.h>
#include <uv.h>

#include "cli/gateways/etcd/grpc/codec.h"
#include "cli/gateways/etcd/grpc/limits.h"
#include "cli/gateways/http/listener.h"

#define GRPC_NEVER UINT64_MAX
#define GRPC_READ_SIZE ((size_t)64 * 1024)
#define GRPC_BATCH_SIZE ((size_t)256 * 1024) /* a connection writes about this much in one turn of the loop */
#define GRPC_SNIFF_SIZE 3                    /* "PRI" begins HTTP/2's preface, and no method of HTTP/1.1 */

/* Bytes that wait for one client, and count against a budget. */
struct grpc_charge {
    TAILQ_ENTRY(grpc_charge) link;
    size_t bytes;
    uint64_t since_ms;                         /* when it began, or last became smaller */
    void (*evict)(struct grpc_charge *charge); /* empties it */
};

/* The charges that share a limit. The first one has stalled longest. */
struct grpc_budget {
    TAILQ_HEAD(, grpc_charge) charges;
    size_t bytes;
};

/* ---- calls ------------------------------------------------------------------------------------------------------- */

/*  AWAITED --first message--> SERVED --grpc_end or cancelled--> ENDED
 *     '-------------------------a failure-------------------------^
 * An exchange lives until its transport has sent all of it, or has lost the client. */
enum grpc_phase { GRPC_AWAITED, GRPC_SERVED, GRPC_ENDED };

struct grpc_exchange {
    struct grpc_call call;
    struct grpc_server *server;
    const struct grpc_transport *transport;
    LIST_ENTRY(grpc_exchange) link;
    TAILQ_ENTRY(grpc_exchange) ready_link;
    enum grpc_phase phase;
    bool is_ready;
    bool wants_message, wants_writable;
    bool input_ended;
    uint64_t opened_ms, deadline_ms;

    struct buf input;
    size_t input_at;   /* the bytes before it are decoded */
    size_t held_bytes; /* of the message that the application is working on */
    struct grpc_charge input_charge;

    STAILQ_HEAD(, grpc_chunk) output;
    size_t output_at; /* in the first chunk */
    struct grpc_charge output_charge;

    enum grpc_code code; /* before the end, it is set only if grpc_send has failed */
    char *text;          /* or NULL */
};

/* One encoded response. */
struct grpc_chunk {
    STAILQ_ENTRY(grpc_chunk) link;
    size_t size;
    uint8_t bytes[];
};

/* The way in which a call reaches its client: http2.c or http1.c. None of these calls a handler of the application,
 * except `abort`. */
struct grpc_transport {
    bool reads_after_end; /* `read` needs all of the input */
    bool (*read)(struct grpc_reader *reader, struct grpc_message *out);
    void (*write)(const struct grpc_exchange *x, const ProtobufCMessage *message, struct buf *out);
    void (*input_consumed)(struct grpc_exchange *x, size_t size); /* optional */
    void (*output_queued)(struct grpc_exchange *x);               /* of a stream */
    void (*ended)(struct grpc_exchange *x);
    void (*abort)(struct grpc_exchange *x); /* closes the connection */
};

/* ---- connections ------------------------------------------------------------------------------------------------- */

/*  OPENING --first bytes--> OPEN --all sent--> LINGERING --end of input, or timeout--> CLOSED
 * Any state may skip to a later one. */
enum grpc_state { GRPC_OPENING, GRPC_OPEN, GRPC_LINGERING, GRPC_CLOSED };

struct grpc_connection {
    struct grpc_server *server;
    LIST_ENTRY(grpc_connection) link;
    TAILQ_ENTRY(grpc_connection) dirty_link;
    uv_poll_t poll;
    int fd, events;
    enum grpc_state state;
    bool is_dirty;    /* it may have output */
    bool is_paused;   /* set by the protocol, which can take no more input */
    bool input_ended; /* the client has closed its direction */
    uint64_t closes_at_ms;

    struct grpc_tls_session *tls;         /* or NULL */
    const struct grpc_protocol *protocol; /* while it is OPEN */
    void *session;                        /* of the protocol */
    uint8_t first[GRPC_SNIFF_SIZE];
    size_t first_size;

    struct buf unsent; /* for the socket; no other output is produced until it is empty */
    size_t unsent_at;
    struct grpc_charge charge;
};

/* The consumer of a connection's plain text: http2.c or relay.c. */
struct grpc_protocol {
    bool (*open)(struct grpc_connection *c); /* false refuses the connection */
    /* Returns false to close the connection at once. */
    bool (*input)(struct grpc_connection *c, const uint8_t *bytes, size_t size);
    /* Optional. Without it, the connection closes at the end of its input. */
    void (*input_ended)(struct grpc_connection *c);
    /* Appends output until there is no more, or `out` has GRPC_BATCH_SIZE. Returns false after the last of it. */
    bool (*output)(struct grpc_connection *c, struct buf *out);
    /* Optional. It begins a graceful end if the server turns clients away, or the connection has long been idle. */
    void (*review)(struct grpc_connection *c, uint64_t idle_ms_max);
    void (*close)(struct grpc_connection *c);
};

struct grpc_server {
    struct grpc_options options;
    uv_loop_t *loop;
    uv_idle_t idle; /* active while a call is ready or a connection is dirty */
    uv_timer_t timer;
    int closing_handles;
    struct http_listener *listener;
    struct http_server *http1;
    struct grpc_http2 *http2;
    struct grpc_tls *tls; /* or NULL */
    bool turns_away;

    LIST_HEAD(, grpc_connection) connections;
    TAILQ_HEAD(, grpc_connection) dirty;
    size_t connection_count, dirty_count, relay_count, descriptors_max;

    LIST_HEAD(, grpc_exchange) exchanges;
    TAILQ_HEAD(, grpc_exchange) ready;
    size_t exchange_count, ready_count;

    struct grpc_budget input, output;
    size_t held_bytes; /* of requests that the application is working on */
    size_t turn_bytes; /* queued since the last flush */
    bool was_full;     /* grpc_is_full has returned true because of the sum */
    uint64_t received_bytes, sent_bytes;

    struct buf batch; /* the output of one connection, during its flush */
    uint8_t received[GRPC_READ_SIZE];
};

/* server.c */
void grpc_server_wake(struct grpc_server *s);

/* budget.c */
void grpc_charge_set(struct grpc_budget *budget, struct grpc_charge *charge, size_t bytes, uint64_t now_ms);

/* exchange.c. An exchange begins without a method, and `x` is zeroed. */
void grpc_exchange_init(struct grpc_exchange *x, struct grpc_server *s, const struct grpc_transport *transport);
/* Cancels it, unless it has ended. */
void grpc_exchange_release(struct grpc_exchange *x);
bool grpc_exchange_streams(const struct grpc_exchange *x);
/* Takes note of metadata. The name is in any letter case. */
void grpc_exchange_metadata(struct grpc_exchange *x, const char *name, const char *value);
/* Follows the metadata. Without a method, the exchange fails with `name` in its text. */
void grpc_exchange_start(struct grpc_exchange *x, const struct grpc_method *method, const char *name);
void grpc_exchange_input(struct grpc_exchange *x, const uint8_t *bytes, size_t size);
void grpc_exchange_input_ended(struct grpc_exchange *x);
/* Removes up to `size` bytes of one response from the queue, and returns their number. */
size_t grpc_exchange_output(struct grpc_exchange *x, uint8_t *out, size_t size);
size_t grpc_exchange_output_size(const struct grpc_exchange *x);
size_t grpc_exchange_response_size(const struct grpc_exchange *x); /* of the first one, which must exist */
/* Queues bytes regardless of the limits. `chunk` comes from grpc_chunk_begin, and is empty afterwards. */
void grpc_exchange_queue(struct grpc_exchange *x, struct buf *chunk);
void grpc_chunk_begin(struct buf *out);

/* json_stream.c. It responds with the status 200 and the exchange's output. Returns NULL without memory or a
 * descriptor. */
struct grpc_json_stream *grpc_json_stream_open(struct grpc_exchange *x, struct http_request *request);
void grpc_json_stream_resume(struct grpc_json_stream *stream); /* There is more output, or the call has ended. */
void grpc_json_stream_close(struct grpc_json_stream *stream);
/* Ends and cancels it, unless it has ended. */
void grpc_exchange_fail(struct grpc_exchange *x, enum grpc_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Calls the handlers that are due. */
void grpc_exchanges_run(struct grpc_server *s);
void grpc_exchanges_expire(struct grpc_server *s);

/* connection.c. Takes over the socket. */
void grpc_connection_open(struct grpc_server *s, int fd);
void grpc_connection_close(struct grpc_connection *c);
/* Has the connection flushed in this turn of the loop. */
void grpc_connection_touch(struct grpc_connection *c);
/* Passes plain text to the protocol. Returns false if the connection must close. */
bool grpc_connection_input(struct grpc_connection *c, const uint8_t *bytes, size_t size);
/* Closes the connection after the bytes in `unsent`. */
void grpc_connection_finish(struct grpc_connection *c);
void grpc_connections_flush(struct grpc_server *s);

/* tls.c. It appends the records that it sends to `unsent`. A result of false closes the connection. */
struct grpc_tls *grpc_tls_new(char error[HTTP_ERROR_SIZE]);
void grpc_tls_free(struct grpc_tls *tls); /* NULL is fine */
bool grpc_tls_open(struct grpc_connection *c);
bool grpc_tls_input(struct grpc_connection *c, const uint8_t *bytes, size_t size);
bool grpc_tls_output(struct grpc_connection *c, const uint8_t *bytes, size_t size);
/* Verifies the client's certificate again if the authorities were reloaded. It accepts a connection without TLS. */
bool grpc_tls_is_trusted(struct grpc_connection *c);
void grpc_tls_close(struct grpc_connection *c);

/* http2.c */
extern const struct grpc_protocol grpc_http2_protocol;
struct grpc_http2 *grpc_http2_new(char error[HTTP_ERROR_SIZE]);
void grpc_http2_free(struct grpc_http2 *http2); /* NULL is fine */

/* relay.c */
extern const struct grpc_protocol grpc_relay_protocol;

/* http1.c. The context of the handlers is the server. */
extern const struct http_handlers grpc_http1_handlers;

#endif
