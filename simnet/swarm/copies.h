/* Decides which data a fault may destroy, so that no fault takes the last good copy of acknowledged data. */
#ifndef SHOAL_COPIES_H
#define SHOAL_COPIES_H

#include "simnet/swarm/swarm.h"

/*
 * Finds a chunk after `from`, wrapping around, whose intact copy or shard on this host is expendable: a majority of the
 * voters keeps good ones. Returns false if none is found.
 */
bool copies_find_expendable(struct swarm *w, uint32_t host, const struct digest *from, struct digest *ret_found);
bool copies_is_expendable(struct swarm *w, uint32_t host, const struct digest *d); /* The same test of one chunk. */
/*
 * Returns whether the host's whole disk is expendable. Each of its groups must have a quorum without it that holds all
 * committed entries and chunks, no configuration change may be pending, and the other hosts must know each other's
 * addresses.
 */
bool copies_host_expendable(struct swarm *w, uint32_t host);
/* Returns the number of journal transactions in this log store that contained a vote or an acknowledgement. */
uint64_t copies_record_number(struct store *log);
/* Returns the incarnation and journal position of member `node` that the host has stored, or zeros. */
struct incarnation_mark copies_incarnation_mark(struct swarm *w, uint32_t host, uint32_t node);
/* Returns whether the host is a witness by its own member table, and some serving member is none. */
bool copies_is_witness(const struct swarm *w, uint32_t host);
/* Returns the host of the member with this number, or 0. Clones are ignored. */
uint32_t copies_host(const struct swarm *w, uint32_t node);
/* Returns the host that runs a clone of this one, or 0. */
uint32_t copies_clone_host(const struct swarm *w, uint32_t host);

#endif
