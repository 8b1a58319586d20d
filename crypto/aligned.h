/* Memory with a stricter alignment than malloc's. Windows has no aligned_alloc(3), as its free() cannot release that.
 */
#ifndef SHOAL_ALIGNED_H
#define SHOAL_ALIGNED_H

#include <stddef.h>

/* Returns NULL if memory is short. Release the result only with aligned_free(), which accepts NULL. */
void *aligned_new(size_t alignment, size_t size);
void aligned_free(void *aligned);

#endif
