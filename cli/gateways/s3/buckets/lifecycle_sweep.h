/* Removes the objects, versions, delete markers and uploads of one bucket that its lifecycle rules make due. */
#ifndef SHOAL_S3_LIFECYCLE_SWEEP_H
#define SHOAL_S3_LIFECYCLE_SWEEP_H

#include "cli/gateways/s3/buckets/bucket.h"
#include "cli/gateways/s3/buckets/lifecycle_time.h"

struct s3_sweep;
/* `complete` is false if something remains for a retry. The callback may free the sweep. */
typedef void s3_sweep_callback(void *ctx, bool complete);
/* Takes over the reference to the bucket. Returns NULL if no rule can remove anything. */
struct s3_sweep *s3_sweep_new(struct shoal *shoal, struct s3_bucket *bucket, const struct s3_lifecycle_time *time,
                              s3_sweep_callback *swept, void *ctx);
/* Cancels a sweep that has not ended. NULL is fine. */
void s3_sweep_free(struct s3_sweep *sweep);

#endif
