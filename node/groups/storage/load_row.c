/* Repairs one group's loaded log and state in memory, after a crash, lost records, or the loss of the other voters. */
#include <stdlib.h>

#include "crypto/minmax.h"
#include "node/groups/storage/load_internal.h"

#define ENTRIES_CAPACITY_MIN 16

void load_row_truncate(struct load_row *row, uint64_t keep) {
    while (row->count > keep) {
        struct raft_entry *entry = row->entries[--row->count];
        if (entry) {
            raft_entry_unref(entry);
        }
    }
}

int load_row_grow(struct load_row *row, uint64_t count) {
    size_t capacity = row->capacity ? row->capacity : ENTRIES_CAPACITY_MIN;
    while (capacity < count) {
        capacity *= 2;
    }
    if (capacity > row->capacity) {
        struct raft_entry **grown = realloc(row->entries, capacity * sizeof(*grown));
        if (!grown) {
            return ERR_NOMEM;
        }
        row->entries = grown;
        row->capacity = capacity;
    }
    while (row->count < count) {
        row->entries[row->count++] = NULL;
    }
    return 0;
}

/* ---- reconciling log and state ----------------------------------------------------------------------------------- */

/* Returns the end of the valid entries from position `from` on: the first gap, or the first decrease in term. Entries
 * after a gap were acknowledged, so the missing ones were too. */
static size_t valid_end(const struct load_row *row, size_t from, uint64_t term) {
    size_t i = from;
    while (i < row->count && row->entries[i] && row->entries[i]->term >= term) {
        term = row->entries[i++]->term;
    }
    return i;
}

static bool log_is_whole(const struct load_row *row) {
    if (valid_end(row, 0, row->hard.base_term) != row->count) {
        return false;
    }
    return row->count == 0 || row->entries[row->count - 1]->term <= row->hard.hard.term;
}

/* Returns whether the log contains the last applied entry, with the same term. */
static bool log_reaches(const struct load_row *row) {
    const struct applied_row *applied = &row->applied;
    uint64_t base = row->hard.base_index;
    if (applied->index == base) {
        return applied->term == row->hard.base_term;
    }
    if (applied->index - base > row->count) {
        return false;
    }
    const struct raft_entry *entry = row->entries[applied->index - base - 1];
    return entry && entry->term == applied->term;
}

/* Recovers from lost journal records, which may have held acknowledged entries. The log restarts at the applied index,
 * and keeps the entries that follow without a gap. A sole voter continues with that; any other replica is retired. */
static void salvage(struct load_row *row) {
    const struct applied_row *applied = &row->applied;
    row->salvaged = true;
    uint64_t base = row->hard.base_index;
    size_t skip = row->count;
    if (applied->index >= base && applied->index - base < row->count) {
        skip = (size_t)(applied->index - base);
    }

    load_row_truncate(row, valid_end(row, skip, applied->term));
    for (size_t i = 0; i < skip && i < row->count; i++) {
        if (row->entries[i]) {
            raft_entry_unref(row->entries[i]);
        }
    }

    row->count -= MIN(skip, row->count);
    if (row->count > 0) {
        memmove(row->entries, row->entries + skip, row->count * sizeof(row->entries[0]));
    }
    row->hard.base_index = applied->index;
    row->hard.base_term = applied->term;
    row->hard.config = applied->config;
    uint64_t term = row->count > 0 ? row->entries[row->count - 1]->term : applied->term;
    if (row->hard.hard.term < term) {
        row->hard.hard = (struct raft_hard){.term = term};
    }
}

/* Finishes a snapshot installation that a crash interrupted: restarts the log after the state. The snapshot's term may
 * be new to the HARD row. The replica cannot have voted in such a term, because the vote would be durable. */
static void begin_after_state(struct load_row *row, bool lossy) {
    const struct applied_row *applied = &row->applied;
    if (lossy) {
        salvage(row); /* The log may have restarted here already, and only that record is lost. */
        return;
    }
    load_row_truncate(row, 0);
    row->hard.base_index = applied->index;
    row->hard.base_term = applied->term;
    row->hard.config = applied->config;
    if (row->hard.hard.term < applied->term) {
        row->hard.hard = (struct raft_hard){.term = applied->term};
    }
}

/* Starts a replica that has its log and vote, but no matching state. */
static void begin_without_state(struct load_row *row) {
    row->has_state = true;
    row->applied = (struct applied_row){.replica = row->hard.replica,
                                        .index = row->hard.base_index,
                                        .term = row->hard.base_term,
                                        .config = row->hard.config,
                                        .missing = RAFT_EMPTY};
}

/* Decides how to start a replica from its stored log and state.
 *
 *   log             state                cause                               action
 *   no replica      nothing              -                                   none
 *   no replica      some replica         removed, but not yet wiped          wipe
 *   replica r       an older replica     the older one was not yet wiped     wipe; r awaits its snapshot
 *   replica r       a newer replica      r's tombstone was not durable       tombstone r and wipe; the newer one has
 *                                                                            not voted or acknowledged yet
 *   replica r       r, wiped             r's tombstone was not durable       tombstone r
 *   r, up to n      r, applied a <= n    -                                   continue
 *   r, up to n      r, applied a > n,    a snapshot was installed, but the   restart the log at a
 *                   or another term      log was not yet restarted
 *   r, with gaps    r, applied a         journal records are lost            keep the valid entries after a;
 *   or unreadable                                                            r is retired (swarm/rescue/incarnations.c)
 */
enum load_verdict load_row_resolve(struct load_row *row, bool lossy) {
    const struct applied_row *applied = &row->applied;
    bool wiped = !row->has_state || applied->index == 0;
    if (row->unreadable && (row->hard.replica == 0 || row->hard.base_index == 0)) {
        load_row_truncate(row, 0);
        return LOAD_LEFTOVERS; /* No vote or acknowledgement depends on this state. */
    }
    if (row->hard.replica == 0) {
        return wiped ? LOAD_NOTHING : LOAD_LEFTOVERS;
    }
    if (row->has_state && applied->replica > row->hard.replica) {
        return LOAD_REMOVED;
    }
    if (row->hard.base_index == 0) {
        if (applied->replica == row->hard.replica && !wiped) {
            begin_after_state(row, lossy);
            return LOAD_REBASED;
        }
        load_row_truncate(row, 0); /* They follow a state that is missing. */
        return wiped ? LOAD_REPLICA : LOAD_LEFTOVERS;
    }
    if (row->has_state && applied->replica == row->hard.replica && wiped) {
        return LOAD_REMOVED;
    }

    /* The log is compacted only up to the durable state, so a state older than its base has been lost. */
    if (!row->has_state || applied->replica != row->hard.replica || applied->index < row->hard.base_index) {
        begin_without_state(row);
        if (!log_is_whole(row)) {
            salvage(row);
        }
        return LOAD_CORRUPT;
    }
    if (!log_is_whole(row) || row->guessed) {
        salvage(row);
        return LOAD_REBASED;
    }
    if (!log_reaches(row)) {
        begin_after_state(row, lossy);
        return LOAD_REBASED;
    }
    return LOAD_REPLICA;
}

/* Describes the replica as of the end of its log. */
void load_row_describe(const struct load_row *row, struct groups_row *out) {
    struct raft_config later;
    struct machine_time at = {0};
    *out = (struct groups_row){.replica = row->hard.replica,
                               .last = row->hard.base_index + row->count,
                               .wall_ms = row->applied.wall_ms,
                               .config = row->hard.config,
                               .last_term = row->hard.base_term,
                               .stamp_ms = row->applied.stamp_ms,
                               .applied = row->applied};
    if (out->last > row->applied.index) {
        out->unapplied = row->entries + (row->applied.index - row->hard.base_index);
    }

    for (size_t i = 0; i < row->count; i++) {
        const struct raft_entry *entry = row->entries[i];
        if (!entry) {
            continue;
        }
        out->last_term = entry->term;
        if (entry->kind == RAFT_ENTRY_CONFIG &&
            raft_config_decode(entry->data, entry->size, entry->index, &later) == 0) {
            out->config = later;
        } else if (entry->kind == RAFT_ENTRY_COMMAND) {
            (void)stamp_read(entry, &at);
            out->wall_ms = MAX(at.wall_ms, out->wall_ms);
            if (stamp_follows(out->stamp_ms, at.stamp_ms)) {
                out->stamp_ms = at.stamp_ms;
            }
        }
    }
}

void load_row_mark(const struct load_row *row, struct groups_row *out) {
    struct machine_time at = {0};
    out->marks = calloc(row->count + 1, sizeof(*out->marks));
    out->mark_count = out->marks ? row->count : 0;
    for (size_t i = 0; i < out->mark_count && row->entries[i]; i++) {
        if (row->entries[i]->kind == RAFT_ENTRY_COMMAND) {
            (void)stamp_read(row->entries[i], &at);
        }
        out->marks[i] = (struct groups_mark){row->entries[i]->term, at.stamp_ms, at.wall_ms};
    }
}

/* ---- rescue: continuing alone ------------------------------------------------------------------------------------ */

static int append_entry(struct load_row *row, enum raft_entry_kind kind, const struct buf *data) {
    uint64_t index = row->hard.base_index + row->count + 1;
    if (data->error) {
        return ERR_NOMEM;
    }
    struct raft_entry *entry = raft_entry_new(index, row->hard.hard.term, kind, data->bytes, data->size);
    if (!entry) {
        return ERR_NOMEM;
    }
    int rc = load_row_grow(row, row->count + 1);
    if (rc) {
        raft_entry_unref(entry);
        return rc;
    }
    row->entries[row->count - 1] = entry;
    return 0;
}

/* Appends a configuration with this replica as its only member. */
static int append_config(const struct groups *g, struct load_row *row, const struct raft_config *before) {
    struct raft_config own = {.count = 1, .next_id = before->next_id};
    struct buf encoded;
    if (own.next_id <= row->hard.replica) {
        own.next_id = row->hard.replica + 1;
    }
    own.replicas[0] = (struct raft_replica){.id = row->hard.replica, .node = g->self, .flags = RAFT_VOTER};
    buf_init(&encoded, RAFT_ENTRY_MAX);
    raft_config_encode(&own, &encoded);
    int rc = append_entry(row, RAFT_ENTRY_CONFIG, &encoded);
    buf_release(&encoded);
    return rc;
}

static int append_command(struct load_row *row, const struct command *command) {
    struct buf encoded;
    buf_init(&encoded, RAFT_ENTRY_MAX);
    uint8_t *head = buf_extend(&encoded, STAMP_SIZE);
    if (head) {
        put_u64(head, row->applied.stamp_ms);
        put_u64(head + sizeof(row->applied.stamp_ms), row->applied.wall_ms);
    }
    command_encode(command, &encoded);
    int rc = append_entry(row, RAFT_ENTRY_COMMAND, &encoded);
    buf_release(&encoded);
    return rc;
}

/* Makes the replica continue alone, because the other voters are permanently lost. All its entries are kept, committed
 * or not, since they may have been acknowledged. The new entries follow in a new term. If this startup is interrupted,
 * the next one repeats the procedure. */
int load_row_rescue(const struct groups *g, uint32_t group, struct load_row *row) {
    struct groups_row now;
    load_row_describe(row, &now);
    CHECK(now.config.count > 0);
    row->hard.hard = (struct raft_hard){.term = row->hard.hard.term + 1};
    if (now.config.count > 1 || now.config.replicas[0].id != row->hard.replica) {
        TRY(append_config(g, row, &now.config));
    }
    if (group == GROUPS_ROOT) {
        return append_command(row, &g->startup.rescue);
    }
    /* Each rescue needs a higher era. The next member number provides one, because a node must join between any two
     * rescues. */
    const struct command era = {.kind = COMMAND_SPACE_ERA, .u.era = g->startup.rescue.u.rescue.next_node};
    TRY(append_command(row, &era));
    if (g->startup.lost_ms == 0) {
        return 0;
    }
    const struct command loss = {.kind = COMMAND_LOSS_ADD,
                                 .u.loss = {.kind = LOSS_PENDING,
                                            .cause = LOSS_BY_RESCUE,
                                            .is_whole = true,
                                            .kept_ms = now.wall_ms,
                                            .time_ms = g->startup.lost_ms}};
    return append_command(row, &loss);
}

void groups_record_rescue(struct groups *g, uint64_t lost_ms) {
    CHECK(g->startup.alone);
    g->startup.lost_ms = lost_ms;
}
