/* A streamed upload. After a failover the whole content is sent again, from a kept copy or by the caller. The new node
 * finds the chunks that are stored already, and the idempotency key keeps the name from being committed twice.
 *
 * An upload with offers skips those chunks.
 *
 * A node has memory for few partial chunks, and aborts an upload that stalls within one. An upload whose caller may
 * pause therefore gathers: a partial chunk waits in its stash for the write that completes it. A connection also
 * carries only about 400 uploads, so further ones gather all their content until a stream is free. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/link/internal.h"
#include "cli/lib/core/files/offer_queue_internal.h"
#include "cli/lib/core/files/stored_internal.h"
#include "crypto/minmax.h"

#define RESUME_AFTER_MS 500 /* for the failed attempt to store the chunks that it has received */
#define KEEPALIVE_MS 30000  /* Each keepalive costs a turn of the node's intake. */

/* With fewer streams than these, an upload may begin its request: */
#define STREAMS_FEW 8          /* at once, so that a refusal arrives early */
#define STREAMS_UNFINISHED 320 /* with a whole chunk */
#define STREAMS_MAX 384        /* after its end; the difference keeps open uploads from blocking it */

struct client_put {
    struct client_op op;
    struct client_op *call;        /* NULL until it has a stream */
    struct offer_queue offers;     /* its `upload` is NULL if there are none */
    struct client_message request; /* while there is no call; it points into `request_frame` */
    struct buf request_frame;
    uint64_t resume_ms;
    uint64_t sent_bytes;
    bool rewindable, rewind_due;
    bool gathers;
    bool completes_chunk;  /* The caller's current write does, so the stash is due. */
    uint64_t size;         /* that the caller has written, without offers */
    uint64_t keepalive_ms; /* when the next one is due */
    bool is_queued;
    TAILQ_ENTRY(client_put) queue_link;
    bool keeps; /* The stash has all that the caller has written. Otherwise it has only the last bytes. */
    struct put_stash stash;
    uint64_t resent; /* of the stash, in the current attempt */
    bool written;    /* the caller has written something */
    bool ended, end_sent;
    bool awaits_outcome;       /* The call has continued without the content. */
    struct system_part system; /* for the END; it points into `system_bytes` */
    struct buf system_bytes;
    struct client_message result;
};

/* ---- streams ---------------------------------------------------------------------------------------------------- */

/* Sends the PUT. With offers it gets the long timeout, because a short body of digests may stand for gigabytes, which
 * the node processes after the END. */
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
        return;
    }
    p->op.client->put_streams++;
}

static void leave_queue(struct client_put *p) {
    if (p->is_queued) {
        TAILQ_REMOVE(&p->op.client->queued_puts, p, queue_link);
        p->is_queued = false;
    }
}

static void wake_queue(struct client *client) {
    if (!TAILQ_EMPTY(&client->queued_puts) && client->put_streams < STREAMS_MAX) {
        client_op_schedule(&TAILQ_FIRST(&client->queued_puts)->op);
    }
}

static void begin_or_queue(struct client_put *p) {
    struct client *client = p->op.client;
    if (client->put_streams < STREAMS_MAX) {
        leave_queue(p);
        begin_call(p, &p->request);
        wake_queue(client);
    } else if (!p->is_queued) {
        TAILQ_INSERT_TAIL(&client->queued_puts, p, queue_link);
        p->is_queued = true;
    }
}

/* ---- sending ---------------------------------------------------------------------------------------------------- */

static void drop_stash(struct client_put *p) {
    put_stash_release(&p->stash);
    p->resent = 0;
    p->keeps = false;
}

static int fail_for_stash(struct client_put *p, int status) {
    const struct client_text name = p->request.u.put.name;
    if (status == ERR_NOMEM) {
        client_op_fail_as(&p->op, NULL);
        return status;
    }
    client_op_fail(&p->op, status,
                   "put %.*s: cannot use a temporary file for the content of many open uploads; set TMPDIR to a "
                   "writable directory with free space, or write fewer files at once",
                   (int)name.size, name.bytes);
    return status;
}

/* Prepares the upload for another node. The content comes from the stash if that has all of it. Otherwise the caller
 * must write it again. If the caller cannot rewind, only an attempt that was complete can still succeed. */
static void restart(struct client_put *p) {
    if (p->written && !p->keeps && !p->rewindable) {
        p->awaits_outcome = client_call_request_outcome(p->call);
        if (!p->awaits_outcome) {
            client_op_fail(&p->op, ERR_CLOSED,
                           "put: the node failed, and the content cannot be read again for another node; retry");
        }
        return;
    }

    if (p->written && !p->keeps) {
        p->rewind_due = true;
        p->written = p->ended = p->completes_chunk = false;
        p->size = 0;
        drop_stash(p);
    }
    if (p->offers.upload) {
        offer_queue_clear(&p->offers);
        p->resume_ms = client_now_ms(p->op.client) + RESUME_AFTER_MS;
        client_op_schedule_at(&p->op, p->resume_ms);
    }
    p->resent = 0; /* The next node needs the whole stash. */
    p->end_sent = false;
    client_call_restart(p->call, NULL);
}

static int send_stash(struct client_put *p) {
    while (p->resent < p->stash.size) {
        const uint8_t *bytes;
        size_t size, sent;
        const int rc = put_stash_read(&p->stash, p->resent, &bytes, &size);
        if (rc != 0) {
            return fail_for_stash(p, rc);
        }
        TRY(client_call_write(p->call, bytes, size, &sent));
        p->resent += sent;
        p->sent_bytes += sent;
    }

    if (!p->keeps) {
        drop_stash(p);
    }
    return 0;
}

/* Returns 0 when the current attempt has been given all content that is due. */
static int catch_up(struct client_put *p) {
    if (p->gathers && !p->completes_chunk && !p->ended) {
        return 0;
    }
    if (!p->call) {
        return CLIENT_PENDING;
    }
    TRY(offer_queue_send(&p->offers, p->call, &p->sent_bytes));
    TRY(send_stash(p));
    if (p->ended && !p->end_sent) {
        TRY(client_call_end(p->call, &p->system));
        p->end_sent = true;
    }
    return 0;
}

/* Sends the content that is due, and returns whether the caller may write more. */
static bool catch_up_for_write(struct client_put *p) {
    const int rc = catch_up(p);
    if (!p->offers.upload) {
        return rc == 0;
    }
    return !offer_queue_is_full(&p->offers) && client_now_ms(p->op.client) >= p->resume_ms;
}

static void call_ended(struct client_put *p) {
    const struct client_message *result;
    if (p->call->status < 0) {
        client_op_fail_as(&p->op, p->call);
        return;
    }

    const int rc = client_call_next(p->call, &result, NULL);
    CHECK(rc == 0);
    p->result = *result;
    p->result.u.result.sent = p->sent_bytes;
    if (p->awaits_outcome) {
        p->result.u.result.size = p->size; /* The node does not know it if the version has been replaced. */
    }
    client_op_finish(&p->op);
}

static void put_step(struct client_op *op) {
    struct client_put *p = (struct client_put *)op;

    if (!p->call && p->gathers && p->ended) {
        begin_or_queue(p);
    }

    if (p->call && p->call->status != CLIENT_PENDING) {
        call_ended(p);
        return;
    }
    if (p->call && client_call_needs_restart(p->call)) {
        restart(p);
    }
    if (op->status != CLIENT_PENDING) {
        return;
    }

    const bool takes = catch_up_for_write(p);
    if (takes && !p->ended) {
        client_op_notify(op);
    }
}

/* ---- the caller's side ------------------------------------------------------------------------------------------ */

/* Returns 0 if the caller may write. The step handles every other state of the call. A retry may succeed before
 * its end, if an earlier attempt has stored the file; the rest of the content is then discarded. */
static int caller_state(struct client_put *p) {
    if (p->ended && p->op.status >= 0) {
        return ERR_INVALID;
    }
    if (p->op.status != CLIENT_PENDING) {
        return p->op.status;
    }
    if (p->rewind_due) {
        p->rewind_due = false;
        return CLIENT_RESTART;
    }

    const bool takes = catch_up_for_write(p);
    if (p->op.status < 0) {
        return p->op.status;
    }
    if (takes) {
        return 0;
    }
    return CLIENT_PENDING;
}

/* Copies sent bytes into the stash. If they do not fit, the upload continues, but cannot fail over any more.
 * A gateway has many uploads, and keeps only the bytes that may precede the refusal of a stopping node. */
static void keep_for_retry(struct client_put *p, const uint8_t *bytes, size_t size) {
    CHECK(p->resent == p->stash.size);
    const uint64_t kept_max = p->op.client->is_gateway ? MULTIPLEX_INITIAL_CREDIT : CLIENT_PUT_KEPT_MAX;
    if (p->stash.size + size > kept_max) {
        drop_stash(p);
        return;
    }
    if (put_stash_append(&p->stash, bytes, size) != 0) {
        drop_stash(p);
    }
    p->resent = p->stash.size;
}

static int send_content(struct client_put *p, const uint8_t *bytes, size_t size, size_t *ret_size) {
    if (p->call) {
        const int rc = client_call_write(p->call, bytes, size, ret_size);
        if (rc != 0) {
            return p->offers.upload ? 0 : CLIENT_PENDING;
        }
    }
    p->op.client->has_urgent_output |= p->gathers;
    p->keepalive_ms = client_now_ms(p->op.client) + KEEPALIVE_MS;
    p->sent_bytes += *ret_size;
    if (p->keeps && *ret_size > 0) {
        keep_for_retry(p, bytes, *ret_size);
    }
    return 0;
}

static int hold_content(struct client_put *p, const uint8_t *bytes, size_t size, size_t *ret_size) {
    if (client_now_ms(p->op.client) >= p->keepalive_ms) {
        /* A keepalive is an empty DATA. */
        TRY(send_content(p, bytes, 0, ret_size));
    }
    const int rc = put_stash_append(&p->stash, bytes, size);
    if (rc != 0) {
        return fail_for_stash(p, rc);
    }
    *ret_size = size;
    return 0;
}

/* Holds the bytes in the stash unless they complete a chunk. Those that do are accepted only as they are sent, so the
 * caller keeps writing until the node has the whole chunk. */
static int gather(struct client_put *p, const uint8_t *bytes, size_t size, size_t *ret_size) {
    const size_t missing = CHUNK_PLAIN_MAX - p->size % CHUNK_PLAIN_MAX;
    if (!p->call && size >= missing && p->op.client->put_streams < STREAMS_UNFINISHED) {
        begin_call(p, &p->request);
    }
    p->completes_chunk = p->call && size >= missing;
    TRY(caller_state(p));
    if (!p->completes_chunk) {
        return hold_content(p, bytes, size, ret_size);
    }
    const int rc = send_content(p, bytes, missing, ret_size);
    p->completes_chunk = *ret_size < missing;
    return rc;
}

int stored_put_write(struct client_op *op, const uint8_t *bytes, size_t size, size_t *ret_size) {
    struct client_put *p = (struct client_put *)op;
    *ret_size = 0;
    TRY(caller_state(p));
    if (op->status == 0) {
        *ret_size = size;
        return 0;
    }
    if (p->offers.upload && size > 0) {
        *ret_size = offer_queue_add(&p->offers, bytes, size);
        p->written = true;
        return MIN(op->status, 0);
    }

    int rc;
    if (p->gathers) {
        rc = gather(p, bytes, size, ret_size);
    } else {
        rc = send_content(p, bytes, size, ret_size);
    }
    p->size += *ret_size;
    p->written |= *ret_size > 0;
    return rc;
}

static int keep_system(struct client_put *p, const struct system_part *system) {
    buf_clear(&p->system_bytes);
    schema_encode(&system_schema, system ? system : &(const struct system_part){0}, &p->system_bytes);
    TRY(p->system_bytes.error);
    return schema_decode(&system_schema, p->system_bytes.bytes, p->system_bytes.size, &p->system);
}

int stored_put_end(struct client_op *op, const struct system_part *system) {
    struct client_put *p = (struct client_put *)op;
    int rc = caller_state(p);
    if (rc != 0 && rc != CLIENT_PENDING) {
        return rc;
    }
    if (keep_system(p, system) != 0) {
        client_op_fail_as(op, NULL);
        return op->status;
    }
    p->ended = true;
    offer_queue_end(&p->offers);
    client_op_schedule(op);
    return 0;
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

/* ---- lifetime --------------------------------------------------------------------------------------------------- */

static void put_stop(struct client_op *op) {
    struct client_put *p = (struct client_put *)op;
    if (p->call) {
        CHECK(op->client->put_streams > 0);
        op->client->put_streams--;
    }
    drop_stash(p);
    leave_queue(p);
    wake_queue(op->client);
}

static void put_release(struct client_op *op) {
    struct client_put *p = (struct client_put *)op;
    buf_release(&p->system_bytes);
    buf_release(&p->request_frame);
    offer_queue_release(&p->offers);
}

/* Returns false if the request cannot be kept. A plain call then reports the cause. */
static bool keep_request(struct client_put *p, const struct client_message *request) {
    struct buf *frame = &p->request_frame;
    client_encode(request, frame);
    if (frame->error) {
        return false;
    }
    return client_decode(frame->bytes + FRAME_PREFIX_SIZE, frame->size - FRAME_PREFIX_SIZE, &p->request, NULL) == 0;
}

/* Gathering costs a copy. Content that exists already needs it only among many uploads, which may be written in turns.
 * A gateway must not buffer for its users. */
static bool should_gather(const struct client *client, const struct client_message *request, bool rewindable) {
    const bool content_exists = rewindable || client->is_gateway || request->u.put.size != CLIENT_SIZE_UNKNOWN;
    const bool is_of_gateway = request->u.put.as_object || (content_exists && request->u.put.upload.part > 0);
    return !is_of_gateway && (!content_exists || client->put_streams >= STREAMS_FEW);
}

struct client_op *stored_put(struct client *client, struct client_op *parent, const struct client_message *request,
                             bool rewindable) {
    static const struct client_op_type type = {.step = put_step, .stop = put_stop, .release = put_release};
    CHECK(request->kind == CLIENT_PUT);
    struct client_put *p = client_op_new(client, parent, &type, sizeof(*p));
    if (!p) {
        return NULL;
    }

    p->rewindable = rewindable;
    p->keeps = !rewindable && client_may_retry(client);
    buf_init(&p->system_bytes, SIZE_MAX);
    buf_init(&p->request_frame, SIZE_MAX);

    /* An upload that offers or gathers uses the request later, and so needs a copy. */
    bool offers = false;
    if (request->u.put.offered && rewindable) {
        offers = keep_request(p, request);
    }
    if (!offers && should_gather(client, request, rewindable)) {
        p->gathers = keep_request(p, request);
    }
    put_stash_init(&p->stash, &client->stashes, p->gathers);
    if (offers) {
        p->offers = (struct offer_queue){.upload = &p->op, .name = p->request.u.put.name};
        begin_call(p, &p->request);
        return &p->op;
    }

    if (!p->gathers) {
        p->request = *request;
    }
    p->request.u.put.offered = false;
    if (!p->gathers || client->put_streams < STREAMS_FEW) {
        begin_call(p, &p->request);
    }
    return &p->op;
}
