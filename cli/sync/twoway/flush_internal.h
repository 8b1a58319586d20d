/* Makes files and directories durable: a few one by one, and many together. A function that returns an int returns an
 * errno. */
#ifndef SHOAL_TWOWAY_FLUSH_H
#define SHOAL_TWOWAY_FLUSH_H

#include "cli/sync/twoway/internal.h"

struct shared_flush {
    int root; /* -1: each file has a flush of its own */
};

/* Whether a download of this size may wait for others. A larger one gets its name at once, and can be resumed. */
bool flush_is_small(uint64_t size);
/* Call it before the first write of so many files. Each flush_begin needs a flush_end. */
struct shared_flush flush_begin(const struct two_way *sync, size_t count);
int flush_end(struct shared_flush flush);

static inline enum item_flush flush_kind(struct shared_flush flush) {
    return flush.root >= 0 ? FLUSH_SHARED : FLUSH_OWN;
}

/* With FLUSH_SHARED, the file is durable only once flush_end has succeeded. */
int flush_file(enum item_flush kind, int fd);

#endif
