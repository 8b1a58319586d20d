/*
 * Iterates over all chunks of a version, including its lists, in batches that each belong to one group. Callers use it
 * to send a command about every chunk. A list is returned after all chunks in it.
 */
#ifndef SHOAL_WALK_H
#define SHOAL_WALK_H

#include "node/files/sequence_internal.h"

struct walk_level {
    uint32_t walked; /* the lists among this many first entries have been walked */
    uint32_t next;   /* entries before this one have been returned */
    uint32_t count;
    struct chunk_ref *chunks; /* sorted by digest before they are returned, so that groups are contiguous */
};

struct walk {
    const struct files_params *files;
    const struct version *referenced;          /* if not NULL, skip lists that this version no longer references */
    bool skips_lost;                           /* skip the entries of lost lists; implied by `referenced` */
    void (*ready)(struct walk *w, int status); /* the awaited list has arrived, was skipped, or has failed */
    struct fetch *fetch;                       /* of the last list; valid until its callback returns */
    uint32_t level_count;
    struct walk_level levels[CHUNK_LISTS_MAX];
};

struct walk_batch {
    uint32_t group, count;
    struct chunk_ref *chunks; /* valid until the next walk_next() */
};

enum walk_step {
    WALK_BATCH,   /* a batch was returned */
    WALK_PENDING, /* call again when all earlier batches are complete */
    WALK_LIST,    /* call again after `ready` */
    WALK_OVER
};

/* Takes ownership of the array. */
void walk_begin(struct walk *w, struct chunk_ref *chunks, uint32_t count);
/* `open` means that some earlier batches are not complete yet. */
enum walk_step walk_next(struct walk *w, bool open, struct walk_batch *out);
void walk_release(struct walk *w); /* not while a list is awaited, unless the node is being freed */

#endif
