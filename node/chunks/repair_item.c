/* The chunks that repair tracks, their states, and the counts of missing chunks per group. */
#include <stdlib.h>

#include "node/base/container.h"
#include "node/chunks/repair_internal.h"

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
    if (g->audit == AUDIT_RUNNING) {
        g->again = true;
    } else if (g->audit == AUDIT_NONE) {
        g->audit = AUDIT_QUEUED;
        TAILQ_INSERT_TAIL(&r->queued, g, link);
    }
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
        TAILQ_REMOVE(&r->missing, it, link);
    }
}

void repair_item_recount(struct repair_item *it) {
    struct repair *r = it->repair;
    bool counts = (it->missing || it->unverified) && (it->acknowledged || (it->distrusted && !it->nowhere)) &&
                  !it->lost && !it->gone;
    if (counts != it->counted) {
        struct repair_group *g = repair_group_of(r, it->group);
        CHECK(counts || (g->missing > 0 && r->missing_count > 0));
        g->missing += counts ? 1u : (uint32_t)-1;
        r->missing_count += counts ? 1u : (uint32_t)-1;
        it->counted = counts;
    }
}

void repair_item_set_lost(struct repair_item *it, bool lost) {
    struct repair *r = it->repair;
    const uint32_t change = lost ? 1u : (uint32_t)-1;
    if (lost == it->lost) {
        return;
    }
    it->lost = lost;
    r->lost_count += change;
    r->item_count -= change;
    repair_group_of(r, it->group)->lost += change;
    for (uint32_t i = 0; i < CHUNKS_LOST_NAMES; i++) {
        if (r->examples[i].item == it) {
            r->examples[i].item = NULL;
        }
    }
    repair_item_recount(it);
}

static void item_set_missing(struct repair_item *it, bool missing) {
    if (!missing) {
        repair_item_set_lost(it, false);
        it->failures = 0;
    }
    it->missing = missing;
    it->unverified = it->unverified && missing;
    repair_item_recount(it);
}

void repair_group_set_unverified(struct repair *r, struct repair_group *g, bool unverified) {
    if (g->unverified != unverified) {
        r->missing_count += unverified ? 1u : (uint32_t)-1;
        g->unverified = unverified;
    }
}

void repair_item_forget(struct repair_item *it) {
    struct repair *r = it->repair;
    CHECK(it->magic == ITEM_MAGIC && !it->gone);
    repair_item_detach(it);
    item_set_missing(it, false);
    CHECK(r->item_count > 0);
    HASH_DEL(r->items, it);
    TAILQ_REMOVE(&r->groups[it->group].items, it, group_link);
    r->item_count--;
    it->gone = true;
    if (!repair_item_held(it)) {
        it->magic = 0;
        free(it);
    }
}

void repair_item_ready(struct repair_item *it) {
    it->state = ITEM_READY;
    TAILQ_INSERT_TAIL(&it->repair->ready, it, link);
}

void repair_item_missing(struct repair_item *it) {
    it->unverified = false;
    item_set_missing(it, true);
    it->state = ITEM_MISSING;
    TAILQ_INSERT_TAIL(&it->repair->missing, it, link);
}

void repair_item_wait(struct repair_item *it, uint64_t ms) {
    const struct chunks *c = it->repair->chunks;
    it->state = ITEM_WAITING;
    timer_start(c->params.timers, &it->timer, clock_now_ms(c->params.clock) + ms);
}

static void item_fire(struct timer *t) {
    struct repair_item *it = CONTAINER(t, struct repair_item, timer);
    CHECK(it->magic == ITEM_MAGIC && it->state == ITEM_WAITING);
    repair_item_ready(it);
    it->repair->work(it->repair);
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
    it->index = index < it->index ? index : it->index;
    it->again = it->again || repair_item_held(it);
}

void repair_item_settled(struct repair_item *it) {
    if (it->again) {
        it->again = false;
        item_set_missing(it, false);
        repair_item_ready(it);
    } else {
        it->state = ITEM_WAITING; /* no check or pull holds it */
        repair_item_forget(it);
    }
}

void repair_item_failed(struct repair_item *it) {
    it->repair->chunks->params.metrics->chunk_repair_retries++;
    repair_item_wait(it, it->backoff_ms);
    if (it->backoff_ms < REPAIR_BACKOFF_MAX_MS) {
        it->backoff_ms *= 2;
    }
    it->again = false; /* the retry checks it anyway */
}
