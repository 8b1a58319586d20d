/* The server-side encryption of a bucket, for commands. */
#ifndef SHOAL_CLI_BUCKET_SSE_H
#define SHOAL_CLI_BUCKET_SSE_H

#include "cli/lib/shoal_encryption.h"

const char *bucket_sse_name(int sse);
int bucket_sse_named(const char *name); /* or SHOAL_SSE_UNCHANGED */
/* Reads the enum shoal_sse. Returns an exit code, and prints its errors. */
int bucket_sse_find(struct shoal *s, const char *bucket, int *ret_sse);
/* For a warning: whether the bucket of this name or folder encrypts by default. It returns false after any failure. */
bool bucket_sse_is_default(struct shoal *s, const char *name);
/* Warns if this file, which has just been stored, is plain text in such a bucket. */
void bucket_sse_warn_if_plain(struct shoal *s, const char *name);
/* The same after a put or a copy, without a request if its result decides. `has_warning` is from shoal_op_warning. */
void bucket_sse_warn_after_put(struct shoal *s, const char *name, bool has_warning);

#endif
