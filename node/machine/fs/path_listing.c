/* Lists the tree in the order of its keys. Each key is found from the root, so that a folder of any delimiter is
 * skipped by raising the bound. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/fs/paths_internal.h"

struct walked_path {
    uint8_t bytes[KEY_BOUND_MAX + FS_NAME_MAX + 1];
    size_t size;
};

/* Finds the directory's first entry that leads to a path at or after *at, whose first `*base` bytes are the path of the
 * directory. Raises *at if that entry is a later one, and moves *base behind it. ERR_NOT_FOUND. */
static int descend(const struct fs_tree *x, struct walked_path *at, size_t *base, struct fs_inode *inode) {
    const uint8_t *rest = at->bytes + *base, *slash = memchr(rest, '/', at->size - *base);
    const size_t size = slash ? (size_t)(slash + 1 - rest) : at->size - *base;
    struct row_key key;
    fs_key_of(x, FS_TAG_ENTRY, inode->number, &key);
    const size_t prefix = key.size;
    fs_key_add(&key, rest, size <= FS_NAME_MAX ? size : FS_NAME_MAX + 1);
    int rc = fs_row_seek(x, prefix, &key);
    const size_t found = key.size - prefix;
    if (rc != 0 || found == 0 || found > FS_NAME_MAX + 1) {
        return rc ? rc : ERR_CORRUPT;
    }
    if (found != size || memcmp(key.bytes + prefix, rest, size) != 0) {
        memcpy(at->bytes + *base, key.bytes + prefix, found);
        at->size = *base + found;
    }
    *base += found;
    return fs_entry_get(x, &key, inode);
}

/* Raises *at to the next key, or to the start of a path that is too long for one. ERR_NOT_FOUND. */
static int next_key(const struct fs_tree *x, struct walked_path *at, struct fs_inode *out) {
    size_t base = 0;
    for (bool is_key = false; !is_key;) {
        out->number = base == 0 ? FS_ROOT : out->number;
        int rc = descend(x, at, &base, out);
        if (rc == ERR_NOT_FOUND && base > 0) {
            at->bytes[base - 1] = '/' + 1;
            at->size = base;
            base = 0;
            continue;
        }
        rc = rc == 0 && base == at->size ? fs_is_key(x, out, &is_key) : rc;
        if (rc != 0 || base > NAME_KEY_MAX) {
            return rc;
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
static int add_key(struct fs_tree *x, const struct key_filter *f, struct walked_path *at,
                   const struct fs_inode *inode) {
    const size_t folder = key_filter_folder_size(f, (const char *)at->bytes, at->size);
    const struct fs_object o = {.key = {at->bytes, folder ? folder : at->size},
                                .kind = folder ? ENTRY_FOLDER : ENTRY_CURRENT};
    struct key_bound next;
    int rc = 0;
    if (o.key.size > NAME_KEY_MAX || !cbor_is_text(o.key.bytes, o.key.size)) {
        buf_clear(&x->data);
        buf_append(&x->data, o.key.bytes, o.key.size);
        return fs_refuse(x, FS_INVALID);
    }
    if (folder) {
        schema_encode(&fs_object_schema, &o, &x->data);
        x->response.number++;
    } else {
        rc = fs_object_add(x, inode, o, false);
    }
    key_bound_after(f, (struct key_bytes){(const char *)o.key.bytes, o.key.size}, &next);
    path_set(at, next.bytes, next.size);
    return rc;
}

int fs_path_list(struct fs_tree *x, const struct fs_path_request *p) {
    const struct key_bytes prefix = p->filter.prefix;
    struct walked_path at;
    struct fs_inode inode = {0};
    path_set(&at, p->key.bytes, p->key.size);
    if (name_key_order((const char *)at.bytes, at.size, prefix.bytes, prefix.size) < 0) {
        path_set(&at, prefix.bytes, prefix.size);
    }
    int rc = 0;
    while (!fs_stops(x, rc) && !x->response.more) {
        rc = next_key(x, &at, &inode);
        if (rc != 0 || at.size < prefix.size || (prefix.size > 0 && memcmp(at.bytes, prefix.bytes, prefix.size) != 0)) {
            return rc == ERR_NOT_FOUND ? 0 : rc;
        }
        x->response.more = x->response.number == p->limit || x->data.size >= FS_LISTING_BYTES_MAX;
        rc = x->response.more ? 0 : add_key(x, &p->filter, &at, &inode);
    }
    return rc;
}
