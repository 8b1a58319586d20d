/* The client's lifetime and its step function: events go in, and outputs come out. */
#include "cli/lib/core/link/core.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/link/remote_internal.h"

int client_new(const struct client_params *params, struct client **ret_client) {
    CHECK(params->endpoint_count > 0 && params->endpoint_count <= CLIENT_ENDPOINTS_MAX);
    struct client *client = calloc(1, sizeof(*client));
    /* A remote client learns of further nodes later. */
    const uint32_t node_capacity = params->credentials ? CLIENT_ENDPOINTS_MAX : params->endpoint_count;
    struct client_node *nodes = calloc(node_capacity, sizeof(*nodes));
    struct client_remote *remote = NULL;
    if (params->credentials) {
        remote = calloc(1, sizeof(*remote));
    }
    if (!client || !nodes || (params->credentials && !remote)) {
        free(remote);
        free(client);
        free(nodes);
        return ERR_NOMEM;
    }

    for (uint32_t i = 0; i < params->endpoint_count; i++) {
        CHECK(params->endpoints[i].remote == (remote != NULL));
        nodes[i].endpoint = params->endpoints[i];
    }
    if (remote) {
        remote->credentials = *params->credentials;
    }
    if (params->acts_for) {
        client->acts = true;
        memcpy(client->acts_for, params->acts_for, sizeof(client->acts_for));
    }

    client->remote = remote;
    client->aesgcm = params->aesgcm;
    client->stale = params->stale;
    client->nodes = nodes;
    client->node_count = params->endpoint_count;
    client->now_ms = params->now_ms;
    client->throttle.rate = params->bandwidth;
    client->retry_ms = params->retry_ms;
    memcpy(client->seed, params->seed, sizeof(client->seed));
    client_random(client, client->session, sizeof(client->session));

    timers_init(&client->timers, NULL, NULL);
    TAILQ_INIT(&client->runnable);
    TAILQ_INIT(&client->ready);
    TAILQ_INIT(&client->outputs);
    TAILQ_INIT(&client->queued_puts);
    put_stashes_init(&client->stashes, &params->spool);
    TAILQ_INIT(&client->keyed);
    TAILQ_INIT(&client->lookups);
    *ret_client = client;
    return 0;
}

void client_free(struct client *client) {
    if (!client) {
        return;
    }
    while (!LIST_EMPTY(&client->ops)) {
        client_op_free(LIST_FIRST(&client->ops));
    }
    while (!LIST_EMPTY(&client->conns)) {
        client_conn_free(LIST_FIRST(&client->conns));
    }

    while (client->spare_count > 0) {
        free(client->spare[--client->spare_count]);
    }
    timers_release(&client->timers);
    if (client->remote) {
        explicit_bzero(client->remote, sizeof(*client->remote));
    }
    free(client->remote);
    free(client->nodes);
    explicit_bzero(client, sizeof(*client));
    free(client);
}

void client_step(struct client *client, const struct client_event *event) {
    CHECK(event->now_ms >= client->now_ms);
    client->now_ms = event->now_ms;
    if (event->kind == CLIENT_EVENT_TICK) {
        timers_run(&client->timers, client->now_ms);
    } else if (event->kind == CLIENT_EVENT_MAPPED) {
        client_memory_attach(event->conn, &event->mapping);
    } else if (event->kind != CLIENT_EVENT_WORK) {
        client_conn_handle(event->conn, event);
    }
    client_run_ops(client);
}

bool client_next_output(struct client *client, struct client_output *out) {
    if (client_conns_next_output(client, out)) {
        return true;
    }
    client->has_urgent_output = false;
    struct client_op *op = TAILQ_FIRST(&client->ready);
    if (!op) {
        return false;
    }
    TAILQ_REMOVE(&client->ready, op, ready_link);
    op->ready = false;
    *out = (struct client_output){.kind = CLIENT_OUTPUT_READY, .op = op};
    return true;
}

uint64_t client_next_tick_ms(const struct client *client) {
    if (!TAILQ_EMPTY(&client->runnable)) {
        return client->now_ms;
    }
    return timers_next(&client->timers);
}

bool client_has_work(const struct client *client) {
    return !TAILQ_EMPTY(&client->runnable) || !TAILQ_EMPTY(&client->outputs) || !TAILQ_EMPTY(&client->ready);
}

bool client_has_urgent_output(const struct client *client) {
    return client->has_urgent_output;
}

size_t client_unsent(const struct client *client) {
    const struct client_conn *conn;
    size_t size = 0;
    TAILQ_FOREACH(conn, &client->outputs, output_link) {
        size += conn->out.size - conn->out_sent;
    }
    return size;
}

uint64_t client_connections(const struct client *client) {
    return client->connections;
}

uint64_t client_skip_corrupt(struct client *client, bool skips) {
    const uint64_t count = client->corrupt_requests;
    client->skips_corrupt = skips;
    client->corrupt_requests = 0;
    return count;
}

void client_keep_history(struct client *client, bool keeps) {
    client->keeps_history = keeps;
}

uint64_t client_stale_age_ms(const struct client *client) {
    return client->stale_age_ms;
}

void client_set_gateway(struct client *client, uint64_t wait_ms) {
    client->is_gateway = true;
    client->restart_wait_ms = wait_ms;
}

bool client_take_after(struct client *client, const struct client *model) {
    memcpy(client->swarm, model->swarm, sizeof(client->swarm));
    client->has_connected = model->has_connected;
    client->retry_ms = model->retry_ms;
    client->is_gateway = model->is_gateway;
    client->restart_wait_ms = model->restart_wait_ms;
    client->stale = model->stale;
    client->keeps_history = model->keeps_history;
    client->throttle.rate = model->throttle.rate;
    return !model->acts;
}
