/* A download from an encrypted bucket. It requests the blocks that hold the range. The seal gives their nonce and their
 * number, so each block that decrypts is the right one, and no digest is needed. The digest in the seal verifies only
 * the bytes that a caller already has. After the first wrong block, the rest is requested again with the digests of its
 * chunks, because another copy may be intact. */
#include <stdlib.h>
#include <string.h>

#include "cli/lib/core/encryption/sealed_internal.h"
#include "crypto/aligned.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define READ_MAX (4 * SEALED_BLOCK_PLAIN) /* decrypted at a time */
#define FORGED_CONTENT "the content does not decrypt, so it was changed without the key"

struct sealed_get {
    struct sealed s;
    const struct client_get_params *params;
    bool has_head;
    struct client_message head;
    uint8_t user[ATTRIBUTES_USER_MAX];
    struct seal seal;
    uint64_t start, end; /* the range of the plain content */
    uint64_t block;      /* the next one */
    bool needs_header;
    bool is_repeated;
    uint64_t skipped_size; /* of the repeated input, before the wrong block */
    const uint8_t *input;  /* the rest of the child's last result */
    size_t input_size;
    struct buf partial; /* the start of the header or of the next block */
    struct buf out;
    struct file_digester *digester; /* only while it resumes */
    uint64_t had;
};

static uint64_t blocks_up_to(uint64_t offset) {
    return (offset + SEALED_BLOCK_PLAIN - 1) / SEALED_BLOCK_PLAIN;
}

static uint64_t stored_offset(uint64_t block) {
    return SEALED_HEADER_SIZE + block * SEALED_BLOCK_STORED;
}

static bool take_head(struct sealed_get *g, const struct client_message *message) {
    const struct sealed_description description = {&g->head.u.head.size, g->head.u.head.digest,
                                                   &g->head.u.head.attributes};
    g->head = *message;
    g->head.u.head.composed = false;
    if (!sealed_describe(g->s.key, g->s.name.plain + g->s.name.key_at, description, g->user, &g->seal)) {
        return sealed_fail(&g->s, ERR_CORRUPT, SEALED_FORGED);
    }
    if (g->start > g->seal.size && !g->params->request->u.get.as_object) {
        return sealed_fail(&g->s, ERR_INVALID, "the offset is past the end of the file");
    }

    g->start = MIN(g->start, g->seal.size);
    g->end = MIN(g->end, g->seal.size);
    g->needs_header = g->block == 0 && message->u.head.size > 0;
    if (g->params->resumes && g->start > 0 && g->end == g->seal.size) {
        g->digester = aligned_new(_Alignof(struct file_digester), sizeof(*g->digester));
        if (!g->digester) {
            return sealed_fail(&g->s, ERR_NOMEM, err_text(ERR_NOMEM));
        }
        file_digester_init(g->digester, g->seal.size);
    }
    return true;
}

static void get_step(struct client_op *op) {
    struct sealed_get *g = (struct sealed_get *)op;
    const struct client_message *message;
    if (!g->has_head && stored_get_head(g->s.child, &message) == 0) {
        g->has_head = take_head(g, message);
    }
    if (g->s.child->status < 0) {
        (void)sealed_fail_as_child(&g->s);
    } else if (g->has_head) {
        client_op_notify(op);
    }
}

int sealed_get_head(struct client_op *op, const struct client_message **ret_head) {
    const struct sealed_get *g = (const struct sealed_get *)op;
    *ret_head = &g->head;
    return g->has_head ? 0 : op->status;
}

int sealed_get_have(struct client_op *op, const uint8_t *bytes, size_t size) {
    struct sealed_get *g = (struct sealed_get *)op;
    if (!g->has_head || op->status != CLIENT_PENDING) {
        return op->status == 0 ? ERR_INVALID : op->status;
    }
    if (!g->params->resumes || size > g->start - g->had) {
        return ERR_INVALID;
    }
    g->had += size;
    if (g->digester) {
        file_digester_add(g->digester, bytes, size);
    }
    return 0;
}

/* ---- decryption ------------------------------------------------------------------------------------------------- */

/* Returns the next `size` bytes of the input, which are valid until the next call, or NULL if more must arrive. */
static const uint8_t *take_input(struct sealed_get *g, size_t size) {
    const size_t part = MIN(size - g->partial.size, g->input_size);
    const uint8_t *bytes = g->input;
    g->input += part;
    g->input_size -= part;
    if (part == size) {
        return bytes;
    }
    buf_append(&g->partial, bytes, part);
    if (g->partial.size < size) {
        return NULL;
    }
    buf_clear(&g->partial);
    return g->partial.bytes;
}

/* The header, or else the next block, is wrong. */
static void reject_input(struct sealed_get *g) {
    if (g->is_repeated || g->s.child->status != CLIENT_PENDING) {
        (void)sealed_fail(&g->s, ERR_CORRUPT, FORGED_CONTENT);
        return;
    }
    const uint64_t offset = g->needs_header ? 0 : stored_offset(g->block);
    g->is_repeated = true;
    g->input_size = 0;
    g->skipped_size = offset - stored_get_repeat(g->s.child, offset);
}

/* Repeated input also has bytes before and after the blocks that are needed. */
static bool skip_input(struct sealed_get *g) {
    size_t size = MIN(g->skipped_size, g->input_size);
    g->skipped_size -= size;
    if (g->is_repeated && !g->needs_header && g->block >= blocks_up_to(g->end)) {
        size = g->input_size;
    }
    g->input += size;
    g->input_size -= size;
    return size > 0;
}

static void take_header(struct sealed_get *g) {
    uint8_t expected[SEALED_HEADER_SIZE];
    const uint8_t *header = take_input(g, sizeof(expected));
    sealed_header(&g->seal, expected);
    if (!header) {
        return;
    }
    if (memcmp(header, expected, sizeof(expected)) != 0) {
        reject_input(g);
        return;
    }
    g->needs_header = false;
}

static void take_block(struct sealed_get *g) {
    if (g->block >= blocks_up_to(g->seal.size)) {
        client_op_fail_protocol(&g->s.op);
        return;
    }
    const size_t size = MIN(g->seal.size - g->block * SEALED_BLOCK_PLAIN, SEALED_BLOCK_PLAIN);
    const uint8_t *stored = take_input(g, size + SEALED_TAG_SIZE);
    if (!stored) {
        return;
    }
    uint8_t *out = buf_extend(&g->out, size);
    if (!out) {
        return;
    }

    if (!sealed_block_decrypt(g->s.key, &g->seal, g->block, stored, size, out)) {
        g->out.size -= size;
        reject_input(g);
        return;
    }
    g->block++;
}

static void content_ended(struct sealed_get *g) {
    const bool is_truncated = g->needs_header || (g->start < g->end && g->block < blocks_up_to(g->end));
    if (is_truncated) {
        (void)sealed_fail(&g->s, ERR_CORRUPT, FORGED_CONTENT);
    } else if (g->digester && !file_digester_matches(g->digester, &g->seal.content)) {
        (void)sealed_fail(&g->s, ERR_CORRUPT, "the bytes before the offset differ from those of the file");
    } else {
        client_op_finish(&g->s.op);
    }
}

/* Returns false if no input is available. */
static bool fill_input(struct sealed_get *g) {
    if (g->input_size > 0) {
        return true;
    }
    const int rc = stored_get_read(g->s.child, &g->input, &g->input_size);
    if (rc == CLIENT_DONE) {
        content_ended(g);
    } else if (rc < 0) {
        (void)sealed_fail_as_child(&g->s);
    }
    return rc == 0;
}

static void decrypt_input(struct sealed_get *g) {
    buf_clear(&g->out);
    while (g->s.op.status == CLIENT_PENDING && g->input_size > 0 && g->out.size < READ_MAX) {
        if (skip_input(g)) {
            continue;
        }
        if (g->needs_header) {
            take_header(g);
        } else {
            take_block(g);
        }
        if (g->out.error || g->partial.error) {
            client_op_fail_as(&g->s.op, NULL);
        }
    }
}

int sealed_get_read(struct client_op *op, const uint8_t **ret_bytes, size_t *ret_size) {
    struct sealed_get *g = (struct sealed_get *)op;
    if (g->has_head && g->params->resumes && g->had < g->start) {
        client_op_fail(op, ERR_INVALID, "get: the bytes before the offset must be supplied before the rest is read");
    }

    while (g->has_head && op->status == CLIENT_PENDING) {
        if (!fill_input(g)) {
            break;
        }
        const uint64_t at = g->block * SEALED_BLOCK_PLAIN;
        decrypt_input(g);

        /* The first and the last block may reach beyond the range. */

        const uint64_t from = MAX(at, g->start);
        const uint64_t to = MIN(at + g->out.size, g->end);
        if (op->status == CLIENT_PENDING && from < to) {
            *ret_bytes = g->out.bytes + (from - at);
            *ret_size = to - from;
            if (g->digester) {
                file_digester_add(g->digester, *ret_bytes, *ret_size);
            }
            return 0;
        }
    }
    return client_op_stream_status(op);
}

static void get_release(struct client_op *op) {
    struct sealed_get *g = (struct sealed_get *)op;
    buf_release(&g->partial);
    buf_release(&g->out);
    aligned_free(g->digester);
}

struct client_op *sealed_get(struct client_op *gate, const struct bucket_key *key,
                             const struct client_get_params *params) {
    static const struct client_op_type type = {.step = get_step, .release = get_release};
    struct client_message request = *params->request;
    struct client_get_params stored = *params;
    struct sealed_get *g = client_op_new(gate->client, gate, &type, sizeof(*g));
    if (!g) {
        return NULL;
    }

    g->s.key = key;
    g->s.verb = "get";
    g->params = params;
    buf_init(&g->partial, SEALED_BLOCK_STORED);
    buf_init(&g->out, READ_MAX + SEALED_BLOCK_PLAIN);
    g->start = MIN(request.u.get.offset, SEALED_SIZE_MAX);
    g->end = g->start + MIN(request.u.get.length, SEALED_SIZE_MAX);
    g->block = g->start / SEALED_BLOCK_PLAIN;
    if (!sealed_set_name(&g->s, request.u.get.name, &g->s.name)) {
        return &g->s.op;
    }

    request.u.get.name = client_text_of(g->s.name.stored);
    if (g->block > 0) {
        request.u.get.offset = stored_offset(g->block);
    } else {
        request.u.get.offset = 0;
    }
    if (g->end < SEALED_SIZE_MAX) {
        request.u.get.length = stored_offset(blocks_up_to(g->end)) - request.u.get.offset;
    } else {
        request.u.get.length = CLIENT_SIZE_UNKNOWN;
    }
    stored.request = &request;
    stored.resumes = false;
    stored.trusts_checksums = true;
    (void)sealed_set_child(&g->s, stored_get(gate->client, &g->s.op, &stored));
    return &g->s.op;
}
