/* Records the access that the settings of each member's 'shoal serve' declare, and ends it when no member does.
 *
 * A member has a row for each subject, and its value is the swarm's id until the member withdraws it. A member that is
 * off thus still declares, and one that was removed does not. The rows of another swarm, from a backup, are dropped.
 *
 * All functions block, return a status of libshoal, and may run in several processes at once. */
#ifndef SHOAL_S3_DECLARATIONS_H
#define SHOAL_S3_DECLARATIONS_H

#include <inttypes.h>
#include <jansson.h>

#include "cli/lib/shoal.h"

/* The subjects. */
#define S3_DECLARED_KEY "key "       /* and an access key */
#define S3_DECLARED_PUBLIC "public " /* and a bucket with public=yes, a space, and the date of its record */

/* Both concern the member that responds. Declare a key before creating it. The second withdraws every subject that is
 * not a member of the object `subjects`. */
int s3_declare(struct shoal *shoal, const char *subject);
int s3_withdraw_others(struct shoal *shoal, const json_t *subjects);

/* Ends the subjects that no member declares, and logs each. This waits while a member may run release 0.9.0, which
 * records no declarations; `ret_waits` is then true. */
int s3_end_undeclared(struct shoal *shoal, bool *ret_waits);
/* Makes ordinary keys of those that 'shoal serve' has created, but that no member has recorded. It waits likewise. */
int s3_adopt_unrecorded(struct shoal *shoal, bool *ret_waits);

#endif
