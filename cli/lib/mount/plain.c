/* The calls that only pass a request on: extended attributes, usage and snapshots. */
#include <string.h>

#include "cli/lib/mount/internal.h"

/* The kernel asks for an attribute before every write, so an inode that has none is answered here. */
void read_xattr_step(struct mount_call *c) {
    const bool lists = c->in.kind == SHOAL_FS_LISTXATTR;
    const struct fs_request q = call_request(c, lists ? FS_LISTXATTR : FS_GETXATTR);
    const struct mount_slot *s = c->is_asking ? NULL : slot_find(c->mount, q.inode);
    if (s && s->valid_until_ms > mount_now_ms(c->mount) && s->inode.xattr_bytes == 0) {
        call_finish(c, lists ? 0 : ENODATA);
    } else if (call_ask(c, &q)) {
        (void)mount_learn(c->mount, &c->response->inode, c->asked_ms, 0);
        c->result.data = c->response->data.bytes;
        c->result.data_size = c->response->data.size;
        call_finish(c, mount_errno(0, c->response->refusal));
    }
}

void change_xattr_step(struct mount_call *c) {
    struct fs_request q = call_request(c, c->in.kind == SHOAL_FS_SETXATTR ? FS_SETXATTR : FS_REMOVEXATTR);
    q.flags = c->in.flags & (FS_NO_REPLACE | FS_MUST_EXIST);
    q.data = (struct space_bytes){c->in.data, c->in.data_size};
    if (q.data.size > FS_XATTR_VALUE_MAX) {
        call_finish(c, E2BIG);
    } else if (call_get(c, &q)) {
        (void)mount_learn(c->mount, &c->response->inode, c->asked_ms, 0);
        call_finish(c, 0);
    }
}

void usage_step(struct mount_call *c) {
    struct fs_usage u = {0};
    if (call_get(c, &(const struct fs_request){.op = FS_USAGE})) {
        int rc = schema_decode(&fs_usage_schema, c->response->data.bytes, c->response->data.size, &u);
        c->result.usage.inodes = u.inodes;
        c->result.usage.bytes = u.bytes;
        c->result.usage.inodes_max = u.inodes_max;
        c->result.usage.bytes_max = u.bytes_max;
        call_finish(c, rc ? EIO : 0);
    }
}

void history_step(struct mount_call *c) {
    if (call_get(c, &(const struct fs_request){.op = FS_USAGE, .flags = FS_NO_COUNTS})) {
        c->result.number = c->response->number;
        call_finish(c, 0);
    }
}

void snapshot_step(struct mount_call *c) {
    const struct fs_request q = call_request(c, c->in.kind == SHOAL_FS_SNAPSHOT ? FS_SNAPSHOT : FS_SNAPSHOT_REMOVE);
    if (call_get(c, &q)) {
        c->result.number = c->response->number;
        call_finish(c, 0);
    }
}

void snapshots_step(struct mount_call *c) {
    struct fs_snapshot row;
    if (!call_get(c, &(const struct fs_request){.op = FS_SNAPSHOTS})) {
        return;
    }
    struct rows_reader rows = fs_rows(&fs_snapshot_schema, c->response->data, c->response->number);
    for (; rows_next(&rows, &row) == 0; c->result.number++) {
        struct shoal_fs_snapshot s = {
            .number = row.epoch, .created_ms = row.created_ms, .inodes = row.inodes, .bytes = row.bytes};
        memcpy(s.name, row.name, sizeof(s.name));
        buf_append(&c->out, &s, sizeof(s));
    }
    c->result.snapshots = (const void *)c->out.bytes;
    call_finish(c, c->out.error ? ENOMEM : rows.left > 0 ? EIO : 0);
}
