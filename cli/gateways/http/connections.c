/* The table of all connections of a server. It assigns them to workers, and enforces the limits across the workers.
 * Only this file takes the server's mutex. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uthash.h>

#include "cli/gateways/http/eviction.h"
#include "cli/gateways/http/internal.h"
#include "crypto/minmax.h"

struct http_host {
    char address[HTTP_ADDRESS_SIZE];
    unsigned connection_count;
    UT_hash_handle hh;
};

/* Counts a connection of the address. Returns NULL if the address is at its limit, or if memory runs out. */
static struct http_host *enter_host(struct http_server *s, const char address[HTTP_ADDRESS_SIZE]) {
    struct http_host *host;
    HASH_FIND_STR(s->hosts, address, host);
    if (host && host->connection_count == s->options.address_connections_max) {
        return NULL;
    }
    if (!host) {
        host = calloc(1, sizeof(*host));
        if (!host) {
            return NULL;
        }
        memcpy(host->address, address, sizeof(host->address));
        HASH_ADD_STR(s->hosts, address, host);
    }
    host->connection_count++;
    return host;
}

static void leave_host(struct http_server *s, struct http_host *host) {
    host->connection_count--;
    if (host->connection_count == 0) {
        HASH_DELETE(hh, s->hosts, host);
        free(host);
    }
}

static struct http_worker *least_loaded_worker(const struct http_server *s) {
    struct http_worker *best = s->workers[0];
    for (size_t i = 1; i < s->worker_count; i++) {
        if (s->workers[i]->connection_count < best->connection_count) {
            best = s->workers[i];
        }
    }
    return best;
}

/* Returns the worker that now owns the connection, or NULL. */
static struct http_worker *assign(struct http_server *s, struct http_connection *c) {
    c->host = enter_host(s, c->address);
    if (!c->host) {
        return NULL;
    }
    c->certificate = http_certificate_ref(http_server_certificate(s));
    LIST_INSERT_HEAD(&s->connections, c, server_link);
    s->connection_count++;

    c->worker = least_loaded_worker(s);
    c->worker->connection_count++;
    STAILQ_INSERT_TAIL(&c->worker->arrivals, c, arrival_link);
    return c->worker;
}

void http_server_adopt(struct http_server *s, int fd, const struct sockaddr_storage *peer, socklen_t peer_size) {
    struct http_connection *c = malloc(sizeof(*c));
    if (!c) {
        close(fd);
        return;
    }
    *c = (struct http_connection){
        .server = s, .fd = fd, .peer = *peer, .peer_size = peer_size, .swept.idle_since_ms = uv_now(s->vacancy.loop)};
    http_host_text((const struct sockaddr *)peer, c->address);

    pthread_mutex_lock(&s->mutex);
    struct http_worker *worker = assign(s, c);
    pthread_mutex_unlock(&s->mutex);
    if (!worker) {
        close(fd);
        free(c);
        return;
    }
    (void)uv_async_send(&worker->wake);
}

struct http_connection *http_connections_take_arrival(struct http_worker *worker) {
    pthread_mutex_lock(&worker->server->mutex);
    struct http_connection *c = STAILQ_FIRST(&worker->arrivals);
    if (c) {
        STAILQ_REMOVE_HEAD(&worker->arrivals, arrival_link);
    }
    pthread_mutex_unlock(&worker->server->mutex);
    return c;
}

void http_connection_free(struct http_connection *c) {
    struct http_server *s = c->server;
    pthread_mutex_lock(&s->mutex);
    leave_host(s, c->host);
    LIST_REMOVE(c, server_link);
    s->connection_count--;
    c->worker->connection_count--;
    pthread_mutex_unlock(&s->mutex);

    (void)uv_async_send(&s->vacancy);
    http_certificate_unref(c->certificate);
    free(c->target);
    free(c);
}

/* ---- eviction ---------------------------------------------------------------------------------------------------- */

/* The number of clients in the listen queue for which the server has no slot. */
static size_t count_excess(const struct http_server *s) {
    if (s->draining || !s->listener) {
        return 0;
    }
    const size_t wanted = s->connection_count + http_listener_queue_length(s->listener);
    return wanted - MIN(wanted, s->options.connections_max);
}

/* Each worker chooses among all connections, but closes only its own: another one may have begun a request since the
 * last sweep of its worker. */
static void evict(struct http_worker *worker, size_t wanted) {
    const struct http_server *s = worker->server;
    const uint64_t now_ms = uv_now(worker->loop);
    struct http_idler *idlers = calloc(s->connection_count, sizeof(*idlers));
    if (!idlers) {
        return;
    }

    struct http_connection *c;
    size_t count = 0;
    LIST_FOREACH(c, &s->connections, server_link) {
        if (!c->swept.is_busy) {
            const uint64_t idle_ms = now_ms - MIN(c->swept.idle_since_ms, now_ms);
            idlers[count++] = (struct http_idler){.connection = c, .address = c->address, .idle_ms = idle_ms};
        }
    }

    count = http_choose_evictions(idlers, count, wanted);
    for (size_t i = 0; i < count; i++) {
        c = idlers[i].connection;
        if (c->worker == worker) {
            (void)shutdown(c->fd, SHUT_RDWR);
        }
    }
    free(idlers);
}

void http_connections_evict(struct http_worker *worker) {
    struct http_server *s = worker->server;
    struct http_connection *c;
    pthread_mutex_lock(&s->mutex);
    LIST_FOREACH(c, &worker->connections, link) {
        c->swept.is_busy = c->exchange && http_exchange_is_busy(c);
        c->swept.idle_since_ms = c->idle_since_ms;
    }
    const size_t excess = count_excess(s);
    worker->crowded = excess > 0;
    if (worker->crowded) {
        evict(worker, excess);
    }
    pthread_mutex_unlock(&s->mutex);
}
