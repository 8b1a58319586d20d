/* The S3 rules of a bucket, for 'shoal bucket'. A build without the S3 gateway has cli/cmd/absent/s3.c instead. */
#ifndef SHOAL_S3_RULE_COMMANDS_H
#define SHOAL_S3_RULE_COMMANDS_H

#include "cli/bucket/text.h"

/* Prints the lines of 'stat', or with a writer its JSON members. It needs admin access. Returns false, and prints
 * nothing, if it cannot read the rules. */
bool s3_rules_print(struct shoal *shoal, const struct shoal_bucket *bucket, struct json_writer *w);

/* Call it before creating a bucket. A later conversion (auth/upgrade.h) would take that bucket for an old one. */
void s3_rules_convert_old(struct shoal *shoal);

/* These print their messages, and return an exit code. The first changes nothing; it reports the files that are due,
 * and fails if that needs a confirmation. The bucket need not exist yet. */
int s3_rules_check(struct shoal *shoal, const char *bucket, struct bucket_rule_settings wanted, bool is_confirmed);
int s3_rules_apply(struct shoal *shoal, const char *bucket, struct bucket_rule_settings wanted, bool is_confirmed);

#endif
