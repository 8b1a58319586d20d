/* Lists the addresses at which other nodes may reach this machine. */
#include <ifaddrs.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/system/sockets.h"
#include "node/uv/net_internal.h"

#define DOCKER_ID_DIGITS 12

enum { RANK_NONE, RANK_LOOPBACK, RANK_V6, RANK_V4, RANK_ROUTE };

static int address_rank(const struct ifaddrs *interface, bool v6_too) {
    if (!interface->ifa_addr || !(interface->ifa_flags & IFF_UP)) {
        return RANK_NONE;
    }
    bool loopback = (interface->ifa_flags & IFF_LOOPBACK) != 0;
    if (interface->ifa_addr->sa_family == AF_INET) {
        return loopback ? RANK_LOOPBACK : RANK_V4;
    }
    if (interface->ifa_addr->sa_family != AF_INET6 || !v6_too || loopback) {
        return RANK_NONE;
    }
    struct sockaddr_in6 in6;
    memcpy(&in6, interface->ifa_addr, sizeof(in6));
    if (IN6_IS_ADDR_LINKLOCAL(&in6.sin6_addr)) {
        return RANK_NONE;
    }
    /* After a provider has changed the prefix, the old address stays for hours, but nothing is routed to it. */
    if (sys_ipv6_is_deprecated(&in6.sin6_addr)) {
        return RANK_NONE;
    }
    return RANK_V6;
}

void net_self_format(const struct sockaddr *sa, uint16_t port, char out[NET_ADDRESS_SIZE]) {
    char text[NET_ADDR_SIZE];
    struct net_addr addr = {0};
    CHECK(sa->sa_family == AF_INET || sa->sa_family == AF_INET6);
    if (sa->sa_family == AF_INET) {
        memcpy(&addr.in, sa, sizeof(addr.in));
        addr.in.sin_port = htons(port);
    } else {
        memcpy(&addr.in6, sa, sizeof(addr.in6));
        addr.in6.sin6_port = htons(port);
    }
    net_addr_format(&addr.sa, text);
    CHECK(strlen(text) < NET_ADDRESS_SIZE);
    memcpy(out, text, strlen(text) + 1);
}

static bool find_source_address(const char *destination, uint16_t port, char out[NET_ADDRESS_SIZE]) {
    struct net_addr to = {0};
    struct sockaddr_storage own = {0};
    socklen_t size = sizeof(own);
    CHECK(net_addr_parse(destination, &to) == 0 && to.numeric);
    bool v6 = to.sa.sa_family == AF_INET6;
    int fd = socket(to.sa.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool found = false;
    if (fd < 0) {
        return false;
    }
    if (connect(fd, &to.sa, v6 ? sizeof(to.in6) : sizeof(to.in)) != 0) {
        goto done;
    }
    if (getsockname(fd, (struct sockaddr *)&own, &size) != 0) {
        goto done;
    }
    net_self_format((const struct sockaddr *)&own, port, out);
    found = true;
done:
    (void)close(fd);
    return found;
}

/*
 * Finds the source address of the default route, or "" if there is none. It is preferred because other interfaces, such
 * as a container bridge, may be unreachable. No packet is sent, and the two destinations are reserved for documentation
 * (RFC 5737, RFC 3849).
 */
static void find_default_source(bool v6, uint16_t port, char out[NET_ADDRESS_SIZE]) {
    out[0] = '\0';
    const bool found = find_source_address("192.0.2.1:9", port, out);
    if (!found && v6) {
        (void)find_source_address("[2001:db8::1]:9", port, out);
    }
}

/* Chooses loopback only if there is no other interface, in which case the whole swarm must be on this machine. */
static const struct ifaddrs *find_best(const struct ifaddrs *interfaces, bool v6, uint16_t port) {
    char text[NET_ADDRESS_SIZE], default_source[NET_ADDRESS_SIZE];
    const struct ifaddrs *best = NULL;
    int best_rank = RANK_NONE;
    bool has_other_interfaces = false;
    find_default_source(v6, port, default_source);
    for (const struct ifaddrs *i = interfaces; i; i = i->ifa_next) {
        int rank = address_rank(i, v6);
        if (!(i->ifa_flags & IFF_LOOPBACK)) {
            has_other_interfaces = true;
        }
        if (rank == RANK_NONE) {
            continue;
        }
        net_self_format(i->ifa_addr, port, text);
        if (strcmp(text, default_source) == 0) {
            rank = RANK_ROUTE;
        }
        if (rank > best_rank) {
            best = i;
            best_rank = rank;
        }
    }
    return best_rank == RANK_LOOPBACK && has_other_interfaces ? NULL : best;
}

static void add_address(const struct sockaddr *sa, uint16_t port, struct net_addresses *out) {
    char text[NET_ADDRESS_SIZE] = "";
    net_self_format(sa, port, text);
    for (uint32_t i = 0; i < out->count; i++) {
        if (strcmp(out->addrs[i], text) == 0) {
            return;
        }
    }
    if (out->count < NET_ADDRESSES_MAX) {
        memcpy(out->addrs[out->count++], text, sizeof(text));
    }
}

/* Many machines have the same address on such a bridge, so a peer that dials it reaches itself. */
static bool is_guest_bridge(const char *name) {
    static const char *const prefixes[] = {"docker", "podman", "cni", "virbr", "lxcbr", "lxdbr", "incusbr"};
    for (size_t i = 0; i < COUNT_OF(prefixes); i++) {
        if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0) {
            return true;
        }
    }
    return strncmp(name, "br-", 3) == 0 && strspn(name + 3, "0123456789abcdef") == DOCKER_ID_DIGITS;
}

/* A tunnel has no broadcasts, unlike the bridge of a container. */
static void add_others(const struct ifaddrs *interfaces, bool v6, uint16_t port, bool only_tunnels,
                       struct net_addresses *out) {
    for (int rank = RANK_V4; rank >= RANK_V6; rank--) {
        for (const struct ifaddrs *i = interfaces; i; i = i->ifa_next) {
            const bool is_skipped = is_guest_bridge(i->ifa_name) || (only_tunnels && (i->ifa_flags & IFF_BROADCAST));
            if (address_rank(i, v6) == rank && !is_skipped) {
                add_address(i->ifa_addr, port, out);
            }
        }
    }
}

int net_self_append(const struct net_addr *bound, struct net_addresses *list) {
    struct ifaddrs *interfaces;
    if (!net_addr_is_wildcard(bound)) {
        add_address(&bound->sa, bound->port_number, list);
        return 0;
    }
    if (getifaddrs(&interfaces) != 0) {
        return ERR_IO;
    }

    const bool v6 = bound->sa.sa_family == AF_INET6;
    const struct ifaddrs *best = find_best(interfaces, v6, bound->port_number);
    if (best) {
        add_address(best->ifa_addr, bound->port_number, list);
        add_others(interfaces, v6, bound->port_number, true, list);
        add_others(interfaces, v6, bound->port_number, false, list);
    }
    freeifaddrs(interfaces);
    return list->count > 0 ? 0 : ERR_NOT_FOUND;
}
