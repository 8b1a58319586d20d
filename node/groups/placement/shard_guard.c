/* Keeps a configuration change from losing coded chunks (node/chunks/CODING.md). One rule holds for every change of
 * voters: those that stay can rebuild each chunk. A change also keeps the parity, unless the swarm has given up on a
 * node that would have to hold it. */
#include <stdlib.h>

#include "crypto/minmax.h"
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

/* The effect of a joint configuration. Any number of voters may arrive and leave. */
struct voter_change {
    uint32_t voters;          /* after the change */
    uint32_t holders;         /* those of them that are not given up */
    uint32_t arriving;        /* those of them that are new */
    uint32_t leaving;         /* the voters that leave, and whose shards may still exist */
    uint32_t leaving_holders; /* those of them that are not given up */
};

static bool is_holder(const struct replica *r, const struct raft_replica *row) {
    return (row->flags & RAFT_VOTER) && !replica_is_given_up(r, row);
}

static struct voter_change change_of(const struct replica *r, const struct raft_config *joint) {
    struct voter_change change = {0};
    for (const struct raft_replica *row = joint->replicas; row < joint->replicas + joint->count; row++) {
        if (row->flags & RAFT_VOTER) {
            change.voters++;
            change.holders += is_holder(r, row);
            change.arriving += row->flags == RAFT_VOTER;
        } else if (row->flags & RAFT_VOTER_OLD) {
            change.leaving += !replica_is_destroyed(r, row);
            change.leaving_holders += !replica_is_given_up(r, row);
        }
    }
    return change;
}

/* Returns the widest code with which the change may end; 0 if it needs whole copies. */
static unsigned widest_code(struct voter_change change) {
    if (change.leaving == 0) {
        return SHARD_K_MAX; /* The change deletes no shard. */
    }
    unsigned k = SHARD_K_MAX;
    if (change.leaving > change.arriving) {
        k = shard_k(change.voters);
    }
    k = MIN(k, change.holders);
    return k < SHARD_K_MIN ? 0 : k;
}

unsigned shard_guard_k_max(const struct replica *r) {
    return widest_code(change_of(r, raft_config(r->raft)));
}

static bool code_fits(const struct replica *r, unsigned k) {
    return r->move.marks_k <= k;
}

/* Returns whether the arc has no code wider than `k`. If it has one, this starts the decoding. */
static bool narrow_code_to(struct replica *r, unsigned k) {
    const struct groups_hooks *hooks = &r->groups->params.hooks;
    if (code_fits(r, k)) {
        return true;
    }
    if (!r->move.decoding_requested && hooks->must_decode) {
        hooks->must_decode(hooks->ctx, r->group);
    }
    r->move.decoding_requested = true;
    return false;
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
bool shard_guard_may_drop(struct replica *r, const struct raft_config *joint) {
    if (!shard_guard_ready(r)) {
        return false;
    }
    if (!narrow_code_to(r, widest_code(change_of(r, joint)))) {
        return false;
    }
    for (uint32_t i = 0; r->decoding && i < joint->count; i++) {
        const struct raft_replica *row = &joint->replicas[i];
        if (is_holder(r, row) && missing_chunks_at(r->groups, row->node, r->group)) {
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
    return narrow_code_to(r, 0);
}

bool shard_guard_may_leave(const struct replica *r, bool (*is_complete)(void *ctx, uint64_t id), void *ctx) {
    const struct raft_config *config = raft_config(r->raft);
    const struct voter_change change = change_of(r, config);
    const struct groups_hooks *hooks = &r->groups->params.hooks;
    CHECK(raft_config_joint(config) && r->move.marks_for == config->index);
    /* A lost chunk keeps its shards after its mark is gone, and a replica that stays must take over the leaving one. */
    if (r->move.marks_k == 0 && !(hooks->has_lost && hooks->has_lost(hooks->ctx, r->group))) {
        return true;
    }
    if (!code_fits(r, widest_code(change))) {
        return false; /* The next walk decodes the arc, because of shard_guard_k_max. */
    }

    const bool shrinks = change.leaving_holders > change.arriving;
    uint32_t complete = 0;
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        if (!is_holder(r, row) || witness_guard_spares(r, row)) {
            continue;
        }
        const bool arrives = row->flags == RAFT_VOTER;
        if (is_complete(ctx, row->id)) {
            complete++;
        } else if (arrives || shrinks) {
            return false; /* The change would cost a chunk some of its parity. */
        }
    }
    return change.leaving == 0 || complete >= r->move.marks_k;
}
