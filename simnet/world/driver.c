#include "simnet/world/driver.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/blob.h"
#include "node/base/container.h"
#include "simnet/world/internal.h"

#define SOCKET_BUFFER ((size_t)512 * 1024)
#define DRIVER_STREAM 0x636c69656e74ull

/* A socket outlives its connection and its driver until the world reports it closed. */
struct driver_socket {
    struct sim_driver *driver; /* NULL once the client core has closed the socket. */
    struct client_conn *conn;
    struct sim_client *client; /* NULL once the world has closed the socket. */
    struct buf input;          /* Received, but not yet passed to the core. */
    bool connected, writable;
    bool has_mapped;
    int status; /* A failure not yet passed to the core, or 0. */
    LIST_ENTRY(driver_socket) link;
};

struct sim_driver {
    struct sim *sim;
    struct sim_driver_params params;
    struct client *core;
    struct event run;
    uint64_t suspended_until_us;
    struct prng prng;
    uint32_t cut_chance, cuts_left;
    bool running, freed;
    LIST_HEAD(, driver_socket) sockets;
    LIST_ENTRY(sim_driver) link;
};

static void step(struct sim_driver *d, struct client_event event) {
    event.now_ms = d->sim->now_us / 1000;
    client_step(d->core, &event);
}

static void run_at(struct sim_driver *d, uint64_t at_us) {
    at_us = at_us > d->sim->now_us ? at_us : d->sim->now_us;
    at_us = at_us > d->suspended_until_us ? at_us : d->suspended_until_us;
    if (d->run.slot == 0 || at_us < events_time(&d->sim->events, &d->run)) {
        sim_at(d->sim, &d->run, at_us);
    }
}

/* ---- sockets ---------------------------------------------------------------------------------------------------- */

static void socket_free(struct driver_socket *k) {
    buf_release(&k->input);
    free(k);
}

static void socket_changed(struct driver_socket *k) {
    if (k->driver) {
        run_at(k->driver, 0);
    }
}

static void socket_connected(void *ctx) {
    struct driver_socket *k = ctx;
    k->connected = true;
    socket_changed(k);
}

static void socket_received(void *ctx, const uint8_t *bytes, size_t size) {
    struct driver_socket *k = ctx;
    buf_append(&k->input, bytes, size);
    CHECK(k->input.error == 0);
    socket_changed(k);
}

static void socket_drained(void *ctx) {
    struct driver_socket *k = ctx;
    k->writable = true;
    socket_changed(k);
}

static void socket_closed(void *ctx, int status) {
    struct driver_socket *k = ctx;
    k->client = NULL;
    k->status = status == ERR_UNREACHABLE ? status : ERR_CLOSED;
    socket_changed(k);
    if (!k->driver) {
        socket_free(k);
    }
}

/* Returns NULL if no host has the address. */
static struct sim_client *dial(struct sim *s, const struct client_endpoint *e, const struct sim_client_events *events) {
    if (!e->remote) {
        return sim_client_open(sim_host(s, (uint32_t)strtoul(e->address, NULL, 10)), events);
    }
    for (uint32_t number = 1; number <= sim_hosts(s); number++) {
        struct sim_host *h = sim_host(s, number);
        if (sim_host_has_addr(h, e->address) && !sim_host_hidden(h)) {
            return sim_client_dial(h, (uint16_t)strtoul(strrchr(e->address, ':') + 1, NULL, 10), events);
        }
    }
    return NULL;
}

static void socket_open(struct sim_driver *d, const struct client_output *out) {
    struct driver_socket *k = calloc(1, sizeof(*k));
    CHECK(k);
    *k = (struct driver_socket){.driver = d, .conn = out->conn};
    buf_init(&k->input, SIZE_MAX);
    const struct sim_client_events events = {.connected = socket_connected,
                                             .received = socket_received,
                                             .drained = socket_drained,
                                             .closed = socket_closed,
                                             .ctx = k};
    k->client = dial(d->sim, out->endpoint, &events);
    if (!k->client) {
        k->status = ERR_UNREACHABLE;
        socket_changed(k);
    }
    LIST_INSERT_HEAD(&d->sockets, k, link);
    client_conn_set_socket(k->conn, k);
}

static void socket_close(struct driver_socket *k) {
    LIST_REMOVE(k, link);
    k->driver = NULL;
    if (k->client) {
        sim_client_close(k->client);
    } else {
        socket_free(k);
    }
}

static void socket_send(struct sim_driver *d, struct driver_socket *k, const uint8_t *bytes, size_t size) {
    size_t unsent = k->client ? sim_client_unsent(k->client) : SOCKET_BUFFER;
    size_t space = unsent < SOCKET_BUFFER ? SOCKET_BUFFER - unsent : 0;
    size = size < space ? size : space;
    if (size > 0 && sim_client_send(k->client, bytes, size) != 0) {
        size = 0;
    }
    step(d, (struct client_event){.kind = CLIENT_EVENT_SENT, .conn = k->conn, .size = size});
}

static void socket_maybe_cut(struct sim_driver *d, struct driver_socket *k) {
    if (d->cuts_left > 0 && prng_chance(&d->prng, d->cut_chance)) {
        sim_note(d->sim, "a client's connection breaks");
        d->cuts_left--;
        k->input.size = prng_below(&d->prng, k->input.size);
        k->status = ERR_CLOSED;
    }
}

static void unmap_shared(void *memory) {
    blob_unref(memory);
}

static void map_shared(struct sim_driver *d, struct driver_socket *k) {
    if (!k->client || k->has_mapped) {
        return;
    }
    struct blob *memory = sim_client_shared(k->client);
    if (memory) {
        k->has_mapped = true;
        blob_ref(memory);
        step(d, (struct client_event){
                    .kind = CLIENT_EVENT_MAPPED, .conn = k->conn, .mapping = {memory->bytes, unmap_shared, memory}});
    }
}

static void socket_report(struct sim_driver *d, struct driver_socket *k) {
    if (k->input.size > 0) {
        socket_maybe_cut(d, k);
    }
    if (k->connected) {
        step(d, (struct client_event){.kind = CLIENT_EVENT_CONNECTED, .conn = k->conn});
    }
    if (k->input.size > 0) {
        step(d, (struct client_event){
                    .kind = CLIENT_EVENT_RECEIVED, .conn = k->conn, .bytes = k->input.bytes, .size = k->input.size});
        map_shared(d, k);
    }
    if (k->writable) {
        step(d, (struct client_event){.kind = CLIENT_EVENT_WRITABLE, .conn = k->conn});
    }
    if (k->status != 0) {
        step(d, (struct client_event){.kind = CLIENT_EVENT_FAILED, .conn = k->conn, .status = k->status});
    }
    buf_clear(&k->input);
    k->connected = k->writable = false;
    k->status = 0;
}

/* ---- the driver ------------------------------------------------------------------------------------------------- */

static void carry_out(struct sim_driver *d, const struct client_output *out) {
    struct driver_socket *k = out->socket;
    switch (out->kind) {
    case CLIENT_OUTPUT_CONNECT:
        socket_open(d, out);
        break;
    case CLIENT_OUTPUT_SEND:
        socket_send(d, k, out->bytes, out->size);
        break;
    case CLIENT_OUTPUT_CLOSE:
        socket_close(k);
        break;
    case CLIENT_OUTPUT_READY:
        if (d->params.ready) {
            d->params.ready(d->params.ctx, out->op);
        }
        step(d, (struct client_event){.kind = CLIENT_EVENT_WORK});
        break;
    }
}

static void driver_run(struct event *e) {
    struct sim_driver *d = CONTAINER(e, struct sim_driver, run);
    struct driver_socket *k;
    struct client_output out;
    LIST_FOREACH(k, &d->sockets, link) {
        socket_report(d, k);
    }
    step(d, (struct client_event){.kind = CLIENT_EVENT_TICK});
    d->running = true;
    while (!d->freed && d->suspended_until_us <= d->sim->now_us && client_next_output(d->core, &out)) {
        carry_out(d, &out);
    }
    d->running = false;
    uint64_t tick_ms = client_has_work(d->core) ? 0 : client_next_tick_ms(d->core);
    if (d->freed) {
        sim_driver_free(d);
    } else if (tick_ms != CLIENT_NEVER) {
        run_at(d, tick_ms * 1000);
    }
}

struct sim_driver *sim_driver_new(struct sim *s, const struct sim_driver_params *params) {
    struct sim_driver *d = calloc(1, sizeof(*d));
    struct client_endpoint *endpoints = calloc(params->host_count, sizeof(*endpoints));
    struct client_params p = {.endpoints = params->credentials ? params->endpoints : endpoints,
                              .credentials = params->credentials,
                              .endpoint_count = params->host_count,
                              .retry_ms = params->retry_ms,
                              .bandwidth = params->bandwidth,
                              .stale = params->stale,
                              .now_ms = s->now_us / 1000};
    struct prng prng;
    CHECK(d && endpoints);
    for (uint32_t i = 0; i < params->host_count && !params->credentials; i++) {
        (void)snprintf(endpoints[i].address, sizeof(endpoints[i].address), "%" PRIu32, params->hosts[i]);
    }
    prng_init(&prng, sim_seed(s) ^ DRIVER_STREAM, PRNG_SCENARIO, ++s->driver_count);
    prng_fill(&prng, p.seed, sizeof(p.seed));
    *d = (struct sim_driver){.sim = s, .params = *params, .prng = prng};
    d->params.hosts = NULL;
    CHECK(client_new(&p, &d->core) == 0);
    free(endpoints);
    sim_event_init(&d->run, driver_run, 0);
    LIST_INSERT_HEAD(&s->drivers, d, link);
    return d;
}

void sim_driver_free(struct sim_driver *d) {
    if (!d) {
        return;
    }
    d->freed = true;
    if (d->running) {
        return; /* driver_run completes the free. */
    }
    client_free(d->core);
    while (!LIST_EMPTY(&d->sockets)) {
        socket_close(LIST_FIRST(&d->sockets));
    }
    sim_cancel(d->sim, &d->run);
    LIST_REMOVE(d, link);
    free(d);
}

void sim_driver_end_all(struct sim *s) {
    struct sim_driver *d;
    while ((d = LIST_FIRST(&s->drivers)) != NULL) {
        const struct sim_driver_params params = d->params;
        sim_driver_free(d);
        if (params.ended) {
            params.ended(params.ctx);
        }
    }
}

struct client *sim_driver_client(struct sim_driver *d) {
    CHECK(!d->freed);
    step(d, (struct client_event){.kind = CLIENT_EVENT_WORK});
    run_at(d, 0);
    return d->core;
}

void sim_driver_suspend(struct sim_driver *d, uint64_t until_us) {
    d->suspended_until_us = until_us;
    sim_cancel(d->sim, &d->run);
    run_at(d, 0);
}

void sim_driver_block_sockets(struct sim_driver *d) {
    struct driver_socket *k;
    LIST_FOREACH(k, &d->sockets, link) {
        if (k->client) {
            sim_client_pause(k->client);
        }
    }
}

void sim_driver_cut(struct sim_driver *d, uint32_t chance, uint32_t count) {
    d->cut_chance = chance;
    d->cuts_left = count;
}

void sim_driver_disconnect(struct sim_driver *d) {
    struct driver_socket *k;
    sim_note(d->sim, "a client's connections break");
    LIST_FOREACH(k, &d->sockets, link) {
        buf_clear(&k->input);
        if (k->client) {
            sim_client_close(k->client);
        }
    }
}
