/*
 * Returns the allocator's free memory to the system every ten seconds, so that a past burst of requests does not keep
 * memory from other programs. This is not a port: the node's core does not know about it.
 */
#ifndef SHOAL_MEMORY_INTERNAL_H
#define SHOAL_MEMORY_INTERNAL_H

#include <uv.h>

struct uv_memory;

int memory_watch(uv_loop_t *loop, struct uv_memory **ret_memory); /* ERR_NOMEM */
void memory_shut(struct uv_memory *m); /* run the loop afterwards, until the timer is closed */
void memory_free(struct uv_memory *m); /* call after that; m may be NULL */

#endif
