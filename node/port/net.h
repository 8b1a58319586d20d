/*
 * The network port: byte-stream connections. A PEER listener uses TCP. A LOCAL listener is a Unix socket in the data
 * directory, protected by file permissions. All calls and callbacks but `decode` and `fill` run on the loop thread, and
 * a callback is never made from inside the call that causes it.
 *
 *   net_connect ─▶ connected(0) ─▶ received* ─▶ closed       (only closed if connecting fails)
 *   accepted    ─▶                 received* ─▶ closed
 *
 * A connection stays valid until its `closed` callback returns. `closed` is called exactly once for every connection
 * that has an owner, and it is the only callback after net_close().
 */
#ifndef SHOAL_NET_H
#define SHOAL_NET_H

#include <stddef.h>
#include <stdbool.h>
#include <stdint.h>

struct net;
struct net_conn;

enum net_kind { NET_PEER, NET_LOCAL };

#define NET_EXTEND_MAX (128 * 1024)
#define NET_DISCOVERY_MAX 1024
/*
 * A peer connection fails if the remote machine sends nothing for this long, not even a TCP acknowledgement, or if its
 * receive window stays closed. The peer is then down or hung, or a router has dropped the connection's state.
 */
#define NET_STALL_MS 4000
#define NET_CONNS_MAX 8192 /* beyond this, accepted connections are closed at once */

/* The callbacks through which a connection reports to its owner. */
struct net_handler {
    void (*connected)(void *owner, struct net_conn *c); /* after net_connect(); NULL if accepted */
    void (*received)(void *owner, struct net_conn *c, const uint8_t *bytes, size_t size); /* at most 256 KiB a call */
    void (*drained)(void *owner, struct net_conn *c);            /* the send queue has become empty; may be NULL */
    void (*closed)(void *owner, struct net_conn *c, int status); /* ERR_CLOSED, ERR_UNREACHABLE, ERR_IO; 0: net_close */
    /* If set, these two replace `received`. `decode` may run on another thread, until `closed`. It may share data only
     * with `decoded`, which never runs at the same time. That follows on the loop with the number of bytes, at the
     * latest when `decode` returns true or no more bytes have arrived. The connection cannot be paused, limited or
     * handed on. */
    bool (*decode)(void *owner, const uint8_t *bytes, size_t size);
    void (*decoded)(void *owner, struct net_conn *c, size_t size);
};
/* The handler must outlive the connection. An owner may hand the connection to another, even from within `received`. */
void net_set_owner(struct net_conn *c, const struct net_handler *handler, void *owner);

/* Must call net_set_owner() to keep the connection. A connection without an owner is closed. */
typedef void net_accept_cb(void *ctx, struct net_conn *c);
/*
 * `addr` is "host:port" for NET_PEER, where port 0 selects a free port, and a path for NET_LOCAL. `ret_addr`, unless
 * NULL, receives the bound "host:port". Errors: ERR_IN_USE, ERR_INVALID, ERR_REFUSED (a privileged port), ERR_IO.
 */
int net_listen(struct net *n, enum net_kind kind, const char *addr, net_accept_cb *accept, void *ctx, char *ret_addr,
               size_t ret_addr_size);

#define NET_ADDRESSES_MAX 31
#define NET_ADDRESS_SIZE 64

struct net_addresses {
    uint32_t count;
    bool has_mapped; /* The first is not the machine's: its router forwards it, at the operator's request. */
    char addrs[NET_ADDRESSES_MAX][NET_ADDRESS_SIZE]; /* "host:port"; unused bytes are zero */
};
/*
 * Lists the addresses at which other nodes may reach the PEER listener, the most likely first. For a wildcard listener,
 * they change with the interfaces. Errors: ERR_NOT_FOUND (no interface has an address), ERR_IO.
 */
int net_addresses(struct net *n, struct net_addresses *out);
/* The local host of an open PEER connection, with the port of that listener. Errors as above. */
int net_local_address(const struct net_conn *c, char out[NET_ADDRESS_SIZE]);
/*
 * Starts connecting to a PEER address. Names are resolved off the loop. The caller must set an owner at once. Errors:
 * ERR_INVALID (malformed address), ERR_BUSY (NET_CONNS_MAX are open), ERR_NOMEM.
 */
int net_connect(struct net *n, const char *addr, struct net_conn **ret_conn);
/* Looks up the SRV records of a domain, off the loop. `found` is called later for each address, "host:port". If there
 * is none, `not_found` gets the DNS name and the cause. A call does nothing while the same domain is being looked up.
 */
typedef void net_found_cb(void *ctx, const char *addr);
typedef void net_not_found_cb(void *ctx, const char *name, const char *cause);
void net_find(struct net *n, const char *domain, net_found_cb *found, net_not_found_cb *not_found, void *ctx);
/*
 * LAN discovery datagrams, for nodes that have lost contact with each other. Datagrams may be lost, a node receives its
 * own, and any host can send one. Without a suitable network, none are received. Only the network of the PEER listener
 * is used, so that listener must exist first. Call net_discovery_listen() before net_discovery_send(); a later call
 * replaces the callback.
 */
typedef void net_discovery_cb(void *ctx, const uint8_t *bytes, size_t size);
void net_discovery_listen(struct net *n, net_discovery_cb *on_datagram, void *ctx);
void net_discovery_send(struct net *n, const uint8_t *bytes, size_t size); /* at most NET_DISCOVERY_MAX */
/*
 * Queues a copy of the bytes, all or none. Returns ERR_CLOSED if the connection is closing or closed, or ERR_NOMEM. The
 * caller must limit the queue, using net_unsent().
 */
int net_send(struct net_conn *c, const uint8_t *bytes, size_t size);
/* As net_send without the copy. `bytes` lie in `buffer`, which the port passes to free(), also after an error. */
int net_send_owned(struct net_conn *c, uint8_t *buffer, const uint8_t *bytes, size_t size);
/*
 * Queues `size` bytes, 1 to NET_EXTEND_MAX, and returns their location in *ret_buffer. The caller must fill in all of
 * them before its next call on this connection, and before it returns to the loop. Errors as for net_send().
 */
int net_extend(struct net_conn *c, size_t size, uint8_t **ret_buffer);
/* Queues `size` > 0 bytes on a PEER connection. `fill` writes them when they are due, perhaps on another thread, or
 * never if the connection fails. `release` is always called, and must only free memory. Both may run inside this call.
 * Errors as for net_send(). */
struct net_filler {
    void (*fill)(struct net_filler *f, uint8_t *out);
    void (*release)(struct net_filler *f);
};
int net_send_later(struct net_conn *c, struct net_filler *f, size_t size);
size_t net_unsent(const struct net_conn *c);
/* The same, with the bytes that are in the kernel or on the way. It costs a system call. */
size_t net_undelivered(const struct net_conn *c);
/* The shortest round trip of a PEER connection in the last minutes, or 0 if it is unknown. The two kernels measure it,
 * so it includes neither queues nor the delays of a busy process. It costs a system call. */
uint32_t net_round_trip_us(const struct net_conn *c);
/* Stop and restart reading, for back-pressure. */
void net_pause(struct net_conn *c);
void net_resume(struct net_conn *c);
/*
 * Limits each later `received` call to `most` bytes, so that the owner can pause the connection before much data has
 * been read. SIZE_MAX restores the default.
 */
void net_set_read_limit(struct net_conn *c, size_t most);
/* Limits the bytes per second that all PEER connections send together; 0: no limit. Only connections that were passed
 * to net_set_bulk wait for it, and they keep a small share however much the others send. */
void net_set_send_rate(struct net *n, uint64_t rate);
void net_set_bulk(struct net_conn *c);
/* Replaces NET_STALL_MS on a connected PEER connection whose other end may stop reading for longer than that. Its
 * keepalives become rarer in proportion. */
void net_set_stall_ms(struct net_conn *c, uint32_t stall_ms);
/* Sends the queued bytes and then closes. It stops sending after one second without progress, or ten in total. */
void net_close(struct net_conn *c);
/* The remote end, for log messages: "192.0.2.1:7440" or "local". */
const char *net_peer_name(const struct net_conn *c);
/* The user id of the process at the other end of a LOCAL connection; UINT32_MAX if it is unknown. */
uint32_t net_peer_uid(const struct net_conn *c);
/* Offers the client of a LOCAL connection `size` bytes of zeroed memory, at most once. The offer travels with bytes
 * that are sent later, and may fail silently. The client can change the memory, but not its size. */
void net_share(struct net_conn *c, size_t size);
/* Returns that memory once the offer is sent, or else NULL. It is valid as long as the connection. */
uint8_t *net_shared(const struct net_conn *c);
/* Returns whole pages of it to the system, for both sides. They stay usable, but lose their content. */
void net_discard_shared(struct net_conn *c, size_t offset, size_t size);

#endif
