/* The node's cache of bucket quotas. Buckets without a quota are evicted first. */
#include "node/files/internal.h"

static bool goes_before(const struct known_quota *a, const struct known_quota *b) {
    if (a->bounded != b->bounded) {
        return b->bounded;
    }
    return a->until_ms < b->until_ms;
}

struct known_quota *quota_known(struct files *f, const struct name *name) {
    struct known_quota *set = f->quotas[name_partition_position(name->bucket, name->bucket_size, 0) % QUOTA_SETS];
    struct known_quota *last = set;
    for (struct known_quota *k = set; k < set + QUOTA_WAYS; k++) {
        if (strcmp(k->bucket, name->bucket) == 0) {
            return k;
        }
        if (goes_before(k, last)) {
            last = k;
        }
    }
    *last = (struct known_quota){.bounded = false};
    memcpy(last->bucket, name->bucket, sizeof(last->bucket));
    return last;
}
