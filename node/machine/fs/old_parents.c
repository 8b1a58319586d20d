/* Undo gives the missing directories above a file their last modes and owners, so that no other user gains access. */
#include "crypto/errors.h"
#include "node/machine/fs/paths_internal.h"
#include "crypto/check.h"

static int copy_directory(struct fs_tree *tree, const struct fs_inode *from, struct fs_inode *to) {
    struct fs_description description;
    struct buf space;
    CHECK(fs_is_directory(from) && fs_is_directory(to));
    TRY(fs_directory_copy(tree, from, to));
    buf_init(&space, FS_XATTR_VALUE_MAX);
    int rc = fs_description_copy(tree, from, &space, &description);
    if (rc != 0) {
        goto done;
    }
    if (description.standing != FS_IMPLIED) {
        description.standing = FS_NAMED;
    }
    rc = fs_description_set(tree, to, &description);
done:
    buf_release(&space);
    return rc;
}

/* Leaves the inode 0 if the search has found no directory. */
static int accept_absence(int rc, struct fs_inode *found) {
    if (rc != 0 || !fs_is_directory(found)) {
        *found = (struct fs_inode){0};
    }
    return ignore_not_found(rc);
}

/* The directory that held the file may have been renamed, and another one may have had its path since. The new one then
 * allows only what both have allowed. One that was only implied by a put may have left no trace. */
static int restore_parent(struct fs_tree *tree, struct fs_place *at, const struct fs_inode *old) {
    const struct space_bytes path = {at->key.bytes, at->rest};
    struct fs_inode holder, removed;
    int rc = fs_orphan_ancestor(tree, old, at->missing + 1, &holder);
    TRY(accept_absence(rc, &holder));
    rc = fs_old_find(tree, path, &(const struct fs_version){0}, &removed);
    TRY(accept_absence(rc, &removed));
    const struct fs_inode *model = holder.number != 0 ? &holder : &removed;
    if (model->number == 0) {
        return 0;
    }

    TRY(copy_directory(tree, model, &at->directory));
    if (removed.number == model->number) {
        TRY(fs_orphan_discard(tree, &removed));
    } else if (removed.number != 0) {
        at->directory.mode &= removed.mode | ~0777u;
    }
    return fs_inode_put(tree, &at->directory);
}

int fs_parents_restore(struct fs_tree *tree, struct fs_place *at, const struct fs_inode *old) {
    while (fs_has_history(tree) && at->missing > 0) {
        TRY(fs_place_make_one(tree, at, &(const struct attributes){0}));
        TRY(restore_parent(tree, at, old));
    }
    return 0;
}
