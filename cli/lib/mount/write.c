/* The calls that change the content of a file, and the search for its holes. */
#include <string.h>

#include "cli/lib/mount/internal.h"
#include "crypto/minmax.h"
#include "crypto/errors.h"

#define SET_USER 04000u
#define GROUP_EXECUTES 010u

static int buffer_blocks(struct mount_call *call, uint64_t offset, const uint8_t *bytes, uint64_t size) {
    TRY(call->in.handle->error);
    TRY(call->dropped_error);
    if (call->in.kind == SHOAL_FS_WRITE && (call->in.flags & SHOAL_FS_APPEND) && call->done < size) {
        TRY(call_append(call));
        call->done = size;
    }
    while (call->done < size) {
        const uint64_t space = FS_BLOCK - (offset + call->done) % FS_BLOCK;
        const uint32_t part = (uint32_t)MIN(size - call->done, space);
        TRY(file_buffer(call->file, offset + call->done, bytes + call->done, part, call->in.now_ns));
        call->done += part;
    }
    return 0;
}

/* Buffers the bytes from call->done on. Returns true when all are buffered. */
static bool buffer(struct mount_call *call, uint64_t offset, const uint8_t *bytes, uint64_t size) {
    const int rc = buffer_blocks(call, offset, bytes, size);
    call->waits = rc == EAGAIN;
    if (rc != 0 && !call->waits) {
        call_finish(call, rc);
    }
    return rc == 0;
}

/* Without the group's execute permission, the set-group-ID bit gives no privilege. */
static bool drop_set_ids(struct mount_call *call) {
    const uint32_t mode = file_inode(call->file).mode;
    const uint32_t bits = mode & (mode & GROUP_EXECUTES ? SET_USER | FS_SET_GROUP : SET_USER);
    if (bits == 0 && !call->is_requesting) {
        return true;
    }
    return call_set(call, &(const struct fs_set){.parts = FS_SET_MODE, .mode = mode & ~bits});
}

/* Returns false while it waits, and after a failure. */
static bool drop_privileges(struct mount_call *call) {
    enum { DROPPING_SET_IDS, DROPPING_CAPABILITY, WRITING };
    if (call->stage == DROPPING_SET_IDS) {
        if ((call->in.flags & SHOAL_FS_DROPS_SET_IDS) && !drop_set_ids(call)) {
            return false;
        }
        call->batch = 0;
        call->stage = DROPPING_CAPABILITY;
    }
    if (call->stage == DROPPING_CAPABILITY) {
        if ((call->in.flags & SHOAL_FS_DROPS_CAPABILITY) && !call_drop_capability(call)) {
            return false;
        }
        call->stage = WRITING;
    }
    return true;
}

void write_step(struct mount_call *call) {
    if (!drop_privileges(call)) {
        return;
    }
    if (call->in.offset > FS_SIZE_MAX || call->in.data_size > FS_SIZE_MAX - call->in.offset) {
        call_finish(call, EFBIG);
        return;
    }
    /* The kernel sends no fsync after a failed write, so a durable one reports the handle's error in its place. */
    const bool is_durable = call->in.flags & SHOAL_FS_DURABLE;
    if (is_durable && call->in.handle->error != 0) {
        call->dropped_error = call->in.handle->error;
        fsync_step(call);
        return;
    }
    if (!buffer(call, call->in.offset, call->in.data, call->in.data_size)) {
        return;
    }
    /* The rest of a fragment commits both. */
    call->commits |= is_durable || (!(call->in.flags & SHOAL_FS_FRAGMENT) && !space_is_sure(call->file));
    if (call->commits) {
        fsync_step(call);
    } else {
        call_finish(call, 0);
    }
}

static void content_changed(struct mount_call *call, struct mount_file *file, bool is_changed) {
    (void)mount_learn(call->mount, &call->response->inode, is_changed);
    blocks_drop(file);
}

/* Writes zeros to a range within one block. */
static bool zero(struct mount_call *call, uint64_t from, uint64_t to) {
    if (from < to && call->data.size == 0) {
        uint8_t *zeros = buf_extend(&call->data, FS_BLOCK);
        if (zeros) {
            memset(zeros, 0, FS_BLOCK);
        }
    }
    if (call->data.error) {
        call_finish(call, ENOMEM);
        return false;
    }

    if (from < to) {
        if (!buffer(call, from, call->data.bytes, to - from)) {
            return false;
        }
    }
    call->done = 0;
    return true;
}

/* The group removes whole blocks, and the rest of the range is written as zeros. */
void punch_step(struct mount_call *call) {
    enum { ZEROING_HEAD, ZEROING_TAIL, REMOVING_BLOCKS };
    const uint64_t size = file_inode(call->file).size;
    const uint64_t from = MIN(call->in.offset, size);
    const uint64_t to = from + MIN(call->in.length, size - from);
    const uint64_t first = (from + FS_BLOCK - 1) / FS_BLOCK * FS_BLOCK;
    const uint64_t end = to / FS_BLOCK * FS_BLOCK;
    struct fs_request request = call_request(call, FS_PUNCH);

    request.lease = call->file->lease;
    request.offset = first;
    request.length = end > first ? end - first : 0;
    if (call->stage == ZEROING_HEAD) {
        if (!zero(call, from, MIN(first, to))) {
            return;
        }
        call->stage = ZEROING_TAIL;
    }
    if (call->stage == ZEROING_TAIL) {
        if (!zero(call, MAX(end, first), to)) {
            return;
        }
        call->stage = REMOVING_BLOCKS;
    }
    if (request.length == 0 && !call->request) {
        call_finish(call, 0);
        return;
    }

    while (call->op.status == CLIENT_PENDING) {
        if (!call_sync(call, call->file)) {
            return;
        }
        if (!call_get(call, &request)) {
            return;
        }
        content_changed(call, call->file, true);
        if (!call->response->more) {
            call_finish(call, 0);
        }
    }
}

void copy_step(struct mount_call *call) {
    enum { SYNCING_SOURCE, CLONING };
    struct mount_file *target = call->in.to_handle->file;
    const struct fs_request request = {.op = FS_CLONE,
                                       .lease = target->lease,
                                       .now_ns = call->in.now_ns,
                                       .inode = target->inode.number,
                                       .offset = call->in.to_offset,
                                       .to_inode = call->file->inode.number,
                                       .to_offset = call->in.offset,
                                       .length = call->in.length};
    const bool is_unaligned = request.offset % FS_BLOCK != 0 || request.to_offset % FS_BLOCK != 0;

    if (is_unaligned || target == call->file) {
        call_finish(call, request.to_offset >= file_inode(call->file).size ? 0 : EOPNOTSUPP);
        return;
    }

    if (call->stage == SYNCING_SOURCE) {
        if (!call_sync(call, call->file)) {
            return;
        }
        call->stage = CLONING;
        call->batch = 0;
    }
    if (!call_sync(call, target)) {
        return;
    }

    if (call_get(call, &request)) {
        content_changed(call, target, call->response->number > 0);
        call->result.number = call->response->number;
        call_finish(call, 0);
    }
}

void seek_step(struct mount_call *call) {
    struct fs_request request = call_request(call, FS_SEEK);
    request.flags = call->in.flags & SHOAL_FS_TO_HOLE ? FS_TO_HOLE : 0;
    request.offset = call->in.offset;
    if (!call_sync(call, call->file)) {
        return;
    }
    if (call_get(call, &request)) {
        call->result.number = call->response->number;
        call_finish(call, 0);
    }
}
