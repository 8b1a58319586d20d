#include "simnet/swarm/steps.h"

#include <string.h>

#include "crypto/minmax.h"

struct labelled_voters {
    const struct member *rows[RAFT_REPLICAS_MAX];
    unsigned count;
};

static bool fail_together(const struct member *a, const struct member *b, bool by_zone) {
    if (by_zone) {
        return strcmp(a->zone, b->zone) == 0;
    }
    return a == b || (a->host[0] != '\0' && strcmp(a->host, b->host) == 0);
}

/* The fewest machines or zones whose loss leaves fewer than `needed` voters. */
static unsigned fewest_losses(const struct labelled_voters *v, bool by_zone, unsigned needed) {
    unsigned fewest = v->count;
    for (uint32_t struck = 1; struck < 1u << v->count; struck++) {
        unsigned left = 0, losses = 0;
        for (unsigned i = 0; i < v->count; i++) {
            bool is_lost = false;
            for (unsigned k = 0; k < v->count; k++) {
                is_lost |= (struck & 1u << k) && fail_together(v->rows[i], v->rows[k], by_zone);
            }
            left += !is_lost;
            losses += struck >> i & 1;
        }
        if (left < needed) {
            fewest = MIN(fewest, losses);
        }
    }
    return fewest;
}

static unsigned losses_to_stop(const struct labelled_voters *v, bool by_zone) {
    return fewest_losses(v, by_zone, v->count / 2 + 1);
}

static bool keeps_copy(const struct labelled_voters *v, bool by_zone) {
    return fewest_losses(v, by_zone, 1) > 1;
}

static bool is_placed(const struct labelled_voters *goal, const struct member *row) {
    for (unsigned i = 0; i < goal->count; i++) {
        if (goal->rows[i] == row) {
            return true;
        }
    }
    return false;
}

const char *steps_check(struct swarm *w, uint32_t host, uint32_t group, const struct raft_config *joint) {
    const struct node *node = swarm_node(w, host)->node;
    const struct members *table = node_members(node);
    struct labelled_voters before = {0}, after = {0}, goal = {0};
    const uint32_t *placed = NULL;
    if (node_versions(node)->active < feature_version(FEATURE_RECODING)) {
        return NULL;
    }
    goal.count = groups_placed(node_groups(node), group, &placed);
    for (unsigned i = 0; i < goal.count; i++) {
        goal.rows[i] = members_find(table, placed[i]);
    }

    for (const struct raft_replica *replica = joint->replicas; replica < joint->replicas + joint->count; replica++) {
        const struct member *row = members_find(table, replica->node);
        const bool voted = replica->flags & RAFT_VOTER_OLD, votes = replica->flags & RAFT_VOTER;
        const bool is_lost = !row || (voted && row->state != MEMBER_UP && row->state != MEMBER_DRAINING);
        const bool is_substitute = votes && !voted && !is_placed(&goal, row);
        if (is_lost || is_substitute) {
            return NULL; /* A failure has forced this step. */
        }
        if (voted) {
            before.rows[before.count++] = row;
        }
        if (votes) {
            after.rows[after.count++] = row;
        }
    }

    for (int by_zone = 0; by_zone <= 1; by_zone++) {
        if (losses_to_stop(&after, by_zone) < MIN(losses_to_stop(&before, by_zone), losses_to_stop(&goal, by_zone))) {
            return "a step between two configurations survives fewer lost machines or zones than both";
        }
        if (!keeps_copy(&after, by_zone) && keeps_copy(&before, by_zone) && keeps_copy(&goal, by_zone)) {
            return "a step between two configurations has all voters on one machine or in one zone";
        }
    }
    return NULL;
}
