#include "node/system/sockets.h"

#include <linux/sockios.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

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
