/* Retention and legal hold of objects. The nodes enforce both; the gateway only translates and authorizes. */
#ifndef SHOAL_S3_OBJECT_LOCK_H
#define SHOAL_S3_OBJECT_LOCK_H

#include "cli/gateways/s3/objects/object_lookup.h"

/* Reads the x-amz-object-lock- headers of a new object. Returns false after responding with an error. */
bool s3_lock_from_request(struct s3_request *r, struct shoal_object_lock *out);
/* Adds those of the headers that the caller may read. */
void s3_add_lock_headers(struct s3_request *r, const struct s3_address *address, const struct s3_object *object);
/* Whether the request bypasses governance retention, and may do so for this key. */
bool s3_bypasses_governance(const struct s3_request *r, const char *key);

#endif
