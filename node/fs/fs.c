/* Owns the module, and sends each request to the group that holds the tree, or to blocks.c. */
#include <stdlib.h>

#include "crypto/errors.h"
#include "node/fs/internal.h"

/* A client of the bucket may have written any digest into a row, and the reader may be that client. */
static bool read_block(void *fs, const struct name *tree, const struct fs_request *q, files_block_cb *done, void *ctx) {
    const struct fs_call_params params = {.name = tree, .request = q, .is_limited = true, .done = done, .ctx = ctx};
    return fs_call(fs, &params) != NULL;
}

int fs_new(const struct files_params *params, struct files *files, struct spaces *spaces, struct fs **ret_fs) {
    struct fs *fs = calloc(1, sizeof(*fs));
    if (!fs) {
        return ERR_NOMEM;
    }
    *fs = (struct fs){.params = *params, .files = files, .spaces = spaces};
    TAILQ_INIT(&fs->calls);
    TAILQ_INIT(&fs->waiting);
    int rc = fs_reaper_new(fs);
    if (rc != 0) {
        fs_free(fs);
        return rc;
    }
    files_set_block_reader(files, read_block, fs);
    *ret_fs = fs;
    return 0;
}

void fs_free(struct fs *fs) {
    if (!fs) {
        return;
    }
    leader_task_free(fs->reaper);
    while (!TAILQ_EMPTY(&fs->calls)) {
        fs_call_free(TAILQ_FIRST(&fs->calls));
    }
    free(fs);
}

void fs_leader(struct fs *fs, uint32_t group, bool leading) {
    if (leading && group != GROUPS_ROOT) {
        leader_task_due(fs->reaper, group);
    }
}

static void query_responded(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                            size_t size) {
    struct fs_call *call = ctx;
    struct fs_response response = {0};
    (void)config;
    const int rc = status ? status : schema_decode(&fs_response_schema, result, size, &response);
    if (fs_reads_only_history(&call->request)) { /* A leader of release 0.4.0 would ignore the flag. */
        response.data = (struct space_bytes){0};
    }
    fs_call_end(call, rc, &response);
}

static void change_applied(void *ctx, int status, const struct raft_config *config, const struct command_result *r) {
    query_responded(ctx, status, config, r->response.bytes, r->response.size);
}

static void lease_renewed(void *ctx, int status) {
    const struct fs_response response = {.refusal = status == ERR_EXPIRED ? FS_LEASE_ENDED : FS_OK};
    fs_call_end(ctx, status == ERR_EXPIRED ? 0 : status, &response);
}

struct fs_call *fs_call(struct fs *fs, const struct fs_call_params *params) {
    const struct fs_request *q = params->request;
    struct groups *g = fs->params.groups;
    const uint32_t group = groups_of(g, name_position(params->name));
    struct fs_call *call = calloc(1, sizeof(*call));
    if (!call) {
        return NULL;
    }
    *call = (struct fs_call){.fs = fs, .params = *params, .name = *params->name, .request = *q};
    call->params.name = &call->name;
    call->params.request = &call->request;
    call->request.name = call->request.to_name = call->request.data = (struct space_bytes){0};
    TAILQ_INSERT_TAIL(&fs->calls, call, link);
    if (fs_is_query(q)) {
        const struct query query = {.kind = QUERY_FS, .name = call->name, .fs = *q};
        groups_query(g, group, &query, FILES_TIMEOUT_MS, query_responded, call);
    } else if (fs_is_change(q) && q->data.size <= FS_DATA_MAX) {
        struct command c = {.kind = COMMAND_FS, .u.fs = {.name = call->name, .request = *q}};
        c.u.fs.starts_history = groups_has_feature(g, FEATURE_FS_HISTORY);
        groups_command_once(g, group, &c, &params->key, FILES_TIMEOUT_MS, change_applied, call);
    } else if (q->op == FS_RENEW) {
        struct lease_name lease = {.lease = q->lease};
        fs_lease_space(&call->name, &lease.space);
        spaces_renew_lease(fs->spaces, &lease, lease_renewed, call);
    } else if (q->op == FS_READ || (q->op == FS_STORE && q->data.size > 0 && fs_patches_valid(q->data))) {
        fs_blocks_begin(call, q->op == FS_STORE ? q->data : (struct space_bytes){0});
    } else {
        fs_call_fail_soon(call, ERR_INVALID);
    }
    return call;
}

void fs_forget(struct fs_call *call) {
    call->params.done = NULL;
    if (call->waits) {
        fs_call_end(call, ERR_CLOSED, NULL);
    }
}
