/* A download by a client with master keys. Only the HEAD shows whether the file is encrypted, and where its segments
 * are. So a range of an encrypted object takes a second request, for the same version. Each segment is authenticated,
 * and the ETag verifies the bytes that a caller already has. */
#include <stdlib.h>
#include <string.h>

#include "cli/lib/core/files/content.h"
#include "cli/lib/core/link/internal.h"
#include "cli/lib/core/files/keyring.h"
#include "cli/lib/core/encryption/sse_internal.h"
#include "crypto/errors.h"
#include "node/base/s3_record.h"
#include "node/base/sse_decoder.h"
#include "crypto/minmax.h"

struct sse_get {
    struct client_op op;
    const struct client_get_params *params;
    struct client_op *first;  /* it owns the head */
    struct client_op *reader; /* the same, or the second request */
    const struct client_message *head;
    bool decrypts;
    struct sse_object object;
    struct sse_decoder decoder;
    uint64_t missing; /* the bytes that client_get_have must still supply */
    bool checks_etag;
    struct s3_etag_check etag;
};

static int fail(struct sse_get *g, int status, const char *cause) {
    if (status == ERR_NOMEM) {
        cause = err_text(status);
    }
    return keyring_fail(&g->op, status, "get", g->params->request->u.get.name, cause);
}

/* Ends the operation with its reader, and returns `rc` or the error. */
static int follow_reader(struct sse_get *g, int rc) {
    if (g->reader->status == ERR_NOT_FOUND && g->reader != g->first) {
        (void)fail(g, ERR_STALE, "the file was replaced or removed during the download; retry");
    } else if (g->reader->status < 0) {
        client_op_fail_as(&g->op, g->reader);
    } else if (g->reader->status == 0 && !g->decrypts) {
        client_op_finish(&g->op);
    }
    return g->op.status < 0 ? g->op.status : rc;
}

/* ---- the head. These functions fail the operation with the error that they return. ------------------------------- */

static int unlock(struct sse_get *g) {
    const struct s3_encryption *encryption = &g->object.encryption;
    char error[CLIENT_ERROR_MAX];
    uint8_t key[S3_KEY_SIZE];
    int rc = g->op.client->keyring->master_keys->unwrap(encryption, g->object.layout, key, error);
    if (rc != 0) {
        return fail(g, rc, error);
    }

    rc = sse_cipher_new(key, encryption, &g->decoder.cipher);
    explicit_bzero(key, sizeof(key));
    if (rc != 0) {
        return fail(g, rc, SSE_NO_LIBCRYPTO);
    }
    return 0;
}

static int request_segments(struct sse_get *g, const struct client_message *head, uint64_t offset, uint64_t length) {
    struct client_message request = *g->params->request;
    struct client_get_params stored = *g->params;
    g->decoder.segment = malloc(sse_decoder_buffer_size(g->object.layout.size));
    if (!g->decoder.segment) {
        return fail(g, ERR_NOMEM, NULL);
    }

    sse_decoder_seek(&g->decoder, g->object.layout, &offset, &length);
    const bool first_has_all = offset == 0 && request.u.get.offset == 0 && request.u.get.length >= head->u.head.size;
    if (first_has_all) {
        return 0;
    }

    request.u.get.offset = offset;
    request.u.get.length = length;
    request.u.get.as_object = false; /* A replaced version leaves the object view. */
    memcpy(request.u.get.version, head->u.head.version, sizeof(request.u.get.version));
    stored.request = &request;
    stored.raw = true;
    stored.resumes = false;
    client_op_finish(g->first);
    g->reader = stored_get(g->op.client, &g->op, &stored);
    if (!g->reader) {
        return fail(g, ERR_NOMEM, NULL);
    }
    return 0;
}

static int select_range(struct sse_get *g, const struct client_message *head) {
    const struct client_message *message = g->params->request;
    const uint64_t size = g->object.layout.size;
    if (message->u.get.offset > size && !message->u.get.as_object) {
        return fail(g, ERR_INVALID, "the offset is past the end of the file");
    }

    const uint64_t offset = MIN(message->u.get.offset, size);
    const uint64_t length = MIN(message->u.get.length, size - offset);
    g->missing = g->params->resumes ? offset : 0;
    g->checks_etag = g->missing > 0 && offset + length == size;
    if (g->checks_etag) {
        const int rc = s3_etag_check_init(&g->etag, g->object.layout);
        if (rc != 0) {
            return fail(g, rc, SSE_NO_LIBCRYPTO);
        }
    }
    if (length == 0) {
        return 0;
    }
    return request_segments(g, head, offset, length);
}

static int take_head(struct sse_get *g, const struct client_message *head) {
    const struct system_part *system = &head->u.head.attributes.system;
    const struct client_content content = client_content_of(g->op.client, head->u.head.size, system);
    if (!content.has_sse) {
        return 0;
    }
    if (content.has_customer_key && head->u.head.size == 0) {
        return 0;
    }
    if (content.has_customer_key) {
        return fail(g, ERR_DENIED, client_content_refusal(content));
    }

    g->decrypts = true;
    if (!sse_object_decode((struct s3_record_bytes){system->summary, system->summary_size},
                           (struct s3_record_bytes){system->details, system->details_size}, &g->object)) {
        return fail(g, ERR_CORRUPT, "its S3 record is corrupt, or from a later release");
    }
    TRY(unlock(g));
    return select_range(g, head);
}

static void get_step(struct client_op *op) {
    struct sse_get *g = (struct sse_get *)op;
    const struct client_message *head;
    if (!g->head && stored_get_head(g->first, &head) == 0) {
        if (take_head(g, head) != 0) {
            return;
        }
        g->head = head;
    }
    const int rc = follow_reader(g, 0);
    if (rc == 0 && g->head) {
        client_op_notify(op);
    }
}

int sse_get_head(struct client_op *op, const struct client_message **ret_head) {
    *ret_head = ((const struct sse_get *)op)->head;
    return *ret_head ? 0 : op->status;
}

/* ---- content ----------------------------------------------------------------------------------------------------- */

int sse_get_have(struct client_op *op, const uint8_t *bytes, size_t size) {
    struct sse_get *g = (struct sse_get *)op;
    if (!g->head || op->status != CLIENT_PENDING) {
        return op->status == 0 ? ERR_INVALID : op->status;
    }
    if (!g->decrypts) {
        return stored_get_have(g->reader, bytes, size);
    }
    if (size > g->missing) {
        return ERR_INVALID;
    }

    g->missing -= size;
    if (g->checks_etag) {
        s3_etag_check_add(&g->etag, bytes, size);
    }
    return 0;
}

static int read_segment(struct sse_get *g, const uint8_t **ret_bytes, size_t *ret_size) {
    struct sse_decoder *decoder = &g->decoder;
    *ret_size = 0;
    while (*ret_size == 0) {
        if (decoder->input_size == 0) {
            const int rc = stored_get_read(g->reader, &decoder->input, &decoder->input_size);
            if (rc == CLIENT_DONE) {
                return fail(g, ERR_CORRUPT, SSE_TRUNCATED);
            }
            if (rc != 0) {
                return follow_reader(g, rc);
            }
        }
        const char *cause = sse_decoder_next(decoder, ret_bytes, ret_size);
        if (cause) {
            return fail(g, ERR_CORRUPT, cause);
        }
    }

    if (g->checks_etag) {
        s3_etag_check_add(&g->etag, *ret_bytes, *ret_size);
    }
    return 0;
}

int sse_get_read(struct client_op *op, const uint8_t **ret_bytes, size_t *ret_size) {
    struct sse_get *g = (struct sse_get *)op;
    if (!g->head || op->status != CLIENT_PENDING) {
        return client_op_stream_status(op);
    }
    if (!g->decrypts) {
        const int rc = stored_get_read(g->reader, ret_bytes, ret_size);
        return follow_reader(g, rc);
    }
    if (g->missing > 0) {
        return fail(g, ERR_INVALID, "the bytes before the offset must be supplied before the rest is read");
    }
    if (g->decoder.left > 0) {
        return read_segment(g, ret_bytes, ret_size);
    }
    if (g->checks_etag && !s3_etag_check_matches(&g->etag, g->object.md5)) {
        return fail(g, ERR_CORRUPT, "the bytes before the offset differ from those of the file");
    }
    client_op_finish(op);
    return CLIENT_DONE;
}

static void get_release(struct client_op *op) {
    struct sse_get *g = (struct sse_get *)op;
    sse_cipher_free(g->decoder.cipher);
    free(g->decoder.segment);
    s3_etag_check_release(&g->etag);
}

struct client_op *sse_get(struct client_op *gate, const struct client_get_params *params) {
    static const struct client_op_type type = {.step = get_step, .release = get_release};
    struct client_get_params stored = *params;
    struct sse_get *g = client_op_new(gate->client, gate, &type, sizeof(*g));
    if (!g) {
        return NULL;
    }
    stored.raw = true;
    g->params = params;
    g->reader = g->first = stored_get(gate->client, &g->op, &stored);
    if (!g->first) {
        client_op_fail_as(&g->op, NULL);
    }
    return &g->op;
}
