/* Measures the available address space by mapping ranges on trial. */
#include "node/uv/address_space_internal.h"

#include <stdbool.h>
#include <time.h>

#include "crypto/check.h"
#include "node/system/libc.h"
#include "node/system/process.h"

/* Margin for thread stacks, heaps, journal files in memory, and client requests. */
#define MARGIN_BYTES ((uint64_t)512 << 20)
#define PRECISION_BYTES ((uint64_t)16 << 20)
/* Each of glibc's malloc arenas reserves 64 MiB, so threads share this many when address space is short. */
#define HEAPS 2
/* The kernel maps this much in microseconds. An emulator keeps a record for each page, and takes far longer. */
#define TRIAL_BYTES ((uint64_t)4 << 30)
#define TRIAL_NS 3000000

uint64_t address_space(uint64_t wanted) {
    CHECK(wanted < UINT64_MAX - MARGIN_BYTES);
    if (sys_can_map(wanted + MARGIN_BYTES)) {
        return wanted;
    }
    sys_heap_limit_arenas(HEAPS);
    uint64_t fits = 0, fails = wanted;
    while (fails - fits > PRECISION_BYTES) {
        uint64_t middle = fits + (fails - fits) / 2;
        if (sys_can_map(middle + MARGIN_BYTES)) {
            fits = middle;
        } else {
            fails = middle;
        }
    }
    return fits;
}

static uint64_t cpu_ns(void) {
    struct timespec t;
    CHECK(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t) == 0);
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

bool address_space_is_ample(uint64_t wanted) {
    const uint64_t began_ns = cpu_ns();
    if (!sys_can_map(TRIAL_BYTES)) {
        return false;
    }
    const bool is_cheap = cpu_ns() - began_ns < TRIAL_NS;
    if (!is_cheap || wanted >= UINT64_MAX / 4) {
        return false;
    }
    return sys_can_map(2 * wanted + MARGIN_BYTES);
}
