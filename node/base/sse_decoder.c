/* Decrypts a range of an object with S3 server-side encryption, one authenticated segment at a time. */
#include "node/base/sse_decoder.h"

#include <string.h>

#include "crypto/check.h"
#include "crypto/minmax.h"

size_t sse_decoder_buffer_size(uint64_t object_size) {
    return MIN(object_size, S3_SEGMENT_SIZE) + S3_SEGMENT_OVERHEAD;
}

/* Moves the cursor to the part with this byte. Returns the offset in the file of the segment with it. */
static uint64_t seek_segment(struct s3_part_cursor *parts, struct s3_layout layout, uint64_t offset) {
    uint64_t part_offset = 0;
    s3_part_cursor_start(parts, layout, 0);
    while (s3_part_cursor_next(parts) && offset - parts->offset >= parts->part.size) {
        part_offset += s3_sealed_size(parts->part.size);
    }
    return part_offset + (offset - parts->offset) / S3_SEGMENT_SIZE * S3_SEALED_SEGMENT_SIZE;
}

void sse_decoder_seek(struct sse_decoder *d, struct s3_layout layout, uint64_t *offset, uint64_t *length) {
    CHECK(*length > 0 && *offset < layout.size && *length <= layout.size - *offset);
    const uint64_t end = seek_segment(&d->parts, layout, *offset + *length - 1) + S3_SEALED_SEGMENT_SIZE;
    const uint64_t start = seek_segment(&d->parts, layout, *offset);
    d->position = *offset - d->parts.offset;
    d->left = *length;
    *offset = start;
    *length = end - start;
}

/* Returns true when the buffer has a whole segment of this stored size. */
static bool fill_segment(struct sse_decoder *d, size_t size) {
    const size_t taken = MIN(d->input_size, size - d->filled);
    if (taken > 0) {
        memcpy(d->segment + d->filled, d->input, taken);
        d->filled += taken;
        d->input += taken;
        d->input_size -= taken;
    }
    return d->filled == size;
}

const char *sse_decoder_next(struct sse_decoder *d, const uint8_t **ret_bytes, size_t *ret_size) {
    const struct s3_part *part = &d->parts.part;
    CHECK(d->left > 0);
    *ret_size = 0;
    while (d->position >= part->size) {
        if (!s3_part_cursor_next(&d->parts)) {
            return "its part table is malformed";
        }
        d->position = 0;
    }

    const size_t skipped = d->position % S3_SEGMENT_SIZE;
    const uint64_t rest = part->size - (d->position - skipped);
    const struct s3_segment segment = {.part = part->number,
                                       .index = d->position / S3_SEGMENT_SIZE,
                                       .is_last = rest <= S3_SEGMENT_SIZE,
                                       .size = MIN(rest, S3_SEGMENT_SIZE)};
    if (!fill_segment(d, segment.size + S3_SEGMENT_OVERHEAD)) {
        return NULL;
    }
    if (!sse_open(d->cipher, &segment, d->segment)) {
        return "its encrypted content fails authentication";
    }

    *ret_bytes = d->segment + S3_SEGMENT_NONCE_SIZE + skipped;
    *ret_size = MIN(segment.size - skipped, d->left);
    d->filled = 0;
    d->position += *ret_size;
    d->left -= *ret_size;
    return NULL;
}
