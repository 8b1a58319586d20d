/* The client of a swarm, without IO. A driver feeds it events and carries out its outputs:
 *
 *   start an operation (op.h) ──▶ client_step(WORK) ──▶ client_next_output: CONNECT, SEND, CLOSE, READY
 *   socket or clock event ──────▶ client_step(...)  ──┘
 *
 * The drivers are libshoal (cli/lib) and the simulator's users. The core never calls a driver, reads no clock and
 * returns ERR_NOMEM when memory runs out. One thread at a time may use a client. */
#ifndef SHOAL_CLIENT_CORE_H
#define SHOAL_CLIENT_CORE_H

#include "node/wire/client.h"

#define CLIENT_ENDPOINTS_MAX 64
#define CLIENT_ENDPOINT_SIZE 264
#define CLIENT_RETRY_MS 30000 /* the usual `retry_ms` of a client that has more than one node */

struct client;
struct client_conn;
struct client_credentials;
struct client_op;

/* A machine may have nodes of several swarms, and a client must stay in one of them. */
enum client_endpoint_origin {
    CLIENT_ENDPOINT_GIVEN, /* The user has chosen it. */
    CLIENT_ENDPOINT_FOUND, /* The first of these that responds decides the swarm, and the others become spare. */
    CLIENT_ENDPOINT_SPARE  /* It is used only if it shows the id of that swarm. */
};

/* One way to reach a node. */
struct client_endpoint {
    char address[CLIENT_ENDPOINT_SIZE]; /* a data directory, or HOST:PORT if `remote`; only the driver interprets it */
    bool remote;
    bool by_hand; /* `remote`: the user has given the address, so it is never dropped, and it has no `id` */
    uint8_t id[IDENTITY_PUBLIC_SIZE];   /* `remote`: the member that is expected there; any endpoint's is accepted */
    enum client_endpoint_origin origin; /* unless `remote` */
};

/* A temporary file of the driver. It exists from a write until `discard`. The functions return false after an error. */
struct client_spool {
    void *ctx;
    bool (*write)(void *ctx, uint64_t offset, const uint8_t *bytes, size_t size);
    bool (*read)(void *ctx, uint64_t offset, uint8_t *out, size_t size);
    void (*discard)(void *ctx);
};

struct client_params {
    const struct client_endpoint *endpoints; /* in order of preference; copied */
    uint32_t endpoint_count;                 /* 1 to CLIENT_ENDPOINTS_MAX */
    uint8_t seed[32];                        /* secret random bytes; the core derives all its randomness from them */
    uint64_t retry_ms; /* how long a request is retried after its first failure; 0: one attempt on each node */
    const struct client_credentials *credentials; /* copied; NULL if and only if the endpoints are local */
    bool aesgcm;                                  /* noise_aesgcm_available() */
    const uint8_t *acts_for; /* copied; NULL, or the key of the client whose rights the nodes are to apply */
    uint64_t bandwidth;      /* bytes per second for all request bodies and downloads together; 0: no limit */
    uint64_t now_ms;
    struct client_spool spool; /* all zeros: uploads use only memory */
    bool stale;                /* see multiplex_open */
};

/* MULTIPLEX_SHARED_SIZE bytes that a local node has offered. The core calls `unmap` exactly once. */
struct client_mapping {
    const uint8_t *bytes;
    void (*unmap)(void *ctx);
    void *ctx;
};

enum client_event_kind {
    CLIENT_EVENT_WORK,      /* the caller has started an operation, or has used one */
    CLIENT_EVENT_TICK,      /* timers may fire; report the input that has already arrived first */
    CLIENT_EVENT_CONNECTED, /* `conn` */
    CLIENT_EVENT_RECEIVED,  /* `conn`, `bytes`, `size` */
    CLIENT_EVENT_MAPPED,    /* `conn`, `mapping` */
    CLIENT_EVENT_SENT,      /* `conn`, `size`: the socket has taken the first bytes of the last SEND */
    CLIENT_EVENT_WRITABLE,  /* `conn`: the socket can take the rest */
    CLIENT_EVENT_FAILED     /* `conn`, `status`, and `message` or NULL; the output CLOSE follows */
};

struct client_event {
    enum client_event_kind kind;
    uint64_t now_ms; /* monotonic, and includes time in suspend */
    struct client_conn *conn;
    const uint8_t *bytes;
    size_t size;
    int status;
    const char *message;
    struct client_mapping mapping;
};

enum client_output_kind {
    CLIENT_OUTPUT_CONNECT, /* `conn`, `endpoint`: open a socket, call client_conn_set_socket, report the result */
    CLIENT_OUTPUT_SEND,    /* `conn`, `bytes`, `size`: report SENT; after a partial one, WRITABLE later */
    CLIENT_OUTPUT_CLOSE,   /* close `socket`; its connection has been freed */
    CLIENT_OUTPUT_READY    /* `op` has finished, has a new result or accepts more input */
};

/* The pointers are valid until the next call into the core. */
struct client_output {
    enum client_output_kind kind;
    struct client_conn *conn;
    void *socket;
    const struct client_endpoint *endpoint;
    const uint8_t *bytes;
    size_t size;
    struct client_op *op;
};

/* ERR_NOMEM. The client connects when its first operation runs. */
int client_new(const struct client_params *params, struct client **ret_client);
/* Frees all operations and connections without an output. The driver closes its sockets. NULL is fine. */
void client_free(struct client *client);
uint64_t client_connections(const struct client *client);         /* as shoal_connections */
uint64_t client_skip_corrupt(struct client *client, bool skips);  /* as shoal_skip_corrupt */
void client_keep_history(struct client *client, bool keeps);      /* as shoal_keep_history */
uint64_t client_stale_age_ms(const struct client *client);        /* as shoal_stale_age */
void client_set_gateway(struct client *client, uint64_t wait_ms); /* as shoal_set_gateway */
/* Gives a new client with the endpoints of `model` its swarm, its retries and its limits. Returns false if the model
 * acts for another client, because the new one would have more rights. */
bool client_take_after(struct client *client, const struct client *model);

void client_step(struct client *client, const struct client_event *event);
/* Returns false when there is no output. */
bool client_next_output(struct client *client, struct client_output *out);
/* The time of the next CLIENT_EVENT_TICK, or CLIENT_NEVER. */
uint64_t client_next_tick_ms(const struct client *client);
/* Whether an operation can run, or an output may be waiting. */
bool client_has_work(const struct client *client);
/* The bytes of all connections that wait for a SEND. */
size_t client_unsent(const struct client *client);
/* Whether the driver must send these bytes without waiting for more. */
bool client_has_urgent_output(const struct client *client);

/* The driver's own state of a connection, which the outputs return as `socket`. */
void client_conn_set_socket(struct client_conn *conn, void *socket);
/* While a large frame is incomplete: where its next bytes belong, so that RECEIVED need not copy them. Else NULL. */
uint8_t *client_conn_buffer(struct client_conn *conn, size_t *ret_size);

#endif
