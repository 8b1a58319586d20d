/* The transaction of a move, which commits a put and removes its source. Either may lie in a tree. */
#include "node/files/put_internal.h"
#include "node/files/tree_internal.h"

#define MOVE_PARTS 2

/* The old name keeps the moved version, so that undo restores that one and not an older one. */
static struct command removal_of(const struct files_put *p, struct buf *data) {
    const struct move_source *source = &p->source;
    if (source->is_in_tree) {
        struct fs_path_request request = tree_request(FS_PATH_REMOVE, &source->name);
        request.condition = FS_IF_MATCH;
        request.match = tree_version(&source->version);
        request.keeps_history = p->params.keeps_history;
        return tree_part(p->files, &source->name, &request, data);
    }
    return (struct command){.kind = COMMAND_NAME_RM,
                            .keeps_history = p->params.keeps_history,
                            .u.rm = {.name = source->name,
                                     .condition = CONDITION_MATCH,
                                     .match = source->version,
                                     .removal = old_versions_removal(p->files, &source->name, p->params.keeps_history),
                                     .fence = p->params.fence}};
}

static void move_ended(void *ctx, int status, uint32_t which, const struct command_result *results) {
    struct files_put *p = ctx;
    const bool is_gone = status == ERR_PRECONDITION || status == ERR_NOT_FOUND || status == ERR_LAYOUT;
    p->moved(p, status, is_gone && which != p->put_part, &results[status ? which : p->put_part]);
}

/* The first part decides. A tree cannot prepare a put, and a prepared removal blocks it, so a tree comes first. */
int put_commit_move(struct files_put *p, const struct command *put, put_moved_cb *done) {
    struct command parts[MOVE_PARTS];
    struct buf data = {0};
    CHECK(p->moves);
    p->moved = done;
    p->put_part = put->kind == COMMAND_FS ? 0 : 1;
    parts[p->put_part] = *put;
    parts[1 - p->put_part] = removal_of(p, &data);
    const int rc = txns_commit(p->files->params.txns, parts, MOVE_PARTS, move_ended, p);
    buf_release(&data);
    return rc;
}
