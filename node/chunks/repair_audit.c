/* An audit walks all references of a group: at the start, after a snapshot, for a scrub, and after the table of items
 * has overflowed. Repair tracks later references as they are applied.
 *
 * References are ordered by digest, but every replica stores its chunks by arrival. The audits therefore list a window
 * of references, and make items of them by age. The sources of a rebuild then read their files in order, and the new
 * replica gets that order too. A window has a part of several groups, so that the pulls go to many disks at once.
 *
 *   IDLE ──▶ LISTING ──▶ SORTING ──▶ ADDING ──▶ IDLE
 *
 * A group's cursor moves only when all of a window has been added, so an abandoned window is listed again.
 *
 * The audit after a start usually finds nothing, and may seek for hours (I19). While no chunk is missing and nothing
 * waits for it, it takes small steps, and leaves most of the time to clients. */
#include <stdlib.h>
#include <string.h>

#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/chunks/repair_internal.h"

#define AUDIT_RETRY_MS 1000
#define WINDOW_ROWS_PER_ITEM 16 /* by default 12 MiB, and a few chunks of a group for each file of a 20 TB disk */
#define WINDOW_GROUPS_MIN 8

struct listed_chunk {
    uint64_t stamp_ms; /* of its oldest reference */
    struct digest digest;
    bool acknowledged;
};

static struct listed_chunk *window_of(const struct chunk_audit *a, size_t *ret_count) {
    *ret_count = a->window.size / sizeof(struct listed_chunk);
    return (void *)a->window.bytes;
}

static uint32_t window_rows_max(const struct repair *r) {
    return r->chunks->params.tuning.repair_items * WINDOW_ROWS_PER_ITEM;
}

void repair_audit_init(struct repair *r) {
    TAILQ_INIT(&r->audit.groups);
    buf_init(&r->audit.window, window_rows_max(r) * sizeof(struct listed_chunk));
}

/* ---- the end of a window ----------------------------------------------------------------------------------------- */

static void leave_window(struct repair *r, struct repair_group *g) {
    CHECK(g->audit == AUDIT_RUNNING);
    TAILQ_REMOVE(&r->audit.groups, g, link);
    g->audit = AUDIT_NONE;
    g->listed_count = 0;
}

/* It goes first, so that the groups become complete one after another. */
static void queue_again(struct repair *r, struct repair_group *g) {
    leave_window(r, g);
    g->audit = AUDIT_QUEUED;
    TAILQ_INSERT_HEAD(&r->queued, g, link);
}

static void audit_over(struct repair *r, struct repair_group *g) {
    const bool trusts_index = g->trusts_index;
    CHECK(g->listed_count == 0);
    leave_window(r, g);
    g->added = (struct audit_cursor){0};
    if (g->again) {
        g->again = false;
        repair_audit_request(r, g);
        g->trusts_index = trusts_index;
    } else {
        repair_group_set_unverified(r, g, false); /* its unchecked items stay unverified */
    }
}

static void close_window(struct chunk_audit *a) {
    CHECK(!a->is_busy && TAILQ_EMPTY(&a->groups));
    buf_release(&a->window);
    a->next = a->rows = 0;
    a->group = NULL;
    a->phase = WINDOW_IDLE;
}

void repair_audit_abandon(struct repair *r) {
    struct chunk_audit *a = &r->audit;
    while (!TAILQ_EMPTY(&a->groups)) {
        queue_again(r, TAILQ_LAST(&a->groups, group_list));
    }
    a->phase = WINDOW_ABANDONED;
}

void repair_audit_withdraw(struct repair *r, uint32_t group) {
    struct repair_group *g = repair_group_of(r, group);
    if (g->audit == AUDIT_RUNNING) {
        repair_audit_abandon(r);
    }
    if (g->audit == AUDIT_QUEUED) {
        TAILQ_REMOVE(&r->queued, g, link);
    }
    g->audit = AUDIT_NONE;
    g->added = (struct audit_cursor){0};
    g->retry_ms = 0;
    g->again = false;
    g->is_deferred = false;
    g->lost_untracked = false;
    repair_group_set_unverified(r, g, false);
}

/* ---- listing ----------------------------------------------------------------------------------------------------- */

/* The references of one chunk are adjacent. */
static int list_row(struct chunk_audit *a, const struct ref_row *row) {
    size_t count;
    struct listed_chunk *chunks = window_of(a, &count);
    if (count > 0 && digest_equal(&chunks[count - 1].digest, &row->digest)) {
        chunks[count - 1].stamp_ms = MIN(chunks[count - 1].stamp_ms, row->stamp_ms);
        chunks[count - 1].acknowledged |= !row->pending;
        return 0;
    }
    const struct listed_chunk chunk = {row->stamp_ms, row->digest, !row->pending};
    buf_append(&a->window, &chunk, sizeof(chunk));
    TRY(a->window.error);
    a->group->listed_count++;
    return 0;
}

static int list_page(struct chunk_audit *a, const uint8_t *bytes, size_t size) {
    struct repair_group *g = a->group;
    struct page_reader page;
    struct ref_row row;
    g->has_unlisted = false;
    int rc = page_open(bytes, size, &page);
    while (rc == 0 && (rc = page_ref_next(&page, &row)) == 0) {
        CHECK(a->rows < a->rows_end);
        a->rows++;
        g->listed = (struct audit_cursor){true, row.digest, row.version};
        g->has_unlisted = page.more;
        rc = list_row(a, &row);
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* The group's rows are the last ones. The other groups continue without it. */
static void listing_failed(struct repair *r) {
    struct chunk_audit *a = &r->audit;
    a->window.size -= a->group->listed_count * sizeof(struct listed_chunk);
    a->window.error = 0;
    a->group->retry_ms = clock_now_ms(r->chunks->params.clock) + AUDIT_RETRY_MS;
    queue_again(r, a->group);
    a->group = NULL;
}

static void take_page(struct repair *r, int status, const uint8_t *result, size_t size) {
    struct chunk_audit *a = &r->audit;
    struct repair_group *g = a->group;
    if (status != 0 || list_page(a, result, size) != 0) {
        listing_failed(r);
        return;
    }
    g->retry_ms = 0;
    if (!g->has_unlisted || a->rows == a->rows_end) {
        a->group = NULL;
    }
    if (!g->has_unlisted && g->listed_count == 0) {
        audit_over(r, g);
    }
}

static void page_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct repair *r = ctx;
    (void)config;
    CHECK(r->magic == REPAIR_MAGIC && r->audit.is_busy);
    r->audit.is_busy = false;
    if (r->audit.phase == WINDOW_LISTING) {
        take_page(r, status, result, size);
    }
    repair_work(r);
}

static void read_page(struct repair *r) {
    struct chunk_audit *a = &r->audit;
    const struct audit_cursor *after = &a->group->listed;
    const struct query q = {.kind = QUERY_REFS,
                            .limit = chunks_page_rows(r->chunks, a->rows_end - a->rows),
                            .from_start = !after->begun,
                            .u.refs = {.after_digest = after->digest, .after_version = after->version}};
    a->is_busy = true;
    groups_query_local(r->chunks->params.groups, (uint32_t)(a->group - r->groups), &q, page_read, r);
}

static void enter_window(struct repair *r, struct repair_group *g) {
    struct chunk_audit *a = &r->audit;
    CHECK(g->audit == AUDIT_QUEUED && g->listed_count == 0);
    TAILQ_REMOVE(&r->queued, g, link);
    TAILQ_INSERT_TAIL(&a->groups, g, link);
    g->audit = AUDIT_RUNNING;
    g->listed = g->added;
    a->group = g;
    a->rank = g->rank;
    a->rows_end = MIN(a->rows + window_rows_max(r) / WINDOW_GROUPS_MIN, window_rows_max(r));
    a->phase = WINDOW_LISTING;
}

/* ---- sorting ----------------------------------------------------------------------------------------------------- */

static int by_age(const void *a, const void *b) {
    const struct listed_chunk *left = a, *right = b;
    if (left->stamp_ms != right->stamp_ms) {
        return left->stamp_ms < right->stamp_ms ? -1 : 1;
    }
    return memcmp(left->digest.bytes, right->digest.bytes, DIGEST_SIZE);
}

static int sort_run(struct txn *t, struct disk_op *op) {
    size_t count;
    struct listed_chunk *chunks = window_of(CONTAINER(op, struct chunk_audit, sort), &count);
    (void)t;
    qsort(chunks, count, sizeof(*chunks), by_age);
    return 0;
}

static void window_sorted(struct disk_op *op, int status) {
    struct repair *r = CONTAINER(op, struct repair, audit.sort);
    (void)status; /* Any order is correct. */
    CHECK(r->magic == REPAIR_MAGIC && r->audit.is_busy);
    r->audit.is_busy = false;
    if (r->audit.phase == WINDOW_SORTING) {
        r->audit.phase = WINDOW_ADDING;
    }
    repair_work(r);
}

static void continue_listing(struct repair *r) {
    struct chunk_audit *a = &r->audit;
    if (!a->group && a->rows < window_rows_max(r)) {
        struct repair_group *g = repair_order_next_audit(r);
        if (g && g->rank == a->rank) {
            enter_window(r, g);
        }
    }
    if (a->group) {
        read_page(r);
    } else if (a->window.size == 0) {
        close_window(a);
    } else {
        a->phase = WINDOW_SORTING;
        a->is_busy = true;
        a->sort = (struct disk_op){.run = sort_run, .done = window_sorted};
        disk_work(r->chunks->params.disk, &a->sort);
    }
}

/* ---- adding ------------------------------------------------------------------------------------------------------ */

static void add_chunk(struct repair *r, const struct listed_chunk *chunk) {
    const uint32_t group = chunks_group_of(r->chunks, &chunk->digest);
    struct repair_group *g = repair_group_of(r, group);
    struct repair_item *it = repair_item_find(r, &chunk->digest);
    CHECK(g->audit == AUDIT_RUNNING && g->listed_count > 0);
    g->listed_count--;
    if (sweep_spare(r->chunks, &chunk->digest)) {
        sweep_soon(r->chunks); /* its last reference may have gone since the page was read */
    }
    if (it) {
        repair_item_renew(it, FOUND_BY_AUDIT);
    } else {
        it = repair_item_new(r, group, FOUND_BY_AUDIT, &chunk->digest);
        it->trusts_index = g->trusts_index;
        repair_item_set_untried(it, true);
        repair_item_ready(it);
    }
    if (chunk->acknowledged) {
        it->acknowledged = true;
    }
    if (r->distrusted) {
        it->distrusted = true;
    }
    if (it->presence == PRESENCE_UNCHECKED && g->unverified) {
        repair_item_set_presence(it, PRESENCE_UNVERIFIED);
    }
    repair_item_recount(it);
}

/* Stranded items may stay for as long as a node is out, so they do not count against the audits' share. */
static bool has_room(const struct repair *r) {
    return r->item_count < r->chunks->params.tuning.repair_items &&
           r->item_count - r->stranded_count < repair_audit_items_max(r);
}

static bool is_routine(const struct repair *r) {
    const bool is_awaited = clock_now_ms(r->chunks->params.clock) < r->audit.awaited_until_ms;
    return !is_awaited && !r->distrusted && !chunks_are_missing(r->chunks, GROUPS_ROOT);
}

/* The end of a check, or the next review, continues the audit. */
static bool must_rest(const struct repair *r) {
    const bool has_turn = clock_now_ms(r->chunks->params.clock) < r->audit.turn_until_ms;
    const bool is_checking = r->audit.phase == WINDOW_ADDING && r->check.busy;
    return is_routine(r) && (is_checking || (!has_turn && yield_has_clients(r->chunks)));
}

static void continue_adding(struct repair *r) {
    struct chunk_audit *a = &r->audit;
    size_t count;
    const struct listed_chunk *chunks = window_of(a, &count);
    const uint32_t items_max = is_routine(r) ? r->item_count + REPAIR_CHECKS : UINT32_MAX;
    while (a->next < count && has_room(r) && r->item_count < items_max) {
        add_chunk(r, &chunks[a->next++]);
    }
    if (a->next < count) {
        return; /* the audit continues when items are released */
    }
    while (!TAILQ_EMPTY(&a->groups)) {
        struct repair_group *g = TAILQ_LAST(&a->groups, group_list);
        if (g->has_unlisted) {
            g->added = g->listed;
            queue_again(r, g);
        } else {
            audit_over(r, g);
        }
    }
    close_window(a);
}

void repair_audit_work(struct repair *r) {
    struct chunk_audit *a = &r->audit;
    if (a->is_busy || must_rest(r)) {
        return;
    }
    if (a->phase == WINDOW_ABANDONED) {
        close_window(a);
    } else if (a->phase == WINDOW_LISTING) {
        continue_listing(r);
    } else if (a->phase == WINDOW_ADDING) {
        continue_adding(r);
    }
    if (a->phase != WINDOW_IDLE) {
        return;
    }
    struct repair_group *g = repair_order_next_audit(r);
    if (g && !repair_order_gathers(r, g)) {
        enter_window(r, g);
        read_page(r);
    }
}
