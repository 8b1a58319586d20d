/* Socket options and counters that POSIX lacks. A system without one ignores the option, or reports 0. */
#ifndef SHOAL_SYSTEM_SOCKETS_H
#define SHOAL_SYSTEM_SOCKETS_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* The shortest recent round trip. It is 0 without a sample, and before Linux 4.6. */
uint32_t sys_tcp_round_trip_us(int fd);
/* Ends the connection if sent bytes or keepalives stay unacknowledged for this long (RFC 5482). */
void sys_tcp_set_stall_ms(int fd, uint32_t stall_ms);
/* Limits the unsent bytes in the kernel. Accepted connections inherit the limit. */
void sys_tcp_limit_unsent(int fd, int bytes);
/* The connections that wait to be accepted. Some systems report only 0 or 1. */
size_t sys_tcp_listen_queue(int fd);
/* Stops multicasts from interfaces on which only other programs have joined the group. */
void sys_udp_only_joined_groups(int fd);
/* Whether an address of this machine has outlived its preferred lifetime (RFC 4862 §5.5.4). */
bool sys_ipv6_is_deprecated(const struct in6_addr *address);

/* The sent bytes that the other end has not acknowledged. */
size_t sys_socket_undelivered(int fd);
/* As send(2). With `more`, the kernel may wait for the next call to fill a packet. */
ssize_t sys_socket_send(int fd, const void *bytes, size_t size, bool more);
/* Whether the connection has failed, or the other end has stopped sending. Only Linux sees that behind unread input. */
bool sys_socket_input_ended(int fd);

#endif
