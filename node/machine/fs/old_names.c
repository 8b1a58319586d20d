/* The orphans by their last path, newest first. These are the old versions of a key, which `shoal undo` restores. A
 * request by inode knows no path, so each directory has a row with its name. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/fs/paths_internal.h"
#include "crypto/minmax.h"
#include "crypto/check.h"

#define PATH_BYTES_MAX (NAME_OLD_VERSION_KEY - 1) /* a longer path has no old versions */
#define KEY_TAIL (1 + sizeof(uint64_t))           /* a zero, which no path contains, and the order */
#define VALUE_SIZE (2 * sizeof(uint64_t))         /* the inode, and the wall time of the removal */

int fs_directory_named(struct fs_tree *tree, const struct fs_inode *directory, struct space_bytes name) {
    struct row_key key;
    CHECK(fs_is_directory(directory));
    fs_key_of(tree, FS_TAG_NAME, directory->number, &key);
    buf_append(&tree->context->row, name.bytes, name.size);
    return apply_put_row(tree->context, TABLE_FS_IN_HARD, &key);
}

/* ERR_NOT_FOUND if the path becomes too long. */
static int prepend(struct reversed_path *path, const uint8_t *name, size_t size, bool of_directory) {
    const size_t slash_size = of_directory ? 1 : 0;
    struct fs_spelling spelling;
    if (size > FS_NAME_MAX) {
        return ERR_CORRUPT;
    }
    fs_spell((struct space_bytes){name, size}, &spelling);
    if (spelling.size + slash_size > path->start) {
        return ERR_NOT_FOUND;
    }
    path->is_escaped |= spelling.size != size;
    path->start -= spelling.size + slash_size;
    memcpy(path->bytes + path->start, spelling.bytes, spelling.size);
    memset(path->bytes + path->start + spelling.size, '/', slash_size);
    return 0;
}

int fs_path_of(const struct fs_tree *tree, uint64_t directory, struct space_bytes name, bool of_directory,
               struct reversed_path *out) {
    const size_t reads_size = fs_reads_size(tree);
    out->start = out->end;
    TRY(prepend(out, name.bytes, name.size, of_directory));
    while (directory != FS_ROOT) {
        struct row_key key;
        struct slice component;
        struct fs_inode inode;
        fs_key_of(tree, FS_TAG_NAME, directory, &key);
        TRY(txn_get(tree->txn, TABLE_FS_IN_HARD, row_key_slice(&key), &component));
        TRY(prepend(out, component.bytes, component.size, true));
        TRY(fs_inode_find(tree, directory, &inode));
        directory = inode.parent;
    }
    fs_keep_reads(tree, reads_size); /* No mount caches a key. */
    return 0;
}

int fs_old_add(struct fs_tree *tree, const struct fs_inode *inode, uint64_t directory, struct space_bytes name,
               struct row_key *ret_key) {
    struct reversed_path path = {.end = PATH_BYTES_MAX};
    struct fs_description description = {0};
    uint8_t value[VALUE_SIZE];
    CHECK(inode->links == 0);
    ret_key->size = 0;
    if (fs_is_directory(inode)) {
        TRY(fs_description_get(tree, inode, &description));
    }
    if (directory == 0 || description.standing == FS_IMPLIED || tree->partition.value.settings.versions == 0) {
        return 0;
    }
    const int rc = fs_path_of(tree, directory, name, fs_is_directory(inode), &path);
    if (rc != 0) {
        return apply_ignore_corruption(tree->context, ignore_not_found(rc));
    }
    if (path.is_escaped && !tree->has_records) {
        return 0;
    }

    fs_key(tree, FS_TAG_OLD, ret_key);
    fs_key_add(ret_key, path.bytes + path.start, PATH_BYTES_MAX - path.start);
    fs_key_add(ret_key, "", 1);
    /* The counter is inverted, so that the newest version sorts first. */
    fs_key_add_number(ret_key, ~tree->head.orphanings);
    put_u64(value, inode->number);
    put_u64(value + sizeof(uint64_t), tree->context->wall_ms);
    buf_append(&tree->context->row, value, sizeof(value));
    return apply_put_row(tree->context, TABLE_FS_IN_HARD, ret_key);
}

/* Shortens the history before an old version is deleted: the tree can no longer be reconstructed for any time before
 * that version ended. If that time is unreadable, the history restarts. */
static int trim_history(struct fs_tree *tree, const struct row_key *key) {
    struct slice value;
    const int rc = txn_get(tree->txn, TABLE_FS_IN_HARD, row_key_slice(key), &value);
    if (rc == ERR_NOT_FOUND) {
        return 0;
    }
    TRY(apply_ignore_corruption(tree->context, rc));
    if (rc == 0 && value.size == VALUE_SIZE) {
        fs_history_trim(tree, get_u64(value.bytes + sizeof(uint64_t)));
    } else {
        fs_history_restart(tree);
    }
    return 0;
}

int fs_old_remove(struct fs_tree *tree, const struct row_key *key) {
    CHECK(key->bytes[tree->base.size] == FS_TAG_OLD);
    if (fs_has_history(tree)) {
        TRY(trim_history(tree, key));
    }
    return apply_del_row(tree->context, TABLE_FS_IN_HARD, key);
}

bool fs_old_row_valid(struct slice rest, struct slice value) {
    return rest.size > KEY_TAIL && rest.size <= PATH_BYTES_MAX + KEY_TAIL && value.size == VALUE_SIZE;
}

/* ---- reading ---- */

/* Reads the first old version at or after *at whose key begins with the first `prefix_size` bytes of it. The key in
 * *out points into *at. ERR_NOT_FOUND. */
static int old_seek(const struct fs_tree *tree, size_t prefix_size, struct row_key *at, struct fs_inode *ret_inode,
                    struct fs_object *out) {
    const size_t base = tree->base.size + 1;
    for (;;) {
        struct slice value;
        TRY(fs_plain_seek(tree, prefix_size, at, &value));
        if (!fs_old_row_valid((struct slice){at->bytes + base, at->size - base}, value)) {
            return ERR_CORRUPT;
        }
        const uint64_t number = get_u64(value.bytes);
        *out = (struct fs_object){.key = {at->bytes + base, at->size - base - KEY_TAIL},
                                  .kind = ENTRY_OLD,
                                  .ended_ms = get_u64(value.bytes + sizeof(uint64_t))};
        fs_key_add(at, "", 1); /* the least later key */
        /* Skip the inodes of a deleted bucket that had the same name. */
        if (number < tree->head.first_inode) {
            continue;
        }
        const int rc = fs_inode_find(tree, number, ret_inode);
        TRY(ignore_not_found(rc));
        if (rc == 0 && ret_inode->links == 0) {
            return 0;
        }
    }
}

static void path_key(const struct fs_tree *tree, struct space_bytes path, struct row_key *out) {
    fs_key(tree, FS_TAG_OLD, out);
    fs_key_add(out, path.bytes, MIN(path.size, PATH_BYTES_MAX + 1));
}

/* Leaves *at behind the version. */
static int old_find(const struct fs_tree *tree, struct space_bytes key, const struct fs_version *version,
                    struct row_key *at, struct fs_inode *out) {
    struct fs_object object;
    path_key(tree, key, at);
    fs_key_add(at, "", 1);
    const size_t prefix = at->size;
    for (uint32_t rows = 0; rows < OLD_VERSIONS_SCAN_MAX; rows++) {
        TRY(old_seek(tree, prefix, at, out, &object));
        if (fs_version_is_blank(version) || fs_version_is(version, out)) {
            return 0;
        }
    }
    return ERR_NOT_FOUND;
}

int fs_old_find(const struct fs_tree *tree, struct space_bytes key, const struct fs_version *version,
                struct fs_inode *out) {
    struct row_key at;
    return old_find(tree, key, version, &at, out);
}

/* A listing continues behind the request's version, or else behind all versions of its key. */
static int find_continuation(const struct fs_tree *tree, const struct fs_path_request *request, struct row_key *out) {
    if (!fs_version_is_blank(&request->version)) {
        struct fs_inode inode;
        const int rc = old_find(tree, request->key, &request->version, out, &inode);
        if (rc != ERR_NOT_FOUND) {
            return rc;
        }
    }
    path_key(tree, request->key, out);
    fs_key_add(out, "\1", 1);
    return 0;
}

int fs_old_list(struct fs_tree *tree, const struct fs_path_request *request) {
    struct row_key first, at;
    path_key(tree, (struct space_bytes){(const uint8_t *)request->filter.prefix.bytes, request->filter.prefix.size},
             &first);
    TRY(find_continuation(tree, request, &at));
    if (slice_compare(row_key_slice(&at), row_key_slice(&first)) < 0) {
        at = first;
    }
    if (!slice_starts(row_key_slice(&at), row_key_slice(&first))) {
        return 0;
    }

    for (;;) {
        struct fs_inode inode;
        struct fs_object object;
        const int rc = old_seek(tree, first.size, &at, &inode, &object);
        if (rc != 0) {
            return ignore_not_found(rc);
        }
        if (fs_page_is_full(tree, request)) {
            tree->response.more = true;
            return 0;
        }
        TRY(fs_object_add(tree, &inode, &(const struct fs_route){.key = object.key}, object, false));
    }
}
