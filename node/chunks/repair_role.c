/* Decides which local replicas are exempt from holding their chunks: those of a witness, unless a move needs their
 * copies (WITNESS.md). Repair tracks only the corrupt copies of such a replica. */
#include "node/chunks/repair_internal.h"

static bool is_needed_by_move(const struct repair *r, uint32_t group) {
    struct groups_summary replica;
    groups_summary(r->chunks->params.groups, group, &replica);
    return replica.raft && r->groups[group].needed_in != 0 &&
           r->groups[group].needed_in == raft_config(replica.raft)->index;
}

static void exempt(struct repair *r, uint32_t group) {
    repair_group_suspend(r, group);
    witness_wake(r->chunks);
}

/* The audit cancels the deletions that still wait, and its checks run behind the others. */
static void oblige(struct repair *r, struct repair_group *g) {
    witness_keep(r->chunks, NULL);
    if (g->here) {
        repair_group_set_unverified(r, g, true);
        repair_audit_request(r, g);
    }
}

void repair_review_role(struct repair *r, uint32_t group) {
    const struct groups *groups = r->chunks->params.groups;
    struct repair_group *g = repair_group_of(r, group);
    if (!r->started || r->chunks->stopped) {
        return;
    }
    const bool was_exempt = g->is_exempt;
    g->is_exempt = g->here && groups_is_witness(groups, groups_self(groups)) && !is_needed_by_move(r, group);
    if (g->is_exempt == was_exempt) {
        return;
    }
    if (g->is_exempt) {
        exempt(r, group);
    } else {
        oblige(r, g);
    }
    timer_start(r->chunks->params.timers, &r->pause, clock_now_ms(r->chunks->params.clock)); /* starts queued audits */
}

void chunks_review_role(struct chunks *c) {
    for (uint32_t group = GROUPS_ROOT + 1; group < c->repair->group_count; group++) {
        repair_review_role(c->repair, group);
    }
}

bool repair_is_exempt(struct chunks *c, uint32_t group) {
    return repair_group_of(c->repair, group)->is_exempt;
}

bool repair_exempt_complete(struct repair *r, uint32_t group, uint64_t index) {
    struct groups_info info;
    groups_info(r->chunks->params.groups, group, &info);
    const struct raft_replica *own = raft_config_find(&info.config, info.replica);
    if (own && own->flags == RAFT_LEARNER) {
        return true;
    }
    if (raft_config_joint(&info.config) && index >= info.config.index) {
        r->groups[group].needed_in = info.config.index;
        repair_review_role(r, group);
    }
    return false;
}
