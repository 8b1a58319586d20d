/* Creating and printing access keys, for 'shoal key' and the dashboard. */
#ifndef SHOAL_CLI_S3_KEY_ADMIN_H
#define SHOAL_CLI_S3_KEY_ADMIN_H

#include <stdio.h>

#include "cli/lib/shoal.h"
#include "cli/s3/access_key.h"

#define S3_TARGET_ERROR_SIZE 384

/* Creates a key without rules, for a valid name. Returns false, with errno, if there are no random bytes. */
bool s3_key_generate(const char *name, bool creates_buckets, struct s3_key *out);
/* Reads BUCKET, BUCKET/PREFIX or '*', also after "s3://". The prefix lies in `text`. */
bool s3_key_read_target(const char *text, char bucket[SHOAL_BUCKET_MAX + 1], const char **ret_prefix,
                        char why[S3_TARGET_ERROR_SIZE]);

/* Prints their names, each between two `quote`, and separated by commas. */
void s3_print_rights(FILE *out, unsigned rights, const char *quote);
void s3_key_print_json(FILE *out, const struct s3_key *key, bool with_secret);

#endif
