/* The record of a multipart upload. It is encoded as an object without content: the algorithm and the type of its
 * checksum are those that the upload requires. */
#ifndef SHOAL_S3_MULTIPART_H
#define SHOAL_S3_MULTIPART_H

#include "cli/gateways/s3/objects/object_target.h"

#define S3_PART_SIZE_MIN ((uint64_t)5 << 20) /* except for the last part */

/* Reads the uploadId of the request. Returns false after responding with NoSuchUpload. */
bool s3_upload_id_of_request(struct s3_request *r, struct shoal_version *out);
/* Takes the result of shoal_upload_stat. Returns NULL after responding with an error. */
struct s3_object *s3_take_upload(struct s3_request *r, struct shoal_op *op, int status);

/* Prepares the target in r->state for the part that the request names, and calls `next`, or responds with an error. The
 * target's checksum has the algorithm that the upload requires, if any. */
void s3_target_from_upload(struct s3_request *r, s3_step *next);
/* Reads a partNumber, which the request must have. Returns false after responding with an error. */
bool s3_part_number_of_request(struct s3_request *r, uint32_t *ret_number);
/* Reads an optional count or position; larger values than `limit` become `limit`. `text` may be NULL, and then
 * *ret_number stays. Returns false after responding with an error. */
bool s3_read_limit(struct s3_request *r, const char *name, const char *text, uint32_t limit, uint32_t *ret_number);

/* Reads an optional header that names a checksum algorithm. Returns false after responding with an error. */
bool s3_algorithm_of_request(struct s3_request *r, enum s3_algorithm *ret_algorithm);
/* Applies x-amz-checksum-type to a summary with its algorithm. Returns false after responding with an error. */
bool s3_checksum_type_of_request(struct s3_request *r, struct s3_summary *summary);

#endif
