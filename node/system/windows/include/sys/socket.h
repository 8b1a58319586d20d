/* Sockets as descriptors, with errors in errno. Winsock has declared the names already, so these are macros. */
#ifndef SHOAL_SYSTEM_WINDOWS_SYS_SOCKET_H
#define SHOAL_SYSTEM_WINDOWS_SYS_SOCKET_H

#include <sys/time.h>
#include <sys/types.h>
#include <winsock2.h>
#include <ws2tcpip.h>

#undef near /* <windows.h> defines these common words */
#undef far
#undef interface

#define SOCK_CLOEXEC 0 /* No child process inherits a socket. */
#define SOCK_NONBLOCK 0x800
#define MSG_NOSIGNAL 0
#define MSG_DONTWAIT 0 /* Use it only on a non-blocking socket. */
#define SHUT_WR SD_SEND
#define SHUT_RDWR SD_BOTH

typedef unsigned short sa_family_t, in_port_t;

#define socket(...) windows_socket(__VA_ARGS__)
#define bind(...) windows_bind(__VA_ARGS__)
#define listen(...) windows_listen(__VA_ARGS__)
#define connect(...) windows_connect(__VA_ARGS__)
#define shutdown(...) windows_shutdown(__VA_ARGS__)
#define send(...) windows_send(__VA_ARGS__)
#define recv(...) windows_recv(__VA_ARGS__)
#define getsockname(...) windows_getsockname(__VA_ARGS__)
#define getpeername(...) windows_getpeername(__VA_ARGS__)
#define getsockopt(...) windows_getsockopt(__VA_ARGS__)
#define setsockopt(...) windows_setsockopt(__VA_ARGS__)

int socket(int family, int type, int protocol);
/* The pair is a TCP connection on the loopback address, whatever the family. */
int socketpair(int family, int type, int protocol, int ret_ends[2]);
int bind(int fd, const struct sockaddr *address, socklen_t size);
int listen(int fd, int queue_max);
int accept4(int fd, struct sockaddr *ret_address, socklen_t *size, int flags);
int connect(int fd, const struct sockaddr *address, socklen_t size);
int shutdown(int fd, int how);
ssize_t send(int fd, const void *bytes, size_t size, int flags);
ssize_t recv(int fd, void *out, size_t size, int flags);
int getsockname(int fd, struct sockaddr *out, socklen_t *size);
int getpeername(int fd, struct sockaddr *out, socklen_t *size);
int getsockopt(int fd, int level, int name, void *out, socklen_t *size);
int setsockopt(int fd, int level, int name, const void *value, socklen_t size);

#endif
