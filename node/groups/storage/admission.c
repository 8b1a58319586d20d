/* Decides which entries the disks have space for (I21).
 *
 * A log is applied in order, so an entry that a quorum cannot store would block the removals behind it. A leader
 * therefore accepts a command only if a quorum reports space for it. A follower in the minority refuses such entries
 * before they use up its reserve. It then catches up with a snapshot, which leaves out the files that were removed.
 *
 * Reports lag behind the disks, so a leader may still accept too much. It then resigns in favour of a follower that
 * lacks those entries, and the election discards them. If no such follower can win, the followers use their reserve. */
#include "crypto/majority.h"
#include "node/groups/internal.h"

#define SPACE_OF_STATE 2
/* Multiple of its size that an entry needs: in the log, in the state, and as table overhead. */
#define SPACE_OF_ENTRY 3
/* Removed keys and values move into the history, in a commit that cannot yet reuse their pages. */
#define SPACE_OF_MANY_REMOVALS (3 * (uint64_t)SPACE_LARGE_REMOVE_BYTES)
#define SMALL_KEYS_MAX 4096    /* The largest command that may use the reserve of keys: a lock, a lease or a setting. */
#define NEEDED_AFTER_MS 1000   /* If a refused entry is not committed in this time, the quorum needs this follower. */
#define RESIGNED_AFTER_MS 6000 /* The leader runs admission_review twice in this time. */

/* Returns the level from which a command with these traits is refused. */
static enum disk_level refusal_level(unsigned traits, bool leading) {
    if (traits & COMMAND_ADDS_BYTES) {
        return leading ? DISK_LEVEL_NO_DATA : DISK_LEVEL_NO_REPLICATION;
    }
    if (traits & COMMAND_KEEPS_BYTES) {
        return DISK_LEVEL_ONLY_PURGES;
    }
    return DISK_LEVEL_NO_ENTRIES;
}

static unsigned entry_traits(const struct raft_entry *entry) {
    if (entry->kind != RAFT_ENTRY_COMMAND || entry->size <= STAMP_SIZE) {
        return 0;
    }
    return command_traits(entry->data + STAMP_SIZE, entry->size - STAMP_SIZE);
}

static bool is_reachable(const struct groups *g, uint32_t node) {
    return node == g->self || peers_alive(g->params.peers, node);
}

enum disk_level admission_level_of(const struct groups *g, uint32_t node) {
    if (node == g->self) {
        return disk_level(g->params.disk, 0);
    }
    const struct peer_ping *ping = peers_last_ping(g->params.peers, node);
    return ping ? ping->level : DISK_LEVEL_NORMAL;
}

bool admission_is_full_for(const struct groups *g, uint32_t node, unsigned traits) {
    return admission_level_of(g, node) >= refusal_level(traits, true);
}

bool admission_refuses_data(const struct groups *g) {
    return disk_level(g->params.disk, SPACE_OF_STATE * g->log.excess) != DISK_LEVEL_NORMAL;
}

/* ---- on the leader ----------------------------------------------------------------------------------------------- */

/* Returns whether the follower needs a snapshot while snapshots are being refused. It may then report free space, but
 * has too little to catch up, so it cannot count towards a quorum. */
static bool snapshot_was_refused(const struct replica *r, uint64_t follower) {
    struct raft_status status;
    if (!(r->refusers & refuser_bit(follower))) {
        return false;
    }
    raft_status(r->raft, &status);
    const struct raft_progress *progress = replica_progress_of(&status, follower);
    return progress && progress->snapshot;
}

/* Returns whether the voters with this flag have a reachable majority only with nodes at `level` or beyond. */
static bool quorum_is_full(const struct replica *r, uint8_t flag, enum disk_level level) {
    const struct groups *g = r->groups;
    const struct raft_half voters = raft_config_half(raft_config(r->raft), flag);
    uint32_t accepting = 0, full = 0;
    for (uint32_t i = 0; i < voters.count; i++) {
        const uint32_t node = voters.nodes[i];
        if (!is_reachable(g, node)) {
            continue;
        }
        const bool cannot_catch_up = level != DISK_LEVEL_NO_ENTRIES && snapshot_was_refused(r, voters.rows[i]->id);
        if (admission_level_of(g, node) >= level || cannot_catch_up) {
            full++;
        } else {
            accepting++;
        }
    }
    return full > 0 && !is_majority(accepting, voters.count);
}

bool groups_only_purges_fit(const struct groups *g, uint32_t group) {
    const struct replica *r = g->replicas[group];
    const enum disk_level level = refusal_level(COMMAND_KEEPS_BYTES, true);
    if (!replica_is_leader(r)) {
        return false;
    }
    if (admission_level_of(g, g->self) >= level) {
        return true;
    }
    return quorum_is_full(r, RAFT_VOTER, level) || quorum_is_full(r, RAFT_VOTER_OLD, level);
}

static bool takes_keys(void *ctx, uint64_t id) {
    const struct replica *r = ctx;
    const struct groups *g = r->groups;
    const uint32_t node = raft_config_find(raft_config(r->raft), id)->node;
    if (node == g->self) {
        return true;
    }
    const struct peer_ping *ping = peers_last_ping(g->params.peers, node);
    if (!ping || !is_reachable(g, node) || snapshot_was_refused(r, id)) {
        return false;
    }
    return ping->level == DISK_LEVEL_NORMAL || ping->takes_keys;
}

/* Locks and elections must outlast full buckets: a failover needs them, and so do the rules that remove files. */
bool admission_fits_key_reserve(struct replica *r, const uint8_t *command, size_t size) {
    const struct groups *g = r->groups;
    const unsigned deciding = COMMAND_OF_KEYS | COMMAND_REMOVES_MANY;
    if (size > SMALL_KEYS_MAX || (command_traits(command, size) & deciding) != COMMAND_OF_KEYS) {
        return false;
    }
    /* Unapplied entries count without a margin, or the burst that fills the disk would also stop the locks. */
    if (!disk_takes_keys(g->params.disk, SPACE_OF_ENTRY * (uint64_t)size + g->log.excess)) {
        return false;
    }
    return raft_config_quorum(raft_config(r->raft), takes_keys, r);
}

enum disk_env admission_full_env(const struct replica *r, const uint8_t *command, size_t size) {
    const struct groups *g = r->groups;
    const struct disk *disk = g->params.disk;
    const unsigned traits = command_traits(command, size);
    const enum disk_level level = refusal_level(traits, true);
    const bool adds = traits & COMMAND_ADDS_BYTES;
    const uint64_t space = SPACE_OF_ENTRY * (uint64_t)size;
    if (!adds && disk_level(disk, 0) >= level) {
        return DISK_LOG;
    }
    if (adds && !disk_has_space(disk, DISK_LOG, space)) {
        return DISK_LOG;
    }
    /* Entries that are in the logs but not yet applied will also need space in the state. */
    const uint64_t history = traits & COMMAND_REMOVES_MANY ? SPACE_OF_MANY_REMOVALS : 0;
    if (adds && !disk_has_space(disk, DISK_META, space + history + SPACE_OF_STATE * g->log.excess)) {
        return DISK_META;
    }
    if (quorum_is_full(r, RAFT_VOTER, level) || quorum_is_full(r, RAFT_VOTER_OLD, level)) {
        return adds ? DISK_META : DISK_LOG;
    }
    return DISK_ENVS;
}

static bool only_keeps_bytes(unsigned traits) {
    return refusal_level(traits, true) == DISK_LEVEL_ONLY_PURGES;
}

void admission_accepted(struct groups *g, unsigned traits) {
    if (only_keeps_bytes(traits)) {
        g->log.burst_end_ms = clock_now_ms(g->params.clock) + GROUPS_SPACE_RETURNS_MS;
    }
}

bool admission_follows_burst(const struct groups *g, unsigned traits) {
    return only_keeps_bytes(traits) && clock_now_ms(g->params.clock) < g->log.burst_end_ms;
}

/* Returns whether the follower would win an election without the leader's vote (Raft §5.4.1). */
static bool can_win(const struct raft_status *status, const struct raft_progress *candidate) {
    uint32_t voters = 1, votes = 0;
    for (uint32_t i = 0; i < status->progress_count; i++) {
        const struct raft_progress *other = &status->progress[i];
        if (!(other->flags & RAFT_VOTER)) {
            continue;
        }
        voters++;
        if (other->active && other->match <= candidate->match) {
            votes++;
        }
    }
    return is_majority(votes, voters);
}

/* Returns whether the follower could lead removals, and its log ends just before an entry that blocks them. */
static bool can_unblock(const struct replica *r, const struct raft_progress *follower) {
    const bool can_lead = (follower->flags & RAFT_VOTER) && follower->active && follower->missing == RAFT_INTACT;
    if (!can_lead || admission_level_of(r->groups, follower->node) == DISK_LEVEL_NO_ENTRIES) {
        return false;
    }
    const struct raft_entry *next = raft_entry_at(r->raft, follower->match + 1);
    if (!next || next->index <= r->commit) {
        return false;
    }
    const enum disk_level level = refusal_level(entry_traits(next), false);
    return admission_level_of(r->groups, follower->node) >= level && quorum_is_full(r, RAFT_VOTER, level);
}

/* A wrong guess costs only an election, because no winner can lack a committed entry. */
static void resign_if_blocked(struct replica *r) {
    struct raft_status status;
    raft_status(r->raft, &status);
    for (uint32_t i = 0; i < status.progress_count; i++) {
        const struct raft_progress *follower = &status.progress[i];
        if (can_unblock(r, follower) && can_win(&status, follower)) {
            struct raft_event ev = {.kind = RAFT_EV_RESIGN, .transfer = follower->id};
            (void)replica_step(r, &ev);
            return;
        }
    }
}

void admission_review(struct groups *g) {
    for (uint32_t i = 0; i < g->count; i++) {
        struct replica *r = g->replicas[i];
        const bool has_uncommitted = replica_is_leader(r) && raft_entry_at(r->raft, r->commit + 1);
        if (has_uncommitted && !raft_config_joint(raft_config(r->raft))) {
            resign_if_blocked(r);
        }
    }
}

/* ---- on a follower ----------------------------------------------------------------------------------------------- */

/* Returns the size of the entries that are not in the durable state yet, and may be applied to it. */
static uint64_t unsaved_bytes(const struct replica *r, bool only_committed) {
    const struct raft_entry *entry;
    uint64_t bytes = 0;
    if (!r || r->missing != RAFT_INTACT) {
        return 0;
    }
    for (uint64_t index = r->saved + 1; (entry = raft_entry_at(r->raft, index)) != NULL; index++) {
        if (only_committed && index > r->commit) {
            break;
        }
        bytes += entry->size;
    }
    return bytes;
}

/* Returns the disk space that the accepted entries and snapshot pieces of all groups may still take. */
static uint64_t owed_bytes(const struct groups *g, bool only_committed) {
    uint64_t bytes = SPACE_OF_STATE * g->snapshots.staging_bytes;
    for (uint32_t i = 0; i < g->count; i++) {
        bytes += SPACE_OF_ENTRY * unsaved_bytes(g->replicas[i], only_committed);
    }
    return bytes;
}

static bool is_stored(const struct replica *r, const struct raft_entry *entry) {
    const struct raft_entry *own = raft_entry_at(r->raft, entry->index);
    return entry->index <= r->commit || (own && own->term == entry->term);
}

/* `pending_bytes` is the space that earlier entries and this one will still take. Below `lowest`, any entry fits. */
static bool entry_fits(const struct disk *disk, const struct raft_entry *entry, uint64_t pending_bytes,
                       enum disk_level lowest) {
    /* A new leader's no-op entry is no larger than the election's own write. Without it, a swarm with full disks could
     * not serve reads after a restart. */
    if (entry->kind == RAFT_ENTRY_NOOP) {
        return true;
    }
    const unsigned traits = entry_traits(entry);
    const enum disk_level level = disk_level(disk, traits & COMMAND_ADDS_BYTES ? pending_bytes : 0);
    return level < refusal_level(traits, false) || level < lowest;
}

/* Returns whether the full followers are a majority, so that their leader can resign in favour of one. */
static bool leader_can_resign(const struct replica *r, uint64_t leader) {
    const struct groups *g = r->groups;
    const struct raft_config *config = raft_config(r->raft);
    const struct raft_half voters = raft_config_half(config, RAFT_VOTER);
    uint32_t full = 0;
    for (uint32_t i = 0; i < voters.count; i++) {
        const struct raft_replica *row = voters.rows[i];
        const bool is_full = admission_level_of(g, row->node) >= DISK_LEVEL_NO_REPLICATION;
        full += row->id != leader && is_reachable(g, row->node) && is_full;
    }
    return is_majority(full, voters.count) && !raft_config_joint(config);
}

/* Times how long the refused entry at `index` stays uncommitted; the first call for it starts the wait. Returns true
 * once the quorum evidently needs this follower, because the leader accepted the entry before it knew of the full
 * disk. */
static bool quorum_waits_for(struct replica *r, uint64_t index, const struct raft_message *append) {
    const uint64_t now = clock_now_ms(r->groups->params.clock);
    if (r->slow.replica != r->id || r->slow.match != index - 1) {
        r->slow.replica = r->id;
        r->slow.match = index - 1;
        r->slow.ms = now;
    }
    const uint64_t wait_ms = leader_can_resign(r, append->from) ? RESIGNED_AFTER_MS : NEEDED_AFTER_MS;
    return index > append->commit && now - r->slow.ms >= wait_ms;
}

bool admission_is_indispensable(const struct replica *r) {
    const struct groups *g = r->groups;
    const struct raft_half voters = raft_config_half(raft_config(r->raft), RAFT_VOTER);
    uint32_t others = 0;
    for (uint32_t i = 0; i < voters.count; i++) {
        const uint32_t node = voters.nodes[i];
        others += node != g->self && is_reachable(g, node) && admission_level_of(g, node) < DISK_LEVEL_NO_ENTRIES;
    }
    const bool is_needed = voters.count > 0 && !is_majority(others, voters.count);
    return is_needed && disk_level(g->params.disk, g->log.excess) < DISK_LEVEL_ONLY_PURGES;
}

/* Returns how many entries fit, if the follower uses its reserve at least until the level `lowest`. */
static uint32_t count_fitting(const struct replica *r, const struct raft_message *message, enum disk_level lowest,
                              uint64_t pending_bytes) {
    for (uint32_t i = 0; i < message->entry_count; i++) {
        const struct raft_entry *entry = message->entries[i];
        if (is_stored(r, entry)) {
            continue;
        }
        pending_bytes += SPACE_OF_ENTRY * (uint64_t)entry->size;
        if (!entry_fits(r->groups->params.disk, entry, pending_bytes, lowest)) {
            return i;
        }
    }
    return message->entry_count;
}

/* A cheap test for the usual case: the entries would fit even if no entry of any log were applied yet. */
static bool has_ample_space(const struct groups *g, const struct raft_message *message) {
    uint64_t bytes = g->log.bytes + g->snapshots.staging_bytes;
    for (uint32_t i = 0; i < message->entry_count; i++) {
        bytes += message->entries[i]->size;
    }
    return disk_level(g->params.disk, SPACE_OF_ENTRY * bytes) < DISK_LEVEL_NO_REPLICATION;
}

uint32_t admission_entries(struct replica *r, const struct raft_message *message) {
    if (has_ample_space(r->groups, message)) {
        return message->entry_count;
    }
    const enum disk_level lowest = admission_is_indispensable(r) ? DISK_LEVEL_ONLY_PURGES : DISK_LEVEL_NORMAL;
    const uint32_t count = count_fitting(r, message, lowest, owed_bytes(r->groups, false));
    /* An append that does not continue the log is rejected anyway, and must not restart the wait. */
    const bool is_next = message->index <= r->commit || raft_entry_at(r->raft, message->index);
    if (count == message->entry_count || !is_next) {
        return count;
    }
    const struct raft_entry *refused = message->entries[count];
    if (!quorum_waits_for(r, refused->index, message)) {
        return count;
    }
    /* Entries of an earlier term commit only with the leader's first entry, which follows them (Raft §5.4.2). Waiting
     * for those that are accepted already would never end. */
    const bool is_inherited = refused->term < message->term;
    return count_fitting(r, message, DISK_LEVEL_NO_ENTRIES, owed_bytes(r->groups, is_inherited));
}
