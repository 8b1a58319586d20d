/* Checks I25 on the disks: each stored chunk stays on as many nodes, machines and zones. */
#ifndef SHOAL_DISASTERS_SPREAD_H
#define SHOAL_DISASTERS_SPREAD_H

#include "simnet/disasters/internal.h"

#define SPREAD_CHUNKS_MAX (2 * INVENTORY_MAX)

struct chunk_spreads {
    unsigned least_voters; /* of any group */
    uint32_t file_count, count;
    struct chunk_spread {
        const struct inventory_file *file;
        struct digest digest;
        unsigned domains[DOMAIN_KINDS];      /* with a copy or a shard */
        unsigned firm_domains[DOMAIN_KINDS]; /* without an extra copy that only some arcs have */
    } chunks[SPREAD_CHUNKS_MAX];
};

/* Adds the chunks of new files, and records where all chunks are now. `spreads` starts zeroed. */
void spread_record(struct disaster *d, struct chunk_spreads *spreads);
bool spread_check(struct disaster *d, const struct chunk_spreads *spreads);

#endif
