/* A request that the gateway does not understand changes nothing. */
#ifndef SHOAL_S3_UNSUPPORTED_H
#define SHOAL_S3_UNSUPPORTED_H

#include "cli/gateways/s3/request.h"

/* Refuses a routed request that has a parameter or a header which its operation must not ignore. */
struct s3_verdict s3_refuse_unsupported(struct s3_request *r);

#endif
