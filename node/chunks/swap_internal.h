/* Replaces this node's full copies of marked chunks with its shards (CODING.md). */
#ifndef SHOAL_CHUNKS_SWAP_H
#define SHOAL_CHUNKS_SWAP_H

#include "node/chunks/internal.h"

int swap_new(struct chunks *c);
void swap_free(struct chunks *c);
void swap_stop(struct chunks *c);
/* The chunk may be marked while this node has a full copy. A wrong guess costs only time. */
void swap_add(struct chunks *c, const struct digest *digest);
/* Adds a page of the scan, which may be empty, and continues the scan. */
void swap_add_page(struct chunks *c, const struct digest *digests, uint32_t count);
/* Makes a running swap of the chunk start over. NULL: all of them. */
void swap_restart(struct chunks *c, const struct digest *digest);

/* swap_scan.c */
#define SWAP_SCAN_PAGE 64
struct swap_scan {
    struct chunks *chunks;
    bool wanted; /* set by the caller: a pass begins, after the running one */
    bool busy, begun;
    struct disk_op op;
    struct digest last;
    struct digest page[SWAP_SCAN_PAGE];
    uint32_t count;
};
void swap_scan_step(struct swap_scan *s); /* reads the next page, if there is one */

#endif
