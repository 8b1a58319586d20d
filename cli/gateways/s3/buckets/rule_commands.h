/* The S3 rules of a bucket, for commands. A build without the S3 gateway has cli/cmd/absent/s3.c instead. */
#ifndef SHOAL_S3_RULE_COMMANDS_H
#define SHOAL_S3_RULE_COMMANDS_H

#include "cli/bucket/text.h"

/* Prints the lines of 'stat', or with a writer its JSON members. It needs admin access. Returns false, and prints
 * nothing, if it cannot read the rules. */
bool s3_rules_print(struct shoal *shoal, const struct shoal_bucket *bucket, struct json_writer *w);

struct s3_bucket;
/* Returns the bucket of a file or folder if a rule deletes files there, for s3_rules_free. Rules that cannot be read,
 * as without admin access, must not prevent a recovery, so it then returns NULL too. */
struct s3_bucket *s3_rules_read_expiry(struct shoal *shoal, const char *name);
void s3_rules_free(struct s3_bucket *bucket); /* NULL is fine */
/* Whether a rule would delete this result of shoal_stat at once. Threads may share the bucket. */
bool s3_rules_would_delete(const struct s3_bucket *bucket, const struct shoal_file *file);

/* Call it before creating a bucket. A later conversion (auth/upgrade.h) would take that bucket for an old one. */
void s3_rules_convert_old(struct shoal *shoal);

/* These print their messages, and return an exit code. The first changes nothing; it reports the files that are due,
 * and fails if that needs a confirmation. The bucket need not exist yet. */
int s3_rules_check(struct shoal *shoal, const char *bucket, struct bucket_rule_settings wanted, bool is_confirmed);
int s3_rules_apply(struct shoal *shoal, const char *bucket, struct bucket_rule_settings wanted, bool is_confirmed);

#endif
