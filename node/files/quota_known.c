/* The node's cache of bucket quotas. Buckets without a quota are evicted first. */
#include "node/files/internal.h"

static bool goes_before(const struct known_quota *a, const struct known_quota *b) {
    return a->bounded == b->bounded ? a->until_ms < b->until_ms : b->bounded;
}

struct known_quota *quota_known(struct files *f, const struct name *n) {
    struct known_quota *set = f->quotas[name_partition_position(n->bucket, n->bucket_size, 0) % QUOTA_SETS],
                       *last = set;
    for (struct known_quota *k = set; k < set + QUOTA_WAYS; k++) {
        if (strcmp(k->bucket, n->bucket) == 0) {
            return k;
        }
        last = goes_before(k, last) ? k : last;
    }
    *last = (struct known_quota){.bounded = false};
    memcpy(last->bucket, n->bucket, sizeof(last->bucket));
    return last;
}
