/* An operation is a state machine that the client runs: a request, a transfer, a watch or a lock. It may have child
 * operations. Its `step` function runs once at the start, and again whenever a child reports progress or its timer
 * fires. A step may be spurious, so it examines its state and advances as far as it can.
 *
 *   PENDING ──client_op_finish, client_op_fail, deadline──▶ finished: `status` is 0 or an error
 *
 * Callers pull results from an operation, and nothing is buffered beyond a bounded window. A function that cannot
 * proceed yet returns CLIENT_PENDING. The parent's step, or the output READY, follows when it may proceed. */
#ifndef SHOAL_CLIENT_OP_H
#define SHOAL_CLIENT_OP_H

#include <bsd/sys/queue.h>

#include "node/base/timers.h"
#include "cli/lib/core/link/core.h"

#define CLIENT_ERROR_MAX 1024

/* Results beside 0 and the negative errors. */
enum client_progress {
    CLIENT_PENDING = 1, /* call again after the next notification */
    CLIENT_DONE,        /* a stream has ended without an error */
    CLIENT_RESTART      /* the node has failed, and the caller must repeat or resume its stream */
};

struct client_op_type {
    void (*step)(struct client_op *op);
    void (*stop)(struct client_op *op);    /* optional: the operation has finished or is being freed; called once */
    void (*release)(struct client_op *op); /* optional: frees its own memory; its children have been freed */
};

/* The first member of each operation's struct. Callers may read `status`, and set `owner`. */
struct client_op {
    int status;  /* CLIENT_PENDING until it has finished */
    void *owner; /* the driver's */
    const struct client_op_type *type;
    struct client *client;
    struct client_op *parent;
    char *error;
    char *warning;      /* only without a parent: the first one from a node, or NULL */
    bool changes;       /* it has sent a request that may change the swarm */
    bool keeps_history; /* as the client did when the caller started the operation */
    bool is_gated;      /* it or an ancestor has compared the local key with the bucket's (gate.c) */
    bool detached, undoes, runnable, ready;
    struct timer timer, deadline;
    LIST_HEAD(, client_op) children;
    LIST_ENTRY(client_op) sibling;
    TAILQ_ENTRY(client_op) run_link, ready_link;
};

/* ---- for callers ------------------------------------------------------------------------------------------------ */

/* Cancels the operation and its children, and frees them. A change that was sent may still be applied. NULL is fine. */
void client_op_free(struct client_op *op);
/* Lets the operation finish unobserved. The client then frees it. NULL is fine. */
void client_op_detach(struct client_op *op);
/* One line on the failure: the object, the cause and the remedy. It is valid until the operation is freed. */
const char *client_op_error(const struct client_op *op);
/* The status as the reader of a stream gets it: CLIENT_DONE in place of 0. */
int client_op_stream_status(const struct client_op *op);
/* At that time the operation fails: with ERR_UNSURE if it has sent a change, else with ERR_TIMEOUT. */
void client_op_set_deadline(struct client_op *op, uint64_t at_ms);
/* Whether the change of a cancelled operation is still being reversed. The driver should keep running until then. */
bool client_is_undoing(const struct client *client);

/* ---- for the implementations of operations ---------------------------------------------------------------------- */

/* Allocates `size` zeroed bytes that begin with a struct client_op, and schedules the first step. `parent` may be NULL.
 * Returns NULL if memory runs out. */
void *client_op_new(struct client *client, struct client_op *parent, const struct client_op_type *type, size_t size);
/* Runs the operation's step in the current or next client_step. */
void client_op_schedule(struct client_op *op);
/* Runs it at that time, instead of at an earlier requested one. CLIENT_NEVER stops the timer. */
void client_op_schedule_at(struct client_op *op, uint64_t at_ms);
/* Passes a node's warning to the operation that the caller has started. */
void client_op_warn(struct client_op *op, const char *text, size_t size);
/* Reports progress to the parent, or else to the driver. */
void client_op_notify(struct client_op *op);
/* Detaches `op`, which reverses a change of a cancelled operation. Unless `request` is NULL, *request is that change:
 * it becomes a child of `op`, is set to NULL and is returned. A `stop` function can thus keep its child running. */
struct client_op *client_op_begin_undo(struct client_op *op, struct client_op **request);

/* These three end the operation, stop its unfinished children and notify. They do nothing after the first call. */
void client_op_finish(struct client_op *op);
void client_op_fail(struct client_op *op, int status, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Takes the status and the message of a failed child. A NULL child could not be allocated. */
void client_op_fail_as(struct client_op *op, const struct client_op *child);
/* Frees the child in *slot and puts `child` there. Fails the operation and returns false if `child` is NULL. */
bool client_op_replace(struct client_op *op, struct client_op **slot, struct client_op *child);
/* Returns true if the child has succeeded. If it has failed, so does the operation. */
bool client_op_await(struct client_op *op, const struct client_op *child);
/* Fails with ERR_PROTOCOL, because a response has an unexpected content. */
void client_op_fail_protocol(struct client_op *op);

uint64_t client_now_ms(const struct client *client);
void client_random(struct client *client, void *out, size_t size); /* at most 32 bytes */
/* Whether a request may be repeated at all: the client has several nodes, or a time for retries. */
bool client_may_retry(const struct client *client);
/* Whether another node may succeed where this status was returned. */
bool client_is_node_failure(int status);

#endif
