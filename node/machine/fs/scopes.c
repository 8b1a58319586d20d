/* Confines a request to the directory that its scope names. The client's node has checked its rights on that path.
 *
 * A client can send any inode number, so each is traced back to that directory, in the request's own transaction and
 * snapshot. One that lies elsewhere appears not to exist. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/fs/fs_internal.h"

#define SCOPE_ROWS_MAX (2 * FS_LINKS_MAX) /* that one request reads for this */

/* The result depends on the names of the path, and not on the other entries of its directories. */
static int resolve(struct fs_tree *tree) {
    struct fs_inode at = {.number = FS_ROOT};
    for (const char *name = tree->request->scope; name[0] != '\0';) {
        const size_t size = strcspn(name, "/");
        struct row_key key;
        if (name[size] != '/' || !fs_name_valid((struct space_bytes){(const uint8_t *)name, size})) {
            return ERR_FS_INVALID;
        }
        fs_key_of(tree, FS_TAG_ENTRY, at.number, &key);
        fs_key_add(&key, name, size + 1);
        fs_note_read(tree, fs_path_lease((struct space_bytes){(const uint8_t *)name, size}));
        const size_t reads_size = fs_reads_size(tree);
        TRY(fs_entry_get(tree, &key, &at));
        fs_keep_reads(tree, reads_size);
        name += size + 1;
    }
    if (tree->head.backlinks != FS_BACKLINKS_ALL) {
        return ERR_FS_UNINDEXED;
    }
    tree->scope = at.number;
    return 0;
}

int fs_scope_resolve(struct fs_tree *tree) {
    if (!fs_has_scope(tree->request) || tree->scope != 0) {
        return 0;
    }
    const int rc = resolve(tree);
    return rc == ERR_NOT_FOUND ? ERR_FS_NO_INODE : rc;
}

static int count_row(struct fs_tree *tree) {
    tree->scope_rows++;
    return tree->scope_rows > SCOPE_ROWS_MAX ? ERR_FS_TOO_DEEP : 0;
}

/* The functions that trace return ERR_NOT_FOUND unless they reach the scope. A removed directory keeps its parent. */
static int trace_directory(struct fs_tree *tree, uint64_t number) {
    while (number != tree->scope) {
        struct fs_inode directory;
        if (number <= FS_ROOT) {
            return ERR_NOT_FOUND;
        }
        TRY(count_row(tree));
        TRY(fs_inode_find(tree, number, &directory));
        number = directory.parent;
    }
    return 0;
}

static int trace_backlink(struct fs_tree *tree, const struct row_key *key, size_t prefix_size) {
    struct slice unused;
    if (key->size <= prefix_size + sizeof(uint64_t) || !fs_key_can_grow(key)) {
        return ERR_CORRUPT;
    }
    TRY(fs_row_get(tree, key, &unused));
    return trace_directory(tree, get_u64(key->bytes + prefix_size));
}

static int trace_file(struct fs_tree *tree, uint64_t number) {
    struct row_key at;
    fs_key_of(tree, FS_TAG_BACKLINK, number, &at);
    const size_t prefix_size = at.size;
    for (;;) {
        TRY(count_row(tree));
        TRY(fs_row_seek(tree, prefix_size, &at));
        const int rc = trace_backlink(tree, &at, prefix_size);
        if (rc != ERR_NOT_FOUND) {
            return rc;
        }
        fs_key_add(&at, "\1", 1); /* the least later name */
    }
}

/* An old version belongs to its path, as for `undo`, even if its directory has since been given to another client. */
static int trace_orphan(struct fs_tree *tree, const struct fs_inode *inode) {
    const struct slice scope = {(const uint8_t *)tree->request->scope, strlen(tree->request->scope)};
    struct fs_orphan orphan;
    if (tree->request->snapshot != 0) {
        return ERR_NOT_FOUND;
    }
    TRY(fs_orphan_get(tree, inode, &orphan));
    if (orphan.old.size > 0) {
        return slice_starts((struct slice){orphan.old.bytes, orphan.old.size}, scope) ? 0 : ERR_NOT_FOUND;
    }
    const int rc = trace_directory(tree, inode->parent);
    if (rc != ERR_NOT_FOUND) {
        return rc;
    }
    return trace_directory(tree, orphan.directory);
}

int fs_scope_check(struct fs_tree *tree, const struct fs_inode *inode) {
    if (!fs_has_scope(tree->request)) {
        return 0;
    }
    TRY(fs_scope_resolve(tree));
    if (inode->links == 0) {
        return trace_orphan(tree, inode);
    }
    if (fs_is_directory(inode)) {
        return trace_directory(tree, inode->number);
    }
    return trace_file(tree, inode->number);
}

int fs_scope_keep(struct fs_tree *tree, struct fs_inode *orphan) {
    if (!fs_has_scope(tree->request)) {
        return 0;
    }
    int rc = trace_orphan(tree, orphan);
    if (rc == 0) {
        rc = trace_directory(tree, orphan->parent);
        if (rc == ERR_NOT_FOUND) {
            orphan->parent = tree->scope;
            return 0;
        }
    }
    return fs_is_refusal(rc) ? ERR_NOT_FOUND : rc;
}
