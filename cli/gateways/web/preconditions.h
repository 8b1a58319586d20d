/* If-Match and If-None-Match (RFC 9110 §13.1). The ETag of a file is its version. */
#ifndef SHOAL_WEB_PRECONDITIONS_H
#define SHOAL_WEB_PRECONDITIONS_H

#include "cli/gateways/web/request.h"

const char *web_version_text(struct web_request *r, const struct shoal_version *version);
const char *web_etag(struct web_request *r, const struct shoal_version *version);

/* Each returns true without its header. `file` is NULL if the name does not exist. */
bool web_if_match_holds(struct web_request *r, const struct shoal_file *file);
bool web_if_none_match_holds(struct web_request *r, const struct shoal_file *file);
void web_fail_precondition(struct web_request *r);

/* Compares the headers with the file, and calls `next` if they hold. `r->condition` then has the options that make a
 * change fail if the file has changed in between. */
void web_check_preconditions(struct web_request *r, const char *name, web_step *next);

#endif
