/* What a bucket's S3 rules do to its files, for 'shoal bucket stat' and the dashboard. Pure. */
#ifndef SHOAL_S3_EFFECTS_H
#define SHOAL_S3_EFFECTS_H

#include "cli/gateways/s3/buckets/bucket.h"
#include "cli/term/json.h"

/* Whether anonymous clients can read every file. */
bool s3_is_all_public(const struct s3_bucket *bucket);
/* The least number of days after which a rule deletes every file, or 0. */
uint64_t s3_expire_days(const struct s3_bucket *bucket);
/* Whether a rule would delete this result of shoal_stat if it were current at `now_ms`. An undo keeps a version's date,
 * and a gateway's deletion keeps it only for an hour, so such an undo would also cost the rest of its time. */
bool s3_has_expired(const struct s3_bucket *bucket, const struct shoal_file *file, uint64_t now_ms);

/* Prints a line for each rule that deletes, publishes or protects files. */
void s3_effects_print(FILE *out, const struct s3_bucket *bucket);
/* Adds the members "public", "all_public", "expires" and "expire_days". `with_rules` adds those lines as "rules"; they
 * contain names of keys and folders, so they are only for admins. */
void s3_effects_print_json(struct json_writer *w, const struct s3_bucket *bucket, bool with_rules);

#endif
