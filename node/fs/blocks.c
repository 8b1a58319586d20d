/* Reads a block, and stores one as a chunk.
 *
 *   FS_READ                wait for a turn ──▶ read the row ──▶ fetch its chunk ──▶ respond
 *   FS_STORE               the same, then add the given patches ──▶ store a chunk ──▶ respond
 *   FS_STORE, FS_WHOLE                                              store a chunk ──▶ respond
 *
 * A read pins nothing. If a write has released the chunk meanwhile, the row names another one. */
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/container.h"
#include "node/fs/internal.h"

#define READS_MAX 24 /* on the node; each holds a chunk */
#define ATTEMPTS_MAX 16
#define RETRY_MS 200 /* a replica may be about to repair the chunk */

static void read_row(struct fs_call *call);

/* ---- turns ---- */

static void take_turns(struct fs *fs) {
    while (fs->reading < READS_MAX && !TAILQ_EMPTY(&fs->waiting)) {
        struct fs_call *call = TAILQ_FIRST(&fs->waiting);
        TAILQ_REMOVE(&fs->waiting, call, wait_link);
        call->waits = false;
        call->reads = true;
        fs->reading++;
        read_row(call);
    }
}

static void finish(struct fs_call *call, int status, const struct fs_response *response) {
    struct fs *fs = call->fs;
    CHECK(!call->reads || fs->reading > 0);
    fs->reading -= call->reads;
    call->reads = false;
    fs_call_end(call, status, response);
    take_turns(fs);
}

/* ---- storing ---- */

static void chunk_stored(void *ctx, const struct files_result *result) {
    struct fs_call *call = ctx;
    struct buf data;
    buf_init(&data, FS_DATA_MAX);
    if (result->status == 0) {
        call->stored.chunk.size = (uint32_t)result->size;
        call->stored.chunk.digest = result->chunk;
        call->stored.since_ms = result->modified_ms;
        schema_encode(&fs_extent_schema, &call->stored, &data);
    }
    finish(call, result->status ? result->status : data.error, &(const struct fs_response){.data = fs_bytes_of(&data)});
    buf_release(&data);
}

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
    for (struct fs_patch p; fs_patches_next(&patches, &p); at += p.size) {
        for (uint32_t size; at < p.offset; at += size) {
            size = p.offset - at < sizeof(zeros) ? p.offset - at : sizeof(zeros);
            files_put_data(put, zeros, size);
        }
        files_put_data(put, p.bytes, p.size);
    }
    files_put_end(put);
}

/* ---- reading ---- */

static void content_read(struct fs_call *call, const uint8_t *chunk) {
    struct buf content;
    buf_init(&content, FS_PATCHES_SIZE_MAX);
    if (chunk) {
        fs_patches_write(&content, 0, chunk, call->block.valid);
    }
    fs_patches_merge(&content, fs_bytes_of(&call->patches));
    fs_patches_merge(&content, fs_bytes_of(&call->given));
    if (content.error || call->request.op == FS_READ) {
        finish(call, content.error, &(const struct fs_response){.inode = call->inode, .data = fs_bytes_of(&content)});
    } else {
        store(call, fs_bytes_of(&content), call->block.revision);
    }
    buf_release(&content);
}

static void retry_due(struct timer *t) {
    read_row(CONTAINER(t, struct fs_call, timer));
}

static void chunk_missed(struct fs_call *call, bool is_lost) {
    struct fs *fs = call->fs;
    if (is_lost && call->attempts < ATTEMPTS_MAX) {
        call->attempts = ATTEMPTS_MAX - 1; /* it fails unless the row has changed */
    }
    call->timer.fire = retry_due;
    timer_start(fs->params.timers, &call->timer,
                clock_now_ms(fs->params.clock) + (is_lost || call->attempts == 0 ? 0 : RETRY_MS));
    call->attempts++;
}

static void chunk_fetched(void *ctx, int status, uint8_t *stored, size_t size) {
    struct fs_call *call = ctx;
    if (status == ERR_NOT_FOUND || status == ERR_CORRUPT) {
        chunk_missed(call, fetch_reported_lost(call->fetch));
    } else if (status != 0 || size != CHUNK_HEADER_SIZE + call->block.chunk.size) {
        finish(call, status == 0 ? ERR_CORRUPT : status == ERR_NOMEM ? status : ERR_UNAVAILABLE, NULL);
    } else {
        content_read(call, stored + CHUNK_HEADER_SIZE);
    }
    free(stored);
}

static void fetch_chunk(struct fs_call *call) {
    call->fetch = fetch_begin(call->fs->params.chunks, &call->block.chunk.digest, FETCH_READ, chunk_fetched, call);
}

static void reference_checked(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                              size_t size) {
    int rc = status ? status : machine_status_response(result, size);
    (void)config;
    if (rc == 0) {
        fetch_chunk(ctx);
    } else if (rc == ERR_NOT_FOUND) {
        chunk_missed(ctx, false);
    } else {
        finish(ctx, rc, NULL);
    }
}

/* A client can write any digest into a row, but only a FS_STORE in this bucket creates the reference. */
static void check_reference(struct fs_call *call) {
    const struct files_params *p = &call->fs->params;
    struct query q = {.kind = QUERY_REF, .digest = call->block.chunk.digest};
    fs_reference_id(&call->name, &call->block.chunk, q.version.bytes);
    groups_query(p->groups, chunks_group_of(p->chunks, &q.digest), &q, FILES_TIMEOUT_MS, reference_checked, call);
}

static void row_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct fs_call *call = ctx;
    struct fs_response r = {0};
    const uint64_t missed_revision = call->block.revision;
    int rc = status ? status : schema_decode(&fs_response_schema, result, size, &r);
    (void)config;
    rc = rc || r.refusal ? rc : schema_decode(&fs_block_schema, r.data.bytes, r.data.size, &call->block);
    if (rc != 0 || r.refusal != FS_OK) {
        finish(call, rc, &r);
        return;
    }
    call->inode = r.inode;
    buf_clear(&call->patches);
    buf_append(&call->patches, call->block.patches.bytes, call->block.patches.size);
    call->block.patches = (struct space_bytes){0};
    if (call->patches.error) {
        finish(call, call->patches.error, NULL);
    } else if (call->block.chunk.size == 0) {
        content_read(call, NULL);
    } else if (call->attempts >= ATTEMPTS_MAX) {
        finish(call, call->block.revision == missed_revision ? ERR_CORRUPT : ERR_BUSY, NULL);
    } else {
        (call->params.is_limited ? check_reference : fetch_chunk)(call);
    }
}

static void read_row(struct fs_call *call) {
    struct groups *g = call->fs->params.groups;
    struct query q = {.kind = QUERY_FS, .name = call->name, .fs = call->request};
    q.fs.op = FS_BLOCK_ROW;
    groups_query(g, groups_of(g, name_position(&call->name)), &q, FILES_TIMEOUT_MS, row_read, call);
}

void fs_blocks_begin(struct fs_call *call, struct space_bytes patches) {
    const struct fs_request *q = &call->request;
    if (q->offset >= FS_SIZE_MAX / FS_BLOCK || (q->op == FS_STORE && q->snapshot != 0)) {
        fs_call_fail_soon(call, ERR_INVALID);
        return;
    }
    if (q->op == FS_STORE && (q->flags & FS_WHOLE)) {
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
    call->waits = true;
    TAILQ_INSERT_TAIL(&call->fs->waiting, call, wait_link);
    take_turns(call->fs);
}
