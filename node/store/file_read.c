/* Complete reads from a file. */
#include "node/store/file_read_internal.h"

#include <errno.h>
#include <unistd.h>

bool file_read(int fd, void *out, size_t size, uint64_t offset) {
    uint8_t *next = out;
    while (size > 0) {
        const ssize_t count = pread(fd, next, size, (off_t)offset);
        if (count < 0 && errno == EINTR) {
            continue;
        }
        if (count <= 0) {
            return false;
        }
        next += count;
        size -= (size_t)count;
        offset += (uint64_t)count;
    }
    return true;
}
