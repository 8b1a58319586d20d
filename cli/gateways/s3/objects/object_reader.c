/* Reads a range of an object's content, and decrypts it if necessary. */
#include "cli/gateways/s3/objects/object_reader.h"

#include <string.h>

#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/chunk_header.h"

/* A node may skip the digest of a chunk that a range covers only in part. This range covers its chunks entirely. */
static struct http_range add_margins(struct s3_reader *reader, struct http_range range, uint64_t object_size) {
    reader->margin_before = MIN(range.offset, CHUNK_PLAIN_MAX);
    reader->margin_after = MIN(object_size - range.offset - range.length, CHUNK_PLAIN_MAX);
    return (struct http_range){range.offset - reader->margin_before,
                               reader->margin_before + range.length + reader->margin_after};
}

/* The get is not made `as_object`, so it also finds a version that was just replaced and is kept for undo. */
void s3_reader_start(struct s3_reader *reader, struct s3_request *r, const char *name, const struct s3_object *object,
                     struct s3_cipher *cipher, struct http_range range) {
    *reader = (struct s3_reader){.left = range.length};
    if (cipher) {
        reader->decoder.cipher = s3_content_cipher(cipher);
    }
    CHECK(range.offset <= object->summary.size && range.length <= object->summary.size - range.offset);
    if (cipher && range.length > 0) {
        reader->decoder.segment = s3_alloc(r, sse_decoder_buffer_size(object->summary.size));
        sse_decoder_seek(&reader->decoder, s3_layout_of(object), &range.offset, &range.length);
    }
    const bool is_download = strcmp(r->method, "GET") == 0; /* a copy would give wrong bytes a valid digest */
    if (range.length == 0) {
        range = (struct http_range){0, 1}; /* the library takes a length of 0 for the whole file */
    } else if (!is_download && !cipher && range.length < CHUNK_PLAIN_MAX) {
        range = add_margins(reader, range, object->summary.size);
    }
    reader->op = shoal_get(r->shoal, name,
                           SHOAL_OPTIONS(shoal_get_options, .version = object->version, .offset = range.offset,
                                         .length = range.length, .window = s3_read_window(r), .raw = true,
                                         .hash_once = true, .trust_checksums = is_download));
}

void s3_reader_adopt(struct s3_reader *reader, struct shoal_op *op, uint64_t length) {
    *reader = (struct s3_reader){.op = op, .left = length};
}

static int corrupt(struct s3_reader *reader, const char *cause) {
    reader->cause = cause;
    return SHOAL_ERR_CORRUPT;
}

static void drop_margins(struct s3_reader *reader) {
    const size_t before = (size_t)MIN(reader->margin_before, reader->size);
    reader->margin_before -= before;
    s3_reader_consume(reader, before);
    if (reader->size > reader->left) {
        const size_t after = (size_t)MIN(reader->margin_after, reader->size - reader->left);
        reader->margin_after -= after;
        reader->size -= after;
    }
}

static int read_plain(struct s3_reader *reader) {
    int rc = shoal_read(reader->op, &reader->bytes, &reader->size);
    if (rc == SHOAL_DONE && reader->holds_last_byte) {
        reader->holds_last_byte = false;
        reader->bytes = &reader->last_byte;
        reader->size = 1;
        return 0;
    }
    if (rc == 0) {
        drop_margins(reader);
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

static int read_encrypted(struct s3_reader *reader) {
    struct sse_decoder *d = &reader->decoder;
    if (d->input_size == 0) {
        const int rc = shoal_read(reader->op, &d->input, &d->input_size);
        if (rc == SHOAL_DONE) {
            return corrupt(reader, SSE_TRUNCATED);
        }
        if (rc != 0) {
            return rc;
        }
    }
    const char *cause = sse_decoder_next(d, &reader->bytes, &reader->size);
    reader->left = d->left;
    if (cause) {
        return corrupt(reader, cause);
    }
    return 0;
}

int s3_reader_peek(struct s3_reader *reader) {
    if (reader->cause) {
        return SHOAL_ERR_CORRUPT;
    }
    while (reader->size == 0) {
        if (reader->left == 0 && !reader->holds_last_byte) {
            return SHOAL_DONE;
        }
        int rc;
        if (reader->decoder.cipher) {
            rc = read_encrypted(reader);
        } else {
            rc = read_plain(reader);
        }
        if (rc != 0) {
            return rc;
        }
    }
    return 0;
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
