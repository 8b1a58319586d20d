/* The stores of this node that accept no more data, for messages that name their directories. */
#ifndef SHOAL_FULL_STORES_H
#define SHOAL_FULL_STORES_H

#include <stdbool.h>

#include "node/port/disk.h"

struct full_stores {
    char names[sizeof("log/, meta/ and chunks/")]; /* Empty if no store is full. */
    bool waits;                                    /* An accepted write is waiting for free space. */
    bool blocks_removals; /* Removals fail too, so only deleting other programs' files can help. */
};

struct full_stores full_stores_of(const struct disk *disk);

#endif
