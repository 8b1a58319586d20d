/* A streamed upload. After a failover the whole content is sent again, from a kept copy or by the caller. The new node
 * finds the chunks that are stored already, and the idempotency key keeps the name from being committed twice.
 *
 * An upload with offers skips those chunks. Its PUT begins after the first response, which shows whether the swarm
 * takes offers. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/offer_queue_internal.h"
#include "cli/lib/core/stored_internal.h"

#define RESUME_AFTER_MS 500 /* for the failed attempt to store the chunks that it has received */

struct client_put {
    struct client_op op;
    struct client_op *call;        /* NULL until the first offer has a response */
    struct offer_queue offers;     /* its `upload` is NULL if there are none */
    struct client_message request; /* with offers; it points into `request_frame` */
    struct buf request_frame;
    uint64_t resume_ms;
    uint64_t sent_bytes;
    bool rewindable, rewind_due;
    bool keeps; /* `kept` has all that the caller has written */
    struct buf kept;
    size_t resent; /* of `kept`, in the current attempt */
    bool written;  /* the caller has written something */
    bool ended, end_sent;
    struct system_part system; /* for the END; it points into `system_bytes` */
    struct buf system_bytes;
    struct client_message result;
};

/* A short body of digests may stand for gigabytes, which the node processes after the END. */
static void begin_call(struct client_put *p, const struct client_message *request) {
    p->call = client_call(
        p->op.client, &p->op,
        &(const struct client_call_params){.request = request,
                                           .verb = "put",
                                           .effect = CLIENT_EFFECT_ONCE,
                                           .streams = true,
                                           .idle_timeout_ms = request->u.put.offered ? CLIENT_STREAM_TIMEOUT_MS : 0});
    if (!p->call) {
        client_op_fail_as(&p->op, NULL);
    }
}

static void restart(struct client_put *p) {
    if (p->written && !p->keeps && !p->rewindable) {
        client_op_fail(&p->op, ERR_CLOSED,
                       "put: the node failed, and the content cannot be read again for another node; retry");
        return;
    }
    if (p->written && !p->keeps) {
        p->rewind_due = true;
        p->written = p->ended = false;
    }
    if (p->offers.upload) {
        offer_queue_clear(&p->offers);
        p->resume_ms = client_now_ms(p->op.client) + RESUME_AFTER_MS;
        client_op_schedule_at(&p->op, p->resume_ms);
    }
    p->resent = 0;
    p->end_sent = false;
    client_call_restart(p->call, NULL);
}

/* Returns 0 when the current attempt has been given all that the caller has written. */
static int catch_up(struct client_put *p) {
    size_t size = 0;
    int rc = p->call ? offer_queue_send(&p->offers, p->call, &p->sent_bytes) : CLIENT_PENDING;
    while (rc == 0 && p->resent < p->kept.size) {
        rc = client_call_write(p->call, p->kept.bytes + p->resent, p->kept.size - p->resent, &size);
        p->resent += size;
        p->sent_bytes += size;
    }
    if (rc == 0 && p->ended && !p->end_sent) {
        rc = client_call_end(p->call, &p->system);
        p->end_sent = rc == 0;
    }
    return rc;
}

static bool takes_content(struct client_put *p) {
    const int rc = catch_up(p);
    return p->offers.upload ? !offer_queue_is_full(&p->offers) && client_now_ms(p->op.client) >= p->resume_ms : rc == 0;
}

static void put_step(struct client_op *op) {
    struct client_put *p = (struct client_put *)op;
    const struct client_message *result;
    if (!p->call && (offer_queue_is_ready(&p->offers) || (p->ended && p->offers.cut == 0))) {
        p->request.u.put.offered = p->offers.is_decided && !p->offers.is_unsupported;
        begin_call(p, &p->request);
    }
    if (p->call && p->call->status < 0) {
        client_op_fail_as(op, p->call);
    } else if (p->call && p->call->status == 0) {
        CHECK(client_call_next(p->call, &result, NULL) == 0);
        p->result = *result;
        p->result.u.result.sent = p->sent_bytes;
        client_op_finish(op);
    } else {
        if (p->call && client_call_needs_restart(p->call)) {
            restart(p);
        }
        if (op->status == CLIENT_PENDING && takes_content(p) && !p->ended) {
            client_op_notify(op);
        }
    }
}

/* Returns 0 if the caller may write. The step handles every other state of the call. A retry may succeed before
 * its end, if an earlier attempt has stored the file; the rest of the content is then discarded. */
static int caller_state(struct client_put *p) {
    if (p->op.status != CLIENT_PENDING || p->ended) {
        return p->op.status < 0 || !p->ended ? p->op.status : ERR_INVALID;
    }
    if (p->rewind_due) {
        p->rewind_due = false;
        return CLIENT_RESTART;
    }
    const bool takes = takes_content(p);
    return p->op.status < 0 ? p->op.status : takes ? 0 : CLIENT_PENDING;
}

static void keep(struct client_put *p, const uint8_t *bytes, size_t size) {
    buf_append(&p->kept, bytes, size);
    if (p->kept.error) {
        p->keeps = false;
        buf_release(&p->kept);
    }
    p->resent = p->kept.size;
}

int stored_put_write(struct client_op *op, const uint8_t *bytes, size_t size, size_t *ret_size) {
    struct client_put *p = (struct client_put *)op;
    *ret_size = 0;
    int rc = caller_state(p);
    if (rc != 0 || op->status == 0) {
        *ret_size = rc == 0 ? size : 0;
        return rc;
    }
    if (p->offers.upload && size > 0) {
        *ret_size = offer_queue_add(&p->offers, bytes, size);
        p->written = true;
        return op->status < 0 ? op->status : 0;
    }
    if (p->call && client_call_write(p->call, bytes, size, ret_size) != 0) {
        return p->offers.upload ? 0 : CLIENT_PENDING;
    }
    p->sent_bytes += *ret_size;
    p->written |= *ret_size > 0;
    if (p->keeps) {
        keep(p, bytes, *ret_size);
    }
    return 0;
}

static int keep_system(struct client_put *p, const struct system_part *system) {
    buf_clear(&p->system_bytes);
    schema_encode(&system_schema, system ? system : &(const struct system_part){0}, &p->system_bytes);
    int rc = p->system_bytes.error;
    return rc ? rc : schema_decode(&system_schema, p->system_bytes.bytes, p->system_bytes.size, &p->system);
}

int stored_put_end(struct client_op *op, const struct system_part *system) {
    struct client_put *p = (struct client_put *)op;
    int rc = caller_state(p);
    if ((rc == 0 || rc == CLIENT_PENDING) && keep_system(p, system) != 0) {
        client_op_fail_as(op, NULL);
        return op->status;
    }
    if (rc == 0 || rc == CLIENT_PENDING) {
        p->ended = true;
        offer_queue_end(&p->offers);
        client_op_schedule(op);
        return 0;
    }
    return rc;
}

int stored_put_result(struct client_op *op, const struct client_message **ret_result) {
    struct client_put *p = (struct client_put *)op;
    if (op->status == CLIENT_PENDING && p->rewind_due) {
        p->rewind_due = false;
        return CLIENT_RESTART;
    }
    *ret_result = &p->result;
    return op->status;
}

static void put_release(struct client_op *op) {
    buf_release(&((struct client_put *)op)->kept);
    buf_release(&((struct client_put *)op)->system_bytes);
    buf_release(&((struct client_put *)op)->request_frame);
    offer_queue_release(&((struct client_put *)op)->offers);
}

/* Returns false if the request cannot be kept. A plain call then reports the cause. */
static bool begin_offers(struct client_put *p, const struct client_message *request) {
    struct buf *frame = &p->request_frame;
    client_encode(request, frame);
    if (frame->error ||
        client_decode(frame->bytes + FRAME_PREFIX_SIZE, frame->size - FRAME_PREFIX_SIZE, &p->request, NULL) != 0) {
        return false;
    }
    p->offers = (struct offer_queue){.upload = &p->op, .name = p->request.u.put.name};
    return true;
}

struct client_op *stored_put(struct client *c, struct client_op *parent, const struct client_message *request,
                             bool rewindable) {
    static const struct client_op_type type = {.step = put_step, .release = put_release};
    CHECK(request->kind == CLIENT_PUT);
    struct client_put *p = client_op_new(c, parent, &type, sizeof(*p));
    if (!p) {
        return NULL;
    }
    p->rewindable = rewindable;
    p->keeps = !rewindable && client_may_retry(c);
    buf_init(&p->system_bytes, SIZE_MAX);
    buf_init(&p->kept, CLIENT_PUT_KEPT_MAX);
    buf_init(&p->request_frame, SIZE_MAX);
    if (!request->u.put.offered || !rewindable || !begin_offers(p, request)) {
        p->request = *request;
        p->request.u.put.offered = false;
        begin_call(p, &p->request);
    }
    return &p->op;
}
