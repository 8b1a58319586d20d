#include "simnet/swarm/roles.h"

#include "crypto/minmax.h"
#include "simnet/swarm/copies.h"

#define ROLES_RUNS (PRNG_MILLION / 3)
#define ROLES_STREAM 30
#define STEADY_HOSTS 2

void sim_roles_init(struct swarm *w) {
    struct prng prng;
    prng_init(&prng, w->seed, PRNG_SCENARIO, ROLES_STREAM);
    w->roles = w->seeded_tuning && prng_chance(&prng, ROLES_RUNS);
    if (!w->roles) {
        return;
    }
    /* A witness votes only while steady nodes are scarce. */
    const uint64_t first = prng_chance(&prng, PRNG_MILLION / 2) ? MEMBER_PART_TIME : MEMBER_STEADY;
    for (uint32_t i = STEADY_HOSTS; i < w->count; i++) {
        w->nodes[i].role = (enum member_role)prng_range(&prng, first, MEMBER_WITNESS);
    }
}

bool sim_roles_need(const struct swarm *w, uint32_t host) {
    return w->roles && host <= STEADY_HOSTS;
}

static bool has_role(const struct swarm *w, uint32_t host, enum member_role role) {
    if (host == 0 || !w->nodes[host - 1].ready || w->nodes[host - 1].left) {
        return false;
    }
    const struct swarm_node *n = &w->nodes[host - 1];
    const struct member *row = members_find(node_members(n->node), n->number);
    return row && row->role == role;
}

static uint32_t count_members(const struct swarm *w, enum member_role role) {
    uint32_t count = 0;
    for (uint32_t host = 1; host <= w->count; host++) {
        count += has_role(w, host, role);
    }
    return count;
}

static uint32_t count_replicas(const struct swarm *w, const struct raft_config *c, uint8_t flags,
                               enum member_role role) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        count += c->replicas[i].flags == flags && has_role(w, copies_host(w, c->replicas[i].node), role);
    }
    return count;
}

uint32_t sim_roles_voters(const struct swarm *w, const struct raft_config *c, enum member_role role) {
    return count_replicas(w, c, RAFT_VOTER, role);
}

bool sim_roles_in_use(const struct swarm *w) {
    return count_members(w, MEMBER_PART_TIME) + count_members(w, MEMBER_WITNESS) > 0;
}

bool sim_roles_settled(const struct swarm *w, const struct raft_config *c, uint32_t replicas) {
    const uint32_t steady_members = count_members(w, MEMBER_STEADY);
    const uint32_t part_time = sim_roles_voters(w, c, MEMBER_PART_TIME);
    const uint32_t witnesses = sim_roles_voters(w, c, MEMBER_WITNESS);
    const uint32_t voters = sim_roles_voters(w, c, MEMBER_STEADY) + part_time + witnesses;
    const uint32_t learners = count_replicas(w, c, RAFT_LEARNER, MEMBER_PART_TIME) +
                              (voters == 1 ? count_replicas(w, c, RAFT_LEARNER, MEMBER_WITNESS) : 0);
    const bool may_cede = voters < replicas && part_time + witnesses > 0;
    const uint32_t ceded = may_cede ? count_replicas(w, c, RAFT_LEARNER, MEMBER_STEADY) : 0;
    if (voters + learners + ceded != c->count || voters > replicas || voters < MIN(steady_members, replicas)) {
        return false;
    }
    if (steady_members == 0) {
        return true;
    }
    if (steady_members == 2 && replicas >= 3 && voters < 3) {
        return false;
    }
    return 2 * part_time < voters && 2 * witnesses < voters && witnesses <= 1;
}
