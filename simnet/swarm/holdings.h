/* Reads from the disks in which form each host holds a chunk, without the nodes' help. */
#ifndef SHOAL_HOLDINGS_H
#define SHOAL_HOLDINGS_H

#include "simnet/judges/erasure.h"
#include "simnet/swarm/swarm.h"

enum holding_form { HOLDING_NONE, HOLDING_FULL, HOLDING_SHARD };

struct disk_holding {
    enum holding_form form;
    bool intact; /* A full copy matches its digest; a shard passes the store's checksums. */
    bool compressed;
    unsigned k, index; /* Of a readable shard. */
};

/* Reads only the keys, so the bytes may have rotted. */
enum holding_form holdings_form(struct swarm *w, uint32_t host, const struct digest *d);
/* Reads only the keys and the header of a shard, and leaves `intact` false. */
struct disk_holding holdings_peek(struct swarm *w, uint32_t host, const struct digest *d);
struct disk_holding holdings_read(struct swarm *w, uint32_t host, const struct digest *d);
/* Rebuilds the chunk from all hosts' disks into `out`, which has CHUNK_STORED_MAX bytes. Returns false if it cannot. */
bool holdings_rebuild(struct swarm *w, const struct digest *d, uint8_t *out, size_t *ret_size);
/* The same with the chunk stores of further disks. */
bool holdings_rebuild_with(struct swarm *w, struct store *const *others, uint32_t count, const struct digest *d,
                           uint8_t *out, size_t *ret_size);
/* Returns whether the host's copy matches the digest, or its shard matches the rebuilt chunk. */
bool holdings_verify(struct swarm *w, uint32_t host, const struct digest *d);

#endif
