/*
 * Internal definitions of the network port. The states of a connection:
 *
 *   net_connect ─▶ RESOLVING ─▶ CONNECTING ─▶ OPEN ─net_close─▶ FLUSHING ─▶ LINGERING
 *                      │          ▲  │         │ ▲                 │            │
 *                      │          │  ▼         │ └── accepted      │            │
 *                      │        REOPENING      │                   │            │
 *                      └──────────┬────────────┴───────────────────┴────────────┘
 *                                 ▼
 *                              CLOSING ─▶ CLOSED (freed once no libuv request is pending)
 *
 * REOPENING: connecting to one address failed, and the handle is being closed before the next is tried.
 *
 * FLUSHING: queued bytes are still being sent.
 *
 * LINGERING: all bytes are sent and the write side is shut down. Incoming bytes are read and discarded. Closing a
 * socket with unread bytes would reset the connection, and the peer could lose the last bytes (RFC 1122 §4.2.2.13).
 *
 * The last two states end after NET_CLOSE_MS without progress in sending, or after NET_CLOSE_PERIODS such periods in
 * total.
 */
#ifndef SHOAL_NET_INTERNAL_H
#define SHOAL_NET_INTERNAL_H

#include <bsd/sys/queue.h>
#include <stdbool.h>
#include <uv.h>

#include "node/base/throttle.h"
#include "node/port/net.h"
#include "node/uv/net_addr.h"
#include "node/uv/workers_internal.h"

#define NET_MAGIC 0x6e657430u
#define CONN_MAGIC 0x636f6e6eu
#define LISTENER_MAGIC 0x6c697374u

#define NET_READ_MAX (256 * 1024)
#define NET_READ_ALIGNMENT 64            /* see net_new */
#define NET_LOOP_DECODES_MAX (16 * 1024) /* if more has arrived, a worker reads it */
#define NET_LOOP_SENDS_MAX (128 * 1024)  /* if a bulk connection has more to send, a worker sends it */
#define NET_JOB_BYTES (2 * 1024 * 1024)
#define NET_JOB_PIECES 12
#define NET_CLOSE_MS 1000
#define NET_CLOSE_PERIODS 10
#define NET_ATTEMPT_MS 5000 /* for resolving, and for each address */
#define NET_ATTEMPTS_MAX 8  /* addresses to try for one name */
/* slots kept for local clients, so that remote hosts cannot lock the operator out; at most half of locals_max */
#define NET_LOCAL_RESERVE 64
#define NET_LISTENERS_MAX 8
#define NET_LISTEN_QUEUE_MAX 512
#define NET_ACCEPT_RETRY_MS 100

enum conn_state {
    CONN_RESOLVING,
    CONN_CONNECTING,
    CONN_REOPENING,
    CONN_OPEN,
    CONN_FLUSHING,
    CONN_LINGERING,
    CONN_CLOSING,
    CONN_CLOSED,
    CONN_STATES
};

struct net_segment {
    STAILQ_ENTRY(net_segment) link;
    size_t start;
    size_t end;
    size_t capacity;
    struct net_filler *filler; /* until it has written the bytes */
    uint8_t *bytes;            /* `own`, or a separate buffer, which a filler gets only when it is due */
    uint8_t own[];
};

TAILQ_HEAD(conn_queue, net_conn);

union stream_handle {
    uv_handle_t base;
    uv_stream_t stream;
    uv_tcp_t tcp;
    uv_pipe_t pipe;
};

struct send_job {
    struct worker_job work;
    int fd;
    struct send_piece {
        struct net_filler *filler;
        uint8_t *bytes;
        size_t size;
    } pieces[NET_JOB_PIECES]; /* the first segments */
    unsigned count;
    size_t size, sent;
    int uv_error;
};

struct receive_job {
    struct worker_job work;
    int fd;
    bool (*decode)(void *owner, const uint8_t *bytes, size_t size);
    void *owner;
    size_t size;
    bool has_more; /* the socket is probably not empty */
    int uv_error;
};

struct net_conn {
    uint32_t magic;
    enum conn_state state;
    enum net_kind kind;
    struct net *net;
    const struct net_handler *handler; /* NULL: it has no owner */
    void *owner;
    size_t read_most;
    int status;        /* for the `closed` callback */
    bool no_callbacks; /* rejected at accept, so it has no callbacks */
    bool paused;       /* by net_pause() */
    bool reading;      /* uv_read_start() is in effect */
    bool resolving;    /* `resolve` is pending, so the struct must not be freed */
    bool bulk;         /* it waits for the send rate */
    bool has_waited;   /* for that, so it may send one step */
    bool in_turn;      /* waits in net->turn to be flushed */
    union stream_handle handle;
    uv_connect_t connect;
    uv_write_t write;
    uv_shutdown_t shutdown;
    uv_getaddrinfo_t resolve;
    struct addrinfo *addrs;
    const struct addrinfo *next_addr;
    int attempts;
    STAILQ_HEAD(, net_segment) out;
    size_t unsent;
    size_t in_flight; /* the first bytes of out, given to uv_write */
    size_t left;      /* FLUSHING: unsent bytes at the last check */
    size_t unfilled;  /* segments with a filler */
    struct send_job send_job;
    struct receive_job receive_job;
    int close_periods;
    size_t shared_size; /* of net_share(); 0 if that has failed */
    uint8_t *shared;    /* NULL until the offer is sent */
    struct conn_queue *deadline_queue;
    uint64_t deadline_ms;
    TAILQ_ENTRY(net_conn) turn_link;
    TAILQ_ENTRY(net_conn) deadline_link;
    TAILQ_ENTRY(net_conn) link;
    char name[NET_ADDR_SIZE];
};

struct net_listener {
    uint32_t magic;
    enum net_kind kind;
    struct net *net;
    union stream_handle handle;
    net_accept_cb *accept;
    void *accept_ctx;
    bool starved; /* a connection awaits accept, for lack of memory or of a local slot */
    SLIST_ENTRY(net_listener) link;
};

/* LAN discovery. The arrays are indexed by address family: 0 is IPv4, and 1 is IPv6. */
struct net_discovery {
    uv_udp_t sockets[2];
    bool open[2];
    bool disabled;
    struct net_addr listen; /* address of the PEER listener */
    uv_timer_t timer;       /* joins the group on interfaces that appear later */
    net_discovery_cb *cb;
    void *ctx;
    uint8_t received[NET_DISCOVERY_MAX + 1], sent[NET_DISCOVERY_MAX];
    size_t sent_size;
};

#define NET_SPARE_SEGMENTS 4

struct net {
    uint32_t magic;
    uv_loop_t *loop;
    bool shut;
    uv_prepare_t prepare; /* sends the queued bytes just before the loop polls */
    uv_idle_t idle;       /* keeps the loop from blocking if sending has queued more bytes */
    uv_timer_t timer;     /* the earliest deadline */
    struct conn_queue conns;
    struct conn_queue turn;
    struct conn_queue attempts; /* this and `closings` each use one timeout, so they are sorted by deadline */
    struct conn_queue closings;
    struct conn_queue throttled; /* open connections that wait for the send rate; also sorted */
    struct throttle throttle;
    struct workers workers;
    SLIST_HEAD(, net_listener) listeners;
    LIST_HEAD(, net_lookup) lookups;
    uint32_t conns_max, locals_max;
    uint32_t conn_count, local_count;
    bool local_shared; /* members of local_group may connect to Unix sockets */
    gid_t local_group;
    uint32_t turn_count;
    uint32_t listener_count;
    struct net_discovery discovery;
    char mapped[NET_ADDRESS_SIZE]; /* the outer address that a router forwards to the PEER listener; "": none */
    char *read_buffer;             /* shared, because libuv delivers each read before it requests another buffer */
    struct net_segment *spare[NET_SPARE_SEGMENTS];
    uint32_t spare_count;
};

/* net.c */
void net_on_timer(uv_timer_t *timer); /* handles the deadlines that have passed */

/* net_self.c */
int net_self_append(const struct net_addr *bound, struct net_addresses *list); /* as net_addresses() */
void net_self_format(const struct sockaddr *sa, uint16_t port, char out[NET_ADDRESS_SIZE]);

/* net_discovery.c */
void net_discovery_shut(struct net *n);
/* net_srv.c */
void net_find_shut(struct net *n);

/* net_conn.c */
/* The descriptor of a handle, or -1 if it has none. */
int net_fd_of(const uv_handle_t *handle);
int net_error(int uv_error);
void net_arm(struct net *n);
/* A conn with an initialised, unconnected handle. ERR_NOMEM, ERR_IO. */
int conn_new(struct net *n, enum net_kind kind, enum conn_state state, struct net_conn **ret_conn);
void conn_set_state(struct net_conn *c, enum conn_state to);
int conn_init_handle(struct net_conn *c);
struct net_conn *conn_of(void *data); /* from the `data` of a handle or request */
/* Sets the options of a connected socket. Notify the owner next, and then call conn_start() to begin reading. */
void conn_opened(struct net_conn *c);
void conn_start(struct net_conn *c);
/* Closes the handle; conn_closed() follows, from the loop. */
void conn_destroy(struct net_conn *c, int status);
/* Calls the owner's `closed` callback and frees the connection, unless a name lookup is still pending. */
void conn_closed(struct net_conn *c);
void conn_free(struct net_conn *c);
void conn_set_deadline(struct net_conn *c, struct conn_queue *queue, uint64_t after_ms);
void conn_clear_deadline(struct net_conn *c);
/* Writes as much as the socket accepts at once, and passes the rest to uv_write(). */
void conn_flush(struct net_conn *c);
void conn_write(struct net_conn *c, size_t most);    /* passes filled bytes to uv_write() */
void conn_out_drop(struct net_conn *c, size_t size); /* they have been sent */
void conn_release_filler(struct net_conn *c, struct net_segment *segment);
void conn_update_reading(struct net_conn *c);
void conn_fail(struct net_conn *c, int uv_error);

/* net_offload.c */
void conn_offload_send(struct net_conn *c, size_t most);
void conn_decode(struct net_conn *c, const uint8_t *bytes, size_t size); /* bytes that the loop has read */

/* net_connect.c */
void conn_attempt_failed(struct net_conn *c, int uv_error);

/* net_listen.c */
void listener_accept(struct net_listener *l);

/* net_shared.c */
size_t conn_offer_shared(struct net_conn *c); /* returns the number of queued bytes that it has sent */
void conn_unmap_shared(struct net_conn *c);

#endif
