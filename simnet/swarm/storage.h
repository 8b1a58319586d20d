/* The storage policies of buckets in a simulated swarm, and the form that each chunk must have when it is quiet. */
#ifndef SHOAL_SIM_STORAGE_H
#define SHOAL_SIM_STORAGE_H

#include "simnet/swarm/swarm.h"
#include "simnet/world/user.h"

#define STORAGE_BUCKETS 5 /* Buckets whose policies seeded runs change. */

/* Decides from the seed whether a run sets policies. */
void storage_init(struct swarm *w, const struct swarm_options *options);
/* Fills in a request that gives bucket `index` a random policy. */
void storage_draw(uint32_t index, struct prng *prng, struct user_request *out);
/* Records the outcome of a USER_STORAGE request that no other can override. After a failure the policy is unknown. */
void storage_record(struct swarm *w, const struct user_request *request, int status);

enum storage_need { STORAGE_NEEDS_COPIES, STORAGE_NEEDS_SHARDS, STORAGE_NEEDS_EITHER };

/* Returns the form that a file of this bucket requires for a chunk with `size` bytes of content. */
enum storage_need storage_need_of(const struct swarm *w, const char *bucket, size_t bucket_size, uint64_t size);
/* Checks the forms of a chunk on all voters of a configuration. Returns the violation, or NULL. */
const char *storage_check_forms(struct swarm *w, const struct raft_config *config, const struct digest *d,
                                enum storage_need need);

#endif
