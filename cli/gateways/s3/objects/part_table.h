/* The parts of a completed multipart object, for reads by part number and for decryption. Pure.
 *
 * The table is a CBOR sequence: a byte string with the checksums of all parts, which may be empty, and then three
 * numbers for each run of consecutive parts of one size: the part numbers that it skips, its length and the size. */
#ifndef SHOAL_S3_PART_TABLE_H
#define SHOAL_S3_PART_TABLE_H

#include "cli/gateways/s3/objects/object_record.h"

/* It leaves half of the system part to headers, tags and the ACL, and holds at least 500 runs. */
#define S3_PART_TABLE_MAX 7168

struct s3_part {
    uint32_t number; /* with which it was uploaded; 0 for the whole of an object without parts */
    uint64_t size;
    const uint8_t *checksum; /* with the algorithm of the object, or NULL */
};

/* Sets the table of an object whose summary is complete. If the table is too large, it loses the checksums. Returns
 * false, and sets no table, if it is still too large. */
bool s3_part_table_encode(struct http_arena *a, const struct s3_part *parts, size_t count, struct s3_object *o);

/* Iterates over the parts. An object without a table has one. */
struct s3_part_cursor {
    struct s3_part part;
    uint32_t index;  /* of `part`, from 1 */
    uint64_t offset; /* of `part` in the object */
    /* private: */
    const struct s3_object *object;
    size_t table_offset, checksum_size;
    const uint8_t *checksums;
    uint64_t run_left;
};
void s3_part_cursor_init(struct s3_part_cursor *c, const struct s3_object *o);
/* Returns false after the last part, and at a malformed run. */
bool s3_part_cursor_next(struct s3_part_cursor *c);

#endif
