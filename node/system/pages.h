/* Advice on pages of memory. `at` is any address in a page. */
#ifndef SHOAL_SYSTEM_PAGES_H
#define SHOAL_SYSTEM_PAGES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Whether a mapped page of a file is known to be in memory, or known not to be. */
bool sys_page_is_cached(const void *at);
bool sys_page_is_absent(const void *at);
void sys_page_prefetch(const void *at);
/* A count that rises whenever the calling thread reads pages from a device. It stays 0 where that is unknown. */
uint64_t sys_pages_read_count(void);
/* Lets the kernel evict the neighbours of these mapped pages without them. */
void sys_pages_isolate(const void *at, size_t size);
/* As malloc, for a buffer that is filled at once. */
void *sys_large_buffer(size_t size);

#endif
