/* The rules that the members' roles add to a move. The placement gives each role a safe number of votes; these rules
 * keep the configurations on the way there from depending on a part-time node or a witness. */
#include "node/groups/internal.h"

bool roles_places_learner(const struct groups *g, uint32_t group, uint32_t node) {
    return arc_nodes_has_learner(groups_goal(g, group), node);
}

static bool keeps_metadata(const struct groups *g, uint32_t node) {
    const struct member *member = groups_member(g, node);
    return member && member->role == MEMBER_WITNESS && member->fit.keeps_metadata;
}

bool roles_is_lasting_learner(const struct groups *g, const struct raft_replica *row) {
    if (row->flags != RAFT_LEARNER) {
        return false;
    }
    return row->is_kept || groups_member_role(g, row->node) == MEMBER_PART_TIME || keeps_metadata(g, row->node);
}

/* Nodes get their votes in the order of enum member_role. The quorum may need a part-time node until the witness
 * has followed it, so the witness must be reachable by then. */
bool roles_may_arrive(const struct replica *r, uint32_t node) {
    const struct groups *g = r->groups;
    const uint32_t *nodes = NULL;
    const unsigned count = groups_placed(g, r->group, &nodes);
    for (unsigned i = 0; i < count; i++) {
        const struct raft_replica *row = raft_config_find_node(raft_config(r->raft), nodes[i]);
        const bool votes = row && (row->flags & RAFT_VOTER);
        if (!votes && groups_member_role(g, nodes[i]) < groups_member_role(g, node)) {
            return false;
        }
        const bool is_awaited = !votes && groups_member_role(g, nodes[i]) == MEMBER_WITNESS;
        if (is_awaited && groups_member_role(g, node) == MEMBER_PART_TIME && !peers_alive(g->params.peers, nodes[i])) {
            return false;
        }
    }
    return peers_alive(g->params.peers, node);
}

/* A witness lacks the older chunks, so they are on a majority only while the other voters are one (I6). */
void roles_drop_witnesses(const struct groups *g, struct raft_config *joint) {
    uint32_t witnesses = 0, others = 0;
    for (uint32_t i = 0; i < joint->count; i++) {
        if (!(joint->replicas[i].flags & RAFT_VOTER)) {
            continue;
        }
        if (groups_member_role(g, joint->replicas[i].node) == MEMBER_WITNESS) {
            witnesses++;
        } else {
            others++;
        }
    }
    if (others == 0 || others > witnesses) {
        return;
    }

    for (uint32_t i = 0; i < joint->count; i++) {
        struct raft_replica *row = &joint->replicas[i];
        if ((row->flags & RAFT_VOTER_OLD) && groups_member_role(g, row->node) == MEMBER_WITNESS) {
            const bool stays =
                (row->flags & RAFT_LEARNER) || ((row->flags & RAFT_VOTER) && keeps_metadata(g, row->node));
            row->flags = stays ? RAFT_VOTER_OLD | RAFT_LEARNER : RAFT_VOTER_OLD;
        }
    }
}
