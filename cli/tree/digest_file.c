#include "cli/tree/digest_file.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/tree/digest_threads.h"
#include "crypto/check.h"

#define READ_SIZE (256 * 1024)

int digest_file(int fd, uint64_t size, struct digest *out) {
    struct digest_threads d = {0};
    uint8_t *bytes = malloc(READ_SIZE);
    int rc = 0;
    CHECK(bytes);
    for (uint64_t left = size; rc == 0 && left > 0;) {
        ssize_t got = read(fd, bytes, left < READ_SIZE ? (size_t)left : READ_SIZE);
        if (got > 0) {
            digest_threads_add(&d, bytes, (size_t)got);
            left -= (uint64_t)got;
        } else if (got == 0 && size == DIGEST_TO_END) {
            break;
        } else if (got == 0 || errno != EINTR) {
            rc = got == 0 ? EIO : errno;
        }
    }
    free(bytes);
    digest_threads_end(&d, out);
    return rc;
}
