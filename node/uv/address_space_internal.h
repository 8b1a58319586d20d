/* Probes how much address space the processor, the kernel and `ulimit -v` leave to this process. */
#ifndef SHOAL_ADDRESS_SPACE_H
#define SHOAL_ADDRESS_SPACE_H

#include <stdint.h>

/* Returns the bytes that can be mapped, up to `wanted`, after a margin for the node's other memory. */
uint64_t address_space(uint64_t wanted);

#endif
