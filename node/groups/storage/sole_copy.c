/* Finds the replicas of a stopped node that no other node can rebuild, and writes the APPLIED rows of a repaired state.
 */
#include "crypto/minmax.h"
#include "node/groups/internal.h"
#include "node/groups/storage/stopped.h"

static bool votes_alone(const struct raft_config *config, uint64_t replica) {
    for (uint32_t i = 0; i < config->count; i++) {
        if ((config->replicas[i].flags & (RAFT_VOTER | RAFT_VOTER_OLD)) && config->replicas[i].id != replica) {
            return false;
        }
    }
    return config->count > 0;
}

bool groups_row_votes_alone(const struct groups_row *row) {
    return votes_alone(&row->config, row->replica);
}

bool groups_state_votes_alone(struct txn *state) {
    for (uint32_t group = 0; group <= 1u << RING_BITS_MAX; group++) {
        struct applied_row row;
        if (applied_row_get(state, group, &row) == 0 && row.index > 0 && votes_alone(&row.config, row.replica)) {
            return true;
        }
    }
    return false;
}

/* Without its applied index, a state counts as current. That is exact after a clean stop, and otherwise loses the last
 * moment before the crash. Applying an old entry a second time could instead remove a newer file. */
int groups_complete_state(struct txn *txn, uint32_t group, const struct machine_arc *arc, const struct groups_row *row,
                          struct machine_time latest) {
    struct applied_row stored;
    struct applied_row complete = {.replica = row->replica,
                                   .index = row->last,
                                   .term = row->last_term,
                                   .stamp_ms = row->stamp_ms,
                                   .wall_ms = row->wall_ms,
                                   .config = row->config};
    if (applied_row_get(txn, group, &stored) == 0 && stored.missing != RAFT_EMPTY) {
        TRY(groups_replay(txn, arc, row));
        latest = (struct machine_time){stored.stamp_ms, stored.wall_ms};
    }
    if (complete.wall_ms == 0) {
        complete.stamp_ms = MAX(complete.stamp_ms, latest.stamp_ms);
        complete.wall_ms = latest.wall_ms;
    }
    return applied_row_put(txn, group, &complete);
}

int groups_distrust_state(struct txn *txn, uint32_t group, const struct groups_row *row) {
    struct applied_row applied = row->applied;
    applied.missing = MAX(applied.missing, RAFT_CORRUPT);
    TRY(machine_stage_clear(txn, group)); /* an interrupted installation may have lost rows too */
    return applied_row_put(txn, group, &applied);
}
