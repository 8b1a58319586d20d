/* The calls that only pass a request on: extended attributes, usage and snapshots. */
#include <string.h>

#include "cli/lib/mount/internal.h"

/* The kernel reads security.capability before every write, so its absence is cached. */
void read_xattr_step(struct mount_call *call) {
    const bool lists = call->in.kind == SHOAL_FS_LISTXATTR;
    const struct fs_request request = call_request(call, lists ? FS_LISTXATTR : FS_GETXATTR);
    const struct fs_inode *cached = call_cached_inode(call);
    const bool is_capability = !lists && strcmp(call->in.name, "security.capability") == 0;
    struct mount_slot *slot = slot_find(call->mount, call->in.inode);
    if (cached && (cached->xattr_bytes == 0 || (is_capability && slot->unprivileged == cached->change))) {
        call_finish(call, lists ? 0 : ENODATA);
    } else if (call_send(call, &request)) {
        if (slot && is_capability && call->response->refusal == FS_NO_XATTR) {
            slot->unprivileged = call->response->inode.change;
        }
        (void)call_learn(call, &call->response->inode);
        call->result.data = call->response->data.bytes;
        call->result.data_size = call->response->data.size;
        call_finish(call, mount_errno(0, call->response->refusal));
    }
}

void change_xattr_step(struct mount_call *call) {
    struct fs_request request = call_request(call, call->in.kind == SHOAL_FS_SETXATTR ? FS_SETXATTR : FS_REMOVEXATTR);
    request.flags = call->in.flags & (FS_NO_REPLACE | FS_MUST_EXIST);
    request.data = (struct space_bytes){call->in.data, call->in.data_size};
    if (request.data.size > FS_XATTR_VALUE_MAX) {
        call_finish(call, E2BIG);
    } else if (call_get(call, &request)) {
        (void)mount_learn(call->mount, &call->response->inode, 0);
        call_finish(call, 0);
    }
}

void usage_step(struct mount_call *call) {
    struct fs_usage usage = {0};
    if (call_get(call, &(const struct fs_request){.op = FS_USAGE})) {
        int rc = schema_decode(&fs_usage_schema, call->response->data.bytes, call->response->data.size, &usage);
        call->result.usage.inodes = usage.inodes;
        call->result.usage.bytes = usage.bytes;
        call->result.usage.inodes_max = usage.inodes_max;
        call->result.usage.bytes_max = usage.bytes_max;
        call_finish(call, rc ? EIO : 0);
    }
}

void history_step(struct mount_call *call) {
    if (call_get(call, &(const struct fs_request){.op = FS_USAGE, .flags = FS_NO_COUNTS})) {
        call->result.number = call->response->number;
        call_finish(call, 0);
    }
}

void snapshot_step(struct mount_call *call) {
    const struct fs_request request =
        call_request(call, call->in.kind == SHOAL_FS_SNAPSHOT ? FS_SNAPSHOT : FS_SNAPSHOT_REMOVE);
    if (call_get(call, &request)) {
        call->result.number = call->response->number;
        call_finish(call, 0);
    }
}

void snapshots_step(struct mount_call *call) {
    struct fs_snapshot row;
    if (!call_get(call, &(const struct fs_request){.op = FS_SNAPSHOTS})) {
        return;
    }
    struct rows_reader rows = fs_rows(&fs_snapshot_schema, call->response->data, call->response->number);
    while (rows_next(&rows, &row) == 0) {
        struct shoal_fs_snapshot snapshot = {
            .number = row.epoch, .created_ms = row.created_ms, .inodes = row.inodes, .bytes = row.bytes};
        memcpy(snapshot.name, row.name, sizeof(snapshot.name));
        buf_append(&call->out, &snapshot, sizeof(snapshot));
        call->result.number++;
    }

    call->result.snapshots = (const void *)call->out.bytes;
    if (call->out.error) {
        call_finish(call, ENOMEM);
    } else if (rows.left > 0) {
        call_finish(call, EIO);
    } else {
        call_finish(call, 0);
    }
}
