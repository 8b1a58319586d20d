/* TLS as a filter between a socket and its protocol. GnuTLS reads and writes only memory, so it never blocks. */
#include <errno.h>
#include <gnutls/x509.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/etcd/grpc/internal.h"
#include "crypto/library.h"
#include "crypto/minmax.h"

#define RECORD_SIZE_MAX 16384
#define LOG_INTERVAL_MS 10000 /* between two reports of failed handshakes */

#define GRPC_TLS_FUNCTIONS(X)         \
    X(priority_init)                  \
    X(priority_deinit)                \
    X(priority_set)                   \
    X(init)                           \
    X(deinit)                         \
    X(alpn_set_protocols)             \
    X(certificate_server_set_request) \
    X(session_set_verify_cert2)       \
    X(certificate_verify_peers)       \
    X(transport_set_ptr)              \
    X(transport_set_pull_function)    \
    X(transport_set_push_function)    \
    X(handshake)                      \
    X(record_recv)                    \
    X(record_send)                    \
    X(alert_send_appropriate)         \
    X(bye)                            \
    X(strerror)

struct grpc_tls {
#define DECLARE(name) __typeof__(gnutls_##name) *(name);
    GRPC_TLS_FUNCTIONS(DECLARE)
#undef DECLARE
    gnutls_priority_t priorities;
    unsigned char client_purpose_oid[sizeof(GNUTLS_KP_TLS_WWW_CLIENT)];
    gnutls_typed_vdata_st client_purpose;
    uint64_t quiet_until_ms;
};

struct grpc_tls_session {
    gnutls_session_t session;
    struct http_certificate *certificate; /* of the handshake */
    struct http_certificate *reloaded;    /* whose authorities have verified the client since, or NULL */
    bool is_established;
    const uint8_t *input; /* during grpc_tls_input */
    size_t input_size;
};

struct grpc_tls *grpc_tls_new(char error[HTTP_ERROR_SIZE]) {
    struct grpc_tls *tls = malloc(sizeof(*tls));
    if (!tls) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot start TLS: out of memory");
        return NULL;
    }
    *tls = (struct grpc_tls){.client_purpose_oid = GNUTLS_KP_TLS_WWW_CLIENT,
                             .client_purpose = {.type = GNUTLS_DT_KEY_PURPOSE_OID, .data = tls->client_purpose_oid}};
#define FUNCTION(name) {"gnutls_" #name, &tls->name},
    const struct library_function list[] = {GRPC_TLS_FUNCTIONS(FUNCTION){0}};
    const char *failure = library_load(HTTP_GNUTLS_LIBRARY, LIBRARY_NOW, list);
    if (failure) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot load GnuTLS: %s; install the package libgnutls30", failure);
        free(tls);
        return NULL;
    }

    const int rc = tls->priority_init(&tls->priorities, HTTP_TLS_PRIORITIES, NULL);
    if (rc < 0) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot start TLS: %s", tls->strerror(rc));
        free(tls);
        return NULL;
    }
    return tls;
}

void grpc_tls_free(struct grpc_tls *tls) {
    if (tls) {
        tls->priority_deinit(tls->priorities);
        free(tls);
    }
}

static ssize_t records_wanted(gnutls_transport_ptr_t ctx, void *out, size_t size) {
    struct grpc_tls_session *t = ((struct grpc_connection *)ctx)->tls;
    if (t->input_size == 0) {
        errno = EAGAIN;
        return -1;
    }
    size = MIN(size, t->input_size);
    memcpy(out, t->input, size);
    t->input += size;
    t->input_size -= size;
    return (ssize_t)size;
}

static ssize_t records_ready(gnutls_transport_ptr_t ctx, const void *bytes, size_t size) {
    struct grpc_connection *c = ctx;
    buf_append(&c->unsent, bytes, size);
    if (c->unsent.error) {
        errno = ENOMEM;
        return -1;
    }
    return (ssize_t)size;
}

/* A client that offers both protocols is not a gRPC client, so it gets the one that serves JSON. */
bool grpc_tls_open(struct grpc_connection *c) {
    struct grpc_tls *tls = c->server->tls;
    unsigned char http1[] = "http/1.1", http2[] = "h2";
    const gnutls_datum_t protocols[] = {{http1, sizeof(http1) - 1}, {http2, sizeof(http2) - 1}};
    struct grpc_tls_session *t = calloc(1, sizeof(*t));
    if (!t || tls->init(&t->session, GNUTLS_SERVER | GNUTLS_NONBLOCK) < 0) {
        free(t);
        return false;
    }
    c->tls = t;
    t->certificate = http_certificate_ref(http_listener_certificate(c->server->listener));
    tls->transport_set_ptr(t->session, c);
    tls->transport_set_pull_function(t->session, records_wanted);
    tls->transport_set_push_function(t->session, records_ready);
    if (c->server->options.client_ca_path) {
        tls->certificate_server_set_request(t->session, GNUTLS_CERT_REQUIRE);
        tls->session_set_verify_cert2(t->session, &tls->client_purpose, 1, 0);
    }
    return tls->priority_set(t->session, tls->priorities) == 0 && http_certificate_attach(t->certificate, t->session) &&
           tls->alpn_set_protocols(t->session, protocols, 2, GNUTLS_ALPN_SERVER_PRECEDENCE) == 0;
}

static void log_failure(const struct grpc_connection *c, int rc) {
    struct grpc_tls *tls = c->server->tls;
    struct sockaddr_storage peer;
    socklen_t size = sizeof(peer);
    char host[HTTP_ADDRESS_SIZE] = "a client";
    if (uv_now(c->server->loop) < tls->quiet_until_ms) {
        return;
    }
    tls->quiet_until_ms = uv_now(c->server->loop) + LOG_INTERVAL_MS;
    if (getpeername(c->fd, (struct sockaddr *)&peer, &size) == 0) {
        (void)getnameinfo((struct sockaddr *)&peer, size, host, sizeof(host), NULL, 0, NI_NUMERICHOST);
    }
    c->server->options.log("the TLS handshake with %s failed: %s", host, tls->strerror(rc));
}

static void shake_hands(struct grpc_connection *c) {
    const struct grpc_tls *tls = c->server->tls;
    const int rc = tls->handshake(c->tls->session);
    c->tls->is_established = rc == 0;
    if (rc < 0 && rc != GNUTLS_E_AGAIN) {
        log_failure(c, rc);
        (void)tls->alert_send_appropriate(c->tls->session, rc);
        grpc_connection_finish(c);
    }
}

static bool read_record(struct grpc_connection *c) {
    uint8_t text[RECORD_SIZE_MAX];
    const ssize_t size = c->server->tls->record_recv(c->tls->session, text, sizeof(text));
    if (size > 0) {
        return grpc_connection_input(c, text, (size_t)size);
    }
    return size == GNUTLS_E_AGAIN;
}

/* GnuTLS reads no further than the end of a record, so it holds no whole one afterwards. */
bool grpc_tls_input(struct grpc_connection *c, const uint8_t *bytes, size_t size) {
    struct grpc_tls_session *t = c->tls;
    t->input = bytes;
    t->input_size = size;
    while (t->input_size > 0 && c->state != GRPC_LINGERING) {
        if (!t->is_established) {
            shake_hands(c);
        } else if (!read_record(c)) {
            return false;
        }
    }
    return true;
}

bool grpc_tls_output(struct grpc_connection *c, const uint8_t *bytes, size_t size) {
    for (size_t at = 0; at < size;) {
        const ssize_t sent = c->server->tls->record_send(c->tls->session, bytes + at, size - at);
        if (sent <= 0) {
            return false;
        }
        at += (size_t)sent;
    }
    return true;
}

bool grpc_tls_is_trusted(struct grpc_connection *c) {
    struct grpc_tls_session *t = c->tls;
    if (!t || !t->is_established || !c->server->options.client_ca_path) {
        return true;
    }
    struct http_certificate *current = http_listener_certificate(c->server->listener);
    if (current == t->certificate || current == t->reloaded) {
        return true;
    }
    if (!http_certificate_attach(current, t->session)) {
        return false;
    }
    http_certificate_unref(t->reloaded);
    t->reloaded = http_certificate_ref(current);

    struct grpc_tls *tls = c->server->tls;
    unsigned faults = 0;
    return tls->certificate_verify_peers(t->session, &tls->client_purpose, 1, &faults) == 0 && faults == 0;
}

void grpc_tls_close(struct grpc_connection *c) {
    struct grpc_tls_session *t = c->tls;
    if (!t) {
        return;
    }
    if (t->is_established && c->state == GRPC_LINGERING) {
        (void)c->server->tls->bye(t->session, GNUTLS_SHUT_WR);
    }
    c->server->tls->deinit(t->session);
    http_certificate_unref(t->certificate);
    http_certificate_unref(t->reloaded);
    free(t);
    c->tls = NULL;
}
