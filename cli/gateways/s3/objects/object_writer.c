/* Streams an object's content to the node, and encrypts it if necessary. */
#include "cli/gateways/s3/objects/object_writer.h"

#include <sodium.h>

#include "crypto/errors.h"

void s3_writer_start(struct s3_writer *w, struct s3_request *r, const struct shoal_change_options *options,
                     struct s3_cipher *cipher, uint64_t size) {
    struct shoal_change_options o = *options;
    if (size == S3_SIZE_UNKNOWN || size == 0) {
        o.expected_size = 0;
    } else if (cipher) {
        o.expected_size = s3_sealed_size(size);
    } else {
        o.expected_size = size;
    }
    *w = (struct s3_writer){.op = shoal_put(r->shoal, r->name, &o)};
    if (cipher) {
        w->encoder =
            (struct sse_encoder){s3_content_cipher(cipher), s3_alloc(r, S3_SEALED_SEGMENT_SIZE), {.part = o.part}};
    }
}

static size_t seal_segment(struct sse_encoder *e, bool is_last) {
    randombytes_buf(e->buffer, S3_SEGMENT_NONCE_SIZE);
    return sse_encoder_seal(e, is_last);
}

/* Seals the segment in the buffer unless that is done, and sends it. */
static int send_segment(struct s3_writer *w, bool is_last) {
    size_t taken = 0;
    if (w->sealed_size == 0) {
        w->sealed_size = seal_segment(&w->encoder, is_last);
    }
    if (w->sealed_size == 0) {
        return SHOAL_ERR_IO;
    }
    int rc = shoal_write(w->op, w->encoder.buffer + w->sent, w->sealed_size - w->sent, &taken);
    w->sent += taken;
    if (rc == 0) {
        w->sealed_size = w->sent = 0;
    }
    return rc;
}

int s3_writer_write(struct s3_writer *w, const uint8_t *bytes, size_t size, size_t *ret_taken) {
    if (!w->encoder.cipher) {
        return shoal_write(w->op, bytes, size, ret_taken);
    }
    for (*ret_taken = 0; *ret_taken < size;) {
        if (w->sealed_size > 0 || w->encoder.segment.size == S3_SEGMENT_SIZE) {
            TRY(send_segment(w, false));
        }
        *ret_taken += sse_encoder_add(&w->encoder, bytes + *ret_taken, size - *ret_taken);
    }
    return 0;
}

int s3_writer_finish(struct s3_writer *w, const struct shoal_system *system) {
    if (w->ended) {
        return shoal_wait(w->op);
    }
    if (w->sealed_size > 0 || w->encoder.segment.size > 0 || w->encoder.segment.part > 0) {
        TRY(send_segment(w, true));
    }
    TRY(shoal_write_end_with(w->op, system));
    w->ended = true;
    return shoal_wait(w->op);
}

const uint8_t *s3_seal_bytes(struct s3_request *r, struct s3_cipher *cipher, uint32_t part, const uint8_t *bytes,
                             size_t size) {
    uint8_t *sealed = s3_alloc(r, (size_t)s3_sealed_size(size));
    struct sse_encoder encoder = {s3_content_cipher(cipher), sealed, {.part = part}};
    for (size_t taken = 0; !encoder.segment.is_last;) {
        taken += sse_encoder_add(&encoder, bytes + taken, size - taken);
        const size_t sealed_size = seal_segment(&encoder, taken == size);
        if (sealed_size == 0) {
            return NULL;
        }
        encoder.buffer += sealed_size;
    }
    return sealed;
}
