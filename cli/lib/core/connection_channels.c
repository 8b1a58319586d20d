/* The channels of a connection, and their end when the connection fails. */
#include <string.h>

#include "crypto/check.h"
#include "cli/lib/core/connection_internal.h"

void client_conn_mark_output(struct client_conn *conn) {
    if (!conn->has_output) {
        conn->has_output = true;
        TAILQ_INSERT_TAIL(&conn->client->outputs, conn, output_link);
    }
}

/* The position of the first open channel whose id is not lower. */
static size_t position_of(const struct client_conn *conn, uint64_t id) {
    size_t low = 0, high = conn->open_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (conn->open[middle]->id < id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct client_channel *client_conn_channel(const struct client_conn *conn, uint64_t id) {
    size_t at = position_of(conn, id);
    return at < conn->open_count && conn->open[at]->id == id ? conn->open[at] : NULL;
}

static void close_if_unused(struct client_conn *conn) {
    if (conn->node != conn->client->current && conn->open_count == 0 && TAILQ_EMPTY(&conn->waiting)) {
        conn->state = CLIENT_CONN_CLOSING;
        client_conn_mark_output(conn);
    }
}

void client_conn_remove_channel(struct client_channel *ch) {
    struct client_conn *conn = ch->conn;
    CHECK(conn);
    if (ch->state == CHANNEL_WAITING) {
        TAILQ_REMOVE(&conn->waiting, ch, waiting_link);
    } else {
        size_t at = position_of(conn, ch->id);
        CHECK(ch->state == CHANNEL_OPEN && at < conn->open_count && conn->open[at] == ch);
        conn->open_count--;
        memmove(&conn->open[at], &conn->open[at + 1], (conn->open_count - at) * sizeof(struct client_channel *));
    }
    ch->conn = NULL;
    ch->state = CHANNEL_ENDED;
    close_if_unused(conn);
}

static void fail_channel(struct client_channel *ch, int status, const char *message) {
    CHECK(!ch->message);
    client_conn_remove_channel(ch);
    ch->status = status;
    ch->message = message ? strdup(message) : NULL;
    client_op_schedule(ch->op);
}

void client_close_unused(struct client *c, const struct client_conn *kept) {
    struct client_conn *conn;
    LIST_FOREACH(conn, &c->conns, link) {
        if (conn != kept) {
            close_if_unused(conn);
        }
    }
}

void client_avoid_node(struct client *c, uint32_t node) {
    if (c->current == node) {
        c->nodes[node].has_failed = true;
        c->current = (node + 1) % c->node_count;
        client_close_unused(c, NULL);
    }
}

/* A node that was restarted may run a newer release, so the next connection negotiates again. */
void client_conn_fail(struct client_conn *conn, int status, const char *message) {
    if (conn->state == CLIENT_CONN_CONNECTING) {
        conn->client->nodes[conn->node].plain_until_ms = 0;
        conn->client->nodes[conn->node].closed_negotiation = false;
    }
    conn->state = CLIENT_CONN_CLOSING;
    client_conn_mark_output(conn);
    while (!TAILQ_EMPTY(&conn->waiting)) {
        fail_channel(TAILQ_FIRST(&conn->waiting), status, message);
    }
    while (conn->open_count > 0) {
        fail_channel(conn->open[conn->open_count - 1], status, message);
    }
}
