/* Faults in the way that a simulated store holds and returns disk space. disk_space.c describes the model. */
#ifndef SHOAL_SIM_DISK_SPACE_H
#define SHOAL_SIM_DISK_SPACE_H

#include <stdbool.h>
#include <stdint.h>

struct sim_host;

/* A reader keeps an old snapshot open: pages that are freed meanwhile count as spare, but cannot be used or punched. */
void sim_disk_pin_pages(struct sim_host *h, bool pinned);
/* The file system cannot punch holes, so spare pages stay in their files. */
void sim_disk_refuse_holes(struct sim_host *h, bool refused);
/* The size of the host's file system: at first, and at most, the world's `capacity_bytes`. */
uint64_t sim_disk_size_bytes(const struct sim_host *h);
uint64_t sim_disk_chunk_bytes(const struct sim_host *h); /* including spare pages */
void sim_disk_resize(struct sim_host *h, uint64_t size_bytes);
/* Commits a lazy transaction as soon as it has this size, as a node with a small capacity does. 0 for the default. */
void sim_disk_limit_txns(struct sim_host *h, uint64_t bytes);

#endif
