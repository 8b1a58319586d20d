/* The calls on names. Each is one request. A missing name is never cached. */
#include <string.h>

#include "cli/lib/mount/internal.h"

/* Returns the inode of the response. */
static struct fs_inode learn_all(struct mount_call *c) {
    (void)mount_learn(c->mount, &c->response->directory, c->asked_ms, 0);
    (void)mount_learn(c->mount, &c->response->replaced, c->asked_ms, 0);
    return mount_learn(c->mount, &c->response->inode, c->asked_ms, 0);
}

/* If the inode has lost a name since the response, it may be this one. */
static void finish_named(struct mount_call *c, const struct fs_inode *inode) {
    call_describe(c, inode, inode->moves == c->response->inode.moves);
    call_finish(c, 0);
}

void lookup_step(struct mount_call *c) {
    const struct fs_request q = call_request(c, FS_LOOKUP);
    if (call_get(c, &q)) {
        const struct fs_inode inode = learn_all(c);
        finish_named(c, &inode);
    } else if (c->result.error != 0) {
        mount_end_retry(c->mount, c->in.thread);
    }
}

void readlink_step(struct mount_call *c) {
    struct fs_request q = call_request(c, FS_GETATTR);
    struct fs_patch target = {0};
    q.flags = FS_WITH_DATA;
    if (call_get(c, &q)) {
        struct space_bytes patches = c->response->data;
        const bool is_link = (c->response->inode.mode & FS_TYPE) == FS_SYMLINK && fs_patches_valid(patches) &&
                             fs_patches_next(&patches, &target);
        c->result.data = target.bytes;
        c->result.data_size = target.size;
        call_finish(c, is_link ? 0 : EINVAL);
    }
}

void make_step(struct mount_call *c) {
    struct fs_request q = call_request(c, FS_CREATE);
    const bool opens = c->in.kind == SHOAL_FS_CREATE;
    q.set = (struct fs_set){.mode = opens ? FS_FILE | (c->in.to.mode & FS_PERMISSIONS) : c->in.to.mode,
                            .uid = c->in.to.uid,
                            .gid = c->in.to.gid};
    q.offset = c->in.to.device;
    q.data = (struct space_bytes){c->in.data, c->in.data_size};
    if (!call_get(c, &q)) {
        return;
    }
    const struct fs_inode inode = learn_all(c);
    int rc = opens ? call_open(c, &inode) : 0;
    if (rc != 0) {
        call_finish(c, rc);
        return;
    }
    if (opens && c->result.handle->file->refs == 1) {
        c->result.handle->file->paged = inode.content;
    }
    finish_named(c, &inode);
}

void link_step(struct mount_call *c) {
    const struct fs_request q = call_request(c, FS_LINK);
    if ((c->request || !call_holds(c, q.to_inode) || call_sync(c, c->file)) && call_get(c, &q)) {
        const struct fs_inode inode = learn_all(c);
        finish_named(c, &inode);
    }
}

/* The caller updates its own names after its own change. */
static void note_own_move(struct mount *m, const struct fs_inode *inode) {
    struct mount_slot *s = slot_find(m, inode->number);
    if (s && s->named_moves + 1 == inode->moves) {
        s->named_moves++;
    }
}

static void finish_move(struct mount_call *c) {
    (void)learn_all(c);
    note_own_move(c->mount, &c->response->inode);
    note_own_move(c->mount, &c->response->replaced);
    call_finish(c, 0);
}

void remove_step(struct mount_call *c) {
    struct fs_request q = call_request(c, FS_REMOVE);
    q.flags = c->in.kind == SHOAL_FS_RMDIR ? FS_OF_DIRECTORY : 0;
    if (call_get(c, &q)) {
        finish_move(c);
    }
}

/* A file's writes are committed before it gets its new name, because many programs rename without fsync. For the same
 * reason, their failure ends the call. */
static bool source_is_committed(struct mount_call *c) {
    if (!c->file || c->is_asking) {
        return true;
    }
    const bool has_ended = call_sync(c, c->file);
    if (has_ended && file_error(c->file) != 0) {
        call_finish(c, file_error(c->file));
        return false;
    }
    return has_ended;
}

void rename_step(struct mount_call *c) {
    struct fs_request q = call_request(c, FS_LOOKUP);
    c->stage += c->stage == 0 && !c->request && c->mount->now.dirty_bytes == 0 && !c->mount->has_dropped_writes;
    if (c->stage == 0 && call_get(c, &q)) {
        (void)call_holds(c, c->response->inode.number);
        c->stage++;
    }
    q.op = FS_RENAME;
    q.flags = c->in.flags & (FS_NO_REPLACE | FS_EXCHANGE);
    if (c->stage == 1 && source_is_committed(c) && call_get(c, &q)) {
        struct mount_slot *source = slot_find(c->mount, q.inode);
        if (source && q.inode != q.to_inode) {
            source->valid_until_ms = 0; /* the response has only the target directory */
        }
        finish_move(c);
    }
}
