/*
 * The layout of an object's S3 data in the system part of a file. The S3 gateway gives the fields their meaning
 * (cli/gateways/s3/objects/object_record.h). Nodes remove the owner and the ACL from a copy, and the client core
 * encrypts and decrypts.
 *
 * Both halves of the system part are CBOR arrays: a format number, and then the members of a struct below, in order. A
 * later release may append items to either array, and must raise the number for any other change.
 */
#ifndef SHOAL_S3_RECORD_H
#define SHOAL_S3_RECORD_H

#include <stdbool.h>

#include "crypto/sse.h"
#include "node/base/buf.h"

struct s3_record_bytes {
    const uint8_t *bytes;
    size_t size;
};

struct s3_record_summary {
    struct s3_record_bytes md5;
    uint64_t part_count, algorithm;
    struct s3_record_bytes checksum;
    bool composite;
    struct s3_record_bytes owner; /* UTF-8 */
    bool encrypted;
    uint64_t size;
    uint64_t copy_mark;  /* appended after release 0.4.0, and stored only if it is not 0 */
    bool copies_content; /* appended after release 0.5.0, and stored only with `copy_mark` */
};

struct s3_record_details {
    struct s3_record_bytes headers, tags; /* Each is an encoded CBOR array of byte strings: name, value, name, ... */
    struct s3_record_bytes acl, encryption, upload, part_table;
};

void s3_record_summary_encode(const struct s3_record_summary *summary, struct buf *out);
void s3_record_details_encode(const struct s3_record_details *details, struct buf *out);

/* These return 0, ERR_VERSION for the format of a later release, or ERR_CORRUPT. `out` points into the input, and is
 * undefined after an error. */
int s3_record_summary_decode(const uint8_t *bytes, size_t size, struct s3_record_summary *out);
int s3_record_details_decode(const uint8_t *bytes, size_t size, struct s3_record_details *out);

/* Adapts the record of a plain object to other content. `etag` is 16 bytes that identify it; clients do not take them
 * for an MD5, because the record gets a part count. The owner, headers, tags and ACL stay. */
void s3_record_renew(struct s3_record_summary *summary, struct s3_record_details *details, struct s3_record_bytes etag,
                     uint64_t size);

/* Whether the stored content is the ciphertext of SSE-C or SSE-S3. The input may be empty, or any other bytes. */
bool s3_record_is_encrypted(const uint8_t *summary, size_t size);
#define S3_RECORD_ENCRYPTED "the object has server-side encryption; read it through an S3 gateway"

/* The members of a record that describe encrypted content. The layout points into the details. */
struct sse_object {
    struct s3_layout layout;
    struct s3_encryption encryption;
    uint8_t md5[SSE_MD5_SIZE];
};
/* Returns false if the record is corrupt, or is not that of an encrypted object. */
bool sse_object_decode(struct s3_record_bytes summary, struct s3_record_bytes details, struct sse_object *out);

/* These append a summary with an empty owner, or details with an empty ACL. All other bytes are kept, including items
 * of later releases. They return false, and append nothing, if the input is not in this format. */
bool s3_record_append_without_owner(const uint8_t *summary, size_t size, struct buf *out);
bool s3_record_append_without_acl(const uint8_t *details, size_t size, struct buf *out);

#endif
