/* Sets the thresholds of the C library's allocator. */
#include "cli/gateways/http/heap.h"

#include <malloc.h>

#define BUFFER_MAX (4 << 20) /* larger buffers get a mapping of their own */

void heap_reuse_buffers(int kept_mib) {
    (void)mallopt(M_MMAP_THRESHOLD, BUFFER_MAX);
    (void)mallopt(M_TRIM_THRESHOLD, kept_mib << 20);
}
