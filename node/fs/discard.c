/* FS_DISCARD settles the references of stored chunks at once, as node/files/settle.c would do later. The tree's group
 * first records that a chunk can no longer be written (I7), so a commit that arrives late is refused. */
#include "node/fs/internal.h"

static void settle_next(struct fs_call *call);

static void reference_deleted(void *ctx, int status, const struct raft_config *config,
                              const struct command_result *result) {
    (void)config;
    (void)result;
    if (status != 0) {
        fs_call_end(ctx, status, NULL);
        return;
    }
    settle_next(ctx);
}

/* In an arc with a pending loss, a chunk without a block may belong to a lost file (I23). */
static void version_settled(void *ctx, int status, const struct raft_config *config,
                            const struct command_result *result) {
    struct fs_call *call = ctx;
    const struct files_params *params = &call->fs->params;
    if (status != 0 || result->is_stored || result->losses != 0) {
        reference_deleted(call, status == ERR_IN_USE ? 0 : status, config, result);
        return;
    }
    struct chunk_ref chunk = {.digest = call->stored.chunk.digest};
    struct command command = {.kind = COMMAND_REF_DEL, .u.refs = {.chunk_count = 1, .chunks = &chunk}};
    fs_reference_id(&call->name, &call->stored.chunk, command.u.refs.version.bytes);
    groups_command(params->groups, chunks_group_of(params->chunks, &chunk.digest), &command, FILES_TIMEOUT_MS,
                   reference_deleted, call);
}

static void settle_next(struct fs_call *call) {
    struct groups *groups = call->fs->params.groups;
    struct command command = {.kind = COMMAND_VERSION_SETTLE, .u.version.name = call->name};
    if (call->extents.offset == call->extents.size) {
        fs_call_end(call, 0, &(const struct fs_response){0});
        return;
    }
    if (rows_next(&call->extents, &call->stored) != 0 || call->stored.chunk.size == 0) {
        fs_call_fail_soon(call, ERR_INVALID);
        return;
    }
    fs_reference_id(&call->name, &call->stored.chunk, command.u.version.version.bytes);
    groups_command(groups, groups_of(groups, name_position(&call->name)), &command, FILES_TIMEOUT_MS, version_settled,
                   call);
}

void fs_discard_begin(struct fs_call *call, struct space_bytes extents) {
    buf_init(&call->patches, FS_DATA_MAX);
    buf_append(&call->patches, extents.bytes, extents.size);
    if (call->patches.error) {
        fs_call_fail_soon(call, call->patches.error);
        return;
    }
    call->proposed_bytes = extents.size;
    call->extents = fs_rows(&fs_extent_schema, fs_bytes_of(&call->patches), FS_PAGE_MAX);
    settle_next(call);
}
