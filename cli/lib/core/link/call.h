/* A call is one request, with its timeout, its retries and its failover. Every other operation is built from calls.
 *
 * After a failure of the node (client_is_node_failure) the call moves to the next node, if repeating it is safe:
 * the request changes nothing, is idempotent, has an idempotency key, or had not been sent completely. */
#ifndef SHOAL_CLIENT_CALL_H
#define SHOAL_CLIENT_CALL_H

#include "cli/lib/core/link/op.h"

#define CLIENT_IDLE_TIMEOUT_MS 120000    /* the default timeout without any progress */
#define CLIENT_STREAM_TIMEOUT_MS 1800000 /* while a stream is sent: the node may be storing those of many clients */

struct client_frame;

enum client_effect {
    CLIENT_EFFECT_NONE,       /* a read */
    CLIENT_EFFECT_IDEMPOTENT, /* a change that may be applied twice */
    CLIENT_EFFECT_ONCE        /* a change that must not be; it gets an idempotency key if its kind supports one */
};

struct client_call_params {
    const struct client_message *request; /* copied; NULL: the call only connects */
    const char *verb;                     /* names the request in errors; a string constant */
    enum client_effect effect;
    const struct buf *body;               /* copied, and sent as DATA and END; NULL: none */
    const struct space_bytes *body_bytes; /* the same */
    bool borrows_body;                    /* `body_bytes` is not copied, and must not change until the call is freed */
    bool streams;                         /* the caller sends DATA and END with client_call_write and client_call_end */
    bool resumes;                         /* the caller handles CLIENT_RESTART; implied by `streams` */
    bool reports_unsure;                  /* fails with ERR_UNSURE if the change was sent and its outcome is unknown */
    bool accepts_chunks;                  /* a GET whose caller verifies chunks; see multiplex_open */
    bool trusts_checksums;                /* a GET; see multiplex_open */
    /* These two keep bulk data from delaying a remote client's other requests. */
    bool is_paced;            /* its body is sent no faster than the link carries it; see pacer_internal.h */
    bool is_separate;         /* it uses a second connection, because its response is one large frame */
    uint64_t window;          /* bytes of responses that may wait for the caller; 0: 64 KiB */
    uint64_t idle_timeout_ms; /* an attempt times out after this long without progress; 0: CLIENT_IDLE_TIMEOUT_MS */
    uint64_t failover_ms;     /* the same if there is another node to try; doubles after each round; 0: as above */
    uint64_t retry_ms;        /* how long it is retried after its first failure; 0: the client's setting */
    uint64_t held_ms;         /* how long the node may hold back its response */
    uint64_t space_due_ms;    /* until this time, ERR_NO_SPACE is retried, because space is about to be freed */
};

/* Returns NULL if memory runs out. A call finishes when its last response has arrived, even if responses still wait to
 * be taken. An error response is the failure of the call, and carries the node's message. */
struct client_op *client_call(struct client *client, struct client_op *parent, const struct client_call_params *params);

/* Takes the next response, which is valid until the next call of this function. `ret_rows` may be NULL. Returns 0,
 * CLIENT_PENDING, CLIENT_DONE after the last response, CLIENT_RESTART, or the error of the call. */
int client_call_next(struct client_op *op, const struct client_message **ret_message, struct rows_reader *ret_rows);
/* Hands the frame of the response that was taken last over to the caller. */
struct client_frame *client_call_detach_response(struct client_op *op);
/* The RESULT with which the node refused the call, or NULL. */
const struct client_message *client_call_refusal(const struct client_op *op);

/* Whether the call may get CHUNK responses. */
bool client_call_accepts_chunks(const struct client_op *op);
/* Whether the call has set that option, which only a local node gets. */
bool client_call_trusts_checksums(const struct client_op *op);

/* Whether the call waits for client_call_restart. */
bool client_call_needs_restart(const struct client_op *op);
/* Continues after CLIENT_RESTART with another request of the same kind, or with the same one if `request` is NULL. */
void client_call_restart(struct client_op *op, const struct client_message *request);
/* Continues a PUT after CLIENT_RESTART without its content, to get the result of an attempt that was sent whole.
 * Returns false, and does nothing, if there was none. */
bool client_call_request_outcome(struct client_op *op);
/* Restarts the count of failures and the time for retries, after progress that only the caller can recognize. */
void client_call_note_progress(struct client_op *op);
/* Treats the current attempt as failed with this status, for a failure that only the caller can recognize. */
void client_call_fail_over(struct client_op *op, int status, const char *message);

/* Sends part of the stream, and sets *ret_size to the bytes that were accepted. A size of 0 shows the node that the
 * client is alive. Returns 0, CLIENT_PENDING, CLIENT_RESTART or the error of the call. */
int client_call_write(struct client_op *op, const uint8_t *bytes, size_t size, size_t *ret_size);
/* Ends the stream, with a system part unless that is NULL. Returns as client_call_write. */
int client_call_end(struct client_op *op, const struct system_part *system);

#endif
