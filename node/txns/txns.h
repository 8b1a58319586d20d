/* The coordinator of cross-group transactions, which apply all of their commands or none. node/machine/txns/txns.c
 * describes the protocol.
 *
 * All functions run on the loop thread. A callback never runs from inside the call that causes it. */
#ifndef SHOAL_TXNS_H
#define SHOAL_TXNS_H

#include "node/groups/groups.h"

struct txns;

struct txns_params {
    struct clock *clock;
    struct random *random;
    struct timers *timers;
    struct groups *groups;
    struct metrics *metrics;
};

int txns_new(const struct txns_params *params, struct txns **ret_txns); /* ERR_NOMEM */
void txns_free(struct txns *txns);                                      /* Call before groups_free. Accepts NULL. */
void txns_stop(struct txns *txns);

/* Handlers for the groups' hooks. */
void txns_applied(struct txns *txns, uint32_t group, const struct machine_effect *effects, size_t count);
void txns_leader(struct txns *txns, uint32_t group, bool leading);

/* `status` is 0 if all commands were applied. ERR_UNAVAILABLE means that the outcome is unknown: all of them may have
 * been applied, or may yet be. ERR_UNSURE means that all were, but there was no memory for their results. Any other
 * error means that none was, and `which` is the index of the refused command.
 *
 * `results` holds each command's result in order, and is valid during the callback. If another node resolved a command,
 * its result is the one from the prepare phase. */
typedef void txns_cb(void *ctx, int status, uint32_t which, const struct command_result *results);
/* Runs a transaction. The first command decides, so it should be the one whose result depends on when it is applied.
 * Every command must be eligible (txn_part_of). If one uses a key that another writes, the result is ERR_INVALID. The
 * commands' data is copied. Returns 0, or ERR_NOMEM without calling `done`. */
int txns_commit(struct txns *txns, const struct command *commands, uint32_t count, txns_cb *done, void *ctx);
/* Cancels the callbacks with this `ctx`. The transactions continue. */
void txns_cancel_callbacks(struct txns *txns, const void *ctx);

#endif
