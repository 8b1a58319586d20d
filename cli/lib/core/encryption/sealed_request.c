/* The requests without content in an encrypted bucket. A copy or a move first reads the source's seal, and sends one
 * for the new name. The node applies it only to that version. */
#include <string.h>

#include "cli/lib/core/files/keyring.h"
#include "cli/lib/core/encryption/sealed_internal.h"
#include "crypto/errors.h"
#include "crypto/name_cipher.h"

struct sealed_request {
    struct sealed s;
    struct client_message request, response;
    struct sealed_name to; /* of a copy */
    bool reads_source;
    uint8_t user[ATTRIBUTES_USER_MAX];
    struct buf rows; /* of a CHANGED_REPLY */
};

static bool send_request(struct sealed_request *r, const struct client_message *message) {
    return sealed_set_child(&r->s, stored_request(r->s.op.client, &r->s.op, message, NULL));
}

static bool open_stat(struct sealed_request *r, struct seal *ret_seal) {
    struct client_message *message = &r->response;
    const struct sealed_description description = {&message->u.stat_reply.size, message->u.stat_reply.digest,
                                                   &message->u.stat_reply.attributes};
    message->u.stat_reply.name = client_text_of(r->s.name.plain);
    message->u.stat_reply.composed = false;
    if (!sealed_describe(r->s.key, r->s.name.plain + r->s.name.key_at, description, r->user, ret_seal)) {
        return sealed_fail(&r->s, ERR_CORRUPT, SEALED_FORGED);
    }
    return true;
}

static int open_changed_row(struct sealed_request *r, struct changed_rows *rows) {
    char plain[NAME_CIPHER_MAX + 1];
    struct changed_row row;
    TRY(changed_rows_next(rows, &row));
    TRY(name_cipher_decrypt(r->s.key, row.subject.bytes, row.subject.size, plain));
    row.subject = (struct key_bytes){plain, strlen(plain)};
    schema_encode(&changed_row_schema, &row, &r->rows);
    return r->rows.error;
}

/* A name that cannot be decrypted counts as lost. The reader's listing then reports the cause. */
static void open_changed(struct sealed_request *r) {
    struct changed_rows *rows = &r->response.u.changed.rows;
    buf_init(&r->rows, CHANGED_ROWS_MAX);
    while (rows->size > 0 && !rows->lost) {
        rows->lost = open_changed_row(r, rows) != 0;
    }
    rows->bytes = r->rows.bytes;
    rows->size = rows->lost ? 0 : r->rows.size;
}

static void send_copy(struct sealed_request *r, const struct seal *seal) {
    uint8_t nonce[SEALED_NONCE_SIZE], box[SEAL_SIZE];
    struct client_message request = r->request;
    keyring_random(r->s.op.client, nonce, sizeof(nonce));
    seal_close(r->s.key, nonce, r->to.plain + r->to.key_at, seal, box);
    request.u.copy.from = client_text_of(r->s.name.stored);
    request.u.copy.to = client_text_of(r->to.stored);
    request.u.copy.seal = (struct space_bytes){box, sizeof(box)};
    memcpy(request.u.copy.version, r->response.u.stat_reply.version, sizeof(request.u.copy.version));
    r->reads_source = false;
    (void)send_request(r, &request);
}

static void request_step(struct client_op *op) {
    struct sealed_request *r = (struct sealed_request *)op;
    const struct client_message *message;
    struct seal seal = {0};
    const int rc = client_call_next(r->s.child, &message, NULL);
    if (rc < 0) {
        (void)sealed_fail_as_child(&r->s);
    }
    if (rc != 0) {
        return;
    }

    r->response = *message;
    if (message->kind == CLIENT_RESULT) {
        r->response.u.result.size = sealed_plain_size(message->u.result.size);
        r->response.u.result.before = sealed_plain_size(message->u.result.before);
    }
    if (message->kind == CLIENT_CHANGED_REPLY) {
        open_changed(r);
    }
    if (message->kind == CLIENT_STAT_REPLY) {
        if (!open_stat(r, &seal)) {
            return;
        }
    }
    if (r->reads_source) {
        send_copy(r, &seal);
    } else {
        client_op_finish(op);
    }
}

static void request_release(struct client_op *op) {
    buf_release(&((struct sealed_request *)op)->rows);
}

int sealed_request_response(struct client_op *op, const struct client_message **ret_response) {
    *ret_response = op->status == 0 ? &((const struct sealed_request *)op)->response : NULL;
    return op->status;
}

/* Returns NULL if the request works in an encrypted bucket. */
static const char *refusal_of(const struct client_message *message) {
    const bool on_upload = message->kind == CLIENT_UPLOAD_BEGIN || message->kind == CLIENT_UPLOAD_ABORT ||
                           (message->kind == CLIENT_STAT && upload_ref_is_set(&message->u.get.upload));
    if (message->kind == CLIENT_UPDATE && (message->u.update.change.parts & (UPDATE_ATTRIBUTES | UPDATE_SYSTEM))) {
        return "the attributes of a file in an encrypted bucket cannot change in place; put the file again";
    }
    return on_upload ? SEALED_NO_UPLOADS : NULL;
}

struct client_op *sealed_request(struct client_op *gate, const struct bucket_key *key,
                                 const struct client_message *request) {
    static const struct client_op_type type = {.step = request_step, .release = request_release};
    struct sealed_request *r = client_op_new(gate->client, gate, &type, sizeof(*r));
    if (!r) {
        return NULL;
    }

    r->s.key = key;
    r->s.verb = stored_verb(request);
    r->request = *request;
    r->reads_source = request->kind == CLIENT_COPY;
    struct client_text *name = stored_name_of(&r->request);
    if (!sealed_set_name(&r->s, *name, &r->s.name)) {
        return &r->s.op;
    }
    if (r->reads_source && !sealed_set_name(&r->s, request->u.copy.to, &r->to)) {
        return &r->s.op;
    }

    *name = client_text_of(r->s.name.stored);
    if (refusal_of(request)) {
        (void)sealed_fail(&r->s, ERR_ENCRYPTED, refusal_of(request));
    } else if (r->reads_source) {
        (void)send_request(r, &(const struct client_message){.kind = CLIENT_STAT, .u.get.name = *name});
    } else {
        (void)send_request(r, &r->request);
    }
    return &r->s.op;
}
