/* Reads through the cache of config.h on behalf of a request. These functions call `next`, at once if they can, or
 * respond with an error. A request runs only one of them at a time. */
#ifndef SHOAL_S3_LOOKUP_H
#define SHOAL_S3_LOOKUP_H

#include "cli/gateways/s3/buckets/bucket.h"
#include "cli/gateways/s3/request.h"

/* Sets *ret_bucket, which stays valid as long as the request, or to NULL if there is no such bucket. A bucket that only
 * commands have filled gets its record here, and the keys lose their rights on an earlier one. That may replace
 * r->caller. */
void s3_load_bucket(struct s3_request *r, const char *name, const struct s3_bucket **ret_bucket, s3_step *next);
/* Waits until the cache has every change that was complete before the call. */
void s3_refresh_config(struct s3_request *r, s3_step *next);
/* Changes the configuration space, and waits until the cache has the change. */
void s3_change_config(struct s3_request *r, const struct shoal_step *steps, size_t count, s3_step *next);
/* A step that stores a row of the request's bucket, or removes it if `value` is NULL. The row "" stands for all. */
struct shoal_step s3_bucket_row_step(struct s3_request *r, uint64_t created_ms, const char *row, const char *value);
/* Stores or removes a setting of the request's bucket, and responds with `status`. */
void s3_store_setting(struct s3_request *r, enum s3_setting setting, const char *document, unsigned status);

/* The name under which clients see the key with this ID. */
const char *s3_user_name(struct s3_request *r, const char *id);

#endif
