/* The groups of a node that does not run: what its disk holds of them, and what may be put there. */
#ifndef SHOAL_GROUPS_STOPPED_H
#define SHOAL_GROUPS_STOPPED_H

#include "node/groups/groups.h"
#include "node/groups/rows.h"

struct groups_row {
    uint64_t replica;          /* 0: none, or none that has begun; and the rest is 0 */
    bool stateless;            /* its log is there, and what it would have to be applied to is lost */
    uint64_t last;             /* the index of its last entry */
    uint64_t wall_ms;          /* when the newest of it was written, since 1970; 0: nothing was */
    struct raft_config config; /* as its log leaves it */
    uint64_t next_id;          /* no replica of this group had it here */
    uint64_t last_term;
    uint64_t stamp_ms; /* the group's time at its last entry */
    struct applied_row applied;
    struct raft_entry **unapplied; /* the entries after applied.index, up to `last` */
};
/* One row for each group, in memory until `done` returns. ERR_NOMEM: it is not called. */
typedef void groups_survey_cb(void *ctx, int status, const struct groups_row *rows, uint32_t count);
int groups_survey(struct disk *d, unsigned bits, groups_survey_cb *done, void *ctx);
/* An empty replica, which votes alone, for each group of which none is here by `rows`: its state into DISK_META; when
 * that is durable, its term and configuration into DISK_LOG. */
int groups_replace_state(struct txn *t, unsigned bits, uint32_t self, const struct groups_row *rows);
int groups_replace_logs(struct txn *t, unsigned bits, uint32_t self, const struct groups_row *rows);

/* Applies the unapplied entries of a replica, committed or not, to a copy of its state. */
int groups_replay(struct txn *t, const struct machine_arc *arc, const struct groups_row *row);
/* Makes that copy a new replica that votes alone and continues after the last entry. If `row` is NULL, the replica is
 * empty. The order is that of groups_replace_state and groups_replace_logs. */
int groups_adopt_state(struct txn *t, uint32_t group, uint32_t self, const struct groups_row *row);
int groups_adopt_log(struct txn *t, uint32_t group, uint32_t self, const struct groups_row *row);

#endif
