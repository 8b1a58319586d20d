/* The calls on names. Each is one request. A missing name is never cached. */
#include <string.h>

#include "cli/lib/mount/internal.h"

/* Returns the inode of the response. */
static struct fs_inode learn_all(struct mount_call *call) {
    (void)mount_learn(call->mount, &call->response->directory, call->sent_ms, 0);
    (void)mount_learn(call->mount, &call->response->replaced, call->sent_ms, 0);
    return mount_learn(call->mount, &call->response->inode, call->sent_ms, 0);
}

/* The caller may cache the name only if the inode has lost no name since the response, because it could be this one.
 * Stale pages are left to the next open: the kernel ignores the size in a reply that an invalidation has overtaken. */
static void finish_named(struct mount_call *call, const struct fs_inode *inode) {
    mount_describe(call->mount, inode, inode->moves == call->response->inode.moves, &call->result.stat);
    call_finish(call, 0);
}

void lookup_step(struct mount_call *call) {
    const struct fs_request request = call_request(call, FS_LOOKUP);
    if (call_get(call, &request)) {
        const struct fs_inode inode = learn_all(call);
        struct mount_slot *slot = slot_find(call->mount, inode.number);
        if (slot) {
            slot->is_resized = false;
        }
        finish_named(call, &inode);
    } else if (call->result.error != 0) {
        mount_end_retry(call->mount, call->in.thread);
    }
}

void readlink_step(struct mount_call *call) {
    struct fs_request request = call_request(call, FS_GETATTR);
    struct fs_patch target = {0};
    request.flags = FS_WITH_DATA;
    if (!call_get(call, &request)) {
        return;
    }

    struct space_bytes patches = call->response->data;
    const bool is_link = (call->response->inode.mode & FS_TYPE) == FS_SYMLINK;
    bool has_target = false;
    if (is_link && fs_patches_valid(patches)) {
        has_target = fs_patches_next(&patches, &target);
    }
    call->result.data = target.bytes;
    call->result.data_size = target.size;
    call_finish(call, has_target ? 0 : EINVAL);
}

void make_step(struct mount_call *call) {
    struct fs_request request = call_request(call, FS_CREATE);
    const bool opens = call->in.kind == SHOAL_FS_CREATE;
    request.set = (struct fs_set){.mode = call->in.to.mode, .uid = call->in.to.uid, .gid = call->in.to.gid};
    if (opens) {
        request.set.mode = FS_FILE | (call->in.to.mode & FS_PERMISSIONS);
    }

    request.offset = call->in.to.device;
    request.data = (struct space_bytes){call->in.data, call->in.data_size};
    if (!call_get(call, &request)) {
        if (opens && call->result.error == EEXIST) {
            mount_expect_create_retry(call->mount, call->in.thread);
        }
        return;
    }

    const struct fs_inode inode = learn_all(call);
    if (opens) {
        const int rc = call_open(call, &inode);
        if (rc != 0) {
            call_finish(call, rc);
            return;
        }
        if (call->result.handle->file->refs == 1) {
            call->result.handle->file->paged = inode.content;
        }
    }
    finish_named(call, &inode);
}

void link_step(struct mount_call *call) {
    const struct fs_request request = call_request(call, FS_LINK);
    if (!call->request && call_holds(call, request.to_inode)) {
        if (!call_sync(call, call->file)) {
            return;
        }
    }
    if (call_get(call, &request)) {
        const struct fs_inode inode = learn_all(call);
        finish_named(call, &inode);
    }
}

/* The caller updates its cached names after its own rename or removal, so that one move does not make them stale. */
static void note_own_move(struct mount *mount, const struct fs_inode *inode) {
    struct mount_slot *slot = slot_find(mount, inode->number);
    if (slot && slot->named_moves + 1 == inode->moves) {
        slot->named_moves++;
    }
}

static void finish_move(struct mount_call *call) {
    (void)learn_all(call);
    note_own_move(call->mount, &call->response->inode);
    note_own_move(call->mount, &call->response->replaced);
    call_finish(call, 0);
}

void remove_step(struct mount_call *call) {
    struct fs_request request = call_request(call, FS_REMOVE);
    request.flags = call->in.kind == SHOAL_FS_RMDIR ? FS_OF_DIRECTORY : 0;
    if (call_get(call, &request)) {
        finish_move(call);
    }
}

/* A file's writes are committed before it gets its new name, because many programs rename without fsync. For the same
 * reason, their failure ends the call. */
static bool source_is_committed(struct mount_call *call) {
    if (!call->file || call->is_requesting) {
        return true;
    }
    if (!call_sync(call, call->file)) {
        return false;
    }
    if (file_error(call->file) != 0) {
        call_finish(call, file_error(call->file));
        return false;
    }
    return true;
}

/* Returns the error that has left a closed file incomplete, or 0. */
static int incomplete_error(const struct mount *mount, const struct fs_inode *inode) {
    const struct incomplete_file *file = &mount->incomplete[inode->number % MOUNT_SLOTS];
    return file->number == inode->number && file->content >= inode->content ? file->error : 0;
}

/* An incomplete file may move, but must not replace another one. `done` keeps its error. */
void rename_step(struct mount_call *call) {
    enum { FINDING_SOURCE, RENAMING };
    struct fs_request request = call_request(call, FS_LOOKUP);
    const bool may_have_writes = call->mount->now.dirty_bytes > 0 || call->mount->has_dropped_writes;
    if (call->stage == FINDING_SOURCE && (call->request || may_have_writes)) {
        if (!call_get(call, &request)) {
            return;
        }
        (void)call_holds(call, call->response->inode.number);
    }

    call->stage = RENAMING;
    if (!source_is_committed(call)) {
        return;
    }

    if (call->response && !call->is_requesting && !(call->in.flags & FS_NO_REPLACE)) {
        call->done = (uint64_t)incomplete_error(call->mount, &call->response->inode);
    }
    if (call->done && (call->in.flags & FS_EXCHANGE)) {
        call_finish(call, (int)call->done);
        return;
    }
    request.op = FS_RENAME;
    request.flags = call->done ? FS_NO_REPLACE : call->in.flags & (FS_NO_REPLACE | FS_EXCHANGE);
    if (!call_send(call, &request)) {
        return;
    }

    if (call->done && call->response->refusal == FS_EXISTS) {
        call_finish(call, (int)call->done);
    } else if (call->response->refusal != FS_OK) {
        call_finish(call, mount_errno(0, call->response->refusal));
    } else {
        struct mount_slot *source = slot_find(call->mount, request.inode);
        if (source && request.inode != request.to_inode) {
            source->valid_until_ms = 0; /* the response has only the target directory */
        }
        finish_move(call);
    }
}
