/* Validates the sender and term of Raft messages and snapshots (I10). A member may send only as its own replica, in a
 * group that it serves, and with a term that elections can have reached.
 *
 * A replica that is in no local configuration may be new, because the local log may lag (Raft §6). Its messages are
 * accepted if the placement, a pure function of the member table, assigns the group to its node, or if another node
 * confirms its membership. A member thus cannot take part in a group that it does not serve.
 *
 * Each new term needs a pre-vote from a quorum that has lost its leader, so TERM_STEP terms take about three hours of
 * continuous elections. A replica that sees a larger jump first queries the other voters for their terms. A single node
 * thus cannot make others adopt an arbitrary term. Even at 100,000 frames a second, each TERM_STEP higher, it would
 * need two decades to exhaust the terms. */
#include <inttypes.h>

#include "crypto/minmax.h"
#include "node/groups/internal.h"
#include "node/groups/recovery/heir.h"

#define TERM_STEP (1u << 16)

static bool lists_replica(const struct raft_config *config, uint32_t node, uint64_t id) {
    const struct raft_replica *row = raft_config_find(config, id);
    return row && row->node == node;
}

/* Returns whether the id was assigned, but is in neither the committed nor the effective configuration. */
static bool was_removed(const struct replica *r, uint64_t id) {
    return inquiry_proves_removal(raft_config_committed(r->raft), id) && !raft_config_find(raft_config(r->raft), id);
}

static bool is_known_sender(struct replica *r, uint32_t node, uint64_t id) {
    const struct raft_config *effective = raft_config(r->raft);
    const struct raft_config *committed = raft_config_committed(r->raft);
    char name[GROUP_NAME_SIZE];
    if (lists_replica(effective, node, id) || lists_replica(committed, node, id)) {
        return true;
    }
    if (raft_config_find(effective, id) || was_removed(r, id)) {
        return false; /* The id belongs to another node, or was removed. */
    }
    if (id > REPLICA_ID_MAX) {
        log_event(r->groups->params.log, LOG_CLAIM, LOG_FIELDS({"node", node}),
                  "node %" PRIu32 " claims to be replica %" PRIu64 " of %s, which is not a valid id; refused", node, id,
                  groups_name(r->group, name));
        return false;
    }
    if (groups_places(r->groups, r->group, node)) {
        return true;
    }

    if (groups_rescue_runs(r->groups) && rescue_era_of(effective) < groups_rescue(r->groups).begun) {
        return true; /* Any node may have the heir, and none is left to confirm it. */
    }
    const struct confirmed_facts *facts = inquiry_facts(r);
    if (facts && facts->voter == id && facts->voter_node == node) {
        return true;
    }
    inquiry_unknown_replica(r, node, id);
    return false;
}

static bool term_is_plausible(struct replica *r, uint32_t node, uint64_t term) {
    uint64_t own = raft_hard(r->raft).term;
    char name[GROUP_NAME_SIZE];
    if (term <= own || term - own <= TERM_STEP) {
        return true;
    }
    const struct confirmed_facts *facts = inquiry_facts(r);
    uint64_t reached = own;
    if (facts) {
        reached = MAX(own, facts->term_reached);
    }
    if (term <= reached || term - reached <= TERM_STEP) {
        return true;
    }
    log_event(r->groups->params.log, LOG_CLAIM, LOG_FIELDS({"node", node}, {"term", term}),
              "node %" PRIu32 " claims term %" PRIu64 " for %s, but the local term is %" PRIu64
              "; ignored until other nodes confirm it",
              node, term, groups_name(r->group, name), own);
    inquiry_term(r, node);
    return false;
}

/* A leader that has left the configuration transfers leadership with its last message, when the followers already know
 * it as removed. Its followers in that term accept this message from it, and no other. */
bool sender_transfers_leadership(const struct replica *r, uint32_t node, const struct raft_message *message) {
    struct raft_status status;
    if (message->kind != RAFT_TIMEOUT_NOW) {
        return false;
    }
    raft_status(r->raft, &status);
    return status.leader == message->from && status.leader_node == node && status.term == message->term;
}

bool sender_is_valid(struct replica *r, uint32_t node, uint64_t id, uint64_t term) {
    if (!is_known_sender(r, node, id)) {
        return false;
    }
    return term_is_plausible(r, node, term);
}
