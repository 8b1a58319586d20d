/* Keeps a configuration change from lowering the number of shards of a coded chunk (node/chunks/CODING.md). A majority
 * of the new voters is enough for whole copies, but would leave exactly k shards. */
#include <stdlib.h>

#include "node/base/container.h"
#include "node/groups/internal.h"
#include "node/groups/placement/guards_internal.h"
#include "node/groups/placement/slots.h"
#include "node/machine/files/marks.h"

/* ---- the arc's marks ---- */

/* Records the widest code of the arc. After a change, the replicas must prove again that they are complete, as of the
 * present commit index: they have then also rebuilt the chunks whose marks this read no longer saw. */
static void note_marks(struct replica *r, uint8_t k) {
    struct raft_status status;
    struct move *move = &r->move;
    if (move->marks_for != raft_config(r->raft)->index || move->marks_k != k) {
        raft_status(r->raft, &status);
        move->marks_for = raft_config(r->raft)->index;
        move->marks_k = k;
        move->whole_at = status.commit;
        move->whole = 0;
        move->decoding_requested = false;
    }
}

struct marks_read {
    struct disk_op op;
    struct groups *groups;
    uint32_t group;
    uint64_t replica, config_index;
    struct machine_arc arc;
    struct mark_counts counts;
};

static int marks_read_run(struct txn *txn, struct disk_op *op) {
    struct marks_read *read = CONTAINER(op, struct marks_read, op);
    return machine_marks(txn, &read->arc, &read->counts);
}

static void marks_read_done(struct disk_op *op, int status) {
    struct marks_read *read = CONTAINER(op, struct marks_read, op);
    struct replica *r = NULL;
    if (!read->groups->stopped) {
        r = read->groups->replicas[read->group];
    }
    if (r && r->id == read->replica && replica_is_leader(r)) {
        r->move.marks_reading = false;
        if (raft_config(r->raft)->index == read->config_index) {
            if (status == 0 && r->missing == RAFT_INTACT) {
                note_marks(r, mark_counts_k_max(&read->counts));
            } else {
                note_marks(r, SHARD_K_MAX);
            }
        }
        defer_reconcile(r);
    }
    free(read);
}

static void read_marks(struct replica *r) {
    struct marks_read *read = calloc(1, sizeof(*read));
    CHECK(read);
    *read = (struct marks_read){.op = {.run = marks_read_run, .done = marks_read_done},
                                .groups = r->groups,
                                .group = r->group,
                                .replica = r->id,
                                .config_index = raft_config(r->raft)->index};
    groups_arc(r->groups, r->group, &read->arc);
    r->move.marks_reading = true;
    disk_read_latest(r->groups->params.disk, DISK_META, &read->op);
}

/* Rereads the marks once a second, because decoding removes them. */
bool shard_guard_ready(struct replica *r) {
    struct groups *g = r->groups;
    struct move *move = &r->move;
    const uint64_t config_index = raft_config(r->raft)->index;
    const uint8_t second = (uint8_t)(clock_now_ms(g->params.clock) / 1000);
    const bool outdated = move->marks_for != config_index || move->marks_second != second;
    if (r->group == GROUPS_ROOT) {
        note_marks(r, 0);
    } else if (r->missing != RAFT_INTACT) {
        note_marks(r, SHARD_K_MAX); /* The corrupt state cannot be read, so assume the worst. */
    } else if (r->applied >= config_index && !move->marks_reading && outdated) {
        move->marks_second = second;
        read_marks(r);
    }
    return move->marks_for == config_index;
}

/* ---- the rules ---- */

bool replica_is_destroyed(const struct replica *r, const struct raft_replica *row) {
    return row->id == r->move.dead || groups_is_gone(r->groups, row->node);
}

/* Returns whether the swarm no longer waits for the replica's node. A change must not wait for it either, because that
 * would block the replica's own replacement. */
bool replica_is_given_up(const struct replica *r, const struct raft_replica *row) {
    const struct member *member = members_find(r->groups->members, row->node);
    return replica_is_destroyed(r, row) ||
           (member && member->state != MEMBER_UP && !peers_alive(r->groups->params.peers, row->node));
}

/* The voter that leaves a joint configuration without a replacement, or NULL. */
static const struct raft_replica *dropped_voter(const struct raft_config *joint) {
    const struct raft_replica *leaving = NULL;
    for (uint32_t i = 0; i < joint->count; i++) {
        if (joint->replicas[i].flags == RAFT_VOTER) {
            return NULL;
        }
        if ((joint->replicas[i].flags & ~RAFT_LEARNER) == RAFT_VOTER_OLD) {
            leaving = &joint->replicas[i];
        }
    }
    return leaving;
}

/* Returns the widest code with which the voter may leave. */
static unsigned k_without(const struct replica *r, const struct raft_config *config,
                          const struct raft_replica *leaving) {
    uint32_t voters = 0;
    if (replica_is_destroyed(r, leaving)) {
        return SHARD_K_MAX;
    }
    for (uint32_t i = 0; i < config->count; i++) {
        if ((config->replicas[i].flags & RAFT_VOTER) && config->replicas[i].id != leaving->id) {
            voters++;
        }
    }
    return shard_k(voters);
}

static bool needs_decoding(const struct replica *r, const struct raft_config *config,
                           const struct raft_replica *leaving) {
    return r->move.marks_k > k_without(r, config, leaving);
}

unsigned shard_guard_k_max(const struct replica *r) {
    const struct raft_config *config = raft_config(r->raft);
    const struct raft_replica *dropped = dropped_voter(config);
    if (!dropped) {
        return SHARD_K_MAX;
    }
    return k_without(r, config, dropped);
}

static void request_decoding(struct replica *r) {
    const struct groups_hooks *hooks = &r->groups->params.hooks;
    if (!r->move.decoding_requested && hooks->must_decode) {
        hooks->must_decode(hooks->ctx, r->group);
    }
    r->move.decoding_requested = true;
}

/* Every replica records this, because a new leader would find no marks and could not know that they were just
 * removed. */
void shard_guard_note_effects(struct replica *r, const struct machine_effects *effects) {
    for (size_t i = 0; i < effects->count; i++) {
        if (effects->items[i].kind == EFFECT_CHUNK_UNMARKED) {
            r->decoding = true;
        }
    }
    if (r->decoding && groups_placed_k(r->groups, r->group) >= groups_code_k(raft_config(r->raft))) {
        r->decoding = false;
    }
}

/* Decoding may take long or run out of space. It therefore happens before the joint configuration, in which the group
 * could not replace a failed voter. */
bool shard_guard_may_drop(struct replica *r, const struct raft_replica *leaving) {
    const struct raft_config *config = raft_config(r->raft);
    if (!shard_guard_ready(r)) {
        return false;
    }
    if (needs_decoding(r, config, leaving)) {
        request_decoding(r);
        return false;
    }
    for (uint32_t i = 0; r->decoding && i < config->count; i++) {
        const struct raft_replica *row = &config->replicas[i];
        if (row->flags == RAFT_LEARNER) {
            continue;
        }
        if (row->id != leaving->id && !replica_is_given_up(r, row) &&
            missing_chunks_at(r->groups, row->node, r->group)) {
            return false;
        }
    }
    return true;
}

/* A witness takes no shards, so the group decodes before it gives one a vote. */
bool shard_guard_may_promote(struct replica *r, const struct raft_replica *learner) {
    if (!groups_is_witness(r->groups, learner->node)) {
        return true;
    }
    if (!shard_guard_ready(r)) {
        return false;
    }
    if (r->move.marks_k > 0) {
        request_decoding(r);
        return false;
    }
    return true;
}

bool shard_guard_may_leave(const struct replica *r, bool (*is_complete)(void *ctx, uint64_t id), void *ctx) {
    const struct raft_config *config = raft_config(r->raft);
    const struct raft_replica *dropped = dropped_voter(config);
    const struct groups_hooks *hooks = &r->groups->params.hooks;
    CHECK(raft_config_joint(config) && r->move.marks_for == config->index);
    /* A lost chunk keeps its shards after its mark is gone, and a replica that stays must take over the leaving one. */
    if (r->move.marks_k == 0 && !(hooks->has_lost && hooks->has_lost(hooks->ctx, r->group))) {
        return true;
    }
    if (dropped && needs_decoding(r, config, dropped)) {
        return false;
    }

    for (uint32_t i = 0; i < config->count; i++) {
        const struct raft_replica *row = &config->replicas[i];
        if (witness_guard_spares(r, row)) {
            continue;
        }
        /* A new voter must be complete. If the group shrinks, so must all that stay, unless the leaving one is given
         * up. */
        const bool arrives = row->flags == RAFT_VOTER;
        const bool needed = arrives || ((row->flags & RAFT_VOTER) && dropped && !replica_is_given_up(r, dropped));
        if (needed && !replica_is_given_up(r, row) && !is_complete(ctx, row->id)) {
            return false;
        }
    }
    return true;
}
