/* Reads a file: its blocks as the group has them, overlaid with the buffered writes. */
#include <string.h>

#include "crypto/errors.h"
#include "cli/lib/mount/internal.h"
#include "crypto/minmax.h"
#include "crypto/check.h"

#define READ_MAX ((uint64_t)16 << 20) /* of one call */
#define FILE_AHEAD_MAX 8              /* blocks */
#define MOUNT_AHEAD_MAX 24
#define PART_SIZE (64 * 1024)       /* a random read loads multiples of it */
#define SEQUENTIAL_MIN (128 * 1024) /* as the kernel's read-ahead */

/* Loads these bytes of a block, rounded to parts. Returns NULL if memory runs out. */
static struct cached_block *load(struct mount_file *file, uint64_t index, uint32_t from, uint32_t to) {
    CHECK(index * FS_BLOCK < file->inode.size && from < to && to <= FS_BLOCK);
    from = from / PART_SIZE * PART_SIZE;
    to = (to + PART_SIZE - 1) / PART_SIZE * PART_SIZE;
    const uint64_t rest = file->inode.size - index * FS_BLOCK;
    const struct fs_request request = {.op = FS_READ,
                                       .inode = file->inode.number,
                                       .offset = index,
                                       .to_offset = from,
                                       .length = to - from < FS_BLOCK ? to - from : 0};
    struct cached_block *block = block_new(file, index, MIN(rest, to - from));
    if (!block) {
        return NULL;
    }
    block->from = from;
    block->to = to;
    block->load = mount_request(file->mount, &file->op, &request);
    if (!block->load || block->load->status != CLIENT_PENDING) {
        block_free(block);
        return NULL;
    }
    return block;
}

/* Takes the response to a block's FS_READ. If it shows newer content, the file's other blocks are dropped. */
static void block_loaded(struct cached_block *block) {
    struct mount_file *file = block->file;
    const struct fs_response *response = NULL;
    int rc = mount_response(file->mount, block->load, &response);
    block->is_loaded = true;
    if (rc != 0) {
        block->error = mount_errno(rc, FS_OK);
        return;
    }
    if (!fs_patches_valid(response->data)) {
        block->error = EIO;
        return;
    }

    block->error = mount_errno(0, response->refusal);
    if (block->error != 0) {
        return;
    }
    block->patches = response->data;
    if (!response->more) {
        block->from = 0;
        block->to = FS_BLOCK;
    }
    if (block->patches.size > block->cost) {
        file->mount->now.cached_bytes += block->patches.size - block->cost;
        block->cost = block->patches.size;
    }

    /* While a commit runs, one step of the content counter is assumed to come from it. If another mount made that
     * change, the commit's response reveals it. */
    const uint64_t own_changes = file->commit ? 1 : 0;
    if (response->inode.number == file->inode.number && response->inode.content > file->inode.content + own_changes) {
        /* Outside the list, this block survives the drop. */

        LIST_REMOVE(block, file_link);
        (void)mount_learn(file->mount, &response->inode, 0);
        LIST_INSERT_HEAD(&file->cached, block, file_link);
    }
}

void loads_step(struct mount_file *file) {
    for (struct cached_block *block = LIST_FIRST(&file->cached); block; block = LIST_NEXT(block, file_link)) {
        if (!block->is_loaded && block->load->status != CLIENT_PENDING) {
            block_loaded(block);
            mount_wake(file->mount);
        }
    }
}

/* The window doubles with each block that follows the last one, and closes after a seek. */
static void read_ahead(const struct mount_call *call, uint64_t index) {
    struct mount_file *file = call->file;
    if (!call->is_sequential) {
        return;
    }
    if (index + 1 == file->read_end || index + 2 == file->read_end) {
        return; /* the kernel's own read-ahead may arrive out of order */
    }
    if (index != file->read_end) {
        file->read_ahead = 0;
    } else if (file->read_ahead == 0) {
        file->read_ahead = 1;
    } else {
        file->read_ahead = MIN(2 * file->read_ahead, FILE_AHEAD_MAX);
    }

    file->read_end = index + 1;
    for (uint64_t i = index + 1; i <= index + file->read_ahead && i * FS_BLOCK < file->inode.size; i++) {
        if (file->mount->now.blocks_ahead >= MOUNT_AHEAD_MAX || block_find(file, i * FS_BLOCK, FS_BLOCK)) {
            continue;
        }
        struct cached_block *block = load(file, i, 0, FS_BLOCK);
        if (block) {
            block->is_ahead = true;
            file->mount->now.blocks_ahead++;
        }
    }
}

static void overlay(const struct write_batch *batch, uint64_t offset, uint32_t size, uint8_t *out) {
    const struct dirty_block *block;
    TAILQ_FOREACH(block, &batch->blocks, link) {
        if (block->index == offset / FS_BLOCK) {
            fs_patches_read(fs_bytes_of(&block->patches), (uint32_t)(offset % FS_BLOCK), size, out);
        }
    }
}

/* Appends a range within one block. Returns 0, a value of errno, or EAGAIN until mount_wake. */
static int read_part(struct mount_call *call, uint64_t offset, uint32_t size) {
    CHECK(offset % FS_BLOCK + size <= FS_BLOCK);
    struct mount_file *file = call->file;
    const uint64_t index = offset / FS_BLOCK;
    const uint32_t from = (uint32_t)(offset % FS_BLOCK);
    struct cached_block *block = block_find(file, offset, size);
    if (index * FS_BLOCK < file->inode.size) {
        if (!block && call->is_sequential) {
            small_file_missed(file);
            block = load(file, index, 0, FS_BLOCK);
        } else if (!block) {
            block = load(file, index, from, from + size);
        }
        if (!block || !block->is_loaded) {
            read_ahead(call, index);
            return block ? EAGAIN : ENOMEM;
        }
        block_used(block);
    }
    if (block && block->error != 0) {
        const int error = block->error;
        call->result.status = block->load->status;
        block_free(block);
        return error;
    }

    uint8_t *out = buf_extend(&call->out, size);
    if (!out) {
        return ENOMEM;
    }
    memset(out, 0, size);
    if (block) {
        fs_patches_read(block->patches, from, size, out);
    }
    overlay(file->flushing, offset, size, out);
    overlay(file->dirty, offset, size, out);
    read_ahead(call, index);
    return 0;
}

static bool has_lower_read(const struct mount_call *call) {
    const struct mount_call *other;
    LIST_FOREACH(other, &call->mount->calls, link) {
        if (other->file == call->file && other->in.kind == SHOAL_FS_READ && other->in.offset < call->in.offset) {
            return true;
        }
    }
    return false;
}

/* If another mount has shortened the file, the kernel takes the new size from the first short read that ends, and
 * fills the rest with zeros. A read beyond the end therefore must not overtake the read that contains the end. */
static int read_range(struct mount_call *call) {
    const uint64_t size = file_inode(call->file).size;
    if (call->in.offset >= size) {
        return has_lower_read(call) ? EAGAIN : 0;
    }
    const uint64_t wanted = MIN(call->in.length, READ_MAX);
    const uint64_t length = MIN(wanted, size - call->in.offset);
    while (call->out.size < length) {
        const uint64_t offset = call->in.offset + call->out.size;
        const uint64_t space = FS_BLOCK - offset % FS_BLOCK;
        TRY(read_part(call, offset, (uint32_t)MIN(length - call->out.size, space)));
    }
    return 0;
}

/* Returns whether the read is likely to be followed by those of the next bytes. */
static bool note_read(struct mount_file *file, uint64_t offset, uint64_t length) {
    if (offset != file->run_to) {
        file->run_from = offset;
    }
    file->run_to = offset + length;
    return file->run_from == 0 || file->run_to - file->run_from >= SEQUENTIAL_MIN;
}

void read_step(struct mount_call *call) {
    enum { STARTING, READING, CONFIRMING };
    open_pages_add(call->file);
    if (call->stage == STARTING) {
        call->is_sequential = note_read(call->file, call->in.offset, call->in.length);
        call->stage = READING;
    }
    if (call->stage == READING && !call_await_appends(call)) {
        return;
    }
    const int rc = call->stage == READING ? read_range(call) : 0;
    call->waits = rc == EAGAIN;
    if (call->waits) {
        return;
    }
    call->stage = CONFIRMING;
    if (rc != 0 || call_confirm_locks(call)) {
        call->result.data = call->out.bytes;
        call->result.data_size = call->out.size;
        call_finish(call, rc);
    }
}
