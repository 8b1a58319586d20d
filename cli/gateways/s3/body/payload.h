/* What the headers of a request declare about its body. */
#ifndef SHOAL_S3_PAYLOAD_H
#define SHOAL_S3_PAYLOAD_H

#include "cli/gateways/s3/body/hash.h"
#include "cli/gateways/s3/request.h"

struct s3_payload {
    bool chunked, chunks_signed; /* aws-chunked */
    uint64_t size;               /* without the framing, or S3_SIZE_UNKNOWN */
    bool has_md5, has_sha256;
    uint8_t md5[S3_MD5_SIZE], sha256[S3_SHA256_SIZE];
    enum { S3_VALUE_ABSENT, S3_VALUE_IN_HEADER, S3_VALUE_IN_TRAILER } checksum_place;
    struct s3_checksum checksum;
};

/* Without `with_checksum`, the x-amz-checksum- headers are left to the handler. */
struct s3_verdict s3_parse_payload(struct s3_request *r, bool with_checksum, struct s3_payload *out);
/* Finds the checksum of a whole object in the headers of a completion. Its text may have a suffix, and is NULL if there
 * is none. */
struct s3_verdict s3_parse_object_checksum(struct s3_request *r, enum s3_algorithm *ret_algorithm,
                                           const char **ret_text);
/* Decodes the base64 of a checksum whose algorithm is set. */
struct s3_verdict s3_parse_checksum_value(struct s3_request *r, const char *text, struct s3_checksum *checksum);
/* Returns a Content-Encoding without "aws-chunked", or NULL if nothing else is in it. */
const char *s3_stored_encoding(struct http_arena *arena, const char *encoding);

#endif
