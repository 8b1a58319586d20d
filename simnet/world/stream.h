/* One connection of the simulated network: two ends, and a flow of bytes out of each.
 *
 *   none ──accept──▶ open ──net_close──▶ closing ──▶ closed
 *   connecting ─────▶ ┘ ╰── fails, the peer closes ─▶ ┘
 *
 * An end belongs to a net from its creation until its `closed` callback has returned, or, after a crash, until the net
 * is freed. The stream lives as long as one of its ends belongs to a net. */
#ifndef SHOAL_SIM_STREAM_H
#define SHOAL_SIM_STREAM_H

#include "simnet/world/internal.h"

#define SIM_WINDOW (256u * 1024)     /* Bytes in flight or in the receiver's kernel. */
#define SIM_SEGMENT_MAX (64u * 1024) /* Largest delivery, unless flow_extend sends more at once. */
#define SIM_UNSENT_MAX (256u << 20)  /* More means that the node ignores net_unsent(). */
#define SIM_CONNECT_US (10 * SIM_SECOND)
#define SIM_CLOSE_US SIM_SECOND
#define SIM_CUT_MILLIONTHS 30000 /* Chance that a delivery is split at a random byte. */

struct segment {
    STAILQ_ENTRY(segment) next;
    uint8_t *bytes;
    size_t size, capacity;
    size_t taken;     /* Bytes delivered so far. */
    uint64_t made_us; /* Bytes sent at the same instant share a segment. */
    uint64_t at_us;   /* Arrival time, or 0 if not yet in flight. */
};

struct flow {
    STAILQ_HEAD(, segment) segments;
    struct segment *waiting; /* The first segment not yet in flight. */
    size_t unsent;           /* Bytes not yet in flight. */
    size_t flying;           /* Bytes sent and not yet acknowledged. */
    size_t unacknowledged;   /* Part of `flying` that has arrived while the return path is blocked. */
    uint64_t last_at_us;
    struct event arrive;
    bool fin;     /* A FIN follows the last byte. */
    bool stalled; /* The path is blocked or the receiver is off; see flow_retry. */
    bool held;    /* The receiver is not reading. */
    uint64_t stalled_us;
    bool unattended; /* The sender lost power, so nothing is retransmitted. */
};

enum end_state { END_NONE, END_CONNECTING, END_OPEN, END_CLOSING, END_CLOSED };

struct stream;

struct net_conn {
    TAILQ_ENTRY(net_conn) next;
    struct net *net; /* NULL before the end is attached and after it is released. */
    struct stream *stream;
    enum end_state state;
    uint32_t host; /* 0 for a client. */
    bool paused, backed_up, bulk;
    uint64_t stall_us;                 /* Stall timeout, or 0 for the stream's timeout_us. */
    size_t read_most;                  /* Limit of one delivery, or 0 for none. */
    int status;                        /* Passed to `closed`. */
    uint64_t lingers_until_us;         /* After net_close, data that arrives until then is discarded without a reset. */
    const struct net_handler *handler; /* NULL until net_set_owner. */
    void *owner;
    char name[SIM_ADDR_SIZE];
    struct flow out;
    struct event ending, drained, stall;
};

struct stream {
    struct sim *sim;
    enum net_kind kind;
    struct net_conn ends[2]; /* The connecting end and the accepting end. */
    struct event handshake;
    bool accepting; /* The SYN has arrived, and the SYN-ACK is in flight. */
    uint16_t port;
    bool is_in_vpn;
    uint32_t places[2];  /* The hosts' addresses when the connection was made. */
    uint32_t outers[2];  /* The same for their routers, or 0 if it passes none. */
    bool forgotten;      /* A router has dropped its state for this connection. */
    struct blob *shared; /* The memory of net_share, or NULL. */
    uint32_t tries;
    uint64_t deadline_us;
    uint64_t timeout_us; /* The connection breaks after this long without progress. */
};

static inline struct net_conn *end_peer(struct net_conn *c) {
    return c == &c->stream->ends[0] ? &c->stream->ends[1] : &c->stream->ends[0];
}
static inline bool end_alive(const struct net_conn *c) {
    return c->state == END_CONNECTING || c->state == END_OPEN || c->state == END_CLOSING;
}

/* ---- flow.c ------------------------------------------------------------------------------------------------------ */
void flow_init(struct net_conn *from, uint32_t to_host);
void flow_append(struct net_conn *from, const uint8_t *bytes, size_t size);
/* Appends `size` bytes and returns their buffer, which the caller must fill before its next call on this end. */
uint8_t *flow_extend(struct net_conn *from, size_t size);
/* Sends as much as the window allows, and schedules the next arrival. */
void flow_push(struct net_conn *from);
/* Queues a FIN after the last byte. */
void flow_finish(struct net_conn *from);
/* Drops the unsent bytes, because the sender is gone. A FIN follows the bytes in flight, unless `silently`. */
void flow_cut(struct net_conn *from, bool silently);
void flow_drop(struct net_conn *from); /* Discards all data and the FIN. */
/* Re-evaluates the flow after its path may have changed. */
void flow_retry(struct net_conn *from);
/* Resumes delivery when the receiver reads again. */
void flow_unhold(struct net_conn *from);
/* Draws the latency of a packet of this size, including retransmissions. */
uint64_t stream_delay(struct stream *st, const struct net_conn *from, size_t size);
/* Returns whether packets from this end cannot reach the other host. */
bool stream_blocked(const struct stream *st, const struct net_conn *from);
/* Returns the time until which deliveries are held back, or 0. */
uint64_t stream_clogged_until(const struct stream *st, const struct net_conn *from);

/* ---- addresses.c ------------------------------------------------------------------------------------------------- */
struct sim_route {
    uint32_t host; /* 0: the packets are dropped. */
    bool is_in_vpn, is_unknown;
};
struct sim_route sim_route_to(const struct sim_host *from, const char *name);
void stream_bind_route(struct stream *st, struct sim_route route);
/* A connection joins two addresses, so it carries nothing once either of them has changed. */
bool stream_has_moved(const struct stream *st);
void stream_name_source(const struct stream *st, uint16_t port, char out[SIM_ADDR_SIZE]); /* as its acceptor sees it */
void sim_host_format_addr(const struct sim_host *h, uint16_t port, char *out, size_t size);

/* ---- net.c ------------------------------------------------------------------------------------------------------- */
/* Schedules the end's `closed` callback. The earliest call wins. An end that is closing gets status 0. */
void end_fail(struct net_conn *c, int status, uint64_t at_us);

#endif
