/* Creates the parts of this folder, and dispatches events to them. */
#include <stdlib.h>

#include "node/chunks/mark_internal.h"
#include "node/chunks/swap_internal.h"
#include "node/chunks/write_shards_internal.h"

int chunks_new(const struct chunks_params *params, struct chunks **ret_chunks) {
    struct chunks *c = calloc(1, sizeof(*c));
    if (!c) {
        return ERR_NOMEM;
    }
    c->params = *params;
    c->looked = repair_note_read;
    c->is_lost = chunks_is_lost;
    c->storing = swap_restart;
    TAILQ_INIT(&c->arrivals);
    TAILQ_INIT(&c->incoming);
    TAILQ_INIT(&c->writes);
    TAILQ_INIT(&c->shard_writes);
    TAILQ_INIT(&c->markings);
    TAILQ_INIT(&c->confirmations);
    TAILQ_INIT(&c->lost_listings);
    TAILQ_INIT(&c->fetches);
    TAILQ_INIT(&c->looks);
    TAILQ_INIT(&c->requests);
    int rc = hashing_new(&c->params, &c->hashing);
    rc = rc ? rc : repair_new(c);
    rc = rc ? rc : swap_new(c);
    rc = rc ? rc : drops_new(c);
    rc = rc ? rc : sweep_new(c);
    rc = rc ? rc : scrub_new(c);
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
    drops_free(c);
    scrub_free(c);
    store_chunk_release(c);
    serve_chunk_release(c);
    chunk_write_release(c);
    shard_write_release(c);
    mark_release(c);
    confirm_release(c);
    lost_list_release(c);
    fetch_release(c);
    hashing_free(c->hashing);
    free(c);
}

void chunks_start(struct chunks *c) {
    repair_start(c);
    sweep_start(c);
    scrub_start(c);
}

void chunks_set_thin_uplink(struct chunks *c, bool is_thin) {
    c->has_thin_uplink = is_thin;
}

void chunks_stop(struct chunks *c) {
    c->stopped = true;
    hashing_stop(c->hashing);
    repair_stop(c);
    swap_stop(c);
    sweep_stop(c);
    scrub_stop(c);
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
        } else if (effects[i].kind == EFFECT_CHUNK_DROPPED) {
            repair_dropped(c, &effects[i].digest);
            if (!drops_add(c, &effects[i].digest)) {
                sweep_soon(c);
            }
        }
    }
}
