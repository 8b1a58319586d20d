/* The chunks that repair tracks, their states, and the counts of missing chunks per group. */
#include <stdlib.h>

#include "crypto/minmax.h"
#include "node/base/backoff.h"
#include "node/base/container.h"
#include "node/chunks/repair_internal.h"

#define DEFERRED_AUDIT_MS 30000 /* Groups of a higher rank get the window meanwhile. */

struct repair_group *repair_group_of(struct repair *r, uint32_t group) {
    if (!r->groups) {
        r->group_count = groups_count(r->chunks->params.groups);
        r->groups = calloc(r->group_count, sizeof(r->groups[0]));
        CHECK(r->groups);
        for (uint32_t i = 0; i < r->group_count; i++) {
            TAILQ_INIT(&r->groups[i].items);
        }
    }
    CHECK(group != GROUPS_ROOT && group < r->group_count);
    return &r->groups[group];
}

void repair_audit_request(struct repair *r, struct repair_group *g) {
    g->trusts_index = false;
    if (g->is_exempt || g->is_paused) {
        return;
    }
    r->audit.turn_until_ms = clock_now_ms(r->chunks->params.clock) + REPAIR_AUDIT_TURN_MS;
    if (g->audit == AUDIT_RUNNING || g->added.begun) {
        g->again = true;
    } else if (g->audit == AUDIT_NONE) {
        g->audit = AUDIT_QUEUED;
        if (g->is_deferred) {
            g->is_deferred = false;
            g->retry_ms = clock_now_ms(r->chunks->params.clock) + DEFERRED_AUDIT_MS;
        }
        repair_order_rank(r, g);
        TAILQ_INSERT_TAIL(&r->queued, g, link);
    }
}

void repair_item_enter(struct repair_item *it, enum item_state state) {
    static const unsigned allowed[] = {
        [ITEM_WAITING] = 1u << ITEM_WAITING | 1u << ITEM_READY,
        [ITEM_READY] = 1u << ITEM_CHECKING,
        [ITEM_CHECKING] = 1u << ITEM_WAITING | 1u << ITEM_READY | 1u << ITEM_MISSING,
        [ITEM_MISSING] = 1u << ITEM_PULLING,
        [ITEM_PULLING] = 1u << ITEM_WAITING | 1u << ITEM_READY,
    };
    CHECK(allowed[it->state] & 1u << state);
    CHECK(it->pending != PENDING_FREE);
    it->state = state;
}

bool repair_item_is_missing(const struct repair_item *it) {
    return it->presence == PRESENCE_MISSING || it->presence == PRESENCE_LOST;
}

bool repair_item_held(const struct repair_item *it) {
    return it->state == ITEM_CHECKING || it->state == ITEM_PULLING;
}

void repair_item_detach(struct repair_item *it) {
    struct repair *r = it->repair;
    if (it->state == ITEM_WAITING) {
        timer_stop(r->chunks->params.timers, &it->timer);
    } else if (it->state == ITEM_READY) {
        TAILQ_REMOVE(&r->ready, it, link);
    } else if (it->state == ITEM_MISSING) {
        TAILQ_REMOVE(repair_order_queue(it), it, link);
    }
}

static bool counts_as_missing(const struct repair_item *it) {
    if (it->presence != PRESENCE_MISSING && it->presence != PRESENCE_UNVERIFIED) {
        return false;
    }
    return it->acknowledged || (it->distrusted && it->supply != SUPPLY_NOWHERE);
}

void repair_item_recount(struct repair_item *it) {
    struct repair *r = it->repair;
    const bool counts = counts_as_missing(it);
    if (counts == it->counted) {
        return;
    }
    struct repair_group *g = repair_group_of(r, it->group);
    if (counts) {
        g->missing++;
        r->missing_count++;
    } else {
        CHECK(g->missing > 0 && r->missing_count > 0);
        g->missing--;
        r->missing_count--;
    }
    it->counted = counts;
}

static void count_as_lost(const struct repair_item *it) {
    struct repair *r = it->repair;
    CHECK(r->item_count > 0);
    r->item_count--;
    r->lost_count++;
    repair_group_of(r, it->group)->lost++;
}

static void stop_counting_as_lost(const struct repair_item *it) {
    struct repair *r = it->repair;
    CHECK(r->lost_count > 0);
    r->item_count++;
    r->lost_count--;
    repair_group_of(r, it->group)->lost--;
    for (uint32_t i = 0; i < CHUNKS_LOST_NAMES; i++) {
        if (r->examples[i].item == it) {
            r->examples[i].item = NULL;
        }
    }
}

void repair_item_set_presence(struct repair_item *it, enum item_presence presence) {
    static const unsigned allowed[] = {
        [PRESENCE_UNCHECKED] = 1u << PRESENCE_UNVERIFIED | 1u << PRESENCE_MISSING,
        [PRESENCE_UNVERIFIED] = 1u << PRESENCE_UNCHECKED | 1u << PRESENCE_MISSING,
        [PRESENCE_MISSING] = 1u << PRESENCE_UNCHECKED | 1u << PRESENCE_LOST,
        [PRESENCE_LOST] = 1u << PRESENCE_UNCHECKED | 1u << PRESENCE_MISSING,
    };
    if (presence == it->presence) {
        return;
    }
    CHECK(allowed[it->presence] & 1u << presence);
    if (presence == PRESENCE_LOST) {
        count_as_lost(it);
    } else if (it->presence == PRESENCE_LOST) {
        stop_counting_as_lost(it);
    }
    it->presence = presence;
    repair_item_recount(it);
}

void repair_item_set_untried(struct repair_item *it, bool untried) {
    if (untried && !it->untried) {
        it->repair->untried_count++;
    } else if (!untried && it->untried) {
        CHECK(it->repair->untried_count > 0);
        it->repair->untried_count--;
    }
    it->untried = untried;
}

void repair_item_set_stranded(struct repair_item *it, bool is_stranded) {
    if (is_stranded && !it->is_stranded) {
        it->repair->stranded_count++;
    } else if (!is_stranded && it->is_stranded) {
        CHECK(it->repair->stranded_count > 0);
        it->repair->stranded_count--;
    }
    it->is_stranded = is_stranded;
}

void repair_group_set_unverified(struct repair *r, struct repair_group *g, bool unverified) {
    if (g->unverified == unverified) {
        return;
    }
    if (unverified) {
        r->missing_count++;
    } else {
        CHECK(r->missing_count > 0);
        r->missing_count--;
    }
    g->unverified = unverified;
}

void repair_item_forget(struct repair_item *it) {
    struct repair *r = it->repair;
    CHECK(it->magic == ITEM_MAGIC && it->pending != PENDING_FREE);
    repair_item_detach(it);
    repair_item_set_presence(it, PRESENCE_UNCHECKED);
    repair_item_set_untried(it, false);
    repair_item_set_stranded(it, false);
    CHECK(!it->counted);
    CHECK(r->item_count > 0);
    HASH_DEL(r->items, it);
    TAILQ_REMOVE(&r->groups[it->group].items, it, group_link);
    r->item_count--;
    it->pending = PENDING_FREE;
    if (!repair_item_held(it)) {
        it->magic = 0;
        free(it);
    }
}

void repair_item_ready(struct repair_item *it) {
    repair_item_enter(it, ITEM_READY);
    TAILQ_INSERT_TAIL(&it->repair->ready, it, link);
}

void repair_item_missing(struct repair_item *it) {
    struct repair_group *g = repair_group_of(it->repair, it->group);
    repair_order_rank(it->repair, g);
    if (it->presence != PRESENCE_LOST) {
        repair_item_set_presence(it, PRESENCE_MISSING);
    }
    repair_item_recount(it); /* A failed pull may have found that the chunk was acknowledged. */
    repair_item_enter(it, ITEM_MISSING);
    it->queued_ms = clock_now_ms(it->repair->chunks->params.clock);
    repair_order_add(it);
}

void repair_item_wait(struct repair_item *it, uint64_t ms) {
    const struct chunks *c = it->repair->chunks;
    repair_item_enter(it, ITEM_WAITING);
    timer_start(c->params.timers, &it->timer, clock_now_ms(c->params.clock) + ms);
}

static void item_fire(struct timer *t) {
    struct repair_item *it = CONTAINER(t, struct repair_item, timer);
    CHECK(it->magic == ITEM_MAGIC && it->state == ITEM_WAITING);
    repair_item_ready(it);
    repair_work(it->repair);
}

uint32_t repair_audit_items_max(const struct repair *r) {
    return r->chunks->params.tuning.repair_items / 2;
}

struct repair_item *repair_item_find(struct repair *r, const struct digest *digest) {
    struct repair_item *it;
    HASH_FIND(hh, r->items, digest, sizeof(*digest), it);
    return it;
}

struct repair_item *repair_item_new(struct repair *r, uint32_t group, uint64_t index, const struct digest *digest) {
    struct repair_item *it = calloc(1, sizeof(*it));
    CHECK(it && r->item_count < r->chunks->params.tuning.repair_items);
    it->magic = ITEM_MAGIC;
    it->repair = r;
    it->digest = *digest;
    it->group = group;
    it->index = index;
    it->backoff_ms = REPAIR_BACKOFF_MIN_MS;
    it->timer.fire = item_fire;
    HASH_ADD(hh, r->items, digest, sizeof(it->digest), it);
    TAILQ_INSERT_TAIL(&repair_group_of(r, group)->items, it, group_link);
    r->item_count++;
    return it;
}

void repair_item_renew(struct repair_item *it, uint64_t index) {
    it->index = MIN(index, it->index);
    it->trusts_index = false;
    if (repair_item_held(it)) {
        it->pending = PENDING_RECHECK;
    }
}

void repair_item_settled(struct repair_item *it) {
    if (it->pending == PENDING_RECHECK) {
        it->pending = PENDING_NONE;
        it->failures = 0;
        repair_item_set_presence(it, PRESENCE_UNCHECKED);
        repair_item_ready(it);
    } else {
        repair_item_enter(it, ITEM_WAITING); /* no check or pull holds it */
        repair_item_forget(it);
    }
}

void repair_item_failed(struct repair_item *it) {
    it->repair->chunks->params.metrics->chunk_repair_retries++;
    repair_item_wait(it, it->backoff_ms);
    it->backoff_ms = backoff_next_ms(it->backoff_ms, REPAIR_BACKOFF_MIN_MS, REPAIR_BACKOFF_MAX_MS);
    it->pending = PENDING_NONE; /* the retry checks it anyway */
}

void repair_group_suspend(struct repair *r, uint32_t group) {
    struct repair_item *it, *next;
    TAILQ_FOREACH_SAFE(it, &r->groups[group].items, group_link, next) {
        if (!it->corrupt) {
            repair_item_forget(it);
        }
    }
    repair_audit_withdraw(r, group);
}
