/* Fetches missing chunks from other nodes and stores them, within the repair budget. */
#include <inttypes.h>
#include <stdlib.h>

#include "node/chunks/repair_internal.h"

#define REPAIR_REFS 16 /* of one chunk, looked at to see whether anybody was promised it */

static struct repair_item *pull_item(struct pull *p) {
    CHECK(p->magic == PULL_MAGIC);
    CHECK(p->item && p->item->magic == ITEM_MAGIC && p->item->state == ITEM_PULLING);
    return p->item;
}

void repair_log_repaired(const struct repair_item *it, bool is_fetched) {
    const struct chunks *c = it->repair->chunks;
    char hex[HEX_SIZE(SHOWN_DIGEST)];
    hex_encode(it->digest.bytes, SHOWN_DIGEST, hex);
    if (is_fetched) {
        damage_mended(c->params.damage, DAMAGE_CHUNK, "repaired chunk %s... of arc %" PRIu32 " from another node", hex,
                      it->group - 1);
    } else {
        damage_mended(c->params.damage, DAMAGE_CHUNK,
                      "the corrupt chunk %s... of arc %" PRIu32 " is no longer needed here", hex, it->group - 1);
    }
}

/* ERR_NOT_FOUND: nobody references it any more. */
static void pull_over(struct pull *p, int status) {
    struct repair_item *it = pull_item(p);
    p->item = NULL;
    pace_refund(groups_pace(p->repair->chunks->params.groups), PACE_CHUNKS, CHUNK_STORED_MAX - p->size);
    if (it->gone) {
        free(it);
    } else if (status == 0 || status == ERR_NOT_FOUND) {
        if (status == 0) {
            p->repair->chunks->params.metrics->chunks_repaired++;
            p->repair->chunks->params.metrics->chunks_repaired_bytes += p->size;
        }
        if (it->bad) {
            repair_log_repaired(it, status == 0);
        }
        it->bad = false;
        repair_item_settled(it);
    } else {
        repair_item_failed(it);
    }
    p->repair->work(p->repair);
}

static void pull_stored(void *ctx, int status, bool before) {
    (void)before;
    pull_over(ctx, status);
}

static void pull_fetched(void *ctx, int status, uint8_t *stored, size_t size) {
    struct pull *p = ctx;
    struct repair_item *it = pull_item(p);
    it->nowhere = status == ERR_NOT_FOUND;
    repair_item_recount(it);
    if (status || it->gone) {
        free(stored);
        pull_over(p, status == ERR_NOT_FOUND || !status ? ERR_UNAVAILABLE : status);
    } else {
        p->size = size;
        store_chunk(p->repair->chunks, it->group, &it->digest, NULL, blob_take(stored, size), false, pull_stored, p);
    }
}

/* ERR_NOT_FOUND: nobody references it. Otherwise the own references say whether anybody was promised it, and not who
 * asks for it: others look for it for the same reason as this node. */
static int pull_references(struct repair_item *it, const uint8_t *bytes, size_t size) {
    struct page_reader page;
    struct ref_row row;
    bool used = false, promised = false;
    int rc = page_open(bytes, size, &page);
    while (!rc && (rc = page_ref_next(&page, &row)) == 0) {
        if (digest_equal(&row.digest, &it->digest)) {
            used = true;
            promised = promised || !row.pending;
        }
    }
    if (used && rc == ERR_NOT_FOUND) {
        it->promised = it->promised || promised;
        repair_item_recount(it);
        return 0;
    }
    return rc;
}

static void pull_used(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct pull *p = ctx;
    struct repair_item *it = pull_item(p);
    (void)config;
    int rc = status ? status : pull_references(it, result, size);
    if (!rc && !store_chunk_room(p->repair->chunks, CHUNK_STORED_MAX)) {
        rc = ERR_NO_SPACE;
    }
    if (rc || it->gone) {
        pull_over(p, rc);
    } else {
        (void)fetch_begin(p->repair->chunks, &it->digest, FETCH_REPAIR, pull_fetched, p);
    }
}

/* Whether it is still referenced comes first, so that nothing is asked for for ever. */
static void pull_begin(struct pull *p, struct repair_item *it) {
    struct query q = {.kind = QUERY_REFS,
                      .limit = chunks_page_rows(p->repair->chunks, REPAIR_REFS),
                      .after_digest = it->digest}; /* no version is all zeros */
    const struct chunks *c = p->repair->chunks;
    CHECK(!p->item && it->state == ITEM_MISSING);
    pace_spend(groups_pace(c->params.groups), clock_now_ms(c->params.clock), PACE_CHUNKS, CHUNK_STORED_MAX);
    p->size = 0;
    repair_item_detach(it);
    it->state = ITEM_PULLING;
    p->item = it;
    groups_query_local(p->repair->chunks->params.groups, it->group, &q, pull_used, p);
}

void repair_pull_some(struct repair *r) {
    const struct chunks *c = r->chunks;
    uint64_t now = clock_now_ms(c->params.clock);
    for (uint32_t i = 0; i < REPAIR_PULLS && !TAILQ_EMPTY(&r->missing); i++) {
        if (r->pulls[i].item) {
            continue;
        }
        uint64_t wait_ms = pace_wait_ms(groups_pace(c->params.groups), now, PACE_CHUNKS);
        if (wait_ms > 0) {
            timer_start(c->params.timers, &r->pause, now + wait_ms);
            return;
        }
        pull_begin(&r->pulls[i], TAILQ_FIRST(&r->missing));
    }
}
