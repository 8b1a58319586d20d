/* See twins.h. */
#include "cli/tree/copy/twins.h"

#include <fcntl.h>

#include "cli/tree/disk/metadata_io.h"
#include "cli/tree/plan/hard_links.h"
#include "crypto/check.h"

#define CTIME_UNKNOWN UINT64_MAX /* No file has it. */

void twins_open(struct tree_restoring *r) {
    pthread_mutexattr_t recursive;
    CHECK(pthread_mutexattr_init(&recursive) == 0);
    CHECK(pthread_mutexattr_settype(&recursive, PTHREAD_MUTEX_RECURSIVE) == 0);
    CHECK(pthread_mutex_init(&r->twins_lock, &recursive) == 0);
    CHECK(pthread_mutexattr_destroy(&recursive) == 0);
    hard_links_find_twins(&r->transfer->destination);
}

void twins_close(struct tree_restoring *r) {
    hard_links_release_twins(&r->transfer->destination);
    CHECK(pthread_mutex_destroy(&r->twins_lock) == 0);
}

/* It drops the names that no longer lead to the file. */
static uint64_t read_ctime_ns(const struct tree_restoring *r, struct twins *twins) {
    for (; twins->count > 0; twins->count--) {
        const struct tree_entry *name = twins->names[twins->count - 1];
        struct stat st;
        if (fstatat(r->root, name->path, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_ino == name->inode) {
            return metadata_time_of(&st.st_ctim);
        }
    }
    return CTIME_UNKNOWN;
}

struct twins *twins_begin(struct tree_restoring *r, const struct tree_entry *scanned) {
    if (!scanned || !scanned->twins) {
        return NULL;
    }
    CHECK(pthread_mutex_lock(&r->twins_lock) == 0);
    if (read_ctime_ns(r, scanned->twins) != scanned->twins->ctime_ns) {
        scanned->twins->ctime_ns = CTIME_UNKNOWN;
    }
    return scanned->twins;
}

void twins_end(struct tree_restoring *r, struct twins *twins) {
    if (!twins) {
        return;
    }
    if (twins->ctime_ns != CTIME_UNKNOWN) {
        twins->ctime_ns = read_ctime_ns(r, twins);
    }
    CHECK(pthread_mutex_unlock(&r->twins_lock) == 0);
}

uint64_t twins_expected_ctime_ns(const struct tree_entry *scanned) {
    return scanned->twins ? scanned->twins->ctime_ns : scanned->ctime_ns;
}
