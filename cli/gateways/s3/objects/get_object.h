/* Sends an object as GetObject and HeadObject do. */
#ifndef SHOAL_S3_GET_OBJECT_H
#define SHOAL_S3_GET_OBJECT_H

#include "cli/gateways/s3/objects/object_lookup.h"

/* `object` is the object at the request's key, and the caller may read it. `status` replaces 200. Takes over r->state.
 */
void s3_send_object(struct s3_request *r, struct s3_object *object, unsigned status);

#endif
