/* The listening socket, and addresses as text. */
#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/gateways/http/internal.h"
#include "node/system/native_socket.h"
#include "node/system/sockets.h"
#include "node/system/system.h"

#define HOST_SIZE 256
#define PORT_MAX 65535
#define IN_USE_WAIT_MS 3000 /* A gateway that is stopping keeps its port while it gives notice (gateway_stop.c). */
#define IN_USE_POLL_MS 50
/* Limits a connection's unsent bytes in the kernel, which would buffer megabytes for a client that does not read. */
#define UNSENT_MAX (256 * 1024)

/* An IPv4 client of an IPv6 socket keeps its IPv4 address, which is the one that rules name. */
void http_host_text(const struct sockaddr *address, char out[HTTP_ADDRESS_SIZE]) {
    const struct in6_addr *v6 = &((const struct sockaddr_in6 *)(const void *)address)->sin6_addr;
    if (address->sa_family == AF_INET) {
        (void)inet_ntop(AF_INET, &((const struct sockaddr_in *)(const void *)address)->sin_addr, out,
                        HTTP_ADDRESS_SIZE);
    } else if (IN6_IS_ADDR_V4MAPPED(v6)) {
        (void)inet_ntop(AF_INET, v6->s6_addr + 12, out, HTTP_ADDRESS_SIZE);
    } else {
        (void)inet_ntop(AF_INET6, v6, out, HTTP_ADDRESS_SIZE);
    }
}

int http_poll_init(uv_loop_t *loop, uv_poll_t *handle, int fd) {
    return uv_poll_init_socket(loop, handle, (uv_os_sock_t)sys_socket_to_native(fd));
}

static bool is_port(const char *text) {
    const size_t digits = strspn(text, "0123456789");
    return digits > 0 && text[digits] == '\0' && strtoul(text, NULL, 10) <= PORT_MAX;
}

/* Returns the port, or NULL if the text is no address. A port alone is on the loopback address. */
static const char *split_address(const char *text, char host[HOST_SIZE]) {
    const char *colon = strrchr(text, ':'), *port = text;
    int size = 0;
    if (colon) {
        port = colon + 1;
        size = (int)(colon - text);
    }
    if (size >= HOST_SIZE || !is_port(port)) {
        return NULL;
    }
    if (size == 0) {
        (void)snprintf(host, HOST_SIZE, "%s", colon ? "0.0.0.0" : "127.0.0.1");
    } else if (text[0] == '[' && text[size - 1] == ']') {
        (void)snprintf(host, HOST_SIZE, "%.*s", size - 2, text + 1);
    } else {
        (void)snprintf(host, HOST_SIZE, "%.*s", size, text);
    }
    return port;
}

/* Sets errno after a failure. */
static bool bind_and_listen(int fd, const struct addrinfo *at, struct sockaddr *ret_bound, socklen_t *size) {
    if (at->ai_family == AF_INET6) {
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int)); /* [::] includes IPv4 */
    }
    sys_tcp_limit_unsent(fd, UNSENT_MAX);
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0) {
        return false;
    }
    if (bind(fd, at->ai_addr, at->ai_addrlen) != 0) {
        return false;
    }
    if (listen(fd, SOMAXCONN) != 0) {
        return false;
    }
    return getsockname(fd, ret_bound, size) == 0;
}

static int listen_at(const struct addrinfo *at, char address[HTTP_ADDRESS_SIZE]) {
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } bound = {.v6 = {0}};
    socklen_t size = sizeof(bound);
    char host[HTTP_ADDRESS_SIZE];
    int fd = socket(at->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return -errno;
    }
    if (!bind_and_listen(fd, at, &bound.any, &size)) {
        int rc = -errno;
        close(fd);
        return rc;
    }

    http_host_text(&bound.any, host);
    const in_port_t port = at->ai_family == AF_INET ? bound.v4.sin_port : bound.v6.sin6_port;
    if (strchr(host, ':')) {
        (void)snprintf(address, HTTP_ADDRESS_SIZE, "[%.46s]:%u", host, ntohs(port));
    } else {
        (void)snprintf(address, HTTP_ADDRESS_SIZE, "%.46s:%u", host, ntohs(port));
    }
    return fd;
}

static bool has_ipv6(void) {
    const int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sys_close(fd);
    return fd >= 0 || errno != EAFNOSUPPORT;
}

int http_listen(const char *text, char address[HTTP_ADDRESS_SIZE], char error[HTTP_ERROR_SIZE]) {
    char host[HOST_SIZE];
    struct addrinfo *found;
    const char *port = split_address(text, host);
    if (!port) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot listen on '%.200s': expected HOST:PORT or [IPV6]:PORT", text);
        return -1;
    }
    if (strcmp(host, "::") == 0 && !has_ipv6()) {
        (void)snprintf(host, sizeof(host), "0.0.0.0");
    }

    int rc = getaddrinfo(host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found);
    if (rc != 0) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot listen on %.200s: %s", text, gai_strerror(rc));
        return -1;
    }

    int fd = listen_at(found, address);
    for (int waited_ms = 0; fd == -EADDRINUSE && waited_ms < IN_USE_WAIT_MS; waited_ms += IN_USE_POLL_MS) {
        (void)poll(NULL, 0, IN_USE_POLL_MS);
        fd = listen_at(found, address);
    }
    freeaddrinfo(found);
    if (fd < 0) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot listen on %.200s: %s; choose another address with --listen",
                       text, strerror(-fd));
        return -1;
    }
    return fd;
}
