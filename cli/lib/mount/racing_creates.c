/* An open with O_CREAT must not fail because another machine has just created the file. ESTALE makes the kernel repeat
 * the open, but only once, and a lock file may be removed and created again meanwhile. The call therefore opens that
 * file itself. The kernel checks no permissions on a file that it takes for new, so this does. */
#include "cli/lib/mount/internal.h"

#define RACES_MAX 16
#define READ_AND_WRITE 06u
#define SET_IDS 06000u /* a truncation would have to clear them */

enum { CREATING, FINDING, TRUNCATING };

/* The caller's other groups are unknown. */
static bool surely_may_open(const struct shoal_fs_stat *caller, const struct fs_inode *inode) {
    uint32_t granted = inode->mode >> 3;
    if ((inode->mode & FS_TYPE) != FS_FILE || (inode->mode & SET_IDS)) {
        return false;
    }
    if (inode->uid == caller->uid) {
        granted = inode->mode >> 6;
    } else if (inode->xattr_bytes & FS_ACCESS_ACL) {
        return false;
    } else if (inode->gid != caller->gid) {
        granted &= inode->mode;
    }
    return (granted & READ_AND_WRITE) == READ_AND_WRITE;
}

static void continue_at(struct mount_call *call, uint32_t stage) {
    client_op_free(call->request);
    call->request = NULL;
    call->stage = stage;
    client_op_schedule(&call->op);
}

bool create_has_lost_race(struct mount_call *call) {
    if (call->response->refusal != FS_EXISTS || !(call->in.flags & SHOAL_FS_OR_OPEN) || call->done == RACES_MAX) {
        return false;
    }
    call->done++;
    continue_at(call, FINDING);
    return true;
}

static void find_winner(struct mount_call *call) {
    const struct fs_request request = call_request(call, FS_LOOKUP);
    if (!call_send(call, &request)) {
        return;
    }
    if (call->response->refusal == FS_NO_ENTRY) {
        continue_at(call, CREATING);
    } else if (call->response->refusal != FS_OK || !surely_may_open(&call->in.to, &call->response->inode)) {
        call_finish(call, EEXIST);
    } else {
        (void)mount_learn(call->mount, &call->response->inode, 0);
        shared_memory_named(call->mount, call->response->inode.number, call->in.name);
        call->in.inode = call->response->inode.number;
        call_recall_grants(call);
        continue_at(call, TRUNCATING);
    }
}

void create_step(struct mount_call *call) {
    if (call->stage == CREATING) {
        make_step(call);
    } else if (call->stage == FINDING) {
        find_winner(call);
    } else if (!(call->in.flags & SHOAL_FS_TRUNCATES) || call_set(call, &(const struct fs_set){.parts = FS_SET_SIZE})) {
        call->in.kind = SHOAL_FS_OPEN;
        call->in.flags = SHOAL_FS_WRITES | (call->in.flags & SHOAL_FS_WRITE_ONLY);
        continue_at(call, 0);
    }
}
