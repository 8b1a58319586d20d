/* Guesses the address at which other nodes can reach this machine. */
#include <ifaddrs.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/uv/net_internal.h"

enum { RANK_NONE, RANK_LOOPBACK, RANK_V6, RANK_V4, RANK_ROUTE, RANK_SAME };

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
    return RANK_V6;
}

static void format(const struct sockaddr *sa, uint16_t port, char out[NET_ADDR_SIZE]) {
    struct net_addr addr = {0};
    CHECK(sa->sa_family == AF_INET || sa->sa_family == AF_INET6);
    if (sa->sa_family == AF_INET) {
        memcpy(&addr.in, sa, sizeof(addr.in));
        addr.in.sin_port = htons(port);
    } else {
        memcpy(&addr.in6, sa, sizeof(addr.in6));
        addr.in6.sin6_port = htons(port);
    }
    net_addr_format(&addr.sa, out);
}

static bool find_source_address(const char *destination, uint16_t port, char out[NET_ADDR_SIZE]) {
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
    format((const struct sockaddr *)&own, port, out);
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
static void find_default_source(bool v6, uint16_t port, char out[NET_ADDR_SIZE]) {
    out[0] = '\0';
    const bool found = find_source_address("192.0.2.1:9", port, out);
    if (!found && v6) {
        (void)find_source_address("[2001:db8::1]:9", port, out);
    }
}

/* Chooses loopback only if there is no other interface, in which case the whole swarm must be on this machine. */
int net_guess_self(struct net *n, bool stay, bool v6, uint16_t port) {
    struct ifaddrs *interfaces;
    char text[NET_ADDR_SIZE], default_source[NET_ADDR_SIZE], best[NET_ADDR_SIZE] = "";
    int best_rank = RANK_NONE;
    bool has_other_interfaces = false;
    if (getifaddrs(&interfaces) != 0) {
        return ERR_IO;
    }

    find_default_source(v6, port, default_source);
    for (const struct ifaddrs *i = interfaces; i; i = i->ifa_next) {
        int rank = address_rank(i, v6);
        if (!(i->ifa_flags & IFF_LOOPBACK)) {
            has_other_interfaces = true;
        }
        if (rank == RANK_NONE) {
            continue;
        }
        format(i->ifa_addr, port, text);
        if (strcmp(text, default_source) == 0) {
            rank = RANK_ROUTE;
        }
        if (stay && rank > RANK_LOOPBACK && strcmp(text, n->self) == 0) {
            rank = RANK_SAME;
        }
        if (rank > best_rank) {
            memcpy(best, text, sizeof(best));
            best_rank = rank;
        }
    }
    freeifaddrs(interfaces);

    if (best_rank == RANK_NONE || (best_rank == RANK_LOOPBACK && has_other_interfaces)) {
        return ERR_NOT_FOUND;
    }
    memcpy(n->self, best, sizeof(n->self));
    return 0;
}
