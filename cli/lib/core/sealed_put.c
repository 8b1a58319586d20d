/* An upload into an encrypted bucket. The seal follows with the END, because it covers the size and the digest.
 *
 * The content may differ after CLIENT_RESTART, so that attempt gets a new nonce. A retry that the stored upload makes
 * by itself repeats the same ciphertext. */
#include <string.h>

#include "cli/lib/core/internal.h"
#include "cli/lib/core/keyring.h"
#include "cli/lib/core/sealed_internal.h"
#include "crypto/errors.h"

#define WRITE_MAX (4 * SEALED_BLOCK_PLAIN) /* encrypted at a time */

struct sealed_put {
    struct sealed s;
    const struct buf *body;
    const struct client_hasher *hasher;
    void *hasher_state;
    struct seal seal; /* its size counts the bytes that have been accepted */
    struct buf plain; /* the start of the next block */
    uint64_t blocks;  /* that have been encrypted */
    struct buf out;
    size_t sent; /* of `out` */
    bool ended, end_sent, rewind_due;
    uint8_t box[SEAL_SIZE], metadata[ATTRIBUTES_USER_MAX + SEALED_METADATA_OVERHEAD];
    struct system_part system; /* it points to these two */
    struct client_message result;
};

/* ---- encryption ------------------------------------------------------------------------------------------------- */

static int finish_digest(struct sealed_put *p, struct digest *out) {
    void *state = p->hasher_state;
    p->hasher_state = NULL;
    return state ? p->hasher->finish(state, out) : ERR_NOMEM;
}

static void begin_attempt(struct sealed_put *p) {
    (void)finish_digest(p, NULL);
    keyring_random(p->s.op.client, p->seal.nonce, sizeof(p->seal.nonce));
    p->seal.size = p->blocks = p->sent = 0;
    p->ended = p->end_sent = false;
    buf_clear(&p->plain);
    buf_clear(&p->out);
    p->hasher_state = p->hasher->begin(CLIENT_SIZE_UNKNOWN);
    if (!p->hasher_state) {
        client_op_fail_as(&p->s.op, NULL);
    }
}

static void add_header(struct sealed_put *p) {
    uint8_t header[SEALED_HEADER_SIZE];
    sealed_header(&p->seal, header);
    buf_append(&p->out, header, sizeof(header));
}

static void add_block(struct sealed_put *p, const uint8_t *bytes, size_t size) {
    if (p->blocks == 0) {
        add_header(p);
    }
    uint8_t *out = buf_extend(&p->out, size + SEALED_TAG_SIZE);
    if (out) {
        sealed_block_encrypt(p->s.key, &p->seal, p->blocks++, bytes, size, out);
    }
}

/* Returns the number of bytes that it has accepted. */
static size_t add_content(struct sealed_put *p, const uint8_t *bytes, size_t size) {
    size = size < WRITE_MAX ? size : WRITE_MAX;
    p->hasher->add(p->hasher_state, bytes, size);
    p->seal.size += size;
    for (size_t at = 0, part; at < size; at += part) {
        part = size - at < SEALED_BLOCK_PLAIN - p->plain.size ? size - at : SEALED_BLOCK_PLAIN - p->plain.size;
        if (part == SEALED_BLOCK_PLAIN) {
            add_block(p, bytes + at, part);
            continue;
        }
        buf_append(&p->plain, bytes + at, part);
        if (p->plain.size == SEALED_BLOCK_PLAIN) {
            add_block(p, p->plain.bytes, p->plain.size);
            buf_clear(&p->plain);
        }
    }
    return size;
}

/* An empty name that ends with a slash is stored without a header, because rclone takes only that for a folder. */
static void end_content(struct sealed_put *p) {
    const char *name = p->s.name.plain + p->s.name.key_at;
    uint8_t nonce[SEALED_NONCE_SIZE];
    if (p->plain.size > 0) {
        add_block(p, p->plain.bytes, p->plain.size);
    } else if (p->blocks == 0 && p->s.name.plain[strlen(p->s.name.plain) - 1] != '/') {
        add_header(p);
    }
    if (finish_digest(p, &p->seal.content) != 0) {
        client_op_fail_as(&p->s.op, NULL);
    }
    keyring_random(p->s.op.client, nonce, sizeof(nonce));
    seal_close(p->s.key, nonce, name, &p->seal, p->box);
    p->ended = true;
}

static void set_attributes(struct sealed_put *p, const struct attributes *a) {
    uint8_t nonce[SEALED_NONCE_SIZE];
    p->system = (struct system_part){.summary = p->box, .summary_size = sizeof(p->box), .details = p->metadata};
    if (a->user_size > 0) {
        keyring_random(p->s.op.client, nonce, sizeof(nonce));
        sealed_metadata_encrypt(p->s.key, nonce, a->user, a->user_size, p->metadata);
        p->system.details_size = a->user_size + SEALED_METADATA_OVERHEAD;
    }
    p->seal.mode = a->mode;
    p->seal.changed_ns = a->changed_ns;
    digest_of(p->metadata, p->system.details_size, &p->seal.metadata);
}

/* ---- sending ---------------------------------------------------------------------------------------------------- */

/* Returns as the child does, and 0 when it has all that has been encrypted. */
static int flush(struct sealed_put *p) {
    const struct client_message *m;
    size_t size = 0;
    int rc = 0;
    for (; rc == 0 && p->sent < p->out.size; p->sent += size) {
        rc = stored_put_write(p->s.child, p->out.bytes + p->sent, p->out.size - p->sent, &size);
    }
    if (rc != 0) {
        return rc;
    }
    buf_clear(&p->out);
    p->sent = 0;
    if (p->ended && !p->end_sent) {
        rc = stored_put_end(p->s.child, &p->system);
        p->end_sent = rc == 0;
    }
    if (p->end_sent && (rc = stored_put_result(p->s.child, &m)) == 0) {
        p->result = *m;
        p->result.u.result.size = sealed_plain_size(m->u.result.size);
        p->result.u.result.before = 0; /* only an earlier attempt can have had the same ciphertext */
        const uint64_t overhead = m->u.result.size - p->result.u.result.size;
        p->result.u.result.sent -= overhead < m->u.result.sent ? overhead : m->u.result.sent;
        client_op_finish(&p->s.op);
    }
    return rc;
}

/* Handles a result of the child. */
static int follow_child(struct sealed_put *p, int rc) {
    if (rc == CLIENT_RESTART) {
        begin_attempt(p);
        p->rewind_due = !p->body;
        client_op_schedule(&p->s.op);
    } else if (p->s.child->status < 0) {
        (void)sealed_fail_as_child(&p->s);
    }
    return p->s.op.status < 0 ? p->s.op.status : rc == 0 ? 0 : CLIENT_PENDING;
}

/* Returns 0 if more content may follow, CLIENT_PENDING, or the error of the operation. */
static int send_output(struct sealed_put *p) {
    if (p->out.error || p->plain.error) {
        client_op_fail_as(&p->s.op, NULL);
    }
    return p->s.op.status != CLIENT_PENDING ? p->s.op.status : follow_child(p, flush(p));
}

static void put_step(struct client_op *op) {
    struct sealed_put *p = (struct sealed_put *)op;
    while (send_output(p) == 0 && !p->ended) {
        if (!p->body) {
            client_op_notify(op);
            return;
        }
        if (p->seal.size < p->body->size) {
            (void)add_content(p, p->body->bytes + p->seal.size, p->body->size - p->seal.size);
        } else {
            end_content(p);
        }
    }
}

/* ---- the caller's side ------------------------------------------------------------------------------------------ */

static int caller_state(struct sealed_put *p, int rc) {
    if (p->rewind_due && p->s.op.status == CLIENT_PENDING) {
        p->rewind_due = false;
        return CLIENT_RESTART;
    }
    return rc >= 0 && p->ended ? ERR_INVALID : rc;
}

int sealed_put_write(struct client_op *op, const uint8_t *bytes, size_t size, size_t *ret_size) {
    struct sealed_put *p = (struct sealed_put *)op;
    *ret_size = 0;
    int rc = send_output(p);
    if (rc == 0 && !p->ended && size < SEALED_BLOCK_PLAIN - p->plain.size) {
        rc =
            follow_child(p, stored_put_write(p->s.child, bytes, 0, ret_size)); /* the node sees the client's progress */
    }
    rc = caller_state(p, rc);
    if (rc != 0) {
        return rc;
    }
    *ret_size = add_content(p, bytes, size);
    rc = send_output(p);
    return rc < 0 ? rc : 0;
}

int sealed_put_end(struct client_op *op, const struct system_part *system) {
    struct sealed_put *p = (struct sealed_put *)op;
    if (system && !system_is_blank(system)) {
        (void)sealed_fail(&p->s, ERR_ENCRYPTED, SEALED_NO_SYSTEM);
    }
    const int rc = caller_state(p, send_output(p));
    if (rc != 0 && rc != CLIENT_PENDING) {
        return rc;
    }
    end_content(p);
    client_op_schedule(op);
    return op->status < 0 ? op->status : 0;
}

int sealed_put_result(struct client_op *op, const struct client_message **ret_result) {
    struct sealed_put *p = (struct sealed_put *)op;
    *ret_result = op->status == 0 ? &p->result : NULL;
    return p->rewind_due ? caller_state(p, op->status) : op->status;
}

static void put_release(struct client_op *op) {
    struct sealed_put *p = (struct sealed_put *)op;
    (void)finish_digest(p, NULL);
    buf_release(&p->plain);
    buf_release(&p->out);
}

struct client_op *sealed_put(struct client_op *gate, const struct bucket_key *key, const struct client_message *request,
                             const struct buf *body, bool rewindable) {
    static const struct client_op_type type = {.step = put_step, .release = put_release};
    const struct system_part *system = &request->u.put.attributes.system;
    struct client_message m = *request;
    struct sealed_put *p = client_op_new(gate->client, gate, &type, sizeof(*p));
    if (!p) {
        return NULL;
    }
    p->s.key = key;
    p->s.verb = "put";
    p->body = body;
    p->hasher = gate->client->keyring->hasher;
    buf_init(&p->plain, SEALED_BLOCK_PLAIN);
    buf_init(&p->out, 2 * WRITE_MAX);
    if (!sealed_set_name(&p->s, request->u.put.name, &p->s.name)) {
        return &p->s.op;
    }
    if (upload_ref_is_set(&m.u.put.upload) || system->summary_size > 0 || system->details_size > 0) {
        (void)sealed_fail(&p->s, ERR_ENCRYPTED,
                          upload_ref_is_set(&m.u.put.upload) ? SEALED_NO_UPLOADS : SEALED_NO_SYSTEM);
        return &p->s.op;
    }
    set_attributes(p, &request->u.put.attributes);
    m.u.put.name = client_text_of(p->s.name.stored);
    m.u.put.offered = false; /* no attempt has the chunks of another */
    m.u.put.attributes = (struct attributes){.system.lock = system->lock};
    m.u.put.size =
        m.u.put.size > 0 && m.u.put.size <= SEALED_SIZE_MAX ? sealed_stored_size(m.u.put.size) : m.u.put.size;
    if (sealed_set_child(&p->s, stored_put(gate->client, &p->s.op, &m, rewindable || body))) {
        begin_attempt(p);
    }
    return &p->s.op;
}
