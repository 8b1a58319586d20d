/* The part table of an object (node/base/s3_parts.h). Pure. */
#ifndef SHOAL_S3_PART_TABLE_H
#define SHOAL_S3_PART_TABLE_H

#include "cli/gateways/s3/objects/object_record.h"

/* It leaves half of the system part to headers, tags and the ACL, and holds at least 500 runs. */
#define S3_PART_TABLE_MAX 7168

/* Sets the table of an object whose summary is complete. If the table is too large, it loses the checksums. Returns
 * false, and sets no table, if it is still too large. */
bool s3_part_table_encode(struct http_arena *arena, const struct s3_part *parts, size_t count,
                          struct s3_object *object);

void s3_part_cursor_init(struct s3_part_cursor *c, const struct s3_object *object);

#endif
