/* The workloads on spaces. A seed runs a subset of them. Each fails the swarm when its checker finds a violation. */
#ifndef SHOAL_SIM_SPACE_LOAD_H
#define SHOAL_SIM_SPACE_LOAD_H

#include "simnet/judges/serial.h"
#include "simnet/judges/spaces.h"
#include "simnet/swarm/task.h"

#define SPACE_LOAD_SETTLE_US (150 * (uint64_t)SIM_SECOND) /* Counted from the end of all faults. */

/* X(ID, name); `name`.c defines `name`_type. New rows go at the end, because the position selects a random stream. */
#define SPACE_LOADS(X)                          \
    X(KV_WORKLOAD, kv_workload)                 \
    X(LOCKERS, lockers)                         \
    X(TXN_WORKLOAD, txn_workload)               \
    X(PARTIES, parties)                         \
    X(QUEUE_WORKLOAD, queue_workload)           \
    X(INSTANCES, instances)                     \
    X(UPLOADERS, uploaders)                     \
    X(VERSIONING_WORKLOAD, versioning_workload) \
    X(BUCKET_WORKLOAD, bucket_workload)         \
    X(SUBMITTERS, submitters)                   \
    X(RETRIERS, retriers)                       \
    X(MOUNTS, mounts)                           \
    X(KINDS_WORKLOAD, kinds_workload)           \
    X(FOLLOWERS, followers)                     \
    X(ROLLBACKS, rollbacks)                     \
    X(HISTORY_WORKLOAD, history_workload)       \
    X(RANGE_READERS, range_readers)             \
    X(UNDOERS, undoers)                         \
    X(APPENDERS, appenders)

enum space_load_kind {
#define SPACE_LOAD_ENUM(id, name) SPACE_LOAD_##id,
    SPACE_LOADS(SPACE_LOAD_ENUM)
#undef SPACE_LOAD_ENUM
        SPACE_LOAD_KINDS
};

#define SPACE_LOAD_TYPE(id, name) extern const struct task_group_type name##_type;
SPACE_LOADS(SPACE_LOAD_TYPE)
#undef SPACE_LOAD_TYPE

struct space_load {
    struct task_pool pool;
    struct task_group *groups[SPACE_LOAD_KINDS]; /* NULL if it does not run. */
};

/* `kinds` has a bit for each workload; with 0 the seed draws them. */
void space_load_init(struct space_load *l, struct swarm *w, unsigned kinds);
/* Call it before the swarm is released. */
void space_load_release(struct space_load *l);
void space_load_start(struct space_load *l);
/* Ends the faults of the processes. Only background tasks start further operations. */
void space_load_stop(struct space_load *l);
/* Whether a stopped load waits for nothing more. The argument is a struct space_load. */
bool space_load_settled(const void *load);
/* Runs the final checks, and ends all processes. A workload that has not settled fails. */
void space_load_check(struct space_load *l);
uint64_t space_load_completed(const struct space_load *l, enum space_load_kind kind);

/* The histories, for external checkers. */
const struct judged_space *kv_workload_history(const struct task_group *kv_workload);
const struct serial_op *txn_workload_history(const struct task_group *txn_workload, size_t *ret_count);

#endif
