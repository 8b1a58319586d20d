#include "node/system/sockets.h"

#include <linux/if_addr.h>
#include <linux/sockios.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "crypto/digest.h"

/* The result is all zeros after a failure. */
static struct tcp_info read_info(int fd) {
    struct tcp_info info = {0};
    (void)getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof(info)});
    return info;
}

uint32_t sys_tcp_round_trip_us(int fd) {
    const uint32_t us = read_info(fd).tcpi_min_rtt;
    return us == UINT32_MAX ? 0 : us;
}

void sys_tcp_set_stall_ms(int fd, uint32_t stall_ms) {
    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &stall_ms, sizeof(stall_ms));
}

void sys_tcp_limit_unsent(int fd, int bytes) {
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof(bytes));
}

/* For a listening socket, Linux reports this length in the place of the unacknowledged segments. */
size_t sys_tcp_listen_queue(int fd) {
    return read_info(fd).tcpi_unacked;
}

void sys_udp_only_joined_groups(int fd) {
    (void)setsockopt(fd, IPPROTO_IP, IP_MULTICAST_ALL, &(int){0}, sizeof(int));
}

/* getifaddrs(3) omits the flags. A line has the address, the interface's number, the prefix length, the scope, the
 * flags and the interface's name. */
bool sys_ipv6_is_deprecated(const struct in6_addr *address) {
    char wanted[HEX_SIZE(sizeof(*address))], listed[sizeof(wanted)], flags[9];
    bool is_deprecated = false;
    FILE *file = fopen("/proc/net/if_inet6", "re");
    if (!file) {
        return false;
    }
    hex_encode(address->s6_addr, sizeof(*address), wanted);
    while (fscanf(file, "%32s %*s %*s %*s %8s %*s", listed, flags) == 2) {
        if (strcmp(listed, wanted) == 0) {
            is_deprecated = strtoul(flags, NULL, 16) & IFA_F_DEPRECATED;
        }
    }
    (void)fclose(file);
    return is_deprecated;
}

size_t sys_socket_undelivered(int fd) {
    int bytes = 0;
    (void)ioctl(fd, SIOCOUTQ, &bytes);
    return (size_t)bytes;
}

ssize_t sys_socket_send(int fd, const void *bytes, size_t size, bool more) {
    return send(fd, bytes, size, more ? MSG_MORE : 0);
}

bool sys_socket_input_ended(int fd) {
    return poll(&(struct pollfd){.fd = fd, .events = POLLRDHUP}, 1, 0) > 0;
}
