/* Cross-origin resource sharing (the Fetch standard, §3.2). */
#ifndef SHOAL_S3_CORS_H
#define SHOAL_S3_CORS_H

#include "cli/gateways/s3/xml/document.h"
#include "cli/gateways/s3/request.h"

/* Validates a <CORSConfiguration>. */
bool s3_cors_check(const struct s3_element *root, struct s3_refusal *why);
/* Adds the response headers of the first rule that matches the request, and returns whether there is one. The rules are
 * those of the bucket, which may be NULL, or else the gateway's. */
bool s3_cors_add_headers(struct s3_request *r, const struct s3_bucket *bucket);
/* The same for a request that fails before its bucket has been loaded, so that a page can read the error. */
void s3_cors_add_to_error(struct s3_request *r);
/* Whether the text is "*", or SCHEME://HOST[:PORT] with at most one '*'. */
bool s3_cors_is_origin_pattern(const char *text);
/* Returns a configuration that allows all methods and headers to these patterns, of which there is at least one. */
const struct s3_element *s3_cors_for_origins(struct http_arena *arena, const char *const *origins, size_t count);
/* Whether a rule can allow this method. */
bool s3_cors_knows_method(const char *method);

#endif
