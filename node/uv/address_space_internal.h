/* Probes how much address space the processor, the kernel and `ulimit -v` leave to this process. */
#ifndef SHOAL_ADDRESS_SPACE_H
#define SHOAL_ADDRESS_SPACE_H

#include <stdbool.h>
#include <stdint.h>

/* Returns the bytes that can be mapped, up to `wanted`, after a margin for the node's other memory. */
uint64_t address_space(uint64_t wanted);
/* Whether twice as much could be mapped, at no cost. */
bool address_space_is_ample(uint64_t wanted);

#endif
