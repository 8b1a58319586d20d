/*
 * The node settings of a run. Many seeds draw settings that make rare paths common: immediate log compaction, so that
 * followers need snapshots; snapshots in many small pieces; one move at a time; background work every few seconds. No
 * setting may affect the guarantees to clients.
 */
#ifndef SHOAL_TUNING_H
#define SHOAL_TUNING_H

#include "node/runtime/node.h"

/*
 * Returns the defaults, with the background work that takes minutes or hours on real nodes sped up to fit into a run.
 */
void tuning_usual(struct node_tuning *out);
/* Draws the settings of one host. They are the same at each of its starts. */
void tuning_draw(struct node_tuning *out, uint64_t seed, uint32_t host);
/* Returns whether the host's CPU has AES instructions. Depending on the seed, all, some or none do. */
bool tuning_aes(uint64_t seed, uint32_t host);
/* Returns whether all hosts are on one LAN. */
bool tuning_near(uint64_t seed);
bool tuning_named(uint64_t seed);
/* Returns a host that accepts no inbound connections, or 0. It is never the first, through which the others join. */
uint32_t tuning_hidden(uint64_t seed, uint32_t hosts);

#endif
