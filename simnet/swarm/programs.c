#include "simnet/swarm/programs.h"

#include <inttypes.h>

#define MIXED_RUNS (PRNG_MILLION / 3)
#define JOINS_CAPPED (PRNG_MILLION / 3)
#define RESTART_UPGRADES (PRNG_MILLION / 4 * 3)
#define RESTART_ROLLS_BACK (PRNG_MILLION / 8)
#define PROGRAMS_STREAM 11

void programs_init(struct swarm *w, const struct swarm_options *options) {
    prng_init(&w->programs, options->seed, PRNG_SCENARIO, PROGRAMS_STREAM);
    w->mixed = options->seeded_tuning && prng_chance(&w->programs, MIXED_RUNS);
    for (uint32_t i = 0; i < w->count; i++) {
        bool capped = w->mixed && (i == 0 || prng_chance(&w->programs, JOINS_CAPPED));
        w->nodes[i].protocol_cap = capped ? PROTOCOL_OLDEST : options->protocol_cap;
    }
}

static bool finalization_begun(const struct swarm *w) {
    for (uint32_t i = 0; i < w->count; i++) {
        if (w->nodes[i].protocol_required > PROTOCOL_OLDEST) {
            return true;
        }
    }
    return false;
}

/*
 * A node may roll back whenever its own directory allows it, even while other nodes have begun to finalize. No program
 * changes while a clone runs, because the clone could respond in place of its original.
 */
void programs_choose(struct swarm_node *n) {
    struct swarm *w = n->swarm;
    if (!w->mixed || swarm_has_clones(w)) {
        return;
    }
    if (n->number == 0) {
        n->protocol_cap = finalization_begun(w) ? 0 : n->protocol_cap;
    } else if (n->protocol_cap != 0) {
        n->protocol_cap = prng_chance(&w->programs, RESTART_UPGRADES) ? 0 : n->protocol_cap;
    } else if (n->protocol_required <= PROTOCOL_OLDEST && !n->left && prng_chance(&w->programs, RESTART_ROLLS_BACK)) {
        n->protocol_cap = PROTOCOL_OLDEST;
    }
}

/* A host that was removed while it was down does not know that yet. */
static bool is_member(const struct swarm *w, struct swarm_node *n) {
    if (n->number == 0 || n->left || n->removed || n->clone_of != 0) {
        return false;
    }
    for (uint32_t i = 0; i < w->count; i++) {
        const struct member *row = w->nodes[i].node ? members_find(node_members(w->nodes[i].node), n->number) : NULL;
        if (row && row->state == MEMBER_GONE) {
            n->removed = true;
            return false;
        }
    }
    return true;
}

/* A majority upgrades a swarm that is below PROTOCOL_OLDEST, so such a member does not count. */
static const struct swarm_node *find_older_member(struct swarm *w, uint32_t version) {
    for (uint32_t i = 0; i < w->count; i++) {
        struct swarm_node *n = &w->nodes[i];
        if (n->protocol_required != 0 && n->protocol_required < version && n->protocol_required >= PROTOCOL_OLDEST &&
            !n->forges && is_member(w, n)) {
            return n;
        }
    }
    return NULL;
}

void programs_check(struct swarm_node *n) {
    if (!n->node || node_self(n->node) == 0) {
        return;
    }
    uint32_t required = node_protocol_required(n->node);
    n->protocol_required = required > n->protocol_required ? required : n->protocol_required;
    uint32_t active = node_versions(n->node)->active;
    if (n->swarm->least_required == 0 || n->protocol_required < n->swarm->least_required) {
        n->swarm->least_required = n->protocol_required;
    }
    if (n->swarm->least_required < active && find_older_member(n->swarm, active) && !swarm_has_clones(n->swarm)) {
        swarm_fail(n->swarm, "protocol version %" PRIu32 " is active although node %" PRIu32 " does not require it",
                   active, find_older_member(n->swarm, active)->number);
    }
}
