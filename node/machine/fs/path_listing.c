/* Lists the tree in the order of its keys. Each key is found from the root, so that a folder of any delimiter is
 * skipped by raising the bound.
 *
 * A path that has no key is listed as a stand-in, which cannot be read. A client of any release thus copies the other
 * files and reports an error. To omit the path would let `sync --delete` remove its copy (I17, I18). */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/fs/paths_internal.h"
#include "crypto/minmax.h"
#include "crypto/check.h"

#define PAGE_BYTES_MAX (256 * 1024)
#define PAGE_WORK_MAX 65536

struct walked_path {
    uint8_t bytes[KEY_BOUND_MAX + sizeof(struct fs_spelling)];
    size_t size;
    bool is_escaped, is_stand_in;
};

bool fs_page_is_full(const struct fs_tree *tree, const struct fs_path_request *request) {
    if (tree->response.number == request->limit || tree->data.size >= PAGE_BYTES_MAX) {
        return true;
    }
    return tree->response.number > 0 && tree->listing_work >= PAGE_WORK_MAX;
}

bool fs_is_stand_in(struct space_bytes key) {
    return key.size >= FS_STAND_IN_SIZE &&
           memcmp(key.bytes + key.size - FS_STAND_IN_SIZE, FILE_STAND_IN_MARK, FS_STAND_IN_SIZE) == 0;
}

/* Finds the directory's first entry that leads to a path at or after *at, whose first `*base` bytes are the path of the
 * directory. Raises *at if that entry is a later one, and moves *base behind it. ERR_NOT_FOUND. */
static int descend(struct fs_tree *tree, struct walked_path *at, size_t *base, struct fs_inode *inode) {
    CHECK(*base <= at->size);
    const uint8_t *rest = at->bytes + *base;
    const uint8_t *slash = memchr(rest, '/', at->size - *base);
    const size_t size = slash ? (size_t)(slash + 1 - rest) : at->size - *base;
    struct fs_child child;
    struct row_key key;
    TRY(fs_child_at(tree, inode->number, (struct space_bytes){rest, size}, &child));

    if (child.key.size != size || memcmp(child.key.bytes, rest, size) != 0) {
        CHECK(*base + child.key.size <= sizeof(at->bytes));
        memcpy(at->bytes + *base, child.key.bytes, child.key.size);
        at->size = *base + child.key.size;
    }
    *base += child.key.size;
    at->is_escaped |= child.key.size != child.name.size;
    at->is_stand_in = child.is_stand_in;
    fs_key_of(tree, FS_TAG_ENTRY, inode->number, &key);
    fs_key_add(&key, child.name.bytes, child.name.size);
    return fs_entry_get(tree, &key, inode);
}

/* Raises *at to the next key, or to the start of a path that is too long for one. ERR_NOT_FOUND. */
static int next_key(struct fs_tree *tree, struct walked_path *at, struct fs_inode *out) {
    size_t base = 0;
    bool is_key = false;
    while (!is_key && base <= NAME_KEY_MAX) {
        if (base == 0) {
            out->number = FS_ROOT;
            at->is_escaped = false;
        }
        const int rc = descend(tree, at, &base, out);
        if (rc == ERR_NOT_FOUND && base > 0) { /* The directory has no further entry, so continue behind it. */
            at->bytes[base - 1] = '/' + 1;
            at->size = base;
            base = 0;
            continue;
        }
        if (rc != 0 || at->is_stand_in) {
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

/* Turns a path that is too long into a stand-in for all further paths that begin like it. Returns false if that would
 * leave the listing's prefix, or not advance. */
static bool shorten(const struct key_filter *filter, struct walked_path *at) {
    size_t size = NAME_KEY_MAX - FS_STAND_IN_SIZE;
    while (fs_is_continuation(at->bytes[size])) {
        size--;
    }
    if (size < filter->prefix.size || memcmp(at->bytes + size, FILE_STAND_IN_MARK, FS_STAND_IN_SIZE) >= 0) {
        return false;
    }
    memcpy(at->bytes + size, FILE_STAND_IN_MARK, FS_STAND_IN_SIZE);
    at->size = size + FS_STAND_IN_SIZE;
    at->is_stand_in = true;
    return true;
}

static int refuse_path(struct fs_tree *tree, const struct walked_path *at) {
    buf_clear(&tree->data);
    buf_append(&tree->data, at->bytes, at->size - (at->is_stand_in ? FS_STAND_IN_SIZE : 0));
    return ERR_FS_INVALID;
}

static void add_bare_object(struct fs_tree *tree, const struct fs_object *object) {
    schema_encode(&fs_object_schema, object, &tree->data);
    tree->response.number++;
}

static int add_key(struct fs_tree *tree, const struct key_filter *filter, struct walked_path *at,
                   const struct fs_inode *inode) {
    const size_t folder = key_filter_folder_size(filter, (const char *)at->bytes, MIN(at->size, NAME_KEY_MAX));
    struct key_bound next;
    if (!folder && at->size > NAME_KEY_MAX && !shorten(filter, at)) {
        return refuse_path(tree, at);
    }
    struct fs_object object = {.key = {at->bytes, folder ? folder : at->size}, .kind = ENTRY_CURRENT};
    const bool needs_records = !folder && at->is_stand_in;
    if ((needs_records && !tree->has_records) || !cbor_is_text(object.key.bytes, object.key.size)) {
        return refuse_path(tree, at);
    }

    if (folder) {
        object.kind = ENTRY_FOLDER;
        add_bare_object(tree, &object);
    } else if (at->is_stand_in) {
        object.version = fs_version_of(inode);
        object.attributes.mode = FS_FILE | METADATA_STAND_IN | (at->is_escaped ? METADATA_ESCAPED : 0);
        add_bare_object(tree, &object);
    } else {
        TRY(fs_object_add(tree, inode, &(const struct fs_route){object.key, at->is_escaped}, object, false));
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
        if (fs_page_is_full(tree, request)) {
            tree->response.more = true;
            return 0;
        }
        TRY(add_key(tree, &request->filter, &at, &inode));
    }
}
