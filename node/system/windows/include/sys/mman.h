/* Anonymous maps only. The heap returns large blocks to the system by itself. */
#ifndef SHOAL_WINDOWS_SYS_MMAN_H
#define SHOAL_WINDOWS_SYS_MMAN_H

#include <stdlib.h>

#define PROT_READ 1
#define PROT_WRITE 2
#define MAP_PRIVATE 2
#define MAP_ANONYMOUS 0x20
#define MAP_FAILED NULL

static inline void *mmap(void *address, size_t size, int protection, int flags, int fd, long long offset) {
    return flags & MAP_ANONYMOUS ? calloc(1, size) : MAP_FAILED;
}

static inline int munmap(void *address, size_t size) {
    free(address);
    return 0;
}

#endif
