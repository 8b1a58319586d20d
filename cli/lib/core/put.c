/* A streamed upload. After a failover the whole content is sent again, from a kept copy or by the caller. The new node
 * finds the chunks that are stored already, and the idempotency key keeps the name from being committed twice. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/stored_internal.h"

struct client_put {
    struct client_op op;
    struct client_op *call;
    bool rewindable, rewind_due;
    bool keeps; /* `kept` has all that the caller has written */
    struct buf kept;
    size_t resent; /* of `kept`, in the current attempt */
    bool written;  /* the caller has written something */
    bool ended, end_sent;
    struct system_part system; /* for the END; it points into `system_bytes` */
    struct buf system_bytes;
    const struct client_message *result;
};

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
    p->resent = 0;
    p->end_sent = false;
    client_call_restart(p->call, NULL);
}

/* Returns 0 when the current attempt has been given all that the caller has written. */
static int catch_up(struct client_put *p) {
    size_t size = 0;
    int rc = 0;
    while (rc == 0 && p->resent < p->kept.size) {
        rc = client_call_write(p->call, p->kept.bytes + p->resent, p->kept.size - p->resent, &size);
        p->resent += size;
    }
    if (rc == 0 && p->ended && !p->end_sent) {
        rc = client_call_end(p->call, &p->system);
        p->end_sent = rc == 0;
    }
    return rc;
}

static void put_step(struct client_op *op) {
    struct client_put *p = (struct client_put *)op;
    if (p->call->status < 0) {
        client_op_fail_as(op, p->call);
    } else if (p->call->status == 0) {
        CHECK(client_call_next(p->call, &p->result, NULL) == 0);
        client_op_finish(op);
    } else {
        if (client_call_needs_restart(p->call)) {
            restart(p);
        }
        if (op->status == CLIENT_PENDING && catch_up(p) == 0 && !p->ended) {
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
    return catch_up(p) == 0 ? 0 : CLIENT_PENDING;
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
    if (client_call_write(p->call, bytes, size, ret_size) != 0) {
        return CLIENT_PENDING;
    }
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
    *ret_result = p->result;
    return op->status;
}

static void put_release(struct client_op *op) {
    buf_release(&((struct client_put *)op)->kept);
    buf_release(&((struct client_put *)op)->system_bytes);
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
    p->call = client_call(c, &p->op,
                          &(const struct client_call_params){
                              .request = request, .verb = "put", .effect = CLIENT_EFFECT_ONCE, .streams = true});
    if (!p->call) {
        client_op_fail_as(&p->op, NULL);
    }
    return &p->op;
}
