/* The latest change notes of a node's replicas, in memory; see CHANGES.md. Pure. */
#ifndef SHOAL_GROUPS_CHANGE_LOG_H
#define SHOAL_GROUPS_CHANGE_LOG_H

#include "node/machine/command.h"

struct change_block;

/* The blocks of all logs. It begins as zeros. */
struct change_pool {
    struct change_block *blocks; /* The oldest comes first. */
    size_t bytes;
};

struct change_log {
    struct change_block *blocks; /* The oldest comes first. */
    uint64_t floor;              /* The log has the notes of every applied entry after this index. */
};

/* Frees all notes. Call it whenever the state reaches `applied` by other means than entries. */
void change_log_restart(struct change_pool *pool, struct change_log *log, uint64_t applied);
/* Copies the notes of the entries up to `applied`. If they are incomplete, or memory runs out, the log restarts. */
void change_log_add(struct change_pool *pool, struct change_log *log, const struct buf *notes, uint64_t applied);
/* Drops the oldest notes, of any log, until the others fit. */
void change_pool_trim(struct change_pool *pool, size_t bytes_max);
/* Appends the struct changed_page for a QUERY_CHANGED to a replica whose state is at `now`. */
void change_log_read(const struct change_log *log, struct changed_place now, const struct query *query,
                     struct buf *out);

#endif
