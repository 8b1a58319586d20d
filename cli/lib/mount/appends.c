/* Record append, as in GFS. A batch of appends is laid out at the end that the mount knows, and its commit names that
 * offset. If another mount has moved the end, the group places a small batch itself. It refuses a large one, whose
 * chunks depend on the offset, and the mount then moves the batch. A record never spans two batches. */
#include "cli/lib/mount/internal.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/backoff.h"

#define FRAGMENT_MS 1000                      /* for which a batch waits for the rest of a record */
#define FRAGMENT_BLOCKS_MAX (FS_PAGE_MAX / 2) /* a larger batch takes no such rest */
#define MOVES_MAX 2                           /* refusals before the mount takes the append lock */
#define WAITS_MAX 4                           /* the same for those because another mount has it */
#define WAIT_LEAST_MS 4                       /* after such a refusal; it doubles */

/* ---- buffering ---- */

bool file_awaits_fragment(const struct mount_file *file) {
    return mount_now_ms(file->mount) < file->fragment_until_ms;
}

static void end_fragment(struct mount_file *file) {
    if (file->fragment_until_ms != 0) {
        file->fragment_until_ms = 0;
        client_op_schedule(&file->op);
    }
}

/* The kernel starts no fsync during a write. Another thread's close or lock can come between two fragments. */
void call_end_fragment(const struct mount_call *call, struct mount_file *file) {
    const bool is_writer = call->in.thread != 0 && call->in.thread == file->fragment_thread;
    if (is_writer || call->in.kind == SHOAL_FS_FSYNC) {
        end_fragment(file);
    }
}

static bool is_blocked_by_read(const struct mount_file *file) {
    const struct mount_call *call;
    LIST_FOREACH(call, &file->mount->calls, link) {
        if (call->file == file && call->blocks_appends) {
            return true;
        }
    }
    return false;
}

/* A fragment does not join a batch that a call waits for, because that call may hold the page of its rest. */
static bool may_begin_record(struct mount_file *file, bool is_fragment) {
    const bool is_wanted = file->wanted > file->started;
    if (file->dirty->count > 0 && (!file->dirty->appends || (is_fragment && is_wanted))) {
        (void)want_flush(file);
        return false;
    }
    return !is_blocked_by_read(file) && has_space_or_flush(file, NULL);
}

static void drop_from(struct mount_file *file, struct write_batch *batch, uint64_t offset) {
    while (batch->count > 0 && batch_end(batch) > offset) {
        struct dirty_block *last = TAILQ_LAST(&batch->blocks, dirty_blocks);
        fs_patches_cut(&last->patches, (uint32_t)saturating_sub(offset, last->index * FS_BLOCK));
        if (last->patches.size == 0) {
            dirty_block_free(file, batch, last);
        }
    }
}

int call_append(struct mount_call *call) {
    struct mount_file *file = call->file;
    struct write_batch *batch = file->dirty;
    const size_t size = call->in.data_size;
    const bool is_fragment = call->in.flags & SHOAL_FS_FRAGMENT;
    const bool continues = file_awaits_fragment(file) && batch->count < FRAGMENT_BLOCKS_MAX;
    if (size > MOUNT_APPEND_MAX) {
        return EINVAL;
    }
    if (!continues && !may_begin_record(file, is_fragment)) {
        return EAGAIN;
    }
    const uint64_t offset = batch->count > 0 ? batch_end(batch) : file_inode(file).size;
    if (size > FS_SIZE_MAX - offset) {
        return EFBIG;
    }
    if (batch_add(file, batch, offset, call->in.data, size) != 0) {
        drop_from(file, batch, offset);
        return ENOMEM;
    }

    if (!batch->appends) {
        batch->appends = true;
        batch->append_from = offset;
    }
    file_written(file, offset + size, call->in.now_ns);
    end_fragment(file);
    if (is_fragment) {
        file->fragment_until_ms = mount_now_ms(file->mount) + FRAGMENT_MS;
        file->fragment_thread = call->in.thread;
    }
    call->result.stat.inode = call->in.inode;
    /* The caller has put the record of a handle that reads into its pages, at a place that a rival may take. */
    call->result.is_changed |= offset != call->in.offset || (file->has_rival && call->in.handle->reads);
    return 0;
}

/* A program may update a header between its appends. Overwrites of one block still leave the batch a single commit,
 * but the group cannot move it, so they do not join it beside a rival. */
bool appends_take_overwrite(const struct mount_file *file, uint64_t offset, uint32_t size) {
    const struct write_batch *batch = file->dirty;
    if (file->has_rival || offset + size > batch->append_from) {
        return false;
    }
    const uint64_t start = batch_start(batch);
    return start == batch->append_from || start / FS_BLOCK == offset / FS_BLOCK;
}

/* ---- reading ---- */

static bool may_cover(const struct mount_call *call, const struct write_batch *batch) {
    if (batch->count == 0 || !batch->appends) {
        return false;
    }
    const uint64_t start = MIN(batch->append_from, call->file->inode.size);
    return call->in.length > saturating_sub(start, call->in.offset);
}

/* Beside a rival, a buffered record will lie elsewhere, so a follower of the file would get it twice and miss another.
 * Later appends wait for the read, which could otherwise starve. */
bool call_await_appends(struct mount_call *call) {
    struct mount_file *file = call->file;
    if (!file->has_rival || file_awaits_fragment(file)) {
        return true;
    }
    if (!may_cover(call, file->flushing) && !may_cover(call, file->dirty)) {
        return true;
    }
    (void)want_flush(file);
    call->blocks_appends = call->waits = true;
    return false;
}

/* ---- committing ---- */

bool appends_may_proceed(struct mount_file *file) {
    if (append_lock_is_awaited(file)) {
        return false;
    }
    if (mount_now_ms(file->mount) < file->flushing->resume_ms) {
        client_op_schedule_at(&file->op, file->flushing->resume_ms);
        return false;
    }
    return true;
}

/* Adds a block of the batch as it was laid out at `old_from`. An overwrite beyond the new end counts as having come
 * before the truncation that has caused that end. */
static int move_block(struct mount_file *file, struct write_batch *batch, const struct dirty_block *block,
                      uint64_t old_from) {
    struct space_bytes rest = fs_bytes_of(&block->patches);
    for (struct fs_patch patch; fs_patches_next(&rest, &patch);) {
        const uint64_t at = block->index * FS_BLOCK + patch.offset;
        const uint64_t overwritten = MIN(patch.size, saturating_sub(old_from, at));
        const uint64_t kept = MIN(overwritten, saturating_sub(batch->append_from, at));
        const uint64_t moved_to = batch->append_from + saturating_sub(at, old_from);
        TRY(batch_add(file, batch, at, patch.bytes, kept));
        TRY(batch_add(file, batch, moved_to, patch.bytes + overwritten, patch.size - overwritten));
    }
    return 0;
}

static int move_batch(struct mount_file *file, struct write_batch *batch, uint64_t offset) {
    struct write_batch old = {.count = batch->count, .bytes = batch->bytes, .append_from = batch->append_from};
    int error = 0;
    TAILQ_INIT(&old.blocks);
    TAILQ_CONCAT(&old.blocks, &batch->blocks, link);
    batch->count = 0;
    batch->bytes = 0;
    batch->append_from = offset;
    while (error == 0 && old.count > 0) {
        struct dirty_block *block = TAILQ_FIRST(&old.blocks);
        error = move_block(file, batch, block, old.append_from);
        dirty_block_free(file, &old, block);
    }
    batch_clear(file, &old);
    return error;
}

/* A batch keeps its place until the next refusal. If it followed every new size, its stores might never end. */
int appends_place(struct mount_file *file) {
    struct write_batch *batch = file->flushing;
    const uint64_t start = batch->append_from;
    const bool stays = batch->is_placed || batch->is_split || start == file->inode.size;
    batch->is_placed = true;
    if (stays) {
        return 0;
    }
    if (batch_end(batch) - start > FS_SIZE_MAX - file->inode.size) {
        return EFBIG;
    }
    file->paged = 0; /* The caller has these bytes at their old place. */
    batch_discard(file, batch);
    return move_batch(file, batch, file->inode.size);
}

/* A failure between the commits of a slow batch would leave a part of a record, and the cause of one expiry may be an
 * outage. So only the second makes it slow. No other record may then come between its commits. */
static void chunks_expired(struct mount_file *file) {
    struct write_batch *batch = file->flushing;
    batch->is_slow = batch->has_expired;
    batch->has_expired = true;
    if (batch->is_slow) {
        append_lock_want(file);
    }
}

bool appends_refused(struct mount_file *file, const struct fs_response *response) {
    struct write_batch *batch = file->flushing;
    const bool is_locked = response->refusal == FS_LOCKED;
    if (response->refusal == FS_CHUNK_GONE) {
        chunks_expired(file);
        return false;
    }
    if (!is_locked && (response->refusal != FS_END_MOVED || batch->is_split)) {
        return false;
    }

    (void)mount_learn(file->mount, &response->inode, 0);
    file->has_rival = true;
    batch->is_placed = false;
    if (is_locked) {
        append_lock_release(file); /* If the batch has one, its lease has ended. */
        batch->resume_ms = mount_now_ms(file->mount) + backoff_doubled_ms(WAIT_LEAST_MS, batch->waits, WAITS_MAX);
        batch->waits++;
    } else {
        batch->moves++;
    }
    if (batch->moves >= MOVES_MAX || batch->waits >= WAITS_MAX || batch->is_slow) {
        append_lock_want(file);
    }
    return true;
}
