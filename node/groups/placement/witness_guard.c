/* Keeps a configuration change from needing chunks on a witness (node/chunks/WITNESS.md). */
#include "crypto/majority.h"
#include "node/groups/internal.h"
#include "node/groups/placement/guards_internal.h"

bool groups_is_witness(const struct groups *g, uint32_t node) {
    if (groups_member_role(g, node) != MEMBER_WITNESS) {
        return false;
    }
    const uint32_t *nodes = NULL;
    const unsigned count = groups_placed(g, GROUPS_ROOT, &nodes);
    for (unsigned i = 0; i < count; i++) {
        if (groups_member_role(g, nodes[i]) != MEMBER_WITNESS) {
            return true;
        }
    }
    return false;
}

/* A destroyed voter is a case for witness_guard_may_leave. */
static bool is_out(const struct replica *r, const struct raft_replica *row) {
    return replica_is_given_up(r, row) && !replica_is_destroyed(r, row);
}

bool witness_guard_spares(const struct replica *r, const struct raft_replica *row) {
    if (r->group == GROUPS_ROOT || !groups_is_witness(r->groups, row->node)) {
        return false;
    }
    if (!(row->flags & RAFT_VOTER)) {
        return true;
    }
    const struct raft_half voters = raft_config_half(raft_config(r->raft), RAFT_VOTER);
    uint32_t lacking = 0;
    for (uint32_t i = 0; i < voters.count; i++) {
        lacking += groups_is_witness(r->groups, voters.nodes[i]) || is_out(r, voters.rows[i]);
    }
    return is_minority(lacking, voters.count) && r->move.marks_k == 0;
}

bool witness_guard_may_leave(const struct replica *r, bool (*is_complete)(void *ctx, uint64_t id), void *ctx) {
    const struct raft_config *config = raft_config(r->raft);
    uint32_t spared = 0, complete = 0;
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        if (!(row->flags & RAFT_VOTER) || replica_is_destroyed(r, row)) {
            continue;
        }
        if (witness_guard_spares(r, row)) {
            spared++;
        } else if (is_complete(ctx, row->id)) {
            complete++;
        } else {
            return false;
        }
    }
    return spared > 0 && complete > 0;
}
