/* The sockets of a handle: carries out the core's outputs, and turns epoll's events into the core's. */
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "cli/lib/internal.h"
#include "cli/lib/system_dir.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define BACKLOG_WAIT_S 10 /* for a local node whose listen queue is full */
#define READS_MAX 16      /* of one socket in one turn */

struct lib_socket {
    struct client_conn *conn; /* NULL once it is closed */
    int fd;
    bool connecting, reads, writes;
    uint32_t events; /* registered with epoll; 0: not registered */
    char address[CLIENT_ENDPOINT_SIZE];
    LIST_ENTRY(lib_socket) link;
};

static void report(struct shoal *s, struct client_conn *conn, struct client_event event) {
    event.conn = conn;
    event.now_ms = shoal_now_ms();
    client_step(s->core, &event);
}

static void report_failure(struct shoal *s, struct client_conn *conn, int status, const char *message) {
    report(s, conn, (struct client_event){.kind = CLIENT_EVENT_FAILED, .status = status, .message = message});
}

/* A socket that waits for nothing leaves the set, because epoll would still report its hangup, again and again. */
static void update_events(struct shoal *s, struct lib_socket *k) {
    uint32_t events = (k->reads ? EPOLLIN : 0) | (k->writes || k->connecting ? EPOLLOUT : 0);
    struct epoll_event e = {.events = events, .data.ptr = k};
    if (events == k->events) {
        return;
    }
    int action = events == 0 ? EPOLL_CTL_DEL : k->events == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;
    if (epoll_ctl(s->epoll_fd, action, k->fd, &e) != 0) {
        report_failure(s, k->conn, ERR_NOMEM, NULL);
        return;
    }
    k->events = events;
}

/* ---- connecting ------------------------------------------------------------------------------------------------- */

static void connect_failed(struct shoal *s, struct lib_socket *k, bool remote, int error) {
    char message[CLIENT_ERROR_MAX], cause[128];
    const char *text = strerror_r(error, cause, sizeof(cause));
    int status = ERR_UNREACHABLE;
    if (error == EMFILE || error == ENFILE || error == ENOMEM || error == ENOBUFS) {
        status = error == EMFILE || error == ENFILE ? ERR_IO : ERR_NOMEM;
        (void)snprintf(message, sizeof(message), "cannot connect to %s: %s", k->address, text);
    } else if (remote) {
        (void)snprintf(message, sizeof(message), "cannot connect to the node at %s: %s", k->address, text);
    } else if (error == ENOENT || error == ENOTDIR || error == ECONNREFUSED) {
        (void)snprintf(message, sizeof(message), "no node is running in %s; start one with 'shoal node'", k->address);
    } else if (error == EACCES) {
        status = ERR_REFUSED;
        (void)snprintf(message, sizeof(message),
                       "%s: permission denied; run as the node's user, or as a member of its socket's group",
                       k->address);
    } else if (error == EAGAIN) {
        status = ERR_BUSY;
        (void)snprintf(message, sizeof(message), "the node in %s has too many connections; retry later", k->address);
    } else if (error == ENAMETOOLONG) {
        status = ERR_INVALID;
        (void)snprintf(message, sizeof(message), "%s: the path is too long for a Unix socket; use a shorter one",
                       k->address);
    } else {
        status = ERR_IO;
        (void)snprintf(message, sizeof(message), "%s/" NODE_SOCKET_NAME ": %s", k->address, text);
    }
    report_failure(s, k->conn, status, message);
}

/* A Unix socket cannot connect in the background, so this blocks while the node's listen queue is full. */
static void connect_local(struct shoal *s, struct lib_socket *k) {
    const struct timeval limit = {.tv_sec = BACKLOG_WAIT_S};
    struct sockaddr_un sa = {.sun_family = AF_UNIX};
    int size = snprintf(sa.sun_path, sizeof(sa.sun_path), "%s/" NODE_SOCKET_NAME, k->address);
    if (size < 0 || (size_t)size >= sizeof(sa.sun_path)) {
        connect_failed(s, k, false, ENAMETOOLONG);
        return;
    }
    k->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int rc = k->fd < 0 ? -1 : setsockopt(k->fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
    while (rc == 0 && connect(k->fd, (const struct sockaddr *)&sa, sizeof(sa)) != 0) {
        rc = errno == EINTR ? 0 : -1;
    }
    if (rc != 0) {
        connect_failed(s, k, false, errno);
        return;
    }
    k->reads = true;
    update_events(s, k);
    report(s, k->conn, (struct client_event){.kind = CLIENT_EVENT_CONNECTED});
}

/* "HOST:PORT" or "[IPV6]:PORT". Resolving a name blocks. Returns a result of getaddrinfo. */
static int resolve(const char *address, struct addrinfo **ret_list) {
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    char host[CLIENT_ENDPOINT_SIZE];
    const char *colon = strrchr(address, ':');
    if (!colon) {
        return EAI_NONAME;
    }
    size_t size = (size_t)(colon - address);
    size_t bracket = size >= 2 && address[0] == '[' && colon[-1] == ']';
    (void)snprintf(host, sizeof(host), "%.*s", (int)(size - 2 * bracket), address + bracket);
    return getaddrinfo(host, colon + 1, &hints, ret_list);
}

static void connect_remote(struct shoal *s, struct lib_socket *k) {
    char message[CLIENT_ERROR_MAX];
    struct addrinfo *list = NULL;
    const int on = 1;
    int rc = resolve(k->address, &list), error = EHOSTUNREACH;
    if (rc != 0) {
        (void)snprintf(message, sizeof(message), "cannot resolve %s: %s", k->address, gai_strerror(rc));
        report_failure(s, k->conn, rc == EAI_MEMORY ? ERR_NOMEM : ERR_UNREACHABLE, message);
        return;
    }
    for (const struct addrinfo *a = list; a && !k->connecting; a = a->ai_next) {
        k->fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        k->connecting = k->fd >= 0 && (connect(k->fd, a->ai_addr, a->ai_addrlen) == 0 || errno == EINPROGRESS);
        error = errno;
        if (!k->connecting && k->fd >= 0) {
            close(k->fd);
            k->fd = -1;
        }
    }
    freeaddrinfo(list);
    if (!k->connecting) {
        connect_failed(s, k, true, error);
        return;
    }
    (void)setsockopt(k->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    update_events(s, k);
}

static void socket_open(struct shoal *s, const struct client_output *out) {
    struct lib_socket *k = calloc(1, sizeof(*k));
    if (!k) {
        report_failure(s, out->conn, ERR_NOMEM, NULL);
        return;
    }
    k->conn = out->conn;
    k->fd = -1;
    memcpy(k->address, out->endpoint->address, sizeof(k->address));
    LIST_INSERT_HEAD(&s->sockets, k, link);
    client_conn_set_socket(k->conn, k);
    if (out->endpoint->remote) {
        connect_remote(s, k);
    } else {
        connect_local(s, k);
    }
}

static void connect_ended(struct shoal *s, struct lib_socket *k) {
    int error = 0;
    socklen_t size = sizeof(error);
    error = getsockopt(k->fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0 ? errno : error;
    k->connecting = false;
    if (error != 0) {
        connect_failed(s, k, true, error);
        return;
    }
    k->reads = true;
    update_events(s, k);
    report(s, k->conn, (struct client_event){.kind = CLIENT_EVENT_CONNECTED});
}

/* ---- sending and receiving -------------------------------------------------------------------------------------- */

/* Returns whether more input may be waiting. */
static bool receive(struct shoal *s, struct lib_socket *k) {
    size_t size = LIB_RECEIVE_SIZE;
    uint8_t *buffer = client_conn_buffer(k->conn, &size);
    buffer = buffer ? buffer : s->received;
    ssize_t got = recv(k->fd, buffer, size, MSG_DONTWAIT);
    if (got > 0) {
        report(s, k->conn, (struct client_event){.kind = CLIENT_EVENT_RECEIVED, .bytes = buffer, .size = (size_t)got});
    } else if (got == 0 || (errno != EAGAIN && errno != EINTR)) {
        report_failure(s, k->conn, ERR_CLOSED, NULL);
    }
    return got > 0 && (size_t)got == size;
}

/* After an error the socket is only read, because the node may have sent the reason before it closed. */
static void socket_send(struct shoal *s, struct lib_socket *k, const uint8_t *bytes, size_t size) {
    ssize_t sent = send(k->fd, bytes, size, MSG_NOSIGNAL | MSG_DONTWAIT);
    bool broken = sent < 0 && errno != EAGAIN && errno != EINTR;
    if (broken) {
        (void)shutdown(k->fd, SHUT_RDWR);
    }
    k->writes = !broken && (sent < 0 || (size_t)sent < size);
    update_events(s, k);
    report(s, k->conn, (struct client_event){.kind = CLIENT_EVENT_SENT, .size = sent > 0 ? (size_t)sent : 0});
}

void lib_socket_ready(struct shoal *s, struct lib_socket *k, uint32_t epoll_events) {
    if (!k->conn) {
        return;
    }
    if (k->connecting) {
        connect_ended(s, k);
        return;
    }
    bool more = k->reads && (epoll_events & (EPOLLIN | EPOLLHUP | EPOLLERR));
    for (int i = 0; more && i < READS_MAX; i++) {
        more = receive(s, k);
    }
    if (k->writes && (epoll_events & (EPOLLOUT | EPOLLHUP | EPOLLERR))) {
        report(s, k->conn, (struct client_event){.kind = CLIENT_EVENT_WRITABLE});
    }
}

bool lib_sockets_are_full(const struct shoal *s) {
    const struct lib_socket *k;
    LIST_FOREACH(k, &s->sockets, link) {
        if (k->writes) {
            return true;
        }
    }
    return false;
}

/* ---- closing ---------------------------------------------------------------------------------------------------- */

/* A forked child may hold the descriptor too, so closing it alone would neither end the connection nor its events. */
static void socket_close(struct shoal *s, struct lib_socket *k) {
    if (k->events != 0) {
        (void)epoll_ctl(s->epoll_fd, EPOLL_CTL_DEL, k->fd, NULL);
    }
    if (k->fd >= 0) {
        (void)shutdown(k->fd, SHUT_WR);
        close(k->fd);
    }
    k->conn = NULL;
    LIST_REMOVE(k, link);
    LIST_INSERT_HEAD(&s->closed, k, link);
}

void lib_sockets_free(struct shoal *s, bool all) {
    while (all && !LIST_EMPTY(&s->sockets)) {
        socket_close(s, LIST_FIRST(&s->sockets));
    }
    for (struct lib_socket *k = LIST_FIRST(&s->closed), *next; k; k = next) {
        next = LIST_NEXT(k, link);
        free(k);
    }
    LIST_INIT(&s->closed);
}

void lib_socket_output(struct shoal *s, const struct client_output *out) {
    struct lib_socket *k = out->socket;
    switch (out->kind) {
    case CLIENT_OUTPUT_CONNECT:
        socket_open(s, out);
        break;
    case CLIENT_OUTPUT_SEND:
        socket_send(s, k, out->bytes, out->size);
        break;
    case CLIENT_OUTPUT_READ:
        k->reads = out->reads;
        update_events(s, k);
        break;
    default:
        CHECK(out->kind == CLIENT_OUTPUT_CLOSE);
        socket_close(s, k);
    }
}
