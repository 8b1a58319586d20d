/* The calls that change the content of a file, and the search for its holes. */
#include <string.h>

#include "cli/lib/mount/internal.h"

/* Buffers the bytes from c->done on. Returns true when all are buffered. */
static bool buffer(struct mount_call *c, uint64_t offset, const uint8_t *bytes, uint64_t size) {
    int rc = c->in.handle->error;
    while (rc == 0 && c->done < size) {
        const uint64_t space = FS_BLOCK - (offset + c->done) % FS_BLOCK;
        const uint32_t part = (uint32_t)(size - c->done < space ? size - c->done : space);
        rc = file_buffer(c->file, offset + c->done, bytes + c->done, part, c->in.now_ns);
        c->done += rc == 0 ? part : 0;
    }
    c->waits = rc == EAGAIN;
    if (rc != 0 && !c->waits) {
        call_finish(c, rc);
    }
    return rc == 0;
}

void write_step(struct mount_call *c) {
    if ((c->in.flags & SHOAL_FS_APPEND) && c->stage++ == 0) {
        const uint64_t end = file_inode(c->file).size;
        c->result.stat.inode = c->in.inode;
        c->result.is_changed = end != c->in.offset;
        c->in.offset = end;
    }
    if (c->in.offset > FS_SIZE_MAX || c->in.data_size > FS_SIZE_MAX - c->in.offset) {
        call_finish(c, EFBIG);
    } else if (buffer(c, c->in.offset, c->in.data, c->in.data_size)) {
        call_finish(c, 0);
    }
}

static void content_changed(struct mount_call *c, struct mount_file *f, bool is_changed) {
    (void)mount_learn(c->mount, &c->response->inode, c->asked_ms, is_changed);
    blocks_drop(f);
}

/* Writes zeros to a range within one block. */
static bool zero(struct mount_call *c, uint64_t from, uint64_t to) {
    if (from < to && c->data.size == 0 && buf_extend(&c->data, FS_BLOCK)) {
        memset(c->data.bytes, 0, FS_BLOCK);
    }
    if (c->data.error) {
        call_finish(c, ENOMEM);
        return false;
    }
    const bool is_done = from >= to || buffer(c, from, c->data.bytes, to - from);
    c->done = is_done ? 0 : c->done;
    return is_done;
}

/* The group removes whole blocks, and the rest of the range is written as zeros. */
void punch_step(struct mount_call *c) {
    const uint64_t size = file_inode(c->file).size, from = c->in.offset < size ? c->in.offset : size;
    const uint64_t to = c->in.length < size - from ? from + c->in.length : size;
    const uint64_t first = (from + FS_BLOCK - 1) / FS_BLOCK * FS_BLOCK, end = to / FS_BLOCK * FS_BLOCK;
    struct fs_request q = call_request(c, FS_PUNCH);
    q.lease = c->file->lease;
    q.offset = first;
    q.length = end > first ? end - first : 0;
    c->stage += c->stage == 0 && zero(c, from, first < to ? first : to);
    c->stage += c->stage == 1 && zero(c, end > first ? end : first, to);
    if (c->stage == 2 && q.length == 0 && !c->request) {
        call_finish(c, 0);
    }
    while (c->stage == 2 && c->op.status == CLIENT_PENDING && call_sync(c, c->file) && call_get(c, &q)) {
        content_changed(c, c->file, true);
        if (!c->response->more) {
            call_finish(c, 0);
        }
    }
}

void copy_step(struct mount_call *c) {
    struct mount_file *target = c->in.to_handle->file;
    const struct fs_request q = {.op = FS_CLONE,
                                 .lease = target->lease,
                                 .now_ns = c->in.now_ns,
                                 .inode = target->inode.number,
                                 .offset = c->in.to_offset,
                                 .to_inode = c->file->inode.number,
                                 .to_offset = c->in.offset,
                                 .length = c->in.length};
    if (q.offset % FS_BLOCK != 0 || q.to_offset % FS_BLOCK != 0 || target == c->file) {
        call_finish(c, q.to_offset >= file_inode(c->file).size ? 0 : EOPNOTSUPP);
        return;
    }
    if (c->stage == 0 && call_sync(c, c->file)) {
        c->stage++;
        c->batch = 0;
    }
    if (c->stage == 1 && call_sync(c, target) && call_get(c, &q)) {
        content_changed(c, target, c->response->number > 0);
        c->result.number = c->response->number;
        call_finish(c, 0);
    }
}

void seek_step(struct mount_call *c) {
    struct fs_request q = call_request(c, FS_SEEK);
    q.flags = c->in.flags & SHOAL_FS_TO_HOLE ? FS_TO_HOLE : 0;
    q.offset = c->in.offset;
    if (call_sync(c, c->file) && call_get(c, &q)) {
        c->result.number = c->response->number;
        call_finish(c, 0);
    }
}
