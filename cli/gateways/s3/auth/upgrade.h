/* Converts the S3 configuration of release 0.9.0 and earlier, which lacks S3_FORMAT_ROW:
 *
 *   - Each bucket gets S3_PUBLIC_ACLS_SETTING, so that its published files stay public.
 *   - Rights on buckets that do not exist are taken from the keys, and the others get their S3_GRANTED_ROW.
 *   - Each name of a key, an owner or a grantee gets its S3_KEY_HOLDER_ROW.
 *
 * That release ignores the new rows. All functions block, return a status of libshoal, and may run in several processes
 * at once. */
#ifndef SHOAL_S3_UPGRADE_H
#define SHOAL_S3_UPGRADE_H

#include "cli/lib/shoal.h"

int s3_upgrade_is_due(struct shoal *shoal, bool *out);
/* Call it before creating a key, which writes that row. After the conversion, it only records the names of keys that
 * the previous release has created since. */
int s3_upgrade_run(struct shoal *shoal);
/* Records the names of owners and grantees that have no key. A copy of a bucket can bring such names at any time. */
int s3_reserve_absent_users(struct shoal *shoal);

#endif
