/* Reads a range of an object's content, and decrypts it. It holds at most one segment. */
#ifndef SHOAL_S3_OBJECT_READER_H
#define SHOAL_S3_OBJECT_READER_H

#include "cli/gateways/http/range.h"
#include "cli/gateways/s3/objects/encryption.h"
#include "cli/gateways/s3/objects/part_table.h"
#include "node/base/sse_decoder.h"

struct s3_reader {
    struct shoal_op *op;  /* the caller passes it to s3_follow */
    const uint8_t *bytes; /* the next content, after s3_reader_peek has returned 0 */
    size_t size;
    /* private: */
    uint64_t left;                        /* of the range, beyond `bytes` */
    uint64_t margin_before, margin_after; /* bytes that the get has yet to deliver around the range */
    const char *cause;
    uint8_t last_byte;
    bool holds_last_byte;
    struct sse_decoder decoder;
};

/* Starts reading a range of exactly this version. `cipher` may be NULL. */
void s3_reader_start(struct s3_reader *reader, struct s3_request *r, const char *name, const struct s3_object *object,
                     struct s3_cipher *cipher, struct http_range range);
/* Continues a get, without encryption, that delivers `length` bytes. */
void s3_reader_adopt(struct s3_reader *reader, struct shoal_op *op, uint64_t length);

/* Returns 0 with at least one byte, SHOAL_PENDING, SHOAL_DONE or an error. The last byte is returned only when the
 * content has been verified, so a client never receives a complete response with corrupt content. */
int s3_reader_peek(struct s3_reader *reader);
void s3_reader_consume(struct s3_reader *reader, size_t size);
/* Responds with an error that s3_reader_peek has returned. */
void s3_reader_fail(struct s3_request *r, const struct s3_reader *reader, int status);

#endif
