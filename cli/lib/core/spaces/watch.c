#include "cli/lib/core/spaces/watch.h"

#include "crypto/errors.h"
#include "cli/lib/core/link/call.h"
#include "cli/lib/core/link/internal.h"
#include "cli/lib/core/spaces/spaces_internal.h"

#define FAILOVER_MS 15000 /* a node reports its progress every 5 seconds */
#define STAY_MS 1000      /* on a node without a leader, so that a watch does not race around a swarm that has none */

struct client_watch {
    struct client_op op;
    struct client_range range;
    struct client_op *call;
    uint64_t revision, incarnation; /* of the last batch that the caller has taken */
    bool listing;                   /* that batch was a part of a listing, and not its last */
    uint64_t started_ms;
};

/* Another node cannot continue a listing. */
static struct client_message resume_request(struct client_watch *w) {
    if (w->listing) {
        w->revision = w->incarnation = 0;
        w->listing = false;
    }
    w->started_ms = client_now_ms(w->op.client);
    return (struct client_message){.kind = CLIENT_WATCH,
                                   .u.space = {.name = space_text_from(w->range.space),
                                               .keys = w->range.keys,
                                               .revision = w->revision,
                                               .incarnation = w->incarnation}};
}

static void start_call(struct client_watch *w) {
    const struct client_message request = resume_request(w);
    const struct client_call_params params = {
        .request = &request, .verb = "watch", .resumes = true, .failover_ms = FAILOVER_MS};
    (void)client_op_replace(&w->op, &w->call, client_call(w->op.client, &w->op, &params));
}

static void watch_step(struct client_op *op) {
    struct client_watch *w = (struct client_watch *)op;
    if (client_call_needs_restart(w->call)) {
        const struct client_message request = resume_request(w);
        client_call_restart(w->call, &request);
    } else if (w->call->status < 0) {
        client_op_fail_as(op, w->call);
    } else {
        client_op_notify(op);
    }
}

struct client_op *client_watch(struct client *client, struct client_op *parent,
                               const struct client_watch_params *params) {
    static const struct client_op_type type = {.step = watch_step};
    struct client_watch *w = client_op_new(client, parent, &type, sizeof(*w));
    if (!w) {
        return NULL;
    }
    if (!client_range_init(&w->op, params->space, &params->keys, &w->range)) {
        return &w->op;
    }
    w->revision = params->revision;
    w->incarnation = params->incarnation;
    start_call(w);
    return &w->op;
}

/* The node is alive, so the new call has a full retry period: a watch outlasts a loss of quorum. */
static void leave_cut_off_node(struct client_watch *w) {
    const struct client *client = w->op.client;
    if (client->node_count > 1 && client_now_ms(client) >= w->started_ms + STAY_MS) {
        client_call_fail_over(w->call, ERR_UNAVAILABLE, NULL);
        start_call(w);
    }
}

int client_watch_next(struct client_op *op, struct space_response *ret_batch, struct rows_reader *ret_rows) {
    struct client_watch *w = (struct client_watch *)op;
    const struct client_message *message;
    if (op->status != CLIENT_PENDING) {
        return op->status;
    }
    int rc = client_call_next(w->call, &message, ret_rows);
    if (rc == CLIENT_DONE || (rc == 0 && message->kind != CLIENT_CHANGES)) {
        client_op_fail_protocol(op);
    }
    if (rc != 0 || op->status != CLIENT_PENDING) {
        return op->status; /* the step handles a restart or a failure of the call */
    }

    *ret_batch = message->u.answer;
    if (ret_batch->status != 0) {
        ret_rows->left = 0;
        leave_cut_off_node(w);
        return 0;
    }
    if (!client_watch_is_reset(ret_batch) && ret_batch->since != w->revision) {
        client_op_fail(op, ERR_PROTOCOL, "watch %s: the node skipped revisions; resume from the last revision",
                       w->range.space);
        return op->status;
    }

    w->revision = ret_batch->revision;
    w->incarnation = ret_batch->incarnation;
    w->listing = ret_batch->held && ret_batch->more;
    return 0;
}
