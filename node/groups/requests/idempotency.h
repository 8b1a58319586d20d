/* Commands that are applied at most once (I5), also when a client retries them through another node. */
#ifndef SHOAL_GROUPS_IDEMPOTENCY_H
#define SHOAL_GROUPS_IDEMPOTENCY_H

#include "node/groups/groups.h"

/* The key of a client's request (node/wire/multiplex.h). All zero: the request has none. */
struct idempotency_key {
    uint64_t session; /* a hash of the principal and its session */
    uint64_t key;
    uint64_t floor; /* at most `key`; results below it may be dropped, and such commands then fail with ERR_STALE */
    bool retry;     /* an earlier attempt may have been applied */
};

/* Like groups_command, but sets the command's client and sequence number: from the key if there is one, and otherwise
 * from this node's own sequence. If the group has already applied a command with this key, `cb` gets that result. The
 * group keeps it for a day after the session's last command. */
struct group_call *groups_command_once(struct groups *g, uint32_t group, struct command *command,
                                       const struct idempotency_key *key, uint64_t timeout_ms, groups_command_cb *cb,
                                       void *ctx);
/* Keeps the call that groups_command_once has just returned from being sent, until groups_call_resume. With a status
 * other than 0, that ends the call instead. */
void groups_call_hold(struct group_call *call);
void groups_call_resume(void *call, int status);
/* Gives such a call a guard (guard.c), and so makes it end with the error of that query. */
void groups_call_guard(struct group_call *call, const struct query *guard, bool confirms_leader);

#endif
