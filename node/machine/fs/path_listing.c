/* Lists the tree in the order of its keys. Each key is found from the root, so that a folder of any delimiter is
 * skipped by raising the bound. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/fs/paths_internal.h"
#include "crypto/minmax.h"
#include "crypto/check.h"

struct walked_path {
    uint8_t bytes[KEY_BOUND_MAX + FS_NAME_MAX + 1];
    size_t size;
};

/* Finds the directory's first entry that leads to a path at or after *at, whose first `*base` bytes are the path of the
 * directory. Raises *at if that entry is a later one, and moves *base behind it. ERR_NOT_FOUND. */
static int descend(const struct fs_tree *tree, struct walked_path *at, size_t *base, struct fs_inode *inode) {
    CHECK(*base <= at->size);
    const uint8_t *rest = at->bytes + *base;
    const uint8_t *slash = memchr(rest, '/', at->size - *base);
    const size_t size = slash ? (size_t)(slash + 1 - rest) : at->size - *base;
    struct row_key key;
    fs_key_of(tree, FS_TAG_ENTRY, inode->number, &key);
    const size_t prefix = key.size;
    fs_key_add(&key, rest, MIN(size, FS_NAME_MAX + 1));
    TRY(fs_row_seek(tree, prefix, &key));

    const size_t found = key.size - prefix;
    if (found == 0 || found > FS_NAME_MAX + 1) {
        return ERR_CORRUPT;
    }
    if (found != size || memcmp(key.bytes + prefix, rest, size) != 0) {
        CHECK(*base + found <= sizeof(at->bytes));
        memcpy(at->bytes + *base, key.bytes + prefix, found);
        at->size = *base + found;
    }
    *base += found;
    return fs_entry_get(tree, &key, inode);
}

/* Raises *at to the next key, or to the start of a path that is too long for one. ERR_NOT_FOUND. */
static int next_key(const struct fs_tree *tree, struct walked_path *at, struct fs_inode *out) {
    size_t base = 0;
    bool is_key = false;
    while (!is_key && base <= NAME_KEY_MAX) {
        if (base == 0) {
            out->number = FS_ROOT;
        }
        const int rc = descend(tree, at, &base, out);
        if (rc == ERR_NOT_FOUND && base > 0) { /* The directory has no further entry, so continue behind it. */
            at->bytes[base - 1] = '/' + 1;
            at->size = base;
            base = 0;
            continue;
        }
        if (rc != 0) {
            return rc;
        }
        if (base == at->size) {
            TRY(fs_is_key(tree, out, &is_key));
        }
    }
    return 0;
}

static void path_set(struct walked_path *at, const void *bytes, size_t size) {
    if (size > 0) {
        memcpy(at->bytes, bytes, size);
    }
    at->size = size;
}

/* A path that cannot be a key fails the listing. To omit it would let `sync --delete` remove its local copy (I17). */
static int add_key(struct fs_tree *tree, const struct key_filter *filter, struct walked_path *at,
                   const struct fs_inode *inode) {
    const size_t folder = key_filter_folder_size(filter, (const char *)at->bytes, at->size);
    struct fs_object object = {.key = {at->bytes, at->size}, .kind = ENTRY_CURRENT};
    struct key_bound next;
    if (folder) {
        object.key.size = folder;
        object.kind = ENTRY_FOLDER;
    }
    if (object.key.size > NAME_KEY_MAX || !cbor_is_text(object.key.bytes, object.key.size)) {
        buf_clear(&tree->data);
        buf_append(&tree->data, object.key.bytes, object.key.size);
        return ERR_FS_INVALID;
    }

    if (folder) {
        schema_encode(&fs_object_schema, &object, &tree->data);
        tree->response.number++;
    } else {
        TRY(fs_object_add(tree, inode, object, false));
    }
    key_bound_after(filter, (struct key_bytes){(const char *)object.key.bytes, object.key.size}, &next);
    path_set(at, next.bytes, next.size);
    return 0;
}

int fs_path_list(struct fs_tree *tree, const struct fs_path_request *request) {
    const struct key_bytes prefix = request->filter.prefix;
    struct walked_path at;
    struct fs_inode inode = {0};
    path_set(&at, request->key.bytes, request->key.size);
    if (name_key_order((const char *)at.bytes, at.size, prefix.bytes, prefix.size) < 0) {
        path_set(&at, prefix.bytes, prefix.size);
    }

    for (;;) {
        const int rc = next_key(tree, &at, &inode);
        if (rc != 0) {
            return ignore_not_found(rc);
        }
        const bool has_prefix =
            prefix.size == 0 || (at.size >= prefix.size && memcmp(at.bytes, prefix.bytes, prefix.size) == 0);
        if (!has_prefix) {
            return 0;
        }
        if (tree->response.number == request->limit || tree->data.size >= FS_LISTING_BYTES_MAX) {
            tree->response.more = true;
            return 0;
        }
        TRY(add_key(tree, &request->filter, &at, &inode));
    }
}
