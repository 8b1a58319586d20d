#include "node/uv/address_space_internal.h"

#include <malloc.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/mman.h>

#include "crypto/check.h"

/* Margin for thread stacks, heaps, journal files in memory, and client requests. */
#define OTHERS ((uint64_t)512 << 20)
#define FINE ((uint64_t)16 << 20)
/* Each of glibc's malloc arenas reserves 64 MiB, so threads share this many when address space is short. */
#define HEAPS 2

/* Maps and unmaps an inaccessible range, which uses no memory. */
static bool can_map(uint64_t bytes) {
    if (bytes > PTRDIFF_MAX) {
        return false;
    }
    void *at = mmap(NULL, (size_t)bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (at == MAP_FAILED) {
        return false;
    }
    CHECK(munmap(at, (size_t)bytes) == 0);
    return true;
}

uint64_t address_space(uint64_t wanted) {
    CHECK(wanted < UINT64_MAX - OTHERS);
    if (can_map(wanted + OTHERS)) {
        return wanted;
    }
    (void)mallopt(M_ARENA_MAX, HEAPS);
    uint64_t fits = 0, fails = wanted;
    while (fails - fits > FINE) {
        uint64_t middle = fits + (fails - fits) / 2;
        if (can_map(middle + OTHERS)) {
            fits = middle;
        } else {
            fails = middle;
        }
    }
    return fits;
}
