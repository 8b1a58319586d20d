/* The misdirected reads that no checksum can reveal (sim_disk_misread). */
#ifndef SHOAL_SIM_MISREADS_H
#define SHOAL_SIM_MISREADS_H

#include <stdint.h>

struct sim;

/* Returns how many reads, on all hosts, have succeeded with the wrong bytes under a valid checksum. */
uint64_t sim_sealed_misreads(struct sim *s);

#endif
