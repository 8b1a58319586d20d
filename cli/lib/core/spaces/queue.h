/* Work queues: values that are delivered first in, first out, to one worker at a time.
 *
 * A value stays in its place until it is acknowledged. A worker claims it with a second key, which has the worker's
 * lease, so the value is delivered again if the worker fails. A third key counts the tries, and a value with too many
 * moves to the failed list. The constructors copy their arguments, and return NULL if memory runs out. */
#ifndef SHOAL_CLIENT_QUEUE_H
#define SHOAL_CLIENT_QUEUE_H

#include "cli/lib/core/spaces/lock.h"

#define CLIENT_QUEUE_SPACES "queue/"

/* The result is that of client_txn. `id` may be NULL. */
struct client_op *client_queue_push(struct client *client, struct client_op *parent, const char *name,
                                    struct space_bytes value, const char *id);
/* The result is that of client_keys. */
struct client_op *client_queue_list(struct client *client, struct client_op *parent, const char *name, bool failed);

enum client_take_mode {
    CLIENT_TAKE_POP,        /* removes the value, and finishes */
    CLIENT_TAKE_POP_FAILED, /* the same for the failed list */
    CLIENT_TAKE_RECEIPT,    /* claims it for `ttl_ms`, and finishes; client_queue_settle takes the receipt */
    CLIENT_TAKE_HOLD        /* claims it, and renews the lease until client_job_settle */
};

struct client_take_params {
    const char *name;
    enum client_take_mode mode;
    uint64_t wait_ms;   /* for a value; then it fails with ERR_NOT_FOUND */
    uint64_t grace_ms;  /* as in client_lock_params; it then fails with ERR_TIMEOUT or ERR_UNSURE */
    const char *holder; /* this and the rest apply only to claims */
    uint64_t ttl_ms, tries_max;
    uint64_t retry_delay_ms; /* CLIENT_TAKE_HOLD: after a failure, the value is not delivered for this long */
};

struct client_job {
    const char *space, *key; /* the place of the value */
    struct space_bytes value;
    uint64_t receipt; /* the lease of a claim, else 0 */
    uint64_t tries;   /* with this one */
};

enum client_job_outcome {
    CLIENT_JOB_DONE,      /* the value is removed */
    CLIENT_JOB_FAILED,    /* the worker pauses, so that it cannot use up the tries of a whole queue, and returns it */
    CLIENT_JOB_ABANDONED, /* the same without the pause */
    CLIENT_JOB_OUTCOMES
};

/* A held job fails with ERR_EXPIRED when its lease is no longer certain. Freeing it ends the claim in the background.
 * A take that fails or is freed while its request is under way is reversed in the background. */
struct client_op *client_queue_take(struct client *client, struct client_op *parent,
                                    const struct client_take_params *params);
/* Returns NULL until a value has been taken. */
const struct client_job *client_queue_job(const struct client_op *op);
/* Reverses a take whose value the caller has not seen. The operation must be freed next. */
void client_queue_undo(struct client_op *op);
/* While a pop is being reversed, only this client has the value. Returns how long the driver should wait for that
 * before it frees the client: the retry time, or CLIENT_RETRY_MS if there is none. Otherwise returns 0. */
uint64_t client_queue_undo_wait_ms(const struct client *client);
/* As client_lock_state. */
int client_job_state(const struct client_op *op, struct client_lease *out);
/* Ends a held job, and then the operation. It cancels one that is still waiting, with ERR_ABORTED. */
void client_job_settle(struct client_op *op, enum client_job_outcome outcome);

/* Ends a claim by its receipt. ERR_EXPIRED if the receipt was used or has expired. */
struct client_op *client_queue_settle(struct client *client, struct client_op *parent, const char *name,
                                      uint64_t receipt, enum client_job_outcome outcome, uint64_t retry_delay_ms);

#endif
