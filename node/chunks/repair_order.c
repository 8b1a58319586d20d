/* Decides which repair goes first, and which must wait for space.
 *
 * The groups with the fewest copies on other nodes go first: they get the audits, the free rows of the table and the
 * pulls. Others use what remains, so a chunk that cannot be fetched holds up no other group.
 *
 * A group that may take no more space (rebuild_space.h) is paused. It gives up its items, which would otherwise fill
 * the table for as long as the space is short, and a new audit finds them again. */
#include "node/base/container.h"
#include "node/chunks/repair_internal.h"
#include "node/groups/placement/rebuild_space.h"

#define REVIEW_MS 1000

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

void repair_order_rank(struct repair *r, struct repair_group *g) {
    const uint8_t rank = count_other_copies(r->chunks, number_of(r, g));
    struct repair_item *it;
    CHECK(rank < REPAIR_RANKS);
    if (rank == g->rank) {
        return;
    }
    TAILQ_FOREACH(it, &g->items, group_link) {
        if (it->state == ITEM_MISSING) {
            TAILQ_REMOVE(&r->missing[g->rank], it, link);
            TAILQ_INSERT_TAIL(&r->missing[rank], it, link);
        }
    }
    g->rank = rank;
}

/* ---- audits ------------------------------------------------------------------------------------------------------ */

static struct repair_group *first_queued(const struct repair *r) {
    struct repair_group *g, *first = NULL;
    TAILQ_FOREACH(g, &r->queued, link) {
        if (!first || g->rank < first->rank) {
            first = g;
        }
    }
    return first;
}

/* Returns an idle audit, or else the one with the highest rank above `rank`, or NULL. */
static struct chunk_audit *audit_for(struct repair *r, uint8_t rank) {
    struct chunk_audit *found = NULL;
    for (struct chunk_audit *a = r->audits; a < r->audits + REPAIR_AUDITS; a++) {
        if (a->reading) {
            continue;
        }
        if (!a->group) {
            return a;
        }
        if (r->groups[a->group].rank > rank) {
            rank = r->groups[a->group].rank;
            found = a;
        }
    }
    return found;
}

void repair_order_audits(struct repair *r) {
    for (uint8_t rank = 0; rank < REPAIR_RANKS; rank++) {
        for (struct chunk_audit *a = r->audits; a < r->audits + REPAIR_AUDITS; a++) {
            if (a->group && r->groups[a->group].rank == rank) {
                repair_audit_work(a);
            }
        }
    }

    /* An audit that begins is reading, so this loop takes each at most once. */
    for (struct repair_group *g = first_queued(r); g; g = first_queued(r)) {
        struct chunk_audit *a = audit_for(r, g->rank);
        if (!a) {
            return;
        }
        if (a->group) {
            repair_audit_yield(a);
        }
        repair_audit_begin(a, g);
    }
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
    for (uint8_t rank = 0; rank < REPAIR_RANKS; rank++) {
        if (!TAILQ_EMPTY(&r->missing[rank])) {
            return TAILQ_FIRST(&r->missing[rank]);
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
    const bool has_work = r->paused_count > 0 || !TAILQ_EMPTY(&r->queued) || first_missing(r);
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
    }
    repair_work(r);
}
