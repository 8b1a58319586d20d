#include "cli/gateways/s3/objects/object_reader.h"

#include <string.h>
#include <sys/param.h>

#include "crypto/check.h"

#define SEALED_SEGMENT_SIZE (S3_SEGMENT_SIZE + S3_SEGMENT_OVERHEAD)

/* Moves the cursor to the part with this byte. Returns the offset in the file of the segment with it. */
static uint64_t seek_segment(struct s3_part_cursor *parts, const struct s3_object *o, uint64_t offset) {
    uint64_t part_offset = 0;
    s3_part_cursor_init(parts, o);
    while (s3_part_cursor_next(parts) && offset - parts->offset >= parts->part.size) {
        part_offset += s3_sealed_size(parts->part.size);
    }
    return part_offset + (offset - parts->offset) / S3_SEGMENT_SIZE * SEALED_SEGMENT_SIZE;
}

/* The get is not made `as_object`, so it also finds a version that was just replaced and is kept for undo. */
void s3_reader_start(struct s3_reader *reader, struct s3_request *r, const char *name, const struct s3_object *o,
                     struct s3_cipher *cipher, struct http_range range) {
    *reader = (struct s3_reader){.left = range.length, .cipher = cipher};
    CHECK(range.offset <= o->summary.size && range.length <= o->summary.size - range.offset);
    if (cipher && range.length > 0) {
        uint64_t end = seek_segment(&reader->parts, o, range.offset + range.length - 1) + SEALED_SEGMENT_SIZE;
        uint64_t start = seek_segment(&reader->parts, o, range.offset);
        reader->position = range.offset - reader->parts.offset;
        reader->segment = s3_alloc(r, MIN(o->summary.size, S3_SEGMENT_SIZE) + S3_SEGMENT_OVERHEAD);
        range = (struct http_range){start, end - start};
    }
    if (range.length == 0) {
        range = (struct http_range){0, 1}; /* the library takes a length of 0 for the whole file */
    }
    reader->op =
        shoal_get(r->shoal, name,
                  SHOAL_OPTIONS(shoal_get_options, .version = o->version, .offset = range.offset,
                                .length = range.length, .window = s3_read_window(r), .raw = true, .hash_once = true));
}

void s3_reader_adopt(struct s3_reader *reader, struct shoal_op *op, uint64_t length) {
    *reader = (struct s3_reader){.op = op, .left = length};
}

static int corrupt(struct s3_reader *reader, const char *cause) {
    reader->cause = cause;
    return SHOAL_ERR_CORRUPT;
}

static int read_plain(struct s3_reader *reader) {
    int rc = shoal_read(reader->op, &reader->bytes, &reader->size);
    if (rc == SHOAL_DONE && reader->holds_last_byte) {
        reader->holds_last_byte = false;
        reader->bytes = &reader->last_byte;
        reader->size = 1;
        return 0;
    }
    if (rc == SHOAL_DONE || reader->size > reader->left) {
        return corrupt(reader, "its content does not have the recorded size");
    }
    reader->left -= reader->size;
    if (reader->size > 0 && reader->left == 0) {
        reader->last_byte = reader->bytes[--reader->size];
        reader->holds_last_byte = true;
    }
    return rc;
}

static int fill_segment(struct s3_reader *reader, size_t size) {
    while (reader->segment_filled < size) {
        int rc = reader->sealed_size > 0 ? 0 : shoal_read(reader->op, &reader->sealed, &reader->sealed_size);
        if (rc != 0) {
            return rc == SHOAL_DONE ? corrupt(reader, "its encrypted content is truncated") : rc;
        }
        size_t taken = MIN(reader->sealed_size, size - reader->segment_filled);
        memcpy(reader->segment + reader->segment_filled, reader->sealed, taken);
        reader->segment_filled += taken;
        reader->sealed += taken;
        reader->sealed_size -= taken;
    }
    return 0;
}

static int read_encrypted(struct s3_reader *reader) {
    const struct s3_part *part = &reader->parts.part;
    while (reader->position >= part->size) {
        if (!s3_part_cursor_next(&reader->parts)) {
            return corrupt(reader, "its part table is malformed");
        }
        reader->position = 0;
    }
    size_t skipped = (size_t)(reader->position % S3_SEGMENT_SIZE);
    uint64_t rest = part->size - (reader->position - skipped);
    const struct s3_segment segment = {.part = part->number,
                                       .index = reader->position / S3_SEGMENT_SIZE,
                                       .is_last = rest <= S3_SEGMENT_SIZE,
                                       .size = (size_t)MIN(rest, S3_SEGMENT_SIZE)};
    int rc = fill_segment(reader, segment.size + S3_SEGMENT_OVERHEAD);
    if (rc != 0) {
        return rc;
    }
    if (!s3_cipher_open(reader->cipher, &segment, reader->segment)) {
        return corrupt(reader, "its encrypted content fails authentication");
    }
    reader->segment_filled = 0;
    reader->bytes = reader->segment + S3_SEGMENT_NONCE_SIZE + skipped;
    reader->size = (size_t)MIN(segment.size - skipped, reader->left);
    reader->position += reader->size;
    reader->left -= reader->size;
    return 0;
}

int s3_reader_peek(struct s3_reader *reader) {
    int rc = reader->cause ? SHOAL_ERR_CORRUPT : 0;
    while (rc == 0 && reader->size == 0) {
        if (reader->left == 0 && !reader->holds_last_byte) {
            return SHOAL_DONE;
        }
        rc = reader->cipher ? read_encrypted(reader) : read_plain(reader);
    }
    return rc;
}

void s3_reader_consume(struct s3_reader *reader, size_t size) {
    CHECK(size <= reader->size);
    reader->bytes += size;
    reader->size -= size;
}

void s3_reader_fail(struct s3_request *r, const struct s3_reader *reader, int status) {
    if (reader->cause) {
        s3_failf(r, S3_InternalError, "The object is corrupt: %s.", reader->cause);
    } else {
        s3_fail_op(r, reader->op, status);
    }
}
