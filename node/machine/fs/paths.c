/* FS_PATH_READ and FS_PATH_CHANGE. A change checks everything first, and then runs the handlers by inode. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/fs/paths_internal.h"
#include "crypto/check.h"

#define PURGE_MAX FS_PAGE_MAX /* old versions that one command discards */

static int respond_with(struct fs_tree *tree, struct fs_inode inode) {
    CHECK(tree->data.size == 0);
    tree->response = (struct fs_response){0};
    return fs_object_add(tree, &inode, NULL, (struct fs_object){0}, false);
}

static bool is_current(const struct fs_place *at, const struct fs_version *version) {
    return at->exists && (fs_version_is_blank(version) || fs_version_is(version, &at->inode));
}

/* Refuses a version that is not the current or an old one of the key. An inode number alone gives no access. */
static int version_get(struct fs_tree *tree, const struct fs_path_request *request, const struct fs_place *at,
                       struct fs_inode *out) {
    *out = at->inode;
    if (is_current(at, &request->version)) {
        return 0;
    }
    if (tree->has_records && !at->exists && fs_is_stand_in(at->key)) {
        return ERR_FS_TOO_DEEP;
    }
    if (request->as_object || fs_version_is_blank(&request->version)) {
        return ERR_FS_NO_ENTRY;
    }
    const int rc = fs_old_find(tree, request->key, &request->version, out);
    if (rc == ERR_NOT_FOUND) {
        return ERR_FS_NO_ENTRY;
    }
    return rc;
}

static int request_decode(const struct fs_tree *tree, struct fs_path_request *out) {
    const struct space_bytes data = tree->request->data;
    if (schema_decode(&fs_path_request_schema, data.bytes, data.size, out) != 0) {
        return ERR_FS_INVALID;
    }
    return 0;
}

int fs_path_read(struct fs_tree *tree) {
    struct fs_path_request request;
    struct fs_place at;
    struct fs_inode inode;
    if (tree->request->snapshot != 0) {
        return ERR_FS_INVALID;
    }

    TRY(request_decode(tree, &request));
    tree->has_records = request.has_records;
    if (request.action == FS_PATH_LIST) {
        return fs_path_list(tree, &request);
    }
    if (request.action == FS_PATH_LIST_OLD) {
        return fs_old_list(tree, &request);
    }
    TRY(fs_place_find(tree, request.key, FS_NAMES_LITERAL, &at));
    TRY(version_get(tree, &request, &at, &inode));
    return fs_object_add(tree, &inode, &(const struct fs_route){at.key, at.is_escaped}, (struct fs_object){0}, true);
}

/* ---- checks ---- */

static int check_condition(const struct fs_path_request *request, const struct fs_place *at) {
    if (request->condition == FS_IF_ABSENT && at->exists) {
        return ERR_FS_EXISTS;
    }
    if (request->condition == FS_IF_MATCH && !(at->exists && fs_version_is(&request->match, &at->inode))) {
        return ERR_FS_EXISTS;
    }
    return 0;
}

/* Refuses unless the key can get an inode with so many bytes. One that is not `added` is counted already. */
static int check_target(const struct fs_tree *tree, const struct fs_path_request *request, const struct fs_place *at,
                        bool added, uint64_t bytes) {
    const struct bucket_value *bucket = &tree->partition.value;
    TRY(at->obstacle);
    TRY(check_condition(request, at));

    /* A replaced file frees its inode and its bytes only if this is its last link. */
    const bool replaces = at->inode.number != 0 && (at->of_directory || at->inode.links == 1);
    uint64_t names = at->missing;
    if (replaces) {
        bytes = saturating_sub(bytes, at->inode.stored);
    } else if (added) {
        names++;
    }
    if (bucket->count.names + names > FS_INODES_MAX) {
        return ERR_FS_NO_SPACE;
    }

    struct bucket_count held = bucket->count;
    held.names += saturating_sub(names, 1); /* The check of the quota adds the last name. */
    if (!bucket_within_quota(&bucket->settings, &held, names > 0, bytes)) {
        return ERR_FS_OVER_QUOTA;
    }
    return 0;
}

/* ---- adding keys ---- */

/* Restarts the history unless the inode that has lost the key is now an old version with its date. */
static int note_unlink(struct fs_tree *tree, const struct fs_place *at) {
    struct fs_inode newest;
    if (!fs_has_history(tree)) {
        return 0;
    }
    const int rc = fs_old_find(tree, at->key, &(const struct fs_version){0}, &newest);
    TRY(apply_ignore_corruption(tree->context, ignore_not_found(rc)));
    if (rc != 0 || newest.number != at->inode.number) {
        fs_history_restart(tree);
    }
    return fs_history_note_change(tree, &at->inode);
}

static int unlink_key(struct fs_tree *tree, const struct fs_place *at) {
    const struct fs_request removal = {.op = FS_REMOVE,
                                       .flags = at->of_directory ? FS_OF_DIRECTORY : 0,
                                       .inode = at->directory.number,
                                       .name = fs_name_bytes(&at->name)};
    CHECK(at->inode.number != 0 && at->obstacle == 0);
    TRY(fs_run(tree, fs_remove, removal));
    return note_unlink(tree, at);
}

/* Gives an orphan the key, in place of the file that has it. */
static int link_key(struct fs_tree *tree, struct fs_place *at, const struct attributes *owner, struct fs_inode *inode) {
    CHECK(!at->of_directory);
    if (at->inode.number != 0) {
        TRY(unlink_key(tree, at));
    } else {
        TRY(fs_place_make(tree, at, owner));
    }
    CHECK(at->missing == 0);
    TRY(fs_orphan_adopt(tree, inode));
    return fs_entry_link(tree, at->directory.number, fs_name_bytes(&at->name), inode);
}

static int path_begin(struct fs_tree *tree, const struct fs_path_request *request, struct fs_place *at) {
    if (at->of_directory) {
        return ERR_FS_INVALID;
    }
    TRY(at->obstacle);
    TRY(check_condition(request, at));
    return fs_orphan_create(tree, FS_DEFAULT_FILE, &tree->response.inode);
}

static int write_small_file(struct fs_tree *tree, struct space_bytes content, struct fs_inode *out) {
    struct buf patches;
    TRY(fs_orphan_create(tree, FS_DEFAULT_FILE, out));
    if (content.size == 0) {
        return 0;
    }
    out->size = content.size;
    buf_init(&patches, FS_PATCHES_SIZE_MAX);
    fs_patches_write(&patches, 0, content.bytes, (uint32_t)content.size);
    int rc = patches.error;
    if (rc == 0) {
        rc = fs_block_set(tree, out, 0, &(const struct fs_block){.patches = fs_bytes_of(&patches)});
    }
    buf_release(&patches);
    return rc;
}

static bool puts_symlink(const struct fs_path_request *request) {
    return (request->attributes.mode & FS_TYPE) == FS_SYMLINK;
}

static int check_file_put(const struct fs_tree *tree, const struct fs_path_request *request, const struct fs_place *at,
                          const struct fs_inode *inode) {
    const enum bucket_form form = bucket_file_of(&request->attributes.system, inode->stored).form;
    bool may_replace;
    TRY(fs_may_replace(tree, &at->inode, form, &may_replace));
    if (inode->links > 0) {
        return ERR_FS_NO_INODE;
    }
    if (puts_symlink(request) && !fs_is_link_target(request->content)) {
        return ERR_FS_TOO_LARGE;
    }

    TRY(check_target(tree, request, at, true, inode->stored));
    if (!may_replace) {
        return ERR_FS_PLAIN_TEXT;
    }
    if (!puts_symlink(request) && request->content.size > 0 && !fs_takes_small_files(tree)) {
        return ERR_FS_FOLD;
    }
    return 0;
}

/* The inode that has the key, or else the deepest directory on its path. */
static const struct fs_inode *nearest_inode(const struct fs_place *at) {
    return at->inode.number != 0 ? &at->inode : &at->directory;
}

static int put_file(struct fs_tree *tree, const struct fs_path_request *request, struct fs_place *at,
                    struct fs_description *description) {
    struct fs_inode inode = {.stored = request->content.size};
    if (request->inode != 0) {
        TRY(fs_file_get(tree, request->inode, &inode));
    }
    TRY(check_file_put(tree, request, at, &inode));

    if (request->inode == 0) {
        TRY(write_small_file(tree, request->content, &inode));
    }
    TRY(fs_history_note_put(tree, at));
    inode.uid = nearest_inode(at)->uid;
    inode.gid = nearest_inode(at)->gid;
    if (puts_symlink(request)) {
        inode.mode = FS_SYMLINK;
    } else if ((at->inode.mode & FS_TYPE) == FS_FILE) { /* A private file stays private. */
        inode.mode = at->inode.mode & (FS_TYPE | 0777u);
        TRY(fs_acls_copy(tree, &at->inode, &inode));
    } else {
        inode.mode = FS_DEFAULT_FILE;
        TRY(fs_acls_inherit(tree, &at->directory, FS_DEFAULT_UMASK, &inode));
    }
    inode.accessed_ns = inode.modified_ns = tree->request->now_ns;
    TRY(fs_attributes_put(tree, at, &description->attributes, &inode));
    TRY(fs_description_set(tree, &inode, description));
    TRY(link_key(tree, at, &request->attributes, &inode));
    return respond_with(tree, inode);
}

static bool differ_only_in_time(const struct fs_tree *tree, const struct attributes *a, const struct attributes *b) {
    const uint32_t ignored = METADATA_ACL_FLAGS | (tree->has_records ? METADATA_MORE_XATTRS : 0);
    return a->mode != 0 && ((a->mode ^ b->mode) & ~ignored) == 0 && a->user_size == b->user_size &&
           (a->user_size == 0 || memcmp(a->user, b->user, a->user_size) == 0);
}

/* A put changes a directory in place. `sync` repeats it for each new modification time, which must not end the history,
 * so the directory then keeps its date. */
static int date_directory(struct fs_tree *tree, const struct fs_place *at, struct fs_description *description) {
    struct fs_description before;
    struct attributes shown;
    if (!at->exists || !fs_has_history(tree)) {
        return fs_history_note_put(tree, at);
    }
    TRY(fs_description_get(tree, &at->inode, &before));
    TRY(fs_attributes_of(tree, &at->inode, &before, &shown));
    TRY(fs_record_show(tree, &at->inode, &before, at->key, &shown));
    if (before.exists && before.standing == FS_NAMED && differ_only_in_time(tree, &shown, &description->attributes)) {
        description->stored_ms = before.stored_ms;
    } else {
        fs_history_restart(tree);
    }
    return 0;
}

/* The directory may exist already. `old` is NULL, or the removed directory whose mode and owner it gets. */
static int put_directory(struct fs_tree *tree, const struct fs_path_request *request, struct fs_place *at,
                         struct fs_description *description, const struct fs_inode *old) {
    CHECK(at->of_directory);
    if (request->inode != 0 || request->content.size > 0) {
        return ERR_FS_INVALID;
    }
    TRY(check_target(tree, request, at, true, 0));

    if (old) {
        TRY(fs_parents_restore(tree, at, old));
    } else {
        TRY(date_directory(tree, at, description));
    }
    if (at->inode.number == 0) {
        at->missing++; /* The directory itself is created like one more parent. */
    }

    TRY(fs_place_make(tree, at, &description->attributes));
    struct fs_inode inode = *nearest_inode(at);
    CHECK(fs_is_directory(&inode));
    if (old) {
        fs_attributes_apply(&description->attributes, &inode);
        TRY(fs_directory_copy(tree, old, &inode));
    } else {
        TRY(fs_attributes_put(tree, at, &description->attributes, &inode));
    }
    TRY(fs_description_set(tree, &inode, description));
    TRY(fs_inode_changed(tree, &inode));
    return respond_with(tree, inode);
}

static int path_put(struct fs_tree *tree, const struct fs_path_request *request, struct fs_place *at) {
    struct fs_description description = {
        .stored_ms = tree->context->wall_ms, .digest = request->digest, .attributes = request->attributes};
    description.attributes.system.revision = 0;
    if (at->of_directory) {
        return put_directory(tree, request, at, &description, NULL);
    }
    return put_file(tree, request, at, &description);
}

static bool is_at_or_below(const struct fs_place *inner, const struct fs_place *outer) {
    const struct slice key = {inner->key.bytes, inner->key.size};
    const struct slice prefix = {outer->key.bytes, outer->key.size};
    if (outer->of_directory) {
        return slice_starts(key, prefix);
    }
    return slice_equal(key, prefix);
}

static int check_move(const struct fs_tree *tree, const struct fs_path_request *request, const struct fs_place *from,
                      const struct fs_place *to) {
    bool is_empty = true;
    bool may_replace;
    if (to->obstacle == 0 && to->of_directory && to->inode.number != 0) {
        TRY(fs_is_empty(tree, &to->inode, &is_empty));
    }
    TRY(fs_may_replace_by(tree, &to->inode, &from->inode, &may_replace));

    if (from->obstacle != 0 || from->inode.number == 0) {
        return ERR_FS_NO_ENTRY;
    }
    if (is_at_or_below(to, from)) {
        return ERR_FS_INVALID;
    }

    TRY(to->obstacle);
    if (to->of_directory != from->of_directory) {
        return ERR_FS_INVALID;
    }
    if (!is_empty) {
        return ERR_FS_EXISTS;
    }
    TRY(check_target(tree, request, to, false, 0));
    if (!may_replace) {
        return ERR_FS_PLAIN_TEXT;
    }
    return 0;
}

static int path_move(struct fs_tree *tree, const struct fs_path_request *request, struct fs_place *from) {
    struct fs_place to;
    TRY(fs_place_find(tree, request->to_key, from->is_escaped ? FS_NAMES_DECODED : FS_NAMES_LITERAL, &to));
    TRY(check_move(tree, request, from, &to));

    TRY(fs_place_make(tree, &to, &(const struct attributes){0}));
    if (to.inode.number == from->inode.number) { /* rename(2) would keep both links */
        TRY(unlink_key(tree, from));
    } else {
        const struct fs_request move = {.op = FS_RENAME,
                                        .inode = from->directory.number,
                                        .name = fs_name_bytes(&from->name),
                                        .to_inode = to.directory.number,
                                        .to_name = fs_name_bytes(&to.name)};
        TRY(fs_run(tree, fs_rename, move));
    }
    const struct fs_inode moved = tree->response.inode;
    TRY(fs_place_prune(tree, from));
    return respond_with(tree, moved);
}

/* ---- changing descriptions ---- */

static int update_description(struct fs_tree *tree, const struct fs_path_request *request, struct fs_place *at,
                              struct buf *space) {
    struct fs_inode *inode = &at->inode;
    struct fs_description description;
    TRY(fs_description_copy(tree, inode, space, &description));
    struct system_part system = description.attributes.system;
    if (request->if_revision && system.revision != request->attributes.system.revision) {
        return ERR_FS_EXISTS;
    }

    if (request->parts & UPDATE_SYSTEM) {
        system = request->attributes.system;
    }
    system.revision = description.attributes.system.revision + 1;
    if (request->parts & UPDATE_ATTRIBUTES) {
        description.attributes = request->attributes;
        TRY(fs_attributes_put(tree, at, &description.attributes, inode));
    }
    description.attributes.system = system;
    TRY(fs_description_set(tree, inode, &description));
    return fs_inode_changed(tree, inode);
}

static int path_update(struct fs_tree *tree, const struct fs_path_request *request, struct fs_place *at) {
    struct buf space;
    if (!is_current(at, &request->version)) {
        const int rc =
            request->may_be_undo ? fs_old_find(tree, request->key, &request->version, &at->inode) : ERR_NOT_FOUND;
        TRY(rc == ERR_NOT_FOUND ? ERR_FS_NO_ENTRY : rc);
    }
    buf_init(&space, FS_XATTR_VALUE_MAX);
    const int rc = update_description(tree, request, at, &space);
    buf_release(&space);
    if (rc != 0) {
        return rc;
    }
    return respond_with(tree, at->inode);
}

/* ---- removing and restoring keys ---- */

static int set_standing(struct fs_tree *tree, struct fs_inode *directory, enum fs_standing standing) {
    struct fs_description description;
    struct buf space;
    CHECK(fs_is_directory(directory));
    buf_init(&space, FS_XATTR_VALUE_MAX);
    int rc = fs_description_copy(tree, directory, &space, &description);
    if (rc != 0) {
        goto done;
    }
    description.standing = (uint8_t)standing;
    rc = fs_description_set(tree, directory, &description);
done:
    buf_release(&space);
    return rc;
}

/* A directory with entries only stops being a key, as in a flat bucket. */
static int remove_key(struct fs_tree *tree, struct fs_place *at, bool is_final) {
    bool is_empty = true;
    CHECK(at->exists);
    if (at->of_directory) {
        TRY(fs_is_empty(tree, &at->inode, &is_empty));
    }
    if (!is_empty) {
        fs_history_restart(tree);
        TRY(set_standing(tree, &at->inode, is_final ? FS_IMPLIED : FS_UNNAMED));
        return fs_inode_changed(tree, &at->inode);
    }
    TRY(unlink_key(tree, at));
    if (is_final && tree->response.inode.links == 0) {
        TRY(fs_orphan_discard(tree, &tree->response.inode));
    }
    return fs_place_prune(tree, at);
}

/* Discards the old versions of a key, and sets `more` if some may remain. */
static int purge(struct fs_tree *tree, struct space_bytes key, struct fs_inode *ret_last) {
    CHECK(!tree->response.more);
    for (uint32_t count = 0; count < PURGE_MAX; count++) {
        struct fs_inode old;
        const int rc = fs_old_find(tree, key, &(const struct fs_version){0}, &old);
        if (rc != 0) {
            return ignore_not_found(rc);
        }
        TRY(fs_orphan_discard(tree, &old));
        *ret_last = old;
    }
    tree->response.more = true;
    return 0;
}

static int path_remove(struct fs_tree *tree, const struct fs_path_request *request, struct fs_place *at) {
    const bool has_version = !fs_version_is_blank(&request->version);
    const bool only_purges = request->is_final && !at->exists && request->condition == FS_IF_ANY;
    struct fs_inode inode = {0};
    if (!only_purges) {
        TRY(version_get(tree, request, at, &inode));
    }
    TRY(check_condition(request, at));
    if (tree->context->phase == APPLY_PREPARE) {
        return 0;
    }

    /* An inode without links is an old version. Discarding it leaves the key's current file alone. */
    if (has_version && inode.number != 0 && inode.links == 0) {
        TRY(fs_orphan_discard(tree, &inode));
        return respond_with(tree, inode);
    }

    /* The old versions go first, and may need several commands. The key stays until the last of them, so that the
     * condition still holds for each. */
    if (request->is_final) {
        TRY(purge(tree, request->key, &inode));
        if (tree->response.more) {
            return 0;
        }
    }
    if (inode.number == 0) {
        return ERR_FS_NO_ENTRY;
    }
    if (!at->exists) {
        return respond_with(tree, inode);
    }
    TRY(remove_key(tree, at, request->is_final || has_version));
    return respond_with(tree, at->inode);
}

static int restore_directory(struct fs_tree *tree, const struct fs_path_request *request, struct fs_place *at,
                             struct fs_inode *old) {
    struct fs_description description;
    struct buf space;
    CHECK(fs_is_directory(old));
    buf_init(&space, FS_XATTR_VALUE_MAX);
    int rc = fs_description_copy(tree, old, &space, &description);
    if (rc != 0) {
        goto done;
    }
    description.standing = FS_NAMED;
    rc = put_directory(tree, request, at, &description, old);
    if (rc != 0) {
        goto done;
    }
    rc = fs_orphan_discard(tree, old);
done:
    buf_release(&space);
    return rc;
}

static int path_restore(struct fs_tree *tree, const struct fs_path_request *request, struct fs_place *at) {
    struct fs_inode old;
    if (at->exists && fs_version_is(&request->version, &at->inode)) {
        return respond_with(tree, at->inode);
    }

    const int rc = fs_old_find(tree, request->key, &request->version, &old);
    TRY(ignore_not_found(rc));
    TRY(check_condition(request, at));
    if (rc == ERR_NOT_FOUND) {
        return ERR_FS_NO_ENTRY;
    }
    if (fs_is_directory(&old) != at->of_directory) {
        TRY(at->obstacle);
        return ERR_FS_NO_ENTRY;
    }
    if (at->of_directory) {
        return restore_directory(tree, request, at, &old);
    }
    TRY(check_target(tree, request, at, true, old.stored));

    TRY(fs_parents_restore(tree, at, &old));
    TRY(link_key(tree, at, &(const struct attributes){0}, &old));
    return respond_with(tree, old);
}

int fs_path_change(struct fs_tree *tree) {
    static int (*const actions[])(struct fs_tree *, const struct fs_path_request *, struct fs_place *) = {
        [FS_PATH_BEGIN] = path_begin, [FS_PATH_PUT] = path_put,         [FS_PATH_REMOVE] = path_remove,
        [FS_PATH_MOVE] = path_move,   [FS_PATH_RESTORE] = path_restore, [FS_PATH_UPDATE] = path_update};
    struct fs_path_request request;
    struct fs_place at;
    TRY(request_decode(tree, &request));
    if (request.action < FS_PATH_BEGIN || request.action > FS_PATH_UPDATE) {
        return ERR_FS_INVALID;
    }
    if (tree->context->phase == APPLY_PREPARE && request.action != FS_PATH_REMOVE) {
        return ERR_FS_INVALID; /* Any other part of a transaction must be the one that decides. */
    }

    tree->keeps_history = request.keeps_history;
    const bool decodes = request.action != FS_PATH_PUT || (request.attributes.mode & METADATA_ESCAPED);
    TRY(fs_place_find(tree, request.key, decodes ? FS_NAMES_DECODED : FS_NAMES_LITERAL, &at));
    TRY(actions[request.action](tree, &request, &at));
    /* These actions keep the history correct themselves. It cannot describe the others, so it restarts after them. */
    const bool minds_history =
        request.action == FS_PATH_BEGIN || request.action == FS_PATH_PUT || request.action == FS_PATH_REMOVE;
    if (!minds_history) {
        fs_history_restart(tree);
    }
    return 0;
}
