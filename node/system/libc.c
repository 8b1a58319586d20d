/* Uses the extensions of glibc, or their nearest equivalents in POSIX. */
#include "node/system/libc.h"

#include <stdlib.h>
#include <string.h>

const char *sys_base_name(const char *path) {
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

#ifdef __GLIBC__
#include <malloc.h>

#define HEAP_BLOCK_MAX (4 << 20) /* above the largest frame; larger buffers get a mapping of their own */
#define BYPASS_BLOCK (1 << 20)

const char *sys_error_text(int error, char *buffer, size_t size) {
    return strerror_r(error, buffer, size);
}

const char *sys_error_name(int error) {
    return strerrorname_np(error);
}

const char *sys_signal_name(int number) {
    return sigabbrev_np(number);
}

void sys_heap_reuse_buffers(int kept_mib) {
    (void)mallopt(M_MMAP_THRESHOLD, HEAP_BLOCK_MAX);
    (void)mallopt(M_TRIM_THRESHOLD, kept_mib << 20);
}

void sys_heap_limit_arenas(int count) {
    (void)mallopt(M_ARENA_MAX, count);
}

size_t sys_heap_free_bytes(void) {
    return mallinfo2().fordblks;
}

void sys_heap_trim(void) {
    (void)malloc_trim(0);
}

/* glibc prefers a free block to a new mapping, whatever the threshold. So this holds all such blocks, in a list. */
void *sys_heap_bypass_begin(void) {
    void *held = NULL;
    (void)mallopt(M_MMAP_THRESHOLD, BYPASS_BLOCK);
    for (size_t count = sys_heap_free_bytes() / BYPASS_BLOCK; count > 0; count--) {
        void **block = malloc(BYPASS_BLOCK);
        if (!block) {
            break;
        }
        *block = held;
        held = block;
    }
    return held;
}

void sys_heap_bypass_end(void *held) {
    while (held) {
        void **block = held;
        held = *block;
        free(block);
    }
    (void)mallopt(M_MMAP_THRESHOLD, HEAP_BLOCK_MAX);
}

#else

const char *sys_error_text(int error, char *buffer, size_t size) {
    const int rc = strerror_r(error, buffer, size);
    return rc == 0 ? buffer : "Unknown error";
}

const char *sys_error_name(int error) {
    return strerror(error);
}

const char *sys_signal_name(int number) {
    (void)number;
    return NULL;
}

void sys_heap_reuse_buffers(int kept_mib) {
    (void)kept_mib;
}

void sys_heap_limit_arenas(int count) {
    (void)count;
}

size_t sys_heap_free_bytes(void) {
    return 0;
}

void sys_heap_trim(void) {
}

void *sys_heap_bypass_begin(void) {
    return NULL;
}

void sys_heap_bypass_end(void *held) {
    (void)held;
}

#endif
