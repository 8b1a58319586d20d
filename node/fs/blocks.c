/* Reads a block, and stores one as a chunk.
 *
 *   FS_READ                wait for a slot ──▶ read the row ──▶ fetch its chunk ──▶ respond
 *   FS_STORE               the same, then add the given patches ──▶ store a chunk ──▶ respond
 *   FS_STORE, FS_WHOLE                                              store a chunk ──▶ respond
 *
 * A read pins nothing. If a write has released the chunk meanwhile, the row names another one. */
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/container.h"
#include "node/fs/internal.h"
#include "crypto/minmax.h"

#define READS_MAX 24 /* on the node; each holds a chunk */
#define ATTEMPTS_MAX 16
#define RETRY_MS 200 /* a replica may be about to repair the chunk */

static void query_row(struct fs_call *call);

/* ---- the wait queue ---- */

static void start_reads(struct fs *fs) {
    while (fs->reading < READS_MAX && !TAILQ_EMPTY(&fs->waiting)) {
        struct fs_call *call = TAILQ_FIRST(&fs->waiting);
        TAILQ_REMOVE(&fs->waiting, call, wait_link);
        CHECK(call->slot == FS_SLOT_AWAITED);
        call->slot = FS_SLOT_HELD;
        fs->reading++;
        query_row(call);
    }
}

static void finish(struct fs_call *call, int status, const struct fs_response *response) {
    struct fs *fs = call->fs;
    CHECK(call->slot != FS_SLOT_AWAITED);
    if (call->slot == FS_SLOT_HELD) {
        CHECK(fs->reading > 0);
        fs->reading--;
        call->slot = FS_SLOT_NONE;
    }
    fs_call_end(call, status, response);
    start_reads(fs);
}

/* ---- storing ---- */

static void chunk_stored(void *ctx, const struct files_result *result) {
    struct fs_call *call = ctx;
    struct buf data;
    if (result->status != 0) {
        finish(call, result->status, NULL);
        return;
    }
    fs_space_take(call->fs, result->size);
    buf_init(&data, FS_DATA_MAX);
    call->stored.chunk.size = (uint32_t)result->size;
    call->stored.chunk.digest = result->chunk;
    call->stored.since_ms = result->modified_ms;
    schema_encode(&fs_extent_schema, &call->stored, &data);
    finish(call, data.error, &(const struct fs_response){.data = fs_bytes_of(&data)});
    buf_release(&data);
}

/* Stores the patches as one chunk, with zeros in the gaps. `revision` is that of the block which they include. */
static void store(struct fs_call *call, struct space_bytes patches, uint64_t revision) {
    static const uint8_t zeros[4096];
    struct fs *fs = call->fs;
    char text[NAME_TEXT_MAX + 1];
    struct files_put_params params = {.verb = "write",
                                      .name = text,
                                      .name_size = name_text(&call->name, text),
                                      .hides_deduplication = call->params.is_limited,
                                      .done = chunk_stored,
                                      .ctx = call};
    call->stored = (struct fs_extent){.index = call->request.offset, .revision = revision};
    put_u64(call->stored.chunk.nonce, random_u64(fs->params.random));
    put_u64(call->stored.chunk.nonce + sizeof(uint64_t), random_u64(fs->params.random));
    fs_reference_id(&call->name, &call->stored.chunk, params.chunk_version.bytes);

    struct files_put *put = files_put_begin(fs->files, &params);
    uint32_t at = 0;
    struct fs_patch patch;
    while (fs_patches_next(&patches, &patch)) {
        while (at < patch.offset) {
            const uint32_t size = (uint32_t)MIN(patch.offset - at, sizeof(zeros));
            files_put_data(put, zeros, size);
            at += size;
        }
        files_put_data(put, patch.bytes, patch.size);
        at += patch.size;
    }
    files_put_end(put);
}

/* ---- reading ---- */

static bool reads_part(const struct fs_call *call) {
    return call->request.op == FS_READ && call->request.length != 0;
}

/* Adds the bytes of the patch that the call reads. */
static void add_patch(const struct fs_call *call, struct fs_patch patch, struct buf *content) {
    uint32_t from = patch.offset, to = patch.offset + patch.size;
    if (reads_part(call)) {
        from = MAX(from, (uint32_t)call->request.to_offset);
        to = MIN(to, (uint32_t)(call->request.to_offset + call->request.length));
    }
    if (from < to) {
        fs_patches_write(content, from, patch.bytes + (from - patch.offset), to - from);
    }
}

static void content_read(struct fs_call *call, const uint8_t *chunk) {
    struct space_bytes patches = fs_bytes_of(&call->patches);
    struct buf content;
    buf_init(&content, FS_PATCHES_SIZE_MAX);
    if (chunk) {
        add_patch(call, (struct fs_patch){0, call->block.valid, chunk}, &content);
    }
    for (struct fs_patch patch; fs_patches_next(&patches, &patch);) {
        add_patch(call, patch, &content);
    }
    fs_patches_merge(&content, fs_bytes_of(&call->given));
    if (content.error || call->request.op == FS_READ) {
        finish(
            call, content.error,
            &(const struct fs_response){.more = reads_part(call), .inode = call->inode, .data = fs_bytes_of(&content)});
    } else {
        store(call, fs_bytes_of(&content), call->block.revision);
    }
    buf_release(&content);
}

static void retry_due(struct timer *timer) {
    query_row(CONTAINER(timer, struct fs_call, timer));
}

/* Reads the row again. The first retry is immediate, because a write may just have replaced the chunk. */
static void chunk_missed(struct fs_call *call, bool is_lost) {
    struct fs *fs = call->fs;
    if (is_lost && call->attempts < ATTEMPTS_MAX) {
        call->attempts = ATTEMPTS_MAX - 1; /* it fails unless the row has changed */
    }
    const uint64_t delay_ms = is_lost || call->attempts == 0 ? 0 : RETRY_MS;
    call->timer.fire = retry_due;
    timer_start(fs->params.timers, &call->timer, clock_now_ms(fs->params.clock) + delay_ms);
    call->attempts++;
}

static void chunk_fetched(void *ctx, int status, uint8_t *stored, size_t size) {
    struct fs_call *call = ctx;
    if (status == ERR_NOT_FOUND || status == ERR_CORRUPT) {
        chunk_missed(call, fetch_reported_lost(call->fetch));
    } else if (status == ERR_NOMEM) {
        finish(call, status, NULL);
    } else if (status != 0) {
        finish(call, ERR_UNAVAILABLE, NULL);
    } else if (size != CHUNK_HEADER_SIZE + call->block.chunk.size) {
        finish(call, ERR_CORRUPT, NULL);
    } else {
        fs_stripes_advance(call);
        content_read(call, stored + CHUNK_HEADER_SIZE);
    }
    free(stored);
}

static void fetch_chunk(struct fs_call *call) {
    const struct chunk_ref chunk = {.digest = call->block.chunk.digest, .size = call->block.chunk.size};
    const bool covers_chunk = call->request.to_offset == 0 && call->request.length >= chunk.size;
    if (!reads_part(call) || covers_chunk) {
        call->fetch = fetch_begin(call->fs->params.chunks, &chunk.digest, FETCH_READ, chunk_fetched, call);
        return;
    }
    const size_t end = (size_t)MIN(call->request.to_offset + call->request.length, chunk.size);
    const struct chunk_range range = {CHUNK_HEADER_SIZE + (size_t)call->request.to_offset, CHUNK_HEADER_SIZE + end};
    call->fetch = fetch_range(call->fs->params.chunks, &chunk, range, call->request.length, chunk_fetched, call);
}

static void reference_checked(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                              size_t size) {
    int rc = status;
    (void)config;
    if (rc == 0) {
        rc = machine_status_response(result, size);
    }
    if (rc == 0) {
        fetch_chunk(ctx);
    } else if (rc == ERR_NOT_FOUND) {
        chunk_missed(ctx, false);
    } else {
        finish(ctx, rc, NULL);
    }
}

static struct staleness *staleness_of(struct fs_call *call) {
    return call->params.staleness.is_allowed ? &call->params.staleness : NULL;
}

/* Keeps a client with limited rights from reading the chunks of other buckets. It can write any digest into a row, but
 * only a FS_STORE in this bucket creates the reference that is checked here. */
static void check_reference(struct fs_call *call) {
    const struct files_params *params = &call->fs->params;
    struct query query = {.kind = QUERY_REF, .u.chunk.digest = call->block.chunk.digest};
    fs_reference_id(&call->name, &call->block.chunk, query.u.chunk.version.bytes);
    groups_read(params->groups, chunks_group_of(params->chunks, &query.u.chunk.digest), &query, staleness_of(call),
                FILES_TIMEOUT_MS, reference_checked, call);
}

int fs_decode_block_row(const uint8_t *result, size_t size, struct fs_response *ret_response,
                        struct fs_block *ret_block) {
    TRY(schema_decode(&fs_response_schema, result, size, ret_response));
    if (ret_response->refusal != FS_OK) {
        return 0;
    }
    return schema_decode(&fs_block_schema, ret_response->data.bytes, ret_response->data.size, ret_block);
}

static void row_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct fs_call *call = ctx;
    struct fs_response response = {0};
    const uint64_t missed_revision = call->block.revision;
    (void)config;
    CHECK(call->slot == FS_SLOT_HELD);
    if (status != 0) {
        finish(call, status, NULL);
        return;
    }
    const int rc = fs_decode_block_row(result, size, &response, &call->block);
    if (rc != 0 || response.refusal != FS_OK) {
        finish(call, rc, &response);
        return;
    }

    call->inode = response.inode;
    buf_clear(&call->patches);
    buf_append(&call->patches, call->block.patches.bytes, call->block.patches.size);
    call->block.patches = (struct space_bytes){0};
    if (call->patches.error) {
        finish(call, call->patches.error, NULL);
    } else if (call->block.chunk.size == 0 || (reads_part(call) && call->request.to_offset >= call->block.chunk.size)) {
        content_read(call, NULL);
    } else if (call->attempts >= ATTEMPTS_MAX) {
        /* An unchanged row names a chunk that cannot be read. A changed one means that writes have overtaken the
         * read. */
        finish(call, call->block.revision == missed_revision ? ERR_CORRUPT : ERR_BUSY, NULL);
    } else if (call->params.is_limited) {
        check_reference(call);
    } else {
        fetch_chunk(call);
    }
}

static void query_row(struct fs_call *call) {
    struct groups *groups = call->fs->params.groups;
    struct query query = {.kind = fs_query_kind(&call->request), .name = call->name, .u.fs = call->request};
    query.u.fs.op = FS_BLOCK_ROW;
    groups_read(groups, groups_of(groups, name_position(&call->name)), &query, staleness_of(call), FILES_TIMEOUT_MS,
                row_read, call);
}

void fs_blocks_begin(struct fs_call *call, struct space_bytes patches) {
    const struct fs_request *request = &call->request;
    if (request->offset >= FS_SIZE_MAX / FS_BLOCK) {
        fs_call_fail_soon(call, ERR_INVALID);
        return;
    }
    if (request->to_offset >= FS_BLOCK || request->length > FS_BLOCK - request->to_offset) {
        fs_call_fail_soon(call, ERR_INVALID);
        return;
    }
    if (request->op == FS_STORE && request->snapshot != 0) {
        fs_call_fail_soon(call, ERR_INVALID);
        return;
    }
    if (request->op == FS_STORE && (request->flags & FS_WHOLE)) {
        store(call, patches, FS_ANY_REVISION);
        return;
    }

    buf_init(&call->patches, FS_ROW_BYTES_MAX);
    buf_init(&call->given, FS_PATCHES_SIZE_MAX);
    buf_append(&call->given, patches.bytes, patches.size);
    files_will_store(call->fs->files, call->given.size);
    if (call->given.error) {
        fs_call_fail_soon(call, call->given.error);
        return;
    }
    CHECK(call->slot == FS_SLOT_NONE);
    call->slot = FS_SLOT_AWAITED;
    TAILQ_INSERT_TAIL(&call->fs->waiting, call, wait_link);
    start_reads(call->fs);
}
