/* The keys of encrypted buckets, for commands. A function that returns an exit code prints its errors. */
#ifndef SHOAL_CLI_BUCKET_KEYS_H
#define SHOAL_CLI_BUCKET_KEYS_H

#include "cli/lib/shoal_encryption.h"

/* The id is all zeros unless the bucket is encrypted. */
int bucket_keys_find_id(struct shoal *s, const char *bucket, struct shoal_key_id *out, bool *ret_is_encrypted);
/* Takes a bucket, or a name in it. Returns false only if this machine certainly has no key for it. */
bool bucket_keys_may_have(const char *name);
/* Prints this machine's recovery key if the bucket is encrypted with it. */
bool bucket_keys_print_if_used(struct shoal *s, const char *bucket);
/* Stores a new key, unless this machine has one for that name, creates the bucket and prints the recovery key. */
int bucket_keys_create(struct shoal *s, const char *bucket);
int bucket_keys_export(const char *bucket);
/* Reads a recovery key from standard input, and stores it if it is the bucket's. */
int bucket_keys_import(struct shoal *s, const char *bucket);
int bucket_keys_forget(const char *bucket);

#endif
