/* Offline access to the groups of a stopped node: inspects the replicas on its disk, and creates new ones for a
 * rescue. */
#ifndef SHOAL_GROUPS_STOPPED_H
#define SHOAL_GROUPS_STOPPED_H

#include "node/groups/groups.h"
#include "node/groups/storage/rows.h"

/* Identifies a log up to one entry, by the term of that and the time of the last command. Two histories can reach the
 * same index and term, but hardly in the same millisecond. */
struct groups_mark {
    uint64_t term, stamp_ms, wall_ms;
};

struct groups_row {
    uint64_t replica; /* 0 if there is no replica, or it awaits its first snapshot. Only next_id is then set. */
    bool stateless;   /* The log exists, but the state that it continues is lost. */
    bool installing;  /* It is stateless only until the next start, which finishes the installation of a snapshot. */
    uint64_t last;    /* Index of the last entry. */
    uint64_t wall_ms; /* Wall time of the newest command, since 1970; 0 if there is none. */
    struct raft_config config; /* The configuration at the end of the log. */
    uint64_t next_id;          /* Higher than every replica id that this node has held in the group. */
    uint64_t last_term;
    uint64_t stamp_ms; /* The group's time at its last entry. */
    struct applied_row applied;
    /* If it is stateless: a whole state from before the start of the log, as in a torn copy. Otherwise the index is 0.
     */
    struct applied_row older;
    struct raft_entry **unapplied; /* The entries after applied.index, up to `last`. */
    struct groups_mark *marks;     /* Of the `mark_count` entries up to `last`. Only a survey sets them. */
    uint64_t mark_count;
};
/* Reads one row for each group. The rows are valid until `done` returns. On ERR_NOMEM, `done` is not called. */
typedef void groups_survey_cb(void *ctx, int status, const struct groups_row *rows, uint32_t count);
int groups_survey(struct disk *disk, unsigned bits, groups_survey_cb *done, void *ctx);
/* Create an empty, single-voter replica for each group that has none in `rows`. Write the state to DISK_META first.
 * Once that is durable, write the term and configuration to DISK_LOG. */
int groups_replace_state(struct txn *txn, unsigned bits, uint32_t self, const struct groups_row *rows);
int groups_replace_logs(struct txn *txn, unsigned bits, uint32_t self, const struct groups_row *rows);

/* Applies the unapplied entries of a replica, committed or not, to a copy of its state. */
int groups_replay(struct txn *txn, const struct machine_arc *arc, const struct groups_row *row);
/* Makes that copy a new replica that votes alone and continues after the last entry. If `row` is NULL, the replica is
 * empty. The order is that of groups_replace_state and groups_replace_logs. */
int groups_adopt_state(struct txn *txn, uint32_t group, uint32_t self, const struct groups_row *row);
int groups_adopt_log(struct txn *txn, uint32_t group, uint32_t self, const struct groups_row *row);

/* For the first start after a repair, which has deleted all corrupt rows: no replica counts as corrupt any more. */
void groups_note_repaired(struct groups *g);

/* ---- sole_copy.c ---- */

/* Whether the replica is its group's only voter, so that no other node can rebuild it. */
bool groups_row_votes_alone(const struct groups_row *row);
/* Whether that holds for any replica, according to DISK_META alone. */
bool groups_state_votes_alone(struct txn *state);
/* Brings the state of such a replica to the end of its log. `latest` stands in if the group's own time is lost. */
int groups_complete_state(struct txn *txn, uint32_t group, const struct machine_arc *arc, const struct groups_row *row,
                          struct machine_time latest);
/* Takes the state of any other replica out of service, until a snapshot replaces it or no better one is found. */
int groups_distrust_state(struct txn *txn, uint32_t group, const struct groups_row *row);

/* With groups_force_single_node: each arc records a loss of this date, unless it is 0. A repeated start must append the
 * same entries, so the date is a stored one. */
void groups_record_rescue(struct groups *g, uint64_t lost_ms);

#endif
