/* Responds to a small put when it is committed, without waiting for the state. That about doubles the rate of such
 * puts.
 *
 * A response must equal the applied result (I20), so the leader never judges a command by itself. It follows a
 * precedent: the state machine has applied a command of the same likeness, and has reported that it would accept any
 * other. Every later command ends all precedents of its group, unless it has the trait COMMAND_KEEPS_PRECEDENTS or is
 * such a put. A rule or a command that knows nothing of this file therefore costs speed, and loses no data. */
#include <string.h>

#include "crypto/minmax.h"
#include "node/groups/internal.h"

#define HASH_MULTIPLIER 31
#define PERIOD_MS 500
#define AHEAD_MIN 16

/* The partitions of one bucket never share a slot. */
static struct precedent *slot_of(struct groups *g, const struct machine_likeness *likeness) {
    size_t hash = 0;
    for (const char *at = likeness->bucket; *at != '\0'; at++) {
        hash = hash * HASH_MULTIPLIER + (uint8_t)*at;
    }
    return &g->early.precedents[(hash * NAME_PARTITIONS + likeness->partition) % GROUPS_PRECEDENTS];
}

static bool has_precedent(const struct replica *r, const struct pending *pending) {
    const struct precedent *precedent = slot_of(r->groups, &pending->likeness);
    return precedent->term == pending->term && precedent->index > r->precedents_after &&
           memcmp(&precedent->likeness, &pending->likeness, sizeof(pending->likeness)) == 0;
}

void early_proposed(struct replica *r, struct pending *pending, const struct group_request *req,
                    struct machine_time at) {
    struct machine_arc arc;
    CHECK(pending->early == EARLY_NEVER);
    buf_init(&pending->expected, PEER_BODY_MAX);
    groups_arc(r->groups, r->group, &arc);
    if (!machine_expected_result(&arc, at, req->bytes, req->size, &pending->likeness, &pending->expected)) {
        if (!(command_traits(req->bytes, req->size) & COMMAND_KEEPS_PRECEDENTS)) {
            r->precedents_after = pending->index;
        }
        return;
    }
    if (!req->again) { /* A retry must get the result of its first attempt. */
        pending->early = has_precedent(r, pending) ? EARLY_ALLOWED : EARLY_UNPROVEN;
    }
}

static void advance_period(struct groups *g) {
    const uint64_t period = clock_now_ms(g->params.clock) / PERIOD_MS;
    if (period != g->early.period) {
        g->early.applied_before = period == g->early.period + 1 ? g->early.applied : 0;
        g->early.applied = 0;
        g->early.period = period;
    }
}

/* A cold state seeks for each put, and all other requests wait behind the backlog (I14). So responses run ahead only by
 * as many puts as the state has lately applied in one period. A put beyond that is applied at once, and raises the
 * limit. After a pause, a warm state therefore doubles it with each batch. */
bool early_has_room(struct groups *g, const struct pending *pending) {
    advance_period(g);
    const uint64_t lately = MAX(g->early.applied, g->early.applied_before);
    return g->early.count < MAX(lately, AHEAD_MIN) && g->early.bytes + pending->size <= GROUPS_EARLY_RESULTS_MAX;
}

static bool is_expected(const struct pending *pending, struct slice result) {
    return result.size == pending->expected.size && memcmp(result.bytes, pending->expected.bytes, result.size) == 0;
}

/* The last replica has lost a row, which any command may then rewrite. No precedent holds for later entries. */
static void end_precedents(struct replica *r) {
    struct pending *pending;
    TAILQ_FOREACH(pending, &r->pending, link) {
        if (pending->early == EARLY_ALLOWED) {
            pending->early = EARLY_NEVER;
        }
        r->precedents_after = pending->index;
        pending->follows_corruption = true;
    }
}

void early_applied(struct replica *r, const struct pending *pending, enum machine_verdict verdict,
                   struct slice result) {
    if (pending->early != EARLY_NEVER) {
        advance_period(r->groups);
        r->groups->early.applied++;
    }
    if (verdict == VERDICT_CORRUPT) {
        end_precedents(r);
    }
    if (pending->early == EARLY_SENT && !pending->follows_corruption) {
        CHECK(is_expected(pending, result) || verdict == VERDICT_REPEAT);
    }
    if (pending->early == EARLY_UNPROVEN && verdict == VERDICT_GENERAL && is_expected(pending, result)) {
        *slot_of(r->groups, &pending->likeness) = (struct precedent){pending->likeness, pending->term, pending->index};
    }
}
