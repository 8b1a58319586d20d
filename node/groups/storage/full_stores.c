/* Finds the local stores that are full; see full_stores.h. */
#include "node/groups/storage/full_stores.h"

#include <stdio.h>

#include "node/base/disk_state.h"
#include "node/store/chunks.h"

static bool is_full(const struct disk *d, enum disk_env env) {
    bool lost = disk_lost(d, DISK_LOG) || disk_lost(d, DISK_META) || disk_lost(d, env);
    return !lost && !disk_has_space(d, env, env == DISK_CHUNKS ? CHUNK_STORED_MAX : 0);
}

struct full_stores full_stores_of(const struct disk *d) {
    static const char *const names[DISK_ENVS] = {[DISK_LOG] = "log/", [DISK_META] = "meta/", [DISK_CHUNKS] = "chunks/"};
    struct full_stores out = {0};
    enum disk_env full[DISK_ENVS];
    size_t count = 0, at = 0;
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        out.waits = out.waits || disk_waits_for_space(d, env);
        if (is_full(d, env)) {
            full[count++] = env;
        }
    }
    for (size_t i = 0; i < count; i++) {
        const char *separator = i == 0 ? "" : i + 1 == count ? " and " : ", ";
        at += (size_t)snprintf(out.names + at, sizeof(out.names) - at, "%s%s", separator, names[full[i]]);
    }
    out.blocks_removals = out.waits || (count > 0 && disk_level(d, 0) == DISK_LEVEL_NO_ENTRIES);
    return out;
}
