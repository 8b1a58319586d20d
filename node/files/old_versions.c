/*
 * Expires old versions. The leader of a name's group looks for those that the bucket's settings no longer keep, and the
 * outbox then releases their chunks. When disk space is scarce, versions that only the default settings keep expire at
 * once.
 */
#include <stdlib.h>

#include "node/base/container.h"
#include "node/files/internal.h"

#define PAST_GROUPS_MAX 4 /* at once */
#define PAST_WINDOW 16
#define PAST_PAGE 256 /* names */
#define PAST_PAUSE_MS 20

/* The range of names in one page that have expired versions. One command expires them all. */
struct expiry {
    struct duty_item item; /* the first member */
    struct name first, last;
    bool given;
};

static void ask(void *ctx, const struct duty_page *p, struct query *out) {
    const struct files *f = ctx;
    out->kind = QUERY_EXPIRED;
    out->limit = PAST_PAGE;
    out->before_ms = groups_stamp_ms(f->params.groups, p->group);
    out->no_room = groups_free_space_low(f->params.groups);
    out->name = p->name;
}

static int read_row(void *ctx, struct duty_page *p) {
    struct past_row row;
    (void)ctx;
    int rc = page_past_next(&p->rows, &row);
    if (rc) {
        return rc;
    }
    struct expiry *e = (struct expiry *)TAILQ_FIRST(&p->items);
    if (row.over && !e) {
        e = calloc(1, sizeof(*e));
        CHECK(e);
        e->first = row.name;
        TAILQ_INSERT_TAIL(&p->items, &e->item, link);
    }
    if (row.over) {
        e->last = row.name;
    }
    p->name = row.name;
    return 0;
}

static bool next_command(void *ctx, struct duty_item *i, struct command *out, uint32_t *group) {
    const struct files *f = ctx;
    struct expiry *e = (struct expiry *)i;
    *group = i->page->group;
    if (e->given) {
        return false;
    }
    e->given = true;
    out->kind = COMMAND_PAST_EXPIRE;
    out->u.past.first = e->first;
    out->u.past.last = e->last;
    out->u.past.no_room = groups_free_space_low(f->params.groups);
    return true;
}

int past_new(struct files *f) {
    const struct files_tuning *t = &f->params.tuning;
    const struct duty_params params = {.groups = f->params.groups,
                                       .pages_max = PAST_GROUPS_MAX,
                                       .commands_max = PAST_WINDOW,
                                       .pause_ms = PAST_PAUSE_MS,
                                       .retry_ms = t->past_every_ms,
                                       .every_ms = t->past_every_ms,
                                       .ask = ask,
                                       .row = read_row,
                                       .next = next_command,
                                       .ctx = f};
    return duty_new(&params, &f->past);
}
