/* An upload into an encrypted bucket. The seal follows with the END, because it covers the size and the digest. */
#include <string.h>

#include "cli/lib/core/encryption/cipher_put_internal.h"
#include "cli/lib/core/link/internal.h"
#include "cli/lib/core/files/keyring.h"
#include "cli/lib/core/encryption/sealed_internal.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

struct sealed_put {
    struct sealed s;
    struct cipher_put put;
    const struct client_hasher *hasher;
    void *hasher_state;
    struct seal seal;
    struct buf plain; /* the start of the next block */
    uint64_t blocks;  /* that have been encrypted */
    uint8_t box[SEAL_SIZE], metadata[ATTRIBUTES_USER_MAX + SEALED_METADATA_OVERHEAD];
};

/* ---- encryption ------------------------------------------------------------------------------------------------- */

static int finish_digest(struct sealed_put *p, struct digest *out) {
    void *state = p->hasher_state;
    p->hasher_state = NULL;
    if (!state) {
        return ERR_NOMEM;
    }
    return p->hasher->finish(state, out);
}

static void begin_attempt(struct client_op *op) {
    struct sealed_put *p = (struct sealed_put *)op;
    (void)finish_digest(p, NULL);
    keyring_random(p->s.op.client, p->seal.nonce, sizeof(p->seal.nonce));
    p->blocks = 0;
    buf_clear(&p->plain);
    p->hasher_state = p->hasher->begin(CLIENT_SIZE_UNKNOWN);
    if (!p->hasher_state) {
        client_op_fail_as(&p->s.op, NULL);
    }
}

static void add_header(struct sealed_put *p) {
    uint8_t header[SEALED_HEADER_SIZE];
    sealed_header(&p->seal, header);
    buf_append(&p->put.out, header, sizeof(header));
}

static void add_block(struct sealed_put *p, const uint8_t *bytes, size_t size) {
    if (p->blocks == 0) {
        add_header(p);
    }
    uint8_t *out = buf_extend(&p->put.out, size + SEALED_TAG_SIZE);
    if (out) {
        sealed_block_encrypt(p->s.key, &p->seal, p->blocks, bytes, size, out);
        p->blocks++;
    }
}

static void add_content(struct client_op *op, const uint8_t *bytes, size_t size) {
    struct sealed_put *p = (struct sealed_put *)op;
    p->hasher->add(p->hasher_state, bytes, size);
    for (size_t at = 0, part; at < size; at += part) {
        part = MIN(size - at, SEALED_BLOCK_PLAIN - p->plain.size);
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

    if (p->plain.error) {
        client_op_fail_as(op, NULL);
    }
}

/* An empty file whose name ends with a slash gets no header, because rclone takes only a size of 0 for a folder. */
static void end_content(struct client_op *op, const struct system_part *callers) {
    struct sealed_put *p = (struct sealed_put *)op;
    const char *name = p->s.name.plain + p->s.name.key_at;
    uint8_t nonce[SEALED_NONCE_SIZE];
    if (callers) {
        (void)sealed_fail(&p->s, ERR_ENCRYPTED, SEALED_NO_SYSTEM);
        return;
    }

    p->seal.size = p->put.size;
    const bool is_folder = p->s.name.plain[strlen(p->s.name.plain) - 1] == '/';
    if (p->plain.size > 0) {
        add_block(p, p->plain.bytes, p->plain.size);
    } else if (p->blocks == 0 && !is_folder) {
        add_header(p);
    }
    if (finish_digest(p, &p->seal.content) != 0) {
        client_op_fail_as(&p->s.op, NULL);
    }
    keyring_random(p->s.op.client, nonce, sizeof(nonce));
    seal_close(p->s.key, nonce, name, &p->seal, p->box);
}

static void set_attributes(struct sealed_put *p, const struct attributes *attributes) {
    uint8_t nonce[SEALED_NONCE_SIZE];
    p->put.system = (struct system_part){.summary = p->box, .summary_size = sizeof(p->box), .details = p->metadata};
    if (attributes->user_size > 0) {
        keyring_random(p->s.op.client, nonce, sizeof(nonce));
        sealed_metadata_encrypt(p->s.key, nonce, attributes->user, attributes->user_size, p->metadata);
        p->put.system.details_size = attributes->user_size + SEALED_METADATA_OVERHEAD;
    }
    p->seal.mode = attributes->mode;
    p->seal.changed_ns = attributes->changed_ns;
    digest_of(p->metadata, p->put.system.details_size, &p->seal.metadata);
}

/* ---- the operation ----------------------------------------------------------------------------------------------- */

static void fail_as_child(struct client_op *op) {
    (void)sealed_fail_as_child((struct sealed *)op);
}

static void put_step(struct client_op *op) {
    cipher_put_step(&((struct sealed_put *)op)->put);
}

int sealed_put_write(struct client_op *op, const uint8_t *bytes, size_t size, size_t *ret_size) {
    return cipher_put_write(&((struct sealed_put *)op)->put, bytes, size, ret_size);
}

int sealed_put_end(struct client_op *op, const struct system_part *system) {
    return cipher_put_end(&((struct sealed_put *)op)->put, system);
}

int sealed_put_result(struct client_op *op, const struct client_message **ret_result) {
    return cipher_put_result(&((struct sealed_put *)op)->put, ret_result);
}

static void put_release(struct client_op *op) {
    struct sealed_put *p = (struct sealed_put *)op;
    (void)finish_digest(p, NULL);
    buf_release(&p->plain);
    cipher_put_release(&p->put);
}

struct client_op *sealed_put(struct client_op *gate, const struct bucket_key *key, const struct client_message *request,
                             const struct buf *body, bool rewindable) {
    static const struct client_op_type type = {.step = put_step, .release = put_release};
    static const struct cipher_put_type cipher = {begin_attempt, add_content, end_content, fail_as_child,
                                                  sealed_plain_size};
    const struct system_part *system = &request->u.put.attributes.system;
    struct client_message message = *request;
    struct sealed_put *p = client_op_new(gate->client, gate, &type, sizeof(*p));
    if (!p) {
        return NULL;
    }

    p->s.key = key;
    p->s.verb = "put";
    p->put = (struct cipher_put){.type = &cipher, .op = &p->s.op, .body = body};
    p->hasher = gate->client->keyring->hasher;
    buf_init(&p->plain, SEALED_BLOCK_PLAIN);
    if (!sealed_set_name(&p->s, request->u.put.name, &p->s.name)) {
        return &p->s.op;
    }
    if (upload_ref_is_set(&message.u.put.upload)) {
        (void)sealed_fail(&p->s, ERR_ENCRYPTED, SEALED_NO_UPLOADS);
        return &p->s.op;
    }
    if (system->summary_size > 0 || system->details_size > 0) {
        (void)sealed_fail(&p->s, ERR_ENCRYPTED, SEALED_NO_SYSTEM);
        return &p->s.op;
    }

    set_attributes(p, &request->u.put.attributes);
    message.u.put.name = client_text_of(p->s.name.stored);
    message.u.put.offered = false; /* each attempt has a new nonce, so no chunk can be stored already */
    message.u.put.attributes = (struct attributes){.system.lock = system->lock};
    if (message.u.put.size > 0 && message.u.put.size <= SEALED_SIZE_MAX) {
        message.u.put.size = sealed_stored_size(message.u.put.size);
    }
    struct client_op *child = stored_put(gate->client, &p->s.op, &message, rewindable || body);
    if (sealed_set_child(&p->s, child)) {
        p->put.child = p->s.child;
        cipher_put_start(&p->put);
    }
    return &p->s.op;
}
