/* Room that an environment has freed goes back to the file system: holes are punched into pages that LMDB lists as free
 * and nobody can see. They stay LMDB's, which writes whole pages when it uses them again. */
#ifndef SHOAL_HOLES_H
#define SHOAL_HOLES_H

#include <lmdb.h>
#include <stdbool.h>
#include <stdint.h>

#include "node/store/extents_internal.h"
#include "node/store/file_system.h"

struct holes {
    enum file_system_holes kind;
    struct extents extents;
    size_t after;   /* the transaction whose pages were all looked at last; 0: from the first on */
    size_t within;  /* and so many of the next one's */
    bool gained;    /* the file has lost blocks since the first one was looked at */
    uint32_t rests; /* so often there is nothing to do: the last time nothing came of it */
    bool damaged;   /* a record of the list was passed over, because it cannot be true */
};

/* Blocks that the file has on the disk, in bytes. */
uint64_t holes_allocated(MDB_env *env);
/* Of hardly more than so many bytes. By the only thread that writes to the environment, between two transactions:
 * nobody takes pages from the list then. True: it has not come to the end of the list. */
bool holes_punch(MDB_env *env, struct holes *h, uint64_t most);
/* Makes the file system release the blocks under earlier holes, where punching alone does not. The same rules apply. */
bool holes_free_extents(MDB_env *env, struct holes *h);
enum file_system_holes holes_kind(MDB_env *env);
void holes_release(struct holes *h);

#endif
