/* A watch delivers each change of some keys once and in order, also across a change of node. It moves to the next node
 * when its node fails, or reports that it cannot reach the leader. */
#ifndef SHOAL_CLIENT_WATCH_H
#define SHOAL_CLIENT_WATCH_H

#include "cli/lib/core/spaces/spaces.h"

struct client_watch_params {
    const char *space;
    struct space_keys keys;
    uint64_t revision;    /* the changes after this one; 0: first a listing of the keys */
    uint64_t incarnation; /* of the space at that revision; 0: unknown */
};

/* Returns NULL if memory runs out. The watch never finishes, except by failing. */
struct client_op *client_watch(struct client *client, struct client_op *parent,
                               const struct client_watch_params *params);
/* Takes the next batch (CLIENT_CHANGES), whose rows are valid until the next call. Returns 0, CLIENT_PENDING or an
 * error. A listing that a failure interrupts begins again. */
int client_watch_next(struct client_op *op, struct space_response *ret_batch, struct rows_reader *ret_rows);

/* Whether the batch begins a listing, which replaces all earlier batches. */
static inline bool client_watch_is_reset(const struct space_response *batch) {
    return batch->held && batch->since == 0;
}

#endif
