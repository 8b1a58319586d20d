/*
 * A CBOR (RFC 8949) writer and reader with sticky errors, built on libcbor's streaming encoder and decoder. The reader
 * never allocates, so a length in the input cannot exhaust memory. The encoding is deterministic (RFC 8949 §4.2), with
 * definite lengths and the shortest integers. The reader rejects all other encodings, tags and floats.
 */
#ifndef SHOAL_CODEC_H
#define SHOAL_CODEC_H

#include <stdbool.h>

#include "node/base/buf.h"

/*
 * libcbor's item API, which is not used here, exports two functions with the same names as ours. Hidden visibility
 * keeps libcbor's internal calls from binding to ours.
 */
#pragma GCC visibility push(hidden)

/* The writers append to a struct buf, and report errors through its sticky error. */
void cbor_put_uint(struct buf *b, uint64_t v);
void cbor_put_int(struct buf *b, int64_t v);
void cbor_put_bytes(struct buf *b, const void *bytes, size_t size);
void cbor_put_bytes_head(struct buf *b, size_t size); /* the bytes must follow */
void cbor_put_text(struct buf *b, const char *text, size_t size);
void cbor_put_bool(struct buf *b, bool v);
void cbor_put_array(struct buf *b, uint64_t count);

struct cbor_reader {
    const uint8_t *bytes;
    size_t size;
    size_t offset;
    int error; /* ERR_PROTOCOL, sticky: every later read returns zeros */
};

void cbor_reader_init(struct cbor_reader *r, const void *bytes, size_t size);
uint64_t cbor_get_uint(struct cbor_reader *r, uint64_t max); /* error when larger than max */
int64_t cbor_get_int(struct cbor_reader *r);
/* Points into the input; at most max bytes. */
const uint8_t *cbor_get_bytes(struct cbor_reader *r, size_t max, size_t *ret_size);
void cbor_get_fixed(struct cbor_reader *r, void *out, size_t size); /* exactly size bytes; zeros on error */
/* Valid UTF-8 without NUL is required; points into the input, not terminated. */
const char *cbor_get_text(struct cbor_reader *r, size_t max, size_t *ret_size);
bool cbor_is_text(const uint8_t *bytes, size_t size); /* valid UTF-8 without NUL */
bool cbor_get_bool(struct cbor_reader *r);
uint64_t cbor_get_array(struct cbor_reader *r, uint64_t max); /* number of items that follow */
void cbor_skip(struct cbor_reader *r, uint64_t count);        /* of items of any kind, each with all that it contains */
bool cbor_next_is_array(const struct cbor_reader *r);
void cbor_expect_array(struct cbor_reader *r, uint64_t count);
/* Sets the reader's error unless `holds` is true. */
void cbor_require(struct cbor_reader *r, bool holds);
/* Returns 0 if the whole input was read without an error, and ERR_PROTOCOL otherwise. */
int cbor_finish(struct cbor_reader *r);

#pragma GCC visibility pop

#endif
