/* Responds to a small put when it is committed, without waiting for the state. That about doubles the rate of such
 * puts.
 *
 * A response must equal the applied result (I20), so the leader never judges a command by itself. It follows a
 * precedent: the state machine has applied a command of the same likeness, and has reported that it would accept any
 * other. Every later command ends all precedents of its group, unless it has the trait COMMAND_KEEPS_PRECEDENTS or is
 * such a put. A rule or a command that knows nothing of this file therefore costs speed, and loses no data. */
#include <string.h>

#include "node/groups/internal.h"

/* The partitions of one bucket never share a slot. */
static struct precedent *slot_of(struct groups *g, const struct machine_likeness *likeness) {
    size_t hash = 0;
    for (const char *at = likeness->bucket; *at != '\0'; at++) {
        hash = hash * 31 + (uint8_t)*at;
    }
    return &g->precedents[(hash * NAME_PARTITIONS + likeness->partition) % GROUPS_PRECEDENTS];
}

static bool has_precedent(const struct replica *r, const struct pending *p) {
    const struct precedent *precedent = slot_of(r->groups, &p->likeness);
    return precedent->term == p->term && precedent->index > r->precedents_after &&
           memcmp(&precedent->likeness, &p->likeness, sizeof(p->likeness)) == 0;
}

void early_proposed(struct replica *r, struct pending *p, const struct group_request *req, struct machine_time at) {
    struct machine_arc arc;
    CHECK(p->early == EARLY_NEVER);
    buf_init(&p->expected, PEER_BODY_MAX);
    groups_arc(r->groups, r->group, &arc);
    if (!machine_expected_result(&arc, at, req->bytes, req->size, &p->likeness, &p->expected)) {
        if (!(command_traits(req->bytes, req->size) & COMMAND_KEEPS_PRECEDENTS)) {
            r->precedents_after = p->index;
        }
        return;
    }
    if (!req->again) { /* A retry must get the result of its first attempt. */
        p->early = has_precedent(r, p) ? EARLY_ALLOWED : EARLY_UNPROVEN;
    }
}

static bool is_expected(const struct pending *p, struct slice result) {
    return result.size == p->expected.size && memcmp(result.bytes, p->expected.bytes, result.size) == 0;
}

/* The last replica has lost a row, which any command may then rewrite. No precedent holds for later entries. */
static void end_precedents(struct replica *r) {
    struct pending *p;
    TAILQ_FOREACH(p, &r->pending, link) {
        if (p->early == EARLY_ALLOWED) {
            p->early = EARLY_NEVER;
        }
        r->precedents_after = p->index;
        p->follows_corruption = true;
    }
}

void early_applied(struct replica *r, const struct pending *p, enum machine_verdict verdict, struct slice result) {
    if (verdict == VERDICT_CORRUPT) {
        end_precedents(r);
    }
    if (p->early == EARLY_SENT && !p->follows_corruption) {
        CHECK(is_expected(p, result) || verdict == VERDICT_REPEAT);
    }
    if (p->early == EARLY_UNPROVEN && verdict == VERDICT_GENERAL && is_expected(p, result)) {
        *slot_of(r->groups, &p->likeness) = (struct precedent){p->likeness, p->term, p->index};
    }
}
