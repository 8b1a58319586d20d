/* Where copies of chunks are, so that no fault takes the last good one of something a user may have been promised. */
#ifndef SHOAL_COPIES_H
#define SHOAL_COPIES_H

#include "simnet/swarm/swarm.h"

/* The first chunk after `from`, all around, of which this host has a good copy or shard that can be spared: a majority
 * of the voters keeps good ones. False: there is none. */
bool copies_spare(struct swarm *w, uint32_t host, const struct digest *from, struct digest *ret_found);
/* Whether everything this host holds can be spared: each group it votes in has its quorum without it, whose disks hold
 * all that was committed and all its chunks, nothing is about to change that, and the others know where they are. */
bool copies_spare_host(struct swarm *w, uint32_t host);
/* How many transactions of the node whose log this is have promised something to others. */
uint64_t copies_promises(struct store *log);
/* The most that a host has written down as heard of a member: the last of these, and its life; 0: nothing. */
struct life_mark copies_heard(struct swarm *w, uint32_t host, uint32_t node);
/* The host of the member of that number; 0: there is none. */
uint32_t copies_host(const struct swarm *w, uint32_t node);
/* The host that runs a copy of this one's directory; 0: there is none. */
uint32_t copies_twin(const struct swarm *w, uint32_t host);

#endif
