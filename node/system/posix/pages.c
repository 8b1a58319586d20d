/* The advice is tuned to the page cache of Linux, so other systems get none. */
#include "node/system/pages.h"

#include <stdlib.h>

bool sys_page_is_cached(const void *at) {
    (void)at;
    return false;
}

bool sys_page_is_absent(const void *at) {
    (void)at;
    return false;
}

void sys_page_prefetch(const void *at) {
    (void)at;
}

uint64_t sys_pages_read_count(void) {
    return 0;
}

void sys_pages_isolate(const void *at, size_t size) {
    (void)at, (void)size;
}

void *sys_large_buffer(size_t size) {
    return malloc(size);
}
