/* A gRPC server with a small service, and a client's socket. Both run on the test's thread. */
#ifndef SHOAL_TEST_GRPC_FIXTURE_H
#define SHOAL_TEST_GRPC_FIXTURE_H

#include <arpa/inet.h>
#include <errno.h>
#include <gnutls/x509.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "cli/gateways/etcd/etcd.pb-c.h"
#include "cli/gateways/etcd/grpc/internal.h"
#include "crypto/count_of.h"
#include "crypto/minmax.h"
#include "node/system/system.h"
#include "tests/unit/scratch.h"

#define MIB ((size_t)1 << 20)
#define MESSAGE_SIZE_MAX (2 * MIB)
#define WAIT_MS 120000
#define CLIENTS_MAX 8

/* The ids with which a request of the stream does more than get an echo. */
enum { FAIL = -1, PAUSE = -2, FLOOD = -3 };

struct client {
    int fd;
    gnutls_session_t tls;
    gnutls_certificate_credentials_t credentials;
    bool is_deaf, is_closed;
    struct buf received, unsent;
    void (*pump)(struct client *c); /* optional */
    void *session;
};

static struct {
    uv_loop_t loop;
    struct grpc_server *server;
    uint64_t skipped_ms;
    char dir[SCRATCH_SIZE], cert[64], key[64], ca[64], log[256];
    struct client clients[CLIENTS_MAX];
    size_t client_count;
    struct grpc_call *held; /* the last call that the service has left open */
    size_t received, cancelled, flood_left;
    uint8_t zeros[2 * MESSAGE_SIZE_MAX];
} f;

/* This replaces libuv's function, so that a test can skip a timeout. */
uint64_t uv_now(const uv_loop_t *loop) {
    return loop->time + f.skipped_ms;
}

/* ---- the service ------------------------------------------------------------------------------------------------- */

static inline bool is_text(ProtobufCBinaryData bytes, const char *text) {
    return bytes.len == strlen(text) && memcmp(bytes.data, text, bytes.len) == 0;
}

/* Echoes the request, and reports the flag as the version. */
static inline void put_received(struct grpc_call *call, struct grpc_message *message) {
    const Pb__PutRequest *request = (Pb__PutRequest *)message->body;
    Pb__KeyValue kv = PB__KEY_VALUE__INIT;
    Pb__PutResponse response = PB__PUT_RESPONSE__INIT;
    kv.key = request->key;
    kv.value = request->value;
    kv.lease = request->lease;
    kv.version = call->has_flag;
    response.prev_kv = &kv;
    f.received++;
    if (is_text(request->key, "hold")) {
        f.held = call;
    } else if (is_text(request->key, "fail")) {
        grpc_end(call, (enum grpc_code)request->lease, http_arena_copy(&message->arena, kv.value.data, kv.value.len));
    } else {
        grpc_send(call, &response.base);
        grpc_end(call, GRPC_OK, NULL);
    }
    http_arena_release(&message->arena);
}

/* Responds with `limit` values of nearly 1 MiB. */
static inline void range_received(struct grpc_call *call, struct grpc_message *message) {
    Pb__KeyValue kv = PB__KEY_VALUE__INIT;
    Pb__RangeResponse response = PB__RANGE_RESPONSE__INIT;
    kv.value = (ProtobufCBinaryData){MIB - 8, f.zeros}; /* with two tags and two sizes, exactly 1 MiB */
    response.n_kvs = (size_t)((Pb__RangeRequest *)message->body)->limit;
    response.kvs = http_arena_alloc(&message->arena, response.n_kvs * sizeof(response.kvs[0]));
    for (size_t i = 0; i < response.n_kvs; i++) {
        response.kvs[i] = &kv;
    }
    f.received++;
    grpc_send(call, &response.base);
    grpc_end(call, GRPC_OK, NULL);
    http_arena_release(&message->arena);
}

static inline void echo_received(struct grpc_call *call, struct grpc_message *message) {
    grpc_send(call, message->body);
    grpc_end(call, GRPC_OK, NULL);
    http_arena_release(&message->arena);
}

static inline void flood(struct grpc_call *call) {
    Pb__KeyValue kv = PB__KEY_VALUE__INIT;
    kv.value = (ProtobufCBinaryData){MIB / 16, f.zeros};
    for (; f.flood_left > 0 && !grpc_is_full(call); f.flood_left--) {
        grpc_send(call, &kv.base);
    }
}

static inline void stream_received(struct grpc_call *call, struct grpc_message *message) {
    const int64_t id = ((Pb__LeaseId *)message->body)->id;
    f.received++;
    f.held = call;
    if (id == FAIL) {
        grpc_end(call, GRPC_UNAVAILABLE, "no leader");
    } else if (id == FLOOD) {
        flood(call);
    } else {
        grpc_send(call, message->body);
    }
    if (id != FAIL && id != PAUSE) {
        grpc_receive(call);
    }
    http_arena_release(&message->arena);
}

static inline void stream_input_ended(struct grpc_call *call) {
    grpc_end(call, GRPC_OK, NULL);
}

static inline void call_cancelled(struct grpc_call *call) {
    (void)call;
    f.cancelled++;
}

static inline bool page_wanted(void *ctx, const char *path, struct grpc_page *out) {
    (void)ctx;
    out->status = 200;
    out->content_type = "text/plain";
    grpc_write_text("1.2.3", &out->body);
    return strcmp(path, "/version") == 0;
}

static inline __attribute__((format(printf, 1, 2))) void note_log(const char *format, ...) {
    va_list list;
    va_start(list, format);
    (void)vsnprintf(f.log, sizeof(f.log), format, list);
    va_end(list);
}

static inline struct grpc_options service_options(void) {
    static const struct grpc_handlers put = {.received = put_received, .cancelled = call_cancelled};
    static const struct grpc_handlers range = {.received = range_received}, echo = {.received = echo_received};
    static const struct grpc_handlers stream = {stream_received, stream_input_ended, flood, call_cancelled};
    static const struct grpc_method methods[] = {
        {"/t/Put", {"/put", "/kv/put"}, &pb__put_request__descriptor, false, &put, NULL, false},
        {"/t/Range", {"/range"}, &pb__range_request__descriptor, false, &range, NULL, false},
        {"/t/Txn", {"/txn"}, &pb__txn_request__descriptor, false, &echo, NULL, false},
        {"/t/Stream", {"/stream"}, &pb__lease_id__descriptor, true, &stream, NULL, false}};
    static const char *const prefixes[] = {"/v3", "/v3beta", NULL};
    return (struct grpc_options){.listen = "127.0.0.1:0",
                                 .methods = methods,
                                 .method_count = COUNT_OF(methods),
                                 .json_prefixes = prefixes,
                                 .flag_name = "hasleader",
                                 .message_size_max = MESSAGE_SIZE_MAX,
                                 .page = page_wanted,
                                 .log = note_log};
}

/* ---- clients ----------------------------------------------------------------------------------------------------- */

static inline int dial(void) {
    const uint16_t port = (uint16_t)strtoul(strrchr(grpc_server_address(f.server), ':') + 1, NULL, 10);
    const struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(connect(fd, (const struct sockaddr *)&to, sizeof(to)), 0);
    assert_int_equal(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), 0);
    assert_int_equal(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
    return fd;
}

static inline struct client *client_open(void) {
    assert_true(f.client_count < CLIENTS_MAX);
    struct client *c = &f.clients[f.client_count++];
    *c = (struct client){.fd = dial()};
    buf_init(&c->received, SIZE_MAX);
    buf_init(&c->unsent, SIZE_MAX);
    return c;
}

static inline void client_hang_up(struct client *c) {
    sys_close(c->fd);
    c->fd = -1;
    c->is_closed = true;
}

/* `received` stays terminated. */
static inline void client_transfer(struct client *c) {
    if (c->unsent.size > 0) {
        const ssize_t sent = c->tls ? gnutls_record_send(c->tls, c->unsent.bytes, c->unsent.size)
                                    : send(c->fd, c->unsent.bytes, c->unsent.size, MSG_NOSIGNAL);
        buf_drop_front(&c->unsent, (size_t)MAX(sent, 0));
    }
    if (c->is_deaf) {
        return;
    }
    uint8_t *out = buf_extend(&c->received, MIB + 1);
    const ssize_t size = c->tls ? gnutls_record_recv(c->tls, out, MIB) : recv(c->fd, out, MIB, 0);
    c->is_closed = size == 0 || (size < 0 && (c->tls ? size != GNUTLS_E_AGAIN : errno != EAGAIN));
    c->received.size -= MIB + 1 - (size_t)MAX(size, 0);
    c->received.bytes[c->received.size] = '\0';
}

static inline void turn(void) {
    (void)uv_run(&f.loop, UV_RUN_NOWAIT);
    for (struct client *c = f.clients; c < f.clients + f.client_count; c++) {
        if (!c->is_closed) {
            client_transfer(c);
        }
        if (c->pump) {
            c->pump(c);
        }
    }
}

#define UNTIL(condition)                                                          \
    for (const uint64_t end = sys_monotonic_ms() + WAIT_MS; !(condition); turn()) \
    assert_true(sys_monotonic_ms() < end)

/* Lets the time pass, and returns after the server has checked its timeouts. */
static inline void skip_ms(uint64_t time_ms) {
    const uint64_t due_ms = f.server->timer.timeout;
    f.skipped_ms += time_ms;
    while (f.server->timer.timeout == due_ms) {
        (void)uv_run(&f.loop, UV_RUN_ONCE);
    }
}

static inline struct grpc_usage usage(void) {
    struct grpc_usage out;
    grpc_server_usage(f.server, &out);
    return out;
}

/* ---- TLS --------------------------------------------------------------------------------------------------------- */

struct identity {
    gnutls_x509_crt_t certificate;
    gnutls_x509_privkey_t key;
};

/* Without an issuer, it is an authority. */
static inline struct identity identity_new(const struct identity *issuer, const char *purpose) {
    struct identity id;
    assert_int_equal(gnutls_x509_privkey_init(&id.key), 0);
    assert_int_equal(gnutls_x509_privkey_generate(id.key, GNUTLS_PK_ECDSA, 256, 0), 0);
    assert_int_equal(gnutls_x509_crt_init(&id.certificate), 0);
    assert_int_equal(gnutls_x509_crt_set_key(id.certificate, id.key), 0);
    assert_int_equal(gnutls_x509_crt_set_version(id.certificate, 3), 0);
    assert_int_equal(gnutls_x509_crt_set_serial(id.certificate, "\1", 1), 0);
    assert_int_equal(gnutls_x509_crt_set_dn(id.certificate, issuer ? "CN=localhost" : "CN=authority", NULL), 0);
    assert_int_equal(gnutls_x509_crt_set_activation_time(id.certificate, 1), 0);
    assert_int_equal(gnutls_x509_crt_set_expiration_time(id.certificate, (time_t)(sys_wall_ms() / 1000 + 86400)), 0);
    assert_int_equal(gnutls_x509_crt_set_basic_constraints(id.certificate, !issuer, -1), 0);
    if (issuer) {
        assert_int_equal(gnutls_x509_crt_set_key_purpose_oid(id.certificate, purpose, 0), 0);
    }
    const struct identity *signer = issuer ? issuer : &id;
    assert_int_equal(gnutls_x509_crt_sign2(id.certificate, signer->certificate, signer->key, GNUTLS_DIG_SHA256, 0), 0);
    return id;
}

static inline void identity_free(struct identity id) {
    gnutls_x509_crt_deinit(id.certificate);
    gnutls_x509_privkey_deinit(id.key);
}

static inline void save_pem(const char *path, gnutls_datum_t pem) {
    char temporary[64];
    (void)snprintf(temporary, sizeof(temporary), "%s/new", f.dir);
    const struct sys_file file = {.bytes = pem.data, .size = pem.size, .mode = 0600, .no_sync = true};
    assert_true(sys_replace_file(AT_FDCWD, temporary, path, &file));
    gnutls_free(pem.data);
}

static inline void save_certificate(const char *path, struct identity id) {
    gnutls_datum_t pem;
    assert_int_equal(gnutls_x509_crt_export2(id.certificate, GNUTLS_X509_FMT_PEM, &pem), 0);
    save_pem(path, pem);
}

/* It offers h2, and as its second protocol http/1.1. The client has a certificate unless `id` is NULL. */
static inline struct client *client_open_tls(struct identity *id, const char *priorities, unsigned protocol_count) {
    unsigned char http2[] = "h2", http1[] = "http/1.1";
    const gnutls_datum_t protocols[] = {{http2, 2}, {http1, 8}};
    struct client *c = client_open();
    int rc;
    assert_int_equal(gnutls_certificate_allocate_credentials(&c->credentials), 0);
    if (id) {
        assert_int_equal(gnutls_certificate_set_x509_key(c->credentials, &id->certificate, 1, id->key), 0);
    }
    assert_int_equal(gnutls_init(&c->tls, GNUTLS_CLIENT | GNUTLS_NONBLOCK | GNUTLS_NO_SIGNAL), 0);
    assert_int_equal(gnutls_priority_set_direct(c->tls, priorities, NULL), 0);
    assert_int_equal(gnutls_credentials_set(c->tls, GNUTLS_CRD_CERTIFICATE, c->credentials), 0);
    assert_int_equal(gnutls_alpn_set_protocols(c->tls, protocols, protocol_count, 0), 0);
    gnutls_transport_set_int(c->tls, c->fd);
    gnutls_handshake_set_timeout(c->tls, WAIT_MS);
    c->is_deaf = true;
    UNTIL((rc = gnutls_handshake(c->tls)) != GNUTLS_E_AGAIN);
    c->is_deaf = false;
    c->is_closed = rc != 0;
    return c;
}

/* ---- the server -------------------------------------------------------------------------------------------------- */

static inline void server_close(void) {
    if (f.server) {
        grpc_server_close(f.server);
    }
    f.server = NULL;
    (void)uv_run(&f.loop, UV_RUN_DEFAULT);
}

static inline void server_open(struct grpc_options options) {
    char error[HTTP_ERROR_SIZE] = "";
    server_close();
    f.server = grpc_server_open(&f.loop, &options, error);
    assert_string_equal(error, "");
}

/* Clients need a certificate of the authority if `checks_clients` is set. */
static inline void server_open_tls(const struct identity *authority, bool checks_clients) {
    const struct identity id = identity_new(authority, GNUTLS_KP_TLS_WWW_SERVER);
    struct grpc_options options = service_options();
    gnutls_datum_t key;
    assert_int_equal(gnutls_x509_privkey_export2(id.key, GNUTLS_X509_FMT_PEM, &key), 0);
    save_pem(f.key, key);
    save_certificate(f.cert, id);
    save_certificate(f.ca, *authority);
    identity_free(id);
    options.cert_path = f.cert;
    options.key_path = f.key;
    options.client_ca_path = checks_clients ? f.ca : NULL;
    server_open(options);
}

static inline int fixture_open(void **state) {
    (void)state;
    f.received = f.cancelled = f.flood_left = f.client_count = 0;
    f.log[0] = '\0';
    scratch_make(f.dir);
    (void)snprintf(f.cert, sizeof(f.cert), "%s/cert", f.dir);
    (void)snprintf(f.key, sizeof(f.key), "%s/key", f.dir);
    (void)snprintf(f.ca, sizeof(f.ca), "%s/ca", f.dir);
    assert_int_equal(uv_loop_init(&f.loop), 0);
    server_open(service_options());
    return 0;
}

static inline int fixture_close(void **state) {
    (void)state;
    server_close();
    for (struct client *c = f.clients; c < f.clients + f.client_count; c++) {
        if (c->tls) {
            gnutls_deinit(c->tls);
            gnutls_certificate_free_credentials(c->credentials);
        }
        client_hang_up(c);
        buf_release(&c->received);
        buf_release(&c->unsent);
    }
    scratch_remove(f.dir);
    return uv_loop_close(&f.loop);
}

#endif
