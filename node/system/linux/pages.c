#include "node/system/pages.h"

#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#ifndef MADV_POPULATE_READ
#define MADV_POPULATE_READ 22 /* Linux 5.14, which precedes large folios */
#endif

#define HUGE_PAGE ((size_t)2 << 20)

static void *page_of(const void *at) {
    const uintptr_t address = (uintptr_t)at;
    return (void *)(address - address % (uintptr_t)sysconf(_SC_PAGESIZE));
}

bool sys_page_is_cached(const void *at) {
    unsigned char cached = 0;
    return mincore(page_of(at), 1, &cached) == 0 && (cached & 1);
}

bool sys_page_is_absent(const void *at) {
    unsigned char cached = 1;
    return mincore(page_of(at), 1, &cached) == 0 && !(cached & 1);
}

void sys_page_prefetch(const void *at) {
    (void)madvise(page_of(at), 1, MADV_WILLNEED);
}

uint64_t sys_pages_read_count(void) {
    struct rusage usage;
    return getrusage(RUSAGE_THREAD, &usage) == 0 ? (uint64_t)usage.ru_inblock : 0;
}

/* The kernel evicts only whole folios, of up to 2 MiB. It splits one when a mapped part of it is declared cold. */
void sys_pages_isolate(const void *at, size_t size) {
    void *page = page_of(at);
    if (madvise(page, size, MADV_POPULATE_READ) == 0) {
        (void)madvise(page, size, MADV_COLD);
    }
}

/* Uses huge pages, because faulting in small pages takes longer than reading a file into them. */
void *sys_large_buffer(size_t size) {
    if (size < HUGE_PAGE) {
        return malloc(size);
    }
    const size_t rounded = (size + HUGE_PAGE - 1) / HUGE_PAGE * HUGE_PAGE;
    void *bytes = aligned_alloc(HUGE_PAGE, rounded);
    if (bytes) {
        (void)madvise(bytes, rounded, MADV_HUGEPAGE);
    }
    return bytes;
}
