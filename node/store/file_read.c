/* Complete reads from a file, and buffers for large ones. */
#include "node/store/file_read_internal.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define HUGE_PAGE ((size_t)2 << 20)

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

/* Uses huge pages, because faulting in small pages takes longer than reading the file into them. */
uint8_t *file_memory(size_t size) {
    if (size < HUGE_PAGE) {
        return malloc(size);
    }
    size_t rounded = (size + HUGE_PAGE - 1) / HUGE_PAGE * HUGE_PAGE;
    uint8_t *bytes = aligned_alloc(HUGE_PAGE, rounded);
    if (bytes) {
        (void)madvise(bytes, rounded, MADV_HUGEPAGE);
    }
    return bytes;
}
