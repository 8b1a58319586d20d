/* Reads from the disks in which form each host holds a chunk, without the nodes' help. */
#ifndef SHOAL_HOLDINGS_H
#define SHOAL_HOLDINGS_H

#include "simnet/judges/erasure.h"
#include "simnet/swarm/swarm.h"

enum holding_form { HOLDING_NONE, HOLDING_FULL, HOLDING_SHARD };

struct disk_holding {
    enum holding_form form;
    bool intact; /* a full copy matches its digest; a shard passes the store's checksums */
    bool compressed;
    unsigned k, index; /* of an intact shard */
};

/* Reads only the keys, so the bytes may have rotted. */
enum holding_form holdings_form(struct swarm *w, uint32_t host, const struct digest *d);
struct disk_holding holdings_read(struct swarm *w, uint32_t host, const struct digest *d);
/* Rebuilds the chunk from the disks of all hosts, into CHUNK_STORED_MAX bytes. False if nothing has its digest. */
bool holdings_rebuild(struct swarm *w, const struct digest *d, uint8_t *out, size_t *ret_size);
/* Whether the host's copy has the digest, or its shard is a right one of the rebuilt chunk. */
bool holdings_verify(struct swarm *w, uint32_t host, const struct digest *d);

#endif
