/* The default encryption of a bucket. Nodes and other clients see it in the bucket's record, and a row holds
 * its S3 document (node/base/s3_config.h). */
#ifndef SHOAL_S3_DEFAULT_ENCRYPTION_H
#define SHOAL_S3_DEFAULT_ENCRYPTION_H

#include "cli/gateways/s3/buckets/config.h"
#include "cli/gateways/s3/request.h"

/* Stores a valid document for the request's bucket, or removes the default for NULL, and responds. */
void s3_change_default_encryption(struct s3_request *r, const char *document);

/* Copies each default that is only a row, as release 0.4.0 has stored it, into the record. */
struct s3_default_migration;
struct s3_default_migration *s3_default_migration_open(struct shoal *shoal, struct s3_config *config, uv_loop_t *loop);
/* Call it before s3_config_close. The loop must run once more. */
void s3_default_migration_close(struct s3_default_migration *m);

#endif
