/*
 * Elections (§5.2, §5.4.1), with pre-vote (thesis §9.6) and leader stickiness (thesis §4.2.3).
 *
 * A vote must survive a crash. A candidate counts its own vote and sends its requests only when the new term is
 * durable. Otherwise it could forget the term and campaign in it twice, the second time with a shorter log than the one
 * for which the first votes were granted.
 */
#include "node/raft/raft_internal.h"

#include "crypto/minmax.h"

#define RANKS_PER_TIMEOUT 8         /* voters that can campaign in turn within an election timeout */
#define SYNCS_PER_ELECTION 5        /* two votes in turn, each behind a write in progress, and a margin */
#define EARLY_RETRIES_PER_TIMEOUT 4 /* the first pre-vote is repeated after this fraction of one */

uint64_t raft_ms_since(const struct raft *r, uint64_t then_ms) {
    CHECK(then_ms <= r->now_ms);
    return r->now_ms - then_ms;
}

/*
 * Returns the earliest time at which this replica may grant a vote: an election timeout after the leader's last message
 * (thesis §4.2.3). If the leader's node is unreachable, only vote_embargo_ms applies, on which its lease depends
 * (§6.4.1).
 */
static uint64_t vote_allowed_ms(const struct raft *r) {
    bool lost = r->nodes && !raft_nodes_alive(r->nodes, r->leader_node);
    uint64_t wait_ms = lost ? r->timing.vote_embargo_ms : r->timing.election_min_ms;
    if (r->contact_ms == 0) {
        return r->now_ms;
    }
    return MAX(r->contact_ms + wait_ms, r->now_ms);
}

/* A sole voter campaigns as soon as vote_allowed_ms permits. Any other replica draws a random timeout. */
void raft_draw_timeout(struct raft *r) {
    if (r->role == RAFT_FOLLOWER && raft_config_only_voter(raft_chain_effective(&r->chain), r->self)) {
        r->election_ms = vote_allowed_ms(r);
        return;
    }
    uint64_t span = r->timing.election_max_ms - r->timing.election_min_ms;
    CHECK(span > 0);
    r->election_ms = r->now_ms + r->timing.election_min_ms + r->random % span;
    if (r->missing != RAFT_INTACT || r->is_slow) {
        r->election_ms += span; /* replicas with intact state and a fast disk campaign first */
    }
    if (r->nodes) {
        r->election_ms += raft_nodes_late_ms(r->nodes);
    }
}

void raft_become_follower(struct raft *r, uint64_t term, uint64_t leader, uint32_t leader_node) {
    CHECK(term >= r->hard.term);
    CHECK(leader != r->self);
    if (term > r->hard.term) {
        r->hard = (struct raft_hard){.term = term};
        r->change.hard = true;
        r->verified = 0;
        r->pending_replies = (struct raft_pending_replies){0};
    }
    if (r->role == RAFT_LEADER) {
        raft_reads_fail(r);
        raft_peers_release(r);
    }

    r->leave_index = 0;
    raft_set_role(r, RAFT_FOLLOWER);
    r->leader = leader;
    r->leader_node = leader_node;
    r->trust = false;
    r->transferring = false;
    r->early_retry_ms = 0;
    r->granted = 0;
    r->votes_requested = false;
    raft_draw_timeout(r);
}

/* Counts the reachable voters that campaign before this one. One with missing state or a slow disk ranks last. */
static uint64_t rank_of(const struct raft *r) {
    const struct raft_config *config = raft_chain_effective(&r->chain);
    uint64_t rank = r->missing != RAFT_INTACT ? config->count : 0;
    if (r->is_slow) {
        rank += RANKS_PER_TIMEOUT; /* the others may have to repeat their pre-votes */
    }
    for (uint32_t i = 0; i < config->count && config->replicas[i].id != r->self; i++) {
        const struct raft_replica *row = &config->replicas[i];
        if (raft_config_voter(config, row->id) && raft_nodes_alive(r->nodes, row->node)) {
            rank++;
        }
    }
    return rank;
}

/*
 * When a leader's node fails, all of its groups wake at once. In each, the first reachable voter campaigns first, and
 * the others only if it does not. A pre-vote may fail because other replicas still reach the leader. It disturbs no
 * replica, so it is repeated sooner than an election would be.
 */
void raft_wake_soon(struct raft *r) {
    CHECK(r->role != RAFT_LEADER && r->nodes);
    uint64_t step = r->timing.election_min_ms / RANKS_PER_TIMEOUT + 1;
    r->trust = false;
    r->early_retry_ms = r->timing.election_min_ms / EARLY_RETRIES_PER_TIMEOUT + 1;
    r->election_ms = vote_allowed_ms(r) + rank_of(r) * step + r->random % step;
}

bool raft_follower_trusts(const struct raft *r) {
    return r->role == RAFT_FOLLOWER && r->leader != 0 && r->trust && r->commit == raft_log_last(&r->log) &&
           r->missing == RAFT_INTACT;
}

/*
 * A voter in any configuration that may still be in force may be needed as leader, even if its newest one excludes it.
 * A leader that removes itself must be able to finish that change after a restart (thesis §4.2.2).
 */
bool raft_may_campaign(const struct raft *r) {
    for (const struct raft_link *link = r->chain.committed; link; link = TAILQ_NEXT(link, links)) {
        if (raft_config_voter(&link->config, r->self)) {
            return true;
        }
    }
    return false;
}

static bool granted_by(void *ctx, uint64_t id) {
    const struct raft *r = ctx;
    int row = raft_config_row(raft_chain_effective(&r->chain), id);
    CHECK(row >= 0);
    return r->granted >> row & 1;
}

/* Records a vote or pre-vote, and returns whether the granted ones now form a quorum. */
static bool count_vote(struct raft *r, uint64_t from) {
    const struct raft_config *config = raft_chain_effective(&r->chain);
    int row = raft_config_row(config, from);
    if (row >= 0) {
        r->granted |= UINT32_C(1) << row;
    }
    return raft_config_quorum_without(config, r->tombstoned, granted_by, r);
}

static void request_votes(struct raft *r, enum raft_message_kind kind, uint64_t term, struct raft_update *out) {
    const struct raft_config *config = raft_chain_effective(&r->chain);
    for (uint32_t i = 0; i < config->count; i++) {
        const struct raft_replica *row = &config->replicas[i];
        if (row->id == r->self || !raft_config_voter(config, row->id)) {
            continue;
        }
        struct raft_message *message = raft_send(r, out, kind, row->id, row->node);
        message->term = term;
        message->index = raft_log_last(&r->log);
        message->log_term = raft_log_last_term(&r->log);
        if (kind == RAFT_VOTE && r->transferring) {
            message->context = RAFT_VOTE_TRANSFER;
        }
    }
}

static void become_candidate(struct raft *r) {
    raft_set_role(r, RAFT_CANDIDATE);
    r->hard.term++;
    r->hard.vote = r->self;
    r->change.hard = true;
    r->verified = 0;
    r->pending_replies = (struct raft_pending_replies){0};
    r->granted = 0;
    r->votes_requested = false;
    raft_draw_timeout(r);
}

static void draw_early_retry(struct raft *r) {
    raft_draw_timeout(r);
    if (r->early_retry_ms != 0) {
        r->election_ms = r->now_ms + r->early_retry_ms + r->random % r->early_retry_ms;
        r->early_retry_ms *= 2;
        if (r->early_retry_ms >= r->timing.election_min_ms) {
            r->early_retry_ms = 0;
        }
    }
}

/* On slow disks, the votes of this term may still be on their way. A new term would void them, and be no faster. */
static bool election_is_pending(const struct raft *r) {
    if (r->role == RAFT_CANDIDATE && !r->votes_requested) {
        return true;
    }
    const uint64_t election_ms = SYNCS_PER_ELECTION * (uint64_t)r->sync_ms;
    return r->leader == 0 && r->voted_ms != 0 && raft_ms_since(r, r->voted_ms) < election_ms;
}

int raft_campaign(struct raft *r, struct raft_update *out) {
    CHECK(r->role != RAFT_LEADER);
    if (!raft_may_campaign(r)) {
        return 0;
    }
    if (election_is_pending(r)) {
        raft_draw_timeout(r);
        return 0;
    }

    raft_set_role(r, RAFT_PRECANDIDATE);
    r->leader = 0;
    r->leader_node = 0;
    r->trust = false;
    r->transferring = false;
    r->granted = 0;
    r->votes_requested = false;
    draw_early_retry(r);
    if (count_vote(r, r->self)) {
        become_candidate(r);
    } else {
        request_votes(r, RAFT_PREVOTE, r->hard.term + 1, out);
    }
    return 0;
}

static int become_leader(struct raft *r) {
    raft_set_role(r, RAFT_LEADER);
    r->leader = r->self;
    r->leader_node = raft_node_of(r, r->self, 0);
    r->round = 0;
    r->lease_round = r->lease_ms = 0;
    r->lease_void = false;
    r->transfer_to = 0;
    r->heartbeat_due_ms = r->now_ms + r->timing.heartbeat_ms;
    r->granted = 0;
    CHECK(r->pending_replies.vote_to == 0);
    r->pending_replies = (struct raft_pending_replies){0};
    r->verified = 0;
    r->pending_bytes = 0;
    for (uint64_t i = r->commit + 1; i <= raft_log_last(&r->log); i++) {
        r->pending_bytes += raft_log_at(&r->log, i)->size;
    }
    TRY(raft_peers_rebuild(r));
    return raft_append_own(r, RAFT_ENTRY_NOOP, NULL, 0); /* §8: makes earlier entries committable */
}

int raft_election_persisted(struct raft *r, struct raft_update *out) {
    if (r->role != RAFT_CANDIDATE || r->votes_requested || !raft_durable_hard(&r->durable)) {
        return 0;
    }
    CHECK(r->hard.vote == r->self);
    r->votes_requested = true;
    request_votes(r, RAFT_VOTE, r->hard.term, out);
    if (!count_vote(r, r->self)) {
        return 0;
    }
    return become_leader(r);
}

/* Thesis §4.2.3: a replica with a live leader does not help to depose it, whatever the request's term. */
static bool leader_alive(const struct raft *r) {
    return r->role == RAFT_LEADER || r->now_ms < vote_allowed_ms(r) ||
           (raft_follower_trusts(r) && raft_nodes_alive(r->nodes, r->leader_node));
}

static bool up_to_date(const struct raft *r, const struct raft_message *m) { /* §5.4.1 */
    uint64_t last_term = raft_log_last_term(&r->log);
    return m->log_term > last_term || (m->log_term == last_term && m->index >= raft_log_last(&r->log));
}

/* A leader that requests a pre-vote for a later term has stepped down. */
static void forget_leader(struct raft *r) {
    r->leader = 0;
    r->leader_node = 0;
    r->contact_ms = 0;
    if (r->nodes) {
        raft_wake_soon(r);
    }
}

/*
 * Two simultaneous pre-votes would both succeed and then split the vote, so the later row of the configuration yields.
 */
static void yield_to(struct raft *r, uint64_t id) {
    const struct raft_config *config = raft_chain_effective(&r->chain);
    int row = raft_config_row(config, id);
    if (r->role == RAFT_PRECANDIDATE && row >= 0 && row < raft_config_row(config, r->self)) {
        uint32_t early_retry_ms = r->early_retry_ms;
        raft_become_follower(r, r->hard.term, 0, 0);
        r->early_retry_ms = early_retry_ms;
        draw_early_retry(r);
    }
}

int raft_on_prevote(struct raft *r, const struct raft_message *message, struct raft_update *out) {
    if (r->role == RAFT_FOLLOWER && message->from == r->leader && message->term > r->hard.term) {
        forget_leader(r);
    }
    struct raft_peer *peer = NULL;
    if (r->role == RAFT_LEADER && r->nodes) {
        peer = raft_peer_find(r, message->from);
    }
    if (peer) { /* the replica has lost its leader, and an idle group has no heartbeat due: send one */
        peer->want_heartbeat = true;
        peer->commit_known = 0;
    }

    bool leader_holds = leader_alive(r);
    if (leader_holds && r->leader != 0) {
        return 0;
    }
    bool grant = !leader_holds && message->term > r->hard.term && up_to_date(r, message);
    struct raft_message *reply =
        raft_send(r, out, RAFT_PREVOTE_REPLY, message->from, raft_node_of(r, message->from, message->from_node));
    reply->reject = !grant;
    if (grant) {
        reply->term = message->term;
        yield_to(r, message->from);
    } else if (r->nodes && r->role == RAFT_FOLLOWER && !up_to_date(r, message)) {
        uint64_t planned_ms = r->election_ms;
        raft_wake_soon(r); /* this replica has the better log, and need not wait for its timeout */
        r->election_ms = MIN(planned_ms, r->election_ms);
    }
    return 0;
}

int raft_on_prevote_reply(struct raft *r, const struct raft_message *message) {
    if (!raft_config_find(raft_chain_effective(&r->chain), message->from)) {
        return 0;
    }
    if (message->reject) {
        if (message->term > r->hard.term) {
            raft_become_follower(r, message->term, 0, 0);
        }
        return 0;
    }
    if (r->role != RAFT_PRECANDIDATE || message->term != r->hard.term + 1) {
        return 0;
    }
    if (count_vote(r, message->from)) {
        become_candidate(r);
    }
    return 0;
}

/* Also responds to replicas that are not in the local configuration, which may be outdated (§6). */
int raft_on_vote(struct raft *r, const struct raft_message *message, struct raft_update *out) {
    if (leader_alive(r) && message->context != RAFT_VOTE_TRANSFER) {
        return 0;
    }
    if (message->term > r->hard.term) {
        raft_become_follower(r, message->term, 0, 0);
    }

    uint32_t node = raft_node_of(r, message->from, message->from_node);
    bool free_to_vote = r->hard.vote == 0 || r->hard.vote == message->from;
    if (message->term < r->hard.term || !free_to_vote || !up_to_date(r, message)) {
        raft_send(r, out, RAFT_VOTE_REPLY, message->from, node)->reject = true;
        return 0;
    }
    if (r->hard.vote == 0) {
        r->hard.vote = message->from;
        r->change.hard = true;
    }
    raft_become_follower(r, r->hard.term, 0, 0);
    r->pending_replies.vote_to = message->from;
    r->pending_replies.vote_node = node;
    return 0;
}

int raft_on_vote_reply(struct raft *r, const struct raft_message *message) {
    if (!raft_config_find(raft_chain_effective(&r->chain), message->from)) {
        return 0;
    }
    if (message->term > r->hard.term) {
        raft_become_follower(r, message->term, 0, 0);
        return 0;
    }
    if (r->role != RAFT_CANDIDATE || !r->votes_requested || message->term != r->hard.term || message->reject) {
        return 0;
    }
    if (!count_vote(r, message->from)) {
        return 0;
    }
    return become_leader(r);
}

/* Thesis §3.10: skips the pre-vote, because the leader itself requested the election. */
int raft_on_timeout_now(struct raft *r, const struct raft_message *message) {
    bool from_leader = r->role == RAFT_FOLLOWER && message->from == r->leader && message->term == r->hard.term;
    if (!from_leader || !raft_config_voter(raft_chain_effective(&r->chain), r->self)) {
        return 0;
    }
    raft_set_role(r, RAFT_PRECANDIDATE);
    r->leader = 0;
    r->leader_node = 0;
    r->trust = false;
    become_candidate(r);
    r->transferring = true;
    return 0;
}
