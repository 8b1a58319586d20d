/* The requests of a node that is stopping (I24): those that it refuses, those that it waits for, and STOP_WATCH.
 *
 * Each request is assigned to the phase of a stop that waits for it, which is normally the one after its beginning. A
 * STOP_WATCH gets its notice when its phase begins. */
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "node/service/connection_internal.h"
#include "node/service/operation_internal.h"

#define LATE_UPLOAD_MAX CHUNK_PLAIN_MAX
#define LATE_DOWNLOAD_US 1000000 /* A longer one continues at another node, and must not prolong the refusals. */
#define UNREAD_MS 5000           /* Neither must a client that has left its responses unread for this long. */

static bool has_notice(const struct service_request *watch) {
    return watch->awaited_in <= watch->all->phase;
}

static void send_notice(struct service_request *r) {
    request_respond(r, &(const struct client_message){.kind = CLIENT_STOP_NOTICE, .u.is_stopping = has_notice(r)});
}

static void stop_watch_begin(struct service_request *r, const struct client_message *message) {
    (void)message;
    CHECK(!has_notice(r));
    LIST_INSERT_HEAD(&r->all->stop_watches, r, stop_link);
    send_notice(r);
}

static void stop_watch_abandon(struct service_request *r) {
    LIST_REMOVE(r, stop_link);
}

void stop_enter(struct requests *all, enum service_phase phase) {
    struct service_request *r;
    all->phase = phase;
    LIST_FOREACH(r, &all->stop_watches, stop_link) {
        if (r->awaited_in == phase) {
            send_notice(r);
        }
    }
}

/* ---- new requests ------------------------------------------------------------------------------------------------ */

static enum service_phase notice_phase(const struct channel *channel) {
    return channel->wants_late_notice ? SERVICE_CLOSING : SERVICE_FINISHING;
}

/* Whether the connection is that of a gateway which has the notice, and is finishing the requests of its users. */
static bool is_finishing(const struct requests *all, const struct channel *channel) {
    const struct service_request *r;
    if (all->phase == SERVICE_SERVING) {
        return false;
    }
    LIST_FOREACH(r, &all->stop_watches, stop_link) {
        if (r->channel->connection == channel->connection && has_notice(r)) {
            return true;
        }
    }
    return false;
}

/* A client with an idempotency key repeats the upload at another node, or after the restart. */
static bool is_better_elsewhere(const struct channel *channel, const struct client_message *message) {
    return message->kind == CLIENT_PUT && message->u.put.size > LATE_UPLOAD_MAX && channel->key.key != 0;
}

/* The holder of a lock follows each renewal with a stale read of its key. */
static bool is_renewal(const struct client_message *message) {
    if (message->kind == CLIENT_FS_CHANGE) {
        return message->u.fs.request.op == FS_RENEW;
    }
    if (message->kind == CLIENT_KEYS) {
        return message->u.space.stale && message->u.space.keys.span == SPACE_ONE;
    }
    return message->kind == CLIENT_RENEW;
}

/* 'shoal drain' follows the status of its own node to the end. */
static bool is_monitoring(const struct operation *op) {
    return op->rule.names == NAMES_SWARM && op->rule.access == ACCESS_READ;
}

bool stop_refuses(const struct requests *all, const struct channel *channel, const struct operation *op,
                  const struct client_message *message) {
    if (message->kind == CLIENT_STOP_WATCH) {
        return all->phase >= notice_phase(channel);
    }
    if (all->phase == SERVICE_SERVING || is_finishing(all, channel)) {
        return false;
    }
    if (all->phase == SERVICE_FINISHING) {
        return is_better_elsewhere(channel, message);
    }
    return !is_renewal(message) && !is_monitoring(op);
}

/* Other watches, pins and polls for changes may never end, and their clients resume them. */
enum service_phase stop_awaiting_phase(const struct service_request *r) {
    const enum client_kind kind = r->operation->request_kind;
    const enum service_phase phase = r->all->phase;
    if (kind == CLIENT_STOP_WATCH) {
        return notice_phase(r->channel);
    }
    if (!r->is_counted || kind == CLIENT_SPACE_CHANGES || phase == SERVICE_CLOSED) {
        return SERVICE_CLOSED;
    }
    return is_finishing(r->all, r->channel) ? phase : phase + 1;
}

/* ---- waiting ----------------------------------------------------------------------------------------------------- */

void stop_note_progress(const struct service_request *r) {
    if (r->awaited_in == r->all->phase) {
        r->all->has_progress = true;
    }
}

static bool is_awaited(const struct service_request *r) {
    if (!r->channel || r->awaited_in != r->all->phase) {
        return false;
    }
    if (r->awaited_in == SERVICE_CLOSING && r->operation->request_kind == CLIENT_GET) {
        return clock_exact_us(r->node->clock) - r->began_us < LATE_DOWNLOAD_US;
    }
    return true;
}

/* A gateway may be waiting for its users. The client of a download reads many chunks ahead, and then pauses. */
static bool hides_progress(const struct service_request *r) {
    return r->operation->request_kind == CLIENT_STOP_WATCH || r->operation->request_kind == CLIENT_GET;
}

enum service_work stop_poll_work(struct requests *all, const struct clients *clients) {
    const struct service_request *r;
    bool has_work = connections_have_unsent(clients, all->phase == SERVICE_CLOSING ? UNREAD_MS : UINT64_MAX);
    bool has_progress = all->has_progress;
    CHECK(all->phase == SERVICE_FINISHING || all->phase == SERVICE_CLOSING);
    all->has_progress = false;
    TAILQ_FOREACH(r, &all->list, link) {
        if (is_awaited(r)) {
            has_work = true;
            has_progress |= hides_progress(r);
        }
    }
    if (!has_work) {
        return SERVICE_IDLE;
    }
    return has_progress ? SERVICE_PROGRESSES : SERVICE_WAITS;
}

static const struct operation operations[] = {
    {OPERATION(CLIENT_STOP_WATCH, "watch", stop_watch_begin, ACCESS_READ, NAMES_NONE), .abandon = stop_watch_abandon},
};
const struct family stop_family = {operations, COUNT_OF(operations)};
