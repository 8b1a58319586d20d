/* The calls on names. Each change is one request, whose response updates the cached names. */
#include <string.h>

#include "cli/lib/mount/internal.h"

/* Records a change that has given the name to the inode of its response. */
static void name_added(struct mount_call *call, const char *name) {
    (void)mount_learn(call->mount, &call->response->directory, 1);
    names_set(call->mount, &call->response->directory, space_bytes_from(name), &call->response->inode);
}

static void finish_named(struct mount_call *call, const struct fs_inode *inode) {
    if (call->in.kind == SHOAL_FS_LOOKUP && !moved_names_check(call, inode)) {
        call_finish(call, ESTALE);
        return;
    }

    struct mount_slot *slot = slot_find(call->mount, inode->number);
    if (slot) {
        slot->directory = call->in.inode;
    }
    shared_memory_named(call->mount, inode->number, call->in.name);
    mount_describe(call->mount, inode, true, &call->result.stat);
    if (call->in.kind == SHOAL_FS_LOOKUP) {
        call_report_acl_change(call);
        grant_attributes(call);
    }
    call_report_growth(call);
    call_finish(call, 0);
}

/* Returns true if it has ended the call. */
static bool look_up_cached(struct mount_call *call) {
    struct cached_names *names = names_current(call->mount, call->in.inode, call->in.name);
    const struct space_bytes name = space_bytes_from(call->in.name);
    uint64_t number;
    if (!names || !fs_name_valid(name) || !names_find(names, name, &number)) {
        return false;
    }
    if (number == 0) {
        call_finish(call, ENOENT);
        return true;
    }
    const struct mount_slot *slot = slot_current(call->mount, number);
    if (!slot) {
        call->shuns_lease = !lease_is_wanted(call->mount, number);
        return false;
    }
    lookup_hit(names);
    finish_named(call, &slot->inode);
    return true;
}

static void lookup_responded(struct mount_call *call) {
    const struct fs_response *response = call->response;
    if (response->refusal == FS_OK || response->refusal == FS_NO_ENTRY) {
        (void)call_learn(call, &response->directory);
        names_set(call->mount, &response->directory, space_bytes_from(call->in.name), &response->inode);
    }
    if (response->refusal != FS_OK) {
        call_finish(call, mount_errno(0, response->refusal));
        return;
    }
    const struct fs_inode inode = call_learn(call, &response->inode);
    finish_named(call, &inode);
}

void lookup_step(struct mount_call *call) {
    enum { STARTING, LISTING, LOOKING_UP };
    if (call->stage == STARTING) {
        if (look_up_cached(call)) {
            return;
        }
        call->stage = LISTING;
    }
    if (call->stage == LISTING) {
        if (!call_list_ahead(call) || (call->response && look_up_cached(call))) {
            return;
        }
        call->stage = LOOKING_UP;
    }
    const struct fs_request request = call_request(call, FS_LOOKUP);
    if (call_send(call, &request)) {
        lookup_responded(call);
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

    request.length = request.set.mode & call->in.umask & FS_PERMISSIONS;
    request.set.mode &= ~(uint32_t)request.length;
    request.flags = call->in.flags & SHOAL_FS_NO_INHERITANCE ? FS_NO_INHERITANCE : 0;
    request.offset = call->in.to.device;
    request.data = (struct space_bytes){call->in.data, call->in.data_size};
    if (!call_send(call, &request) || (opens && create_has_lost_race(call))) {
        return;
    }
    if (call->response->refusal != FS_OK) {
        call_finish(call, mount_errno(0, call->response->refusal));
        return;
    }

    name_added(call, call->in.name);
    const struct fs_inode inode = call_learn(call, &call->response->inode);
    if ((inode.mode & FS_TYPE) == FS_DIRECTORY) {
        struct cached_names *names = names_get(call->mount, &call->response->inode);
        if (names) {
            names->is_complete = true;
        }
    }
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
        name_added(call, call->in.name);
        const struct fs_inode inode = mount_learn(call->mount, &call->response->inode, 0);
        finish_named(call, &inode);
    }
}

/* Records an inode that only the response has identified. It may be blank. */
static void name_lost(struct mount_call *call, const struct fs_inode *inode) {
    if (inode->number != 0) {
        (void)mount_learn(call->mount, inode, 0);
        grants_recall(call->mount, inode->number);
    }
}

void remove_step(struct mount_call *call) {
    struct fs_request request = call_request(call, FS_REMOVE);
    request.flags = call->in.kind == SHOAL_FS_RMDIR ? FS_OF_DIRECTORY : 0;
    if (call_get(call, &request)) {
        name_lost(call, &call->response->inode);
        (void)mount_learn(call->mount, &call->response->directory, 1);
        names_set(call->mount, &call->response->directory, request.name, NULL);
        call_finish(call, 0);
    }
}

static void name_moved(struct mount_call *call) {
    const struct fs_response *response = call->response;
    name_lost(call, &response->inode);
    name_lost(call, &response->replaced);
    name_added(call, call->in.to_name);
    if (call->in.inode != call->in.to_inode) {
        lease_drop(call->mount, call->in.inode); /* the response has only the target directory */
        return;
    }
    const struct fs_inode *left = call->sent.flags & FS_EXCHANGE ? &response->replaced : NULL;
    names_set(call->mount, &response->directory, space_bytes_from(call->in.name), left);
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
        name_moved(call);
        call_finish(call, 0);
    }
}
