/* The digest of a file here, as the swarm has it of one with the same content. */
#ifndef SHOAL_DIGEST_FILE_H
#define SHOAL_DIGEST_FILE_H

#include <stdint.h>

#include "crypto/digest.h"

#define DIGEST_TO_END UINT64_MAX

/* Reads the next `size` bytes, or DIGEST_TO_END. Returns 0 or an errno; EIO if the input is shorter. */
int digest_file(int fd, uint64_t size, struct digest *out);
void digest_bytes(const uint8_t *bytes, size_t size, struct digest *out);

#endif
