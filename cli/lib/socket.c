/* The sockets of a handle: carries out the core's outputs, and turns the poller's events into the core's. */
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cli/lib/internal.h"
#include "cli/lib/system_dir.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/system/libc.h"
#include "node/system/local_socket.h"
#include "node/system/sharing.h"

#define LISTEN_QUEUE_WAIT_S 10 /* for a local node whose listen queue is full */
#define READS_MAX 16           /* of one socket in one turn */

struct lib_socket {
    struct client_conn *conn; /* NULL once it is closed */
    int fd;
    bool connecting, writes;
    unsigned events; /* registered with the poller; 0: not registered */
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

static void update_events(struct shoal *s, struct lib_socket *sock) {
    unsigned events = sock->connecting ? SYS_POLL_OUT : SYS_POLL_IN;
    if (sock->writes) {
        events |= SYS_POLL_OUT;
    }

    if (events == sock->events) {
        return;
    }
    if (!sys_poller_change(s->poll_set, sock->fd, sock->events, events, sock)) {
        report_failure(s, sock->conn, ERR_NOMEM, NULL);
        return;
    }
    sock->events = events;
}

/* ---- connecting ------------------------------------------------------------------------------------------------- */

static void connect_failed(struct shoal *s, struct lib_socket *sock, bool remote, int error) {
    char message[CLIENT_ERROR_MAX], cause[128];
    const char *text = sys_error_text(error, cause, sizeof(cause));
    int status = ERR_UNREACHABLE;
    const bool lacks_descriptors = error == EMFILE || error == ENFILE;

    if (lacks_descriptors || error == ENOMEM || error == ENOBUFS) {
        status = lacks_descriptors ? ERR_IO : ERR_NOMEM;
        (void)snprintf(message, sizeof(message), "cannot connect to %s: %s", sock->address, text);
    } else if (remote) {
        (void)snprintf(message, sizeof(message), "cannot connect to the node at %s: %s", sock->address, text);
    } else if (error == ENOENT || error == ENOTDIR || error == ECONNREFUSED) {
        (void)snprintf(message, sizeof(message), "no node is running in %s; start one with 'shoal node'",
                       sock->address);
    } else if (error == EACCES) {
        status = ERR_REFUSED;
        (void)snprintf(message, sizeof(message),
                       "%s: permission denied; run as the node's user, or as a member of its socket's group",
                       sock->address);
    } else if (error == EAGAIN) {
        status = ERR_BUSY;
        (void)snprintf(message, sizeof(message), "the node in %s has too many connections; retry later", sock->address);
    } else if (error == ENAMETOOLONG) {
        status = ERR_INVALID;
        (void)snprintf(message, sizeof(message), "%s: the path is too long for a Unix socket; use a shorter one",
                       sock->address);
    } else {
        status = ERR_IO;
        (void)snprintf(message, sizeof(message), "%s/" NODE_SOCKET_NAME ": %s", sock->address, text);
    }
    report_failure(s, sock->conn, status, message);
}

static void connect_local(struct shoal *s, struct lib_socket *sock) {
    char path[CLIENT_ENDPOINT_SIZE + sizeof(NODE_SOCKET_NAME)];
    (void)snprintf(path, sizeof(path), "%s/" NODE_SOCKET_NAME, sock->address);
    sock->fd = sys_local_connect(path, LISTEN_QUEUE_WAIT_S);
    if (sock->fd < 0) {
        connect_failed(s, sock, false, errno);
        return;
    }
    update_events(s, sock);
    report(s, sock->conn, (struct client_event){.kind = CLIENT_EVENT_CONNECTED});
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
    if (size >= 2 && address[0] == '[' && colon[-1] == ']') {
        address++;
        size -= 2;
    }
    (void)snprintf(host, sizeof(host), "%.*s", (int)size, address);
    return getaddrinfo(host, colon + 1, &hints, ret_list);
}

static void connect_remote(struct shoal *s, struct lib_socket *sock) {
    char message[CLIENT_ERROR_MAX];
    struct addrinfo *list = NULL;
    const int on = 1;
    int rc = resolve(sock->address, &list);
    int error = EHOSTUNREACH;
    if (rc != 0) {
        (void)snprintf(message, sizeof(message), "cannot resolve %s: %s", sock->address, gai_strerror(rc));
        report_failure(s, sock->conn, rc == EAI_MEMORY ? ERR_NOMEM : ERR_UNREACHABLE, message);
        return;
    }

    for (const struct addrinfo *candidate = list; candidate; candidate = candidate->ai_next) {
        sock->fd = socket(candidate->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        if (sock->fd < 0) {
            error = errno;
            continue;
        }
        if (connect(sock->fd, candidate->ai_addr, candidate->ai_addrlen) == 0 || errno == EINPROGRESS) {
            sock->connecting = true;
            break;
        }
        error = errno;
        close(sock->fd);
        sock->fd = -1;
    }

    freeaddrinfo(list);
    if (!sock->connecting) {
        connect_failed(s, sock, true, error);
        return;
    }
    (void)setsockopt(sock->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    update_events(s, sock);
}

static void socket_open(struct shoal *s, const struct client_output *out) {
    struct lib_socket *sock = calloc(1, sizeof(*sock));
    if (!sock) {
        report_failure(s, out->conn, ERR_NOMEM, NULL);
        return;
    }

    sock->conn = out->conn;
    sock->fd = -1;
    memcpy(sock->address, out->endpoint->address, sizeof(sock->address));
    LIST_INSERT_HEAD(&s->sockets, sock, link);
    client_conn_set_socket(sock->conn, sock);
    if (out->endpoint->remote) {
        connect_remote(s, sock);
    } else {
        connect_local(s, sock);
    }
}

static void connect_ended(struct shoal *s, struct lib_socket *sock) {
    int error = 0;
    socklen_t size = sizeof(error);
    if (getsockopt(sock->fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0) {
        error = errno;
    }
    sock->connecting = false;
    if (error != 0) {
        connect_failed(s, sock, true, error);
        return;
    }
    update_events(s, sock);
    report(s, sock->conn, (struct client_event){.kind = CLIENT_EVENT_CONNECTED});
}

/* ---- sending and receiving -------------------------------------------------------------------------------------- */

static void unmap_shared(void *bytes) {
    sys_shared_unmap(bytes, MULTIPLEX_SHARED_SIZE);
}

static void map_shared(struct shoal *s, struct lib_socket *sock, int fd) {
    void *bytes = sys_shared_map(fd, MULTIPLEX_SHARED_SIZE);
    if (!bytes) {
        return;
    }
    report(s, sock->conn, (struct client_event){.kind = CLIENT_EVENT_MAPPED, .mapping = {bytes, unmap_shared, bytes}});
}

/* Returns whether more input may be waiting. */
static bool receive(struct shoal *s, struct lib_socket *sock) {
    size_t size = LIB_RECEIVE_SIZE;
    uint8_t *buffer = client_conn_buffer(sock->conn, &size);
    if (!buffer) {
        buffer = s->received;
    }
    int shared_fd;
    ssize_t got = sys_receive_descriptors(sock->fd, buffer, size, &shared_fd, 1);
    if (got > 0) {
        report(s, sock->conn,
               (struct client_event){.kind = CLIENT_EVENT_RECEIVED, .bytes = buffer, .size = (size_t)got});
    } else if (got == 0 || (errno != EAGAIN && errno != EINTR)) {
        report_failure(s, sock->conn, ERR_CLOSED, NULL);
    }
    if (shared_fd >= 0) {
        map_shared(s, sock, shared_fd);
        close(shared_fd);
    }
    return got > 0 && (size_t)got == size;
}

/* After an error the socket is only read, because the node may have sent the reason before it closed. */
static void socket_send(struct shoal *s, struct lib_socket *sock, const uint8_t *bytes, size_t size) {
    ssize_t sent = send(sock->fd, bytes, size, MSG_NOSIGNAL | MSG_DONTWAIT);
    bool broken = sent < 0 && errno != EAGAIN && errno != EINTR;
    if (broken) {
        (void)shutdown(sock->fd, SHUT_RDWR);
    }
    sock->writes = !broken && (sent < 0 || (size_t)sent < size);
    update_events(s, sock);
    report(s, sock->conn, (struct client_event){.kind = CLIENT_EVENT_SENT, .size = (size_t)MAX(sent, 0)});
}

void lib_socket_ready(struct shoal *s, struct lib_socket *sock, unsigned events) {
    if (!sock->conn) {
        return;
    }
    if (sock->connecting) {
        connect_ended(s, sock);
        return;
    }

    bool more = events & SYS_POLL_IN;
    for (int i = 0; more && i < READS_MAX; i++) {
        more = receive(s, sock);
    }
    if (sock->writes && (events & SYS_POLL_OUT)) {
        report(s, sock->conn, (struct client_event){.kind = CLIENT_EVENT_WRITABLE});
    }
}

bool lib_sockets_are_full(const struct shoal *s) {
    const struct lib_socket *sock;
    LIST_FOREACH(sock, &s->sockets, link) {
        if (sock->writes) {
            return true;
        }
    }
    return false;
}

/* ---- closing ---------------------------------------------------------------------------------------------------- */

/* A forked child may hold the descriptor too, so closing it alone would neither end the connection nor its events. */
static void socket_close(struct shoal *s, struct lib_socket *sock) {
    if (sock->events != 0) {
        (void)sys_poller_change(s->poll_set, sock->fd, sock->events, 0, NULL);
    }
    if (sock->fd >= 0) {
        (void)shutdown(sock->fd, SHUT_WR);
        close(sock->fd);
    }
    sock->conn = NULL;
    LIST_REMOVE(sock, link);
    LIST_INSERT_HEAD(&s->closed, sock, link);
}

void lib_sockets_free(struct shoal *s, bool all) {
    while (all && !LIST_EMPTY(&s->sockets)) {
        socket_close(s, LIST_FIRST(&s->sockets));
    }
    for (struct lib_socket *sock = LIST_FIRST(&s->closed), *next; sock; sock = next) {
        next = LIST_NEXT(sock, link);
        free(sock);
    }
    LIST_INIT(&s->closed);
}

void lib_socket_output(struct shoal *s, const struct client_output *out) {
    struct lib_socket *sock = out->socket;
    switch (out->kind) {
    case CLIENT_OUTPUT_CONNECT:
        socket_open(s, out);
        break;
    case CLIENT_OUTPUT_SEND:
        socket_send(s, sock, out->bytes, out->size);
        break;
    default:
        CHECK(out->kind == CLIENT_OUTPUT_CLOSE);
        socket_close(s, sock);
    }
}
