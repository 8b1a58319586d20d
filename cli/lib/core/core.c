#include "cli/lib/core/core.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/remote_internal.h"

int client_new(const struct client_params *params, struct client **ret_client) {
    CHECK(params->endpoint_count > 0 && params->endpoint_count <= CLIENT_ENDPOINTS_MAX);
    struct client *c = calloc(1, sizeof(*c));
    struct client_node *nodes =
        calloc(params->credentials ? CLIENT_ENDPOINTS_MAX : params->endpoint_count, sizeof(*nodes));
    struct client_remote *remote = params->credentials ? calloc(1, sizeof(*remote)) : NULL;
    if (!c || !nodes || (params->credentials && !remote)) {
        free(remote);
        free(c);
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
        c->acts = true;
        memcpy(c->acts_for, params->acts_for, sizeof(c->acts_for));
    }
    c->remote = remote;
    c->aesgcm = params->aesgcm;
    c->nodes = nodes;
    c->node_count = params->endpoint_count;
    c->now_ms = params->now_ms;
    c->throttle.rate = params->bandwidth;
    c->retry_ms = params->retry_ms;
    memcpy(c->seed, params->seed, sizeof(c->seed));
    client_random(c, c->session, sizeof(c->session));
    timers_init(&c->timers, NULL, NULL);
    TAILQ_INIT(&c->runnable);
    TAILQ_INIT(&c->ready);
    TAILQ_INIT(&c->outputs);
    TAILQ_INIT(&c->queued_puts);
    put_backlogs_init(&c->backlogs, &params->spool);
    TAILQ_INIT(&c->keyed);
    TAILQ_INIT(&c->lookups);
    *ret_client = c;
    return 0;
}

void client_free(struct client *c) {
    if (!c) {
        return;
    }
    while (!LIST_EMPTY(&c->ops)) {
        client_op_free(LIST_FIRST(&c->ops));
    }
    while (!LIST_EMPTY(&c->conns)) {
        client_conn_free(LIST_FIRST(&c->conns));
    }
    while (c->spare_count > 0) {
        free(c->spare[--c->spare_count]);
    }
    timers_release(&c->timers);
    if (c->remote) {
        explicit_bzero(c->remote, sizeof(*c->remote));
    }
    free(c->remote);
    free(c->nodes);
    explicit_bzero(c, sizeof(*c));
    free(c);
}

void client_step(struct client *c, const struct client_event *event) {
    CHECK(event->now_ms >= c->now_ms);
    c->now_ms = event->now_ms;
    if (event->kind == CLIENT_EVENT_TICK) {
        timers_run(&c->timers, c->now_ms);
    } else if (event->kind != CLIENT_EVENT_WORK) {
        client_conn_handle(event->conn, event);
    }
    client_run_ops(c);
}

bool client_next_output(struct client *c, struct client_output *out) {
    if (client_conns_next_output(c, out)) {
        return true;
    }
    c->has_urgent_output = false;
    struct client_op *op = TAILQ_FIRST(&c->ready);
    if (!op) {
        return false;
    }
    TAILQ_REMOVE(&c->ready, op, ready_link);
    op->ready = false;
    *out = (struct client_output){.kind = CLIENT_OUTPUT_READY, .op = op};
    return true;
}

uint64_t client_next_tick_ms(const struct client *c) {
    return TAILQ_EMPTY(&c->runnable) ? timers_next(&c->timers) : c->now_ms;
}

bool client_has_work(const struct client *c) {
    return !TAILQ_EMPTY(&c->runnable) || !TAILQ_EMPTY(&c->outputs) || !TAILQ_EMPTY(&c->ready);
}

bool client_has_urgent_output(const struct client *c) {
    return c->has_urgent_output;
}

size_t client_unsent(const struct client *c) {
    const struct client_conn *conn;
    size_t size = 0;
    TAILQ_FOREACH(conn, &c->outputs, output_link) {
        size += conn->out.size - conn->out_sent;
    }
    return size;
}
