#include "simnet/swarm/steps.h"

#include <string.h>

#include "crypto/minmax.h"

struct labelled_voters {
    const struct member *rows[RAFT_REPLICAS_MAX];
    unsigned count;
};

static bool fail_together(const struct member *a, const struct member *b, enum domain_kind kind) {
    if (kind == DOMAIN_NODE) {
        return a == b;
    }
    if (kind == DOMAIN_ZONE) {
        return strcmp(a->zone, b->zone) == 0;
    }
    return a == b || (a->host[0] != '\0' && strcmp(a->host, b->host) == 0);
}

/* The fewest nodes, machines or zones whose loss leaves fewer than `needed` voters. */
static unsigned fewest_losses(const struct labelled_voters *v, enum domain_kind kind, unsigned needed) {
    unsigned fewest = v->count;
    for (uint32_t struck = 1; struck < 1u << v->count; struck++) {
        unsigned left = 0, losses = 0;
        for (unsigned i = 0; i < v->count; i++) {
            bool is_lost = false;
            for (unsigned k = 0; k < v->count; k++) {
                is_lost |= (struck & 1u << k) && fail_together(v->rows[i], v->rows[k], kind);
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

static unsigned losses_to_stop(const struct labelled_voters *v, enum domain_kind kind) {
    return fewest_losses(v, kind, v->count / 2 + 1);
}

static bool keeps_copy(const struct labelled_voters *v, enum domain_kind kind) {
    return fewest_losses(v, kind, 1) > 1;
}

static bool is_placed(const struct labelled_voters *goal, const struct member *row) {
    for (unsigned i = 0; i < goal->count; i++) {
        if (goal->rows[i] == row) {
            return true;
        }
    }
    return false;
}

/* ---- automatic steps (I25) ---- */

/* Covers what operators, upgrades and failures change, and omits what the nodes report about their free space. */
static uint64_t hash_settings(const struct members *table) {
    uint64_t hash = 1;
    for (size_t i = 0; i < members_count(table); i++) {
        const struct member *row = members_at(table, i);
        const uint64_t numbers[] = {row->state, row->role, row->capacity, row->replicas.epoch, row->tight_bounds};
        hash = sim_fold(hash, numbers, sizeof(numbers));
        hash = sim_fold(hash, row->host, strlen(row->host) + 1);
        hash = sim_fold(hash, row->zone, strlen(row->zone) + 1);
    }
    return hash;
}

void steps_observe(struct swarm *w, uint32_t host, uint32_t group, const struct raft_config *config,
                   struct group_steps *steps) {
    const struct node *node = swarm_node(w, host)->node;
    const uint32_t *placed = NULL;
    const unsigned count = groups_placed(node_groups(node), group, &placed);
    unsigned voters = 0;
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        if (row->flags == RAFT_LEARNER) {
            continue;
        }
        if (row->flags != RAFT_VOTER || !groups_places(node_groups(node), group, row->node)) {
            return;
        }
        voters++;
    }
    if (voters == count) {
        steps->settled_under = hash_settings(node_members(node));
    }
}

static struct labelled_voters copies_with(const struct members *table, const struct raft_config *joint, uint8_t flag) {
    struct labelled_voters copies = {0};
    for (const struct raft_replica *replica = joint->replicas; replica < joint->replicas + joint->count; replica++) {
        const struct member *row = members_find(table, replica->node);
        const bool stays_as_learner = replica->flags == (RAFT_VOTER_OLD | RAFT_LEARNER);
        if (((replica->flags & flag) || stays_as_learner) && row->role != MEMBER_WITNESS) {
            copies.rows[copies.count++] = row;
        }
    }
    return copies;
}

/* The steady members among the old voters could all stay, unless the replica count or a witness takes their seats. */
static unsigned copies_to_keep(const struct swarm *w, const struct members *table, const struct labelled_voters *old) {
    unsigned steady = 0;
    bool has_witness = false;
    for (unsigned i = 0; i < old->count; i++) {
        steady += old->rows[i]->state == MEMBER_UP && old->rows[i]->role == MEMBER_STEADY;
    }
    for (size_t i = 0; i < members_count(table); i++) {
        has_witness |= members_at(table, i)->role == MEMBER_WITNESS;
    }
    return MIN(steady, members_replicas(table, w->replicas).count - has_witness);
}

static const char *check_copies(const struct swarm *w, const struct members *table, const struct raft_config *joint,
                                bool is_automatic) {
    const struct labelled_voters before = copies_with(table, joint, RAFT_VOTER_OLD);
    const struct labelled_voters after = copies_with(table, joint, RAFT_VOTER);
    if (after.count < copies_to_keep(w, table, &before)) {
        return "a step gives up a copy that the replica count asks for";
    }
    for (enum domain_kind kind = DOMAIN_NODE; is_automatic && kind < DOMAIN_KINDS; kind++) {
        if (fewest_losses(&after, kind, 1) < fewest_losses(&before, kind, 1)) {
            return "an automatic step leaves copies on fewer nodes, machines or zones";
        }
    }
    return NULL;
}

/* ---- the check ---- */

const char *steps_check(struct swarm *w, uint32_t host, uint32_t group, const struct raft_config *joint,
                        struct group_steps *steps) {
    const struct node *node = swarm_node(w, host)->node;
    const struct members *table = node_members(node);
    struct labelled_voters before = {0}, after = {0}, goal = {0};
    const uint32_t *placed = NULL;
    const bool is_automatic = steps->settled_under == hash_settings(table);
    if (!is_automatic) {
        steps->settled_under = 0;
    }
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

    for (enum domain_kind kind = DOMAIN_HOST; kind <= DOMAIN_ZONE; kind++) {
        if (losses_to_stop(&after, kind) < MIN(losses_to_stop(&before, kind), losses_to_stop(&goal, kind))) {
            return "a step between two configurations survives fewer lost machines or zones than both";
        }
        if (!keeps_copy(&after, kind) && keeps_copy(&before, kind) && keeps_copy(&goal, kind)) {
            return "a step between two configurations has all voters on one machine or in one zone";
        }
    }
    for (enum domain_kind kind = DOMAIN_NODE; is_automatic && kind < DOMAIN_KINDS; kind++) {
        if (losses_to_stop(&after, kind) < losses_to_stop(&before, kind)) {
            return "after an automatic step, the quorum and the shards survive fewer lost nodes, machines or zones";
        }
    }
    return check_copies(w, table, joint, is_automatic);
}
