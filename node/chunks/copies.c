/* The rules of redundancy: which nodes keep a chunk, where they get it, and when it is durable. */
#include "node/chunks/copies_internal.h"

#include "node/groups/placement/background.h"
#include "node/groups/placement/rebuild_space.h"

#define COPIES_RETRIED_MS \
    3000 /* before a witness stands in for a busy voter, so that backpressure slows the put (I14) */
#define COPIES_PART_TIME_MS 400 /* before it stands in for a part-time voter, whose link must not pace the servers */

uint32_t chunks_group_of(const struct chunks *c, const struct digest *digest) {
    return groups_of(c->params.groups, ring_position(digest));
}

static void add_copy(struct copies *c, uint32_t node) {
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->all[i].node == node) {
            return;
        }
    }
    if (c->count < RAFT_REPLICAS_MAX) {
        c->all[c->count++] = (struct copy){.copies = c, .node = node};
    }
}

void copies_plan(struct copies *c, const struct route *route) {
    if (c->config.count == 0) {
        for (uint32_t i = 0; i < route->count; i++) {
            add_copy(c, route->nodes[i]);
        }
        return;
    }
    for (uint32_t i = 0; i < c->config.count; i++) {
        if (c->config.replicas[i].flags & (RAFT_VOTER | RAFT_VOTER_OLD)) {
            add_copy(c, c->config.replicas[i].node);
        }
    }
}

static bool is_restoring(const struct groups *g, uint32_t group, uint32_t node) {
    if (groups_member_role(g, node) != MEMBER_STEADY || !groups_places(g, group, node)) {
        return false;
    }
    if (background_purpose(g, group, node) != PACE_RESTORE) {
        return false;
    }
    if (node == groups_self(g)) {
        return rebuild_space_is_ample(g, group);
    }
    return !rebuild_space_is_short_at(g, node);
}

void copies_add_restoring(const struct chunks *chunks, struct copies *c, uint32_t group) {
    for (uint32_t i = 0; i < c->config.count; i++) {
        const struct raft_replica *row = &c->config.replicas[i];
        if (row->flags == RAFT_LEARNER && is_restoring(chunks->params.groups, group, row->node)) {
            add_copy(c, row->node);
        }
    }
}

static bool is_part_time(const struct chunks_params *params, const struct copy *copy) {
    return groups_member_role(params->groups, copy->node) == MEMBER_PART_TIME;
}

static bool may_be_source(const struct chunks_params *params, const struct copy *copy) {
    const struct raft_config *config = &copy->copies->config;
    if (copy->node == groups_self(params->groups) || copy->has_failed) {
        return false;
    }
    if (groups_is_witness(params->groups, copy->node)) {
        return false;
    }
    const bool is_replica = config->count == 0 || raft_config_find_node(config, copy->node);
    return is_replica && peers_reaches(params->peers, copy->node);
}

/* Returns the copy from whose node `copy` fetches the chunk, or NULL if this node sends the bytes itself. A source is
 * always an earlier copy, so no two wait for each other. */
const struct copy *copies_source(const struct chunks *chunks, const struct copy *copy) {
    const struct groups *g = chunks->params.groups;
    const struct copy *first = NULL;
    if (copy->has_failed || copy->is_direct || copy->node == groups_self(g)) {
        return NULL;
    }
    if (!copy->copies->is_sent_once && !groups_zones_differ(g, groups_self(g), copy->node)) {
        return NULL;
    }
    for (const struct copy *earlier = copy->copies->all; earlier < copy; earlier++) {
        if (is_part_time(&chunks->params, earlier) && !is_part_time(&chunks->params, copy)) {
            continue;
        }
        if (may_be_source(&chunks->params, earlier)) {
            if (!groups_zones_differ(g, earlier->node, copy->node)) {
                return earlier;
            }
            if (!first) {
                first = earlier;
            }
        }
    }
    return copy->copies->is_sent_once ? first : NULL;
}

static const struct copy *copy_of(const struct copies *c, uint64_t replica) {
    const struct raft_replica *row = raft_config_find(&c->config, replica);
    for (uint32_t i = 0; row && i < c->count; i++) {
        if (c->all[i].node == row->node) {
            return &c->all[i];
        }
    }
    return NULL;
}

static enum copy_state state_of(const struct copies *c, uint64_t replica) {
    const struct copy *copy = copy_of(c, replica);
    return copy ? copy->state : COPY_IDLE;
}

static bool is_stored(void *copies, uint64_t replica) {
    return state_of(copies, replica) == COPY_STORED;
}

static bool is_possible(void *copies, uint64_t replica) {
    return state_of(copies, replica) != COPY_REFUSED;
}

bool copies_refused(const struct copies *c) {
    for (uint32_t i = 0; i < c->count; i++) {
        const struct raft_replica *row = raft_config_find_node(&c->config, c->all[i].node);
        const bool is_learner = row && row->flags == RAFT_LEARNER;
        if (c->all[i].state == COPY_REFUSED && !is_learner) {
            return true;
        }
    }
    return false;
}

bool copies_durable(struct copies *c) {
    return c->config.count > 0 && raft_config_quorum(&c->config, is_stored, c);
}

bool copies_possible(struct copies *c) {
    return c->config.count == 0 || raft_config_quorum(&c->config, is_possible, c);
}

struct copies_outlook {
    const struct chunks_params *params;
    const struct copies *copies;
};

static bool is_expected(void *ctx, uint64_t replica) {
    const struct copies_outlook *outlook = ctx;
    const struct copy *copy = copy_of(outlook->copies, replica);
    if (!copy || groups_is_witness(outlook->params->groups, copy->node)) {
        return false;
    }
    if (copy->state == COPY_STORED || copy->state == COPY_REFUSED) {
        return copy->state == COPY_STORED;
    }
    const uint64_t waited_ms = clock_now_ms(outlook->params->clock) - outlook->copies->began_ms;
    if (is_part_time(outlook->params, copy) && waited_ms >= COPIES_PART_TIME_MS) {
        return false;
    }
    const bool is_overdue = waited_ms >= COPIES_RETRIED_MS;
    return peers_reaches(outlook->params->peers, copy->node) && !(copy->has_failed && is_overdue);
}

bool copies_is_needed(const struct chunks *chunks, const struct copy *copy) {
    struct copies_outlook outlook = {&chunks->params, copy->copies};
    if (!groups_is_witness(chunks->params.groups, copy->node)) {
        return true;
    }
    return copy->copies->config.count > 0 && !raft_config_quorum(&copy->copies->config, is_expected, &outlook);
}

/* A node that stored the chunk for an earlier configuration may have left the group since, and dropped it. */
void copies_set_config(struct copies *c, const struct raft_config *config) {
    const bool is_first = c->config.count == 0;
    c->config = *config;
    if (is_first) {
        return;
    }
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->all[i].state != COPY_REQUESTED) {
            c->all[i].state = COPY_IDLE;
        }
    }
}

struct copies_route {
    const struct copies *copies;
    const struct route *route;
};

/* A replica that has refused the chunk helps no more than one that has left. */
static bool may_store_on_route(void *ctx, uint64_t replica) {
    const struct copies_route *r = ctx;
    const struct raft_replica *row = raft_config_find(&r->copies->config, replica);
    if (!row || state_of(r->copies, replica) == COPY_REFUSED) {
        return false;
    }
    for (uint32_t i = 0; i < r->route->count; i++) {
        if (r->route->nodes[i] == row->node) {
            return true;
        }
    }
    return false;
}

bool copies_outdated(const struct copies *c, const struct route *route) {
    struct copies_route r = {c, route};
    return c->config.count > 0 && route->count > 0 && !raft_config_quorum(&c->config, may_store_on_route, &r);
}

bool copies_before(const struct copies *c) {
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->all[i].before) {
            return true;
        }
    }
    return false;
}

int copies_verify_hashed(const struct digest *digest, const struct digest *actual, const uint8_t *stored, size_t size) {
    uint32_t flags;
    uint64_t plain;
    if (!digest_equal(actual, digest)) {
        return ERR_CORRUPT;
    }
    return chunk_header_decode(stored, size, &flags, &plain);
}

int copies_verify(const struct digest *digest, const uint8_t *stored, size_t size) {
    struct digest actual;
    digest_of(stored, size, &actual);
    return copies_verify_hashed(digest, &actual, stored, size);
}
