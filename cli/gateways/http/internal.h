/* The state that the files of the HTTP server share. */
#ifndef SHOAL_HTTP_INTERNAL_H
#define SHOAL_HTTP_INTERNAL_H

#include <bsd/sys/queue.h>
#include <microhttpd.h>
#include <pthread.h>
#include <stdatomic.h>
#include <uv.h>

#include "cli/gateways/http/listener.h"
#include "cli/gateways/http/server.h"

#define HTTP_SWEEP_INTERVAL_MS 1000

#define HTTP_LIBRARY_FUNCTIONS(X)    \
    X(get_version)                   \
    X(start_daemon)                  \
    X(add_connection)                \
    X(stop_daemon)                   \
    X(run)                           \
    X(get_fdset2)                    \
    X(get_timeout)                   \
    X(get_daemon_info)               \
    X(get_connection_info)           \
    X(get_connection_values)         \
    X(suspend_connection)            \
    X(resume_connection)             \
    X(create_response_from_buffer)   \
    X(create_response_from_callback) \
    X(add_response_header)           \
    X(queue_response)                \
    X(destroy_response)

struct http_library {
#define HTTP_DECLARE_FUNCTION(name) __typeof__(MHD_##name) *(name);
    HTTP_LIBRARY_FUNCTIONS(HTTP_DECLARE_FUNCTION)
#undef HTTP_DECLARE_FUNCTION
};

struct http_connection {
    /* Constant: */
    struct http_server *server;
    struct http_worker *worker;
    struct http_certificate *certificate; /* NULL without TLS */
    int fd;
    struct sockaddr_storage peer;
    socklen_t peer_size;
    char address[HTTP_ADDRESS_SIZE];

    /* Under the server's mutex: */
    LIST_ENTRY(http_connection) server_link;
    STAILQ_ENTRY(http_connection) arrival_link;
    struct http_host *host;
    struct {
        bool is_busy;
        uint64_t idle_since_ms;
    } swept; /* its state at the last sweep */

    /* Of the worker's thread: */
    LIST_ENTRY(http_connection) link;
    struct MHD_Connection *mhd;
    char *target;                   /* of the request whose head is arriving */
    struct http_exchange *exchange; /* NULL between requests */
    uint64_t idle_since_ms;         /* when the server last began to wait for the client */
    unsigned events;                /* in the worker's `sockets` */
    bool unread_input;              /* the client may still be sending a body that was refused */
};

struct http_lingering {
    LIST_HEAD(, http_lingerer) list;
    atomic_size_t *count; /* of all workers */
};

struct http_worker {
    struct http_server *server;
    uv_async_t wake;       /* A connection has arrived, or the server drains. */
    atomic_bool has_swept; /* since the last call of `alive` */

    /* Under the server's mutex: */
    STAILQ_HEAD(, http_connection) arrivals;
    size_t connection_count; /* includes the arrivals */

    /* Of its own thread: */
    void *ctx;
    struct MHD_Daemon *daemon;
    uv_loop_t *loop;
    struct sys_poller *sockets; /* NULL if the library uses epoll */
    uv_poll_t poll;
    uv_prepare_t prepare;
    uv_idle_t idle; /* active while the library has work that no socket announces */
    uv_timer_t timer;
    int closing_handles;
    LIST_HEAD(, http_connection) connections;
    struct http_connection *adopting; /* while it is being added to the daemon */
    struct http_lingering lingering;
    bool resumed; /* a connection has been resumed since the library last began to run */
    bool crowded; /* at the last sweep, the server was full and clients were waiting */
};

struct http_server {
    /* Constant while the loops run: */
    struct http_library mhd;
    struct http_options options;
    struct http_listener *listener; /* NULL if the server only adopts connections */
    struct http_worker *workers[HTTP_LOOPS_MAX];
    size_t worker_count;

    /* Of all threads: */
    uv_async_t vacancy; /* A connection has closed. */
    atomic_bool draining;
    atomic_size_t lingerer_count;
    pthread_mutex_t mutex; /* guards the rest, but the count may be read without it */
    LIST_HEAD(, http_connection) connections;
    atomic_size_t connection_count;
    struct http_host *hosts;
};

/* worker.c. The loop must not be running on another thread. A failure returns NULL and sets errno. */
struct http_worker *http_worker_open(struct http_server *server, uv_loop_t *loop, void *ctx);
void http_worker_close(struct http_worker *w);

/* connections.c. Returns the next connection that was handed to the worker, or NULL. */
struct http_connection *http_connections_take_arrival(struct http_worker *worker);
/* Closes idle connections of the worker if clients wait for a slot, and sets `crowded`. */
void http_connections_evict(struct http_worker *worker);
/* It does not close the socket, which belongs to the library. */
void http_connection_free(struct http_connection *c);

/* exchange.c: one request and its response. */
enum MHD_Result http_exchange_step(struct http_connection *connection, const char *method, const char *version,
                                   const char *bytes, size_t *size);
void http_exchange_finish(struct http_connection *connection);
/* Aborts the exchange if its client has gone before the response began, or sends its body too slowly. */
void http_exchange_check(struct http_connection *connection);
/* Whether the request is admitted, or waits for the application. */
bool http_exchange_is_busy(const struct http_connection *connection);
void http_exchange_abort(struct http_connection *connection);

/* socket.c */
int http_poll_init(uv_loop_t *loop, uv_poll_t *handle, int fd);
void http_host_text(const struct sockaddr *address, char out[HTTP_ADDRESS_SIZE]);

/* linger.c. Keeps a copy of `fd` open for a while, and discards its input. */
void http_linger(struct http_lingering *l, uv_loop_t *loop, int fd);
/* Closes the sockets whose time has passed at `now_ms`. */
void http_linger_expire(struct http_lingering *l, uint64_t now_ms);

/* server.c. Returns the certificate for new connections, or NULL. */
struct http_certificate *http_server_certificate(const struct http_server *s);

/* access_log.c. `handlers` is NULL if the application has not seen the request. */
void http_log_request(const struct http_options *options, struct http_request *request,
                      const struct http_handlers *handlers);

#endif
