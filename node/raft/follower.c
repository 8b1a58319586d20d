/*
 * The follower: handles entries, heartbeats and snapshots from a leader (§5.3, §7), and sends votes and
 * acknowledgements once they are durable.
 *
 * `verified` is the index up to which the log is known to match that of the current term's leader. It starts at the
 * local commit index, because every later leader has the committed entries (§5.4.3), and advances when an append
 * matches. The leader's commit index is accepted only up to `verified`, so a heartbeat can never commit a leftover
 * entry of an older leader.
 */
#include "node/raft/raft_internal.h"

#include "crypto/minmax.h"

static int check_entries(const struct raft_message *message) {
    uint64_t term = message->log_term;
    size_t bytes = 0;
    for (uint32_t i = 0; i < message->entry_count; i++) {
        const struct raft_entry *entry = message->entries[i];
        if (entry->index != message->index + 1 + i) {
            return ERR_PROTOCOL;
        }
        if (entry->term < term || entry->term > message->term || entry->term == 0) {
            return ERR_PROTOCOL;
        }
        if (entry->kind > RAFT_ENTRY_CONFIG || entry->size > RAFT_ENTRY_MAX) {
            return ERR_PROTOCOL;
        }
        struct raft_config config;
        if (entry->kind == RAFT_ENTRY_CONFIG && raft_config_from_entry(entry, &config) != 0) {
            return ERR_PROTOCOL;
        }
        term = entry->term;
        bytes += entry->size;
    }
    if (bytes > RAFT_APPEND_BYTES_MAX && message->entry_count > 1) {
        return ERR_PROTOCOL;
    }
    return 0;
}

/* A correct leader never contradicts committed entries, or entries that it has already sent in its term. */
static int check_against_log(const struct raft *r, const struct raft_message *message) {
    uint64_t base = r->log.base_index;
    uint64_t fixed = r->commit;
    if (message->term == r->hard.term) {
        fixed = MAX(fixed, r->verified);
    }
    CHECK(fixed <= raft_log_last(&r->log));
    if (message->index >= base && message->index <= fixed &&
        !raft_log_matches(&r->log, message->index, message->log_term)) {
        return ERR_PROTOCOL;
    }
    for (uint32_t i = 0; i < message->entry_count && message->entries[i]->index <= fixed; i++) {
        const struct raft_entry *entry = message->entries[i];
        if (entry->index >= base && !raft_log_matches(&r->log, entry->index, entry->term)) {
            return ERR_PROTOCOL;
        }
    }
    return 0;
}

static int check_append(const struct raft *r, const struct raft_message *message) {
    if (message->entry_count > RAFT_APPEND_ENTRIES_MAX || message->index > RAFT_INDEX_MAX ||
        message->log_term > message->term) {
        return ERR_PROTOCOL;
    }
    TRY(check_entries(message));
    if (message->term < r->hard.term) {
        return 0;
    }
    return check_against_log(r, message);
}

/* A term has at most one leader (§5.2). */
static bool rival_leader(const struct raft *r, const struct raft_message *message) {
    return message->term == r->hard.term && r->leader != 0 && r->leader != message->from;
}

static void follow_leader(struct raft *r, const struct raft_message *message) {
    CHECK(message->term >= r->hard.term);
    uint32_t node = raft_node_of(r, message->from, message->from_node);
    raft_become_follower(r, message->term, message->from, node);
    r->trust = r->nodes && raft_nodes_alive(r->nodes, node);
    r->contact_ms = r->now_ms;
    if (r->verified < r->commit) {
        r->verified = r->commit;
    }
}

/*
 * The rejection carries the index to retry after. It is at most the last local entry, and skips whole terms that the
 * leader cannot have (the optimisation at the end of §5.3).
 */
static void reject_append(struct raft *r, const struct raft_message *message, struct raft_update *out) {
    uint64_t last = raft_log_last(&r->log);
    CHECK(message->index > r->commit);
    uint64_t hint = raft_log_find_term(&r->log, MIN(message->index - 1, last), message->log_term);
    if (hint < r->commit) {
        hint = r->commit;
    }
    struct raft_message *reply = raft_send(r, out, RAFT_APPEND_REPLY, message->from, r->leader_node);
    reply->reject = true;
    reply->index = hint;
    reply->log_term = raft_log_term(&r->log, hint);
    reply->context = message->context;
    reply->missing = (uint8_t)raft_missing_reported(r);
}

static void truncate_log(struct raft *r, uint64_t from) {
    CHECK(from > r->commit);
    CHECK(from > r->verified);
    raft_log_truncate(&r->log, from);
    raft_durable_truncate(&r->durable, from - 1);
    if (raft_chain_truncate(&r->chain, from)) {
        r->change.config = true;
    }
    r->change.append_from = from;
}

static int take_entry(struct raft *r, struct raft_entry *entry) {
    if (entry->kind != RAFT_ENTRY_CONFIG) {
        return raft_append(r, raft_entry_ref(entry), NULL);
    }
    struct raft_config config;
    int rc = raft_config_from_entry(entry, &config);
    CHECK(rc == 0); /* check_entries has validated it */
    return raft_append(r, raft_entry_ref(entry), &config);
}

static int take_entries(struct raft *r, const struct raft_message *message) {
    for (uint32_t i = 0; i < message->entry_count; i++) {
        struct raft_entry *entry = message->entries[i];
        if (entry->index <= r->verified || raft_log_matches(&r->log, entry->index, entry->term)) {
            continue;
        }
        if (entry->index <= raft_log_last(&r->log)) {
            truncate_log(r, entry->index);
        }
        TRY(take_entry(r, entry));
    }
    return 0;
}

static void accept_commit(struct raft *r, uint64_t commit) {
    uint64_t trusted = MIN(commit, r->verified);
    if (trusted > r->commit) {
        raft_set_commit(r, trusted);
    }
}

/* Schedules an acknowledgement up to `need`. raft_send_durable_replies sends it as the entries become durable. */
static void owe_ack(struct raft *r, uint64_t to, uint32_t node, uint64_t need, uint64_t context) {
    struct raft_pending_replies *pending = &r->pending_replies;
    bool owes_more = pending->ack_to == to && pending->ack_need > need;
    pending->ack_to = to;
    pending->ack_node = node;
    if (!owes_more) {
        pending->ack_need = need;
    }
    pending->ack_context = MAX(context, pending->ack_context);
}

int raft_on_append(struct raft *r, const struct raft_message *message, struct raft_update *out) {
    if (check_append(r, message) != 0) {
        return ERR_PROTOCOL;
    }
    if (rival_leader(r, message)) {
        return ERR_PROTOCOL;
    }
    if (message->term < r->hard.term) { /* the reply's term informs a deposed leader */
        const uint32_t node = raft_node_of(r, message->from, message->from_node);
        struct raft_message *reply = raft_send(r, out, RAFT_APPEND_REPLY, message->from, node);
        reply->reject = true;
        return 0;
    }

    follow_leader(r, message);
    if (message->index > r->verified && !raft_log_matches(&r->log, message->index, message->log_term)) {
        reject_append(r, message, out);
        return 0;
    }
    TRY(take_entries(r, message));
    uint64_t matched = message->index + message->entry_count;
    if (matched > r->verified) {
        r->verified = matched;
    }
    accept_commit(r, message->commit);
    owe_ack(r, message->from, r->leader_node, matched, message->context);
    return 0;
}

int raft_on_heartbeat(struct raft *r, const struct raft_message *message, struct raft_update *out) {
    if (rival_leader(r, message)) {
        return ERR_PROTOCOL;
    }
    if (message->term >= r->hard.term) {
        follow_leader(r, message);
        accept_commit(r, message->commit);
    }
    struct raft_message *reply =
        raft_send(r, out, RAFT_HEARTBEAT_REPLY, message->from, raft_node_of(r, message->from, message->from_node));
    if (message->term == r->hard.term) {
        reply->context = message->context;
        reply->index = r->verified;
        reply->commit = r->commit;
        reply->missing = (uint8_t)raft_missing_reported(r);
    }
    return 0;
}

/* ---- missing state ----------------------------------------------------------------------------------------------- */

/* A replica whose snapshot is about to become its state needs no further one. */
enum raft_missing raft_missing_reported(const struct raft *r) {
    if (r->install_index != 0 || r->restore_index != 0) {
        return RAFT_INTACT;
    }
    if (raft_chain_base(&r->chain)->count == 0) {
        return RAFT_EMPTY;
    }
    return (enum raft_missing)r->missing;
}

/*
 * Reports missing state to the leader at once. If that message is lost, the next heartbeat reply repeats it. The
 * replica keeps its election timer running, so the group does not stay idle.
 */
int raft_on_missing(struct raft *r, enum raft_missing missing, uint64_t index, struct raft_update *out) {
    CHECK(missing <= RAFT_EMPTY);
    CHECK(missing != RAFT_INTACT || (index >= r->log.base_index && index <= r->commit));
    r->missing = (uint8_t)missing;
    r->restore_index = 0;
    r->applied = missing == RAFT_INTACT ? index : r->log.base_index;
    if (missing != RAFT_INTACT && r->role == RAFT_FOLLOWER && r->leader != 0) {
        struct raft_message *message = raft_send(r, out, RAFT_HEARTBEAT_REPLY, r->leader, r->leader_node);
        message->index = r->verified;
        message->commit = r->commit;
        message->missing = (uint8_t)missing;
        r->trust = false;
        raft_draw_timeout(r);
    }
    return 0;
}

/* ---- snapshots --------------------------------------------------------------------------------------------------- */

static int install(struct raft *r, uint64_t index, uint64_t term, const struct raft_config *config) {
    CHECK(index > r->commit);
    struct raft_chain chain;
    TRY(raft_chain_init(&chain, config));
    struct raft_link *only = chain.committed;
    TAILQ_REMOVE(&chain.links, only, links);
    raft_chain_release(&r->chain);
    TAILQ_INSERT_TAIL(&r->chain.links, only, links);
    r->chain.committed = only;

    raft_log_reset(&r->log, index, term);
    raft_durable_reset(&r->durable);
    r->commit = index;
    r->missing = RAFT_INTACT;
    r->restore_index = 0;
    r->install_index = index;
    r->verified = index;
    r->pending_replies.ack_need = 0;
    r->change.install = true;
    r->change.config = true;
    if (r->role != RAFT_FOLLOWER) { /* votes were counted under another configuration */
        raft_become_follower(r, r->hard.term, 0, 0);
    }
    return 0;
}

/*
 * A snapshot is committed state, regardless of its sender and term: no later leader can contradict it (§5.4.3). The
 * local log therefore decides on its use, not the sender's term:
 *
 * - If commit >= index, the snapshot adds nothing.
 * - If the log holds (index, term), it matches the snapshot up to there. Its later entries may have been acknowledged
 *   to a newer leader and must be kept, so only the commit index advances.
 * - Otherwise the local entry at index, if there is one, contradicts a committed entry. Neither it nor any later entry
 *   can ever be committed, so discarding the whole log is safe.
 *
 * A replica with missing state restores any snapshot from which its log continues. One from before the log's base is
 * useless, because the entries in between are gone.
 */
int raft_on_snapshot(struct raft *r, const struct raft_event *event) {
    uint64_t index = event->snapshot.index;
    uint64_t term = event->snapshot.term;
    uint64_t leader_term = event->snapshot.leader_term;
    const struct raft_config *config = event->snapshot.config;
    bool sane = index > 0 && index <= RAFT_INDEX_MAX && term <= leader_term && leader_term <= RAFT_TERM_MAX &&
                config->index <= index && raft_config_check(config) == 0;
    bool held = index <= r->commit || raft_log_matches(&r->log, index, term);
    bool contradicts_leader = !held && leader_term <= r->hard.term && index <= r->verified;
    if (!sane || contradicts_leader) {
        return ERR_PROTOCOL;
    }
    if (leader_term > r->hard.term) {
        raft_become_follower(r, leader_term, 0, 0);
    }

    bool needs_state = r->missing != RAFT_INTACT && r->restore_index == 0;
    if (needs_state && raft_log_matches(&r->log, index, term) && (index <= r->commit || r->role != RAFT_LEADER)) {
        r->restore_index = index;
        r->change.restore = true;
    }
    if (r->role == RAFT_LEADER) {
        return held ? 0 : ERR_PROTOCOL; /* a leader's log holds all committed entries (§5.4.3) */
    }
    if (!held) {
        TRY(install(r, index, term, config));
    } else if (index > r->commit) {
        raft_set_commit(r, index);
    }
    if (r->verified < r->commit) {
        r->verified = r->commit;
    }
    owe_ack(r, event->snapshot.from, raft_node_of(r, event->snapshot.from, event->snapshot.from_node), index, 0);
    return 0;
}

/*
 * Sends the vote and the acknowledgement that have become durable. Partial progress is acknowledged too, and the
 * acknowledgement stays pending until all of it is durable.
 */
void raft_send_durable_replies(struct raft *r, struct raft_update *out) {
    struct raft_pending_replies *pending = &r->pending_replies;
    if (!raft_durable_hard(&r->durable)) {
        return;
    }
    if (pending->vote_to != 0) {
        CHECK(r->hard.vote == pending->vote_to);
        (void)raft_send(r, out, RAFT_VOTE_REPLY, pending->vote_to, pending->vote_node);
        pending->vote_to = 0;
    }
    if (pending->ack_to == 0) {
        return;
    }

    uint64_t match = MIN(r->verified, r->durable.index);
    if (match >= pending->ack_need || match > pending->ack_sent) {
        struct raft_message *reply = raft_send(r, out, RAFT_APPEND_REPLY, pending->ack_to, pending->ack_node);
        reply->index = match;
        reply->context = pending->ack_context;
        reply->commit = r->commit;
        reply->missing = (uint8_t)raft_missing_reported(r);
        pending->ack_sent = match;
        if (match >= pending->ack_need) {
            pending->ack_to = 0;
        }
    }
}
