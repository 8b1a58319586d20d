/* The node's cache of bucket quotas. Buckets without a quota are evicted first. */
#include "node/files/internal.h"

static bool is_evicted_before(const struct known_quota *a, const struct known_quota *b) {
    if (a->bounded != b->bounded) {
        return b->bounded;
    }
    return a->until_ms < b->until_ms;
}

struct known_quota *quota_known(struct files *f, const struct name *name) {
    struct known_quota *set = f->quotas[name_partition_position(name->bucket, name->bucket_size, 0) % QUOTA_SETS];
    struct known_quota *victim = set;
    for (struct known_quota *entry = set; entry < set + QUOTA_WAYS; entry++) {
        if (strcmp(entry->bucket, name->bucket) == 0) {
            return entry;
        }
        if (is_evicted_before(entry, victim)) {
            victim = entry;
        }
    }
    *victim = (struct known_quota){.bounded = false};
    memcpy(victim->bucket, name->bucket, sizeof(victim->bucket));
    return victim;
}
