/* The content of an upload that has not been sent yet, or may have to be sent again. The stashes of a client share
 * STASHES_MEMORY_MAX bytes of memory, and keep the rest in the driver's temporary file. */
#ifndef SHOAL_CLIENT_STASH_INTERNAL_H
#define SHOAL_CLIENT_STASH_INTERNAL_H

#include "cli/lib/core/link/core.h"
#include "node/base/buf.h"

#define STASHES_MEMORY_MAX ((size_t)32 * 1024 * 1024)

/* The state that the stashes of a client share. */
struct put_stashes {
    struct client_spool spool;
    size_t memory_bytes;
    uint32_t page_count, used_pages; /* of the file */
    struct buf free_pages;           /* uint32_t */
    struct buf page;                 /* the bytes that were read from the file last */
};

struct put_stash {
    struct put_stashes *all;
    bool may_spill; /* Otherwise it stays in memory, and its owner limits its size. */
    uint64_t size;
    struct buf head;  /* the first bytes */
    struct buf pages; /* uint32_t: the pages of the file that hold the rest */
};

void put_stashes_init(struct put_stashes *all, const struct client_spool *spool);

void put_stash_init(struct put_stash *b, struct put_stashes *all, bool may_spill);
/* Leaves it empty and usable. */
void put_stash_release(struct put_stash *b);
/* Returns 0, ERR_NOMEM or ERR_IO. After an error, the stash can only be released. */
int put_stash_append(struct put_stash *b, const uint8_t *bytes, size_t size);
/* Returns at least one byte from `offset` on, valid until the next call with any stash. Fails as stash_append. */
int put_stash_read(struct put_stash *b, uint64_t offset, const uint8_t **ret_bytes, size_t *ret_size);

#endif
