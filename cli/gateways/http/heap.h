/* The allocator's settings for a process that moves file data. */
#ifndef SHOAL_GATEWAYS_HEAP_H
#define SHOAL_GATEWAYS_HEAP_H

/* By default, a freed transfer buffer goes back to the kernel, and the next one costs a fault for every page. This
 * keeps up to `kept_mib` of freed memory for reuse. */
void heap_reuse_buffers(int kept_mib);

#endif
