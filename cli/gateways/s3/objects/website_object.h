/* Requests to the website of a bucket. They are anonymous reads, whatever they contain. */
#ifndef SHOAL_S3_WEBSITE_OBJECT_H
#define SHOAL_S3_WEBSITE_OBJECT_H

#include "cli/gateways/s3/request.h"

/* Removes the query and the headers of S3, and with them any credentials. Errors become pages or redirects. `target` is
 * that of the HTTP request. */
void s3_website_begin(struct s3_request *r, const char *target);

#endif
