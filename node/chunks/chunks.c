/* Creates the parts of this folder, and dispatches events to them. */
#include <stdlib.h>

#include "crypto/minmax.h"
#include "node/chunks/mark_internal.h"
#include "node/chunks/swap_internal.h"
#include "node/chunks/write_shards_internal.h"
#include "node/groups/recovery/heir.h"

static int create_parts(struct chunks *c) {
    TRY(hashing_new(&c->params, &c->hashing));
    TRY(repair_new(c));
    TRY(swap_new(c));
    TRY(drops_new(c));
    TRY(sweep_new(c));
    TRY(witness_new(c));
    return scrub_new(c);
}

int chunks_new(const struct chunks_params *params, struct chunks **ret_chunks) {
    struct chunks *c = calloc(1, sizeof(*c));
    if (!c) {
        return ERR_NOMEM;
    }
    c->params = *params;
    TAILQ_INIT(&c->arrivals);
    TAILQ_INIT(&c->incoming);
    TAILQ_INIT(&c->deferred_gets);
    runs_init(&c->runs, &c->params);
    TAILQ_INIT(&c->writes);
    TAILQ_INIT(&c->shard_writes);
    TAILQ_INIT(&c->markings);
    TAILQ_INIT(&c->confirmations);
    TAILQ_INIT(&c->lost_listings);
    TAILQ_INIT(&c->fetches);
    TAILQ_INIT(&c->attempts);
    TAILQ_INIT(&c->requests);
    TAILQ_INIT(&c->stripes.preloads);
    int rc = create_parts(c);
    if (rc) {
        chunks_free(c);
        return rc;
    }
    *ret_chunks = c;
    return 0;
}

void chunks_free(struct chunks *c) {
    if (!c) {
        return;
    }
    repair_free(c);
    swap_free(c);
    sweep_free(c);
    witness_free(c);
    drops_free(c);
    scrub_free(c);
    store_chunk_release(c);
    serve_chunk_release(c);
    serve_get_release(c);
    forwarding_release(c);
    chunk_write_release(c);
    sources_release(c);
    shard_write_release(c);
    mark_release(c);
    confirm_release(c);
    lost_list_release(c);
    reclaim_release(c);
    fetch_release(c);
    stripes_release(c);
    hashing_free(c->hashing);
    free(c);
}

void chunks_start(struct chunks *c) {
    repair_start(c);
    sweep_start(c);
    scrub_start(c);
}

void chunks_set_yielding(struct chunks *c, bool is_yielding) {
    c->is_yielding = is_yielding;
}

void chunks_set_thin_uplink(struct chunks *c, bool is_thin) {
    c->has_thin_uplink = is_thin;
}

void chunks_stop(struct chunks *c) {
    c->stopped = true;
    hashing_stop(c->hashing);
    runs_stop(&c->runs);
    repair_stop(c);
    swap_stop(c);
    sweep_stop(c);
    witness_stop(c);
    scrub_stop(c);
}

uint32_t chunks_page_rows(const struct chunks *c, uint32_t capacity) {
    uint32_t rows = c->params.tuning.page_rows;
    CHECK(rows > 0 && rows <= CHUNKS_PAGE_MAX);
    return MIN(rows, capacity);
}

void chunks_applied(struct chunks *c, uint32_t group, const struct machine_effect *effects, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (effects[i].kind == EFFECT_REF_ADDED) {
            store_chunk_effect(c, &effects[i]);
            repair_referenced(c, group, effects[i].index, &effects[i].digest);
        } else if (effects[i].kind == EFFECT_CHUNK_MARKED) {
            swap_add(c, &effects[i].digest);
        } else if (effects[i].kind == EFFECT_CHUNK_UNMARKED) {
            swap_restart(c, &effects[i].digest);
            repair_referenced(c, group, effects[i].index, &effects[i].digest);
            if (i + 1 == count || effects[i + 1].index != effects[i].index) { /* No new reference is the cause. */
                repair_expect_no_write(c, &effects[i].digest);
            }
        } else if (effects[i].kind == EFFECT_LOSS) {
            sweep_later(c);
        } else if (effects[i].kind == EFFECT_CHUNK_DROPPED) {
            store_chunk_dropped(c, &effects[i].digest);
            repair_retry_if_lost(c, &effects[i].digest);
            if (groups_lacks_references(c->params.groups, group)) {
                sweep_later(c); /* It deletes the chunk after the rescue. */
                continue;
            }
            if (!drops_add(c, &effects[i].digest)) {
                sweep_soon(c);
            }
        }
    }
}
