/* The leader of an arc deletes the orphans whose time is over, and the rows that only removed snapshots needed. */
#include <stdlib.h>

#include "crypto/errors.h"
#include "node/fs/internal.h"

#define REAP_GROUPS_MAX 4
#define REAP_WINDOW 4
#define REAP_SOON_MS 3000 /* between the walks of an arc with a tree while space is low, and after a failure */

struct reaped_tree {
    struct leader_task_item item; /* the first member */
    struct name name;
    bool is_done;
};

static bool has_feature(void *ctx, uint32_t group) {
    (void)group;
    return groups_has_feature(((const struct fs *)ctx)->params.groups, FEATURE_FS);
}

static void build_query(void *ctx, const struct leader_task_page *p, struct query *out) {
    const struct groups *g = ((const struct fs *)ctx)->params.groups;
    out->kind = QUERY_FS_DUE;
    out->before_ms = groups_stamp_ms(g, p->group);
    out->no_room = groups_free_space_low(g);
    out->name = p->name;
}

static int read_row(void *ctx, struct leader_task_page *p) {
    bool due = false;
    int rc = page_fs_due_next(&p->rows, &p->name, &due);
    struct reaped_tree *tree = rc == 0 && due ? calloc(1, sizeof(*tree)) : NULL;
    p->is_urgent |= rc == 0 && groups_free_space_low(((const struct fs *)ctx)->params.groups);
    if (tree) {
        tree->name = p->name;
        TAILQ_INSERT_TAIL(&p->items, &tree->item, link);
    }
    return rc == 0 && due && !tree ? ERR_NOMEM : rc;
}

static bool next_command(void *ctx, struct leader_task_item *i, struct command *out, uint32_t *group) {
    const struct reaped_tree *tree = (struct reaped_tree *)i;
    const bool is_low = groups_free_space_low(((const struct fs *)ctx)->params.groups);
    *group = i->page->group;
    out->kind = COMMAND_FS;
    out->u.fs.name = tree->name;
    out->u.fs.request = (struct fs_request){.op = FS_REAP, .flags = is_low ? FS_LOW_SPACE : 0};
    return !tree->is_done && i->waiting == 0;
}

static void on_result(void *ctx, struct leader_task_item *i, const struct command_result *result) {
    (void)ctx;
    ((struct reaped_tree *)i)->is_done = !result->live;
}

int fs_reaper_new(struct fs *fs) {
    const struct leader_task_params params = {.groups = fs->params.groups,
                                              .pages_max = REAP_GROUPS_MAX,
                                              .commands_max = REAP_WINDOW,
                                              .retry_ms = REAP_SOON_MS,
                                              .every_ms = fs->params.tuning.old_versions_every_ms,
                                              .wanted = has_feature,
                                              .build_query = build_query,
                                              .row = read_row,
                                              .next = next_command,
                                              .on_result = on_result,
                                              .ctx = fs};
    return leader_task_new(&params, &fs->reaper);
}
