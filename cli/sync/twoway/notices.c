/* The notices of a directory are rows of its base, so that all processes share them, and a full disk loses none.
 *
 *   whether the new path has arrived (1 byte) | path | 0 | new path | 0 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "cli/sync/twoway/status_internal.h"

#define NOTICE_SIZE (1 + 2 * PATH_MAX)
#define NOTICES_MAX 1000

struct notice_visit {
    struct two_way *sync;
    notice_visitor *visit;
    void *ctx;
};

static void put_notice(struct two_way *sync, const char *path, const char *new_path, bool has_arrived) {
    char row[NOTICE_SIZE];
    const int size = snprintf(row, sizeof(row), "%c%s%c%s", has_arrived ? 1 : 0, path, '\0', new_path);
    if (size < (int)sizeof(row)) {
        base_put(&sync->base, BASE_NOTICE, base_path_key(path), row, (size_t)size + 1);
    }
}

void notice_rename(void *ctx, const char *path, const char *new_path) {
    struct two_way *sync = ctx;
    const char *root = sync->params.directory->root;
    cli_warning("%s/%s was edited on one machine, and renamed to %s on another; only the old name has the edit", root,
                path, new_path);
    if (base_count(&sync->base, BASE_NOTICE) < NOTICES_MAX) {
        put_notice(sync, path, new_path, false);
    }
}

static bool is_present(const struct two_way *sync, const char *path) {
    struct stat st;
    return fstatat(sync->root, path, &st, AT_SYMLINK_NOFOLLOW) == 0 || (errno != ENOENT && errno != ENOTDIR);
}

/* An editor may remove a file for a moment while it saves it. */
static bool is_gone(const struct two_way *sync, const char *path) {
    return !base_has(&sync->base, BASE_AGREED, rows_key((struct row_path){path, false})) && !is_present(sync, path);
}

static void visit_row(void *ctx, uint64_t key, const uint8_t *value, size_t size) {
    const struct notice_visit *v = ctx;
    const char *path = (const char *)value + 1;
    if (size < 2 || value[size - 1] != '\0' || strlen(path) + 2 == size) {
        return;
    }
    const char *new_path = path + strlen(path) + 1;
    const bool has_arrived = value[0] != 0;
    if (is_gone(v->sync, path) || (has_arrived && is_gone(v->sync, new_path))) {
        base_drop(&v->sync->base, BASE_NOTICE, key);
        return;
    }
    if (!is_present(v->sync, path) || !is_present(v->sync, new_path)) {
        return;
    }
    v->visit(v->ctx, path, new_path);
    if (!has_arrived) {
        put_notice(v->sync, path, new_path, true);
    }
}

void notice_each(struct two_way *sync, notice_visitor *visit, void *ctx) {
    if (base_count(&sync->base, BASE_NOTICE) > 0) {
        base_each(&sync->base, BASE_NOTICE, visit_row, &(struct notice_visit){sync, visit, ctx});
        (void)home_save(sync);
    }
}
