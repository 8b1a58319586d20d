/* FS_PATH_READ and FS_PATH_CHANGE. A change checks everything first, and then runs the handlers by inode. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/fs/paths_internal.h"

#define PURGE_MAX FS_PAGE_MAX /* old versions that one command discards */

static int respond_with(struct fs_tree *x, int rc, struct fs_inode inode) {
    if (fs_stops(x, rc)) {
        return rc;
    }
    x->response = (struct fs_response){0};
    return fs_object_add(x, &inode, (struct fs_object){0}, x->a == NULL);
}

static bool is_current(const struct fs_place *at, const struct fs_version *v) {
    return at->exists && (fs_version_is_blank(v) || fs_version_is(v, &at->inode));
}

/* Refuses a version that is not the current or an old one of the key. An inode number alone gives no access. */
static int version_get(struct fs_tree *x, const struct fs_path_request *p, const struct fs_place *at,
                       struct fs_inode *out) {
    *out = at->inode;
    if (is_current(at, &p->version)) {
        return 0;
    }
    int rc =
        p->as_object || fs_version_is_blank(&p->version) ? ERR_NOT_FOUND : fs_old_find(x, p->key, &p->version, out);
    return rc == ERR_NOT_FOUND ? fs_refuse(x, FS_NO_ENTRY) : rc;
}

int fs_path_read(struct fs_tree *x) {
    struct fs_path_request p;
    struct fs_place at;
    struct fs_inode inode = {0};
    if (x->q->snapshot != 0 || schema_decode(&fs_path_request_schema, x->q->data.bytes, x->q->data.size, &p) != 0) {
        return fs_refuse(x, FS_INVALID);
    }
    if (p.action == FS_PATH_LIST || p.action == FS_PATH_LIST_OLD) {
        return (p.action == FS_PATH_LIST ? fs_path_list : fs_old_list)(x, &p);
    }
    int rc = fs_place_find(x, p.key, &at);
    rc = rc ? rc : version_get(x, &p, &at, &inode);
    return respond_with(x, rc, inode);
}

/* ---- checks ---- */

static void check_condition(struct fs_tree *x, const struct fs_path_request *p, const struct fs_place *at) {
    if (p->condition == FS_IF_ABSENT
            ? at->exists
            : p->condition == FS_IF_MATCH && !(at->exists && fs_version_is(&p->match, &at->inode))) {
        fs_refuse(x, FS_EXISTS);
    }
}

/* Refuses unless the key can get an inode with so many bytes. One that is not `added` is counted already. */
static void check_target(struct fs_tree *x, const struct fs_path_request *p, const struct fs_place *at, bool added,
                         uint64_t bytes) {
    const struct bucket_value *v = &x->partition.value;
    const bool replaces = at->inode.number != 0 && (at->of_directory || at->inode.links == 1);
    const uint64_t names = at->missing + (added && !replaces), freed = replaces ? at->inode.stored : 0;
    struct bucket_count held = v->count;
    held.names += names > 0 ? names - 1 : 0;
    fs_refuse(x, at->obstacle);
    check_condition(x, p, at);
    if (v->count.names + names > FS_INODES_MAX) {
        fs_refuse(x, FS_NO_SPACE);
    }
    if (!bucket_within_quota(&v->settings, &held, names > 0, bytes > freed ? bytes - freed : 0)) {
        fs_refuse(x, FS_OVER_QUOTA);
    }
}

/* ---- adding keys ---- */

/* Restarts the history unless the inode that has lost the key is now an old version with its date. */
static int note_unlink(struct fs_tree *x, const struct fs_place *at) {
    struct fs_inode newest;
    if (!fs_has_history(x)) {
        return 0;
    }
    const int rc = fs_old_find(x, at->key, &(const struct fs_version){0}, &newest);
    if (rc != 0 && rc != ERR_NOT_FOUND && !apply_tolerates_corruption(x->a, rc)) {
        return rc;
    }
    if (rc != 0 || newest.number != at->inode.number) {
        fs_history_restart(x);
    }
    return fs_history_note_change(x, &at->inode);
}

static int unlink_key(struct fs_tree *x, const struct fs_place *at) {
    TRY(fs_run(x, fs_remove,
               (struct fs_request){.op = FS_REMOVE,
                                   .flags = at->of_directory ? FS_OF_DIRECTORY : 0,
                                   .inode = at->directory.number,
                                   .name = at->name}));
    return note_unlink(x, at);
}

/* Gives an orphan the key, in place of the file that has it. */
static int link_key(struct fs_tree *x, struct fs_place *at, const struct attributes *owner, struct fs_inode *inode) {
    int rc = at->inode.number != 0 ? unlink_key(x, at) : fs_place_make(x, at, owner);
    rc = fs_stops(x, rc) ? rc : fs_orphan_adopt(x, inode);
    return fs_stops(x, rc) ? rc : fs_entry_link(x, at->directory.number, at->name, inode);
}

static int path_begin(struct fs_tree *x, const struct fs_path_request *p, struct fs_place *at) {
    fs_refuse(x, at->of_directory ? FS_INVALID : at->obstacle);
    check_condition(x, p, at);
    return fs_stops(x, 0) ? 0 : fs_orphan_create(x, FS_DEFAULT_FILE, &x->response.inode);
}

static int write_small_file(struct fs_tree *x, struct space_bytes content, struct fs_inode *out) {
    struct buf patches;
    buf_init(&patches, FS_PATCHES_SIZE_MAX);
    int rc = fs_orphan_create(x, FS_DEFAULT_FILE, out);
    if (rc == 0 && content.size > 0) {
        fs_patches_write(&patches, 0, content.bytes, (uint32_t)content.size);
        out->size = content.size;
        rc = patches.error;
        rc = rc ? rc : fs_block_set(x, out, 0, &(const struct fs_block){.patches = fs_bytes_of(&patches)});
    }
    buf_release(&patches);
    return rc;
}

static int put_file(struct fs_tree *x, const struct fs_path_request *p, struct fs_place *at,
                    const struct fs_description *d) {
    const struct space_bytes content = p->content;
    const bool is_link = (p->attributes.mode & FS_TYPE) == FS_SYMLINK;
    struct fs_inode inode = {.stored = content.size};
    int rc = p->inode != 0 ? fs_file_get(x, p->inode, &inode) : 0;
    fs_refuse(x, rc == 0 && inode.links > 0 ? FS_NO_INODE : FS_OK);
    if (is_link && (content.size == 0 || content.size > FS_TARGET_MAX || memchr(content.bytes, 0, content.size))) {
        fs_refuse(x, FS_TOO_LARGE);
    }
    check_target(x, p, at, true, inode.stored);
    TRY(fs_check_replacement(x, &at->inode, bucket_file_of(&p->attributes.system, inode.stored).form, FS_PLAIN_TEXT));
    fs_refuse(x, is_link || content.size == 0 || fs_takes_small_files(x) ? FS_OK : FS_FOLD);
    rc = fs_stops(x, rc) || p->inode != 0 ? rc : write_small_file(x, content, &inode);
    if (fs_stops(x, rc)) {
        return rc;
    }
    TRY(fs_history_note_put(x, at));
    const struct fs_inode *like = at->inode.number != 0 ? &at->inode : &at->directory;
    inode.uid = like->uid;
    inode.gid = like->gid;
    inode.mode = is_link ? FS_SYMLINK : FS_DEFAULT_FILE;
    if (!is_link && (at->inode.mode & FS_TYPE) == FS_FILE) { /* A private file stays private. */
        inode.mode = at->inode.mode & (FS_TYPE | 0777u);
    }
    inode.accessed_ns = inode.modified_ns = x->q->now_ns;
    fs_attributes_apply(&p->attributes, &inode);
    rc = fs_description_set(x, &inode, d);
    rc = rc ? rc : link_key(x, at, &p->attributes, &inode);
    return respond_with(x, rc, inode);
}

static bool differ_only_in_time(const struct attributes *a, const struct attributes *b) {
    return a->mode != 0 && a->mode == b->mode && a->user_size == b->user_size &&
           (a->user_size == 0 || memcmp(a->user, b->user, a->user_size) == 0);
}

/* A put changes a directory in place. `sync` repeats it for each new modification time, which must not end the history,
 * so the directory then keeps its date. */
static int date_directory(struct fs_tree *x, const struct fs_place *at, struct fs_description *d) {
    struct fs_description before;
    struct attributes shown;
    if (!at->exists || !fs_has_history(x)) {
        return fs_history_note_put(x, at);
    }
    TRY(fs_description_get(x, &at->inode, &before));
    fs_attributes_of(x, &at->inode, &before, &shown);
    if (before.exists && before.standing == FS_NAMED && differ_only_in_time(&shown, &d->attributes)) {
        d->stored_ms = before.stored_ms;
    } else {
        fs_history_restart(x);
    }
    return 0;
}

/* The directory may exist already. `old` is NULL, or the removed directory whose mode and owner it gets. */
static int put_directory(struct fs_tree *x, const struct fs_path_request *p, struct fs_place *at,
                         struct fs_description *d, const struct fs_inode *old) {
    fs_refuse(x, p->inode != 0 || p->content.size > 0 ? FS_INVALID : FS_OK);
    check_target(x, p, at, true, 0);
    if (fs_stops(x, 0)) {
        return 0;
    }
    TRY(old ? fs_parents_restore(x, at, old) : date_directory(x, at, d));
    at->missing += at->inode.number == 0;
    int rc = fs_place_make(x, at, &d->attributes);
    struct fs_inode inode = at->inode.number != 0 ? at->inode : at->directory;
    fs_attributes_apply(&d->attributes, &inode);
    inode.mode = old ? old->mode : inode.mode;
    inode.uid = old ? old->uid : inode.uid;
    inode.gid = old ? old->gid : inode.gid;
    rc = fs_stops(x, rc) ? rc : fs_description_set(x, &inode, d);
    rc = fs_stops(x, rc) ? rc : fs_inode_changed(x, &inode);
    return respond_with(x, rc, inode);
}

static int path_put(struct fs_tree *x, const struct fs_path_request *p, struct fs_place *at) {
    struct fs_description d = {.stored_ms = x->a->wall_ms, .digest = p->digest, .attributes = p->attributes};
    d.attributes.system.revision = 0;
    return at->of_directory ? put_directory(x, p, at, &d, NULL) : put_file(x, p, at, &d);
}

static int path_move(struct fs_tree *x, const struct fs_path_request *p, struct fs_place *from) {
    struct fs_place to;
    bool is_empty = true;
    int rc = fs_place_find(x, p->to_key, &to);
    rc = rc == 0 && !to.obstacle && to.of_directory && to.inode.number ? fs_is_empty(x, &to.inode, &is_empty) : rc;
    const bool is_inside = p->key.size > 0 && p->key.size <= p->to_key.size &&
                           memcmp(p->key.bytes, p->to_key.bytes, p->key.size) == 0 &&
                           (from->of_directory || p->key.size == p->to_key.size);
    fs_refuse(x, from->obstacle || from->inode.number == 0 ? FS_NO_ENTRY : FS_OK);
    fs_refuse(x, is_inside || (!to.obstacle && to.of_directory != from->of_directory) ? FS_INVALID : FS_OK);
    fs_refuse(x, is_empty ? FS_OK : FS_EXISTS);
    check_target(x, p, &to, false, 0);
    TRY(fs_check_replacement_by(x, &to.inode, &from->inode, FS_PLAIN_TEXT));
    rc = fs_stops(x, rc) ? rc : fs_place_make(x, &to, &(const struct attributes){0});
    if (fs_stops(x, rc)) {
        return rc;
    }
    if (to.inode.number == from->inode.number) { /* rename(2) would keep both links */
        rc = unlink_key(x, from);
    } else {
        rc = fs_run(x, fs_rename,
                    (struct fs_request){.op = FS_RENAME,
                                        .inode = from->directory.number,
                                        .name = from->name,
                                        .to_inode = to.directory.number,
                                        .to_name = to.name});
    }
    const struct fs_inode moved = x->response.inode;
    return respond_with(x, fs_stops(x, rc) ? rc : fs_place_prune(x, from), moved);
}

/* ---- changing descriptions ---- */

static int path_update(struct fs_tree *x, const struct fs_path_request *p, struct fs_place *at) {
    struct fs_description d;
    struct buf space;
    if (!is_current(at, &p->version)) {
        return fs_refuse(x, FS_NO_ENTRY);
    }
    buf_init(&space, FS_XATTR_VALUE_MAX);
    int rc = fs_description_copy(x, &at->inode, &space, &d);
    struct system_part system = p->parts & UPDATE_SYSTEM ? p->attributes.system : d.attributes.system;
    system.revision = d.attributes.system.revision + 1;
    fs_refuse(x, p->if_revision && d.attributes.system.revision != p->attributes.system.revision ? FS_EXISTS : FS_OK);
    if (p->parts & UPDATE_ATTRIBUTES) {
        d.attributes = p->attributes;
        fs_attributes_apply(&d.attributes, &at->inode);
    }
    d.attributes.system = system;
    rc = fs_stops(x, rc) ? rc : fs_description_set(x, &at->inode, &d);
    rc = fs_stops(x, rc) ? rc : fs_inode_changed(x, &at->inode);
    buf_release(&space);
    return respond_with(x, rc, at->inode);
}

/* ---- removing and restoring keys ---- */

/* A directory with entries only stops being a key, as in a flat bucket. */
static int remove_key(struct fs_tree *x, struct fs_place *at, bool is_final) {
    bool is_empty = true;
    int rc = at->of_directory ? fs_is_empty(x, &at->inode, &is_empty) : 0;
    if (rc == 0 && !is_empty) {
        struct fs_description d;
        struct buf space;
        buf_init(&space, FS_XATTR_VALUE_MAX);
        rc = fs_description_copy(x, &at->inode, &space, &d);
        fs_history_restart(x);
        d.standing = is_final ? FS_IMPLIED : FS_UNNAMED;
        rc = rc ? rc : fs_description_set(x, &at->inode, &d);
        buf_release(&space);
        return rc ? rc : fs_inode_changed(x, &at->inode);
    }
    rc = rc ? rc : unlink_key(x, at);
    rc = fs_stops(x, rc) || !is_final || x->response.inode.links > 0 ? rc : fs_orphan_discard(x, &x->response.inode);
    return fs_stops(x, rc) ? rc : fs_place_prune(x, at);
}

static int purge(struct fs_tree *x, struct space_bytes key, struct fs_inode *ret_last, bool *ret_more) {
    struct fs_inode old;
    int rc = 0;
    for (uint32_t count = 0; rc == 0 && count < PURGE_MAX; count++) {
        rc = fs_old_find(x, key, &(const struct fs_version){0}, &old);
        rc = rc ? rc : fs_orphan_discard(x, &old);
        *ret_last = rc == 0 ? old : *ret_last;
    }
    *ret_more = rc == 0;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int path_remove(struct fs_tree *x, const struct fs_path_request *p, struct fs_place *at) {
    const bool has_version = !fs_version_is_blank(&p->version);
    struct fs_inode inode = {0};
    bool more = false;
    int rc = p->is_final && !at->exists && p->condition == FS_IF_ANY ? 0 : version_get(x, p, at, &inode);
    check_condition(x, p, at);
    if (fs_stops(x, rc)) {
        return rc;
    }
    if (has_version && inode.number != 0 && inode.links == 0) {
        rc = fs_orphan_discard(x, &inode);
        return respond_with(x, rc, inode);
    }
    rc = p->is_final ? purge(x, p->key, &inode, &more) : 0;
    if (rc != 0 || more || inode.number == 0) {
        x->response.more = more;
        return rc || more ? rc : fs_refuse(x, FS_NO_ENTRY);
    }
    rc = at->exists ? remove_key(x, at, p->is_final || has_version) : 0;
    return respond_with(x, rc, at->exists ? at->inode : inode);
}

static int restore_directory(struct fs_tree *x, const struct fs_path_request *p, struct fs_place *at,
                             struct fs_inode *old) {
    struct fs_description d;
    struct buf space;
    buf_init(&space, FS_XATTR_VALUE_MAX);
    int rc = fs_description_copy(x, old, &space, &d);
    d.standing = FS_NAMED;
    rc = rc ? rc : put_directory(x, p, at, &d, old);
    buf_release(&space);
    return fs_stops(x, rc) ? rc : fs_orphan_discard(x, old);
}

static int path_restore(struct fs_tree *x, const struct fs_path_request *p, struct fs_place *at) {
    struct fs_inode old;
    if (at->exists && fs_version_is(&p->version, &at->inode)) {
        return respond_with(x, 0, at->inode);
    }
    check_condition(x, p, at);
    int rc = fs_old_find(x, p->key, &p->version, &old);
    if (fs_stops(x, rc) || fs_is_directory(&old) != at->of_directory) {
        return rc != 0 && rc != ERR_NOT_FOUND ? rc : fs_refuse(x, rc == 0 && at->obstacle ? at->obstacle : FS_NO_ENTRY);
    }
    if (at->of_directory) {
        return restore_directory(x, p, at, &old);
    }
    check_target(x, p, at, true, old.stored);
    if (fs_stops(x, 0)) {
        return 0;
    }
    TRY(fs_parents_restore(x, at, &old));
    rc = link_key(x, at, &(const struct attributes){0}, &old);
    return respond_with(x, rc, old);
}

int fs_path_change(struct fs_tree *x) {
    static int (*const actions[])(struct fs_tree *, const struct fs_path_request *, struct fs_place *) = {
        [FS_PATH_BEGIN] = path_begin, [FS_PATH_PUT] = path_put,         [FS_PATH_REMOVE] = path_remove,
        [FS_PATH_MOVE] = path_move,   [FS_PATH_RESTORE] = path_restore, [FS_PATH_UPDATE] = path_update};
    struct fs_path_request p;
    struct fs_place at;
    if (schema_decode(&fs_path_request_schema, x->q->data.bytes, x->q->data.size, &p) != 0 ||
        p.action < FS_PATH_BEGIN || p.action > FS_PATH_UPDATE) {
        return fs_refuse(x, FS_INVALID);
    }
    TRY(fs_place_find(x, p.key, &at));
    TRY(actions[p.action](x, &p, &at));
    const bool minds_history = p.action == FS_PATH_BEGIN || p.action == FS_PATH_PUT || p.action == FS_PATH_REMOVE;
    if (!minds_history && !fs_stops(x, 0)) {
        fs_history_restart(x);
    }
    return 0;
}
