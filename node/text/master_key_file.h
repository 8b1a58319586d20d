/* The master keys of SSE-S3, from a file, or from the variables that a gateway uses. */
#ifndef SHOAL_MASTER_KEY_FILE_H
#define SHOAL_MASTER_KEY_FILE_H

#include "crypto/sse.h"

#define MASTER_KEY_ERROR_SIZE 256

/* As s3_master_keys_parse, for text as it was saved or pasted. */
bool master_keys_parse(const char *given, struct s3_master_keys *out, char error[S3_KEYS_ERROR_SIZE]);
/* The same for a file. Returns 0, ERR_DENIED or ERR_NOMEM. */
int master_keys_read(const char *path, struct s3_master_keys *out, char error[S3_KEYS_ERROR_SIZE]);

bool master_keys_are_set(void);
/* These two return 0, ERR_DENIED or ERR_NOMEM, and the caller wipes `out`. The first reads the current key. The second
 * unwraps the key of a complete object. */
int master_key_load(struct s3_master_key *out, char error[MASTER_KEY_ERROR_SIZE]);
int master_key_unwrap(const struct s3_encryption *e, struct s3_layout layout, uint8_t out[S3_KEY_SIZE],
                      char error[MASTER_KEY_ERROR_SIZE]);

#endif
