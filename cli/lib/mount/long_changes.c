/* The calls that walk the whole tree, in many requests: finding a subdirectory for the first time, and a rollback. */
#include "cli/lib/mount/internal.h"

/* The caller knows the directory by a number of its own, and so could not drop the attributes of a new one. */
static void finish_attach(struct mount_call *call, const struct fs_inode *inode) {
    call_describe(call, inode);
    if (call->mount->top == inode->number) {
        grant_attributes(call);
    }
    call->mount->top = inode->number;
    call_finish(call, 0);
}

/* Returns true if it has ended the call. */
static bool attach_cached(struct mount_call *call) {
    const struct mount *mount = call->mount;
    const struct mount_slot *slot = slot_current(mount, mount->top);
    if (call->request || !slot || slot->inode.links == 0 || mount->top_tick <= mount->leases.dropped_tick) {
        return false;
    }
    finish_attach(call, &slot->inode);
    return true;
}

void attach_step(struct mount_call *call) {
    const uint64_t top = call->mount->scope[0] != '\0' ? FS_TOP_OF_SCOPE : FS_ROOT;
    struct fs_request request = {.op = FS_GETATTR, .inode = top};
    if (attach_cached(call)) {
        return;
    }
    call->shuns_lease = !lease_is_wanted(call->mount, call->mount->top);
    while (call_send(call, &request)) {
        const enum fs_refusal refusal = call->response->refusal;
        if (refusal != FS_OK && refusal != FS_UNINDEXED) {
            call_finish(call, refusal == FS_NO_INODE ? ENOENT : mount_errno(0, refusal));
            return;
        }
        if (refusal == FS_OK && call->sent.op == FS_GETATTR) {
            const struct fs_inode inode = call_learn(call, &call->response->inode);
            call->mount->top_tick = call->sent.holder != 0 || mount_is_read_only(call->mount) ? call->sent_tick : 0;
            finish_attach(call, &inode);
            return;
        }
        request.op = refusal == FS_UNINDEXED || call->response->more ? FS_INDEX : FS_GETATTR;
    }
}

void rollback_step(struct mount_call *call) {
    struct fs_request request = call_request(call, FS_ROLLBACK);
    while (call_get(call, &request)) {
        if (!call->response->more) {
            call->result.number = call->response->number;
            call_finish(call, 0);
            return;
        }
        request.op = FS_ROLLBACK_STEP;
    }
}
