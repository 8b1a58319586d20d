/* Memory that is freed all at once. A zeroed arena is empty. Every caller allocates a bounded amount, and the gateway
 * keeps no state, so these functions end the process rather than return NULL. */
#ifndef SHOAL_S3_ARENA_H
#define SHOAL_S3_ARENA_H

#include <stdarg.h>
#include <stddef.h>

struct s3_arena {
    struct s3_arena_block *blocks;
    size_t used, capacity; /* of the first block */
};

void s3_arena_release(struct s3_arena *a);
/* Returns zeroed memory that is aligned for any type. */
void *s3_arena_alloc(struct s3_arena *a, size_t size);
/* Returns a terminated copy. */
char *s3_arena_copy(struct s3_arena *a, const void *bytes, size_t size);
char *s3_arena_vprintf(struct s3_arena *a, const char *format, va_list list) __attribute__((format(printf, 2, 0)));
char *s3_arena_printf(struct s3_arena *a, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
