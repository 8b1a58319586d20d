/* Faults that stop one kind of work on a disk or a link, while the other kinds continue. */
#ifndef SHOAL_SIM_PARTIAL_FAULTS_H
#define SHOAL_SIM_PARTIAL_FAULTS_H

#include "simnet/world/sim.h"

/* Hangs the environment's writer, as a frozen file system does. sim_disk_repair ends this fault and the next. */
void sim_disk_hang_writes(struct sim_host *h, enum disk_env env, uint64_t until_us);
void sim_disk_hang_reads(struct sim_host *h, enum disk_env env, uint64_t until_us);
/* Drops every larger segment in one direction, as a wrong MTU does. Its connection stalls. 0 ends the fault. */
void sim_link_limit_packets(struct sim *s, uint32_t from, uint32_t to, uint32_t size_max);

#endif
