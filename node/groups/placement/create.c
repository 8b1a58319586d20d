/* Creates replicas directly on disk: for all groups of a new swarm, and for groups that are rescued or have lost every
 * replica. A new group starts as if a snapshot at index 1 held its first configuration, with this node as the only
 * voter. */
#include "crypto/minmax.h"
#include "node/groups/internal.h"
#include "node/groups/storage/stopped.h"

static struct raft_config first_config(uint32_t self, uint64_t id) {
    struct raft_config config = {.index = 1, .next_id = id + 1, .count = 1};
    config.replicas[0] = (struct raft_replica){.id = id, .node = self, .flags = RAFT_VOTER};
    return config;
}

static int put_state(struct txn *txn, uint32_t group, uint32_t self, uint64_t id) {
    const struct applied_row row = {.replica = id, .index = 1, .term = 1, .config = first_config(self, id)};
    return applied_row_put(txn, group, &row);
}

static int put_log(struct txn *txn, uint32_t group, uint32_t self, uint64_t id) {
    const struct hard_row row = {.replica = id,
                                 .tombstone = id - 1,
                                 .hard = {.term = 1},
                                 .base_index = 1,
                                 .base_term = 1,
                                 .config = first_config(self, id)};
    return hard_row_put(txn, group, &row);
}

int groups_create_state(struct txn *txn, unsigned bits, uint32_t self) {
    CHECK(bits <= RING_BITS_MAX && self > 0);
    for (uint32_t group = 0; group <= 1u << bits; group++) {
        TRY(put_state(txn, group, self, 1));
    }
    return 0;
}

int groups_create_logs(struct txn *txn, unsigned bits, uint32_t self) {
    CHECK(bits <= RING_BITS_MAX && self > 0);
    for (uint32_t group = 0; group <= 1u << bits; group++) {
        TRY(put_log(txn, group, self, 1));
    }
    return 0;
}

/* Rows that an earlier replica left are wiped, because they are not the group's latest state. */
int groups_replace_state(struct txn *txn, unsigned bits, uint32_t self, const struct groups_row *rows) {
    for (uint32_t group = 0; group <= 1u << bits; group++) {
        struct machine_arc arc = {.root = group == GROUPS_ROOT};
        if (rows[group].replica != 0) {
            continue;
        }
        if (!arc.root) {
            ring_arc_range(group - 1, bits, &arc.first, &arc.last);
        }
        TRY(machine_wipe(txn, &arc));
        TRY(machine_stage_clear(txn, group));
        TRY(put_state(txn, group, self, rows[group].next_id));
    }
    return 0;
}

int groups_replace_logs(struct txn *txn, unsigned bits, uint32_t self, const struct groups_row *rows) {
    for (uint32_t group = 0; group <= 1u << bits; group++) {
        if (rows[group].replica == 0) {
            TRY(put_log(txn, group, self, rows[group].next_id));
        }
    }
    return 0;
}

static struct raft_config adopted_config(uint32_t self, const struct groups_row *row) {
    struct raft_config config = first_config(self, MAX(row->config.next_id, row->next_id));
    config.index = row->last;
    return config;
}

int groups_adopt_state(struct txn *txn, uint32_t group, uint32_t self, const struct groups_row *row) {
    if (!row) {
        return put_state(txn, group, self, 1);
    }
    struct applied_row applied = {.index = row->last,
                                  .term = row->last_term,
                                  .stamp_ms = row->stamp_ms,
                                  .wall_ms = row->wall_ms,
                                  .config = adopted_config(self, row)};
    applied.replica = applied.config.replicas[0].id;
    return applied_row_put(txn, group, &applied);
}

int groups_adopt_log(struct txn *txn, uint32_t group, uint32_t self, const struct groups_row *row) {
    if (!row) {
        return put_log(txn, group, self, 1);
    }
    struct hard_row hard = {.hard = {.term = row->last_term},
                            .base_index = row->last,
                            .base_term = row->last_term,
                            .config = adopted_config(self, row)};
    hard.replica = hard.config.replicas[0].id;
    hard.tombstone = hard.replica - 1;
    return hard_row_put(txn, group, &hard);
}
