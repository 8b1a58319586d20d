/* The findings of echo requests, which examine a peer that connects but does not work. */
#ifndef SHOAL_PEERS_ECHO_H
#define SHOAL_PEERS_ECHO_H

#include "node/peers/peers.h"

/* The time for which large messages to or from the peer have been lost, although it connects. 0: they are not. */
uint64_t peers_link_broken_ms(const struct peers *p, uint32_t node);
/* Whether the peer connects, and the last echo was lost. This precedes peers_link_broken_ms. */
bool peers_link_is_in_doubt(const struct peers *p, uint32_t node);
/* Whether sessions have broken repeatedly, or an echo was lost, within the last minute. */
bool peers_link_is_unstable(const struct peers *p, uint32_t node);
/* Whether the peer runs, and sends no pings because it waits for its disk. If so, sets *ret_disk. */
bool peers_waits_for_disk(const struct peers *p, uint32_t node, enum disk_state *ret_disk);

#endif
