/* The Security Token Service. It shares the gateway's address, but uses the Query protocol of AWS, as IAM does: the
 * parameter Action selects the operation, and parameters are in the URL or in a URL-encoded body. */
#ifndef SHOAL_S3_STS_H
#define SHOAL_S3_STS_H

#include "cli/gateways/s3/request.h"

#define S3_STS_BODY_MAX ((size_t)64 * 1024)
#define S3_STS_NAMESPACE "xmlns=\"https://sts.amazonaws.com/doc/2011-06-15/\""

/* Whether the request uses that protocol, whatever its action. */
bool s3_is_sts_request(const struct s3_request *r);
/* Reads the parameters once r->body is complete, and sets r->route. Takes over r->state. */
struct s3_verdict s3_sts_route(struct s3_request *r);

#endif
