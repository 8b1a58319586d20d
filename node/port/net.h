/* Port: byte-stream connections. Two kinds of listener: PEER (TCP) and LOCAL (a Unix socket in the data directory,
 * protected by file permissions). All calls and callbacks on the loop thread; a callback is never made from inside
 * the call that causes it.
 *
 *   net_connect ─▶ connected(0) ─▶ received* ─▶ closed          (or closed alone when connecting failed)
 *   accepted    ─▶ received* ─▶ closed
 *
 * A conn stays valid until its `closed` callback returns; `closed` is called exactly once for every conn with an owner,
 * also after net_close(). After net_close() no other callback is made for it. */
#ifndef SHOAL_NET_H
#define SHOAL_NET_H

#include <stddef.h>
#include <stdbool.h>
#include <stdint.h>

struct net;
struct net_conn;

enum net_kind { NET_PEER, NET_LOCAL };

#define NET_EXTEND_MAX (128 * 1024)
#define NET_AROUND_MAX 1024
/* A connection with a peer breaks when for so long nothing has come from its machine, not even that something arrived,
 * or when that has no room for more: it is gone, it hangs, or a router on the way has forgotten the connection. */
#define NET_STALL_MS 4000
#define NET_CONNS_MAX 8192 /* beyond this, accepted connections are closed at once */

/* What happens to a connection is told to its owner. */
struct net_handler {
    void (*connected)(void *owner,
                      struct net_conn *c); /* of one that net_connect made; NULL for one that was accepted */
    void (*received)(void *owner, struct net_conn *c, const uint8_t *bytes, size_t size); /* at most 256 KiB a call */
    void (*drained)(void *owner, struct net_conn *c); /* unsent bytes fell back to 0 after having been > 0; or NULL */
    void (*closed)(void *owner, struct net_conn *c, int status); /* ERR_CLOSED, ERR_UNREACHABLE, ERR_IO; 0: net_close */
};
/* The handler must outlive the connection. An owner may pass the connection on, also from within `received`. */
void net_set_owner(struct net_conn *c, const struct net_handler *handler, void *owner);

/* Takes a connection by net_set_owner. One that is left without an owner is closed. */
typedef void net_accept_cb(void *ctx, struct net_conn *c);
/* PEER: "host:port" (port 0: any free one). LOCAL: a path. *ret_addr (may be NULL) gets the bound "host:port".
 * ERR_IN_USE, ERR_INVALID, ERR_REFUSED (a port the system keeps to itself), ERR_IO. */
int net_listen(struct net *n, enum net_kind kind, const char *addr, net_accept_cb *accept, void *ctx, char *ret_addr,
               size_t ret_addr_size);
/* Where others reach the PEER listener, as far as this machine can tell. One that listens on all interfaces may get
 * another answer later: their addresses come and go. `stay`: rather the answer that it gave last,
 * as long as that holds. ERR_NOT_FOUND: none of them has one; ERR_TOO_LARGE, ERR_IO. */
int net_address(struct net *n, bool stay, char *ret_addr, size_t size);
/* Starts connecting to a PEER address; names are resolved off the loop. The caller gives it an owner at once.
 * ERR_INVALID for text that is no address, ERR_BUSY when NET_CONNS_MAX are open, ERR_NOMEM. */
int net_connect(struct net *n, const char *addr, struct net_conn **ret_conn);
/* Looks up the SRV records of a domain, off the loop. `found` is called later for each address, "host:port". If there
 * is none, `not_found` gets the DNS name and the cause. A call does nothing while the same domain is being looked up.
 */
typedef void net_found_cb(void *ctx, const char *addr);
typedef void net_not_found_cb(void *ctx, const char *name, const char *cause);
void net_find(struct net *n, const char *domain, net_found_cb *found, net_not_found_cb *not_found, void *ctx);
/* Datagrams to whoever listens on the local network, for those who have lost each other: some are lost, the own are
 * heard, and anybody may send one. Where there is no such network, nothing is heard. net_hear_around comes
 * first; who calls it last is told. Only the network of the PEER listener is used, so that must exist before. */
typedef void net_around_cb(void *ctx, const uint8_t *bytes, size_t size);
void net_hear_around(struct net *n, net_around_cb *heard, void *ctx);
void net_tell_around(struct net *n, const uint8_t *bytes, size_t size); /* at most NET_AROUND_MAX */
/* Queues a copy of the bytes, all or none. ERR_CLOSED once closed/closing, ERR_NOMEM. The caller bounds what it queues
 * by net_unsent(). */
int net_send(struct net_conn *c, const uint8_t *bytes, size_t size);
/* As net_send without the copy. `bytes` lie in `buffer`, which the port passes to free(), also after an error. */
int net_send_owned(struct net_conn *c, uint8_t *buffer, const uint8_t *bytes, size_t size);
/* Queues `size` bytes, 1 to NET_EXTEND_MAX, which the caller writes to *ret_room: all of them, before its next call on
 * this connection, and before the loop goes on. The same errors. */
int net_extend(struct net_conn *c, size_t size, uint8_t **ret_room);
size_t net_unsent(const struct net_conn *c);
/* Stop and go on reading (back-pressure). */
void net_pause(struct net_conn *c);
void net_resume(struct net_conn *c);
/* `received` gets at most so many bytes a call from here on: for a connection that may be paused before it has sent
 * much. SIZE_MAX: as many as usual. */
void net_read_most(struct net_conn *c, size_t most);
/* Replaces NET_STALL_MS on a connected PEER connection whose other end may stop reading for longer than that. */
void net_set_stall_ms(struct net_conn *c, uint32_t stall_ms);
/* Queued bytes are sent first, unless none leaves for a second, and within ten. */
void net_close(struct net_conn *c);
/* A word for logs: "192.0.2.1:7440" or "local". */
const char *net_peer_name(const struct net_conn *c);
/* The user id of the process at the other end of a LOCAL connection; UINT32_MAX if it is unknown. */
uint32_t net_peer_uid(const struct net_conn *c);

#endif
