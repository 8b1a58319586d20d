/* The entries of directories. The name of a subdirectory is stored with a slash, so that a depth-first walk yields
 * paths in the order of an S3 listing. */
#include <string.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/machine/fs/fs_internal.h"
#include "crypto/check.h"

#define DEPTH_MAX 16384 /* of a directory into which another is moved */

/* The special file types of stat(2). */
#define TYPE_FIFO 0010000u
#define TYPE_CHARACTER 0020000u
#define TYPE_BLOCK 0060000u
#define TYPE_SOCKET 0140000u

/* A name in a directory, and its inode if it has one. */
struct fs_link {
    struct fs_inode directory;
    struct space_bytes name;
    struct fs_inode inode;
};

static void entry_key(const struct fs_tree *tree, uint64_t directory, struct space_bytes name, bool of_directory,
                      struct row_key *out) {
    fs_key_of(tree, FS_TAG_ENTRY, directory, out);
    fs_key_add(out, name.bytes, name.size);
    if (of_directory) {
        fs_key_add(out, "/", 1);
    }
}

/* Reads the inode of an entry. Without an intact copy of its row, a command gets a stand-in, so that the entry can be
 * removed. */
int fs_entry_get(const struct fs_tree *tree, const struct row_key *key, struct fs_inode *out) {
    struct slice value;
    CHECK(key->bytes[tree->base.size] == FS_TAG_ENTRY);
    TRY(fs_row_get(tree, key, &value));
    if (value.size != sizeof(out->number)) {
        return ERR_CORRUPT;
    }

    const uint64_t number = get_u64(value.bytes);
    int rc = fs_inode_find(tree, number, out);
    if (rc == ERR_NOT_FOUND && !txn_skips_corrupt(tree->txn)) {
        rc = ERR_CORRUPT;
    }
    const bool is_removal = tree->context && tree->request->op == FS_REMOVE;
    if (rc == 0 || !is_removal) {
        return rc;
    }
    TRY(apply_ignore_corruption(tree->context, rc));
    const bool is_directory = key->bytes[key->size - 1] == '/';
    *out = (struct fs_inode){.number = number, .mode = is_directory ? FS_DIRECTORY : FS_FILE, .links = 1};
    return 0;
}

int fs_is_empty(const struct fs_tree *tree, const struct fs_inode *directory, bool *ret_empty) {
    struct row_key at;
    CHECK(tree->request->snapshot == 0); /* A seek in a snapshot also finds later entries. */
    fs_key_of(tree, FS_TAG_ENTRY, directory->number, &at);
    const int rc = fs_row_seek(tree, at.size, &at);
    *ret_empty = rc == ERR_NOT_FOUND;
    return ignore_not_found(rc);
}

int fs_directory_get(struct fs_tree *tree, uint64_t number, struct fs_inode *out) {
    TRY(fs_inode_get(tree, number, out));
    if (!fs_is_directory(out)) {
        return ERR_FS_NOT_DIRECTORY;
    }
    if (out->links == 0) {
        return ERR_FS_NO_ENTRY;
    }
    return 0;
}

static int link_get(struct fs_tree *tree, uint64_t directory, struct space_bytes name, struct fs_link *out) {
    struct row_key key;
    *out = (struct fs_link){.name = name};
    if (!fs_name_valid(name)) {
        return ERR_FS_INVALID;
    }
    TRY(fs_directory_get(tree, directory, &out->directory));
    entry_key(tree, directory, name, false, &key);
    int rc = fs_entry_get(tree, &key, &out->inode);
    if (rc == ERR_NOT_FOUND) {
        entry_key(tree, directory, name, true, &key);
        rc = fs_entry_get(tree, &key, &out->inode);
    }
    return ignore_not_found(rc);
}

/* These two are link_get for the request's name. */
static int link_expect_present(struct fs_tree *tree, struct fs_link *out) {
    TRY(link_get(tree, tree->request->inode, tree->request->name, out));
    if (out->inode.number == 0) {
        return ERR_FS_NO_ENTRY;
    }
    return 0;
}

static int link_expect_absent(struct fs_tree *tree, struct fs_link *out) {
    TRY(link_get(tree, tree->request->inode, tree->request->name, out));
    if (out->inode.number != 0) {
        return ERR_FS_EXISTS;
    }
    return 0;
}

/* These two adjust the link count of the directory, but not that of the inode. */
static int entry_add(struct fs_tree *tree, struct fs_inode *directory, struct space_bytes name,
                     struct fs_inode *inode) {
    struct row_key key;
    CHECK(fs_is_directory(directory));
    CHECK(fs_name_valid(name));
    inode->parent = 0;
    if (fs_is_directory(inode)) {
        inode->parent = directory->number;
        directory->links++;
        TRY(fs_directory_named(tree, inode, name));
    }
    if (fs_is_directory(inode) && inode->moves > 0) {
        TRY(fs_inode_report(tree, fs_path_lease(name)));
    }
    entry_key(tree, directory->number, name, fs_is_directory(inode), &key);
    fs_note_entry(tree, directory->number, name, fs_is_directory(inode));
    return fs_entry_put(tree, &key, inode->number);
}

static int entry_remove(struct fs_tree *tree, struct fs_inode *directory, struct space_bytes name,
                        struct fs_inode *inode) {
    struct row_key key;
    CHECK(fs_is_directory(directory));
    if (fs_is_directory(inode) && directory->links > 2) {
        directory->links--;
    }
    if (fs_is_directory(inode)) {
        TRY(fs_inode_report(tree, fs_path_lease(name)));
    }
    inode->moves++;
    fs_note_entry(tree, directory->number, name, fs_is_directory(inode));
    entry_key(tree, directory->number, name, fs_is_directory(inode), &key);
    return fs_entry_delete(tree, &key, inode->number);
}

static int directory_changed(struct fs_tree *tree, struct fs_inode *directory) {
    CHECK(fs_is_directory(directory));
    TRY(fs_history_note_change(tree, directory));
    directory->content++;
    directory->modified_ns = tree->request->now_ns;
    return fs_inode_changed(tree, directory);
}

/* ---- queries ---- */

int fs_lookup(struct fs_tree *tree) {
    struct fs_link link;
    const bool is_reference_id = tree->request->inode == 0 && tree->request->name.size == (size_t)2 * VERSION_SIZE;
    if (is_reference_id) {
        return fs_find_user(tree);
    }
    const int rc = link_expect_present(tree, &link);
    if (tree->request->holder != 0 || tree->request->snapshot != 0) {
        tree->response.directory = link.directory;
    }
    tree->response.inode = link.inode;
    return rc;
}

/* ---- adding names ---- */

bool fs_is_link_target(struct space_bytes target) {
    return target.size > 0 && target.size <= FS_TARGET_MAX && !memchr(target.bytes, 0, target.size);
}

static bool is_valid_inode(const struct fs_request *request) {
    const uint32_t type = request->set.mode & FS_TYPE;
    const bool is_special = type == TYPE_FIFO || type == TYPE_CHARACTER || type == TYPE_BLOCK || type == TYPE_SOCKET;
    if (type == FS_SYMLINK) {
        return fs_is_link_target(request->data);
    }
    return request->data.size == 0 && (type == FS_FILE || type == FS_DIRECTORY || is_special);
}

static struct fs_inode inode_new(const struct fs_tree *tree, const struct fs_inode *directory) {
    const struct fs_request *request = tree->request;
    struct fs_inode inode = {.number = tree->head.next_inode,
                             .mode = request->set.mode & (FS_TYPE | FS_PERMISSIONS),
                             .uid = request->set.uid,
                             .gid = request->set.gid,
                             .links = 1,
                             .device = request->offset,
                             .size = request->data.size,
                             .accessed_ns = request->now_ns,
                             .modified_ns = request->now_ns,
                             .content = 1};
    if (directory->mode & FS_SET_GROUP) {
        inode.gid = directory->gid;
    }
    if (fs_is_directory(&inode)) {
        inode.links = 2;
        inode.mode |= directory->mode & FS_SET_GROUP;
    }
    return inode;
}

int fs_create(struct fs_tree *tree) {
    const struct space_bytes target = tree->request->data;
    struct bucket_value *bucket = &tree->partition.value;
    struct fs_link link;
    if (!is_valid_inode(tree->request)) {
        return ERR_FS_INVALID;
    }
    TRY(link_expect_absent(tree, &link));
    if (bucket->count.names >= FS_INODES_MAX) {
        return ERR_FS_NO_SPACE;
    }
    if (!bucket_within_quota(&bucket->settings, &bucket->count, true, target.size)) {
        return ERR_FS_OVER_QUOTA;
    }

    link.inode = inode_new(tree, &link.directory);
    if (!(tree->request->flags & FS_NO_INHERITANCE)) {
        TRY(fs_acls_inherit(tree, &link.directory, (uint32_t)tree->request->length, &link.inode));
    }
    tree->head.next_inode++;
    bucket->count.names++;
    if (target.size > 0) {
        CHECK((link.inode.mode & FS_TYPE) == FS_SYMLINK);
        fs_patches_write(&tree->patches, 0, target.bytes, (uint32_t)target.size);
        TRY(tree->patches.error);
        TRY(fs_block_set(tree, &link.inode, 0, &(const struct fs_block){.patches = fs_bytes_of(&tree->patches)}));
    }
    TRY(entry_add(tree, &link.directory, link.name, &link.inode));
    TRY(fs_inode_changed(tree, &link.inode));
    TRY(directory_changed(tree, &link.directory));
    tree->response.inode = link.inode;
    tree->response.directory = link.directory;
    return 0;
}

int fs_link(struct fs_tree *tree) {
    struct fs_inode *inode = &tree->response.inode;
    struct fs_link link;
    TRY(link_expect_absent(tree, &link));
    TRY(fs_inode_get(tree, tree->request->to_inode, inode));
    if (fs_is_directory(inode)) {
        return ERR_FS_IS_DIRECTORY;
    }
    if (inode->links == 0) {
        return ERR_FS_NO_ENTRY;
    }
    if (inode->links >= FS_LINKS_MAX) {
        return ERR_FS_TOO_MANY_LINKS;
    }

    inode->links++;
    TRY(entry_add(tree, &link.directory, link.name, inode));
    TRY(fs_inode_changed(tree, inode));
    TRY(directory_changed(tree, &link.directory));
    tree->response.directory = link.directory;
    return 0;
}

int fs_entry_link(struct fs_tree *tree, uint64_t directory, struct space_bytes name, struct fs_inode *inode) {
    struct fs_inode parent;
    CHECK(inode->links > 0);
    TRY(fs_directory_get(tree, directory, &parent));
    TRY(entry_add(tree, &parent, name, inode));
    TRY(fs_inode_changed(tree, inode));
    return directory_changed(tree, &parent);
}

/* ---- removing names ---- */

/* Refuses unless the inode is of the expected kind, and no directory with entries. */
static int check_removal(struct fs_tree *tree, const struct fs_inode *inode, bool of_directory) {
    bool is_empty = true;
    if (fs_is_directory(inode) != of_directory) {
        return of_directory ? ERR_FS_NOT_DIRECTORY : ERR_FS_IS_DIRECTORY;
    }
    if (of_directory) {
        TRY(fs_is_empty(tree, inode, &is_empty));
    }
    if (!is_empty) {
        return ERR_FS_NOT_EMPTY;
    }
    return 0;
}

static int unlink_inode(struct fs_tree *tree, struct fs_inode *directory, struct space_bytes name,
                        struct fs_inode *inode) {
    CHECK(inode->number != 0);
    TRY(entry_remove(tree, directory, name, inode));
    if (fs_is_directory(inode) || inode->links <= 1) {
        TRY(fs_orphan_add(tree, inode, directory->number, name));
    } else {
        inode->links--;
    }
    return fs_inode_changed(tree, inode);
}

/* Removes an entry whose only copy is corrupt, because it makes the whole directory unreadable. The entry's inode is
 * unknown, and so is never deleted. */
static int remove_corrupt_entry(struct fs_tree *tree) {
    static const uint32_t types[] = {FS_FILE, FS_DIRECTORY};
    struct fs_inode *directory = &tree->response.directory;
    CHECK(tree->context->effects->alone);

    TRY(fs_directory_get(tree, tree->request->inode, directory));
    for (size_t i = 0; i < COUNT_OF(types); i++) {
        struct fs_inode unknown = {.mode = types[i]};
        struct row_key key;
        struct slice value;
        entry_key(tree, directory->number, tree->request->name, fs_is_directory(&unknown), &key);
        if (txn_get(tree->txn, TABLE_FS_IN_HARD, row_key_slice(&key), &value) == ERR_DAMAGED) {
            machine_count_subtract(&tree->partition.value.count.names, 1);
            TRY(entry_remove(tree, directory, tree->request->name, &unknown));
            return directory_changed(tree, directory);
        }
    }
    return ERR_DAMAGED;
}

int fs_remove(struct fs_tree *tree) {
    struct fs_link link;
    const int rc = link_expect_present(tree, &link);
    if (apply_tolerates_corruption(tree->context, rc)) {
        return remove_corrupt_entry(tree);
    }
    if (rc != 0) {
        return rc;
    }
    TRY(check_removal(tree, &link.inode, tree->request->flags & FS_OF_DIRECTORY));

    TRY(unlink_inode(tree, &link.directory, link.name, &link.inode));
    TRY(directory_changed(tree, &link.directory));
    tree->response.inode = link.inode;
    tree->response.directory = link.directory;
    return 0;
}

/* Refuses to move a directory below itself, which would cut it off from the root. */
static int check_move(struct fs_tree *tree, const struct fs_link *moved, const struct fs_inode *into) {
    struct fs_inode at = *into;
    CHECK(fs_is_directory(into));
    if (!fs_is_directory(&moved->inode)) {
        return 0;
    }

    for (uint32_t depth = 0; at.number != FS_ROOT && at.number != moved->directory.number; depth++) {
        if (depth == DEPTH_MAX) {
            return ERR_FS_TOO_DEEP;
        }
        if (at.number == moved->inode.number) {
            return ERR_FS_INVALID;
        }
        const int rc = fs_inode_find(tree, at.parent, &at);
        if (rc != 0) {
            return rc == ERR_NOT_FOUND ? ERR_CORRUPT : rc;
        }
    }
    return 0;
}

static int check_rename(struct fs_tree *tree, const struct fs_link *from, const struct fs_link *to) {
    const uint32_t flags = tree->request->flags;
    const bool is_taken = to->inode.number != 0;
    bool may_replace;
    if (is_taken && (flags & FS_NO_REPLACE)) {
        return ERR_FS_EXISTS;
    }
    if (!is_taken && (flags & FS_EXCHANGE)) {
        return ERR_FS_NO_ENTRY;
    }

    TRY(check_move(tree, from, &to->directory));
    if (!is_taken || to->inode.number == from->inode.number) {
        return 0;
    }
    if (flags & FS_EXCHANGE) {
        return check_move(tree, to, &from->directory);
    }
    TRY(fs_may_replace_by(tree, &to->inode, &from->inode, &may_replace));
    TRY(check_removal(tree, &to->inode, fs_is_directory(&from->inode)));
    if (!may_replace) {
        return ERR_FS_INVALID;
    }
    return 0;
}

int fs_rename(struct fs_tree *tree) {
    struct fs_link from, to;
    TRY(link_expect_present(tree, &from));
    TRY(link_get(tree, tree->request->to_inode, tree->request->to_name, &to));
    TRY(check_rename(tree, &from, &to));
    if (to.inode.number == from.inode.number) {
        return 0;
    }

    /* Within one directory, all changes must go to the same copy of its inode. */
    const bool is_same_directory = to.directory.number == from.directory.number;
    struct fs_inode *target = is_same_directory ? &from.directory : &to.directory;
    TRY(entry_remove(tree, &from.directory, from.name, &from.inode));
    if (tree->request->flags & FS_EXCHANGE) {
        CHECK(to.inode.number != 0);
        TRY(entry_remove(tree, target, to.name, &to.inode));
        TRY(entry_add(tree, &from.directory, from.name, &to.inode));
        TRY(fs_inode_changed(tree, &to.inode));
    } else if (to.inode.number != 0) {
        TRY(unlink_inode(tree, target, to.name, &to.inode));
    }

    TRY(entry_add(tree, target, to.name, &from.inode));
    TRY(fs_inode_changed(tree, &from.inode));
    TRY(directory_changed(tree, &from.directory));
    if (!is_same_directory) {
        TRY(directory_changed(tree, target));
    }
    tree->response = (struct fs_response){.inode = from.inode, .directory = *target, .replaced = to.inode};
    return 0;
}
