/* The leader of an arc aborts multipart uploads that have been idle too long, releases the parts that the end of an
 * upload has left, and forgets the results of old ones. */
#include <stdlib.h>

#include "node/files/internal.h"

#define SWEEP_GROUPS_MAX 4
#define SWEEP_WINDOW 8
#define SWEEP_PAGE 64
#define SWEEP_PAUSE_MS 20

struct swept_upload {
    struct duty_item item; /* the first member */
    struct name name;
    bool is_done;
};

static void ask(void *ctx, const struct duty_page *p, struct query *out) {
    const struct files *f = ctx;
    out->kind = QUERY_UPLOADS_EXPIRED;
    out->limit = SWEEP_PAGE;
    out->before_ms = groups_stamp_ms(f->params.groups, p->group);
    out->name = p->name;
}

static int read_row(void *ctx, struct duty_page *p) {
    struct past_row row;
    (void)ctx;
    int rc = page_past_next(&p->rows, &row);
    if (rc) {
        return rc;
    }
    if (row.over) {
        struct swept_upload *u = calloc(1, sizeof(*u));
        CHECK(u);
        u->name = row.name;
        TAILQ_INSERT_TAIL(&p->items, &u->item, link);
    }
    p->name = row.name;
    return 0;
}

static bool next_command(void *ctx, struct duty_item *i, struct command *out, uint32_t *group) {
    const struct swept_upload *u = (struct swept_upload *)i;
    (void)ctx;
    *group = i->page->group;
    out->kind = COMMAND_UPLOAD_END;
    out->u.upload.name = u->name;
    return !u->is_done && i->waiting == 0;
}

static void answered(void *ctx, struct duty_item *i, const struct command_result *result) {
    (void)ctx;
    ((struct swept_upload *)i)->is_done = !result->live;
}

int upload_sweep_new(struct files *f) {
    const struct duty_params params = {.groups = f->params.groups,
                                       .pages_max = SWEEP_GROUPS_MAX,
                                       .commands_max = SWEEP_WINDOW,
                                       .pause_ms = SWEEP_PAUSE_MS,
                                       .retry_ms = f->params.tuning.past_every_ms,
                                       .every_ms = f->params.tuning.past_every_ms,
                                       .ask = ask,
                                       .row = read_row,
                                       .next = next_command,
                                       .answered = answered,
                                       .ctx = f};
    return duty_new(&params, &f->upload_sweep);
}
