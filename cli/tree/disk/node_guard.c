/* Recognises the data directory of a node, which a transfer must neither read nor overwrite. */
#include "cli/tree/disk/node_guard.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "crypto/count_of.h"
#include "node/system/system.h"

#define STORES_MIN 2 /* a key alone proves nothing: ssh also has a file called "identity" */
#define DEPTH_MAX (PATH_MAX / 2)

static const char store_names[DATA_STORES][sizeof(DATA_STORE_CHUNKS)] = {DATA_STORE_LOG, DATA_STORE_META,
                                                                         DATA_STORE_CHUNKS};
static const char key_names[][sizeof(DATA_KEY_FOUNDING)] = {DATA_KEY_WHOLE, DATA_KEY_FOUNDING, DATA_KEY_JOINING};

void node_guard_init(struct node_guard *g, const char *data_directory) {
    g->count = 0;
    for (size_t i = 0; i < COUNT_OF(store_names); i++) {
        char path[PATH_MAX];
        int size = snprintf(path, sizeof(path), "%s/%s", data_directory, store_names[i]);
        const bool fits = size > 0 && (size_t)size < sizeof(path);
        if (fits && stat(path, &g->stores[g->count]) == 0) {
            g->count++;
        }
    }
}

static bool same_file(const struct stat *a, const struct stat *b) {
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

static bool has_entry(int directory, const char *name) {
    struct stat st;
    return fstatat(directory, name, &st, AT_SYMLINK_NOFOLLOW) == 0;
}

bool node_guard_matches(const struct node_guard *g, int directory, const struct stat *st) {
    int stores = 0;
    for (int i = 0; i < g->count; i++) {
        if (same_file(st, &g->stores[i])) {
            return true;
        }
    }

    for (size_t i = 0; i < COUNT_OF(store_names); i++) {
        if (has_entry(directory, store_names[i])) {
            stores++;
        }
    }
    if (stores < STORES_MIN) {
        return false;
    }

    for (size_t i = 0; i < COUNT_OF(key_names); i++) {
        if (has_entry(directory, key_names[i])) {
            return true;
        }
    }
    return false;
}

bool node_guard_encloses(const struct node_guard *g, int directory) {
    struct stat st, below = {0};
    bool found = false;
    int at = openat(directory, ".", O_PATH | O_DIRECTORY | O_CLOEXEC);

    for (int depth = 0; at >= 0 && !found && depth < DEPTH_MAX; depth++) {
        if (fstat(at, &st) != 0) {
            break;
        }
        /* The root is its own parent. */
        if (same_file(&st, &below)) {
            break;
        }
        found = node_guard_matches(g, at, &st);
        int above = openat(at, "..", O_PATH | O_DIRECTORY | O_CLOEXEC);
        close(at);
        at = above;
        below = st;
    }
    sys_close(at);
    return found;
}
