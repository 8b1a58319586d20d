/* Decides which repair goes first, and which must wait for space.
 *
 * The groups with the fewest copies on other nodes go first: they get the window, the free rows of the table and the
 * pulls. Others use what remains, so a chunk that cannot be fetched holds up no other group.
 *
 * Within a rank, the chunks that a learner needs for its vote go before those that clients have added since. Writers
 * send it most of those themselves, but no shards.
 *
 * A group that may take no more space (rebuild_space.h) is paused. It gives up its items, which would otherwise fill
 * the table for as long as the space is short, and a new audit finds them again. */
#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/chunks/repair_internal.h"
#include "node/groups/placement/background.h"
#include "node/groups/placement/rebuild_space.h"

#define REVIEW_MS 1000
#define GATHER_UNTRIED 64

static uint32_t number_of(const struct repair *r, const struct repair_group *g) {
    return (uint32_t)(g - r->groups);
}

/* ---- ranks ------------------------------------------------------------------------------------------------------- */

static uint8_t count_other_copies(const struct chunks *c, uint32_t group) {
    const struct route *route = groups_route(c->params.groups, group);
    uint8_t copies = 0;
    for (uint8_t i = 0; i < route->count; i++) {
        if (route->nodes[i] != groups_self(c->params.groups) && peers_alive(c->params.peers, route->nodes[i])) {
            copies++;
        }
    }
    return copies;
}

static struct item_list *queue_at(const struct repair_item *it, uint8_t rank) {
    return &it->repair->missing[2 * rank + it->can_wait];
}

struct item_list *repair_order_queue(const struct repair_item *it) {
    return queue_at(it, it->repair->groups[it->group].rank);
}

/* A learner that only takes over a copy gets no such help, because its vote ends that of a node with all chunks. */
void repair_order_add(struct repair_item *it) {
    const struct chunks *c = it->repair->chunks;
    const bool restores =
        background_purpose(c->params.groups, it->group, groups_self(c->params.groups)) == PACE_RESTORE;
    it->can_wait = restores && it->index != FOUND_BY_AUDIT && repair_is_learner(c, it->group);
    TAILQ_INSERT_TAIL(repair_order_queue(it), it, link);
}

void repair_order_hasten(struct repair_group *g, uint64_t index) {
    struct repair_item *it;
    TAILQ_FOREACH(it, &g->items, group_link) {
        if (it->state == ITEM_MISSING && it->can_wait && it->index <= index) {
            TAILQ_REMOVE(repair_order_queue(it), it, link);
            it->can_wait = false;
            TAILQ_INSERT_TAIL(repair_order_queue(it), it, link);
        }
    }
}

void repair_order_rank(struct repair *r, struct repair_group *g) {
    const uint8_t rank = count_other_copies(r->chunks, number_of(r, g));
    struct repair_item *it;
    CHECK(rank < REPAIR_RANKS);
    if (rank == g->rank) {
        return;
    }
    TAILQ_FOREACH(it, &g->items, group_link) {
        if (it->state == ITEM_MISSING) {
            TAILQ_REMOVE(queue_at(it, g->rank), it, link);
            TAILQ_INSERT_TAIL(queue_at(it, rank), it, link);
        }
    }
    g->rank = rank;
}

/* ---- audits ------------------------------------------------------------------------------------------------------ */

struct repair_group *repair_order_next_audit(const struct repair *r) {
    const uint64_t now_ms = clock_now_ms(r->chunks->params.clock);
    struct repair_group *g, *first = NULL;
    TAILQ_FOREACH(g, &r->queued, link) {
        if (now_ms < g->retry_ms) {
            continue;
        }
        if (!first || g->rank < first->rank) {
            first = g;
        }
    }
    return first;
}

/* The groups of a new node arrive one by one, and a window of each would take the sources through all their files. */
bool repair_order_gathers(const struct repair *r, const struct repair_group *first) {
    return r->untried_count >= GATHER_UNTRIED && first->rank >= r->audit.rank;
}

/* A group that cannot be read waits for the next window, or it would end each of them. */
bool repair_order_is_inverted(const struct repair *r) {
    const struct repair_group *g;
    uint8_t lowest = REPAIR_RANKS, highest = 0;
    TAILQ_FOREACH(g, &r->audit.groups, link) {
        lowest = MIN(lowest, g->rank);
        highest = MAX(highest, g->rank);
    }
    TAILQ_FOREACH(g, &r->queued, link) {
        if (g->retry_ms == 0) {
            lowest = MIN(lowest, g->rank);
        }
    }
    return lowest < highest;
}

/* ---- pulls ------------------------------------------------------------------------------------------------------- */

static void pause_group(struct repair *r, uint32_t group) {
    struct repair_group *g = repair_group_of(r, group);
    repair_group_suspend(r, group);
    repair_group_set_unverified(r, g, true);
    if (!g->is_paused) {
        g->is_paused = true;
        r->paused_count++;
    }
}

static void resume_group(struct repair *r, struct repair_group *g) {
    CHECK(g->is_paused && r->paused_count > 0);
    g->is_paused = false;
    r->paused_count--;
    if (g->here) {
        repair_audit_request(r, g);
    }
}

static struct repair_item *first_missing(const struct repair *r) {
    for (size_t i = 0; i < REPAIR_QUEUES; i++) {
        if (!TAILQ_EMPTY(&r->missing[i])) {
            return TAILQ_FIRST(&r->missing[i]);
        }
    }
    return NULL;
}

/* A corrupt chunk has its space already. */
static bool has_space(const struct repair_item *it, uint32_t chunk_count) {
    const struct groups *groups = it->repair->chunks->params.groups;
    return it->corrupt || rebuild_space_allows(groups, it->group, (uint64_t)chunk_count * CHUNK_STORED_MAX);
}

struct repair_item *repair_order_next(struct repair *r, uint32_t pulling) {
    struct repair_item *it = first_missing(r);
    while (it && !has_space(it, 1)) {
        pause_group(r, it->group);
        it = first_missing(r);
    }
    if (it && !has_space(it, pulling + 1)) {
        return NULL; /* The free space does not reflect the running pulls. */
    }
    return it;
}

/* ---- reviews ----------------------------------------------------------------------------------------------------- */

void repair_order_watch(struct repair *r) {
    const struct chunks_params *params = &r->chunks->params;
    const bool has_work =
        r->paused_count > 0 || !TAILQ_EMPTY(&r->queued) || r->audit.phase != WINDOW_IDLE || first_missing(r);
    if (has_work && r->review.slot == 0) {
        timer_start(params->timers, &r->review, clock_now_ms(params->clock) + REVIEW_MS);
    }
}

void repair_order_fire(struct timer *t) {
    struct repair *r = CONTAINER(t, struct repair, review);
    for (uint32_t group = GROUPS_ROOT + 1; group < r->group_count; group++) {
        struct repair_group *g = &r->groups[group];
        if (g->is_paused && (!g->here || rebuild_space_is_ample(r->chunks->params.groups, group))) {
            resume_group(r, g);
        }
        if (g->audit != AUDIT_NONE || !TAILQ_EMPTY(&g->items)) {
            repair_order_rank(r, g);
        }
        if (!repair_is_learner(r->chunks, group)) {
            repair_order_hasten(g, UINT64_MAX);
        }
    }
    const uint64_t turn_until_ms = clock_now_ms(r->chunks->params.clock) + REVIEW_MS / YIELD_SCAN_SHARE;
    r->audit.turn_until_ms = MAX(r->audit.turn_until_ms, turn_until_ms);
    repair_work(r);
}
