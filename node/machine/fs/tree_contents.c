/* Lists the files of a tree, of its snapshots, and those that it keeps for undo; see contents.h. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/machine/contents.h"
#include "node/machine/fs/fs_internal.h"

#define PATH_BYTES_MAX (1u << 20) /* It also ends a cycle of directories. */
#define OWNER_ONLY 0700u

struct contents_level {
    struct row_key at; /* of the last entry */
    size_t path_size;
};

struct tree_contents {
    struct fs_tree tree;
    struct fs_request request;
    const struct contents_visitor *visitor;
    struct contents_inode item;
    struct fs_snapshot snapshot;
    struct buf path, xattr_names;
    struct buf levels; /* of struct contents_level: the directories that are being read */
};

static int set_path(struct tree_contents *c, size_t kept, const void *name, size_t size) {
    c->path.size = kept;
    buf_append(&c->path, name, size);
    buf_append(&c->path, "", 1);
    TRY(c->path.error);
    c->path.size--;
    c->item.path = (const char *)c->path.bytes;
    return 0;
}

static int visit_xattrs(struct tree_contents *c) {
    buf_clear(&c->xattr_names);
    TRY(fs_xattr_names(&c->tree, c->item.inode.number, &c->xattr_names));
    TRY(c->xattr_names.error);
    for (size_t at = 0; at < c->xattr_names.size;) {
        const char *name = (const char *)c->xattr_names.bytes + at;
        struct slice value;
        TRY(fs_xattr_get(&c->tree, &c->item.inode, (struct space_bytes){(const uint8_t *)name, strlen(name)}, &value));
        c->visitor->xattr(c->visitor->ctx, name, value);
        at += strlen(name) + 1;
    }
    return 0;
}

static int visit_blocks(struct tree_contents *c) {
    for (uint64_t index = 0;; index++) {
        struct fs_block block;
        const int rc = fs_block_next(&c->tree, c->item.inode.number, &index);
        if (rc != 0 || index >= (c->item.inode.size + FS_BLOCK - 1) / FS_BLOCK) {
            return ignore_not_found(rc);
        }
        TRY(fs_block_get(&c->tree, c->item.inode.number, index, &block));
        c->visitor->block(c->visitor->ctx, index, &block);
        txn_forget(c->tree.txn);
    }
}

static int visit_item(struct tree_contents *c) {
    TRY(visit_xattrs(c));
    TRY(visit_blocks(c));
    c->visitor->inode(c->visitor->ctx, &c->item);
    txn_forget(c->tree.txn);
    return 0;
}

static int enter_directory(struct tree_contents *c) {
    struct contents_level level = {.path_size = c->path.size};
    fs_key_of(&c->tree, FS_TAG_ENTRY, c->item.inode.number, &level.at);
    buf_append(&c->levels, &level, sizeof(level));
    TRY(c->levels.error);
    return visit_item(c);
}

static bool is_unchanged_since_snapshot(struct tree_contents *c) {
    struct fs_inode now;
    c->request.snapshot = 0;
    const int rc = fs_inode_find(&c->tree, c->item.inode.number, &now);
    c->request.snapshot = c->item.snapshot->epoch;
    return rc == 0 && now.links > 0 && now.content == c->item.inode.content;
}

static int visit_next_entry(struct tree_contents *c) {
    struct contents_level *level = (void *)(c->levels.bytes + c->levels.size - sizeof(*level));
    const size_t prefix = c->tree.base.size + 1 + sizeof(uint64_t);
    fs_key_add(&level->at, "\1", 1); /* the least later name */
    int rc = fs_row_seek(&c->tree, prefix, &level->at);
    if (rc != 0) {
        c->levels.size -= sizeof(*level);
        return ignore_not_found(rc);
    }
    if (!fs_key_can_grow(&level->at)) {
        return ERR_CORRUPT;
    }
    rc = fs_entry_get(&c->tree, &level->at, &c->item.inode);
    if (rc != 0) {
        return ignore_not_found(rc);
    }

    TRY(set_path(c, level->path_size, level->at.bytes + prefix, level->at.size - prefix));
    if (fs_is_directory(&c->item.inode)) {
        return enter_directory(c);
    }
    if (c->item.snapshot && is_unchanged_since_snapshot(c)) {
        return 0;
    }
    return visit_item(c);
}

static int visit_from_root(struct tree_contents *c, const char *path) {
    TRY(set_path(c, 0, path, strlen(path)));
    TRY(fs_inode_find(&c->tree, FS_ROOT, &c->item.inode));
    TRY(enter_directory(c));
    while (c->levels.size > 0) {
        TRY(visit_next_entry(c));
    }
    return 0;
}

/* Its former directories may have hidden it, so it gets one that only its owner can enter. */
static int visit_orphan(struct tree_contents *c, uint64_t number) {
    char path[NAME_TEXT_MAX + 1];
    struct fs_orphan orphan;
    struct fs_inode inode;
    TRY(fs_inode_find(&c->tree, number, &inode));
    if (fs_is_directory(&inode) || fs_orphan_is_discarded(&inode) || inode.size == 0) {
        return 0;
    }
    TRY(fs_orphan_get(&c->tree, &inode, &orphan));
    if (orphan.name.size == 0) {
        return 0;
    }
    (void)snprintf(path, sizeof(path), "%s/.removed-%" PRIu64 "/", c->tree.name->bucket, number);
    TRY(set_path(c, 0, path, strlen(path)));
    c->item.inode = (struct fs_inode){.mode = FS_DIRECTORY | OWNER_ONLY, .uid = inode.uid, .gid = inode.gid};
    c->visitor->inode(c->visitor->ctx, &c->item);

    TRY(set_path(c, c->path.size, orphan.name.bytes, orphan.name.size));
    c->item.inode = inode;
    return visit_item(c);
}

static int visit_orphans(struct tree_contents *c) {
    struct row_key at;
    fs_key(&c->tree, FS_TAG_ORPHAN, &at);
    const size_t prefix = at.size;
    c->item.age = CONTENTS_UNDO;
    for (;;) {
        const int rc = fs_plain_seek(&c->tree, prefix, &at, NULL);
        if (rc != 0) {
            return ignore_not_found(rc);
        }
        if (at.size != prefix + 2 * sizeof(uint64_t)) {
            return ERR_CORRUPT;
        }
        TRY(ignore_not_found(visit_orphan(c, get_u64(at.bytes + at.size - sizeof(uint64_t)))));
        fs_key_add(&at, "", 1);
    }
}

static int visit_snapshots(struct tree_contents *c) {
    struct fs_snapshot *snapshot = &c->snapshot;
    char path[NAME_TEXT_MAX + 1];
    TRY(fs_snapshots(&c->tree));
    TRY(c->tree.data.error);
    struct rows_reader rows = fs_rows(&fs_snapshot_schema, fs_bytes_of(&c->tree.data), c->tree.response.number);
    c->item = (struct contents_inode){.age = CONTENTS_RETAINED, .snapshot = snapshot};
    for (uint64_t i = 0; i < c->tree.response.number; i++) {
        TRY(rows_next(&rows, snapshot));
        if (c->visitor->wants_snapshot(c->visitor->ctx, c->tree.name->bucket, snapshot)) {
            c->request.snapshot = snapshot->epoch;
            (void)snprintf(path, sizeof(path), "%s/.snapshot-%s/", c->tree.name->bucket, snapshot->name);
            TRY(visit_from_root(c, path));
        }
    }
    return 0;
}

static int visit_all(struct tree_contents *c) {
    char path[NAME_BUCKET_MAX + 2];
    (void)snprintf(path, sizeof(path), "%s/", c->tree.name->bucket);
    TRY(visit_from_root(c, path));
    TRY(visit_orphans(c));
    return visit_snapshots(c);
}

int contents_each_inode(struct txn *txn, const struct name *tree, const struct contents_visitor *visitor) {
    struct tree_contents c = {.visitor = visitor};
    TRY(fs_tree_init(&c.tree, txn, tree, &c.request));
    buf_init(&c.path, PATH_BYTES_MAX);
    buf_init(&c.xattr_names, FS_XATTR_BYTES_MAX);
    buf_init(&c.levels, PATH_BYTES_MAX / 2 * sizeof(struct contents_level));
    const int rc = visit_all(&c);
    buf_release(&c.levels);
    buf_release(&c.xattr_names);
    buf_release(&c.path);
    fs_tree_release(&c.tree);
    return rc;
}
