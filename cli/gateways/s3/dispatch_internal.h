/* The life cycle of a request. */
#ifndef SHOAL_S3_DISPATCH_INTERNAL_H
#define SHOAL_S3_DISPATCH_INTERNAL_H

#include "cli/gateways/s3/call_internal.h"

/* Routes, authenticates and authorizes a request whose head has been parsed, and starts its handler. */
void s3_dispatch(struct s3_call *c);

#endif
