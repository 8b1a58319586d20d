/* An audit walks all references of a group: at the start, after a snapshot, and after the table of items has
 * overflowed. Repair tracks later references as they are applied. At the start it relies on the store's index, and
 * only the later audits look into the files. */
#include "node/base/container.h"
#include "node/chunks/repair_internal.h"

#define REPAIR_AUDIT_RETRY_MS 1000

static int audit_read_page(struct chunk_audit *a, const uint8_t *bytes, size_t size) {
    struct page_reader page;
    struct ref_row row;
    uint32_t rows = 0;
    a->more = false;
    int rc = page_open(bytes, size, &page);
    if (rc == ERR_NOT_FOUND) {
        return 0;
    }
    if (rc) {
        return rc;
    }

    while (rows < CHUNKS_PAGE_MAX) {
        rc = page_ref_next(&page, &row);
        if (rc == ERR_NOT_FOUND) {
            break;
        }
        if (rc) {
            return rc;
        }
        rows++;
        /* The references of one chunk are adjacent, but may span pages. A chunk from the previous page is listed again
         * if this page has a reference that is not pending, so that its item becomes acknowledged. */
        const bool is_new_chunk = !a->begun || !digest_equal(&row.digest, &a->after_digest);
        if (is_new_chunk || (a->count == 0 && !row.pending)) {
            a->acknowledged[a->count] = false;
            a->page[a->count++] = row.digest;
        }
        if (!row.pending) {
            a->acknowledged[a->count - 1] = true;
        }
        a->begun = true;
        a->after_digest = row.digest;
        a->after_version = row.version;
    }
    a->more = rows > 0 && page.more;
    return 0;
}

static void audit_page(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct chunk_audit *a = ctx;
    const struct chunks *c = a->repair->chunks;
    (void)config;
    CHECK(a->magic == AUDIT_MAGIC && a->reading && a->count == 0);
    a->reading = false;
    if (!a->group) {
        repair_work(a->repair);
        return;
    }
    if (status == 0) {
        status = audit_read_page(a, result, size);
    }
    if (status) {
        /* The content of this page is unknown, so the audit restarts. */
        a->begun = false;
        a->more = true;
        a->count = 0;
        timer_start(c->params.timers, &a->timer, clock_now_ms(c->params.clock) + REPAIR_AUDIT_RETRY_MS);
        return;
    }
    repair_work(a->repair);
}

static void audit_read(struct chunk_audit *a) {
    struct query q = {.kind = QUERY_REFS,
                      .limit = chunks_page_rows(a->repair->chunks, CHUNKS_PAGE_MAX),
                      .from_start = !a->begun,
                      .after_digest = a->after_digest,
                      .after_version = a->after_version};
    CHECK(a->group && !a->reading && a->next == a->count);
    a->reading = true;
    a->next = a->count = 0;
    groups_query_local(a->repair->chunks->params.groups, a->group, &q, audit_page, a);
}

void repair_audit_fire(struct timer *t) {
    struct chunk_audit *a = CONTAINER(t, struct chunk_audit, timer);
    CHECK(a->magic == AUDIT_MAGIC && a->group && !a->reading);
    audit_read(a);
}

void repair_audit_begin(struct chunk_audit *a, struct repair_group *g) {
    struct repair *r = a->repair;
    CHECK(g->audit == AUDIT_QUEUED && !a->reading && a->timer.slot == 0);
    TAILQ_REMOVE(&r->queued, g, link);
    g->audit = AUDIT_RUNNING;
    a->group = (uint32_t)(g - r->groups);
    a->begun = false;
    a->next = a->count = 0;
    audit_read(a);
}

static void audit_over(struct chunk_audit *a) {
    struct repair *r = a->repair;
    struct repair_group *g = repair_group_of(r, a->group);
    CHECK(g->audit == AUDIT_RUNNING);
    a->group = 0;
    g->audit = AUDIT_NONE;
    if (g->again) {
        g->again = false;
        repair_audit_request(r, g);
    } else {
        repair_group_set_unverified(r, g, false); /* its unchecked items stay unverified */
    }
}

static void audit_cancel(struct chunk_audit *a) {
    a->group = 0;
    a->next = a->count = 0;
    timer_stop(a->repair->chunks->params.timers, &a->timer);
}

void repair_audit_yield(struct chunk_audit *a) {
    struct repair_group *g = repair_group_of(a->repair, a->group);
    const bool trusts_index = g->trusts_index;
    CHECK(g->audit == AUDIT_RUNNING && !a->reading);
    audit_cancel(a);
    g->audit = AUDIT_NONE;
    g->again = false;
    repair_audit_request(a->repair, g);
    g->trusts_index = trusts_index;
}

void repair_audit_withdraw(struct repair *r, uint32_t group) {
    struct repair_group *g = repair_group_of(r, group);
    for (uint32_t i = 0; i < REPAIR_AUDITS; i++) {
        if (r->audits[i].group == group) {
            audit_cancel(&r->audits[i]);
        }
    }
    if (g->audit == AUDIT_QUEUED) {
        TAILQ_REMOVE(&r->queued, g, link);
    }
    g->audit = AUDIT_NONE;
    g->again = false;
    g->lost_untracked = false;
    repair_group_set_unverified(r, g, false);
}

static void audit_add(struct repair *r, uint32_t group, const struct digest *digest, bool acknowledged) {
    struct repair_item *it = repair_item_find(r, digest);
    if (sweep_spare(r->chunks, digest)) {
        sweep_soon(r->chunks); /* its last reference may have gone since the page was read */
    }
    if (it) {
        repair_item_renew(it, FOUND_BY_AUDIT);
    } else {
        it = repair_item_new(r, group, FOUND_BY_AUDIT, digest);
        it->trusts_index = repair_group_of(r, group)->trusts_index;
        repair_item_ready(it);
    }
    if (acknowledged) {
        it->acknowledged = true;
    }
    if (r->distrusted) {
        it->distrusted = true;
    }
    if (it->presence == PRESENCE_UNCHECKED && repair_group_of(r, group)->unverified) {
        repair_item_set_presence(it, PRESENCE_UNVERIFIED);
    }
    repair_item_recount(it);
}

void repair_audit_work(struct chunk_audit *a) {
    struct repair *r = a->repair;
    if (!a->group || a->reading || a->timer.slot != 0) {
        return;
    }
    while (a->next < a->count && r->item_count < repair_audit_items_max(r)) {
        audit_add(r, a->group, &a->page[a->next], a->acknowledged[a->next]);
        a->next++;
    }
    if (a->next < a->count) {
        return; /* the audit continues when items are released */
    }
    if (a->more) {
        audit_read(a);
    } else {
        audit_over(a);
    }
}
