/*
 * The step function: one event in, one update out. Most events are handled in the file of their subject. This file has
 * the shared parts: time, role transitions, appending, and assembling the update.
 */
#include <stdlib.h>
#include <string.h>

#include "crypto/minmax.h"
#include "node/raft/raft_internal.h"

void raft_set_role(struct raft *r, enum raft_role role) {
    static const bool allowed[RAFT_LEADER + 1][RAFT_LEADER + 1] = {
        [RAFT_FOLLOWER] = {[RAFT_FOLLOWER] = true, [RAFT_PRECANDIDATE] = true},
        [RAFT_PRECANDIDATE] = {[RAFT_FOLLOWER] = true, [RAFT_PRECANDIDATE] = true, [RAFT_CANDIDATE] = true},
        [RAFT_CANDIDATE] = {[RAFT_FOLLOWER] = true, [RAFT_PRECANDIDATE] = true, [RAFT_LEADER] = true},
        [RAFT_LEADER] = {[RAFT_FOLLOWER] = true},
    };
    CHECK(role <= RAFT_LEADER);
    CHECK(allowed[r->role][role]);
    r->role = role;
}

uint32_t raft_node_of(const struct raft *r, uint64_t id, uint32_t fallback) {
    const struct raft_replica *row = raft_config_find(raft_chain_effective(&r->chain), id);
    return row ? row->node : fallback;
}

struct raft_message *raft_send(struct raft *r, struct raft_update *out, enum raft_message_kind kind, uint64_t to,
                               uint32_t node) {
    CHECK(out->message_count < RAFT_MESSAGES_MAX);
    CHECK(to != r->self);
    struct raft_message *message = &out->messages[out->message_count++];
    *message = (struct raft_message){.kind = kind, .from = r->self, .to = to, .to_node = node, .term = r->hard.term};
    return message;
}

/* ---- appending -------------------------------------------------------------------------------------------------- */

int raft_append(struct raft *r, struct raft_entry *entry, const struct raft_config *config) {
    CHECK((config != NULL) == (entry->kind == RAFT_ENTRY_CONFIG));
    CHECK(!config || config->index == entry->index);
    int rc = raft_log_push(&r->log, entry);
    if (rc != 0) {
        raft_entry_unref(entry);
        return rc;
    }
    if (r->change.append_from == 0) {
        r->change.append_from = entry->index;
    }
    if (r->role == RAFT_LEADER) {
        r->pending_bytes += entry->size;
    }
    if (config) {
        r->change.config = true;
        TRY(raft_chain_push(&r->chain, config));
    }
    return 0;
}

static int append_new(struct raft *r, enum raft_entry_kind kind, const void *data, size_t size,
                      const struct raft_config *config) {
    CHECK(r->role == RAFT_LEADER);
    struct raft_entry *entry = raft_entry_new(raft_log_last(&r->log) + 1, r->hard.term, kind, data, size);
    if (!entry) {
        return kind == RAFT_ENTRY_COMMAND ? ERR_BUSY : ERR_NOMEM; /* a proposal may be large, and can be refused */
    }
    return raft_append(r, entry, config);
}

int raft_append_own(struct raft *r, enum raft_entry_kind kind, const void *data, size_t size) {
    CHECK(kind != RAFT_ENTRY_CONFIG);
    return append_new(r, kind, data, size, NULL);
}

int raft_append_config(struct raft *r, const struct raft_config *config) {
    struct raft_config indexed = *config;
    indexed.index = raft_log_last(&r->log) + 1;
    CHECK(raft_config_check(&indexed) == 0);
    struct buf bytes;
    buf_init(&bytes, RAFT_ENTRY_MAX);
    raft_config_encode(&indexed, &bytes);
    int rc = bytes.error;
    if (rc != 0) {
        goto done;
    }
    rc = append_new(r, RAFT_ENTRY_CONFIG, bytes.bytes, bytes.size, &indexed);
    if (rc != 0) {
        goto done;
    }
    rc = raft_peers_rebuild(r);
done:
    r->lease_ms = r->lease_round = 0; /* the lease was granted by another configuration's voters */
    buf_release(&bytes);
    return rc;
}

void raft_set_commit(struct raft *r, uint64_t commit) {
    CHECK(commit > r->commit);
    CHECK(commit <= raft_log_last(&r->log));
    r->commit = commit;
    raft_chain_commit(&r->chain, commit);
}

/* ---- events ----------------------------------------------------------------------------------------------------- */

static int on_tick(struct raft *r, struct raft_update *out) {
    if (r->role == RAFT_LEADER) {
        return raft_leader_tick(r, out);
    }
    if (r->now_ms < r->election_ms || raft_follower_trusts(r)) {
        return 0;
    }
    return raft_campaign(r, out);
}

static int on_message(struct raft *r, const struct raft_message *message, struct raft_update *out) {
    bool is_request = message->kind == RAFT_PREVOTE || message->kind == RAFT_VOTE || message->kind == RAFT_APPEND ||
                      message->kind == RAFT_HEARTBEAT || message->kind == RAFT_TIMEOUT_NOW;
    if (message->to != r->self || message->from == 0 || message->from == r->self) {
        return ERR_PROTOCOL;
    }
    if (message->term > RAFT_TERM_MAX || (is_request && message->term == 0)) {
        return ERR_PROTOCOL;
    }

    switch (message->kind) {
    case RAFT_PREVOTE:
        return raft_on_prevote(r, message, out);
    case RAFT_PREVOTE_REPLY:
        return raft_on_prevote_reply(r, message);
    case RAFT_VOTE:
        return raft_on_vote(r, message, out);
    case RAFT_VOTE_REPLY:
        return raft_on_vote_reply(r, message);
    case RAFT_APPEND:
        return raft_on_append(r, message, out);
    case RAFT_APPEND_REPLY:
        return raft_on_append_reply(r, message);
    case RAFT_HEARTBEAT:
        return raft_on_heartbeat(r, message, out);
    case RAFT_HEARTBEAT_REPLY:
        return raft_on_heartbeat_reply(r, message);
    case RAFT_TIMEOUT_NOW:
        return raft_on_timeout_now(r, message);
    case RAFT_MESSAGE_KINDS:
        break;
    }
    return ERR_PROTOCOL;
}

static int on_propose(struct raft *r, const void *data, size_t size, struct raft_update *out) {
    if (r->role != RAFT_LEADER) {
        return ERR_NOT_LEADER;
    }
    if (size > RAFT_ENTRY_MAX) {
        return ERR_TOO_LARGE;
    }
    if (r->transfer_to != 0) {
        return ERR_BUSY;
    }
    if (raft_log_last(&r->log) - r->commit >= RAFT_PENDING_MAX || r->pending_bytes + size > RAFT_PENDING_BYTES_MAX) {
        return ERR_BUSY; /* too many entries are uncommitted */
    }
    int rc = raft_append_own(r, RAFT_ENTRY_COMMAND, data, size);
    out->ret_index = raft_log_last(&r->log);
    out->ret_term = r->hard.term;
    return rc;
}

/*
 * Allows one change at a time, and none before an entry of the current term is committed. Otherwise two leaders could
 * use configurations whose majorities do not overlap (Ongaro's correction of single-server changes, 2015).
 */
static int on_config(struct raft *r, const struct raft_config *wanted, struct raft_update *out) {
    if (r->role != RAFT_LEADER) {
        return ERR_NOT_LEADER;
    }
    const struct raft_config *current = raft_chain_effective(&r->chain);
    if (!raft_leader_settled(r)) {
        return ERR_BUSY;
    }
    TRY(raft_config_check_change(current, wanted));
    int rc = raft_append_config(r, wanted);
    out->ret_index = raft_log_last(&r->log);
    out->ret_term = r->hard.term;
    return rc;
}

static int on_leave(struct raft *r, uint64_t index) {
    if (r->role != RAFT_LEADER) {
        r->leave_index = 0;
        return ERR_NOT_LEADER;
    }
    r->leave_index = index;
    return 0;
}

static int on_persisted(struct raft *r, uint64_t seq, struct raft_update *out) {
    raft_durable_confirm(&r->durable, seq);
    if (r->install_index != 0 && r->durable.done >= r->install_seq) {
        r->applied = MAX(r->install_index, r->applied);
        r->install_index = r->install_seq = 0;
    }
    return raft_election_persisted(r, out);
}

static void on_applied(struct raft *r, uint64_t index) {
    CHECK(index <= r->commit);
    r->applied = MAX(index, r->applied);
    if (r->restore_index != 0 && index >= r->restore_index) {
        r->restore_index = 0;
        r->missing = RAFT_INTACT;
    }
}

static void on_compact(struct raft *r, uint64_t index) {
    if (index <= r->log.base_index) {
        return; /* superseded by an installed snapshot */
    }
    CHECK(index <= r->applied);
    raft_log_compact(&r->log, index);
    raft_chain_compact(&r->chain, index);
    if (r->durable.index < index) {
        r->durable.index = index; /* these entries are durably applied, so no acknowledged one can be lost */
    }
}

static void on_tombstoned(struct raft *r, uint64_t id) {
    if (id != r->self && raft_config_find(raft_chain_effective(&r->chain), id)) {
        r->tombstoned = id;
    }
}

static int append_forced(struct raft *r, const struct buf *data, const struct raft_config *config) {
    const enum raft_entry_kind kind = config ? RAFT_ENTRY_CONFIG : RAFT_ENTRY_COMMAND;
    TRY(data->error);
    struct raft_entry *entry = raft_entry_new(raft_log_last(&r->log) + 1, r->hard.term, kind, data->bytes, data->size);
    if (!entry) {
        return ERR_NOMEM;
    }
    return raft_append(r, entry, config);
}

static int on_rescue(struct raft *r, const struct raft_event *event) {
    struct raft_config config = *event->rescue.config;
    struct buf encoded;
    CHECK(event->rescue.term > r->hard.term && !event->rescue.command->error);
    CHECK(raft_config_check(&config) == 0 && raft_config_only_voter(&config, r->self));
    raft_become_follower(r, event->rescue.term, 0, 0);
    config.index = raft_log_last(&r->log) + 1;
    buf_init(&encoded, RAFT_ENTRY_MAX);
    raft_config_encode(&config, &encoded);
    const int rc = append_forced(r, &encoded, &config);
    buf_release(&encoded);
    TRY(rc);
    return append_forced(r, event->rescue.command, NULL);
}

static int dispatch(struct raft *r, const struct raft_event *event, struct raft_update *out) {
    switch (event->kind) {
    case RAFT_EV_TICK:
        return on_tick(r, out);
    case RAFT_EV_MESSAGE:
        return on_message(r, event->message, out);
    case RAFT_EV_PROPOSE:
        return on_propose(r, event->propose.data, event->propose.size, out);
    case RAFT_EV_CONFIG:
        return on_config(r, event->config, out);
    case RAFT_EV_LEAVE:
        return on_leave(r, event->index);
    case RAFT_EV_READ:
        return raft_reads_add(r, event->read, event->read_by_quorum);
    case RAFT_EV_PERSISTED:
        return on_persisted(r, event->seq, out);
    case RAFT_EV_APPLIED:
        on_applied(r, event->index);
        return 0;
    case RAFT_EV_COMPACT:
        on_compact(r, event->index);
        return 0;
    case RAFT_EV_SNAPSHOT:
        return raft_on_snapshot(r, event);
    case RAFT_EV_SNAPSHOT_SENT:
        raft_on_snapshot_sent(r, event->sent.replica, event->sent.index, event->sent.ok);
        return 0;
    case RAFT_EV_UNREACHABLE:
        raft_on_unreachable(r, event->node);
        return 0;
    case RAFT_EV_NODE:
        return raft_on_node(r, event, out);
    case RAFT_EV_TOMBSTONED:
        on_tombstoned(r, event->tombstoned);
        return 0;
    case RAFT_EV_MISSING:
        return raft_on_missing(r, event->missing.missing, event->missing.index, out);
    case RAFT_EV_TRANSFER:
        return raft_on_transfer(r, event->transfer);
    case RAFT_EV_RESIGN:
        return raft_on_resign(r, event->transfer, out);
    case RAFT_EV_RESCUE:
        return on_rescue(r, event);
    case RAFT_EV_CAMPAIGN:
        if (r->role == RAFT_LEADER) {
            return 0;
        }
        return raft_campaign(r, out);
    }
    CHECK(!"an event kind of the enum");
    return ERR_INVALID;
}

bool raft_event_is_report(enum raft_event_kind kind) {
    switch (kind) {
    case RAFT_EV_PERSISTED:
    case RAFT_EV_APPLIED:
    case RAFT_EV_COMPACT:
    case RAFT_EV_NODE:
    case RAFT_EV_SNAPSHOT_SENT:
    case RAFT_EV_UNREACHABLE:
        return true;
    case RAFT_EV_MISSING:
        return true; /* the host reports it only once */
    default:
        return false;
    }
}

/* ---- the update ------------------------------------------------------------------------------------------------- */

static void step_begin(struct raft *r, const struct raft_event *event, struct raft_update *out) {
    /* The messages are the bulk of an update, and each is written whole by raft_send. */
    memset(out, 0, offsetof(struct raft_update, messages));
    memset((char *)out + offsetof(struct raft_update, read_count), 0,
           sizeof(*out) - offsetof(struct raft_update, read_count));
    raft_reads_drop_responded(r);
    if (event->now_ms > r->now_ms) {
        r->now_ms = event->now_ms;
    }
    r->random = event->random;
    r->sync_ms = event->sync_ms;
    r->is_slow = event->is_slow;
    memset(&r->change, 0, sizeof(r->change));
    r->change.role_before = r->role;
    out->commit = r->commit;
}

static int gather_durable(struct raft *r, struct raft_update *out) {
    bool has_entries = r->change.append_from != 0;
    if (!r->change.hard && !has_entries && !r->change.install) {
        return 0;
    }
    uint64_t seq = ++r->durable.seq;
    out->persist_seq = seq;
    out->hard_changed = r->change.hard;
    out->install = r->change.install;
    if (r->change.hard) {
        r->durable.hard_seq = seq;
        r->voted_ms = r->now_ms;
    }
    if (r->change.install) {
        r->install_seq = seq;
    }
    if (has_entries) {
        out->append_from = r->change.append_from;
        out->append_to = raft_log_last(&r->log);
    }
    if (!has_entries && !r->change.install) {
        return 0;
    }
    return raft_durable_note(&r->durable, seq, raft_log_last(&r->log));
}

static int step_finish(struct raft *r, struct raft_update *out) {
    if (r->role == RAFT_LEADER) {
        TRY(raft_leader_settle(r));
    }
    TRY(gather_durable(r, out));

    if (r->role == RAFT_LEADER) {
        raft_leader_send(r, out);
    }
    raft_send_durable_replies(r, out);
    if (raft_leader_must_resign(r)) {
        raft_leader_resign(r, out);
    } else if (r->role == RAFT_LEADER) {
        raft_leader_rest(r);
    }

    out->commit = r->commit;
    out->restore = r->change.restore;
    out->role_changed = r->role != r->change.role_before;
    out->config_changed = r->change.config;
    out->reads = r->reads.slots;
    out->read_count = (uint32_t)r->reads.completed;
    return 0;
}

int raft_step(struct raft *r, const struct raft_event *event, struct raft_update *out) {
    step_begin(r, event, out);
    TRY(dispatch(r, event, out));
    return step_finish(r, out);
}

uint64_t raft_wake_ms(const struct raft *r) {
    if (r->role == RAFT_LEADER) {
        if (r->peer_count > 0) {
            return r->heartbeat_due_ms;
        }
        return UINT64_MAX;
    }
    if (raft_may_campaign(r) && !raft_follower_trusts(r)) {
        return r->election_ms;
    }
    return UINT64_MAX;
}
