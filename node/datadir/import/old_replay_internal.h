/* The names of one arc: a replica's stored state, plus the effect of the log entries that it had not applied. The
 * effects are kept in memory. After old_replay_init(), any number of threads may read. */
#ifndef SHOAL_OLD_REPLAY_INTERNAL_H
#define SHOAL_OLD_REPLAY_INTERNAL_H

#include "node/datadir/import/old_node_internal.h"

struct old_replay {
    const struct old_replica *replica;
    uint64_t first, last; /* the ring positions of the arc */
    struct old_change *changes;
    bool corrupt; /* a row that an entry depends on is unreadable, so the result may be wrong */
};

/* `stored` is false for a file that is only in the journal. A result other than 0 ends the iteration. */
typedef int old_replay_file_cb(void *ctx, struct old_file *file, bool stored);

void old_replay_init(struct old_replay *replay, const struct old_replica *replica);
void old_replay_release(struct old_replay *replay);
/* Calls `found` for each file. It continues after a corrupt row, and then returns ERR_CORRUPT. */
int old_replay_each_file(const struct old_replay *replay, old_replay_file_cb *found, void *ctx);
bool old_replay_has(const struct old_replay *replay, struct slice name_key);

#endif
