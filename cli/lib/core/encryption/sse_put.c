/* An upload with SSE-S3. The PUT has a provisional record, so that the node knows the content as encrypted. The final
 * one follows with the END, because it covers the size and the MD5.
 *
 * The ETag is that of an object with one part. Gateways recognize the files of commands by that suffix, and then take
 * headers such as Content-Type from the metadata. */
#include <stdlib.h>
#include <string.h>

#include "cli/lib/core/encryption/cipher_put_internal.h"
#include "cli/lib/core/link/internal.h"
#include "cli/lib/core/files/keyring.h"
#include "cli/lib/core/encryption/sse_internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/s3_record.h"

struct sse_put {
    struct client_op op;
    struct cipher_put put;
    const struct client_message *request;
    struct s3_master_key master;
    uint8_t key[S3_KEY_SIZE];
    struct s3_encryption encryption;
    struct sse_encoder encoder;
    struct sse_md5 *md5;
    struct buf record; /* `put.system` points into it */
};

static void fail(struct sse_put *p, int status, const char *cause) {
    if (status == ERR_NOMEM) {
        cause = err_text(status);
    }
    (void)keyring_fail(&p->op, status, "put", p->request->u.put.name, cause);
}

/* ---- the record -------------------------------------------------------------------------------------------------- */

/* The caller's system part may supply an owner, headers, tags and an ACL. */
static bool read_callers(const struct system_part *callers, struct s3_record_summary *summary,
                         struct s3_record_details *details) {
    static const uint8_t empty_array[] = {0x80};
    if (callers->summary_size == 0 && callers->details_size == 0) {
        *summary = (struct s3_record_summary){.owner.bytes = (const uint8_t *)""};
        *details = (struct s3_record_details){.headers = {empty_array, 1}, .tags = {empty_array, 1}};
        return true;
    }
    if (s3_record_summary_decode(callers->summary, callers->summary_size, summary) != 0) {
        return false;
    }
    if (summary->encrypted) {
        return false;
    }
    return s3_record_details_decode(callers->details, callers->details_size, details) == 0;
}

static void set_record(struct sse_put *p, const struct system_part *callers, const uint8_t md5[SSE_MD5_SIZE],
                       bool is_provisional) {
    struct s3_record_summary summary;
    struct s3_record_details details;
    if (!read_callers(callers, &summary, &details)) {
        fail(p, ERR_INVALID, "the record of SSE-S3 takes the place of this system part; use the metadata");
        return;
    }

    keyring_random(p->op.client, p->encryption.wrapped_key, S3_WRAP_NONCE_SIZE);
    sse_wrap(&p->master, p->key, (struct s3_layout){.size = p->put.size, .part_count = 1}, is_provisional,
             &p->encryption);
    summary = (struct s3_record_summary){
        .md5 = {md5, SSE_MD5_SIZE}, .part_count = 1, .owner = summary.owner, .encrypted = true, .size = p->put.size};
    details =
        (struct s3_record_details){.headers = details.headers,
                                   .tags = details.tags,
                                   .acl = details.acl,
                                   .encryption = {(const uint8_t *)&p->encryption, sse_record_size(&p->encryption)}};

    buf_clear(&p->record);
    s3_record_summary_encode(&summary, &p->record);
    const size_t summary_size = p->record.size;
    s3_record_details_encode(&details, &p->record);
    const size_t details_size = p->record.size - summary_size;
    if (p->record.error || summary_size > SYSTEM_SUMMARY_MAX || details_size > SYSTEM_DETAILS_MAX) {
        fail(p, p->record.error ? p->record.error : ERR_TOO_LARGE, "its headers and tags leave no space for its key");
        return;
    }
    p->put.system = (struct system_part){.summary = p->record.bytes,
                                         .summary_size = summary_size,
                                         .details = p->record.bytes + summary_size,
                                         .details_size = details_size};
}

/* ---- encryption -------------------------------------------------------------------------------------------------- */

static void forget_cipher(struct sse_put *p) {
    sse_cipher_free(p->encoder.cipher);
    sse_md5_free(p->md5);
    p->encoder.cipher = NULL;
    p->md5 = NULL;
}

static int make_cipher(struct sse_put *p) {
    keyring_random(p->op.client, p->key, sizeof(p->key));
    keyring_random(p->op.client, p->encryption.salt, sizeof(p->encryption.salt));
    sse_set_check(p->key, &p->encryption);
    TRY(sse_cipher_new(p->key, &p->encryption, &p->encoder.cipher));
    return sse_md5_new(&p->md5);
}

/* Each attempt has its own key, so that a node cannot mix the segments of two. */
static void begin_attempt(struct client_op *op) {
    struct sse_put *p = (struct sse_put *)op;
    forget_cipher(p);
    p->encoder.segment = (struct s3_segment){0};
    const int rc = make_cipher(p);
    if (rc != 0) {
        fail(p, rc, SSE_NO_LIBCRYPTO);
    }
}

static void add_segment(struct sse_put *p, bool is_last) {
    keyring_random(p->op.client, p->encoder.buffer, S3_SEGMENT_NONCE_SIZE);
    const size_t sealed_size = sse_encoder_seal(&p->encoder, is_last);
    buf_append(&p->put.out, p->encoder.buffer, sealed_size);
    if (p->put.out.error) {
        client_op_fail_as(&p->op, NULL);
    } else if (sealed_size == 0) {
        fail(p, ERR_IO, SSE_NO_LIBCRYPTO);
    }
}

static void add_content(struct client_op *op, const uint8_t *bytes, size_t size) {
    struct sse_put *p = (struct sse_put *)op;
    sse_md5_add(p->md5, bytes, size);
    for (size_t taken = 0; taken < size && op->status == CLIENT_PENDING;) {
        if (p->encoder.segment.size == S3_SEGMENT_SIZE) {
            add_segment(p, false);
        }
        taken += sse_encoder_add(&p->encoder, bytes + taken, size - taken);
    }
}

static void end_content(struct client_op *op, const struct system_part *callers) {
    struct sse_put *p = (struct sse_put *)op;
    uint8_t md5[SSE_MD5_SIZE] = {0};
    if (p->encoder.segment.size > 0) {
        add_segment(p, true);
    }

    /* The ETag of an object in parts is the MD5 of its parts' MD5s. */
    (void)sse_md5_finish(p->md5, md5);
    sse_md5_add(p->md5, md5, sizeof(md5));
    if (!sse_md5_finish(p->md5, md5)) {
        fail(p, ERR_IO, SSE_NO_LIBCRYPTO);
        return;
    }
    set_record(p, callers ? callers : &p->request->u.put.attributes.system, md5, false);
}

/* ---- the operation ----------------------------------------------------------------------------------------------- */

static void fail_as_child(struct client_op *op) {
    client_op_fail_as(op, ((struct sse_put *)op)->put.child);
}

static void put_step(struct client_op *op) {
    cipher_put_step(&((struct sse_put *)op)->put);
}

int sse_put_write(struct client_op *op, const uint8_t *bytes, size_t size, size_t *ret_size) {
    return cipher_put_write(&((struct sse_put *)op)->put, bytes, size, ret_size);
}

int sse_put_end(struct client_op *op, const struct system_part *system) {
    return cipher_put_end(&((struct sse_put *)op)->put, system);
}

int sse_put_result(struct client_op *op, const struct client_message **ret_result) {
    return cipher_put_result(&((struct sse_put *)op)->put, ret_result);
}

static void put_release(struct client_op *op) {
    struct sse_put *p = (struct sse_put *)op;
    forget_cipher(p);
    cipher_put_release(&p->put);
    free(p->encoder.buffer);
    buf_release(&p->record);
    explicit_bzero(&p->master, sizeof(p->master));
    explicit_bzero(p->key, sizeof(p->key));
}

static void start_child(struct sse_put *p, bool rewindable) {
    static const uint8_t no_md5[SSE_MD5_SIZE];
    const struct system_part *callers = &p->request->u.put.attributes.system;
    struct client_message request = *p->request;
    set_record(p, callers, no_md5, true);
    if (p->op.status != CLIENT_PENDING) {
        return;
    }

    request.u.put.attributes.system = p->put.system;
    request.u.put.attributes.system.lock = callers->lock;
    request.u.put.offered = false; /* each attempt has a new key, so no chunk can be stored already */
    if (request.u.put.size > 0 && request.u.put.size <= INT64_MAX) {
        request.u.put.size = s3_sealed_size(request.u.put.size);
    }
    p->put.child = stored_put(p->op.client, &p->op, &request, rewindable);
    if (!p->put.child) {
        client_op_fail_as(&p->op, NULL);
    }
}

/* Loads the master key and begins the first attempt. Either may fail the operation. */
static struct sse_put *put_new(struct client_op *parent, const struct client_message *request, const struct buf *body) {
    static const struct client_op_type type = {.step = put_step, .release = put_release};
    static const struct cipher_put_type cipher = {begin_attempt, add_content, end_content, fail_as_child,
                                                  s3_unsealed_size};
    char error[CLIENT_ERROR_MAX];
    struct sse_put *p = client_op_new(parent->client, parent, &type, sizeof(*p));
    if (!p) {
        return NULL;
    }

    p->request = request;
    p->put = (struct cipher_put){.type = &cipher, .op = &p->op, .body = body};
    buf_init(&p->record, SYSTEM_SUMMARY_MAX + SYSTEM_DETAILS_MAX);
    p->encoder.buffer = malloc(S3_SEALED_SEGMENT_SIZE);
    if (!p->encoder.buffer) {
        client_op_fail_as(&p->op, NULL);
        return p;
    }
    const int rc = parent->client->keyring->master_keys->load(&p->master, error);
    if (rc != 0) {
        fail(p, rc, error);
        return p;
    }
    cipher_put_start(&p->put);
    return p;
}

struct client_op *sse_put(struct client_op *gate, const struct client_message *request, const struct buf *body,
                          bool rewindable) {
    struct sse_put *p = put_new(gate, request, body);
    if (!p) {
        return NULL;
    }
    if (p->op.status == CLIENT_PENDING) {
        start_child(p, rewindable || body);
    }
    return &p->op;
}

struct client_op *sse_put_part(struct client_op *parent, const struct client_message *request,
                               struct client_part *part) {
    CHECK(part->bytes.size <= INLINE_MAX);
    struct sse_put *p = put_new(parent, request, NULL);
    if (!p) {
        return NULL;
    }
    if (p->op.status != CLIENT_PENDING) {
        return &p->op;
    }

    p->put.size = part->bytes.size;
    add_content(&p->op, part->bytes.bytes, part->bytes.size);
    end_content(&p->op, NULL);
    part->bytes = (struct space_bytes){p->put.out.bytes, p->put.out.size};
    part->summary = (struct space_bytes){p->put.system.summary, p->put.system.summary_size};
    part->details = (struct space_bytes){p->put.system.details, p->put.system.details_size};
    client_op_finish(&p->op);
    return &p->op;
}
