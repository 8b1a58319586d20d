/* The space with the settings of the S3 gateways (cli/gateways/s3/buckets/config.h). */
#ifndef SHOAL_S3_CONFIG_ROWS_H
#define SHOAL_S3_CONFIG_ROWS_H

#include <inttypes.h>

#define S3_CONFIG_SPACE "s3-system/config"
#define S3_KEY_ROW "key/" /* and the name of an access key; the value is JSON */
#define S3_BUCKET_ROW "bucket/"
#define S3_BUCKET_ROW_FORMAT S3_BUCKET_ROW "%s/%" PRIu64 "/%s" /* the bucket, its date of creation and a setting */
#define S3_RECORD_SETTING "record" /* It is no rule, and only makes gateways read the bucket's record again. */
/* A bucket ignores public ACLs unless it has this setting, or a public access block that obeys them. */
#define S3_PUBLIC_ACLS_SETTING "public-acls"
#define S3_PUBLIC_ACLS_DOCUMENT "obeyed"
/* A space with keys but without this row is that of release 0.9.0 or earlier (cli/gateways/s3/auth/upgrade.h). The
 * row sorts before the keys, so a restore writes it first. */
#define S3_FORMAT_ROW "format"
#define S3_FORMAT "2"
/* It is followed by a bucket, and has the date of the record that the rules of keys refer to, in decimal
 * (cli/gateways/s3/auth/grant_sweep.h). */
#define S3_GRANTED_ROW "granted/"
#define S3_NOTIFY_ROW "notify/"
#define S3_NOTIFY_ROW_FORMAT S3_NOTIFY_ROW "%s/%" PRIu64

#define WEB_SPACES "s3-system/web-" /* the sessions and share links of dashboards; see cli/term/unsaved_spaces.h */

/* For `shoal key review` (cli/bucket/review.h). */
#define S3_REVIEW_ROWS "review/"
#define S3_REVIEW_LOST_ROW S3_REVIEW_ROWS "lost" /* empty; the space is known to lack rows */
#define S3_REVIEW_ERA_ROW S3_REVIEW_ROWS "era"   /* the era of the last review, in decimal */

/* Gateways of release 0.4.0 know a bucket's default encryption only as this setting, and so do all gateways before
 * protocol version 11. A bucket has the default if its record or this row has it. */
#define S3_ENCRYPTION_SETTING "encryption"
#define S3_ENCRYPTION_DOCUMENT                                                                          \
    "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256" \
    "</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"

#endif
