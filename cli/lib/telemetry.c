/* The ring, and the lost chunks, the metrics and the activity of nodes. */
#include <string.h>

#include "cli/lib/internal.h"
#include "cli/lib/shoal_gateway.h"
#include "crypto/errors.h"
#include "cli/lib/core/admin.h"
#include "cli/lib/core/link/call.h"

_Static_assert(SHOAL_LATENCY_BUCKETS == TELEMETRY_LATENCY_BUCKETS, "the public buckets are those of the protocol");

/* ---- the ring --------------------------------------------------------------------------------------------------- */

struct lib_arcs_op {
    struct shoal_op base;
    uint32_t count;
    struct arc_view row;
    struct shoal_arc arc;
};

static const struct lib_family arcs_family = {.size = sizeof(struct lib_arcs_op)};

struct shoal_op *shoal_arc_list(struct shoal *s) {
    struct shoal_op *op = lib_begin(s, &arcs_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_list_arcs(s->core, NULL));
}

static int take_arc(struct shoal_op *op, void *ret_arc) {
    struct lib_arcs_op *o = (struct lib_arcs_op *)op;
    TRY(client_list_arcs_next(op->core, &o->row));
    o->arc = (struct shoal_arc){.number = o->count,
                                .leader = o->row.leader,
                                .nodes = o->row.nodes,
                                .node_count = o->row.count,
                                .readable = o->row.readable,
                                .copies = o->row.copies};
    o->count++;
    *(const struct shoal_arc **)ret_arc = &o->arc;
    return 0;
}

int shoal_arc_next(struct shoal_op *op, const struct shoal_arc **ret_arc) {
    return lib_wait(op, &arcs_family, take_arc, (void *)ret_arc);
}

/* ---- lost chunks ------------------------------------------------------------------------------------------------ */

struct lib_lost_op {
    struct shoal_op base;
    struct lost_row row;
    struct shoal_lost lost;
};

static const struct lib_family lost_family = {.size = sizeof(struct lib_lost_op)};

struct shoal_op *shoal_lost_list(struct shoal *s, uint32_t node) {
    struct shoal_op *op = lib_begin(s, &lost_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_list_lost(s->core, NULL, node));
}

static int take_lost(struct shoal_op *op, void *ret_lost) {
    struct lib_lost_op *o = (struct lib_lost_op *)op;
    TRY(client_list_lost_next(op->core, &o->row));
    o->lost = (struct shoal_lost){.name = o->row.name, .part = o->row.part, .size = o->row.size};
    memcpy(o->lost.version.bytes, o->row.at.version, sizeof(o->lost.version.bytes));
    memcpy(o->lost.chunk.bytes, o->row.at.digest.bytes, sizeof(o->lost.chunk.bytes));
    *(const struct shoal_lost **)ret_lost = &o->lost;
    return 0;
}

int shoal_lost_next(struct shoal_op *op, const struct shoal_lost **ret_lost) {
    return lib_wait(op, &lost_family, take_lost, (void *)ret_lost);
}

/* ---- metrics ---------------------------------------------------------------------------------------------------- */

static const struct lib_family metrics_family = {.size = sizeof(struct shoal_op)};

static struct shoal_op *read_metrics(struct shoal *s, enum client_kind kind, uint32_t node) {
    struct shoal_op *op = lib_begin(s, &metrics_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_metrics(s->core, NULL, kind, node));
}

struct shoal_op *shoal_metrics(struct shoal *s) {
    return read_metrics(s, CLIENT_METRICS, 0);
}

struct shoal_op *shoal_node_metrics(struct shoal *s, uint32_t node) {
    return read_metrics(s, CLIENT_NODE_METRICS, node);
}

static int take_metrics(struct shoal_op *op, void *ret_text) {
    TRY(op->core->status);
    *(const char **)ret_text = client_metrics_text(op->core);
    return 0;
}

int shoal_metrics_result(struct shoal_op *op, const char **ret_text) {
    return lib_wait(op, &metrics_family, take_metrics, (void *)ret_text);
}

/* ---- activity --------------------------------------------------------------------------------------------------- */

struct lib_activity_op {
    struct shoal_op base;
    const struct client_message *response;
    struct rows_reader rows;
    struct shoal_activity activity;
    struct activity_event row;
    struct shoal_event event;
    char message[TELEMETRY_MESSAGE_MAX + 1];
};

static const struct lib_family activity_family = {.size = sizeof(struct lib_activity_op)};

struct shoal_op *shoal_activity(struct shoal *s, uint32_t node, const struct shoal_activity_cursor *after) {
    struct client_message request = {.kind = CLIENT_ACTIVITY, .u.telemetry.node = node};
    if (after) {
        request.u.telemetry.started_ms = after->started_ms;
        request.u.telemetry.after_event = after->event;
    }
    const struct client_call_params call = {.request = &request, .verb = "activity"};
    struct shoal_op *op = lib_begin(s, &activity_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_call(s->core, NULL, &call));
}

static int take_response(struct lib_activity_op *o) {
    if (!o->response) {
        TRY(client_call_next(o->base.core, &o->response, &o->rows));
    }
    if (o->response->kind != CLIENT_ACTIVITY_REPLY) {
        return lib_fail(&o->base, ERR_PROTOCOL, "activity: the response is malformed");
    }
    return 0;
}

static int take_activity(struct shoal_op *op, void *ret_activity) {
    struct lib_activity_op *o = (struct lib_activity_op *)op;
    TRY(take_response(o));
    const struct activity *activity = &o->response->u.activity;
    o->activity = (struct shoal_activity){.cursor = {activity->started_ms, activity->last_event},
                                          .release = activity->release,
                                          .read_bytes = activity->read_bytes,
                                          .written_bytes = activity->written_bytes,
                                          .repaired_bytes = activity->repaired_bytes,
                                          .repairs_waiting = activity->repairs_waiting,
                                          .errors = activity->errors};
    memcpy(o->activity.latency, activity->latency, sizeof(activity->latency));
    *(const struct shoal_activity **)ret_activity = &o->activity;
    return 0;
}

int shoal_activity_result(struct shoal_op *op, const struct shoal_activity **ret_activity) {
    return lib_wait(op, &activity_family, take_activity, (void *)ret_activity);
}

static int take_event(struct shoal_op *op, void *ret_event) {
    struct lib_activity_op *o = (struct lib_activity_op *)op;
    TRY(take_response(o));
    const int rc = rows_next(&o->rows, &o->row);
    if (rc == ERR_NOT_FOUND) {
        return SHOAL_DONE;
    }
    if (rc != 0) {
        return lib_fail(op, rc, "activity: an event is malformed");
    }

    memcpy(o->message, o->row.message, o->row.message_size);
    o->message[o->row.message_size] = '\0';
    o->event = (struct shoal_event){o->row.time_ms, o->row.level, o->row.kind, o->message};
    *(const struct shoal_event **)ret_event = &o->event;
    return 0;
}

int shoal_event_next(struct shoal_op *op, const struct shoal_event **ret_event) {
    return lib_wait(op, &activity_family, take_event, (void *)ret_event);
}

bool shoal_event_needs_admin(const struct shoal_event *event) {
    return activity_event_needs_admin(event->kind);
}
