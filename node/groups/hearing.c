/* Whom a replica hears, and how much of it: a member speaks for its own replicas, in groups that it serves, and of
 * terms that elections can have reached.
 *
 * A replica that no configuration here knows may be a newer one: this log may lag (§6). It is heard when the placement
 * wants its node in the group, which is a pure function of the member table, or when somebody else says that it votes.
 * So no member has a voice in a group that is not its own.
 *
 * A term comes from elections, each won by a pre-vote of a quorum that lost its leader. TERM_STEP of them are some
 * three hours without one of election after election; whoever was away for longer hears a term further off, and asks
 * the voters which one they are in. A term that one node made up is believed by nobody, however often it says it: at a
 * hundred thousand frames a second, each TERM_STEP higher, it would take two decades to come to the end of them. */
#include <inttypes.h>

#include "node/groups/internal.h"

#define TERM_STEP (1u << 16)

static bool stands_in(const struct raft_config *c, uint32_t node, uint64_t id) {
    const struct raft_replica *row = raft_config_find(c, id);
    return row && row->node == node;
}

/* Its id is below what was given out, and it is in no configuration: it may not know. */
static bool was_removed(const struct replica *r, uint64_t id) {
    return inquiry_proves_removal(raft_config_committed(r->raft), id) && !raft_config_find(raft_config(r->raft), id);
}

static bool is_heard(struct replica *r, uint32_t node, uint64_t id) {
    const struct raft_config *now = raft_config(r->raft), *committed = raft_config_committed(r->raft);
    char name[GROUP_NAME_SIZE];
    if (stands_in(now, node, id) || stands_in(committed, node, id)) {
        return true;
    }
    if (raft_config_find(now, id) || was_removed(r, id)) {
        return false; /* another member's, or nobody's any more */
    }
    const struct hearsay *h = inquiry_heard(r);
    if (id <= REPLICA_ID_MAX &&
        (groups_places(r->groups, r->group, node) || (h && h->voter == id && h->voter_node == node))) {
        return true;
    }
    if (id <= REPLICA_ID_MAX) {
        inquiry_stranger(r, node, id);
    } else {
        log_event(r->groups->params.log, LOG_CLAIM, LOG_FIELDS({"node", node}),
                  "node %" PRIu32 " claims to be replica %" PRIu64 " of %s, which is not a valid id; refused", node, id,
                  groups_name(r->group, name));
    }
    return false;
}

static bool is_plausible(struct replica *r, uint32_t node, uint64_t term) {
    uint64_t own = raft_hard(r->raft).term;
    char name[GROUP_NAME_SIZE];
    if (term <= own || term - own <= TERM_STEP) {
        return true;
    }
    const struct hearsay *h = inquiry_heard(r);
    uint64_t reached = h && h->term_reached > own ? h->term_reached : own;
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

/* A leader that is no longer in the configuration hands over with its last message, and by then the others know it as
 * removed. Whoever follows it in that term hears this from it, and nothing else. */
bool hearing_hands_over(const struct replica *r, uint32_t node, const struct raft_message *m) {
    struct raft_status st;
    if (m->kind != RAFT_TIMEOUT_NOW) {
        return false;
    }
    raft_status(r->raft, &st);
    return st.leader == m->from && st.leader_node == node && st.term == m->term;
}

bool hearing_allows(struct replica *r, uint32_t node, uint64_t id, uint64_t term) {
    return is_heard(r, node, id) && is_plausible(r, node, term);
}
