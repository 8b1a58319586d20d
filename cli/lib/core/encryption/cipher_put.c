/* The upload that both kinds of encryption share: it passes content through a cipher into a stored put. */
#include "cli/lib/core/encryption/cipher_put_internal.h"

#include "crypto/errors.h"
#include "crypto/minmax.h"

#define BLOCK_SIZE ((size_t)64 * 1024) /* a cipher may hold back this much */

static void begin_attempt(struct cipher_put *p) {
    p->size = p->sent = 0;
    p->ended = p->end_sent = false;
    buf_clear(&p->out);
    p->type->begin(p->op);
}

void cipher_put_start(struct cipher_put *p) {
    buf_init(&p->out, 2 * CIPHER_PUT_WRITE_MAX);
    begin_attempt(p);
}

void cipher_put_release(struct cipher_put *p) {
    buf_release(&p->out);
}

/* Returns the number of bytes that it has accepted. */
static size_t add_content(struct cipher_put *p, const uint8_t *bytes, size_t size) {
    size = MIN(size, CIPHER_PUT_WRITE_MAX);
    p->size += size;
    p->type->add(p->op, bytes, size);
    return size;
}

static void end_content(struct cipher_put *p, const struct system_part *system) {
    if (system && system_is_blank(system)) {
        system = NULL;
    }
    p->type->end(p->op, system);
    p->ended = true;
}

/* ---- sending ---------------------------------------------------------------------------------------------------- */

/* Passes the ciphertext to the child, and after the end finishes the operation with the child's result. Returns 0 once
 * the child has taken everything, and otherwise the child's status. */
static int flush(struct cipher_put *p) {
    const struct client_message *message;
    while (p->sent < p->out.size) {
        size_t size = 0;
        const int rc = stored_put_write(p->child, p->out.bytes + p->sent, p->out.size - p->sent, &size);
        p->sent += size;
        if (rc != 0) {
            return rc;
        }
    }

    buf_clear(&p->out);
    p->sent = 0;
    if (!p->ended) {
        return 0;
    }
    if (!p->end_sent) {
        TRY(stored_put_end(p->child, &p->system));
        p->end_sent = true;
    }

    TRY(stored_put_result(p->child, &message));

    /* The node has counted ciphertext, but the caller expects the sizes of the plain text. */
    p->result = *message;
    p->result.u.result.size = p->type->plain_size(message->u.result.size);
    p->result.u.result.before = 0; /* only an earlier attempt can have had the same ciphertext */
    const uint64_t overhead = message->u.result.size - p->result.u.result.size;
    p->result.u.result.sent -= MIN(overhead, message->u.result.sent);
    client_op_finish(p->op);
    return 0;
}

/* Restarts the encryption or fails the operation if the child has done so. Returns 0, CLIENT_PENDING or the error. */
static int follow_child(struct cipher_put *p, int rc) {
    if (rc == CLIENT_RESTART) {
        begin_attempt(p);
        p->rewind_due = !p->body;
        client_op_schedule(p->op);
    } else if (p->child->status < 0) {
        p->type->fail_as_child(p->op);
    }
    if (p->op->status < 0) {
        return p->op->status;
    }
    if (rc == 0) {
        return 0;
    }
    return CLIENT_PENDING;
}

/* Returns 0 if more content may follow, CLIENT_PENDING, or the error of the operation. */
static int send_output(struct cipher_put *p) {
    if (p->out.error) {
        client_op_fail_as(p->op, NULL);
    }
    if (p->op->status != CLIENT_PENDING) {
        return p->op->status;
    }
    return follow_child(p, flush(p));
}

void cipher_put_step(struct cipher_put *p) {
    while (send_output(p) == 0 && !p->ended) {
        if (!p->body) {
            client_op_notify(p->op);
            return;
        }
        if (p->size < p->body->size) {
            (void)add_content(p, p->body->bytes + p->size, p->body->size - p->size);
        } else {
            end_content(p, NULL);
        }
    }
}

/* ---- the caller's side ------------------------------------------------------------------------------------------ */

static int caller_state(struct cipher_put *p, int rc) {
    if (p->rewind_due && p->op->status == CLIENT_PENDING) {
        p->rewind_due = false;
        return CLIENT_RESTART;
    }
    if (rc >= 0 && p->ended) {
        return ERR_INVALID;
    }
    return rc;
}

int cipher_put_write(struct cipher_put *p, const uint8_t *bytes, size_t size, size_t *ret_size) {
    *ret_size = 0;
    int rc = send_output(p);
    if (rc == 0 && !p->ended && size <= BLOCK_SIZE) {
        /* The cipher may hold back a small write entirely. An empty write shows the node that the client is active. */
        rc = follow_child(p, stored_put_write(p->child, bytes, 0, ret_size));
    }
    TRY(caller_state(p, rc));
    *ret_size = add_content(p, bytes, size);
    rc = send_output(p);
    return MIN(rc, 0);
}

int cipher_put_end(struct cipher_put *p, const struct system_part *system) {
    const int rc = caller_state(p, send_output(p));
    if (rc != 0 && rc != CLIENT_PENDING) {
        return rc;
    }
    end_content(p, system);
    client_op_schedule(p->op);
    return MIN(p->op->status, 0);
}

int cipher_put_result(struct cipher_put *p, const struct client_message **ret_result) {
    *ret_result = p->op->status == 0 ? &p->result : NULL;
    if (!p->rewind_due) {
        return p->op->status;
    }
    return caller_state(p, p->op->status);
}
