/* Buffers the writes of a file, and commits them in batches. One batch takes writes while the one before it is sent:
 *
 *   dirty ──full, old or synced──▶ flushing ──▶ store the large blocks as chunks ──▶ FS_WRITE ──▶ done
 *                                                  ▲───────────── FS_FOLD ──────────────┘
 *
 * A failure drops both batches, so the file has a prefix of its writes. */
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/mount/internal.h"
#include "crypto/minmax.h"

#define BATCH_BYTES_MAX ((size_t)32 << 20)
#define DIRTY_BYTES_MAX (3 * BATCH_BYTES_MAX) /* of the mount */
#define BATCH_AGE_MS 5000
#define STORES_MAX 16 /* of the mount, but each file may have one */
#define EXTENT_OVERHEAD 128

static void store_free(struct mount_file *file, struct dirty_block *block) {
    if (!block->store) {
        return;
    }
    CHECK(file->stores > 0 && file->mount->now.stores >= file->stores);
    file->stores--;
    file->mount->now.stores--;
    client_op_free(block->store);
    block->store = NULL;
}

void dirty_block_free(struct mount_file *file, struct write_batch *batch, struct dirty_block *block) {
    struct mount *mount = file->mount;
    CHECK(batch->count > 0 && batch->bytes >= block->patches.capacity &&
          mount->now.dirty_bytes >= block->patches.capacity);
    store_free(file, block);
    TAILQ_REMOVE(&batch->blocks, block, link);
    batch->count--;
    batch->bytes -= block->patches.capacity;
    mount->now.dirty_bytes -= block->patches.capacity;
    buf_release(&block->patches);
    free(block);
}

void batch_clear(struct mount_file *file, struct write_batch *batch) {
    for (struct dirty_block *block = TAILQ_FIRST(&batch->blocks), *next; block; block = next) {
        next = TAILQ_NEXT(block, link);
        dirty_block_free(file, batch, block);
    }
    *batch = (struct write_batch){0};
    TAILQ_INIT(&batch->blocks);
}

uint64_t batch_start(const struct write_batch *batch) {
    const struct dirty_block *first = TAILQ_FIRST(&batch->blocks);
    struct space_bytes rest = fs_bytes_of(&first->patches);
    struct fs_patch patch = {0};
    (void)fs_patches_next(&rest, &patch);
    return first->index * FS_BLOCK + patch.offset;
}

uint64_t batch_end(const struct write_batch *batch) {
    const struct dirty_block *last = TAILQ_LAST(&batch->blocks, dirty_blocks);
    return last->index * FS_BLOCK + fs_patches_end(fs_bytes_of(&last->patches));
}

static void overlay(const struct write_batch *batch, struct fs_inode *inode) {
    if (batch->count > 0) {
        const uint64_t end = batch_end(batch);
        inode->size = MAX(inode->size, end);
        inode->changed_ns = batch->now_ns;
        fs_set_apply(&batch->set, inode);
    }
}

struct fs_inode file_inode(const struct mount_file *file) {
    struct fs_inode inode = file->inode;
    overlay(file->flushing, &inode);
    overlay(file->dirty, &inode);
    return inode;
}

static uint64_t batch_stored(const struct write_batch *batch) {
    const struct dirty_block *block;
    uint64_t bytes = 0;
    TAILQ_FOREACH(block, &batch->blocks, link) {
        bytes += fs_patches_end(fs_bytes_of(&block->patches));
    }
    return bytes;
}

/* Any buffered block may fill a hole. The result must not be too low, or archivers would skip data as holes. */
uint64_t file_stored(const struct mount_file *file) {
    const uint64_t stored = file->inode.stored + batch_stored(file->flushing) + batch_stored(file->dirty);
    const uint64_t size = file_inode(file).size;
    return MIN(stored, size);
}

/* ---- buffering ---- */

uint64_t want_flush(struct mount_file *file) {
    uint64_t batch = file->started;
    if (file->dirty->count > 0) {
        batch++;
    }
    if (batch > file->wanted) {
        file->wanted = batch;
        client_op_schedule(&file->op);
    }
    return batch;
}

bool call_sync(struct mount_call *call, struct mount_file *file) {
    /* The call keeps the number of its batch plus one, because 0 means that it has none yet. */
    if (!call->batch) {
        call_end_fragment(call, file);
        call->batch = 1 + want_flush(file);
    }
    call->waits = file->ended + 1 < call->batch;
    return !call->waits;
}

bool has_space_or_flush(struct mount_file *file, const struct dirty_block *block) {
    const struct write_batch *batch = file->dirty;
    if (file->mount->now.dirty_bytes >= DIRTY_BYTES_MAX) {
        struct mount_file *other;
        LIST_FOREACH(other, &file->mount->files, link) {
            (void)want_flush(other);
        }
        return false;
    }

    bool is_full;
    if (block) {
        is_full = fs_patches_count(fs_bytes_of(&block->patches)) >= FS_PATCHES_MAX;
    } else {
        is_full = batch->count >= FS_PAGE_MAX || batch->bytes >= BATCH_BYTES_MAX;
    }
    if (is_full) {
        (void)want_flush(file);
        return false;
    }
    return true;
}

static struct dirty_block *dirty_block_new(struct write_batch *batch, struct dirty_block *before, uint64_t index) {
    struct dirty_block *block = calloc(1, sizeof(*block));
    if (!block) {
        return NULL;
    }
    block->index = index;
    buf_init(&block->patches, FS_PATCHES_SIZE_MAX);
    if (before) {
        TAILQ_INSERT_AFTER(&batch->blocks, before, block, link);
    } else {
        TAILQ_INSERT_HEAD(&batch->blocks, block, link);
    }
    batch->count++;
    return block;
}

/* Returns the last block whose index is not above this one, or NULL. */
static struct dirty_block *block_up_to(const struct write_batch *batch, uint64_t index) {
    struct dirty_block *block = TAILQ_LAST(&batch->blocks, dirty_blocks);
    while (block && block->index > index) {
        block = TAILQ_PREV(block, dirty_blocks, link);
    }
    return block;
}

static int add_to_block(struct mount_file *file, struct write_batch *batch, uint64_t offset, const uint8_t *bytes,
                        uint32_t size) {
    const uint64_t index = offset / FS_BLOCK;
    struct dirty_block *block = block_up_to(batch, index);
    if (!block || block->index != index) {
        block = dirty_block_new(batch, block, index);
    }
    if (!block) {
        return ENOMEM;
    }

    const size_t capacity = block->patches.capacity;
    fs_patches_write(&block->patches, (uint32_t)(offset % FS_BLOCK), bytes, size);
    batch->bytes += block->patches.capacity - capacity;
    file->mount->now.dirty_bytes += block->patches.capacity - capacity;
    if (block->patches.error) {
        block->patches.error = 0;
        if (block->patches.size == 0) {
            dirty_block_free(file, batch, block);
        }
        return ENOMEM;
    }
    return 0;
}

int batch_add(struct mount_file *file, struct write_batch *batch, uint64_t offset, const uint8_t *bytes, size_t size) {
    for (size_t done = 0, part; done < size; done += part) {
        part = MIN(size - done, FS_BLOCK - (offset + done) % FS_BLOCK);
        TRY(add_to_block(file, batch, offset + done, bytes + done, (uint32_t)part));
    }
    return 0;
}

void file_written(struct mount_file *file, uint64_t end, int64_t now_ns) {
    struct write_batch *batch = file->dirty;
    if (batch->due_ms == 0) {
        batch->due_ms = mount_now_ms(file->mount) + BATCH_AGE_MS;
        client_op_schedule(&file->op);
    }
    file->shown_size = MAX(file->shown_size, end);
    open_pages_add(file);
    batch->set.parts |= FS_SET_MODIFIED;
    batch->set.modified_ns = batch->now_ns = now_ns;
    if (file->lease) {
        batch->lease = file->lease;
    }
}

int file_buffer(struct mount_file *file, uint64_t offset, const uint8_t *bytes, uint32_t size, int64_t now_ns) {
    CHECK(size > 0 && offset % FS_BLOCK + size <= FS_BLOCK);
    if (file->dirty->appends && !appends_take_overwrite(file, offset, size)) {
        (void)want_flush(file);
        return EAGAIN;
    }
    const struct dirty_block *block = block_up_to(file->dirty, offset / FS_BLOCK);
    if (!has_space_or_flush(file, block && block->index == offset / FS_BLOCK ? block : NULL)) {
        return EAGAIN;
    }
    TRY(add_to_block(file, file->dirty, offset, bytes, size));
    file_written(file, offset + size, now_ns);
    return 0;
}

/* ---- failures ---- */

/* The group keeps those that a commit with an unknown outcome has written. */
void batch_discard(struct mount_file *file, const struct write_batch *batch) {
    const struct dirty_block *block;
    struct buf extents;
    buf_init(&extents, FS_DATA_MAX);
    TAILQ_FOREACH(block, &batch->blocks, link) {
        if (block->stored.chunk.size > 0) {
            schema_encode(&fs_extent_schema, &block->stored, &extents);
        }
    }
    if (extents.size > 0 && !extents.error) {
        mount_request_detached(file->mount,
                               &(const struct fs_request){.op = FS_DISCARD, .data = fs_bytes_of(&extents)});
    }
    buf_release(&extents);
}

static void flush_failed(struct mount_file *file, int status, enum fs_refusal refusal) {
    struct shoal_fs_handle *handle;
    /* After a node failure the write could still be applied later. Only the end of its lease prevents that. */
    if (refusal == FS_LEASE_ENDED || client_is_node_failure(status)) {
        mount_lease_ended(file->mount, file->flushing->lease);
    }
    LIST_FOREACH(handle, &file->handles, link) {
        if (handle->writes) {
            handle->error = mount_errno(status, refusal);
            handle->status = status;
        } else {
            handle->error = handle->status = 0;
        }
    }

    /* Another call may clear the handle's error before these run again. */
    struct mount_call *call;
    LIST_FOREACH(call, &file->mount->calls, link) {
        const bool confirms = call->in.kind == SHOAL_FS_WRITE || call->in.kind == SHOAL_FS_FSYNC;
        if (confirms && call->file == file) {
            call->dropped_error = call->in.handle->error;
        }
    }

    file->mount->has_dropped_writes = true;
    file->mount->expects_refusal = refusal == FS_OVER_QUOTA || status == ERR_DENIED || status == ERR_NO_SPACE;
    /* The dirty batch counts as started and ended too, so that the calls that wait for it get the error. */
    if (file->dirty->count > 0) {
        file->started++;
    }
    file->ended = file->started;
    file->paged = file->fragment_until_ms = 0;
    append_lock_release(file);
    batch_discard(file, file->flushing);
    batch_clear(file, file->flushing);
    batch_clear(file, file->dirty);
    blocks_drop(file);
}

/* ---- chunks ---- */

/* Whether the buffered writes seem to replace the whole block. Another mount may have extended the file, but the group
 * checks that the block has no bytes beyond these, so a wrong guess costs only time. */
static bool seems_whole(const struct mount_file *file, const struct dirty_block *block) {
    struct space_bytes rest = fs_bytes_of(&block->patches);
    struct fs_patch patch = {0};
    const bool has_patch = fs_patches_next(&rest, &patch);
    CHECK(has_patch);
    if (patch.size == FS_BLOCK) {
        return true;
    }

    const bool is_only_patch = patch.offset == 0 && rest.size == 0;
    const bool reaches_end = block->index * FS_BLOCK + patch.size >= file->inode.size;
    return !block->must_fold && is_only_patch && reaches_end;
}

/* Whether the block must be stored as a chunk instead of being committed as patches. A partial change has a higher size
 * limit, because its old chunk would have to be read and stored again. */
static bool needs_chunk(const struct mount_file *file, const struct dirty_block *block) {
    const size_t most = seems_whole(file, block) ? FS_PATCH_BYTES + FS_PATCH_HEAD : FS_ROW_BYTES_MAX / 2;
    return block->must_fold || block->patches.size > most ||
           fs_patches_count(fs_bytes_of(&block->patches)) > FS_ROW_PATCHES_MAX;
}

static bool is_ready(const struct mount_file *file, const struct dirty_block *block) {
    return block->stored.chunk.size > 0 || !needs_chunk(file, block);
}

/* Takes the block's extent from the response to its FS_STORE, unless that is a refusal. */
static int store_result(struct mount_file *file, struct dirty_block *block, enum fs_refusal *ret_refusal) {
    const struct fs_response *response = NULL;
    TRY(mount_response(file->mount, block->store, &response));
    *ret_refusal = response->refusal;
    if (response->refusal != FS_OK) {
        return 0;
    }
    TRY(schema_decode(&fs_extent_schema, response->data.bytes, response->data.size, &block->stored));
    if (block->stored.chunk.size == 0 || block->stored.index != block->index) {
        return ERR_PROTOCOL;
    }
    return 0;
}

static bool has_failed(const struct write_batch *batch) {
    return batch->failure.status != 0 || batch->failure.refusal != FS_OK;
}

/* Starts or ends the block's FS_STORE. */
static void store_step(struct mount_file *file, struct dirty_block *block) {
    struct mount *mount = file->mount;
    if (!block->store) {
        const struct fs_request request = {.op = FS_STORE,
                                           .flags = seems_whole(file, block) ? FS_WHOLE : 0,
                                           .inode = file->inode.number,
                                           .offset = block->index,
                                           .data = fs_bytes_of(&block->patches)};
        block->store = mount_request(mount, &file->op, &request);
        if (block->store) {
            file->stores++;
            mount->now.stores++;
        }
    }
    if (block->store && block->store->status == CLIENT_PENDING) {
        return;
    }

    enum fs_refusal refusal = FS_OK;
    const int rc = store_result(file, block, &refusal);
    if (!has_failed(file->flushing)) {
        file->flushing->failure.status = rc;
        file->flushing->failure.refusal = refusal;
    }
    store_free(file, block);
}

/* Returns true when every block of the batch can be committed, or the first one of a slow batch. A failure waits for
 * the other stores, because only their responses name the chunks to discard. */
static bool stores_step(struct mount_file *file) {
    struct write_batch *batch = file->flushing;
    struct dirty_block *block;
    bool ready = true;
    TAILQ_FOREACH(block, &batch->blocks, link) {
        if (block->store) {
            store_step(file, block);
        }
    }

    TAILQ_FOREACH(block, &batch->blocks, link) {
        if (is_ready(file, block)) {
            continue;
        }
        ready = false;
        const bool has_place = file->stores == 0 || file->mount->now.stores < STORES_MAX;
        if (!block->store && has_place && !has_failed(batch)) {
            store_step(file, block);
        }
    }
    if (has_failed(batch)) {
        if (file->stores == 0) {
            flush_failed(file, batch->failure.status, batch->failure.refusal);
        }
        return false;
    }
    return ready || (batch->is_slow && is_ready(file, TAILQ_FIRST(&batch->blocks)));
}

/* ---- commits ---- */

static void commit_begin(struct mount_file *file) {
    CHECK(!file->commit && file->flushing->count > 0);
    const struct write_batch *batch = file->flushing;
    const struct dirty_block *block;
    struct buf data;
    buf_init(&data, FS_DATA_MAX);
    file->committing = 0;
    TAILQ_FOREACH(block, &batch->blocks, link) {
        const struct fs_extent patched = {.index = block->index, .patches = fs_bytes_of(&block->patches)};
        const struct fs_extent *extent = block->stored.chunk.size > 0 ? &block->stored : &patched;
        if (!is_ready(file, block)) {
            break;
        }
        if (data.size + extent->patches.size + EXTENT_OVERHEAD > FS_DATA_MAX) {
            break;
        }
        schema_encode(&fs_extent_schema, extent, &data);
        file->committing++;
    }

    file->commit_holder = leases_are_valid(file->mount) ? file->mount->leases.holder : 0;
    struct fs_request request = {.op = FS_WRITE,
                                 .holder = file->commit_holder,
                                 .lease = batch->lease,
                                 .now_ns = batch->now_ns,
                                 .inode = file->inode.number,
                                 .set = batch->set,
                                 .data = fs_bytes_of(&data)};
    if (batch->appends) {
        const bool is_whole = !batch->is_split && file->committing == batch->count;
        const bool has_overwrites = batch_start(batch) < batch->append_from;
        request.flags = is_whole && !has_overwrites ? FS_AT_END | FS_MAY_MOVE : FS_AT_END;
        request.offset = MAX(batch_start(batch), batch->append_from);
        request.lock.lease = append_lock_lease(file);
    }
    if (!data.error) {
        file->commit = mount_request(file->mount, &file->op, &request);
    }
    buf_release(&data);
}

/* Marks the blocks to store again after a refusal, and returns whether there are any. FS_FOLD lists their indexes in
 * rising order. FS_CHUNK_GONE means that a chunk has expired, and discards all chunks of the batch. After
 * FS_LEASE_ENDED, the same commit may be repeated. */
static bool prepare_retry(struct mount_file *file, const struct fs_response *response) {
    struct cbor_reader indexes;
    struct dirty_block *block;
    bool retries = false;
    if (response->refusal == FS_LEASE_ENDED) {
        return lease_reclaim(file->mount, file->flushing->lease);
    }
    if (file->flushing->appends && appends_refused(file, response)) {
        return true;
    }
    if (response->refusal != FS_FOLD && response->refusal != FS_CHUNK_GONE) {
        return false;
    }

    if (!file->flushing->appends) {
        file->flushing->is_slow |= response->refusal == FS_CHUNK_GONE;
    }
    cbor_reader_init(&indexes, response->data.bytes, response->data.size);
    uint64_t index = cbor_get_uint(&indexes, UINT64_MAX);
    TAILQ_FOREACH(block, &file->flushing->blocks, link) {
        const bool folds = !indexes.error && block->index == index;
        if (folds || response->refusal == FS_CHUNK_GONE) {
            block->stored = (struct fs_extent){0};
            block->must_fold |= folds;
            retries = true;
        }
        if (folds) {
            index = cbor_get_uint(&indexes, UINT64_MAX);
        }
    }
    return retries;
}

static void commit_succeeded(struct mount_file *file, const struct fs_response *response) {
    CHECK(file->committing <= file->flushing->count);
    file->mount->expects_refusal = false;
    space_learn(file->mount, FS_WRITE, response);
    /* A block that was loaded after a later commit must not get these writes again. */
    const struct fs_inode newest = mount_learn(file->mount, &response->inode, 1);
    const bool has_moved = file->flushing->appends && file->committing == file->flushing->count &&
                           response->inode.size != batch_end(file->flushing);
    const bool is_last = newest.content == response->inode.content && !has_moved;
    if (has_moved) {
        file->has_rival = true;
        blocks_drop(file);
    }
    if (!is_last) {
        file->paged = 0; /* Reads since that commit have laid these older writes over it. */
        file->pages.content = 0;
    }
    for (struct dirty_block *block = TAILQ_FIRST(&file->flushing->blocks), *next; file->committing-- > 0;
         block = next) {
        next = TAILQ_NEXT(block, link);
        blocks_update(file, block->index, is_last ? &block->patches : NULL);
        dirty_block_free(file, file->flushing, block);
    }

    /* The rest of the batch must not undo another mount's change of the mode or the owner. */
    file->flushing->set.parts &= (uint8_t) ~(FS_SET_MODE | FS_SET_UID | FS_SET_GID);
    file->flushing->is_split = true;
    if (file->flushing->count == 0) {
        append_lock_release(file);
        file->ended++;
    }
    mount_wake(file->mount);
}

static void commit_ended(struct mount_file *file) {
    const struct fs_response *response = NULL;
    const int rc = mount_response(file->mount, file->commit, &response);
    if (mount_is_unsure(rc, response)) {
        leases_abandon(file->mount, file->commit_holder);
    }
    if (rc != 0) {
        flush_failed(file, rc, FS_OK);
    } else if (response->refusal == FS_OK) {
        commit_succeeded(file, response);
    } else if (!prepare_retry(file, response)) {
        flush_failed(file, 0, response->refusal);
    }
    client_op_free(file->commit);
    file->commit = NULL;
}

/* Makes the dirty batch the flushing one, once it is due. */
static void begin_batch(struct mount_file *file) {
    struct write_batch *next = file->flushing;
    const uint64_t due_ms = MAX(file->wanted > file->started ? 0 : file->dirty->due_ms, file->fragment_until_ms);
    if (mount_now_ms(file->mount) < due_ms) {
        client_op_schedule_at(&file->op, due_ms);
        return;
    }
    batch_clear(file, next);
    file->flushing = file->dirty;
    file->dirty = next;
    file->started++;
    mount_wake(file->mount);
}

/* Returns false while the batch waits, and after a failure. */
static bool prepare_appends(struct mount_file *file) {
    if (!appends_may_proceed(file)) {
        return false;
    }
    const int error = appends_place(file);
    if (error == EFBIG) {
        flush_failed(file, 0, FS_TOO_LARGE);
    } else if (error != 0) {
        flush_failed(file, ERR_NOMEM, FS_OK);
    }
    return error == 0;
}

void flush_step(struct mount_file *file) {
    if (file->commit && file->commit->status != CLIENT_PENDING) {
        commit_ended(file);
    }
    if (file->flushing->count == 0 && file->dirty->count > 0) {
        begin_batch(file);
    }
    if (file->flushing->count == 0 || file->commit) {
        return;
    }
    if (file->flushing->lease != 0 && file->mount->lease.is_lapsed) {
        return;
    }
    if (file->flushing->appends && !prepare_appends(file)) {
        return;
    }
    if (!stores_step(file)) {
        return;
    }

    commit_begin(file);
    if (!file->commit || file->commit->status != CLIENT_PENDING) {
        commit_ended(file);
    }
}
