/* Memory that is freed all at once. A zeroed arena is empty. Every caller allocates a bounded amount, and the gateway
 * keeps no state, so these functions end the process rather than return NULL. */
#ifndef SHOAL_HTTP_ARENA_H
#define SHOAL_HTTP_ARENA_H

#include <stdarg.h>
#include <stddef.h>

struct http_arena {
    struct http_arena_block *blocks;
    size_t used, capacity; /* of the first block */
};

void http_arena_release(struct http_arena *a);
/* Returns zeroed memory that is aligned for any type. */
void *http_arena_alloc(struct http_arena *a, size_t size);
/* Returns a terminated copy. */
char *http_arena_copy(struct http_arena *a, const void *bytes, size_t size);
char *http_arena_vprintf(struct http_arena *a, const char *format, va_list list) __attribute__((format(printf, 2, 0)));
char *http_arena_printf(struct http_arena *a, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
