/* The requests of a node that is stopping (I24): those that it refuses, those that it waits for, and STOP_WATCH. */
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "node/service/operation_internal.h"

static void send_notice(struct service_request *r) {
    request_respond(r,
                    &(const struct client_message){.kind = CLIENT_STOP_NOTICE, .u.is_stopping = r->all->is_stopping});
}

static void stop_watch_begin(struct service_request *r, const struct client_message *message) {
    (void)message;
    CHECK(!r->all->is_stopping);
    LIST_INSERT_HEAD(&r->all->stop_watches, r, stop_link);
    send_notice(r);
}

static void stop_watch_abandon(struct service_request *r) {
    LIST_REMOVE(r, stop_link);
}

void stop_announce(struct requests *all) {
    struct service_request *r;
    all->is_stopping = true;
    LIST_FOREACH(r, &all->stop_watches, stop_link) {
        send_notice(r);
    }
}

/* A client without another node must not lose its locks while this one waits for the requests of others. */
static bool is_renewal(const struct client_message *message) {
    if (message->kind == CLIENT_FS_CHANGE) {
        return message->u.fs.request.op == FS_RENEW;
    }
    return message->kind == CLIENT_RENEW;
}

static bool has_stop_watch(const struct requests *all, uint64_t connection) {
    const struct service_request *r;
    LIST_FOREACH(r, &all->stop_watches, stop_link) {
        if (r->channel->connection == connection) {
            return true;
        }
    }
    return false;
}

bool stop_refuses(const struct requests *all, const struct channel *channel, const struct client_message *message) {
    if (!all->is_stopping || is_renewal(message)) {
        return false;
    }
    return message->kind == CLIENT_STOP_WATCH || !has_stop_watch(all, channel->connection);
}

/* Watches, pins and polls for changes may never end, and their clients resume them. Renewals keep arriving. */
static bool is_awaited(const struct service_request *r) {
    const enum client_kind kind = r->operation->request_kind;
    return r->channel && r->is_counted && kind != CLIENT_SPACE_CHANGES && kind != CLIENT_RENEW;
}

enum service_work stop_remaining_work(const struct requests *all, const struct clients *clients) {
    const struct service_request *r;
    if (!LIST_EMPTY(&all->stop_watches)) {
        return SERVICE_HAS_GATEWAYS;
    }
    TAILQ_FOREACH(r, &all->list, link) {
        if (is_awaited(r)) {
            return SERVICE_HAS_REQUESTS;
        }
    }
    return clients->usage.used[RESOURCE_UNSENT_BYTES] > 0 ? SERVICE_HAS_REQUESTS : SERVICE_IDLE;
}

static const struct operation operations[] = {
    {OPERATION(CLIENT_STOP_WATCH, "watch", stop_watch_begin, ACCESS_READ, NAMES_NONE), .abandon = stop_watch_abandon},
};
const struct family stop_family = {operations, COUNT_OF(operations)};
