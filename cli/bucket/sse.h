/* The server-side encryption of a bucket, for commands. */
#ifndef SHOAL_CLI_BUCKET_SSE_H
#define SHOAL_CLI_BUCKET_SSE_H

#include "cli/lib/shoal_encryption.h"

const char *bucket_sse_name(int sse);
int bucket_sse_named(const char *name); /* or SHOAL_SSE_UNCHANGED */
/* Reads the enum shoal_sse. Returns an exit code, and prints its errors. */
int bucket_sse_find(struct shoal *s, const char *bucket, int *ret_sse);

#endif
