#include "node/system/resources.h"

#include <limits.h>
#include <uv.h>

struct sys_resources sys_resources(void) {
    return (struct sys_resources){.cores = uv_available_parallelism(),
                                  .memory_bytes = uv_get_total_memory(),
                                  .threads = UINT_MAX,
                                  .unused_bytes = uv_get_free_memory()};
}
