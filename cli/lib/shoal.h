/* libshoal: the client library of Shoal. See shoal(3) for an introduction and examples.
 *
 * OPERATIONS. Every request begins with a function that returns a `struct shoal_op *` without blocking. The caller then
 * takes its results and frees it. Such a function copies its arguments, and reports no error itself: it returns a
 * failed operation, or NULL if memory runs out. Every function accepts that NULL and returns SHOAL_ERR_NOMEM.
 *
 *     if (shoal_finish(shoal_remove(s, "docs/old.txt", NULL)) != 0) {
 *         puts(shoal_error());
 *     }
 *
 * WAITING. Functions that take results block until there is one. With a wait limit (shoal_op_set_wait) they return
 * SHOAL_PENDING instead, and shoal_op_notify reports when to call again. Any number of operations may be in progress on
 * one handle. They share one connection, and a request is sent at the latest when any function of the handle waits.
 *
 * RESULTS belong to their operation, and are valid until the next call with that operation. Later releases may append
 * members to result structs, so do not allocate them or depend on their size.
 *
 * OPTIONS may be NULL. Zero is the default of every member. Write SHOAL_OPTIONS(type, .member = value, ...), which sets
 * `size`, so that the program keeps working with later releases of the library.
 *
 * FAILOVER. A handle with several nodes repeats a request on the next node when one fails, if that cannot apply a
 * change twice. Downloads, listings and watches continue where they stopped.
 *
 * THREADS. Threads may share a handle, but only one thread at a time may use an operation. A child of fork() must open
 * its own handle, and must not use or close one of its parent.
 *
 * The library never prints, exits, forks or installs a signal handler. Its descriptors are close-on-exec. */
#ifndef SHOAL_H
#define SHOAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define SHOAL_OPTIONS(type, ...) (&(struct type){.size = sizeof(struct type), __VA_ARGS__})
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
    SHOAL_ERR_AUTH = -14,        /* the client is unknown or revoked */
    SHOAL_ERR_REFUSED = -15,     /* the node or the system refused */
    SHOAL_ERR_EXPIRED = -16,     /* a lease, lock or ticket has expired */
    SHOAL_ERR_USED_UP = -17,     /* a ticket has no uses left */
    SHOAL_ERR_CORRUPT = -18,     /* data does not match its digest */
    SHOAL_ERR_NO_SPACE = -19,    /* a disk is full */
    SHOAL_ERR_ABORTED = -20,     /* interrupted (shoal_set_interrupt), or abandoned by the swarm */
    SHOAL_ERR_PROTOCOL = -21,    /* the node's response was malformed */
    SHOAL_ERR_IN_USE = -22,      /* a name or an address is in use */
    SHOAL_ERR_VERSION = -23,     /* the node or the swarm must be upgraded first */
    SHOAL_ERR_UNREACHABLE = -24, /* no node accepted the connection */
    SHOAL_ERR_STALE = -25,       /* a fencing token or a revision is too old */
    SHOAL_ERR_FULL = -29,        /* a quota or a size limit is reached */
    SHOAL_ERR_UNSURE = -30,      /* the change may have been applied, or may still be */
    SHOAL_ERR_DENIED = -31       /* the client lacks the right */
};

/* A sentence for a status, and its name, such as "NOT_FOUND". Both are constants. */
const char *shoal_status_text(int status);
const char *shoal_status_name(int status);
/* Whether the failure lies with a node or the network, so that the request may succeed later. A change that fails in
 * this way may have been applied. */
bool shoal_status_is_transient(int status);

/* The release of the library, such as "0.3.0". */
const char *shoal_release(void);
/* The clock of all times that end in `_at_ms`. It is monotonic, and includes time in suspend. */
uint64_t shoal_now_ms(void);

/* ---- handles ---------------------------------------------------------------------------------------------------- */

struct shoal;

struct shoal_open_options {
    size_t size;
    /* The data directories of nodes on this machine, in order of preference. The default is $SHOAL_DATA, else
     * ~/.local/share/shoal if a node runs there, else that of the system node. */
    const char *const *dirs;
    size_t dir_count;
    /* How long a request is retried after its first failure. The default is 30 seconds, and no retry with a single
     * local node. */
    uint64_t retry_ms;
    /* The library normally starts one thread, with all signals blocked, when it first has a lease to renew, and
     * hashes large downloads on several. With this set it starts none, and the caller must be waiting in the library,
     * or call shoal_run, for as long as it holds a lease. */
    bool no_thread;
};

/* Creates a handle, which connects on first use. After a failure *ret_handle is NULL, and shoal_error has the
 * cause. */
int shoal_open(const struct shoal_open_options *options, struct shoal **ret_handle);
/* Frees the handle and all its operations. No other thread may be using it. NULL is fine. */
void shoal_close(struct shoal *s);
/* The message of the calling thread's last failure in a function that leaves no operation behind, such as shoal_open
 * or shoal_finish. It is one line with the object, the cause and the remedy. */
const char *shoal_error(void);
/* While `fd` is readable, functions that would wait return SHOAL_ERR_ABORTED, and their operations continue. A signalfd
 * suits this. -1 turns it off. The descriptor must stay open until then. */
int shoal_set_interrupt(struct shoal *s, int fd);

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

/* ---- files ------------------------------------------------------------------------------------------------------ */

#define SHOAL_NAME_MAX 1088       /* bytes of a name: BUCKET/KEY, or a key without a slash in the bucket "default" */
#define SHOAL_BUCKET_MAX 63       /* of a bucket: lowercase letters, digits, '.' and '-' */
#define SHOAL_FILE_KEY_MAX 1024   /* of a key: UTF-8 without control characters */
#define SHOAL_ATTRIBUTES_MAX 2048 /* of the encoded metadata of a file */
#define SHOAL_VERSIONS_MAX 100    /* old versions that a bucket can keep for each name */
#define SHOAL_FENCE_NONE UINT64_MAX

struct shoal_version { /* identifies one content of a name; all zeros: none */
    uint8_t bytes[16];
};
struct shoal_digest {
    uint8_t bytes[32];
};
struct shoal_meta {
    const char *key, *value; /* UTF-8 */
};
/* The swarm stores these with a file and does not interpret them. */
struct shoal_attributes {
    uint32_t mode;       /* the type and permissions of inode(7); `shoal put` uses the upper 16 bits for flags */
    uint64_t mtime_ns;   /* since 1970 */
    const uint8_t *user; /* a CBOR array of keys and values, which `shoal put` may follow with further items */
    size_t user_size;
};

struct shoal_file {
    const char *name;
    uint64_t size;
    uint64_t modified_ms; /* when it was stored, since 1970 */
    struct shoal_version version;
    struct shoal_digest digest; /* all zeros in the result of a change */
    struct shoal_attributes attributes;
    /* From shoal_get and shoal_stat: */
    const struct shoal_meta *meta; /* decoded from attributes.user */
    size_t meta_count;
    bool composed; /* the digest covers its parts, so shoal_hasher cannot reproduce it */
    /* From shoal_list: */
    bool is_folder;    /* only `name` is set, and ends with a slash */
    bool is_old;       /* a version that was replaced or removed */
    uint64_t ended_ms; /* when that happened, with the option `end_times` */
    /* From shoal_put: */
    uint64_t deduplicated; /* bytes that the swarm already had */
    /* From shoal_stat: */
    bool is_inline; /* it is stored with its name, and has no chunks */
    uint32_t chunks, chunk_replicas_min;
    uint32_t arc, leader; /* of its name; the leader is a node's number, or 0 */
    const uint32_t *replicas;
    size_t replica_count;
};

/* Returns 0, SHOAL_ERR_INVALID or SHOAL_ERR_TOO_LARGE. Unless `out` is NULL, writes the name as listings show it. */
int shoal_check_name(const char *name, size_t size, char out[SHOAL_NAME_MAX + 1]);
/* Compares two names of one bucket in the order of listings, as strcmp does. */
int shoal_compare_names(const char *a, const char *b);

/* The options of every change to a file. A condition that does not hold gives SHOAL_ERR_PRECONDITION. */
struct shoal_change_options {
    size_t size;
    bool if_absent;                  /* put, compose, copy, move, restore: only if the name does not exist */
    struct shoal_version if_version; /* put, compose, remove: only if this is the current version */
    /* put, copy, move, remove: SHOAL_ERR_STALE if the name has been written with a higher token of this lock. The token
     * SHOAL_FENCE_NONE removes that protection. */
    const char *fence_lock;
    uint64_t fence_token;
    struct shoal_attributes attributes; /* put, compose */
    const struct shoal_meta *meta;      /* put, compose: encoded in place of attributes.user */
    size_t meta_count;
    uint64_t expected_size;       /* shoal_put: lets the node refuse early; 0 if unknown */
    bool rewindable;              /* shoal_put: the caller handles SHOAL_REWIND */
    bool purge;                   /* remove: keep no old version of the name */
    struct shoal_version version; /* restore: this old version, not the latest; remove: only this old version */
};

/* Waits for the description of the file. For a change, that is the end of the operation. */
int shoal_file_info(struct shoal_op *op, const struct shoal_file **ret_file);

/* Stores a file, which appears atomically once it is durable. The content is copied. */
struct shoal_op *shoal_put_bytes(struct shoal *s, const char *name, const void *bytes, size_t size,
                                 const struct shoal_change_options *options);
/* Stores a file of any size: call shoal_write repeatedly, shoal_write_end, and then shoal_wait or shoal_file_info. If
 * the node fails, the upload moves to another one. Beyond the first 4 MiB that needs `rewindable`: any of these four
 * functions may then return SHOAL_REWIND. The swarm does not store again what it has already received. */
struct shoal_op *shoal_put(struct shoal *s, const char *name, const struct shoal_change_options *options);
/* *ret_written is less than `size` only if the result is not 0; it may be NULL without a wait limit. The node aborts an
 * upload that is silent for ten minutes. Writing 0 bytes prevents that, and sends any buffered bytes. */
int shoal_write(struct shoal_op *op, const void *bytes, size_t size, size_t *ret_written);
int shoal_write_end(struct shoal_op *op);

struct shoal_get_options {
    size_t size;
    struct shoal_version version; /* the default is the current one */
    uint64_t offset;
    uint64_t length; /* 0: to the end */
    bool resume;     /* the caller has the bytes before `offset`, and passes them to shoal_get_have before it reads */
};
/* Reads a file. All bytes come from one version. The node verifies each chunk. For a whole file that was not composed,
 * the library verifies the digest again at the end, so treat the content as provisional until SHOAL_DONE. */
struct shoal_op *shoal_get(struct shoal *s, const char *name, const struct shoal_get_options *options);
/* Returns the next bytes without copying them, or SHOAL_DONE. */
int shoal_read(struct shoal_op *op, const uint8_t **ret_bytes, size_t *ret_size);
int shoal_get_have(struct shoal_op *op, const void *bytes, size_t size);

struct shoal_op *shoal_stat(struct shoal *s, const char *name, const struct shoal_version *version /* or NULL */);
struct shoal_op *shoal_remove(struct shoal *s, const char *name, const struct shoal_change_options *options);
/* Makes an old version current again. */
struct shoal_op *shoal_restore(struct shoal *s, const char *name, const struct shoal_change_options *options);
/* Makes the name refuse writes with a lower token of this lock, as a write with that token would. */
struct shoal_op *shoal_guard(struct shoal *s, const char *name, const char *lock, uint64_t token);
/* These three transfer no content. shoal_compose concatenates stored files. */
struct shoal_op *shoal_copy(struct shoal *s, const char *from, const char *to,
                            const struct shoal_change_options *options);
struct shoal_op *shoal_move(struct shoal *s, const char *from, const char *to,
                            const struct shoal_change_options *options);
struct shoal_op *shoal_compose(struct shoal *s, const char *name, const char *const *parts, size_t part_count,
                               const struct shoal_change_options *options);

struct shoal_list_options {
    size_t size;
    bool folders;      /* report each folder below the prefix once, instead of the files in it */
    bool old_versions; /* follow each name with its old versions, newest first; not with `folders` */
    bool end_times;    /* set their `ended_ms` */
};
/* Lists the names that begin with `prefix`, in one bucket and in order. The listing is not a snapshot. */
struct shoal_op *shoal_list(struct shoal *s, const char *prefix, const struct shoal_list_options *options);
int shoal_next_file(struct shoal_op *op, const struct shoal_file **ret_file); /* or SHOAL_DONE */

struct shoal_bucket_settings {
    uint64_t changed_ms;           /* since 1970; 0 means the default settings */
    uint32_t versions;             /* old versions kept for each name */
    uint64_t keep_ms;              /* how long; 0: for ever */
    uint64_t files_max, bytes_max; /* the quota; 0: none */
};
struct shoal_bucket {
    const char *name;
    struct shoal_bucket_settings settings;
    uint64_t files, bytes, old_versions, old_bytes;
};
/* Lists all buckets, or only the one with this name. */
struct shoal_op *shoal_list_buckets(struct shoal *s, const char *name /* or NULL */);
int shoal_next_bucket(struct shoal_op *op, const struct shoal_bucket **ret_bucket); /* or SHOAL_DONE */
/* Pass the `changed_ms` that was read, or 0; the new settings get a later time. NULL restores the defaults. */
struct shoal_op *shoal_set_bucket(struct shoal *s, const char *name, const struct shoal_bucket_settings *settings);

/* Computes the digest that the swarm would have for a content. Large ones are hashed on up to four threads. */
struct shoal_hasher;
struct shoal_hasher *shoal_hasher_new(void); /* NULL if memory runs out */
void shoal_hasher_add(struct shoal_hasher *h, const void *bytes, size_t size);
/* Frees the hasher. `out` may be NULL. Returns 0 or SHOAL_ERR_NOMEM. */
int shoal_hasher_finish(struct shoal_hasher *h, struct shoal_digest *out);

/* ---- spaces: keys, transactions, watches and leases ------------------------------------------------------------- */

/* ---- coordination ----------------------------------------------------------------------------------------------- */

/* ---- administration --------------------------------------------------------------------------------------------- */

/* ---- remote clients --------------------------------------------------------------------------------------------- */

#ifdef __cplusplus
}
#endif

#endif
