/*
 * Read-ahead for the check of a file that does not fit into memory. The check follows the keys, and would seek for each
 * page. A dry run of its next slices notes the pages that are not in memory, and these are read in the order of the
 * file. The check evicts them again behind itself. All of this is advice, and changes no finding.
 */
#ifndef SHOAL_CHECK_AHEAD_INTERNAL_H
#define SHOAL_CHECK_AHEAD_INTERNAL_H

#include "node/store/repair/pages_internal.h"
#include "node/store/tables/map_read_internal.h"
#include "node/store/warm.h"

/* The caller sets `read` and `page_size`, and frees `noted`. The rest starts as zeros. */
struct check_ahead {
    struct map_read read;
    uint32_t page_size;
    uint8_t *noted; /* bitmap of the pages that a dry run has missed, and the check has not reached */
    uint64_t page_count;
    bool evicts;        /* the rest of the trees did not fit */
    uint64_t last_page; /* to be evicted when the check turns to another; 0: none */
};

/* As lmdb_env_check_slice(). If the slice has waited for the disk, it then reads ahead with `warmer`, which may be
 * NULL. */
int check_ahead_slice(struct check_ahead *a, struct warmer *warmer, struct pages_position *at);

#endif
