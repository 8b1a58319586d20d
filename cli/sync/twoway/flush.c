/* See flush_internal.h. */
#include "cli/sync/twoway/flush_internal.h"

#include <errno.h>
#include <unistd.h>

#include "node/base/chunk_header.h"
#include "node/system/disk.h"
#include "node/system/system.h"

/* A shared flush also waits for the writes of all other programs, which an ordinary edit must not. */
#define OWN_FLUSHES_MAX 64

bool flush_is_small(uint64_t size) {
    return size <= CHUNK_PLAIN_MAX;
}

/* A failed write is reported once to each descriptor that was open before it, so each flush has its own. */
struct shared_flush flush_begin(const struct two_way *sync, size_t count) {
    if (count <= OWN_FLUSHES_MAX || sync->params.options->dry_run || !sync->has_lock ||
        !sys_can_share_sync(sync->root)) {
        return (struct shared_flush){-1};
    }
    return (struct shared_flush){safe_open(sync->root, "", O_RDONLY | O_DIRECTORY)};
}

int flush_end(struct shared_flush flush) {
    const int error = flush.root < 0 || sys_end_shared_sync(flush.root) ? 0 : errno;
    sys_close(flush.root);
    return error;
}

int flush_file(enum item_flush kind, int fd) {
    if (kind == FLUSH_SHARED) {
        return sys_join_shared_sync(fd) ? 0 : errno;
    }
    return fsync(fd) == 0 ? 0 : errno;
}
