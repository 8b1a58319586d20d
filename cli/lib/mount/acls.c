/* The extended attributes that hold ACLs. The kernel reads one for each permission check of a user other than the
 * owner, and `cp -a` sets one on every file. Neither needs a request unless the inode has an ACL. */
#include <stdlib.h>
#include <string.h>

#include "cli/lib/mount/internal.h"
#include "crypto/errors.h"
#include "node/wire/fs_acl.h"

struct cached_acl {
    uint64_t inode, change;
    uint64_t tick; /* of its request; the root's counters may restart when all leases are dropped */
    size_t size;
    uint8_t bytes[];
};

void acls_release(struct mount *mount) {
    for (size_t i = 0; i < MOUNT_ACLS; i++) {
        free(mount->acls[i]);
    }
}

bool slot_involves_acls(const struct mount_slot *slot) {
    return slot->had_acl || (slot->inode.xattr_bytes & FS_ACL_FLAGS);
}

/* The kernel forgets an inode's ACLs, or their absence, when it checks a known name again, but not at a new name. */
void call_report_acl_change(struct mount_call *call) {
    struct mount_slot *slot = slot_find(call->mount, call->result.stat.inode);
    if (!slot || mount_is_read_only(call->mount) || !slot_involves_acls(slot)) {
        return;
    }
    call->result.is_acl_changed = slot->acl_reported != slot->inode.change + 1;
    slot->acl_reported = slot->inode.change + 1;
}

/* The two kinds never share a place. */
static struct cached_acl **place_of(const struct mount_call *call, uint32_t kind) {
    return &call->mount->acls[(2 * call->in.inode + (kind == FS_DEFAULT_ACL ? 1 : 0)) % MOUNT_ACLS];
}

static void keep_acl(struct mount_call *call, uint32_t kind) {
    const struct fs_response *response = call->response;
    struct cached_acl *acl = malloc(sizeof(*acl) + response->data.size);
    if (!acl) {
        return;
    }
    *acl = (struct cached_acl){call->in.inode, response->inode.change, call->sent_tick, response->data.size};
    memcpy(acl->bytes, response->data.bytes, acl->size);
    free(*place_of(call, kind));
    *place_of(call, kind) = acl;
}

/* A change of the mode may be buffered with the file's writes. */
static void finish_with_acl(struct mount_call *call, uint32_t kind, struct space_bytes acl) {
    const struct mount_file *file = file_find(call->mount, call->in.inode);
    buf_append(&call->out, acl.bytes, acl.size);
    if (call->out.error) {
        call_finish(call, ENOMEM);
        return;
    }
    if (file && kind == FS_ACCESS_ACL) {
        fs_acl_chmod(call->out.bytes, acl.size, file_inode(file).mode);
    }
    call->mount->slots[call->in.inode % MOUNT_SLOTS].had_acl = true;
    call->result.data = call->out.bytes;
    call->result.data_size = acl.size;
    call_finish(call, 0);
}

/* Returns true if it has ended the call. It needs no lease, because the kernel has just read the inode's attributes. */
static bool read_cached(struct mount_call *call, uint32_t kind) {
    const struct mount_slot *slot = slot_find(call->mount, call->in.inode);
    const struct cached_acl *acl = *place_of(call, kind);
    if (!slot || call->is_requesting) {
        return false;
    }
    if (!(slot->inode.xattr_bytes & kind)) {
        call_finish(call, ENODATA);
        return true;
    }
    const bool is_same = acl && acl->inode == call->in.inode && acl->change == slot->inode.change;
    if (!is_same || acl->tick < call->mount->leases.dropped_tick) {
        return false;
    }
    finish_with_acl(call, kind, (struct space_bytes){acl->bytes, acl->size});
    return true;
}

void read_acl_or_xattr_step(struct mount_call *call) {
    const struct fs_request request = call_request(call, FS_GETXATTR);
    const uint32_t kind = fs_acl_kind(request.name);
    if (kind == 0 || !call->mount->options.caches) {
        read_xattr_step(call);
        return;
    }
    if (read_cached(call, kind) || !call_get(call, &request)) {
        return;
    }
    if (!fs_acl_valid(call->response->data.bytes, call->response->data.size)) {
        call_finish(call, EIO);
        return;
    }
    (void)call_learn(call, &call->response->inode);
    keep_acl(call, kind);
    finish_with_acl(call, kind, call->response->data);
}

/* Returns true if the inode has no such ACL before or after the call, which has then ended or become a chmod. */
static bool change_without_acl(struct mount_call *call, uint32_t kind, struct space_bytes acl) {
    const struct fs_inode *inode = call_cached_inode(call);
    if (!inode || (inode->xattr_bytes & kind) || call->batch != 0) {
        return false;
    }
    if (acl.size == 0) {
        call_finish(call, 0);
        return true;
    }
    const uint32_t mode = call->file ? file_inode(call->file).mode : inode->mode;
    if (kind != FS_ACCESS_ACL || !fs_acl_valid(acl.bytes, acl.size) || !fs_acl_is_minimal(acl.size) ||
        (mode & FS_SET_GROUP)) {
        return false;
    }
    call->in.kind = SHOAL_FS_SETATTR;
    call->in.parts = SHOAL_FS_MODE;
    call->in.to.mode = (mode & ~FS_ACL_MODE) | fs_acl_mode(acl.bytes, acl.size);
    setattr_step(call);
    return true;
}

void change_acl_or_xattr_step(struct mount_call *call) {
    struct fs_request request = call_request(call, FS_SET_ACL);
    const uint32_t kind = fs_acl_kind(request.name);
    if (kind == 0) {
        change_xattr_step(call);
        return;
    }
    request.set = (struct fs_set){.uid = call->in.to.uid, .gid = call->in.to.gid};
    if (call->in.kind == SHOAL_FS_SETXATTR) {
        request.data = (struct space_bytes){call->in.data, call->in.data_size};
    }
    if (request.data.size > FS_ACL_MAX) {
        call_finish(call, E2BIG);
        return;
    }

    enum { KEEPING_ROOT, CHANGING };
    if (call->stage == KEEPING_ROOT && kind == FS_ACCESS_ACL && request.data.size > 0 && !call_keep_root(call)) {
        return;
    }
    call->stage = CHANGING;
    const bool is_open = call_holds(call, request.inode);
    if (change_without_acl(call, kind, request.data)) {
        return;
    }
    /* A buffered change of the mode must not be applied after this one. */
    if (is_open && !call->request && !call_sync(call, call->file)) {
        return;
    }
    if (call_get(call, &request)) {
        (void)mount_learn(call->mount, &call->response->inode, 0);
        call_finish(call, 0);
    }
}
