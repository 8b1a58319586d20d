#include "cli/gateways/dns/server.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/command.h"
#include "crypto/check.h"
#include "node/system/system.h"

#define BATCH_MAX 64      /* datagrams or new connections in one turn, so that nothing else starves */
#define EXCHANGE_MS 10000 /* for a client to send a whole query and to take its response */
#define PORT_ATTEMPTS 32  /* to find a port that is free for both protocols */
#define LENGTH_SIZE 2     /* before each message of a connection */

enum { UDP_FD, TCP_FD, FIRST_CONNECTION_FD };

/* It reads the next query only when the last response is sent, so pipelined queries wait in the kernel. */
struct dns_connection {
    int fd;
    uint64_t closes_at_ms;
    struct buf unsent;
    size_t received;
    uint8_t query[LENGTH_SIZE + DNS_QUERY_MAX];
};

static bool would_block(void) {
    return errno == EAGAIN || errno == EINTR;
}

/* ---- UDP --------------------------------------------------------------------------------------------------------- */

/* The control data of the query makes its destination the source of the response, as clients require (RFC 2181 §4.1).
 * The routing table chooses the interface. */
static void clear_interface(struct msghdr *message) {
    struct cmsghdr *control = CMSG_FIRSTHDR(message);
    if (control && control->cmsg_level == IPPROTO_IP) {
        memset(CMSG_DATA(control) + offsetof(struct in_pktinfo, ipi_ifindex), 0, sizeof(int));
    } else if (control) {
        memset(CMSG_DATA(control) + offsetof(struct in6_pktinfo, ipi6_ifindex), 0, sizeof(int));
    }
}

/* Returns false if no datagram is waiting. A client retries if the response cannot be sent. */
static bool serve_datagram(struct dns_server *s) {
    uint8_t query[DNS_QUERY_MAX];
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(struct in6_pktinfo))];
    struct sockaddr_storage client;
    struct iovec data = {query, sizeof(query)};
    struct msghdr message = {.msg_name = &client,
                             .msg_namelen = sizeof(client),
                             .msg_iov = &data,
                             .msg_iovlen = 1,
                             .msg_control = control,
                             .msg_controllen = sizeof(control)};
    const ssize_t size = recvmsg(s->udp_fd, &message, 0);
    if (size < 0) {
        return false;
    }
    if (dns_respond(s->responder, query, (size_t)size, false, &s->response)) {
        data = (struct iovec){s->response.bytes, s->response.size};
        clear_interface(&message);
        (void)sendmsg(s->udp_fd, &message, 0);
    }
    return true;
}

/* ---- TCP --------------------------------------------------------------------------------------------------------- */

/* The last connection takes its place. */
static void connection_close(struct dns_server *s, size_t index) {
    CHECK(index < s->connection_count);
    struct dns_connection *c = s->connections[index];
    sys_close(c->fd);
    buf_release(&c->unsent);
    free(c);
    s->connections[index] = s->connections[--s->connection_count];
}

static void close_idlest(struct dns_server *s) {
    size_t idlest = 0;
    for (size_t i = 1; i < s->connection_count; i++) {
        if (s->connections[i]->closes_at_ms < s->connections[idlest]->closes_at_ms) {
            idlest = i;
        }
    }
    connection_close(s, idlest);
}

/* This and the next two return false if the connection must be closed. */
static bool send_response(struct dns_connection *c, uint64_t now_ms) {
    const ssize_t size = send(c->fd, c->unsent.bytes, c->unsent.size, MSG_NOSIGNAL);
    if (size < 0) {
        return would_block();
    }
    buf_drop_front(&c->unsent, (size_t)size);
    if (c->unsent.size == 0) {
        c->closes_at_ms = now_ms + EXCHANGE_MS;
    }
    return true;
}

static bool respond(struct dns_server *s, struct dns_connection *c, uint64_t now_ms) {
    uint8_t length[LENGTH_SIZE];
    if (!dns_respond(s->responder, c->query + LENGTH_SIZE, c->received - LENGTH_SIZE, true, &s->response)) {
        return false;
    }
    c->received = 0;
    put_u16(length, (uint16_t)s->response.size);
    buf_append(&c->unsent, length, sizeof(length));
    buf_append(&c->unsent, s->response.bytes, s->response.size);
    return !c->unsent.error && send_response(c, now_ms);
}

static bool receive_query(struct dns_server *s, struct dns_connection *c, uint64_t now_ms) {
    for (;;) {
        const size_t wanted = LENGTH_SIZE + (c->received < LENGTH_SIZE ? 0 : get_u16(c->query));
        if (wanted > sizeof(c->query)) {
            return false;
        }
        if (c->received == wanted) {
            return respond(s, c, now_ms);
        }
        const ssize_t size = recv(c->fd, c->query + c->received, wanted - c->received, 0);
        if (size <= 0) {
            return size < 0 && would_block();
        }
        c->received += (size_t)size;
    }
}

/* Returns false if no further client can be accepted now. */
static bool accept_connection(struct dns_server *s, uint64_t now_ms) {
    const int fd = accept4(s->tcp_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
        s->is_accepting = would_block() || errno == ECONNABORTED; /* Without descriptors, the loop would spin. */
        return false;
    }
    if (s->connection_count == DNS_CONNECTIONS_MAX) {
        close_idlest(s);
    }
    struct dns_connection *c = calloc(1, sizeof(*c));
    CHECK(c);
    c->fd = fd;
    c->closes_at_ms = now_ms + EXCHANGE_MS;
    buf_init(&c->unsent, LENGTH_SIZE + DNS_TCP_MAX);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    s->connections[s->connection_count++] = c;
    return true;
}

/* ---- the server -------------------------------------------------------------------------------------------------- */

size_t dns_server_fds(const struct dns_server *s, struct pollfd out[DNS_SERVER_FDS_MAX]) {
    out[UDP_FD] = (struct pollfd){.fd = s->udp_fd, .events = POLLIN};
    out[TCP_FD] = (struct pollfd){.fd = s->is_accepting ? s->tcp_fd : -1, .events = POLLIN};
    for (size_t i = 0; i < s->connection_count; i++) {
        const struct dns_connection *c = s->connections[i];
        out[FIRST_CONNECTION_FD + i] = (struct pollfd){.fd = c->fd, .events = c->unsent.size > 0 ? POLLOUT : POLLIN};
    }
    return FIRST_CONNECTION_FD + s->connection_count;
}

void dns_server_run(struct dns_server *s, const struct pollfd *fds, uint64_t now_ms) {
    for (size_t i = s->connection_count; i-- > 0;) {
        struct dns_connection *c = s->connections[i];
        if (fds[FIRST_CONNECTION_FD + i].revents == 0) {
            continue;
        }
        bool is_open;
        if (c->unsent.size > 0) {
            is_open = send_response(c, now_ms);
        } else {
            is_open = receive_query(s, c, now_ms);
        }
        if (!is_open) {
            connection_close(s, i);
        }
    }

    bool has_datagrams = fds[UDP_FD].revents != 0;
    for (int i = 0; has_datagrams && i < BATCH_MAX; i++) {
        has_datagrams = serve_datagram(s);
    }
    bool has_clients = fds[TCP_FD].revents != 0;
    for (int i = 0; has_clients && i < BATCH_MAX; i++) {
        has_clients = accept_connection(s, now_ms);
    }
}

void dns_server_tick(struct dns_server *s, uint64_t now_ms) {
    s->is_accepting = true;
    for (size_t i = s->connection_count; i-- > 0;) {
        if (now_ms >= s->connections[i]->closes_at_ms) {
            connection_close(s, i);
        }
    }
}

static int report_destinations(int fd, int family) {
    if (family == AF_INET) {
        return setsockopt(fd, IPPROTO_IP, IP_PKTINFO, &(int){1}, sizeof(int));
    }
    (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int)); /* [::] includes IPv4 */
    return setsockopt(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, &(int){1}, sizeof(int));
}

/* Returns a UDP socket with the address of this one, or a negative errno. */
static int open_udp(int tcp_fd) {
    struct sockaddr_storage address = {0};
    socklen_t size = sizeof(address);
    CHECK(getsockname(tcp_fd, (struct sockaddr *)&address, &size) == 0);
    const int fd = socket(address.ss_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return -errno;
    }
    if (report_destinations(fd, address.ss_family) != 0 || bind(fd, (struct sockaddr *)&address, size) != 0) {
        const int rc = -errno;
        sys_close(fd);
        return rc;
    }
    return fd;
}

bool dns_server_open(struct dns_server *s, const char *listen, struct dns_responder *responder) {
    char error[HTTP_ERROR_SIZE];
    *s = (struct dns_server){.responder = responder, .udp_fd = -EADDRINUSE, .is_accepting = true};
    buf_init(&s->response, DNS_TCP_MAX);
    for (int attempt = 0; attempt < PORT_ATTEMPTS && s->udp_fd == -EADDRINUSE; attempt++) {
        s->tcp_fd = http_listen(listen, s->address, error);
        if (s->tcp_fd < 0) {
            cli_error("%s", error);
            return false;
        }
        s->udp_fd = open_udp(s->tcp_fd);
        if (s->udp_fd >= 0) {
            return true;
        }
        sys_close(s->tcp_fd);
    }
    cli_error("cannot listen on %s for UDP: %s; choose another address with --listen", listen, strerror(-s->udp_fd));
    return false;
}

void dns_server_close(struct dns_server *s) {
    while (s->connection_count > 0) {
        connection_close(s, 0);
    }
    sys_close(s->udp_fd);
    sys_close(s->tcp_fd);
    buf_release(&s->response);
}
