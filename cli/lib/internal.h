/* The handle, and the functions with which each family of shoal.h wraps operations of the core (cli/lib/core).
 *
 * One mutex guards a handle and its core. Of the threads that wait, one polls the sockets for all, and the others sleep
 * until their operation is ready or the poller leaves. */
#ifndef SHOAL_LIB_INTERNAL_H
#define SHOAL_LIB_INTERNAL_H

#include <pthread.h>

#include "cli/lib/shoal.h"
#include "cli/lib/core/link/op.h"
#include "node/system/poller.h"

#define LIB_RECEIVE_SIZE ((size_t)64 * 1024)

struct lib_socket;

/* A thread inside the library that has to wait. */
struct lib_waiter {
    pthread_cond_t woken;
    bool interruptible, interrupted;
    bool runs_callbacks;
    bool polls;
    bool sleeps; /* it is in the handle's list */
    TAILQ_ENTRY(lib_waiter) link;
};

struct lib_loop_driver {
    void (*callbacks_changed)(void *loop, bool has_callbacks);
    void (*detach)(void *loop);
};

struct shoal {
    pthread_mutex_t mutex;
    struct client *core;
    char login[ACCESS_NAME_SIZE]; /* the stored login that it uses, or "" */
    uint64_t stored_revision;     /* of that login's endpoints */
    LIST_HEAD(, shoal_op) ops;
    TAILQ_HEAD(, shoal_op) due; /* operations whose callback is to be run */
    size_t due_count, callback_count;
    uint32_t dispatching; /* threads that are running callbacks */

    struct sys_poller *poll_set;
    struct sys_waker waker;
    int spool_fd; /* or -1 */
    int interrupt_fd;
    bool interrupt_armed;
    LIST_HEAD(, lib_socket) sockets, closed; /* a closed one may still be in the poller's events */
    uint8_t *received;                       /* LIB_RECEIVE_SIZE */

    struct lib_waiter *poller;
    uint64_t poll_until_ms, polled_ms;
    TAILQ_HEAD(lib_waiters, lib_waiter) sleepers;

    bool no_thread, has_thread, closing;
    pthread_t thread;
    const struct lib_loop_driver *loop_driver; /* NULL unless a caller's loop is attached */
    void *loop;
};

/* The first member of each family's struct. The address of its `family` shows whether an operation has results of the
 * kind that a function takes. */
struct shoal_op {
    struct shoal *handle;
    const struct lib_family *family;
    struct client_op *core; /* NULL if the arguments were refused */
    int status;             /* of that refusal */
    char *error;            /* overrides the core's message until the next call */
    uint64_t wait_ms;
    shoal_callback *callback;
    void *ctx;
    struct lib_waiter *waiter;
    bool due;
    bool reported;      /* a call has returned 0 */
    struct buf scratch; /* for the strings of the current result */
    LIST_ENTRY(shoal_op) link;
    TAILQ_ENTRY(shoal_op) due_link;
};

struct lib_family {
    size_t size;                          /* of the struct that begins with struct shoal_op */
    void (*release)(struct shoal_op *op); /* optional; called with the mutex held, before the core operation is freed */
    int (*status)(struct shoal_op *op);   /* optional: replaces the core operation's status in shoal_wait */
};
extern const struct lib_family lib_plain_family; /* operations whose only result is their status */

static inline const char *lib_or_empty(const char *text) {
    return text ? text : "";
}

/* ---- errors.c ---- */

/* Sets the calling thread's message for shoal_error, and returns `status`. */
int lib_set_error(int status, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* The same for the failure in errno. Returns ERR_NO_SPACE or ERR_IO. */
int lib_file_failed(const char *action, const char *path);

/* ---- spool.c ---- */

struct client_spool lib_spool(struct shoal *s);

/* ---- op.c: starting an operation ---- */

/* Locks the handle and allocates a zeroed operation. Returns NULL, and leaves the handle unlocked, without memory.
 * Otherwise exactly one of the next two follows; they unlock the handle. */
struct shoal_op *lib_begin(struct shoal *s, const struct lib_family *family);
/* `core` has no parent, and is NULL if its allocation failed. */
struct shoal_op *lib_started(struct shoal_op *op, struct client_op *core);
struct shoal_op *lib_refuse(struct shoal_op *op, int status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Copies a caller's options, which may be NULL or of another release, into a struct of this one. Returns false if they
 * set a member that this release lacks. */
bool lib_options(const void *options, void *out, size_t size);
#define LIB_BAD_OPTIONS "the options have no `size`, or need a newer libshoal"

/* ---- op.c: taking results ---- */

/* Tries to take a result, with the mutex held. Returns as the core does. */
typedef int lib_attempt(struct shoal_op *op, void *arg);
/* Repeats `attempt` while it returns CLIENT_PENDING, up to the operation's wait limit. Checks `op` and its family. */
int lib_wait(struct shoal_op *op, const struct lib_family *family, lib_attempt *attempt, void *arg);
/* The same, but a success leaves a small amount of output unsent, so that it can share a write with what follows. */
int lib_wait_corked(struct shoal_op *op, const struct lib_family *family, lib_attempt *attempt, void *arg);
/* Sets the message of the current call on an operation, and returns `status`. */
int lib_fail(struct shoal_op *op, int status, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Empties the scratch space, and makes sure that it can take `size` bytes. ERR_NOMEM. */
int lib_scratch_reset(struct shoal_op *op, size_t size);
/* Copies bytes into the reserved scratch space, and terminates them. That takes size + 1 bytes. */
const char *lib_scratch_text(struct shoal_op *op, const void *bytes, size_t size);
void lib_op_destroy(struct shoal_op *op); /* with the mutex held */

/* ---- loop.c; all with the mutex held ---- */

/* Brings the core's time up to date, and runs the operations that can run. */
void lib_step(struct shoal *s);
/* The same, and first reads the sockets if no thread has done so lately. */
void lib_refresh(struct shoal *s);
/* Carries out the core's outputs. */
void lib_flush(struct shoal *s);
void lib_waiter_init(struct lib_waiter *waiter, bool interruptible);
/* Polls or sleeps once, at most until that time. */
void lib_waiter_block(struct shoal *s, struct lib_waiter *waiter, uint64_t until_ms);
void lib_waiter_release(struct shoal *s, struct lib_waiter *waiter);
/* Queues the operation's callback, if it has one, and wakes its waiter. */
void lib_wake_op(struct shoal_op *op);
/* Makes sure that the core runs while the caller does other things, because it has a lease to renew. Returns 0, or
 * ERR_NOMEM if the thread cannot be started. */
int lib_keep_running(struct shoal *s);
void lib_stop_thread(struct shoal *s); /* without the mutex */

/* ---- socket.c; all with the mutex held ---- */

/* Carries out an output other than READY. */
void lib_socket_output(struct shoal *s, const struct client_output *out);
void lib_socket_ready(struct shoal *s, struct lib_socket *sock, unsigned events);
/* Whether output waits for space in a socket. */
bool lib_sockets_are_full(const struct shoal *s);
/* Frees the closed sockets, and with `all` also closes and frees the others. */
void lib_sockets_free(struct shoal *s, bool all);

#endif
