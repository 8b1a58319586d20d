/* The parts of a completed multipart object, for reads by part number and for decryption. Pure.
 *
 * The table is a CBOR sequence: a byte string with the checksums of all parts, which may be empty, and then three
 * numbers for each run of consecutive parts of one size: the part numbers that it skips, its length and the size. */
#ifndef SHOAL_S3_PARTS_H
#define SHOAL_S3_PARTS_H

#include "crypto/sse.h"

#define S3_PARTS_MAX 10000

struct s3_part {
    uint32_t number; /* with which it was uploaded; 0 for the whole of an object without parts */
    uint64_t size;
    const uint8_t *checksum; /* with the algorithm of the object, or NULL */
};

/* Iterates over the parts. An object without a table has one. */
struct s3_part_cursor {
    struct s3_part part;
    uint32_t index;  /* of `part`, from 1 */
    uint64_t offset; /* of `part` in the object */
    /* private: */
    struct s3_layout layout;
    size_t table_offset, checksum_size;
    const uint8_t *checksums;
    uint64_t run_left;
};
/* The cursor borrows the table. With a `checksum_size` of 0, parts have no checksum. */
void s3_part_cursor_start(struct s3_part_cursor *c, struct s3_layout layout, size_t checksum_size);
/* Returns false after the last part, and at a malformed run. */
bool s3_part_cursor_next(struct s3_part_cursor *c);

/* Compares a content with the ETag of an object: its MD5, or the MD5 of the MD5s of its parts. */
struct s3_etag_check {
    struct s3_part_cursor parts;
    bool has_part, is_broken;
    uint64_t position; /* in the part */
    struct sse_md5 *of_part, *of_parts;
    uint8_t md5[SSE_MD5_SIZE];
};
/* Returns as sse_md5_new. The check must be released also after a failure. */
int s3_etag_check_init(struct s3_etag_check *e, struct s3_layout layout);
void s3_etag_check_add(struct s3_etag_check *e, const uint8_t *bytes, size_t size);
/* Call it once, after the whole content. */
bool s3_etag_check_matches(struct s3_etag_check *e, const uint8_t md5[SSE_MD5_SIZE]);
void s3_etag_check_release(struct s3_etag_check *e);

#endif
