/* libshoal: statuses, handles, operations and event loops. Include shoal.h, which has the conventions. */
#ifndef LIBSHOAL_CORE_H
#define LIBSHOAL_CORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The release of these headers. shoal_release returns that of the library that is loaded. */
#define SHOAL_VERSION_MAJOR 0
#define SHOAL_VERSION_MINOR 10
#define SHOAL_VERSION_PATCH 0
#define SHOAL_VERSION_AT_LEAST(major, minor, patch)                                      \
    (SHOAL_VERSION_MAJOR * 1000000 + SHOAL_VERSION_MINOR * 1000 + SHOAL_VERSION_PATCH >= \
     (major)*1000000 + (minor)*1000 + (patch))

/* clang-format off */
#ifdef __cplusplus
/* C++ has no compound literals, and warns about the members that a designated initializer omits. */
#define SHOAL_LITERAL(type, ...) (static_cast<const struct type &>(type{__VA_ARGS__}))
#define SHOAL_OPTIONS(type, ...) (&static_cast<const struct type &>([&] {       \
    _Pragma("GCC diagnostic push")                                              \
    _Pragma("GCC diagnostic ignored \"-Wmissing-field-initializers\"")          \
    return type{.size = sizeof(struct type), __VA_ARGS__};                      \
    _Pragma("GCC diagnostic pop")                                               \
}()))
#else
#define SHOAL_LITERAL(type, ...) ((struct type){__VA_ARGS__})
#define SHOAL_OPTIONS(type, ...) (&(struct type){.size = sizeof(struct type), __VA_ARGS__})
#endif
/* clang-format on */
#define SHOAL_FOREVER UINT64_MAX /* as a duration */

/* ---- status ----------------------------------------------------------------------------------------------------- */

/* Functions return 0, a positive value that is not a failure, or an error. Later releases may add errors. */
enum shoal_status {
    SHOAL_OK = 0,
    SHOAL_PENDING = 1, /* the wait limit has passed; call again */
    SHOAL_DONE = 2,    /* there are no more results */
    SHOAL_REWIND = 3,  /* an upload has moved to another node; write its content again from the start */

    SHOAL_ERR_INVALID = -1,      /* an argument is invalid */
    SHOAL_ERR_NOMEM = -2,        /* out of memory */
    SHOAL_ERR_IO = -3,           /* a system call failed */
    SHOAL_ERR_NOT_FOUND = -4,    /* no such file, key, space or node */
    SHOAL_ERR_EXISTS = -5,       /* it exists already */
    SHOAL_ERR_PRECONDITION = -6, /* a condition did not hold; nothing was changed */
    SHOAL_ERR_UNAVAILABLE = -7,  /* no quorum responded in time */
    SHOAL_ERR_BUSY = -10,        /* the node is overloaded */
    SHOAL_ERR_TOO_LARGE = -11,   /* an argument exceeds a limit */
    SHOAL_ERR_TIMEOUT = -12,     /* the node did not respond, or a deadline has passed */
    SHOAL_ERR_CLOSED = -13,      /* the connection was lost */
    SHOAL_ERR_AUTH = -14,        /* the client is unknown, revoked or expired */
    SHOAL_ERR_REFUSED = -15,     /* the node or the system refused */
    SHOAL_ERR_EXPIRED = -16,     /* a lease, lock or ticket has expired */
    SHOAL_ERR_USED_UP = -17,     /* a ticket has no uses left */
    SHOAL_ERR_CORRUPT = -18,     /* data does not match its digest */
    SHOAL_ERR_NO_SPACE = -19,    /* a disk is full */
    SHOAL_ERR_ABORTED = -20,     /* interrupted (shoal_set_interrupt), or abandoned by the swarm */
    SHOAL_ERR_PROTOCOL = -21,    /* the node's response was malformed */
    SHOAL_ERR_IN_USE = -22,      /* a name or an address is in use */
    SHOAL_ERR_VERSION = -23,     /* the node, the swarm or this program must be upgraded first */
    SHOAL_ERR_UNREACHABLE = -24, /* no node accepted the connection */
    SHOAL_ERR_STALE = -25,       /* a fencing token or a revision is too old */
    SHOAL_ERR_FULL = -29,        /* a quota or a size limit is reached */
    SHOAL_ERR_UNSURE = -30,      /* the change may have been applied, or may still be */
    SHOAL_ERR_DENIED = -31,      /* the client's rights do not allow it */
    SHOAL_ERR_LOCKED = -32,      /* an object lock protects the version */
    SHOAL_ERR_NO_BUCKET = -33,   /* the bucket has no record */
    SHOAL_ERR_LAYOUT = -34,      /* the bucket's layout does not allow the request */
    SHOAL_ERR_ENCRYPTED = -35    /* a bucket's key is missing or wrong, or its encryption does not allow the request */
};

/* A sentence for a status, and its name, such as "NOT_FOUND". Both are constants. */
const char *shoal_status_text(int status);
const char *shoal_status_name(int status);
/* Whether the failure lies with a node or the network, so that the request may succeed later. A change that fails in
 * this way may have been applied. */
bool shoal_status_is_transient(int status);

/* The release of the library, such as "0.10.0". */
const char *shoal_release(void);
/* The clock of all times that end in `_at_ms`. It is monotonic, and includes time in suspend. */
uint64_t shoal_now_ms(void);

/* ---- handles ---------------------------------------------------------------------------------------------------- */

struct shoal;

struct shoal_open_options {
    size_t size;
    /* The data directories of nodes on this machine, in order of preference. Without these, `swarm` or `credentials`,
     * the first of the following applies: $SHOAL_DATA, $SHOAL_SWARM, $SHOAL_CREDENTIALS, $SHOAL_CREDENTIALS_FILE, a
     * node in ~/.local/share/shoal, the system nodes, the only login. */
    const char *const *dirs;
    size_t dir_count;
    /* How long a request is retried after its first failure. The default is 30 seconds, and no retry with a single
     * local node. */
    uint64_t retry_ms;
    /* The library normally starts one thread, with all signals blocked, when it first has a lease to renew or a value
     * to return, and hashes large downloads on several. With this set it starts none, and the caller must be waiting in
     * the library, or call shoal_run, for as long as it holds a lease. */
    bool no_thread;
    const char *swarm;       /* the name of a login */
    const char *credentials; /* the text from shoal_export_credentials or 'shoal login --print' */
    bool remote;             /* leave local nodes and $SHOAL_DATA out of the default */
    uint8_t padding[7];
    /* The HOST:PORT of any member that the login or the credentials know, if their addresses no longer work. A login
     * remembers it, until it gets another one or "none". */
    const char *peer;
    uint64_t bandwidth; /* limits the bytes per second of all uploads and downloads of the handle together; 0: none */
    /* Without a quorum, read files, listings and buckets from any reachable replica; see shoal_stale_age. So that an
     * old listing cannot cause a removal, changes of data and all transactions fail with SHOAL_ERR_DENIED. */
    bool stale;
    uint8_t padding_2[7];
};

/* Creates a handle, which connects on first use. After a failure *ret_handle is NULL, and shoal_error has the
 * cause. */
int shoal_open(const struct shoal_open_options *options, struct shoal **ret_handle);
/* Frees the handle and all its operations. No other thread may be using it. NULL is fine. It waits up to a second if
 * the lock of a cancelled wait is still being returned, and up to the retry time for the value of a pop. */
void shoal_close(struct shoal *s);
/* The message of the calling thread's last failure in a function that leaves no operation behind, such as shoal_open
 * or shoal_finish. It is one line with the object, the cause and the remedy. */
const char *shoal_error(void);
/* While `fd` is readable, functions that would wait return SHOAL_ERR_ABORTED, and their operations continue. A signalfd
 * suits this. -1 turns it off. The descriptor must stay open until then. */
int shoal_set_interrupt(struct shoal *s, int fd);
/* The greatest age, in milliseconds, of the states that a `stale` handle has read so far: changes within that time
 * before the read may be missing. It is 0 if a quorum has confirmed every read, and may be SHOAL_AGE_UNKNOWN. */
uint64_t shoal_stale_age(struct shoal *s);
/* A listing or a read of keys normally fails at metadata that is corrupt on all replicas. While `skips` is set, those
 * of this handle leave it out. Returns how many requests have met such metadata since the last call. If any has, do not
 * take an absent name for a removed one. */
uint64_t shoal_skip_corrupt(struct shoal *s, bool skips);
/* How often the handle has connected. While this stays the same, its node has not restarted, so no rollback of all
 * nodes lies between two of its requests. */
uint64_t shoal_connections(struct shoal *s);

/* ---- operations ------------------------------------------------------------------------------------------------- */

struct shoal_op;

/* Connects now, for a program that wants to report an unreachable swarm early. */
struct shoal_op *shoal_connect(struct shoal *s);

/* Waits for the end of the operation, and returns its status. An operation with a stream of results ends only after the
 * caller has taken them. */
int shoal_wait(struct shoal_op *op);
/* Waits without a limit, frees the operation and returns its status. shoal_error has the message. */
int shoal_finish(struct shoal_op *op);
/* Cancels the operation unless it has ended, and frees it. A change that was sent may still be applied. */
void shoal_op_free(struct shoal_op *op);
/* The message for the error that the last call with this operation returned. */
const char *shoal_op_error(const struct shoal_op *op);
/* After a success: NULL, or a line for the user. It is valid until the operation is freed. */
const char *shoal_op_warning(const struct shoal_op *op);
/* Fails the operation unless it ends within this time from now: with SHOAL_ERR_UNSURE if it has sent a change, else
 * with SHOAL_ERR_TIMEOUT. Returns `op`. */
struct shoal_op *shoal_op_set_timeout(struct shoal_op *op, uint64_t timeout_ms);
/* Limits how long each call with this operation waits. The default is SHOAL_FOREVER. Returns `op`. */
struct shoal_op *shoal_op_set_wait(struct shoal_op *op, uint64_t wait_ms);

/* ---- event loops ------------------------------------------------------------------------------------------------ */

/* Called when the operation may have a new result, may accept more input, or has ended. It should take results until it
 * gets SHOAL_PENDING. It may start and free operations, but must not close the handle. */
typedef void shoal_callback(struct shoal_op *op, void *ctx);
/* Sets the wait limit to 0, and has shoal_run or the attached libuv loop call `callback`. Returns `op`. */
struct shoal_op *shoal_op_notify(struct shoal_op *op, shoal_callback *callback, void *ctx);

/* Sends, receives and runs callbacks. Returns 0 after at least one callback, SHOAL_PENDING when `wait_ms` has passed
 * without one, or SHOAL_ERR_ABORTED. */
int shoal_run(struct shoal *s, uint64_t wait_ms);
/* For the caller's own loop: wait until shoal_fd is readable or shoal_poll_timeout has passed, then call
 * shoal_run(s, 0). shoal_poll_timeout sends the queued requests, and returns milliseconds or -1, as for poll(2).
 * Open such a handle with `no_thread`. */
int shoal_fd(const struct shoal *s);
int shoal_poll_timeout(struct shoal *s);

/* Runs the handle on a libuv loop, without a thread. Use the handle only from that loop's thread afterwards. The handle
 * keeps the loop alive while an operation with a callback exists. Run the loop once more after shoal_close, so that
 * libuv can close its handles. */
struct uv_loop_s;
int shoal_attach_uv(struct shoal *s, struct uv_loop_s *loop);

#ifdef __cplusplus
}
#endif

#endif
