/* Listeners: binding sockets and accepting connections. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/system/local_socket.h"
#include "node/uv/net_internal.h"
#include "node/uv/uv_ports_internal.h"

static void conn_name_peer(struct net_conn *c) {
    struct sockaddr_storage sa;
    int size = sizeof(sa);
    snprintf(c->name, sizeof(c->name), "local");
    if (c->kind == NET_LOCAL) {
        return;
    }
    snprintf(c->name, sizeof(c->name), "unknown");
    if (uv_tcp_getpeername(&c->handle.tcp, (struct sockaddr *)&sa, &size) == 0) {
        net_addr_format((const struct sockaddr *)&sa, c->name);
    }
}

uint32_t net_peer_uid(const struct net_conn *c) {
    struct sys_peer peer;
    CHECK(c->kind == NET_LOCAL);
    if (!sys_local_peer(net_fd_of(&c->handle.base), &peer)) {
        return UINT32_MAX;
    }
    return peer.uid;
}

static bool net_is_full(const struct net *n, enum net_kind kind) {
    uint32_t half = n->locals_max / 2;
    uint32_t reserve = MIN(half, NET_LOCAL_RESERVE);
    if (kind == NET_LOCAL) {
        return n->local_count > n->locals_max || n->conn_count >= n->conns_max;
    }
    return n->conn_count >= n->conns_max - reserve;
}

/*
 * libuv stops polling a listener until the pending connection is accepted, so the timer retries an accept that lacked
 * memory. It also retries when there is no slot for a local client: the server closes some connections when the slots
 * run out, and further clients wait in the listen queue meanwhile.
 */
void listener_accept(struct net_listener *l) {
    CHECK(l->magic == LISTENER_MAGIC);
    struct net *n = l->net;
    bool full = net_is_full(n, l->kind);
    struct net_conn *c;
    l->starved = full && l->kind == NET_LOCAL;
    if (!l->starved) {
        l->starved = conn_new(n, l->kind, CONN_OPEN, &c) != 0;
    }
    if (l->starved) {
        net_arm(n);
        return;
    }

    int uv_error = uv_accept(&l->handle.stream, &c->handle.stream);
    const bool is_admitted = l->kind != NET_LOCAL || sys_local_admits(net_fd_of(&c->handle.base));
    c->no_callbacks = full || uv_error != 0 || !is_admitted;
    if (c->no_callbacks) {
        conn_destroy(c, 0);
        return;
    }
    conn_name_peer(c);
    conn_opened(c);
    l->accept(l->accept_ctx, c);
    if (!c->handler) {
        net_close(c);
    }
    conn_start(c);
}

static void listener_on_connection(uv_stream_t *stream, int uv_error) {
    struct net_listener *l = stream->data;
    CHECK(l->magic == LISTENER_MAGIC);
    if (uv_error == 0) {
        listener_accept(l);
    }
}

/* --- TCP -------------------------------------------------------------------------------------------------------- */

/* Resolves a name synchronously. That blocks nothing, because a node listens before it serves. */
static int listen_addr(const struct net *n, struct net_addr *addr) {
    if (addr->numeric) {
        return 0;
    }
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV | AI_PASSIVE};
    uv_getaddrinfo_t request;
    if (uv_getaddrinfo(n->loop, &request, NULL, addr->host, addr->port, &hints) != 0) {
        return ERR_INVALID;
    }
    CHECK(request.addrinfo);
    CHECK(request.addrinfo->ai_addrlen <= sizeof(addr->in6));
    memcpy(&addr->sa, request.addrinfo->ai_addr, request.addrinfo->ai_addrlen);
    uv_freeaddrinfo(request.addrinfo);
    return 0;
}

/* [::] also accepts IPv4 connections (RFC 3493 §5.3). On a machine without IPv6, it falls back to 0.0.0.0. */
static int bind_tcp(struct net_listener *l, const struct net_addr *addr) {
    int uv_error = uv_tcp_bind(&l->handle.tcp, &addr->sa, 0);
    if (uv_error == UV_EAFNOSUPPORT && net_addr_is_wildcard(addr)) {
        struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(addr->port_number)};
        uv_error = uv_tcp_bind(&l->handle.tcp, (const struct sockaddr *)&v4, 0);
    }
    return uv_error;
}

static int listen_tcp(struct net_listener *l, const char *text) {
    struct net_addr addr;
    TRY(net_addr_parse(text, &addr));
    TRY(listen_addr(l->net, &addr));
    int uv_error = bind_tcp(l, &addr);
    if (uv_error == 0) {
        uv_error = uv_listen(&l->handle.stream, NET_LISTEN_QUEUE_MAX, listener_on_connection);
    }
    if (uv_error == UV_EADDRNOTAVAIL || uv_error == UV_EINVAL) {
        return ERR_INVALID;
    }
    if (uv_error == UV_EACCES) {
        return ERR_REFUSED;
    }
    if (uv_error != 0) {
        return net_error(uv_error);
    }
    return 0;
}

/* --- Unix sockets ----------------------------------------------------------------------------------------------- */

static bool local_set_access(const struct net *n, const char *path) {
    if (!n->local_shared) {
        return chmod(path, S_IRUSR | S_IWUSR) == 0;
    }
    if (chown(path, (uid_t)-1, n->local_group) != 0) {
        return false;
    }
    return chmod(path, S_IRUSR | S_IWUSR | S_IRGRP | S_IWGRP) == 0;
}

/*
 * Sets the mode between bind and listen, when no connection is possible yet. This avoids both a window for unauthorized
 * clients and a change of the umask, which other threads share.
 */
static int listen_local(struct net_listener *l, const char *path) {
    char name[SYS_LOCAL_NAME_SIZE];
    if (path[0] == '\0' || !sys_local_path_fits(path)) {
        return ERR_INVALID;
    }
    const int error = sys_local_prepare(path, name);
    if (error != 0) {
        return error == EADDRINUSE ? ERR_IN_USE : ERR_IO;
    }
    int uv_error = uv_pipe_bind(&l->handle.pipe, name);
    if (uv_error != 0) {
        return net_error(uv_error);
    }

    if (!local_set_access(l->net, path)) {
        return ERR_IO;
    }
    uv_error = uv_listen(&l->handle.stream, NET_LISTEN_QUEUE_MAX, listener_on_connection);
    if (uv_error != 0) {
        return net_error(uv_error);
    }
    return 0;
}

/* --- the port --------------------------------------------------------------------------------------------------- */

static void listener_on_closed(uv_handle_t *handle) {
    struct net_listener *l = handle->data;
    CHECK(l->magic == LISTENER_MAGIC);
    l->magic = 0;
    free(l);
}

static struct net_listener *listener_new(struct net *n, enum net_kind kind) {
    CHECK(n->listener_count < NET_LISTENERS_MAX);
    struct net_listener *l = calloc(1, sizeof(*l));
    if (!l) {
        return NULL;
    }
    l->magic = LISTENER_MAGIC;
    l->kind = kind;
    l->net = n;
    if (kind == NET_PEER) {
        CHECK(uv_tcp_init(n->loop, &l->handle.tcp) == 0);
    } else {
        CHECK(uv_pipe_init(n->loop, &l->handle.pipe, 0) == 0);
    }
    l->handle.base.data = l;
    return l;
}

static void listener_addr(const struct net_listener *l, const char *addr, char *out, size_t size) {
    struct sockaddr_storage sa;
    int sa_size = sizeof(sa);
    char bound[NET_ADDR_SIZE];
    CHECK(size > 0);
    if (l->kind == NET_LOCAL) {
        snprintf(out, size, "%s", addr);
        return;
    }
    CHECK(uv_tcp_getsockname(&l->handle.tcp, (struct sockaddr *)&sa, &sa_size) == 0);
    net_addr_format((const struct sockaddr *)&sa, bound);
    snprintf(out, size, "%s", bound);
}

int net_listen(struct net *n, enum net_kind kind, const char *addr, net_accept_cb *accept, void *ctx, char *ret_addr,
               size_t ret_addr_size) {
    CHECK(n->magic == NET_MAGIC && !n->shut && accept);
    struct net_listener *l = listener_new(n, kind);
    if (!l) {
        return ERR_NOMEM;
    }
    l->accept = accept;
    l->accept_ctx = ctx;
    int rc;
    if (kind == NET_PEER) {
        rc = listen_tcp(l, addr);
    } else {
        rc = listen_local(l, addr);
    }
    if (rc != 0) {
        uv_close(&l->handle.base, listener_on_closed);
        return rc;
    }
    SLIST_INSERT_HEAD(&n->listeners, l, link);
    n->listener_count++;
    if (ret_addr) {
        listener_addr(l, addr, ret_addr, ret_addr_size);
    }
    return 0;
}

static int find_bound_address(struct net *n, struct net_addr *out) {
    struct net_listener *l;
    int bound_size = sizeof(out->in6);
    SLIST_FOREACH(l, &n->listeners, link) {
        if (l->kind == NET_PEER) {
            break;
        }
    }
    if (!l) {
        return ERR_NOT_FOUND;
    }

    *out = (struct net_addr){.numeric = true};
    CHECK(uv_tcp_getsockname(&l->handle.tcp, &out->sa, &bound_size) == 0);
    out->port_number = ntohs(out->sa.sa_family == AF_INET6 ? out->in6.sin6_port : out->in.sin_port);
    return 0;
}

void net_set_mapped(struct net *n, const char *address) {
    CHECK(n->magic == NET_MAGIC && strlen(address) < sizeof(n->mapped));
    memset(n->mapped, 0, sizeof(n->mapped));
    memcpy(n->mapped, address, strlen(address));
}

int net_addresses(struct net *n, struct net_addresses *out) {
    struct net_addr bound;
    TRY(find_bound_address(n, &bound));
    memset(out, 0, sizeof(*out));
    out->has_mapped = n->mapped[0] != '\0';
    if (out->has_mapped) {
        memcpy(out->addrs[out->count++], n->mapped, sizeof(n->mapped));
    }
    return net_self_append(&bound, out);
}

int net_local_address(const struct net_conn *c, char out[NET_ADDRESS_SIZE]) {
    struct net_addr bound, local = {0};
    int size = sizeof(local.in6);
    CHECK(c->kind == NET_PEER);
    TRY(find_bound_address(c->net, &bound));
    if (uv_tcp_getsockname(&c->handle.tcp, &local.sa, &size) != 0) {
        return ERR_IO;
    }
    net_self_format(&local.sa, bound.port_number, out);
    return 0;
}
