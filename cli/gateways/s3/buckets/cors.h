/* Cross-origin resource sharing (the Fetch standard, §3.2). */
#ifndef SHOAL_S3_CORS_H
#define SHOAL_S3_CORS_H

#include "cli/gateways/s3/xml/document.h"
#include "cli/gateways/s3/request.h"

/* Validates a <CORSConfiguration>. */
bool s3_cors_check(const struct s3_element *root, struct s3_refusal *why);
/* Adds the response headers of the first rule that matches the request, and returns whether there is one. `root` is a
 * valid configuration, or NULL. */
bool s3_cors_add_headers(struct s3_request *r, const struct s3_element *root);
/* Whether a rule can allow this method. */
bool s3_cors_knows_method(const char *method);

#endif
