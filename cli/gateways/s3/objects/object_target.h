/* The object or the part that a put, a copy or a multipart upload stores. */
#ifndef SHOAL_S3_OBJECT_TARGET_H
#define SHOAL_S3_OBJECT_TARGET_H

#include "cli/gateways/s3/objects/encryption.h"
#include "cli/gateways/s3/objects/object_lookup.h"

#define S3_UPLOAD_SIZE_MAX ((uint64_t)5 << 30) /* of one put or part */

/* It is the first member of r->state. */
struct s3_target {
    struct s3_object object; /* its checksum is not masked */
    struct s3_cipher *cipher;
    struct shoal_change_options options;
    bool edits_in_place; /* a CopyObject onto its own key, other than the restore of a version */
    bool is_repeated;    /* an earlier request has stored the object */
    /* private: */
    s3_step *next;
    unsigned attempts;
};

/* These return false after responding with an error. */

/* Reads the metadata, the tags, the ACL, the lock and the encryption of a new object. */
bool s3_target_from_request(struct s3_request *r, struct s3_target *t);
/* Authorizes the ACL and the tags of a new object. The function above includes this. */
bool s3_target_is_allowed(struct s3_request *r, const struct s3_object *object);
/* Fills the options from the object, and keeps their conditions and their part. Call it before the write is committed:
 * the access log then counts that as attempted. */
bool s3_target_encode(struct s3_request *r, struct s3_target *t);
/* The same for an object whose content is still to come. */
bool s3_target_encode_provisional(struct s3_request *r, struct s3_target *t);

/* The algorithm for content whose request names none. As in S3, it is CRC64NVME where possible. */
enum s3_algorithm s3_target_default_checksum(const struct s3_target *t);
/* Sets the digests of the whole content. */
void s3_target_set_content(struct s3_target *t, uint64_t size, const uint8_t md5[S3_MD5_SIZE],
                           const struct s3_checksum *checksum);

/* Turns If-Match and If-None-Match into a condition of the options, and calls `next`, or responds with an error. The
 * nodes know versions and not ETags, so the write is made conditional on the version whose ETag was compared. That
 * makes it linearizable across gateways. */
void s3_target_check_conditions(struct s3_request *r, s3_step *next);
/* Handles a failed write. If the version has changed under it, this evaluates the conditions again, and calls `retry`
 * if they still hold. Without `retry` the client must repeat the request. */
void s3_target_failed(struct s3_request *r, struct shoal_op *op, int status, s3_step *retry);
/* Takes the version and the date from a successful write, and adds the headers that all its responses have. */
void s3_target_stored(struct s3_request *r, struct shoal_op *op);

#endif
