/* Computes the digest that local content would have as a stored file. */
#include "cli/tree/disk/digest_file.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "crypto/check.h"
#include "cli/lib/shoal.h"
#include "crypto/minmax.h"

#define READ_SIZE (256 * 1024)

static void finish(struct shoal_hasher *hasher, struct digest *out) {
    struct shoal_digest digest;
    CHECK(shoal_hasher_finish(hasher, &digest) == 0);
    memcpy(out->bytes, digest.bytes, sizeof(out->bytes));
}

void digest_bytes(const uint8_t *bytes, size_t size, struct digest *out) {
    struct shoal_hasher *hasher = shoal_hasher_new();
    shoal_hasher_add(hasher, bytes, size);
    finish(hasher, out);
}

int digest_file(int fd, uint64_t size, struct digest *out) {
    struct shoal_hasher *hasher = shoal_hasher_new();
    uint8_t *bytes = malloc(READ_SIZE);
    int rc = 0;
    CHECK(bytes);
    for (uint64_t left = size; left > 0;) {
        ssize_t got = read(fd, bytes, (size_t)MIN(left, READ_SIZE));
        if (got > 0) {
            shoal_hasher_add(hasher, bytes, (size_t)got);
            left -= (uint64_t)got;
        } else if (got == 0 && size == DIGEST_TO_END) {
            break;
        } else if (got == 0) {
            rc = EIO;
            break;
        } else if (errno != EINTR) {
            rc = errno;
            break;
        }
    }

    free(bytes);
    finish(hasher, out);
    return rc;
}
