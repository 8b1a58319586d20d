/* The keys of encrypted buckets, for commands. Each function prints its errors, and returns an exit code. */
#ifndef SHOAL_CLI_BUCKET_KEYS_H
#define SHOAL_CLI_BUCKET_KEYS_H

#include "cli/lib/shoal_encryption.h"

/* The id is all zeros unless the bucket is encrypted. */
int bucket_keys_find_id(struct shoal *s, const char *bucket, struct shoal_key_id *out, bool *ret_is_encrypted);
/* Stores a new key, unless this machine has one for that name, creates the bucket and prints the recovery key. */
int bucket_keys_create(struct shoal *s, const char *bucket);
int bucket_keys_export(const char *bucket);
/* Reads a recovery key from standard input, and stores it if it is the bucket's. */
int bucket_keys_import(struct shoal *s, const char *bucket);
int bucket_keys_forget(const char *bucket);

#endif
