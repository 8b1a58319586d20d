/* The entries of directories. The name of a subdirectory is stored with a slash, so that a depth-first walk yields
 * paths in the order of an S3 listing. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/fs/fs_internal.h"

#define DEPTH_MAX 16384       /* of a directory into which another is moved */
#define READDIR_ROWS_MAX 4096 /* a snapshot's page skips the entries that were added later */

/* A name in a directory, and its inode if it has one. */
struct fs_link {
    struct fs_inode directory;
    struct space_bytes name;
    struct fs_inode inode;
};

static void entry_key(const struct fs_tree *x, uint64_t directory, struct space_bytes name, bool of_directory,
                      struct row_key *out) {
    fs_key_of(x, FS_TAG_ENTRY, directory, out);
    fs_key_add(out, name.bytes, name.size);
    fs_key_add(out, "/", of_directory);
}

/* Reads the inode of an entry. Without an intact copy of its row, a command gets a stand-in, so that the entry can be
 * removed. */
int fs_entry_get(const struct fs_tree *x, const struct row_key *key, struct fs_inode *out) {
    struct slice value;
    int rc = fs_row_get(x, key, &value);
    if (rc != 0 || value.size != sizeof(out->number)) {
        return rc ? rc : ERR_CORRUPT;
    }
    const uint64_t number = get_u64(value.bytes);
    const bool is_directory = key->bytes[key->size - 1] == '/';
    rc = fs_inode_find(x, number, out);
    rc = rc == ERR_NOT_FOUND ? ERR_CORRUPT : rc;
    if (x->a && x->q->op == FS_REMOVE && apply_tolerates_corruption(x->a, rc)) {
        *out = (struct fs_inode){.number = number, .mode = is_directory ? FS_DIRECTORY : FS_FILE, .links = 1};
        return 0;
    }
    return rc;
}

static int directory_get(struct fs_tree *x, uint64_t number, struct fs_inode *out) {
    int rc = fs_inode_get(x, number, out);
    if (fs_stops(x, rc) || (fs_is_directory(out) && out->links > 0)) {
        return rc;
    }
    return fs_refuse(x, fs_is_directory(out) ? FS_NO_ENTRY : FS_NOT_DIRECTORY);
}

static int link_get(struct fs_tree *x, uint64_t directory, struct space_bytes name, struct fs_link *out) {
    struct row_key key;
    *out = (struct fs_link){.name = name};
    int rc = fs_name_valid(name) ? directory_get(x, directory, &out->directory) : fs_refuse(x, FS_INVALID);
    if (fs_stops(x, rc)) {
        return rc;
    }
    entry_key(x, directory, name, false, &key);
    rc = fs_entry_get(x, &key, &out->inode);
    if (rc == ERR_NOT_FOUND) {
        entry_key(x, directory, name, true, &key);
        rc = fs_entry_get(x, &key, &out->inode);
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* As link_get for the request's name, which must exist or not. */
static int link_expect(struct fs_tree *x, bool exists, struct fs_link *out) {
    int rc = link_get(x, x->q->inode, x->q->name, out);
    if (fs_stops(x, rc) || exists == (out->inode.number != 0)) {
        return rc;
    }
    return fs_refuse(x, exists ? FS_NO_ENTRY : FS_EXISTS);
}

/* These two adjust the link count of the directory, but not that of the inode. */
static int entry_add(struct fs_tree *x, struct fs_inode *directory, struct space_bytes name, struct fs_inode *inode) {
    struct row_key key;
    uint8_t number[sizeof(inode->number)];
    entry_key(x, directory->number, name, fs_is_directory(inode), &key);
    directory->links += fs_is_directory(inode);
    inode->parent = fs_is_directory(inode) ? directory->number : 0;
    int rc = fs_is_directory(inode) ? fs_directory_named(x, inode, name) : 0;
    if (rc != 0) {
        return rc;
    }
    put_u64(number, inode->number);
    buf_append(fs_row_begin(x), number, sizeof(number));
    return apply_put_row(x->a, TABLE_FS_IN_HARD, &key);
}

static int entry_remove(struct fs_tree *x, struct fs_inode *directory, struct space_bytes name,
                        struct fs_inode *inode) {
    struct row_key key;
    entry_key(x, directory->number, name, fs_is_directory(inode), &key);
    directory->links -= fs_is_directory(inode) && directory->links > 2;
    inode->moves++;
    return fs_row_delete(x, &key);
}

static int directory_changed(struct fs_tree *x, struct fs_inode *directory) {
    TRY(fs_history_note_change(x, directory));
    directory->content++;
    directory->modified_ns = x->q->now_ns;
    return fs_inode_changed(x, directory);
}

/* ---- queries ---- */

int fs_lookup(struct fs_tree *x) {
    struct fs_link l;
    if (x->q->inode == 0 && x->q->name.size == (size_t)2 * VERSION_SIZE) {
        return fs_find_user(x);
    }
    int rc = link_expect(x, true, &l);
    x->response.inode = l.inode;
    return rc;
}

int fs_readdir(struct fs_tree *x) {
    struct fs_response *r = &x->response;
    struct row_key at;
    int rc = directory_get(x, x->q->inode, &r->inode);
    fs_key_of(x, FS_TAG_ENTRY, x->q->inode, &at);
    const size_t prefix = at.size;
    fs_key_add(&at, x->q->name.bytes, x->q->name.size);
    for (uint32_t rows = 0; !fs_stops(x, rc); rows++) {
        struct fs_entry e = {.name = {at.bytes + prefix, at.size - prefix}};
        if (r->number == FS_PAGE_MAX || rows == READDIR_ROWS_MAX) {
            memcpy(x->cursor, e.name.bytes, e.name.size);
            r->name = (struct space_bytes){x->cursor, e.name.size};
            r->more = true;
            break;
        }
        fs_key_add(&at, "\1", 1); /* the least later name */
        rc = fs_row_seek(x, prefix, &at);
        if (rc != 0 || at.size - prefix > sizeof(x->cursor)) {
            return rc == ERR_NOT_FOUND ? 0 : rc ? rc : ERR_CORRUPT;
        }
        e.name.size = at.size - prefix - (at.bytes[at.size - 1] == '/');
        rc = fs_entry_get(x, &at, &e.inode);
        if (rc == 0) {
            schema_encode(&fs_entry_schema, &e, &x->data);
            r->number++;
        }
        rc = rc == ERR_NOT_FOUND ? 0 : rc;
    }
    return rc;
}

/* ---- adding names ---- */

static bool is_valid_inode(const struct fs_request *q) {
    const uint32_t type = q->set.mode & FS_TYPE;
    const bool is_special = type == 0010000u || type == 0020000u || type == 0060000u || type == 0140000u;
    if (type == FS_SYMLINK) {
        return q->data.size > 0 && q->data.size <= FS_TARGET_MAX && !memchr(q->data.bytes, 0, q->data.size);
    }
    return q->data.size == 0 && (type == FS_FILE || type == FS_DIRECTORY || is_special);
}

static struct fs_inode inode_new(const struct fs_tree *x, const struct fs_inode *directory) {
    const struct fs_request *q = x->q;
    struct fs_inode inode = {.number = x->head.next_inode,
                             .mode = q->set.mode & (FS_TYPE | FS_PERMISSIONS),
                             .uid = q->set.uid,
                             .gid = directory->mode & FS_SET_GROUP ? directory->gid : q->set.gid,
                             .device = q->offset,
                             .size = q->data.size,
                             .accessed_ns = q->now_ns,
                             .modified_ns = q->now_ns,
                             .content = 1};
    inode.links = fs_is_directory(&inode) ? 2 : 1;
    inode.mode |= fs_is_directory(&inode) ? directory->mode & FS_SET_GROUP : 0;
    return inode;
}

int fs_create(struct fs_tree *x) {
    struct bucket_value *bucket = &x->partition.value;
    struct fs_link l;
    int rc = is_valid_inode(x->q) ? link_expect(x, false, &l) : fs_refuse(x, FS_INVALID);
    if (fs_stops(x, rc) || bucket->count.names >= FS_INODES_MAX) {
        return rc ? rc : fs_refuse(x, FS_NO_SPACE);
    }
    if (!bucket_within_quota(&bucket->settings, &bucket->count, true, x->q->data.size)) {
        return fs_refuse(x, FS_OVER_QUOTA);
    }
    l.inode = inode_new(x, &l.directory);
    x->head.next_inode++;
    bucket->count.names++;
    if (x->q->data.size > 0) {
        fs_patches_write(&x->patches, 0, x->q->data.bytes, (uint32_t)x->q->data.size);
        rc = x->patches.error;
        rc = rc ? rc : fs_block_set(x, &l.inode, 0, &(const struct fs_block){.patches = fs_bytes_of(&x->patches)});
    }
    rc = rc ? rc : entry_add(x, &l.directory, l.name, &l.inode);
    rc = rc ? rc : fs_inode_changed(x, &l.inode);
    rc = rc ? rc : directory_changed(x, &l.directory);
    x->response.inode = l.inode;
    x->response.directory = l.directory;
    return rc;
}

int fs_link(struct fs_tree *x) {
    struct fs_inode *inode = &x->response.inode;
    struct fs_link l;
    int rc = link_expect(x, false, &l);
    rc = fs_stops(x, rc) ? rc : fs_inode_get(x, x->q->to_inode, inode);
    if (fs_stops(x, rc)) {
        return rc;
    }
    if (fs_is_directory(inode) || inode->links == 0 || inode->links >= FS_LINKS_MAX) {
        return fs_refuse(x, fs_is_directory(inode) ? FS_IS_DIRECTORY : inode->links ? FS_TOO_MANY_LINKS : FS_NO_ENTRY);
    }
    inode->links++;
    rc = entry_add(x, &l.directory, l.name, inode);
    rc = rc ? rc : fs_inode_changed(x, inode);
    rc = rc ? rc : directory_changed(x, &l.directory);
    x->response.directory = l.directory;
    return rc;
}

int fs_entry_link(struct fs_tree *x, uint64_t directory, struct space_bytes name, struct fs_inode *inode) {
    struct fs_inode parent;
    int rc = directory_get(x, directory, &parent);
    rc = fs_stops(x, rc) ? rc : entry_add(x, &parent, name, inode);
    rc = fs_stops(x, rc) ? rc : fs_inode_changed(x, inode);
    return fs_stops(x, rc) ? rc : directory_changed(x, &parent);
}

/* ---- removing names ---- */

/* Refuses unless the inode is of the expected kind, and no directory with entries. */
static int check_removal(struct fs_tree *x, const struct fs_inode *inode, bool of_directory) {
    struct row_key at;
    if (fs_is_directory(inode) != of_directory) {
        return fs_refuse(x, of_directory ? FS_NOT_DIRECTORY : FS_IS_DIRECTORY);
    }
    fs_key_of(x, FS_TAG_ENTRY, inode->number, &at);
    int rc = of_directory ? fs_row_seek(x, at.size, &at) : ERR_NOT_FOUND;
    return rc == 0 ? fs_refuse(x, FS_NOT_EMPTY) : rc == ERR_NOT_FOUND ? 0 : rc;
}

static int unlink_inode(struct fs_tree *x, struct fs_inode *directory, struct space_bytes name,
                        struct fs_inode *inode) {
    int rc = entry_remove(x, directory, name, inode);
    if (rc == 0 && (fs_is_directory(inode) || inode->links <= 1)) {
        rc = fs_orphan_add(x, inode, directory->number, name);
    } else {
        inode->links--;
    }
    return rc ? rc : fs_inode_changed(x, inode);
}

/* Such an entry makes its directory unreadable. Its inode is unknown, and so is never deleted. */
static int remove_corrupt_entry(struct fs_tree *x) {
    struct fs_inode *directory = &x->response.directory;
    struct row_key key;
    struct slice value;
    int rc = directory_get(x, x->q->inode, directory);
    for (int of_directory = 0; rc == 0 && of_directory < 2; of_directory++) {
        entry_key(x, directory->number, x->q->name, of_directory, &key);
        if (txn_get(x->t, TABLE_FS_IN_HARD, row_key_slice(&key), &value) == ERR_DAMAGED) {
            machine_count_subtract(&x->partition.value.count.names, 1);
            rc = entry_remove(x, directory, x->q->name,
                              &(struct fs_inode){.mode = of_directory ? FS_DIRECTORY : FS_FILE});
            return rc ? rc : directory_changed(x, directory);
        }
    }
    return rc ? rc : ERR_DAMAGED;
}

int fs_remove(struct fs_tree *x) {
    struct fs_link l;
    int rc = link_expect(x, true, &l);
    if (apply_tolerates_corruption(x->a, rc)) {
        return remove_corrupt_entry(x);
    }
    rc = fs_stops(x, rc) ? rc : check_removal(x, &l.inode, x->q->flags & FS_OF_DIRECTORY);
    if (fs_stops(x, rc)) {
        return rc;
    }
    rc = unlink_inode(x, &l.directory, l.name, &l.inode);
    rc = rc ? rc : directory_changed(x, &l.directory);
    x->response.inode = l.inode;
    x->response.directory = l.directory;
    return rc;
}

/* Refuses to move a directory below itself, which would cut it off from the root. */
static int check_move(struct fs_tree *x, const struct fs_link *moved, const struct fs_inode *into) {
    struct fs_inode at = *into;
    int rc = 0;
    if (!fs_is_directory(&moved->inode)) {
        return 0;
    }
    for (uint32_t depth = 0; rc == 0 && at.number != FS_ROOT && at.number != moved->directory.number; depth++) {
        if (at.number == moved->inode.number || depth == DEPTH_MAX) {
            return fs_refuse(x, depth == DEPTH_MAX ? FS_TOO_DEEP : FS_INVALID);
        }
        rc = fs_inode_find(x, at.parent, &at);
    }
    return rc == ERR_NOT_FOUND ? ERR_CORRUPT : rc;
}

static int check_rename(struct fs_tree *x, const struct fs_link *from, const struct fs_link *to) {
    const uint32_t flags = x->q->flags;
    if (to->inode.number != 0 ? flags & FS_NO_REPLACE : flags & FS_EXCHANGE) {
        return fs_refuse(x, to->inode.number != 0 ? FS_EXISTS : FS_NO_ENTRY);
    }
    int rc = check_move(x, from, &to->directory);
    if (fs_stops(x, rc) || to->inode.number == 0 || to->inode.number == from->inode.number) {
        return rc;
    }
    if (flags & FS_EXCHANGE) {
        return check_move(x, to, &from->directory);
    }
    TRY(check_removal(x, &to->inode, fs_is_directory(&from->inode)));
    return fs_check_replacement_by(x, &to->inode, &from->inode, FS_INVALID);
}

int fs_rename(struct fs_tree *x) {
    struct fs_link from, to;
    int rc = link_expect(x, true, &from);
    rc = fs_stops(x, rc) ? rc : link_get(x, x->q->to_inode, x->q->to_name, &to);
    rc = fs_stops(x, rc) ? rc : check_rename(x, &from, &to);
    if (fs_stops(x, rc) || to.inode.number == from.inode.number) {
        return rc;
    }
    struct fs_inode *target = to.directory.number == from.directory.number ? &from.directory : &to.directory;
    rc = entry_remove(x, &from.directory, from.name, &from.inode);
    if (rc == 0 && (x->q->flags & FS_EXCHANGE)) {
        rc = entry_remove(x, target, to.name, &to.inode);
        rc = rc ? rc : entry_add(x, &from.directory, from.name, &to.inode);
        rc = rc ? rc : fs_inode_changed(x, &to.inode);
    } else if (rc == 0 && to.inode.number != 0) {
        rc = unlink_inode(x, target, to.name, &to.inode);
    }
    rc = rc ? rc : entry_add(x, target, to.name, &from.inode);
    rc = rc ? rc : fs_inode_changed(x, &from.inode);
    rc = rc ? rc : directory_changed(x, &from.directory);
    rc = rc || target == &from.directory ? rc : directory_changed(x, target);
    x->response = (struct fs_response){.inode = from.inode, .directory = *target, .replaced = to.inode};
    return rc;
}
