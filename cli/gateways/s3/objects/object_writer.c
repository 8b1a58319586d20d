/* Streams an object's content to the node, and encrypts it if necessary. */
#include "cli/gateways/s3/objects/object_writer.h"

#include <string.h>

#include "crypto/minmax.h"

/* A put that is not rewindable keeps up to 4 MiB for a failover, which would add up over many connections. S3 clients
 * retry by themselves. */
void s3_writer_start(struct s3_writer *w, struct s3_request *r, const struct shoal_change_options *options,
                     struct s3_cipher *cipher, uint64_t size) {
    struct shoal_change_options o = *options;
    o.rewindable = true;
    if (size == S3_SIZE_UNKNOWN || size == 0) {
        o.expected_size = 0;
    } else if (cipher) {
        o.expected_size = s3_sealed_size(size);
    } else {
        o.expected_size = size;
    }
    *w = (struct s3_writer){.op = shoal_put(r->shoal, r->name, &o), .cipher = cipher, .segment.part = o.part};
    if (cipher) {
        w->buffer = s3_alloc(r, S3_SEGMENT_SIZE + S3_SEGMENT_OVERHEAD);
    }
}

/* Seals the segment in the buffer unless that is done, sends it, and begins the next. */
static int send_segment(struct s3_writer *w) {
    size_t taken = 0;
    if (w->sealed_size == 0) {
        if (!s3_cipher_seal(w->cipher, &w->segment, w->buffer)) {
            return SHOAL_ERR_IO;
        }
        w->sealed_size = w->segment.size + S3_SEGMENT_OVERHEAD;
    }
    int rc = shoal_write(w->op, w->buffer + w->sent, w->sealed_size - w->sent, &taken);
    w->sent += taken;
    if (rc == 0) {
        w->sealed_size = w->sent = w->segment.size = 0;
        w->segment.index++;
    }
    return rc;
}

/* A full segment waits for the next byte, because only that shows that it is not the last. */
int s3_writer_write(struct s3_writer *w, const uint8_t *bytes, size_t size, size_t *ret_taken) {
    if (!w->cipher) {
        return shoal_write(w->op, bytes, size, ret_taken);
    }
    for (*ret_taken = 0; *ret_taken < size;) {
        if (w->segment.size == S3_SEGMENT_SIZE) {
            int rc = send_segment(w);
            if (rc != 0) {
                return rc;
            }
        }
        size_t taken = MIN(size - *ret_taken, S3_SEGMENT_SIZE - w->segment.size);
        memcpy(w->buffer + S3_SEGMENT_NONCE_SIZE + w->segment.size, bytes + *ret_taken, taken);
        w->segment.size += taken;
        *ret_taken += taken;
    }
    return 0;
}

int s3_writer_finish(struct s3_writer *w, const struct shoal_system *system) {
    if (w->ended) {
        return shoal_wait(w->op);
    }
    w->segment.is_last = true;
    if (w->cipher && (w->segment.size > 0 || w->segment.part > 0)) {
        int rc = send_segment(w);
        if (rc != 0) {
            return rc;
        }
    }
    int rc = shoal_write_end_with(w->op, system);
    if (rc != 0) {
        return rc;
    }
    w->ended = true;
    return shoal_wait(w->op);
}

const uint8_t *s3_seal_bytes(struct s3_request *r, struct s3_cipher *cipher, uint32_t part, const uint8_t *bytes,
                             size_t size) {
    uint8_t *sealed = s3_alloc(r, (size_t)s3_sealed_size(size)), *at = sealed;
    for (struct s3_segment segment = {.part = part}; !segment.is_last; segment.index++) {
        size_t offset = (size_t)segment.index * S3_SEGMENT_SIZE;
        segment.size = MIN(size - offset, S3_SEGMENT_SIZE);
        segment.is_last = offset + segment.size == size;
        memcpy(at + S3_SEGMENT_NONCE_SIZE, bytes + offset, segment.size);
        if (!s3_cipher_seal(cipher, &segment, at)) {
            return NULL;
        }
        at += segment.size + S3_SEGMENT_OVERHEAD;
    }
    return sealed;
}
