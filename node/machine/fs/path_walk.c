/* Resolves a key, and creates and removes the directories that it implies. A symbolic link is never followed. */
#include <string.h>

#include "crypto/errors.h"
#include "node/machine/fs/paths_internal.h"
#include "crypto/check.h"

int fs_run(struct fs_tree *tree, fs_handler *handler, struct fs_request request) {
    const struct fs_request *outer = tree->request;
    CHECK(outer->op == FS_PATH_READ || outer->op == FS_PATH_CHANGE);
    request.now_ns = outer->now_ns;
    tree->request = &request;
    tree->response = (struct fs_response){0};
    int rc = handler(tree);
    tree->request = outer;
    return rc;
}

static struct space_bytes component_at(struct space_bytes key, size_t at) {
    CHECK(at < key.size);
    struct space_bytes name = {key.bytes + at, key.size - at};
    const uint8_t *slash = memchr(name.bytes, '/', name.size);
    if (slash) {
        name.size = (size_t)(slash - name.bytes);
    }
    return name;
}

/* A missing name gives the inode 0. */
static int child_get(struct fs_tree *tree, const struct fs_inode *directory, struct space_bytes name,
                     struct fs_inode *out) {
    const int rc =
        fs_run(tree, fs_lookup, (struct fs_request){.op = FS_LOOKUP, .inode = directory->number, .name = name});
    *out = tree->response.inode;
    tree->response = (struct fs_response){0};
    if (rc == ERR_FS_NO_ENTRY) {
        return 0;
    }
    if (fs_is_refusal(rc)) {
        return ERR_CORRUPT;
    }
    return rc;
}

int fs_place_find(struct fs_tree *tree, struct space_bytes key, enum fs_new_names new_names, struct fs_place *out) {
    *out = (struct fs_place){
        .key = key, .new_names = new_names, .of_directory = key.size > 0 && key.bytes[key.size - 1] == '/'};
    TRY(fs_inode_find(tree, FS_ROOT, &out->directory));
    if (key.size == 0 || key.size > NAME_KEY_MAX) {
        out->obstacle = ERR_FS_INVALID;
        return 0;
    }

    for (size_t at = 0; at < key.size; at += component_at(key, at).size + 1) {
        const struct space_bytes component = component_at(key, at);
        if (out->inode.number != 0) {
            out->directory = out->inode;
            out->rest = at;
        } else if (at > 0) {
            out->missing++;
        }
        TRY(fs_name_find(tree, out->missing == 0 ? out->directory.number : 0, component, new_names, &out->name));
        out->is_escaped |= out->name.size != component.size;
        out->inode = (struct fs_inode){0};
        if (!fs_name_valid(fs_name_bytes(&out->name))) {
            out->obstacle = ERR_FS_INVALID;
            return 0;
        }

        if (out->missing == 0) {
            TRY(child_get(tree, &out->directory, fs_name_bytes(&out->name), &out->inode));
        }
        const bool of_directory = at + component.size < key.size;
        if (out->inode.number != 0 && fs_is_directory(&out->inode) != of_directory) {
            out->obstacle = of_directory ? ERR_FS_NOT_DIRECTORY : ERR_FS_IS_DIRECTORY;
            return 0;
        }
    }

    if (out->inode.number == 0) {
        return 0;
    }
    return fs_is_key(tree, &out->inode, &out->exists);
}

int fs_place_make_one(struct fs_tree *tree, struct fs_place *at, const struct attributes *owner) {
    const struct fs_description implied = {.standing = FS_IMPLIED, .stored_ms = tree->context->wall_ms};
    const struct space_bytes component = component_at(at->key, at->rest);
    struct fs_entry_name name;
    struct fs_inode like = at->directory;
    CHECK(at->missing > 0 && at->obstacle == 0);
    TRY(fs_name_find(tree, at->directory.number, component, at->new_names, &name));
    (void)fs_attributes_owner(owner, &like);
    TRY(fs_run(tree, fs_create,
               (struct fs_request){.op = FS_CREATE,
                                   .inode = at->directory.number,
                                   .name = fs_name_bytes(&name),
                                   .length = FS_DEFAULT_UMASK,
                                   .set = {.mode = FS_DEFAULT_DIRECTORY, .uid = like.uid, .gid = like.gid}}));
    at->directory = tree->response.inode;
    at->rest += component.size + 1;
    at->missing--;
    TRY(fs_description_set(tree, &at->directory, &implied));
    return fs_inode_put(tree, &at->directory);
}

int fs_place_make(struct fs_tree *tree, struct fs_place *at, const struct attributes *owner) {
    while (at->missing > 0) {
        TRY(fs_place_make_one(tree, at, owner));
    }
    return 0;
}

int fs_place_prune(struct fs_tree *tree, const struct fs_place *at) {
    struct fs_inode directory = at->directory;
    size_t end = at->rest;
    CHECK(at->missing == 0);
    while (directory.number != FS_ROOT && end > 0) {
        struct fs_description description;
        bool is_empty;
        TRY(fs_description_get(tree, &directory, &description));
        if (description.standing == FS_NAMED) {
            return 0;
        }
        TRY(fs_is_empty(tree, &directory, &is_empty));
        if (!is_empty) {
            return 0;
        }
        if (description.standing == FS_UNNAMED) { /* Its old version ends now, although its key has ended earlier. */
            fs_history_restart(tree);
        }

        CHECK(at->key.bytes[end - 1] == '/');
        const uint8_t *slash = memrchr(at->key.bytes, '/', end - 1);
        end = slash ? (size_t)(slash + 1 - at->key.bytes) : 0;
        struct fs_entry_name name;
        TRY(fs_name_find(tree, directory.parent, component_at(at->key, end), at->new_names, &name));
        const struct fs_request removal = {
            .op = FS_REMOVE, .flags = FS_OF_DIRECTORY, .inode = directory.parent, .name = fs_name_bytes(&name)};
        TRY(fs_run(tree, fs_remove, removal));
        directory = tree->response.directory;
        if (description.standing == FS_IMPLIED) {
            TRY(fs_orphan_discard(tree, &tree->response.inode));
        }
    }
    return 0;
}
