/* Accepts connections, and keeps their certificate current. */
#include "cli/gateways/http/listener.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "cli/gateways/http/internal.h"
#include "crypto/check.h"
#include "node/system/sockets.h"
#include "node/system/system.h"

#define ACCEPTS_MAX 16 /* in one turn of the loop */

struct http_listener {
    struct http_listener_options options;
    int fd;
    char address[HTTP_ADDRESS_SIZE];
    bool stopped;
    struct http_certificate *certificate;
    struct stat chain_seen, key_seen, client_ca_seen;
    uv_poll_t poll;
    uv_timer_t timer;
    uv_signal_t hangup;
    int closing_handles;
};

/* ---- the certificate --------------------------------------------------------------------------------------------- */

/* Follows links, as certbot and Kubernetes replace those. A pipe cannot be read twice, so it never changes. */
static bool note_change(const char *path, struct stat *seen) {
    struct stat now;
    if (!path || stat(path, &now) != 0 || !S_ISREG(now.st_mode)) {
        return false;
    }
    const bool changed = now.st_ino != seen->st_ino || now.st_size != seen->st_size ||
                         now.st_ctim.tv_sec != seen->st_ctim.tv_sec || now.st_ctim.tv_nsec != seen->st_ctim.tv_nsec;
    *seen = now;
    return changed;
}

static bool note_changes(struct http_listener *l) {
    const bool chain_changed = note_change(l->options.tls.cert_path, &l->chain_seen);
    const bool key_changed = note_change(l->options.tls.key_path, &l->key_seen);
    const bool client_ca_changed = note_change(l->options.tls.client_ca_path, &l->client_ca_seen);
    return chain_changed || key_changed || client_ca_changed;
}

static bool load_certificate(struct http_listener *l, char error[HTTP_ERROR_SIZE]) {
    (void)note_changes(l); /* before the files are read, so that no later change is missed */
    struct http_certificate *c = http_certificate_load(&l->options.tls, error);
    if (!c) {
        return false;
    }
    http_certificate_unref(l->certificate);
    l->certificate = c;
    return true;
}

static void reload_certificate(struct http_listener *l) {
    const bool client_ca_is_pipe = l->options.tls.client_ca_path && !S_ISREG(l->client_ca_seen.st_mode);
    char error[HTTP_ERROR_SIZE];
    if (!S_ISREG(l->chain_seen.st_mode) || !S_ISREG(l->key_seen.st_mode) || client_ca_is_pipe) {
        l->options.log("keeping the old certificate: it was read from a pipe");
    } else if (load_certificate(l, error)) {
        l->options.log("reloaded the certificate %s", l->options.tls.cert_path);
    } else {
        l->options.log("keeping the old certificate: %s", error);
    }
}

static void hangup_received(uv_signal_t *handle, int number) {
    struct http_listener *l = handle->data;
    (void)number;
    if (l->certificate) {
        reload_certificate(l);
    }
}

struct http_certificate *http_listener_certificate(const struct http_listener *l) {
    return l->certificate;
}

/* ---- accepting --------------------------------------------------------------------------------------------------- */

/* A server that is full, or has no descriptor left, pauses until a connection closes or the next tick. */
static void clients_waiting(uv_poll_t *poll, int status, int events) {
    struct http_listener *l = poll->data;
    (void)status, (void)events;
    for (int i = 0; i < ACCEPTS_MAX; i++) {
        if (l->options.is_full(l->options.ctx)) {
            (void)uv_poll_stop(poll);
            return;
        }
        struct sockaddr_storage peer;
        socklen_t size = sizeof(peer);
        const int fd = accept4(l->fd, (struct sockaddr *)&peer, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0) {
            if (errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS) {
                (void)uv_poll_stop(poll);
            }
            return;
        }
        l->options.accepted(l->options.ctx, fd, &peer, size);
    }
}

void http_listener_resume(struct http_listener *l) {
    if (!l->stopped && !uv_is_active((uv_handle_t *)&l->poll)) {
        (void)uv_poll_start(&l->poll, UV_READABLE, clients_waiting);
    }
}

static void tick(uv_timer_t *timer) {
    struct http_listener *l = timer->data;
    http_listener_resume(l);
    if (note_changes(l)) {
        reload_certificate(l);
    }
}

const char *http_listener_address(const struct http_listener *l) {
    return l->address;
}

size_t http_listener_queue_length(const struct http_listener *l) {
    return sys_tcp_listen_queue(l->fd);
}

/* ---- opening and closing ----------------------------------------------------------------------------------------- */

static void listener_free(struct http_listener *l) {
    sys_close(l->fd);
    http_certificate_unref(l->certificate);
    free(l);
}

struct http_listener *http_listener_open(uv_loop_t *loop, const struct http_listener_options *options,
                                         char error[HTTP_ERROR_SIZE]) {
    struct http_listener *l = malloc(sizeof(*l));
    if (!l) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot listen on %.200s: out of memory", options->listen);
        return NULL;
    }
    *l = (struct http_listener){.options = *options, .fd = -1};
    if (!options->tls.cert_path || load_certificate(l, error)) {
        l->fd = http_listen(options->listen, l->address, error);
    }
    if (l->fd < 0) {
        listener_free(l);
        return NULL;
    }

    CHECK(http_poll_init(loop, &l->poll, l->fd) == 0);
    CHECK(uv_timer_init(loop, &l->timer) == 0);
    CHECK(uv_signal_init(loop, &l->hangup) == 0);
    l->poll.data = l->timer.data = l->hangup.data = l;
    CHECK(uv_signal_start(&l->hangup, hangup_received, SIGHUP) == 0);
    (void)uv_timer_start(&l->timer, tick, 0, HTTP_SWEEP_INTERVAL_MS);
    return l;
}

/* The descriptor stays valid for other threads. */
void http_listener_stop(struct http_listener *l) {
    clients_waiting(&l->poll, 0, UV_READABLE); /* They may have sent their requests already. */
    l->stopped = true;
    (void)uv_poll_stop(&l->poll);
    (void)shutdown(l->fd, SHUT_RDWR);
}

static void handle_closed(uv_handle_t *handle) {
    struct http_listener *l = handle->data;
    if (--l->closing_handles == 0) {
        listener_free(l);
    }
}

static void close_handle(struct http_listener *l, void *handle) {
    l->closing_handles++;
    uv_close(handle, handle_closed);
}

void http_listener_close(struct http_listener *l) {
    close_handle(l, &l->poll);
    close_handle(l, &l->timer);
    close_handle(l, &l->hangup);
}
