/* Resolves a key, and creates and removes the directories that it implies. A symbolic link is never followed. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/fs/paths_internal.h"

int fs_run(struct fs_tree *x, fs_handler *handler, struct fs_request q) {
    const struct fs_request *outer = x->q;
    q.now_ns = outer->now_ns;
    x->q = &q;
    x->response = (struct fs_response){0};
    int rc = handler(x);
    x->q = outer;
    return rc;
}

static struct space_bytes component_at(struct space_bytes key, size_t at) {
    const uint8_t *slash = memchr(key.bytes + at, '/', key.size - at);
    return (struct space_bytes){key.bytes + at, slash ? (size_t)(slash - key.bytes) - at : key.size - at};
}

/* A missing name gives the inode 0. */
static int child_get(struct fs_tree *x, const struct fs_inode *directory, struct space_bytes name,
                     struct fs_inode *out) {
    int rc = fs_run(x, fs_lookup, (struct fs_request){.op = FS_LOOKUP, .inode = directory->number, .name = name});
    *out = x->response.inode;
    rc = rc == 0 && x->response.refusal != FS_OK && x->response.refusal != FS_NO_ENTRY ? ERR_CORRUPT : rc;
    x->response = (struct fs_response){0};
    return rc;
}

int fs_place_find(struct fs_tree *x, struct space_bytes key, struct fs_place *out) {
    *out = (struct fs_place){.key = key, .obstacle = key.size == 0 || key.size > NAME_KEY_MAX ? FS_INVALID : FS_OK};
    int rc = fs_inode_find(x, FS_ROOT, &out->directory);
    for (size_t at = 0; rc == 0 && at < key.size && out->obstacle == FS_OK; at += out->name.size + 1) {
        if (at > 0 && out->inode.number == 0) {
            out->missing++;
        } else if (at > 0) {
            out->directory = out->inode;
            out->rest = at;
        }
        out->name = component_at(key, at);
        const bool of_directory = at + out->name.size < key.size;
        out->inode = (struct fs_inode){0};
        out->obstacle = fs_name_valid(out->name) ? FS_OK : FS_INVALID;
        rc = out->obstacle || out->missing > 0 ? 0 : child_get(x, &out->directory, out->name, &out->inode);
        if (out->inode.number != 0 && fs_is_directory(&out->inode) != of_directory) {
            out->obstacle = of_directory ? FS_NOT_DIRECTORY : FS_IS_DIRECTORY;
        }
    }
    out->of_directory = key.size > 0 && key.bytes[key.size - 1] == '/';
    return rc || out->obstacle || out->inode.number == 0 ? rc : fs_is_key(x, &out->inode, &out->exists);
}

int fs_place_make_one(struct fs_tree *x, struct fs_place *at, const struct attributes *owner) {
    const struct fs_description implied = {.standing = FS_IMPLIED, .stored_ms = x->a->wall_ms};
    const struct space_bytes name = component_at(at->key, at->rest);
    struct fs_inode like = at->directory;
    (void)fs_attributes_owner(owner, &like);
    TRY(fs_run(x, fs_create,
               (struct fs_request){.op = FS_CREATE,
                                   .inode = at->directory.number,
                                   .name = name,
                                   .set = {.mode = FS_DEFAULT_DIRECTORY, .uid = like.uid, .gid = like.gid}}));
    if (fs_stops(x, 0)) {
        return 0;
    }
    at->directory = x->response.inode;
    at->rest += name.size + 1;
    at->missing--;
    TRY(fs_description_set(x, &at->directory, &implied));
    return fs_inode_put(x, &at->directory);
}

int fs_place_make(struct fs_tree *x, struct fs_place *at, const struct attributes *owner) {
    while (at->missing > 0 && !fs_stops(x, 0)) {
        TRY(fs_place_make_one(x, at, owner));
    }
    return 0;
}

int fs_place_prune(struct fs_tree *x, const struct fs_place *at) {
    struct fs_inode directory = at->directory;
    for (size_t end = at->rest; directory.number != FS_ROOT && end > 0;) {
        struct fs_description d;
        bool is_empty = false;
        int rc = fs_description_get(x, &directory, &d);
        rc = rc == 0 && d.standing != FS_NAMED ? fs_is_empty(x, &directory, &is_empty) : rc;
        if (rc != 0 || !is_empty) {
            return rc;
        }
        if (d.standing == FS_UNNAMED) { /* Its old version ends now, although its key has ended earlier. */
            fs_history_restart(x);
        }
        const uint8_t *slash = memrchr(at->key.bytes, '/', end - 1);
        end = slash ? (size_t)(slash + 1 - at->key.bytes) : 0;
        rc = fs_run(x, fs_remove,
                    (struct fs_request){.op = FS_REMOVE,
                                        .flags = FS_OF_DIRECTORY,
                                        .inode = directory.parent,
                                        .name = component_at(at->key, end)});
        directory = x->response.directory;
        rc = fs_stops(x, rc) || d.standing != FS_IMPLIED ? rc : fs_orphan_discard(x, &x->response.inode);
        if (fs_stops(x, rc)) {
            return rc;
        }
    }
    return 0;
}
