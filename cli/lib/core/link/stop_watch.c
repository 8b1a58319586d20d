#include "cli/lib/core/link/stop_watch.h"

#include "cli/lib/core/link/call.h"
#include "crypto/errors.h"
#include "node/base/backoff.h"

#define PAUSE_MIN_MS 100 /* between two searches */
#define PAUSE_MAX_MS 500
#define DECLINED_PAUSE_MS 5000

struct client_stop_watch {
    struct client_op op;
    struct client_op *call;    /* tries each node once; NULL during a pause */
    struct client_op *leaving; /* keeps the node that has announced its stop; or NULL */
    bool is_late, is_stranded;
    uint64_t pause_ms, search_at_ms;
};

bool client_is_stranded(const struct client_op *op) {
    return ((const struct client_stop_watch *)op)->is_stranded;
}

void client_allow_stop(struct client_op *op) {
    struct client_stop_watch *w = (struct client_stop_watch *)op;
    client_op_free(w->leaving);
    w->leaving = NULL;
}

static void set_stranded(struct client_stop_watch *w, bool is_stranded) {
    if (w->is_stranded != is_stranded) {
        w->is_stranded = is_stranded;
        client_op_notify(&w->op);
    }
}

static void node_found(struct client_stop_watch *w) {
    client_allow_stop(&w->op);
    set_stranded(w, false);
    w->pause_ms = 0;
}

/* A node with too many watches declines the request but serves all others. */
static void call_failed(struct client_stop_watch *w, int status) {
    if (status == ERR_BUSY) {
        node_found(w);
        w->search_at_ms = client_now_ms(w->op.client) + DECLINED_PAUSE_MS;
    } else {
        set_stranded(w, w->is_stranded || w->leaving != NULL);
        w->pause_ms = backoff_next_ms(w->pause_ms, PAUSE_MIN_MS, PAUSE_MAX_MS);
        w->search_at_ms = client_now_ms(w->op.client) + w->pause_ms;
    }
    client_op_free(w->call);
    w->call = NULL;
}

static void take_notices(struct client_stop_watch *w) {
    while (w->call) {
        const struct client_message *notice;
        const int rc = client_call_next(w->call, &notice, NULL);
        if (rc == CLIENT_PENDING) {
            return;
        }
        if (rc != 0) {
            call_failed(w, rc);
        } else if (notice->u.is_stopping) {
            client_allow_stop(&w->op);
            w->leaving = w->call;
            w->call = NULL;
        } else {
            node_found(w);
        }
    }
}

static void stop_watch_step(struct client_op *op) {
    struct client_stop_watch *w = (struct client_stop_watch *)op;
    take_notices(w);
    if (w->call) {
        return;
    }
    if (client_now_ms(op->client) < w->search_at_ms) {
        client_op_schedule_at(op, w->search_at_ms);
        return;
    }
    const struct client_message request = {.kind = CLIENT_STOP_WATCH};
    const struct client_call_params params = {.request = &request,
                                              .window = w->is_late ? MULTIPLEX_LATE_NOTICE_WINDOW : 0,
                                              .verb = "watch",
                                              .idle_timeout_ms = CLIENT_NEVER};
    (void)client_op_replace(op, &w->call, client_call(op->client, op, &params));
}

struct client_op *client_stop_watch(struct client *client, bool is_late) {
    static const struct client_op_type type = {.step = stop_watch_step};
    struct client_stop_watch *w = client_op_new(client, NULL, &type, sizeof(*w));
    if (!w) {
        return NULL;
    }
    w->is_late = is_late;
    return &w->op;
}
