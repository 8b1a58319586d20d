#include "node/system/sockets.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

uint32_t sys_tcp_round_trip_us(int fd) {
    (void)fd;
    return 0;
}

/* macOS and Windows limit the retransmissions, in seconds. */
void sys_tcp_set_stall_ms(int fd, uint32_t stall_ms) {
    const int seconds = (int)((stall_ms + 999) / 1000);
#if defined(TCP_RXT_CONNDROPTIME)
    (void)setsockopt(fd, IPPROTO_TCP, TCP_RXT_CONNDROPTIME, &seconds, sizeof(seconds));
#elif defined(TCP_MAXRT)
    (void)setsockopt(fd, IPPROTO_TCP, TCP_MAXRT, &seconds, sizeof(seconds));
#else
    (void)fd, (void)seconds;
#endif
}

void sys_tcp_limit_unsent(int fd, int bytes) {
    (void)fd, (void)bytes;
}

size_t sys_tcp_listen_queue(int fd) {
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 0) > 0 ? 1 : 0;
}

void sys_udp_only_joined_groups(int fd) {
    (void)fd;
}

bool sys_ipv6_is_deprecated(const struct in6_addr *address) {
    (void)address;
    return false;
}

size_t sys_socket_undelivered(int fd) {
    (void)fd;
    return 0;
}

ssize_t sys_socket_send(int fd, const void *bytes, size_t size, bool more) {
    (void)more;
    return send(fd, bytes, size, 0);
}

bool sys_socket_input_ended(int fd) {
    char byte;
    const ssize_t count = recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
    return count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR);
}
