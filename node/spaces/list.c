/* Lists all spaces, group by group. That gives the order of their digests, which is also the order of the ring. */
#include <stdlib.h>

#include "node/spaces/internal.h"

struct space_list {
    struct spaces *spaces;
    TAILQ_ENTRY(space_list) link;
    uint32_t group, limit, count;
    bool current;
    struct query query;
    struct space_entry *entries;
    spaces_list_cb *done;
    void *ctx;
};

static void list_free(struct space_list *l) {
    TAILQ_REMOVE(&l->spaces->lists, l, link);
    free(l->entries);
    free(l);
}

static void list_end(struct space_list *l, int status, bool more) {
    l->done(l->ctx, status, l->entries, status ? 0 : l->count, more);
    list_free(l);
}

static void send_request(struct space_list *l);

/* Returns 0 if the listing is full, and ERR_NOT_FOUND at the end of the page. */
static int take_page(struct space_list *l, const uint8_t *result, size_t size, struct page_reader *page) {
    if (!l->entries) {
        return ERR_NOMEM;
    }
    TRY(page_open(result, size, page));
    while (l->count < l->limit) {
        TRY(page_space_next(page, &l->entries[l->count]));
        l->count++;
    }
    return 0;
}

static void page_received(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct space_list *l = ctx;
    struct page_reader page = {0};
    (void)config;
    if (status == 0) {
        status = take_page(l, result, size, &page);
    }
    if (status != ERR_NOT_FOUND) {
        const bool is_full = status == 0;
        list_end(l, status, is_full);
        return;
    }

    const bool is_last_group = l->group + 1 == groups_count(l->spaces->params.groups);
    if (is_last_group && !page.more) {
        list_end(l, 0, false);
        return;
    }
    if (page.more && l->count > 0) {
        const struct space_entry *last = &l->entries[l->count - 1];
        space_id_of((struct space_text){last->name, last->name_size}, &l->query.u.after_space);
        l->query.from_start = false;
    } else {
        l->group++;
        l->query.from_start = true;
    }
    send_request(l);
}

static void send_request(struct space_list *l) {
    struct groups *groups = l->spaces->params.groups;
    if (!l->current && spaces_here(l->spaces, l->group)) {
        groups_query_local(groups, l->group, &l->query, page_received, l);
    } else {
        groups_query(groups, l->group, &l->query, SPACES_TIMEOUT_MS, page_received, l);
    }
}

void spaces_list(struct spaces *s, const struct digest *after, uint32_t limit, bool current, bool skips_corrupt,
                 spaces_list_cb *done, void *ctx) {
    struct space_list *l = calloc(1, sizeof(*l));
    CHECK(l && limit > 0);
    *l = (struct space_list){.spaces = s, .limit = limit, .current = current, .done = done, .ctx = ctx};
    l->entries = calloc(limit, sizeof(*l->entries)); /* a failure is reported with the first response */
    l->group = GROUPS_ROOT + 1;
    l->query = (struct query){
        .kind = QUERY_SPACES, .from_start = after == NULL, .limit = limit, .skips_corrupt = skips_corrupt};
    if (after) {
        l->group = groups_of(s->params.groups, ring_position(after));
        l->query.u.after_space = *after;
    }
    TAILQ_INSERT_TAIL(&s->lists, l, link);
    send_request(l);
}

void space_lists_release(struct spaces *s) {
    while (!TAILQ_EMPTY(&s->lists)) {
        list_free(TAILQ_FIRST(&s->lists));
    }
}
