/* Datagrams to the local network: one group of IPv4 (RFC 2365, local scope) and one of IPv6 (RFC 4291 §2.7, transient,
 * link-local). Discovery follows the PEER listener: every interface for a wildcard, only the listener's interface for
 * a specific address, and none for loopback. Errors are ignored, because discovery is the last resort. */
#include <net/if.h>
#include <stdio.h>
#include <string.h>

#include "crypto/check.h"
#include "node/system/sockets.h"
#include "node/uv/net_internal.h"

#define PORT "7440"
#define GROUP_V4 "239.255.74.40"
#define GROUP_V6 "ff12::7440"
#define JOIN_EVERY_MS 10000
#define INTERFACE_SIZE (INET6_ADDRSTRLEN + 1 + UV_IF_NAMESIZE)

/* Formats an interface's address as libuv's multicast functions expect it. */
static void name_interface(const uv_interface_address_t *interface, char out[INTERFACE_SIZE]) {
    char ip[INET6_ADDRSTRLEN] = "";
    if (interface->address.address4.sin_family == AF_INET) {
        CHECK(uv_ip4_name(&interface->address.address4, ip, sizeof(ip)) == 0);
        (void)snprintf(out, INTERFACE_SIZE, "%s", ip);
    } else {
        CHECK(uv_ip6_name(&interface->address.address6, ip, sizeof(ip)) == 0);
        (void)snprintf(out, INTERFACE_SIZE, "%s%%%s", ip, interface->name);
    }
}

/* Whether to use this address. Skips loopback, and all but the first of an interface's consecutive IPv6 addresses. */
static bool is_usable(const uv_interface_address_t *interface, const uv_interface_address_t *before) {
    bool v6 = interface->address.address4.sin_family == AF_INET6;
    bool again =
        v6 && before && before->address.address4.sin_family == AF_INET6 && strcmp(interface->name, before->name) == 0;
    return !interface->is_internal && !again;
}

static bool has_address(const uv_interface_address_t *interface, const struct net_addr *addr) {
    if (interface->address.address4.sin_family != addr->sa.sa_family) {
        return false;
    }
    if (addr->sa.sa_family == AF_INET) {
        return interface->address.address4.sin_addr.s_addr == addr->in.sin_addr.s_addr;
    }
    return IN6_ARE_ADDR_EQUAL(&interface->address.address6.sin6_addr, &addr->in6.sin6_addr);
}

static void on_every_interface(struct net *n,
                               void (*act)(struct net_discovery *discovery, bool v6, const char *interface)) {
    uv_interface_address_t *all;
    char name[INTERFACE_SIZE];
    int count;
    if (uv_interface_addresses(&all, &count) != 0) {
        return;
    }
    for (int i = 0; i < count; i++) {
        bool v6 = all[i].address.address4.sin_family == AF_INET6;
        bool used;
        if (net_addr_is_wildcard(&n->discovery.listen)) {
            used = is_usable(&all[i], i > 0 ? &all[i - 1] : NULL);
        } else {
            used = has_address(&all[i], &n->discovery.listen);
        }
        if (used && n->discovery.open[v6]) {
            name_interface(&all[i], name);
            act(&n->discovery, v6, name);
        }
    }
    uv_free_interface_addresses(all, count);
}

static void join_group(struct net_discovery *discovery, bool v6, const char *interface) {
    (void)uv_udp_set_membership(&discovery->sockets[v6], v6 ? GROUP_V6 : GROUP_V4, interface, UV_JOIN_GROUP);
}

static void discovery_on_timer(uv_timer_t *timer) {
    on_every_interface(timer->data, join_group);
}

static void discovery_on_alloc(uv_handle_t *handle, size_t wanted, uv_buf_t *out) {
    struct net *n = handle->data;
    (void)wanted;
    *out = uv_buf_init((char *)n->discovery.received, sizeof(n->discovery.received));
}

static void discovery_on_datagram(uv_udp_t *socket, ssize_t size, const uv_buf_t *bytes, const struct sockaddr *from,
                                  unsigned flags) {
    struct net *n = socket->data;
    if (size > 0 && from && !(flags & UV_UDP_PARTIAL)) {
        n->discovery.cb(n->discovery.ctx, (const uint8_t *)bytes->base, (size_t)size);
    }
}

/* 0 if the address is loopback, or belongs to no interface. */
static unsigned interface_index(const struct net_addr *addr) {
    uv_interface_address_t *all;
    unsigned index = 0;
    int count;
    if (uv_interface_addresses(&all, &count) != 0) {
        return 0;
    }
    for (int i = 0; i < count && index == 0; i++) {
        if (!all[i].is_internal && has_address(&all[i], addr)) {
            index = if_nametoindex(all[i].name);
        }
    }
    uv_free_interface_addresses(all, count);
    return index;
}

static void group_address(bool v6, struct net_addr *out) {
    const char *text = v6 ? "[" GROUP_V6 "]:" PORT : GROUP_V4 ":" PORT;
    CHECK(net_addr_parse(text, out) == 0);
}

/* A socket that is bound to the group receives no unicast datagrams. False: this family is not used. */
static bool choose_address(const struct net_discovery *discovery, bool v6, struct net_addr *out) {
    bool listens_v6 = discovery->listen.sa.sa_family == AF_INET6;
    if (discovery->disabled || !discovery->listen.numeric) {
        return false;
    }
    if (net_addr_is_wildcard(&discovery->listen)) {
        CHECK(net_addr_parse(v6 ? "[::]:" PORT : "0.0.0.0:" PORT, out) == 0);
        return listens_v6 || !v6;
    }
    unsigned index = interface_index(&discovery->listen);
    group_address(v6, out);
    if (v6) {
        out->in6.sin6_scope_id = index;
    }
    return index != 0 && v6 == listens_v6;
}

static void open_socket(struct net *n, bool v6) {
    struct net_discovery *discovery = &n->discovery;
    uv_udp_t *socket = &discovery->sockets[v6];
    struct net_addr addr;
    CHECK(uv_udp_init(n->loop, socket) == 0);
    socket->data = n;
    if (!choose_address(discovery, v6, &addr)) {
        return;
    }
    if (uv_udp_bind(socket, &addr.sa, UV_UDP_REUSEADDR | (v6 ? UV_UDP_IPV6ONLY : 0)) != 0) {
        return;
    }
    if (uv_udp_recv_start(socket, discovery_on_alloc, discovery_on_datagram) != 0) {
        return;
    }
    discovery->open[v6] = true;
    if (!v6) {
        sys_udp_only_joined_groups(net_fd_of((uv_handle_t *)socket));
    }
}

static void find_listener(struct net *n) {
    struct net_addr *addr = &n->discovery.listen;
    const struct net_listener *l;
    SLIST_FOREACH(l, &n->listeners, link) {
        int size = sizeof(addr->in6);
        if (l->kind == NET_PEER) {
            addr->numeric = uv_tcp_getsockname(&l->handle.tcp, &addr->sa, &size) == 0;
            return;
        }
    }
}

void net_discovery_listen(struct net *n, net_discovery_cb *on_datagram, void *ctx) {
    CHECK(n->magic == NET_MAGIC && on_datagram);
    bool opened = n->discovery.cb != NULL;
    n->discovery.cb = on_datagram;
    n->discovery.ctx = ctx;
    if (opened) {
        return;
    }
    find_listener(n);
    open_socket(n, false);
    open_socket(n, true);
    CHECK(uv_timer_init(n->loop, &n->discovery.timer) == 0);
    n->discovery.timer.data = n;
    if (n->discovery.open[0] || n->discovery.open[1]) {
        CHECK(uv_timer_start(&n->discovery.timer, discovery_on_timer, 0, JOIN_EVERY_MS) == 0);
    }
}

static void send_datagram(struct net_discovery *discovery, bool v6, const char *interface) {
    struct net_addr to;
    uv_buf_t bytes = uv_buf_init((char *)discovery->sent, (unsigned)discovery->sent_size);
    group_address(v6, &to);
    if (uv_udp_set_multicast_interface(&discovery->sockets[v6], interface) == 0) {
        (void)uv_udp_try_send(&discovery->sockets[v6], &bytes, 1, &to.sa);
    }
}

void net_discovery_send(struct net *n, const uint8_t *bytes, size_t size) {
    CHECK(n->magic == NET_MAGIC && n->discovery.cb && size <= NET_DISCOVERY_MAX);
    memcpy(n->discovery.sent, bytes, size);
    n->discovery.sent_size = size;
    on_every_interface(n, send_datagram);
}

void net_discovery_shut(struct net *n) {
    if (n->discovery.cb) {
        uv_close((uv_handle_t *)&n->discovery.sockets[0], NULL);
        uv_close((uv_handle_t *)&n->discovery.sockets[1], NULL);
        uv_close((uv_handle_t *)&n->discovery.timer, NULL);
    }
}
