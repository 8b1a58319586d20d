/* Lists the spaces with certain prefixes, and visits them one at a time in the order of their names. */
#include "cli/gateways/web/space_walk.h"

#include <stdlib.h>

static int compare_spaces(const void *a, const void *b) {
    const struct web_walked_space *x = a, *y = b;
    const int order = strcmp(x->name, y->name);
    if (order != 0) {
        return order;
    }
    return (x->kind > y->kind) - (x->kind < y->kind);
}

void web_walk_continue(struct web_request *r) {
    struct web_walk *w = r->state;
    while (w->next < w->count) {
        const struct web_walked_space *previous = w->current;
        w->current = &w->spaces[w->next++];
        memset(w->counts, 0, sizeof(w->counts));
        const bool repeats = w->kind->merges && previous && strcmp(previous->name, w->current->name) == 0;
        if (repeats) {
            continue;
        }
        const bool is_pending = w->kind->visit(r, w->current);
        if (is_pending) {
            return;
        }
    }
    json_close(&r->json);
    WEB_SEND(r, json_bool("more", w->more));
}

static void keep_space(struct web_request *r, const struct shoal_space *space) {
    struct web_walk *w = r->state;
    const char *const *prefixes = w->kind->prefixes;
    size_t kind = 0;
    while (prefixes[kind] && !http_starts_with(space->name, prefixes[kind])) {
        kind++;
    }
    if (!prefixes[kind] || strcmp(space->name, prefixes[kind]) == 0) {
        return;
    }
    if (w->kind->takes && !w->kind->takes(space->name)) {
        return;
    }
    if (w->kind->skips_empty && space->keys == 0) {
        return;
    }

    w->more = w->count == w->kind->limit;
    if (!w->more) {
        struct web_walked_space *kept = &w->spaces[w->count++];
        *kept = (struct web_walked_space){.kind = kind, .space = *space};
        kept->space.name = http_arena_copy(&r->arena, space->name, strlen(space->name));
        kept->name = kept->space.name + strlen(prefixes[kind]);
    }
}

static void spaces_arrived(struct web_request *r) {
    struct web_walk *w = r->state;
    const struct shoal_space *space;
    int rc = 0;
    while (!w->more && (rc = shoal_space_next(r->op, &space)) == 0) {
        keep_space(r, space);
    }
    if (web_has_result(r, rc)) {
        qsort(w->spaces, w->count, sizeof(*w->spaces), compare_spaces);
        web_walk_continue(r);
    }
}

void web_walk(struct web_request *r, const struct web_walk_kind *kind) {
    const void *ctx = r->state;
    struct web_walk *w = web_new_state(r, sizeof(*w));
    w->ctx = ctx;
    w->kind = kind;
    w->spaces = http_arena_alloc(&r->arena, kind->limit * sizeof(*w->spaces));
    json_open_array(&r->json, kind->member);
    web_follow(r, shoal_space_list(r->shoal), spaces_arrived);
}
