/* The channels of a connection, and their end when the connection fails. */
#include <string.h>

#include "crypto/check.h"
#include "cli/lib/core/link/connection_internal.h"

void client_conn_mark_output(struct client_conn *conn) {
    if (!conn->has_output) {
        conn->has_output = true;
        TAILQ_INSERT_TAIL(&conn->client->outputs, conn, output_link);
    }
}

/* The position of the first open channel whose id is not lower. */
static size_t position_of(const struct client_conn *conn, uint64_t id) {
    size_t low = 0;
    size_t high = conn->open_count;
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
    if (at >= conn->open_count || conn->open[at]->id != id) {
        return NULL;
    }
    return conn->open[at];
}

bool client_conn_may_end(const struct client_conn *conn) {
    if (!conn->is_stopping) {
        return false;
    }
    for (size_t i = 0; i < conn->open_count; i++) {
        if (conn->open[i]->request == CLIENT_STOP_WATCH && conn->open[i]->has_response) {
            return false;
        }
    }
    return true;
}

static void close_if_unused(struct client_conn *conn) {
    const bool gets_channels = conn->node == conn->client->current && !conn->has_old_swarm;
    if (!gets_channels && conn->open_count == 0 && TAILQ_EMPTY(&conn->waiting)) {
        conn->state = CLIENT_CONN_CLOSING;
        client_conn_mark_output(conn);
    }
}

void client_conn_remove_channel(struct client_channel *channel) {
    struct client_conn *conn = channel->conn;
    CHECK(conn);
    if (channel->state == CHANNEL_WAITING) {
        TAILQ_REMOVE(&conn->waiting, channel, waiting_link);
    } else {
        size_t at = position_of(conn, channel->id);
        CHECK(channel->state == CHANNEL_OPEN && at < conn->open_count && conn->open[at] == channel);
        conn->open_count--;
        memmove(&conn->open[at], &conn->open[at + 1], (conn->open_count - at) * sizeof(struct client_channel *));
    }
    channel->conn = NULL;
    channel->state = CHANNEL_ENDED;
    close_if_unused(conn);
}

static void fail_channel(struct client_channel *channel, int status, const char *message) {
    CHECK(!channel->message);
    client_conn_remove_channel(channel);
    channel->status = status;
    if (message) {
        channel->message = strdup(message);
    }
    client_op_schedule(channel->op);
}

void client_close_unused(struct client *client, const struct client_conn *kept) {
    struct client_conn *conn;
    LIST_FOREACH(conn, &client->conns, link) {
        if (conn != kept) {
            close_if_unused(conn);
        }
    }
}

void client_avoid_node(struct client *client, uint32_t node) {
    if (client->current == node) {
        client->nodes[node].has_failed = true;
        client->current = (node + 1) % client->node_count;
        client_close_unused(client, NULL);
    }
}

void client_conn_fail(struct client_conn *conn, int status, const char *message) {
    conn->state = CLIENT_CONN_CLOSING;
    client_conn_mark_output(conn);
    while (!TAILQ_EMPTY(&conn->waiting)) {
        fail_channel(TAILQ_FIRST(&conn->waiting), status, message);
    }
    while (conn->open_count > 0) {
        fail_channel(conn->open[conn->open_count - 1], status, message);
    }
}
