/* Remembers the files whose close the follower has seen. Without a lease, only that proves a file complete. */
#include "cli/sync/watch/internal.h"
#include "node/base/codec.h"

#define CLOSED_MAX ((size_t)1 << 20) /* in one period; further files wait until they are idle */

/* A later write changes the key, even if it causes no event. A rename does not. */
static uint64_t key_of(uint64_t inode, struct file_sample sample) {
    const uint64_t numbers[] = {inode, sample.size, (uint64_t)sample.mtime_ns};
    struct digest digest;
    digest_of(numbers, sizeof(numbers), &digest);
    return get_u64(digest.bytes);
}

void closed_files_add(struct closed_files *closed, uint64_t inode, struct file_sample sample, uint64_t now_ms) {
    if (now_ms - closed->began_ms >= PACING_IDLE_MS) {
        key_set_clear(&closed->earlier);
        *closed = (struct closed_files){.earlier = closed->recent, .began_ms = now_ms};
    }
    if (closed->recent.count < CLOSED_MAX) {
        key_set_add(&closed->recent, key_of(inode, sample));
    }
}

bool closed_files_has(struct closed_files *closed, uint64_t inode, struct file_sample sample) {
    const uint64_t key = key_of(inode, sample);
    return key_set_has(&closed->recent, key) || key_set_has(&closed->earlier, key);
}

void closed_files_release(struct closed_files *closed) {
    key_set_clear(&closed->recent);
    key_set_clear(&closed->earlier);
}
