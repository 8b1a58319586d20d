/* The calls that walk the whole tree, in many requests: the first use of a subdirectory, and a rollback. */
#include "cli/lib/mount/internal.h"

void attach_step(struct mount_call *call) {
    const uint64_t top = call->mount->scope[0] != '\0' ? FS_TOP_OF_SCOPE : FS_ROOT;
    struct fs_request request = {.op = FS_GETATTR, .inode = top};
    while (call_send(call, &request)) {
        const enum fs_refusal refusal = call->response->refusal;
        if (refusal != FS_OK && refusal != FS_UNINDEXED) {
            call_finish(call, refusal == FS_NO_INODE ? ENOENT : mount_errno(0, refusal));
            return;
        }
        if (refusal == FS_OK && call->sent.op == FS_GETATTR) {
            const struct fs_inode inode = call_learn(call, &call->response->inode);
            call_describe(call, &inode);
            call_finish(call, 0);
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
