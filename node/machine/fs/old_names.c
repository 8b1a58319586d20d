/* The orphans by their last path, newest first. These are the old versions of a key, which `shoal undo` restores. A
 * request by inode knows no path, so each directory has a row with its name. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/fs/paths_internal.h"

#define PATH_BYTES_MAX (NAME_OLD_VERSION_KEY - 1) /* a longer path has no old versions */
#define KEY_TAIL (1 + sizeof(uint64_t))           /* a zero, which no path contains, and the order */
#define VALUE_SIZE (2 * sizeof(uint64_t))         /* the inode, and the wall time of the removal */

int fs_directory_named(struct fs_tree *x, const struct fs_inode *directory, struct space_bytes name) {
    struct row_key key;
    fs_key_of(x, FS_TAG_NAME, directory->number, &key);
    buf_append(&x->a->row, name.bytes, name.size);
    return apply_put_row(x->a, TABLE_FS_IN_HARD, &key);
}

/* It grows towards its start. */
struct reversed_path {
    uint8_t bytes[PATH_BYTES_MAX];
    size_t start;
};

/* ERR_NOT_FOUND if the path becomes too long. */
static int prepend(struct reversed_path *p, const uint8_t *name, size_t size, bool of_directory) {
    if (size + of_directory > p->start) {
        return ERR_NOT_FOUND;
    }
    p->start -= size + of_directory;
    memcpy(p->bytes + p->start, name, size);
    memset(p->bytes + p->start + size, '/', of_directory);
    return 0;
}

static int prepend_parents(const struct fs_tree *x, uint64_t directory, struct reversed_path *p) {
    int rc = 0;
    for (struct fs_inode at = {.parent = directory}; rc == 0 && at.parent != FS_ROOT;) {
        struct row_key key;
        struct slice name;
        fs_key_of(x, FS_TAG_NAME, at.parent, &key);
        rc = txn_get(x->t, TABLE_FS_IN_HARD, row_key_slice(&key), &name);
        rc = rc ? rc : prepend(p, name.bytes, name.size, true);
        rc = rc ? rc : fs_inode_find(x, at.parent, &at);
    }
    return rc;
}

int fs_old_add(struct fs_tree *x, const struct fs_inode *inode, uint64_t directory, struct space_bytes name,
               struct row_key *ret_key) {
    struct reversed_path p = {.start = PATH_BYTES_MAX};
    struct fs_description d = {0};
    uint8_t value[VALUE_SIZE];
    ret_key->size = 0;
    int rc = fs_is_directory(inode) ? fs_description_get(x, inode, &d) : 0;
    if (rc != 0 || d.standing == FS_IMPLIED || x->partition.value.settings.versions == 0) {
        return rc;
    }
    rc = prepend(&p, name.bytes, name.size, fs_is_directory(inode));
    rc = rc ? rc : prepend_parents(x, directory, &p);
    if (rc != 0 || !cbor_is_text(p.bytes + p.start, PATH_BYTES_MAX - p.start)) {
        return rc == ERR_NOT_FOUND || apply_tolerates_corruption(x->a, rc) ? 0 : rc;
    }
    fs_key(x, FS_TAG_OLD, ret_key);
    fs_key_add(ret_key, p.bytes + p.start, PATH_BYTES_MAX - p.start);
    fs_key_add(ret_key, "", 1);
    fs_key_add_number(ret_key, ~x->head.orphanings);
    put_u64(value, inode->number);
    put_u64(value + sizeof(uint64_t), x->a->wall_ms);
    buf_append(&x->a->row, value, sizeof(value));
    return apply_put_row(x->a, TABLE_FS_IN_HARD, ret_key);
}

int fs_old_remove(struct fs_tree *x, const struct row_key *key) {
    struct slice value;
    const int rc = fs_has_history(x) ? txn_get(x->t, TABLE_FS_IN_HARD, row_key_slice(key), &value) : ERR_NOT_FOUND;
    if (rc == 0 && value.size == VALUE_SIZE) {
        fs_history_trim(x, get_u64(value.bytes + sizeof(uint64_t)));
    } else if (rc == 0 || apply_tolerates_corruption(x->a, rc)) {
        fs_history_restart(x);
    } else if (rc != ERR_NOT_FOUND) {
        return rc;
    }
    return apply_del_row(x->a, TABLE_FS_IN_HARD, key);
}

bool fs_old_row_valid(struct slice rest, struct slice value) {
    return rest.size > KEY_TAIL && rest.size <= PATH_BYTES_MAX + KEY_TAIL && value.size == VALUE_SIZE;
}

/* ---- reading ---- */

/* Reads the first old version at or after *at whose key begins with the first `prefix_size` bytes of it. The key in
 * *out points into *at. ERR_NOT_FOUND. */
static int old_seek(const struct fs_tree *x, size_t prefix_size, struct row_key *at, struct fs_inode *ret_inode,
                    struct fs_object *out) {
    const size_t base = x->base.size + 1;
    for (;;) {
        struct slice value;
        int rc = fs_plain_seek(x, prefix_size, at, &value);
        if (rc != 0 || !fs_old_row_valid((struct slice){at->bytes + base, at->size - base}, value)) {
            return rc ? rc : ERR_CORRUPT;
        }
        const uint64_t number = get_u64(value.bytes);
        *out = (struct fs_object){.key = {at->bytes + base, at->size - base - KEY_TAIL},
                                  .kind = ENTRY_OLD,
                                  .ended_ms = get_u64(value.bytes + sizeof(uint64_t))};
        fs_key_add(at, "", 1); /* the least later key */
        rc = number >= x->head.first_inode ? fs_inode_find(x, number, ret_inode) : ERR_NOT_FOUND;
        if (rc != ERR_NOT_FOUND && (rc != 0 || ret_inode->links == 0)) {
            return rc;
        }
    }
}

static void path_key(const struct fs_tree *x, struct space_bytes path, struct row_key *out) {
    fs_key(x, FS_TAG_OLD, out);
    fs_key_add(out, path.bytes, path.size <= PATH_BYTES_MAX ? path.size : PATH_BYTES_MAX + 1);
}

/* Leaves *at behind the version. */
static int old_find(const struct fs_tree *x, struct space_bytes key, const struct fs_version *v, struct row_key *at,
                    struct fs_inode *out) {
    struct fs_object o;
    path_key(x, key, at);
    fs_key_add(at, "", 1);
    const size_t prefix = at->size;
    for (uint32_t rows = 0; rows < OLD_VERSIONS_SCAN_MAX; rows++) {
        int rc = old_seek(x, prefix, at, out, &o);
        if (rc != 0 || fs_version_is_blank(v) || fs_version_is(v, out)) {
            return rc;
        }
    }
    return ERR_NOT_FOUND;
}

int fs_old_find(const struct fs_tree *x, struct space_bytes key, const struct fs_version *v, struct fs_inode *out) {
    struct row_key at;
    return old_find(x, key, v, &at, out);
}

int fs_old_list(struct fs_tree *x, const struct fs_path_request *p) {
    struct row_key first, at;
    struct fs_inode inode;
    struct fs_object o;
    path_key(x, (struct space_bytes){(const uint8_t *)p->filter.prefix.bytes, p->filter.prefix.size}, &first);
    int rc = fs_version_is_blank(&p->version) ? ERR_NOT_FOUND : old_find(x, p->key, &p->version, &at, &inode);
    if (rc == ERR_NOT_FOUND) {
        path_key(x, p->key, &at);
        fs_key_add(&at, "\1", 1);
        rc = 0;
    }
    if (rc == 0 && slice_compare(row_key_slice(&at), row_key_slice(&first)) < 0) {
        at = first;
    }
    rc = rc || slice_starts(row_key_slice(&at), row_key_slice(&first)) ? rc : ERR_NOT_FOUND;
    while (rc == 0 && !x->response.more) {
        rc = old_seek(x, first.size, &at, &inode, &o);
        x->response.more = rc == 0 && (x->response.number == p->limit || x->data.size >= FS_LISTING_BYTES_MAX);
        rc = rc || x->response.more ? rc : fs_object_add(x, &inode, o, false);
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}
