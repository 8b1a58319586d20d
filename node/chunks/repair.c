/*
 * Repairs the chunks that this node should hold but is missing. The references in its own tables are the inventory.
 * Each chunk that a local replica references is looked up on the disk, and pulled from another node if it is missing.
 *
 * An item is one chunk that is not known to be stored here:
 *
 *   referenced ──▶ WAITING ──grace──▶ READY ──▶ CHECKING ──here──▶ gone
 *   audit ────────────────────────────▶ ▲          │ missing
 *                     ▲                            ▼
 *                     │ failed: backoff         MISSING ──▶ PULLING ──stored, or unreferenced──▶ gone
 *                     └────────────────────────────────────────┘
 *
 * A reference that arrives during CHECKING or PULLING restarts the item. An item that no replica can supply stays in
 * this cycle as a lost item (repair_lost.c).
 */
#include <inttypes.h>
#include <stdlib.h>

#include "node/base/container.h"
#include "node/chunks/repair_internal.h"
#include "node/chunks/swap_internal.h"

#define REPAIR_GRACES 16        /* maximum grace periods for a chunk that may be in transit */
#define REPAIR_GATHER_MS 50     /* lets the chunks of a batch be checked together */
#define REPAIR_AWAITED_MS 10000 /* A leader repeats its request for completeness much sooner. */
#define REPAIR_BEHIND_MS 10000  /* A shorter wait for a pull is normal during a burst of writes. */

void repair_work(struct repair *r) {
    CHECK(r->magic == REPAIR_MAGIC);
    if (!r->started || r->chunks->stopped) {
        return;
    }
    repair_lost_refill(r);
    repair_pull_some(r); /* first, because it may pause groups, and so make room for others */
    if (repair_order_is_inverted(r)) {
        repair_audit_abandon(r);
    }
    repair_audit_work(r);
    if (!r->check.busy && !TAILQ_EMPTY(&r->ready)) {
        repair_check_begin(r);
    }
    repair_order_watch(r);
}

static void pause_fire(struct timer *t) {
    repair_work(CONTAINER(t, struct repair, pause));
}

/* ---- interface --------------------------------------------------------------------------------------------------- */

bool repair_is_learner(const struct chunks *c, uint32_t group) {
    const struct route *route = groups_route(c->params.groups, group);
    for (uint8_t i = 0; i < route->count; i++) {
        if (route->nodes[i] == groups_self(c->params.groups)) {
            return false;
        }
    }
    return route->count > 0;
}

void repair_referenced(struct chunks *c, uint32_t group, uint64_t index, const struct digest *digest) {
    struct repair *r = c->repair;
    struct repair_group *g = repair_group_of(r, group);
    struct repair_item *it = repair_item_find(r, digest);
    CHECK(index > 0);
    sweep_spare(c, digest);
    if (!it && (g->is_exempt || g->is_paused)) {
        return;
    }
    if (it) {
        repair_item_renew(it, index);
        repair_lost_revoke(it);
    } else if (r->item_count < c->params.tuning.repair_items) {
        it = repair_item_new(r, group, index, digest);
        /* A learner would wait for the writer in vain, and delay its own promotion. */
        it->graces = repair_is_learner(c, group) ? 1 : REPAIR_GRACES;
        it->received_at_first = repair_bulk_received(r);
        repair_item_grace(it);
    } else {
        repair_audit_request(r, g); /* the table is full, so an audit must find the reference later */
    }
}

void repair_expect_no_write(struct chunks *c, const struct digest *digest) {
    struct repair_item *it = repair_item_find(c->repair, digest);
    if (it && it->state == ITEM_WAITING && it->presence == PRESENCE_UNCHECKED) {
        it->graces = 0;
        repair_item_wait(it, REPAIR_GATHER_MS);
    }
}

/*
 * Starts or renews the chunk's item. Returns NULL if the group has no replica here, or if the table is full; the next
 * read of the chunk then reports it again.
 */
static struct repair_item *suspect(struct chunks *c, const struct digest *digest) {
    struct repair *r = c->repair;
    uint32_t group = chunks_group_of(c, digest);
    struct repair_item *it = repair_item_find(r, digest);
    if (c->stopped || !repair_group_of(r, group)->here) {
        return NULL;
    }
    if (it) {
        repair_item_renew(it, FOUND_BY_AUDIT);
        return it;
    }
    if (r->item_count >= repair_audit_items_max(r)) {
        return NULL;
    }
    it = repair_item_new(r, group, FOUND_BY_AUDIT, digest);
    repair_item_ready(it);
    return it;
}

static void log_corrupt(const struct repair_item *it) {
    const struct chunks *c = it->repair->chunks;
    char hex[HEX_SIZE(SHOWN_DIGEST)];
    hex_encode(it->digest.bytes, SHOWN_DIGEST, hex);
    corruption_found(c->params.corruption, CORRUPTION_CHUNK,
                     "chunk %s... of arc %" PRIu32 " is corrupt; fetching an intact copy from another node", hex,
                     it->group - 1);
}

bool repair_report_corrupt(struct chunks *c, const struct digest *digest) {
    struct repair_item *it = suspect(c, digest);
    if (!it) {
        /* Either there is nothing to repair here, or the table is full. Only a full table calls for another report. */
        return c->stopped || !repair_group_of(c->repair, chunks_group_of(c, digest))->here;
    }
    if (!it->corrupt) {
        it->corrupt = true;
        it->acknowledged = true; /* it had been stored here */
        repair_item_recount(it);
        log_corrupt(it);
        repair_work(c->repair);
    }
    return true;
}

bool repair_is_corrupt(const struct chunks *c, const struct digest *digest) {
    const struct repair_item *it = repair_item_find(c->repair, digest);
    return it && it->corrupt;
}

void repair_note_read(struct chunks *c, const struct digest *digest, int status, bool acknowledged) {
    /* When a group has more lost chunks than the table holds, its replicas forget the excess. A pull of such a chunk by
     * one replica is a failed read on another. If that read started a repair, the replicas would remind each other of
     * the chunk for ever, and never become complete. So only a client's read counts then. */
    if (status != 0 && !acknowledged && repair_group_of(c->repair, chunks_group_of(c, digest))->lost_untracked) {
        return;
    }
    if (status == ERR_CORRUPT) {
        repair_report_corrupt(c, digest);
        return;
    }
    if (status != ERR_NOT_FOUND || repair_is_exempt(c, chunks_group_of(c, digest))) {
        return;
    }
    struct repair_item *it = suspect(c, digest);
    if (it) {
        if (acknowledged) {
            it->acknowledged = true;
        }
        repair_item_recount(it);
        repair_work(c->repair);
    }
}

void repair_audit(struct chunks *c, bool trusts_index) {
    struct repair *r = c->repair;
    for (uint32_t i = 0; i < r->group_count; i++) {
        struct repair_group *g = &r->groups[i];
        const bool is_doubted = g->audit != AUDIT_NONE && !g->trusts_index; /* by an earlier request */
        if (g->here) {
            repair_audit_request(r, g);
            g->trusts_index = trusts_index && !is_doubted;
        }
    }
    repair_work(r);
}

void chunks_installed(struct chunks *c, uint32_t group) {
    struct repair *r = c->repair;
    if (group == GROUPS_ROOT) {
        return;
    }
    struct repair_group *g = repair_group_of(r, group);
    struct repair_item *it;

    /* A snapshot replaces the group's state without reporting the individual changes. A mark may be gone, so running
     * swaps start over. A lost chunk may have been written again, so its verdict is revoked. References of an earlier
     * state may be gone, so a sweep looks for unused chunks. */
    swap_restart(c, NULL);
    TAILQ_FOREACH(it, &g->items, group_link) {
        repair_lost_revoke(it);
    }
    if (g->here) {
        sweep_soon(c);
    }

    g->here = true;
    repair_review_role(r, group);
    if (g->is_exempt) {
        return;
    }
    repair_group_set_unverified(r, g, r->started || r->distrusted);
    repair_audit_request(r, g);
    g->trusts_index = !r->started && !r->distrusted;
    repair_work(r);
}

void chunks_removed(struct chunks *c, uint32_t group) {
    struct repair *r = c->repair;
    if (group == GROUPS_ROOT) {
        return;
    }
    struct repair_group *g = repair_group_of(r, group);
    g->here = false;
    repair_review_role(r, group);

    while (!TAILQ_EMPTY(&g->items)) {
        struct repair_item *it = TAILQ_FIRST(&g->items);
        if (it->corrupt) {
            repair_log_repaired(it, false);
        }
        repair_item_forget(it);
    }
    repair_audit_withdraw(r, group);
    sweep_soon(c);
    repair_work(r);
}

bool chunks_pull_stalled(const struct chunks *c, const struct digest *digest) {
    const struct repair_item *it = repair_item_find(c->repair, digest);
    return it && repair_item_is_missing(it) && it->backoff_ms >= REPAIR_BACKOFF_MAX_MS;
}

bool chunks_has_stalled_pull(const struct chunks *c, uint32_t group) {
    const struct repair_item *it;
    TAILQ_FOREACH(it, &repair_group_of(c->repair, group)->items, group_link) {
        if (chunks_pull_stalled(c, &it->digest)) {
            return true;
        }
    }
    return false;
}

bool chunks_complete(struct chunks *c, uint32_t group, uint64_t index) {
    struct repair *r = c->repair;
    const struct repair_item *it;
    if (group == GROUPS_ROOT) {
        return true;
    }
    if (group >= r->group_count || !r->groups[group].here) {
        return false;
    }
    if (r->groups[group].is_exempt) {
        return repair_exempt_complete(r, group, index);
    }
    if (r->groups[group].is_paused) {
        return false;
    }
    repair_lost_review(r, group);
    repair_order_hasten(&r->groups[group], index);
    if (r->groups[group].audit != AUDIT_NONE) {
        r->audit.awaited_until_ms = clock_now_ms(c->params.clock) + REPAIR_AWAITED_MS;
        return false;
    }
    TAILQ_FOREACH(it, &r->groups[group].items, group_link) {
        /* No replica can supply a lost chunk, so waiting for it would hold up the group for ever. But a new replica may
         * have the chunk, so the verdict counts only if it was reached in the current configuration. */
        const bool has_verdict = it->presence == PRESENCE_LOST && it->lost_in == r->groups[group].reviewed_in;
        if (it->index <= index && !has_verdict) {
            return false;
        }
    }
    return true;
}

/* A chunk that no replica could supply is lost, or belongs to a failed put. */
static bool may_arrive(const struct repair_item *it) {
    return it->supply != SUPPLY_NOWHERE && it->presence != PRESENCE_LOST;
}

static bool awaits_pull(const struct repair_item *it) {
    return it->state == ITEM_MISSING && may_arrive(it);
}

static bool is_pulling(const struct repair *r) {
    for (const struct pull *p = r->pulls; p < r->pulls + REPAIR_PULLS; p++) {
        if (p->item && may_arrive(p->item)) {
            return true;
        }
    }
    return false;
}

static bool queue_has_waited(const struct repair *r, uint64_t ms) {
    for (size_t i = 0; i < REPAIR_QUEUES; i++) {
        const struct repair_item *first = TAILQ_FIRST(&r->missing[i]);
        if (first && awaits_pull(first) && clock_now_ms(r->chunks->params.clock) >= first->queued_ms + ms) {
            return true;
        }
    }
    return false;
}

static bool has_queued_chunk(const struct repair_group *g) {
    const struct repair_item *it;
    TAILQ_FOREACH(it, &g->items, group_link) {
        if (awaits_pull(it)) {
            return true;
        }
    }
    return false;
}

/* Only an audit or a pull learns that a chunk was acknowledged, and only once its reference is no longer pending. By
 * the counts alone, a node that has fallen behind would pass for complete, so the queue counts too (I22). */
bool chunks_are_missing(const struct chunks *c, uint32_t group) {
    const struct repair *r = c->repair;
    if (group == GROUPS_ROOT) {
        return r->missing_count > 0 || queue_has_waited(r, 0) || is_pulling(r);
    }
    if (group >= r->group_count) {
        return false;
    }
    const struct repair_group *g = &r->groups[group];
    if (g->missing > 0 || g->unverified) {
        return true;
    }
    return queue_has_waited(r, REPAIR_BEHIND_MS) && has_queued_chunk(g);
}

int repair_new(struct chunks *c) {
    struct repair *r = calloc(1, sizeof(*r));
    if (!r) {
        return ERR_NOMEM;
    }
    r->magic = REPAIR_MAGIC;
    r->chunks = c;
    TAILQ_INIT(&r->ready);
    for (size_t i = 0; i < REPAIR_QUEUES; i++) {
        TAILQ_INIT(&r->missing[i]);
    }
    TAILQ_INIT(&r->queued);
    for (uint32_t i = 0; i < REPAIR_PULLS; i++) {
        r->pulls[i] = (struct pull){.magic = PULL_MAGIC, .repair = r};
    }
    repair_audit_init(r);
    r->pause.fire = pause_fire;
    r->review.fire = repair_order_fire;
    r->use.timer.fire = lost_use_fire;
    c->repair = r;
    return 0;
}

/* If a group leaves while a check or pull holds one of its items, the item leaves the table, and the callback frees it.
 * At shutdown that callback never comes, so the item is freed here. */
static void free_held(struct repair_item *it) {
    if (it && it->pending == PENDING_FREE) {
        free(it);
    }
}

void repair_free(struct chunks *c) {
    struct repair *r = c->repair;
    if (!r) {
        return;
    }
    for (uint32_t i = 0; i < r->check.count; i++) {
        free_held(r->check.items[i]);
    }
    for (uint32_t i = 0; i < REPAIR_PULLS; i++) {
        free_held(r->pulls[i].item);
        free(r->pulls[i].chunk);
        free(r->pulls[i].shard);
    }
    buf_release(&r->audit.window);
    timer_stop(c->params.timers, &r->pause);
    timer_stop(c->params.timers, &r->review);
    timer_stop(c->params.timers, &r->use.timer);
    free(r->use.walk);

    while (r->items) {
        struct repair_item *it = r->items;
        if (repair_item_held(it)) {
            repair_item_enter(it, ITEM_WAITING); /* no callback will come for it */
        }
        repair_item_forget(it);
    }
    free(r->groups);
    r->magic = 0;
    free(r);
    c->repair = NULL;
}

void chunks_distrust(struct chunks *c) {
    CHECK(!c->repair->started);
    c->repair->distrusted = true;
}

void repair_start(struct chunks *c) {
    CHECK(!c->repair->started);
    c->repair->started = true;
    repair_work(c->repair);
}

void repair_stop(struct chunks *c) {
    struct repair_item *it;
    for (it = c->repair->items; it; it = it->hh.next) {
        if (it->state == ITEM_WAITING) {
            timer_stop(c->params.timers, &it->timer);
        }
    }
    timer_stop(c->params.timers, &c->repair->pause);
    timer_stop(c->params.timers, &c->repair->review);
    timer_stop(c->params.timers, &c->repair->use.timer);
}
