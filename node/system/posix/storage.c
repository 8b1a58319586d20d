#include "node/system/storage.h"

#include <sys/stat.h>

struct sys_storage sys_storage_of(int dir, const char *path) {
    struct stat st;
    if (fstatat(dir, path, &st, 0) != 0) {
        return (struct sys_storage){0};
    }
    return (struct sys_storage){.file_system = (uint64_t)st.st_dev, .pools = {(uint64_t)st.st_dev}, .pool_count = 1};
}

bool sys_storage_is_shared(const struct sys_storage *a, const struct sys_storage *b) {
    return a->pool_count > 0 && b->pool_count > 0 && a->pools[0] == b->pools[0];
}

unsigned sys_mount_depth(const char *path) {
    (void)path;
    return 0;
}
