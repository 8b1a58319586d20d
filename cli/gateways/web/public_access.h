/* The S3 settings that decide whether a bucket's files are public, and whether they may be shared. */
#ifndef SHOAL_WEB_PUBLIC_ACCESS_H
#define SHOAL_WEB_PUBLIC_ACCESS_H

#include "cli/gateways/s3/auth/exposure.h"
#include "cli/gateways/web/request.h"

/* Reads the settings into `r->bucket`, and then calls `next`. After an error, which is in `r->bucket_status`, the
 * bucket is `unreadable`. It uses the dashboard's own rights, so the caller checks the user's first. */
void web_load_bucket(struct web_request *r, const char *bucket, web_step *next);
/* The same for the bucket of a file. */
void web_load_bucket_of(struct web_request *r, const char *name, web_step *next);
bool web_bucket_allows_sharing(const struct s3_bucket *bucket);
/* The same for a command, by the bucket's name. It waits, prints errors and returns an exit code. */
int web_find_sharing_now(struct shoal *shoal, struct http_arena *arena, const char *name, bool *ret_is_allowed);

#endif
