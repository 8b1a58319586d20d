/* Walks the references to the lost chunks, and stops at the first one that is in use or cannot be checked. The walk is
 * repeated while any chunk is lost, because files are removed and brought back on other nodes.
 *
 *   lost_use_fire ─▶ page_listed ─▶ check_row ─▶ name_read ─▶ bucket_read ─▶ check_row ... ─▶ end_walk */
#include "node/chunks/lost_use.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/chunks/repair_internal.h"
#include "node/wire/fs.h"

#define WALK_PAUSE_MS 2000
#define WALK_PAUSE_EACH_MS 100 /* A long walk is repeated less often (I14). */

struct lost_walk {
    struct lost_page page;
    uint32_t at;      /* the row of the page that is being checked */
    uint64_t checked; /* rows of all pages */
    bool is_outdated; /* a chunk was declared lost meanwhile */
    struct name name;
    struct chunk_ref space[COMMAND_CHUNKS_MAX];
};

static void schedule(struct repair *r, uint64_t rows) {
    const struct chunks_params *params = &r->chunks->params;
    if (!r->chunks->stopped) {
        timer_start(params->timers, &r->use.timer,
                    clock_now_ms(params->clock) + WALK_PAUSE_MS + rows * WALK_PAUSE_EACH_MS);
    }
}

static void end_walk(struct repair *r, bool is_undo_only) {
    struct lost_walk *walk = r->use.walk;
    r->use.is_undo_only = is_undo_only && !walk->is_outdated;
    /* A whole walk has also visited the chunks of lost names, which have no rows. */
    schedule(r, r->use.is_undo_only ? MAX(walk->checked, r->lost_count) : walk->checked);
    r->use.walk = NULL;
    free(walk);
}

static void check_row(struct repair *r);

static void query_name(struct repair *r, enum query_kind kind, groups_cb *cb) {
    struct groups *g = r->chunks->params.groups;
    const struct name *name = &r->use.walk->name;
    struct query query = {.kind = kind, .name = *name};
    if (r->chunks->stopped) {
        end_walk(r, false);
        return;
    }
    if (kind == QUERY_BUCKET) {
        query.partition = name_partition(name);
    }
    groups_query(g, groups_of(g, name_position(name)), &query, CHUNKS_ATTEMPT_MS, cb, r);
}

static bool lacks_versioning(const uint8_t *result, size_t size) {
    struct page_reader page;
    struct bucket_row row;
    if (page_open(result, size, &page) != 0) {
        return false;
    }
    const int rc = page_bucket_next(&page, &row);
    return rc == ERR_NOT_FOUND || (rc == 0 && row.record.versioning == VERSIONING_OFF);
}

static void bucket_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct repair *r = ctx;
    (void)config;
    if (status != 0 || !lacks_versioning(result, size)) {
        end_walk(r, false);
        return;
    }
    r->use.walk->at++;
    r->use.walk->checked++;
    check_row(r);
}

static bool is_superseded(struct lost_walk *walk, const uint8_t *result, size_t size) {
    struct name_row current;
    const int rc = machine_name_response(result, size, walk->space, &current);
    if (rc != 0) {
        return rc == ERR_NOT_FOUND;
    }
    return memcmp(current.version.bytes, walk->page.rows[walk->at].at.version, VERSION_SIZE) != 0;
}

static void name_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct repair *r = ctx;
    (void)config;
    if (status != 0 || !is_superseded(r->use.walk, result, size)) {
        end_walk(r, false);
        return;
    }
    query_name(r, QUERY_BUCKET, bucket_read);
}

static void page_listed(void *ctx, int status, const struct lost_page *page) {
    struct repair *r = ctx;
    if (status != 0 || page->incomplete) {
        end_walk(r, false);
        return;
    }
    r->use.walk->page = *page;
    r->use.walk->at = 0;
    check_row(r);
}

static void list_page(struct repair *r, const struct lost_cursor *after) {
    if (r->chunks->stopped || chunks_list_lost(r->chunks, after, page_listed, r) != 0) {
        end_walk(r, false);
    }
}

static void check_row(struct repair *r) {
    struct lost_walk *walk = r->use.walk;
    if (walk->at == LOST_ROWS_MAX) {
        list_page(r, &walk->page.rows[LOST_ROWS_MAX - 1].at);
        return;
    }
    if (walk->at == walk->page.count) {
        end_walk(r, true);
        return;
    }

    const struct lost_row *row = &walk->page.rows[walk->at];
    if (row->part != 0 || name_parse(row->name, strlen(row->name), &walk->name) != 0 ||
        fs_is_name_of_blocks(&walk->name)) {
        end_walk(r, false);
        return;
    }
    query_name(r, QUERY_NAME, name_read);
}

void lost_use_fire(struct timer *timer) {
    struct repair *r = CONTAINER(timer, struct repair, use.timer);
    CHECK(!r->use.walk);
    if (r->lost_count == 0) {
        r->use.is_repeating = false;
        return;
    }
    r->use.walk = calloc(1, sizeof(*r->use.walk));
    if (!r->use.walk) {
        schedule(r, 0);
        return;
    }
    list_page(r, &(const struct lost_cursor){0});
}

void lost_use_doubt(struct repair *r) {
    r->use.is_undo_only = false;
    if (r->use.walk) {
        r->use.walk->is_outdated = true;
    }
    if (!r->use.is_repeating) {
        r->use.is_repeating = true;
        schedule(r, 0);
    }
}

bool lost_use_is_undo_only(const struct chunks *c) {
    return c->repair->use.is_undo_only;
}
