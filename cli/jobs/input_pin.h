/* Pins a job's input by the digest of its bytes, which the agent recomputes from the bytes that it receives. */
#ifndef SHOAL_JOB_INPUT_PIN_H
#define SHOAL_JOB_INPUT_PIN_H

#include "cli/lib/shoal.h"

#define INPUT_ERROR_SIZE 1536

/* `file` comes from shoal_stat or shoal_get. Its digest is the pin unless it is composed; such a file is read once and
 * hashed. Returns 0 or an error of shoal.h, with a message. */
int input_pin(struct shoal *s, const char *name, const struct shoal_file *file, struct shoal_digest *out,
              char error[INPUT_ERROR_SIZE]);
/* Writes the content to `fd`, or nowhere if that is -1, and computes its digest. `version` may be all zeros. */
int input_fetch(struct shoal *s, const char *name, struct shoal_version version, int fd, struct shoal_digest *out,
                char error[INPUT_ERROR_SIZE]);

#endif
