/*
 * The leader: sends entries, heartbeats and snapshots, advances the commit index, and transfers leadership (§5.3,
 * thesis §10.2).
 */
#include "crypto/majority.h"
#include "node/raft/raft_internal.h"

#include "crypto/minmax.h"

#define BEATS_DOUBLED_MAX 3 /* times that the interval between unanswered heartbeats doubles */
#define RESEND_PAUSE_MS 8u  /* doubles with each resend that brings no progress */
#define RESENDS_MAX 8       /* from here on the pause is constant, and only one entry is sent */

bool raft_own_term_committed(const struct raft *r) {
    return r->role == RAFT_LEADER && raft_log_term(&r->log, r->commit) == r->hard.term;
}

/* ---- replies ----------------------------------------------------------------------------------------------------- */

/*
 * Returns the sender of a reply to this leader, or NULL if the reply is stale or the sender unknown. A higher term
 * makes this replica a follower.
 */
static struct raft_peer *replying_peer(struct raft *r, const struct raft_message *message) {
    if (!raft_config_find(raft_chain_effective(&r->chain), message->from)) {
        return NULL; /* a removed replica's term must not depose the leader either */
    }
    if (message->term > r->hard.term) {
        raft_become_follower(r, message->term, 0, 0);
        return NULL;
    }
    if (r->role != RAFT_LEADER || message->term != r->hard.term) {
        return NULL;
    }
    struct raft_peer *peer = raft_peer_find(r, message->from);
    CHECK(peer);
    return peer;
}

static bool plausible_reply(const struct raft *r, const struct raft_message *message) {
    uint64_t last = raft_log_last(&r->log);
    return message->context <= r->round && message->index <= last && message->commit <= last;
}

static void note_contact(struct raft *r, struct raft_peer *peer, const struct raft_message *message) {
    CHECK(message->context <= r->round);
    peer->contact_ms = r->now_ms;
    if (peer->beats > 0) {
        uint64_t due_ms = r->now_ms + r->timing.heartbeat_ms;
        peer->beats = 0;
        peer->beat_ms = 0;
        r->heartbeat_due_ms = MIN(due_ms, r->heartbeat_due_ms);
    }
    if (message->context > peer->round) {
        peer->round = message->context;
    }
    if (message->commit > peer->commit_known) {
        peer->commit_known = message->commit;
    }
    if (message->context >= peer->missing_round) {
        peer->missing = message->missing;
    }
}

/* The first loss is repaired at once. Further ones mean that the replica refuses entries, as it does on a full disk. */
static void pause_resend(const struct raft *r, struct raft_peer *peer) {
    if (peer->resends < RESENDS_MAX) {
        peer->resends++;
    }
    peer->lost_ms = (uint16_t)r->now_ms;
}

static void peer_rejected(struct raft *r, struct raft_peer *peer, const struct raft_message *message) {
    if (message->index < peer->match || peer->state == RAFT_PEER_SNAPSHOT) {
        return; /* a stale rejection */
    }
    uint64_t at = raft_log_find_term(&r->log, message->index, message->log_term);
    uint64_t next = MAX(at, peer->match) + 1;
    if (peer->state == RAFT_PEER_PROBE && next >= peer->next) {
        return; /* it rejects an earlier probe, and the current one need not be sent twice */
    }
    if (peer->state == RAFT_PEER_REPLICATE) {
        pause_resend(r, peer);
    }
    raft_peer_probe(peer, MIN(next, peer->next));
}

int raft_on_append_reply(struct raft *r, const struct raft_message *message) {
    struct raft_peer *peer = replying_peer(r, message);
    if (!peer) {
        return 0;
    }
    if (!plausible_reply(r, message)) {
        return ERR_PROTOCOL;
    }
    note_contact(r, peer, message);
    if (message->reject) {
        peer_rejected(r, peer, message);
    } else {
        raft_peer_accepted(peer, message->index, r->log.base_index);
    }
    return 0;
}

/*
 * The reply to round mark_round shows the fate of all earlier messages. A lost append is resent from the follower's
 * position. An empty append queries the follower if its acknowledgement was lost or still waits for its disk, or if it
 * has restarted and must verify its log again.
 */
int raft_on_heartbeat_reply(struct raft *r, const struct raft_message *message) {
    struct raft_peer *peer = replying_peer(r, message);
    if (!peer) {
        return 0;
    }
    if (!plausible_reply(r, message)) {
        return ERR_PROTOCOL;
    }

    note_contact(r, peer, message);
    if (peer->state != RAFT_PEER_REPLICATE) {
        return 0;
    }
    if (message->index < peer->match) {
        peer->poke = true;
    }
    if (peer->mark_round != 0 && message->context >= peer->mark_round) {
        peer->mark_round = 0;
        uint64_t held = MAX(message->index, peer->match);
        if (held < peer->mark) {
            pause_resend(r, peer);
            raft_peer_replicate(peer);
            peer->next = held + 1;
        }
        if (peer->match < peer->mark) {
            peer->poke = true;
        }
    }
    return 0;
}

/*
 * Replies in flight still report the missing state from before the snapshot, so a new round is started to exclude them.
 * Resetting commit_known keeps the group active until the replica replies.
 */
static void refresh_missing_state(struct raft *r, struct raft_peer *peer) {
    raft_round_begin(r);
    peer->missing_round = r->round;
    peer->missing = RAFT_INTACT;
    peer->fed = false;
    peer->commit_known = 0;
}

void raft_on_snapshot_sent(struct raft *r, uint64_t replica, uint64_t index, bool ok) {
    if (r->role != RAFT_LEADER) {
        return;
    }
    struct raft_peer *peer = raft_peer_find(r, replica);
    if (!peer) {
        return;
    }
    CHECK(index <= r->commit);
    refresh_missing_state(r, peer);
    if (peer->state != RAFT_PEER_SNAPSHOT) {
        return;
    }
    uint64_t held = peer->match;
    if (ok) {
        held = MAX(held, index);
    }
    raft_peer_probe(peer, held + 1);
    peer->probe_sent = !ok; /* after a failure, wait for the next heartbeat before requesting another */
}

void raft_on_unreachable(struct raft *r, uint32_t node) {
    for (size_t i = 0; i < r->peer_count; i++) {
        struct raft_peer *peer = &r->peers[i];
        if (peer->node == node && peer->state == RAFT_PEER_REPLICATE) {
            raft_peer_probe(peer, peer->match + 1);
            peer->probe_sent = true; /* wait for the next heartbeat, so that a dead link is not flooded */
        }
    }
}

/* ---- time ------------------------------------------------------------------------------------------------------- */

static bool is_reachable(const struct raft *r, const struct raft_peer *peer) {
    return !r->nodes || raft_nodes_alive(r->nodes, peer->node);
}

/* The replica has the whole log and intact state, and has confirmed that all entries are committed. */
static bool at_rest(const struct raft *r, const struct raft_peer *peer) {
    uint64_t last = raft_log_last(&r->log);
    return peer->state == RAFT_PEER_REPLICATE && peer->match == last && peer->commit_known == last &&
           peer->missing == RAFT_INTACT;
}

bool raft_peer_active(const struct raft *r, const struct raft_peer *peer) {
    bool has_responded = raft_ms_since(r, peer->contact_ms) < r->timing.election_max_ms;
    return is_reachable(r, peer) && (has_responded || (r->nodes && at_rest(r, peer)));
}

static const struct raft_peer *peer_of(const struct raft *r, uint64_t id) {
    const struct raft_peer *peer = raft_peer_find(r, id);
    CHECK(peer);
    return peer;
}

static bool is_reachable_replica(void *ctx, uint64_t id) {
    const struct raft *r = ctx;
    return id == r->self || is_reachable(r, peer_of(r, id));
}

static bool responded_recently(void *ctx, uint64_t id) {
    const struct raft *r = ctx;
    if (id == r->self) {
        return true;
    }
    const struct raft_peer *peer = peer_of(r, id);
    if (!r->nodes) {
        return raft_peer_active(r, peer);
    }
    uint64_t since_ms = raft_nodes_since_ms(r->nodes, peer->node);
    return is_reachable(r, peer) || r->now_ms < since_ms + r->timing.election_min_ms;
}

/* Steps down unless a quorum has responded recently (thesis §6.2). Followers that trust this node run no timer, so it
 * then sends a pre-vote, which shows them at once that they have no leader. */
static int check_quorum(struct raft *r, struct raft_update *out) {
    if (raft_config_quorum_without(raft_chain_effective(&r->chain), r->tombstoned, responded_recently, r)) {
        return 0;
    }
    raft_become_follower(r, r->hard.term, 0, 0);
    if (!r->nodes) {
        return 0;
    }
    return raft_campaign(r, out);
}

/*
 * Sessions lose no messages, so an unanswered heartbeat is still queued at a peer that is already overloaded. The
 * interval therefore doubles. It is capped in case the heartbeat was lost after all.
 */
static void pause_beats(const struct raft *r, struct raft_peer *peer) {
    peer->beat_ms = r->now_ms + ((uint64_t)r->timing.heartbeat_ms << peer->beats);
    if (r->nodes && peer->beats < BEATS_DOUBLED_MAX) {
        peer->beats++;
    }
}

static void schedule_heartbeat(struct raft *r, struct raft_peer *peer) {
    pause_beats(r, peer);
    peer->want_heartbeat = true;
    if (peer->state == RAFT_PEER_PROBE && peer->probe_sent) {
        peer->probe_sent = false;
        peer->probe_bare = true;
    }
    if (peer->state == RAFT_PEER_REPLICATE && peer->mark_round == 0) {
        peer->mark = peer->next - 1;
        peer->mark_round = r->round;
    }
}

int raft_leader_tick(struct raft *r, struct raft_update *out) {
    CHECK(r->role == RAFT_LEADER);
    if (r->peer_count == 0 || r->now_ms < r->heartbeat_due_ms) {
        return 0;
    }
    TRY(check_quorum(r, out));
    if (r->role != RAFT_LEADER) {
        return 0;
    }
    if (r->now_ms >= r->transfer_ms) {
        r->transfer_to = 0; /* the transfer has timed out; continue as leader */
    }

    uint64_t next_ms = UINT64_MAX;
    raft_round_begin(r);
    for (size_t i = 0; i < r->peer_count; i++) {
        struct raft_peer *peer = &r->peers[i];
        bool idle = r->nodes && r->reads.waiting == 0 && at_rest(r, peer);
        if (!is_reachable(r, peer) || idle) {
            continue;
        }
        if (r->now_ms >= peer->beat_ms) {
            schedule_heartbeat(r, peer);
        }
        next_ms = MIN(peer->beat_ms, next_ms);
    }
    if (next_ms == UINT64_MAX) {
        next_ms = r->now_ms + r->timing.heartbeat_ms;
    }
    r->heartbeat_due_ms = next_ms;
    return 0;
}

int raft_on_node(struct raft *r, const struct raft_event *event, struct raft_update *out) {
    uint32_t node = event->liveness.node;
    bool alive = event->liveness.alive;
    if (r->role != RAFT_LEADER) {
        bool suspected = r->nodes && !alive && r->leader != 0 && r->leader_node == node;
        if (suspected && r->early_retry_ms == 0) {
            raft_wake_soon(r); /* only once: each repeated event would postpone the election */
        }
        return 0;
    }
    if (!alive) {
        if (!event->liveness.stayed) {
            raft_on_unreachable(r, node);
        }
        return check_quorum(r, out);
    }

    for (size_t i = 0; i < r->peer_count; i++) {
        struct raft_peer *peer = &r->peers[i];
        if (event->liveness.stayed && at_rest(r, peer)) {
            continue; /* it cannot have lost a message that it still needs */
        }
        if (peer->node == node && peer->state == RAFT_PEER_REPLICATE) {
            raft_peer_probe(peer, peer->match + 1);
        } else if (peer->node == node && peer->state == RAFT_PEER_PROBE) {
            peer->probe_sent = false;
        }
    }
    return 0;
}

static bool quiescent(struct raft *r) {
    uint64_t last = raft_log_last(&r->log);
    bool done = r->commit == last && r->durable.index == last && raft_leader_settled(r);
    if (!r->nodes || !done || r->reads.count > r->reads.completed) {
        return false;
    }
    for (size_t i = 0; i < r->peer_count; i++) {
        const struct raft_peer *peer = &r->peers[i];
        if (is_reachable(r, peer) && !at_rest(r, peer)) {
            return false;
        }
    }
    return raft_config_quorum_without(raft_chain_effective(&r->chain), r->tombstoned, is_reachable_replica, r);
}

void raft_leader_rest(struct raft *r) {
    if (quiescent(r)) {
        r->heartbeat_due_ms = UINT64_MAX;
        raft_peers_free_windows(r);
    } else if (r->heartbeat_due_ms == UINT64_MAX) {
        r->heartbeat_due_ms = r->now_ms + r->timing.heartbeat_ms;
    }
}

/* ---- leadership transfer ----------------------------------------------------------------------------------------- */

bool raft_leader_settled(const struct raft *r) {
    const struct raft_config *config = raft_chain_effective(&r->chain);
    return r->transfer_to == 0 && config == &r->chain.committed->config && !raft_config_joint(config) &&
           raft_own_term_committed(r);
}

/* The target's next write waits for the one in progress. */
static void renew_transfer_deadline(struct raft *r) {
    r->transfer_ms = r->now_ms + r->timing.election_max_ms + 2 * (uint64_t)r->sync_ms;
}

int raft_on_transfer(struct raft *r, uint64_t to) {
    if (r->role != RAFT_LEADER) {
        return ERR_NOT_LEADER;
    }
    if (r->transfer_to != 0 || !raft_own_term_committed(r)) {
        return ERR_BUSY;
    }
    if (r->missing == RAFT_INTACT && !raft_leader_settled(r)) {
        return ERR_BUSY;
    }
    if (to == r->self || !raft_config_voter(raft_chain_effective(&r->chain), to)) {
        return ERR_INVALID;
    }
    r->transfer_to = to;
    r->transfer_sent = false;
    renew_transfer_deadline(r);
    return 0;
}

static void send_timeout_now(struct raft *r, const struct raft_peer *peer, struct raft_update *out) {
    (void)raft_send(r, out, RAFT_TIMEOUT_NOW, peer->id, peer->node);
    r->transfer_sent = true;
    r->lease_void = true; /* this message overrides leader stickiness, however late it arrives */
}

int raft_on_resign(struct raft *r, uint64_t to, struct raft_update *out) {
    if (r->role != RAFT_LEADER) {
        return ERR_NOT_LEADER;
    }
    if (to == r->self || !raft_config_voter(raft_chain_effective(&r->chain), to)) {
        return ERR_INVALID;
    }
    send_timeout_now(r, peer_of(r, to), out);
    raft_become_follower(r, r->hard.term, 0, 0);
    return 0;
}

bool raft_leader_must_resign(const struct raft *r) {
    const struct raft_config *config = raft_chain_effective(&r->chain);
    return r->role == RAFT_LEADER && config == &r->chain.committed->config && !raft_config_joint(config) &&
           !raft_config_voter(config, r->self);
}

/* Steps down and makes the most up-to-date reachable voter campaign, so that the group need not wait for a timeout. */
void raft_leader_resign(struct raft *r, struct raft_update *out) {
    const struct raft_peer *best = NULL;
    for (size_t i = 0; i < r->peer_count; i++) {
        const struct raft_peer *peer = &r->peers[i];
        bool voter = raft_config_voter(raft_chain_effective(&r->chain), peer->id);
        if (voter && is_reachable(r, peer) && (!best || peer->match > best->match)) {
            best = peer;
        }
    }
    if (best) {
        send_timeout_now(r, best, out);
    }
    raft_become_follower(r, r->hard.term, 0, 0);
}

/* ---- commit ----------------------------------------------------------------------------------------------------- */

static uint64_t match_of(const struct raft *r, uint64_t id) {
    if (id == r->self) {
        return r->durable.index; /* the leader counts only its durable entries, too (thesis §10.2.1) */
    }
    return peer_of(r, id)->match;
}

/* The largest index that a majority of the voters with this flag hold durably. */
static uint64_t half_match(const struct raft *r, const struct raft_config *config, unsigned flag) {
    uint64_t sorted[RAFT_REPLICAS_MAX]; /* descending */
    unsigned count = 0;
    bool alone = raft_config_sole_survivor(config, flag, r->tombstoned);
    for (uint32_t i = 0; i < config->count; i++) {
        if (!(config->replicas[i].flags & flag)) {
            continue;
        }
        uint64_t id = config->replicas[i].id;
        uint64_t match = UINT64_MAX;
        if (!alone || id != r->tombstoned) {
            match = match_of(r, id);
        }
        unsigned at = count++;
        while (at > 0 && sorted[at - 1] < match) {
            sorted[at] = sorted[at - 1];
            at--;
        }
        sorted[at] = match;
    }
    return count == 0 ? UINT64_MAX : sorted[majority_of(count) - 1];
}

static void advance_commit(struct raft *r) {
    const struct raft_config *config = raft_chain_effective(&r->chain);
    uint64_t new_half = half_match(r, config, RAFT_VOTER);
    uint64_t old_half = half_match(r, config, RAFT_VOTER_OLD);
    uint64_t index = MIN(new_half, old_half);
    CHECK(index <= raft_log_last(&r->log));
    if (index <= r->commit || raft_log_term(&r->log, index) != r->hard.term) {
        return; /* §5.4.2: only entries of the current term are committed by counting */
    }
    for (uint64_t i = r->commit + 1; i <= index; i++) {
        uint32_t size = raft_log_at(&r->log, i)->size;
        CHECK(r->pending_bytes >= size);
        r->pending_bytes -= size;
    }
    raft_set_commit(r, index);
}

int raft_leader_settle(struct raft *r) {
    CHECK(r->role == RAFT_LEADER);
    advance_commit(r);
    const struct raft_config *config = raft_chain_effective(&r->chain);
    bool may_leave = !r->stays_joint || r->leave_index == config->index;
    if (raft_config_joint(config) && config->index <= r->commit && raft_own_term_committed(r) && may_leave) {
        struct raft_config final;
        raft_config_leave(config, &final);
        TRY(raft_append_config(r, &final));
        advance_commit(r);
    }
    raft_reads_settle(r);
    return 0;
}

/* ---- sending ---------------------------------------------------------------------------------------------------- */

/*
 * An active replica gets one snapshot at a time, from a leader with intact state. RAFT_EV_SNAPSHOT_SENT permits the
 * next.
 */
static bool may_get_snapshot(const struct raft *r, const struct raft_peer *peer) {
    return r->missing == RAFT_INTACT && !peer->fed && raft_peer_active(r, peer);
}

static void request_snapshot(const struct raft *r, struct raft_peer *peer, struct raft_update *out) {
    if (may_get_snapshot(r, peer)) {
        raft_peer_snapshot(peer);
        CHECK(out->snapshot_count < RAFT_REPLICAS_MAX);
        out->snapshot_to[out->snapshot_count++] = peer->id;
    }
}

/* The replica has the log but not the state. It gets a snapshot while its appends continue. */
static void send_snapshot_beside_log(const struct raft *r, struct raft_peer *peer, struct raft_update *out) {
    if (peer->missing != RAFT_INTACT && peer->state == RAFT_PEER_REPLICATE && may_get_snapshot(r, peer)) {
        peer->fed = true;
        CHECK(out->snapshot_count < RAFT_REPLICAS_MAX);
        out->snapshot_to[out->snapshot_count++] = peer->id;
    }
}

static uint32_t count_for_append(const struct raft *r, uint64_t from, uint32_t count_max, size_t *ret_bytes) {
    uint32_t count = 0;
    size_t bytes = 0;
    while (count < count_max) {
        const struct raft_entry *entry = raft_log_at(&r->log, from + count);
        if (!entry || (count > 0 && bytes + entry->size > RAFT_APPEND_BYTES_MAX)) {
            break;
        }
        bytes += entry->size;
        count++;
    }
    *ret_bytes = bytes;
    return count;
}

/* Returns how many entries the next append may carry. Heartbeats continue during a pause, so it needs no timer. */
static uint32_t entries_allowed(const struct raft *r, const struct raft_peer *peer) {
    /* `lost_ms` keeps only the low 16 bits of the time, so the difference must wrap in the same way. */
    if (peer->resends > 1 && (uint16_t)(r->now_ms - peer->lost_ms) < RESEND_PAUSE_MS << peer->resends) {
        return 0;
    }
    if (peer->resends < RESENDS_MAX) {
        return RAFT_APPEND_ENTRIES_MAX;
    }
    return peer->next == peer->match + 1 ? 1 : 0;
}

static bool can_send_entries(const struct raft *r, struct raft_peer *peer) {
    if (peer->next > raft_log_last(&r->log) || entries_allowed(r, peer) == 0) {
        return false;
    }
    return raft_peer_window_open(peer);
}

static void send_append(struct raft *r, struct raft_peer *peer, bool bare, struct raft_update *out) {
    uint64_t previous = peer->next - 1;
    CHECK(previous >= r->log.base_index);
    struct raft_message *message = raft_send(r, out, RAFT_APPEND, peer->id, peer->node);
    message->index = previous;
    message->log_term = raft_log_term(&r->log, previous);
    message->commit = r->commit;
    message->context = r->round;
    size_t bytes = 0;
    if (!bare) {
        message->entry_count = count_for_append(r, peer->next, entries_allowed(r, peer), &bytes);
    }
    if (message->entry_count > 0) {
        message->entries = &r->log.slots[r->log.head + (size_t)(previous - r->log.base_index)];
    }

    uint64_t last = previous + message->entry_count;
    uint64_t visible = MIN(last, r->commit);
    if (visible > peer->commit_sent) {
        peer->commit_sent = visible;
    }
    peer->poke = false;
    if (peer->state == RAFT_PEER_PROBE) {
        peer->probe_sent = true;
        peer->mark = last;
    } else if (message->entry_count > 0) {
        peer->next = last + 1;
        raft_peer_sent(peer, last, bytes);
    }
}

static void send_heartbeat(struct raft *r, struct raft_peer *peer, uint64_t visible, struct raft_update *out) {
    CHECK(visible <= peer->match && visible <= r->commit);
    struct raft_message *message = raft_send(r, out, RAFT_HEARTBEAT, peer->id, peer->node);
    message->commit = visible;
    message->context = r->round;
    if (visible > peer->commit_sent) {
        peer->commit_sent = visible;
    }
    peer->want_heartbeat = false;
}

/* Returns how many appends were sent. */
static unsigned send_entries(struct raft *r, struct raft_peer *peer, struct raft_update *out) {
    if (peer->state == RAFT_PEER_SNAPSHOT || (peer->state == RAFT_PEER_PROBE && peer->probe_sent)) {
        return 0;
    }
    if (peer->next - 1 < r->log.base_index) {
        request_snapshot(r, peer, out);
        return 0;
    }
    if (peer->state == RAFT_PEER_PROBE) {
        send_append(r, peer, peer->probe_bare, out);
        return 1;
    }

    unsigned sent = 0;
    while (sent < RAFT_SENDS_MAX && can_send_entries(r, peer)) {
        send_append(r, peer, false, out);
        sent++;
    }
    if (sent == 0 && peer->poke) {
        send_append(r, peer, true, out);
        sent++;
    }
    return sent;
}

void raft_leader_send(struct raft *r, struct raft_update *out) {
    CHECK(r->role == RAFT_LEADER);
    for (size_t i = 0; i < r->peer_count; i++) {
        struct raft_peer *peer = &r->peers[i];
        unsigned sent = send_entries(r, peer, out);
        send_snapshot_beside_log(r, peer, out);
        uint64_t visible = MIN(peer->match, r->commit);
        bool has_new_commit = sent == 0 && visible > peer->commit_sent; /* send a new commit index without delay */
        if (peer->want_heartbeat || has_new_commit) {
            send_heartbeat(r, peer, visible, out);
        }
        if (peer->id == r->transfer_to && !r->transfer_sent && peer->match == raft_log_last(&r->log)) {
            send_timeout_now(r, peer, out);
            renew_transfer_deadline(r); /* One more entry would cost the target the election that it now begins. */
        }
    }
}
