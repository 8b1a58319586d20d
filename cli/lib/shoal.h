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
    SHOAL_ERR_AUTH = -14,        /* the client is unknown, revoked or expired */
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
    SHOAL_ERR_DENIED = -31,      /* the client's rights do not allow it */
    SHOAL_ERR_LOCKED = -32,      /* an object lock protects the version */
    SHOAL_ERR_NO_BUCKET = -33    /* the bucket has no record */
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
    /* The data directories of nodes on this machine, in order of preference. Without these, `swarm` or `credentials`,
     * the first of the following applies: $SHOAL_DATA, $SHOAL_SWARM, $SHOAL_CREDENTIALS, $SHOAL_CREDENTIALS_FILE, a
     * node in ~/.local/share/shoal, the system node, the only login. */
    const char *const *dirs;
    size_t dir_count;
    /* How long a request is retried after its first failure. The default is 30 seconds, and no retry with a single
     * local node. */
    uint64_t retry_ms;
    /* The library normally starts one thread, with all signals blocked, when it first has a lease to renew, and
     * hashes large downloads on several. With this set it starts none, and the caller must be waiting in the library,
     * or call shoal_run, for as long as it holds a lease. */
    bool no_thread;
    const char *swarm;       /* the name of a login */
    const char *credentials; /* the text from shoal_export_credentials or 'shoal login --print' */
    bool remote;             /* leave local nodes and $SHOAL_DATA out of the default */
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
#define SHOAL_FILE_KEY_MAX 1024   /* of a key: UTF-8; control characters need protocol 8 */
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

/* OBJECTS. With the option `as_object`, a request sees a bucket as S3 does. The bucket must have a record, or the error
 * is SHOAL_ERR_NO_BUCKET; a read reports that only if the name is missing too. Delete markers are visible, and versions
 * that are kept only for undo are not. SHOAL_VERSION_NULL then selects the `null` version, which is the one that was
 * written without versioning. That version also has an ordinary id, and results report this id. */
#define SHOAL_VERSION_NULL \
    ((struct shoal_version){{255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255}})
#define SHOAL_SUMMARY_MAX 512 /* bytes, as are the next two */
#define SHOAL_DETAILS_MAX 15872
#define SHOAL_OWNER_MAX 127

/* A gateway's data about a version, which the swarm does not interpret. Copies and moves keep it. */
struct shoal_system {       /* its layout never changes */
    const uint8_t *summary; /* listings return it */
    size_t summary_size;
    const uint8_t *details;
    size_t details_size;
};
enum shoal_retention { SHOAL_RETENTION_NONE, SHOAL_RETENTION_GOVERNANCE, SHOAL_RETENTION_COMPLIANCE };
/* No request can remove a version under a legal hold, or before the end of its retention. `bypass_governance` overrides
 * a governance retention. That option, and lifting a legal hold, need admin access. */
struct shoal_object_lock { /* its layout never changes */
    int retention;
    uint64_t until_ms; /* since 1970; 0 exactly without a retention */
    bool legal_hold;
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
    bool is_folder;    /* only `name` and `key` are set, and end with the delimiter */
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
    struct shoal_system system;
    struct shoal_object_lock lock;
    uint32_t revision; /* counts the calls of shoal_update for this version */
    /* Also from a change with `as_object`. After a removal, `version` is the new marker, or else the removed version.
     */
    bool is_versioned; /* it is not the `null` version */
    bool is_marker;    /* a delete marker, without content */
    const char *key;   /* `name` without its bucket */
    uint32_t part;     /* from shoal_upload_parts */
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
    /* put, compose, copy, move, remove: SHOAL_ERR_STALE if the name has been written with a higher token of this lock.
     * The token SHOAL_FENCE_NONE removes that protection. */
    const char *fence_lock;
    uint64_t fence_token;
    struct shoal_attributes attributes; /* put, compose */
    const struct shoal_meta *meta;      /* put, compose: encoded in place of attributes.user */
    size_t meta_count;
    uint64_t expected_size;       /* shoal_put: lets the node refuse early; 0 if unknown */
    bool rewindable;              /* shoal_put: the caller handles SHOAL_REWIND */
    bool purge;                   /* remove: keep no old version; with `version`, remove that one, even if current */
    struct shoal_version version; /* restore: this old version, not the latest; remove: only this old version */
    /* put, compose, remove. In a bucket with versioning, a removal then adds a marker even if the name does not exist.
     * Its `version` may also be the current one or a marker, and may be combined with `if_version`. */
    bool as_object;
    struct shoal_system system;    /* put, compose */
    struct shoal_object_lock lock; /* put, compose: SHOAL_ERR_INVALID in a bucket without object lock */
    bool bypass_governance;        /* remove; with `version`, it needs `as_object` or `purge` */
    /* put, compose: store this part of an upload to the name, in place of an earlier one with that number. */
    struct shoal_version upload;
    uint32_t part;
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
/* Also replaces the system part of the options, unless this one is empty. */
int shoal_write_end_with(struct shoal_op *op, const struct shoal_system *system);

struct shoal_get_options {
    size_t size;
    struct shoal_version version; /* the default is the current one */
    uint64_t offset;
    uint64_t length; /* 0: to the end */
    bool resume;     /* the caller has the bytes before `offset`, and passes them to shoal_get_have before it reads */
    bool as_object;  /* a marker, or an offset past the end, gives the description and no bytes */
    uint32_t window; /* bytes that the node may send ahead of shoal_read; the default is 4 MiB */
};
/* Reads a file. All bytes come from one version, which stays readable on that node even if it is replaced or removed.
 * Each chunk is verified before it is returned. A whole file is also compared with its digest at the end, so treat it
 * as provisional until SHOAL_DONE. Unless `window` is below 4 MiB, up to 16 MiB more wait for verification. */
struct shoal_op *shoal_get(struct shoal *s, const char *name, const struct shoal_get_options *options);
/* Returns the next bytes without copying them, or SHOAL_DONE. */
int shoal_read(struct shoal_op *op, const uint8_t **ret_bytes, size_t *ret_size);
int shoal_get_have(struct shoal_op *op, const void *bytes, size_t size);

struct shoal_op *shoal_stat(struct shoal *s, const char *name, const struct shoal_version *version /* or NULL */);
/* As shoal_stat with `as_object`. It leaves `chunk_replicas_min` at 0. */
struct shoal_op *shoal_head(struct shoal *s, const char *name, const struct shoal_version *version /* or NULL */);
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

struct shoal_update_options {
    size_t size;
    struct shoal_version version; /* the default is the current one */
    bool as_object;
    bool if_revision; /* SHOAL_ERR_PRECONDITION unless the version has this `revision` */
    uint32_t revision;
    /* NULL leaves a part unchanged. */
    const struct shoal_attributes *attributes;
    const struct shoal_system *system;
    const struct shoal_object_lock *retention; /* without its legal hold */
    const bool *legal_hold;
    bool bypass_governance;
};
/* Changes the current version, or one that versioning keeps, in place: its id and date stay. SHOAL_ERR_LOCKED if that
 * would weaken a retention that has not ended, and SHOAL_ERR_INVALID for a lock in a bucket without object lock. */
struct shoal_op *shoal_update(struct shoal *s, const char *name, const struct shoal_update_options *options);

#define SHOAL_PIECES_MAX 10000 /* of one file; each takes about 30 bytes and its name, of at most 1 MiB in all */
#define SHOAL_TO_END UINT64_MAX
struct shoal_piece {              /* its layout never changes */
    const char *name;             /* NULL: a part of the upload that the request completes */
    struct shoal_version version; /* current or old; zeros: the current one */
    uint64_t offset, length;      /* the length may be 0 or SHOAL_TO_END; a range past the end is SHOAL_ERR_INVALID */
    uint32_t part;
};
/* Concatenates ranges of stored versions, also of `name` itself. The attributes come from the options alone. */
struct shoal_op *shoal_compose_pieces(struct shoal *s, const char *name, const struct shoal_piece *pieces, size_t count,
                                      const struct shoal_change_options *options);

/* A multipart upload collects the parts of one file, in any order and from any clients. They are stored with the
 * options `upload` and `part`. They count in the bucket's quota, but are not listed as files. The swarm aborts an
 * upload after 7 days without a new part. An upload that has ended gives SHOAL_ERR_NOT_FOUND. */
#define SHOAL_PARTS_MAX 10000
/* The version in the result of `begin` is the id. `stat` describes a part, or with part 0 the upload and the attributes
 * that it began with. After `parts`, shoal_file_next returns those with a number above `after`, in order. */
struct shoal_op *shoal_upload_begin(struct shoal *s, const char *name, const struct shoal_change_options *options);
struct shoal_op *shoal_upload_stat(struct shoal *s, const char *name, const struct shoal_version *id, uint32_t part);
struct shoal_op *shoal_upload_parts(struct shoal *s, const char *name, const struct shoal_version *id, uint32_t after);
/* As shoal_compose_pieces, and ends the upload in the same step. After a failure it stays open. For 24 hours, a
 * repetition with the same pieces returns the first result. */
struct shoal_op *shoal_upload_complete(struct shoal *s, const char *name, const struct shoal_version *id,
                                       const struct shoal_piece *pieces, size_t count,
                                       const struct shoal_change_options *options);
struct shoal_op *shoal_upload_abort(struct shoal *s, const char *name, const struct shoal_version *id);

struct shoal_list_options {
    size_t size;
    bool folders;                       /* the same as the delimiter "/" */
    bool old_versions;                  /* follow each name with its old versions, newest first */
    bool end_times;                     /* set their `ended_ms`; not with `as_object` */
    uint32_t page_size;                 /* entries in one request, at most 1001; lower it to read only the first few */
    const char *delimiter;              /* any bytes; keys that have it after the prefix are reported as folders */
    const char *after;                  /* any bytes; begin after this key, and after its folder if it has one */
    struct shoal_version after_version; /* begin within `after`, behind this version or upload if it exists */
    bool as_object; /* `old_versions` then lists the versions and markers that S3 sees, and allows the three above */
    bool uploads;   /* list open uploads instead of files, by key and then by start; `version` is the id */
};
/* Lists the names that begin with `prefix`, in one bucket and in order. The listing is not a snapshot. */
struct shoal_op *shoal_list(struct shoal *s, const char *prefix, const struct shoal_list_options *options);
int shoal_file_next(struct shoal_op *op, const struct shoal_file **ret_file); /* or SHOAL_DONE */

struct shoal_bucket_settings {
    uint64_t changed_ms;           /* since 1970; 0 means the default settings */
    uint32_t versions;             /* old versions kept for each name */
    uint64_t keep_ms;              /* how long; 0: for ever */
    uint64_t files_max, bytes_max; /* the quota; 0: none */
};
#define SHOAL_BUCKET_DEFAULTS ((struct shoal_bucket_settings){.versions = 1, .keep_ms = 3600000})
enum shoal_versioning { SHOAL_VERSIONING_OFF, SHOAL_VERSIONING_ENABLED, SHOAL_VERSIONING_SUSPENDED };
/* A bucket exists from its first file on, and has a record once shoal_bucket_create has given it one. */
struct shoal_bucket_record { /* its layout never changes */
    uint64_t created_ms;     /* since 1970; 0: there is no record */
    const char *owner;       /* may be empty */
    int versioning;          /* while it is enabled, all versions are kept, whatever the settings are */
    bool object_lock;
    int default_retention; /* of new versions; it has either days, or years of 365.25 days */
    uint32_t default_days, default_years;
};
struct shoal_bucket {
    const char *name;
    struct shoal_bucket_settings settings;
    uint64_t files, bytes, old_versions, old_bytes;
    struct shoal_bucket_record record;
    uint64_t retained; /* the old versions and markers that versioning keeps; part of `old_versions` */
};
/* Lists all buckets, or only the one with this name. */
struct shoal_op *shoal_bucket_list(struct shoal *s, const char *name /* or NULL */);
int shoal_bucket_next(struct shoal_op *op, const struct shoal_bucket **ret_bucket); /* or SHOAL_DONE */
/* Pass the `changed_ms` that was read, or 0; the new settings get a later time. NULL restores the defaults. */
struct shoal_op *shoal_bucket_set(struct shoal *s, const char *name, const struct shoal_bucket_settings *settings);
/* Reads only the record, with one query. shoal_bucket_next returns it without counts, or SHOAL_ERR_NO_BUCKET. */
struct shoal_op *shoal_bucket_head(struct shoal *s, const char *name);

/* `created_ms`, `versioning` and `object_lock` need admin access, and so does a deletion. */
struct shoal_bucket_options {
    size_t size;
    const char *owner;      /* of a new record */
    uint64_t created_ms;    /* of a new record; the default is the present time */
    bool adopt;             /* create: the bucket may have files. update: create a missing record */
    uint64_t if_created_ms; /* update, delete: SHOAL_ERR_NO_BUCKET if the record has another date */
    int versioning;         /* OFF leaves it unchanged; SHOAL_ERR_LOCKED for SUSPENDED with object lock */
    /* Turns object lock on for ever, and replaces the default retention. shoal_bucket_create also enables versioning;
     * shoal_bucket_update fails with SHOAL_ERR_PRECONDITION without it. */
    bool object_lock;
    int default_retention;
    uint32_t default_days, default_years;
};
/* Each changes the record atomically. The first fails with SHOAL_ERR_EXISTS, and the others with SHOAL_ERR_NO_BUCKET.
 * A deletion fails with SHOAL_ERR_IN_USE while there are files, or versions or markers that versioning keeps. */
struct shoal_op *shoal_bucket_create(struct shoal *s, const char *name, const struct shoal_bucket_options *options);
struct shoal_op *shoal_bucket_update(struct shoal *s, const char *name, const struct shoal_bucket_options *options);
struct shoal_op *shoal_bucket_delete(struct shoal *s, const char *name, const struct shoal_bucket_options *options);

/* Computes the digest that the swarm would have for a content. Large ones are hashed on up to four threads. */
struct shoal_hasher;
struct shoal_hasher *shoal_hasher_new(void); /* NULL if memory runs out */
void shoal_hasher_add(struct shoal_hasher *h, const void *bytes, size_t size);
/* Frees the hasher. `out` may be NULL. Returns 0 or SHOAL_ERR_NOMEM. */
int shoal_hasher_finish(struct shoal_hasher *h, struct shoal_digest *out);

/* ---- spaces: keys, transactions, watches and leases ------------------------------------------------------------- */

/* A space is an ordered map of keys. It is named like a file, and its first write creates it. Each transaction that
 * changes it gets a higher revision number. Keys are UTF-8, and values are bytes. A key may have a lease: it is then
 * deleted when the lease expires or is revoked. An `id` is an idempotency key: for 24 hours, a retry of the same change
 * with the same id, by any client, returns the first result. */
#define SHOAL_SPACE_NAME_MAX 96 /* bytes, as are the next three */
#define SHOAL_KEY_MAX 384
#define SHOAL_VALUE_MAX 32768
#define SHOAL_TXN_READ_MAX 65536 /* that a transaction returns from one space */
#define SHOAL_TXN_STEPS_MAX 128  /* in one space; also the most files and spaces of a transaction */
#define SHOAL_LEASES_MAX 10000   /* in one space */
#define SHOAL_TTL_MIN_MS 2000
#define SHOAL_TTL_MAX_MS 86400000
#define SHOAL_AGE_UNKNOWN UINT64_MAX

struct shoal_key {
    const char *key, *value; /* both are also terminated */
    size_t key_size, value_size;
    uint64_t revision, created; /* the revisions of its last change and of its creation */
    uint64_t version;           /* counts its changes, from 1; 0: this change has deleted it */
    uint64_t lease;             /* 0: none */
    uint32_t step;              /* in a transaction: the index of its step among those of its space */
};
struct shoal_read_options {
    size_t size;
    bool prefix;          /* watch: all keys that start with `key` */
    const char *end;      /* list, watch: the keys from `key` up to, but not including, this one */
    uint64_t revision;    /* read as of this revision, or watch the changes after it; the last 10 minutes are kept */
    uint64_t incarnation; /* watch: that of the space at `revision`, if known */
    bool stale;           /* get, list: read the node's own replica, without a quorum */
};
/* shoal_key_next returns the key, or the keys that start with `key`, in order and as of one revision. The error is
 * SHOAL_ERR_NOT_FOUND if the space does not exist, or if shoal_kv_get finds no key. */
struct shoal_op *shoal_kv_get(struct shoal *s, const char *space, const char *key, const struct shoal_read_options *o);
struct shoal_op *shoal_kv_list(struct shoal *s, const char *space, const char *key, const struct shoal_read_options *o);
int shoal_key_next(struct shoal_op *op, const struct shoal_key **ret_key);
/* The revision of such a read and, if it is stale, the time since the node's last contact with the leader. */
int shoal_kv_revision(struct shoal_op *op, uint64_t *ret_revision, uint64_t *ret_age_ms);

struct shoal_write_options {
    size_t size;
    const char *id;
    bool if_absent;       /* put: only if the key does not exist */
    uint64_t if_revision; /* only if the key was last changed at this revision */
    uint64_t lease;       /* put: attach the key to this lease */
    uint64_t ttl_ms;      /* put: attach it to a new lease, whose number is the revision of the result */
    bool prefix;          /* remove: all keys that start with `key`; at most 4096 */
};
/* These are transactions, so shoal_txn_result has the revision and the number of changed keys. */
struct shoal_op *shoal_kv_put(struct shoal *s, const char *space, const char *key, const void *value, size_t value_size,
                              const struct shoal_write_options *o);
struct shoal_op *shoal_kv_remove(struct shoal *s, const char *space, const char *key,
                                 const struct shoal_write_options *o);

/* If all conditions of a transaction hold, its other steps run, except those marked `otherwise`, which run only if a
 * condition fails. All steps see the state before the transaction, and no two may change the same key. */
enum shoal_step_kind {
    SHOAL_IF_VALUE = 1, /* compares `key` with `value`; a missing key equals no value */
    SHOAL_IF_CREATED,   /* these four compare a member of struct shoal_key with `number`; all are 0 if it is missing */
    SHOAL_IF_REVISION,
    SHOAL_IF_VERSION,
    SHOAL_IF_LEASE,
    SHOAL_IF_FILE_VERSION, /* the file named `key` has the version whose 16 bytes are in `value` */
    SHOAL_IF_FILE_ABSENT,
    SHOAL_STEP_PUT = 32, /* `key`, `value`; `number` is its lease, 0 or SHOAL_LEASE_NEW */
    SHOAL_STEP_ADD,      /* adds `add` to the decimal number in `key`, and returns the key */
    SHOAL_STEP_REMOVE,   /* `key`, with `prefix` or `end` */
    SHOAL_STEP_GET,      /* likewise; returns at most `number` keys, unless that is 0 */
    SHOAL_STEP_APPEND,   /* as PUT, but appends the revision to the key, as 16 hexadecimal digits */
    SHOAL_STEP_GRANT,    /* a lease of `number` milliseconds; the revision of the result is its number */
    SHOAL_STEP_REVOKE,   /* ends the lease `number` */
    SHOAL_STEP_PUT_FILE, /* stores `value`, at most 32 KiB, as the file named `key` */
    SHOAL_STEP_REMOVE_FILE
};
enum shoal_relation { SHOAL_EQUAL, SHOAL_NOT_EQUAL, SHOAL_LESS, SHOAL_GREATER };
#define SHOAL_LEASE_NEW UINT64_MAX /* the lease that the same transaction grants */
struct shoal_step {                /* its layout never changes */
    int kind, relation;
    const char *space; /* NULL: that of the transaction */
    const char *key, *end;
    const void *value;
    size_t value_size;
    uint64_t number;
    int64_t add, least, most; /* with `bounded`, a sum outside `least` to `most` fails the transaction */
    bool prefix, bounded;
    bool otherwise; /* only in a transaction on one space, without files */
};
struct shoal_txn_result {
    const char *space;
    bool succeeded; /* the conditions held */
    bool truncated; /* keys beyond SHOAL_TXN_READ_MAX were omitted */
    uint64_t revision;
    uint32_t changes;
    bool repeated;    /* an earlier attempt over several spaces has committed; there is only this result, with `note` */
    const char *note; /* from shoal_txn_save_note, or empty */
};
/* Runs the steps atomically. `space` and `id` may be NULL. A failed condition is SHOAL_ERR_PRECONDITION. */
struct shoal_op *shoal_txn(struct shoal *s, const char *space, const struct shoal_step *steps, size_t count,
                           const char *id);
/* Validates such arguments without a handle. shoal_error has the cause. */
int shoal_txn_check(const char *space, const struct shoal_step *steps, size_t count, const char *id);
/* Returns one result for each space, in the order of the steps, and then SHOAL_DONE. After each, shoal_key_next returns
 * the keys that the steps have returned. A transaction on one space also has a result if a condition has failed. */
int shoal_txn_result(struct shoal_op *op, const struct shoal_txn_result **ret_result);
/* A transaction over several spaces or files does not keep its results for a retry. After it has succeeded, this saves
 * a text for retries with its id. The text has at most SHOAL_VALUE_MAX bytes, and must not begin with '-'. */
struct shoal_op *shoal_txn_save_note(struct shoal_op *txn, const char *note);

enum shoal_watch_kind {
    SHOAL_WATCH_KEY = 1,  /* `key` has changed, or is part of a listing */
    SHOAL_WATCH_RESET,    /* a listing of all keys follows: discard any cached ones */
    SHOAL_WATCH_PROGRESS, /* all changes up to `revision` were delivered; after each batch, and every 5 seconds */
    SHOAL_WATCH_CUT_OFF   /* the node cannot reach the leader; the watch continues when a node can */
};
struct shoal_watch_event {
    int kind;
    const struct shoal_key *key;
    uint64_t since, revision, incarnation; /* `since` is the previous `revision` */
    uint64_t age_ms;                       /* since the leader last confirmed that nothing is missing */
    bool listing, listed;                  /* the listing continues, so do not resume from here; or it has just ended */
};
/* Delivers each change once and in order. It begins with a listing if there is no `revision`, and lists again if the
 * needed history or the space is gone. An empty `key` selects all keys. */
struct shoal_op *shoal_watch(struct shoal *s, const char *space, const char *key, const struct shoal_read_options *o);
int shoal_watch_next(struct shoal_op *op, const struct shoal_watch_event **ret_event);

struct shoal_lease {
    uint64_t id;                           /* for a lock, also its fencing token */
    uint64_t renewed_at_ms, expires_at_ms; /* it cannot expire earlier; both are 0 before the first renewal */
    bool overdue;                          /* the latest renewal has failed, or is slow */
};
/* Restarts the time of a lease, or fails with SHOAL_ERR_EXPIRED. */
struct shoal_op *shoal_lease_renew(struct shoal *s, const char *space, uint64_t lease);
/* Renews it until the operation is freed. It fails when the lease has ended, or no node was reachable for `ttl_ms`. */
struct shoal_op *shoal_lease_keep_alive(struct shoal *s, const char *space, uint64_t lease, uint64_t ttl_ms);
/* The current state of a keep-alive, a lock or a job. It waits until a lock or a job has been acquired, and returns
 * SHOAL_ERR_EXPIRED after its loss and SHOAL_DONE after its release. Each change also runs the operation's callback. */
int shoal_lease_state(struct shoal_op *op, const struct shoal_lease **ret_lease);

struct shoal_counter_options {
    size_t size;
    const char *id;
    bool bounded; /* fail with SHOAL_ERR_PRECONDITION if the result would lie outside `least` to `most` */
    int64_t least, most;
};
/* A counter starts at 0. shoal_counter_value returns its value after the operation; `ret_revision` may be NULL. */
struct shoal_op *shoal_counter_get(struct shoal *s, const char *name);
struct shoal_op *shoal_counter_add(struct shoal *s, const char *name, int64_t n, const struct shoal_counter_options *o);
struct shoal_op *shoal_counter_set(struct shoal *s, const char *name, int64_t n, const struct shoal_counter_options *o);
int shoal_counter_value(struct shoal_op *op, int64_t *ret_value, uint64_t *ret_revision);

struct shoal_space {
    const char *name;
    uint64_t keys, bytes, quota_bytes;
    uint64_t revision, incarnation; /* the revisions of its last change and of its creation */
    uint64_t oldest_revision, history_changes, history_bytes;
    uint64_t leases, late_expiries; /* the latter counts leases that expired over a second late */
    uint32_t watchers;              /* on the responding node */
};
struct shoal_op *shoal_space_list(struct shoal *s);
int shoal_space_next(struct shoal_op *op, const struct shoal_space **ret_space);
struct shoal_op *shoal_space_set_quota(struct shoal *s, const char *space, uint64_t bytes);
/* SHOAL_ERR_PRECONDITION if the space has leases, or has keys and `with_keys` is false. */
struct shoal_op *shoal_space_remove(struct shoal *s, const char *space, bool with_keys);

/* ---- coordination ----------------------------------------------------------------------------------------------- */

/* Locks, semaphores, elections and barriers serve their clients in the order of arrival. Each client has a lease, which
 * the library renews, on another node if necessary. They use the spaces lock/NAME, semaphore/NAME, elect/NAME and
 * barrier/NAME, and interoperate with the commands of the same names.
 *
 *     struct shoal_op *lock = shoal_lock(s, "backup", SHOAL_FOREVER, NULL);
 *     if (shoal_lease_state(lock, &lease) == 0) {
 *         ... work until lease->expires_at_ms at the latest, and pass lease->id as the fencing token ...
 *         rc = shoal_unlock(lock);
 *     }
 *     shoal_op_free(lock);
 *
 * A wait that lasts longer than `wait_ms` fails with SHOAL_ERR_TIMEOUT. A held lock fails with SHOAL_ERR_EXPIRED as
 * soon as it is no longer certain, so shoal_wait and shoal_op_notify report its loss. Freeing the operation releases
 * the lock without waiting for the response. */
#define SHOAL_HOLDER_MAX 199 /* bytes */
#define SHOAL_LIMIT_MAX 1000 /* holders of a semaphore, or parties of a barrier */
#define SHOAL_GUARDS_MAX 64
#define SHOAL_TTL_DEFAULT_MS 15000

struct shoal_lock_options {
    size_t size;
    uint64_t ttl_ms;           /* after this long without a renewal, the next client gets the lock */
    const char *holder;        /* shown in listings; the default is the host name and the process ID */
    bool shared;               /* lock: hold it together with other shared holders */
    const char *const *guards; /* lock: first make these files refuse writes with a lower token, or without one */
    size_t guard_count;
    uint64_t token; /* take over the disowned lock with this token; `ttl_ms` must be the same as before */
};
struct shoal_op *shoal_lock(struct shoal *s, const char *name, uint64_t wait_ms, const struct shoal_lock_options *o);
/* All clients must give the same limit; another one is SHOAL_ERR_PRECONDITION. */
struct shoal_op *shoal_semaphore(struct shoal *s, const char *name, uint32_t limit, uint64_t wait_ms,
                                 const struct shoal_lock_options *o);
/* The holder is the leader. Others can follow it with shoal_lock_list, and with a watch on its space. */
struct shoal_op *shoal_elect(struct shoal *s, const char *name, uint64_t wait_ms, const struct shoal_lock_options *o);
/* Succeeds (shoal_wait) when `parties` clients have arrived. After SHOAL_ERR_TIMEOUT or a cancellation this party was
 * not counted, and after SHOAL_ERR_UNSURE that is unknown. */
struct shoal_op *shoal_barrier(struct shoal *s, const char *name, uint32_t parties, uint64_t wait_ms,
                               const struct shoal_lock_options *o);
/* Releases any of these, and waits for the result: 0, or SHOAL_ERR_EXPIRED if it had been lost. It cancels one that is
 * still waiting, with SHOAL_ERR_ABORTED; a barrier that has passed meanwhile gives 0. It abandons a job. */
int shoal_unlock(struct shoal_op *op);
/* Stops renewing a held lock, but does not release it. Any process can then use its token in the next two functions or
 * in the options. Both fail with SHOAL_ERR_EXPIRED if the lock was lost. */
int shoal_disown(struct shoal_op *op);
struct shoal_op *shoal_lock_renew(struct shoal *s, const char *name, uint64_t token);
struct shoal_op *shoal_lock_release(struct shoal *s, const char *name, uint64_t token);

enum shoal_lock_kind { SHOAL_KIND_LOCK, SHOAL_KIND_SEMAPHORE, SHOAL_KIND_ELECTION, SHOAL_KIND_BARRIER };
struct shoal_lock_entry {
    const char *name, *holder;
    size_t holder_size;
    uint64_t token;
    bool holds, shared;
};
/* Lists holders and waiters in order. For SHOAL_KIND_LOCK, a NULL name lists those of all locks. */
struct shoal_op *shoal_lock_list(struct shoal *s, int kind, const char *name);
int shoal_lock_next(struct shoal_op *op, const struct shoal_lock_entry **ret_entry);

/* A queue, in the space queue/NAME, delivers values first in, first out. A job is a value that one worker has claimed.
 * It is delivered again unless the worker reports it as done, and moves to the failed list after too many tries. */
struct shoal_queue_options {
    size_t size;
    uint64_t ttl_ms;         /* take: after this long without a renewal, the value is delivered again */
    const char *holder;      /* take: as for a lock */
    uint64_t tries;          /* take: the default is 5 */
    uint64_t retry_delay_ms; /* take: after a failure, the value is not delivered for this long; at most 24 hours */
    bool by_receipt;         /* take: do not renew the claim; any process can end it with shoal_queue_settle */
    bool failed;             /* pop, list: use the failed list */
};
struct shoal_queue_job {
    const char *space, *key; /* putting the value there undoes a pop */
    const char *value;       /* also terminated */
    size_t value_size;
    uint64_t receipt, tries; /* 0 after a pop; `tries` includes this one */
};
enum shoal_outcome {
    SHOAL_QUEUE_DONE,     /* removes the value */
    SHOAL_QUEUE_FAILED,   /* returns it, but first waits for the retry delay, or for 1 second if that is 2 or more */
    SHOAL_QUEUE_ABANDONED /* returns it without that wait, which keeps a broken worker from failing a whole queue */
};
/* shoal_txn_result has the revision of a push, and shoal_key_next the values of a list. `id` may be NULL. */
struct shoal_op *shoal_queue_push(struct shoal *s, const char *name, const void *value, size_t size, const char *id);
struct shoal_op *shoal_queue_list(struct shoal *s, const char *name, const struct shoal_queue_options *o);
/* The first removes a value, and the second claims one. Both fail with SHOAL_ERR_NOT_FOUND after `wait_ms`. */
struct shoal_op *shoal_queue_pop(struct shoal *s, const char *name, uint64_t wait_ms,
                                 const struct shoal_queue_options *o);
struct shoal_op *shoal_queue_take(struct shoal *s, const char *name, uint64_t wait_ms,
                                  const struct shoal_queue_options *o);
/* Waits for the value, which stays valid until the operation is freed. */
int shoal_queue_job(struct shoal_op *op, const struct shoal_queue_job **ret_job);
/* Ends a job, and waits for the result. SHOAL_ERR_EXPIRED: the claim was lost, so another worker may have the value. */
int shoal_queue_finish(struct shoal_op *op, int outcome);
struct shoal_op *shoal_queue_settle(struct shoal *s, const char *name, uint64_t receipt, int outcome,
                                    uint64_t retry_delay_ms);

/* A service, in the space service/NAME, is a list of instances. Each has an address HOST:PORT and `info`, a JSON object
 * that the library does not interpret. 'shoal service' expects {"state":"passing","weight":1,"tags":[]}, which is the
 * default, or the state "critical". A watch on the space follows the list. */
#define SHOAL_SERVICE_RECORDS "service-registry" /* the space of durable records; the keys are "NAME ADDRESS" */
struct shoal_service_options {
    size_t size;
    const char *info;
    uint64_t ttl_ms;             /* after this long without a renewal, the instance is lost */
    bool persistent;             /* retry even if the first attempt fails */
    uint64_t record_revision;    /* end when the instance's record no longer has this revision */
    uint64_t lease, known_lease; /* take over the registration of a freed operation, with the same `info` */
};
struct shoal_registration {
    uint64_t lease, known_lease;
    bool published;   /* the list has the latest `info` */
    bool unreachable; /* the latest request found no node */
};
/* Keeps the instance in the list, and lists it again after an outage. It fails with SHOAL_ERR_NOT_FOUND when another
 * client deregisters or replaces the instance. If the operation is freed before shoal_service_leave, it becomes lost.
 */
struct shoal_op *shoal_service_register(struct shoal *s, const char *name, const char *address,
                                        const struct shoal_service_options *o);
/* Waits until the instance has first been listed, and returns the current state. */
int shoal_service_state(struct shoal_op *op, const struct shoal_registration **ret_state);
int shoal_service_update(struct shoal_op *op, const char *info);
/* Removes the instance, and waits for the result. */
int shoal_service_leave(struct shoal_op *op);
/* Removes an instance of any client, and its record. */
struct shoal_op *shoal_service_deregister(struct shoal *s, const char *name, const char *address);

struct shoal_instance {
    const char *address, *info;
    bool lost; /* its lease has expired within the last 10 minutes */
};
/* Without a quorum for 2 seconds, the list comes from the node's own replica; shoal_service_is_stale then says so. */
struct shoal_op *shoal_service_list(struct shoal *s, const char *name);
int shoal_service_next(struct shoal_op *op, const struct shoal_instance **ret_instance);
int shoal_service_is_stale(struct shoal_op *op, bool *ret_stale);
/* Advances a counter that all clients of the service share, for round-robin. shoal_key_next returns it in decimal. */
struct shoal_op *shoal_service_turn(struct shoal *s, const char *name);

/* ---- backup and restore ----------------------------------------------------------------------------------------- */

/* As shoal_space_list, which may miss the newest spaces. This one misses none, but needs a quorum of every arc. */
struct shoal_op *shoal_space_list_current(struct shoal *s);

struct shoal_fence {   /* its layout never changes */
    const uint8_t *id; /* opaque; it identifies the guarded name in any swarm */
    size_t id_size;
    struct shoal_digest lock;
    uint64_t token;
};
/* Lists the fences of all names, with or without a file. These and the following requests need admin access. */
struct shoal_op *shoal_fence_list(struct shoal *s);
int shoal_fence_next(struct shoal_op *op, const struct shoal_fence **ret_fence);     /* or SHOAL_DONE */
struct shoal_op *shoal_fence_load(struct shoal *s, const struct shoal_fence *fence); /* as shoal_guard */

/* The era is the high part of revisions and tokens. Those of an era lie above SHOAL_ERA_START of it. */
#define SHOAL_ERA_START(era) ((uint64_t)(era) << 40)
/* Raises the swarm's era to `at_least`, which may be 0. shoal_era_result returns the era and the swarm's id. */
struct shoal_op *shoal_era(struct shoal *s, uint32_t at_least);
int shoal_era_result(struct shoal_op *op, uint32_t *ret_era, struct shoal_digest *ret_swarm);

/* ---- administration --------------------------------------------------------------------------------------------- */

enum shoal_health { SHOAL_HEALTHY, SHOAL_DEGRADED, SHOAL_UNAVAILABLE };
const char *shoal_health_name(int health); /* "ok", "degraded" or "unavailable" */
enum shoal_node_state { SHOAL_NODE_JOINING, SHOAL_NODE_UP, SHOAL_NODE_DRAINING, SHOAL_NODE_OUT, SHOAL_NODE_GONE };

struct shoal_reason { /* its layout never changes */
    const char *name; /* one word, as in 'shoal status --json' */
    int health;       /* SHOAL_HEALTHY: only a note */
    const char *text, *remedy;
};
struct shoal_corruption { /* its layout never changes */
    const char *kind;
    uint64_t found, repaired;
};
struct shoal_node {
    uint32_t number;
    uint8_t id[32];
    const char *name, *address, *zone;
    const char *host; /* NULL if unknown, and without `with_health` */
    int state;
    const char *state_name;
    bool reachable;
    uint64_t capacity;
    uint32_t leaders, replicas;            /* the arcs that it leads, and the groups that it serves */
    uint64_t maintenance_ms;               /* that remain; 0: it is not in maintenance */
    uint64_t unreachable_ms, out_after_ms; /* so far; until others rebuild its replicas, or SHOAL_FOREVER */
    /* While it is reachable: */
    const char *disk; /* "works", "full", "hung" or "lost" */
    uint64_t used;
    int64_t clock_offset_ms; /* ahead of the majority */
    bool clock_ignored;
    uint64_t corruption_found, corruption_repaired; /* since it started */
    bool scrubbing;
    uint32_t scrub_permille;
    uint64_t scrub_rows, scrub_chunks, scrub_corrupt; /* of the current pass, or else of the last one */
    uint64_t scrubbed_ms;                             /* the end of the last pass, since 1970; 0: none */
};
struct shoal_swarm { /* as the responding node sees it */
    int health;
    const struct shoal_reason *reasons; /* the worst first */
    size_t reason_count;
    uint8_t id[32];
    uint32_t self;  /* the responding node */
    uint64_t epoch; /* of the member table */
    uint32_t replicas, arcs, arcs_healthy, arcs_under_replicated, arcs_leaderless;
    const uint32_t *copies; /* copies[k] arcs have k readable replicas */
    size_t copies_count;
    uint64_t clocks_differ_ms;                 /* 0 while a majority of the clocks agree */
    const struct shoal_corruption *corruption; /* on the responding node, since it started */
    size_t corruption_count;
    const struct shoal_node *const *nodes; /* also those that are gone */
    size_t node_count;
    uint64_t coded_chunks, coded_bytes; /* erasure-coded chunks in arcs with a leader, and their content */
};
/* `with_health` takes a second request, and fills in the health, its reasons, the hosts and the coded chunks. */
struct shoal_op *shoal_status_get(struct shoal *s, bool with_health);
int shoal_status_result(struct shoal_op *op, const struct shoal_swarm **ret_swarm);

#define SHOAL_MAINTENANCE_MAX_MS 86400000
enum shoal_node_action {
    SHOAL_NODE_DRAIN = 1, /* the node leaves once other nodes have its data; the status shows the progress */
    SHOAL_NODE_CANCEL_DRAIN,
    SHOAL_NODE_REMOVE,     /* at once, for a node that will not come back */
    SHOAL_NODE_CHECK_STOP, /* these two change nothing, and fail if the step would be unsafe */
    SHOAL_NODE_CHECK_DRAIN,
    SHOAL_NODE_SET
};
struct shoal_node_options {
    size_t size;
    bool force;              /* remove: even if the node is running, or has the only copy of some data */
    bool keep_tickets;       /* remove: do not revoke the tickets that it has created */
    const char *name, *zone; /* set; NULL leaves them unchanged */
    bool set_capacity, set_maintenance;
    uint64_t capacity;       /* bytes; 0: the whole disk */
    uint64_t maintenance_ms; /* from now; 0 ends the maintenance */
};
/* With a local handle, node 0 is the node that responds. */
struct shoal_op *shoal_node_change(struct shoal *s, uint32_t node, int action,
                                   const struct shoal_node_options *options);

#define SHOAL_REPLICAS_MAX 7
struct shoal_replica_forecast {
    uint32_t count_before;
    uint32_t host_limit;                /* the most replicas of an arc that one host will have */
    uint64_t bytes_before, bytes_after; /* on all nodes together */
};
struct shoal_op *shoal_replicas_set(struct shoal *s, uint32_t count, bool dry_run);
int shoal_replicas_set_result(struct shoal_op *op, const struct shoal_replica_forecast **ret_forecast);

enum shoal_upgrade_action { SHOAL_UPGRADE_SHOW, SHOAL_UPGRADE_HOLD, SHOAL_UPGRADE_RESUME, SHOAL_UPGRADE_FINALIZE };
struct shoal_node_release {
    uint32_t number;
    const char *name, *release;
    bool reachable, can_roll_back;
    uint32_t oldest, newest; /* the protocol versions that it supports; 0 if it is unreachable */
};
struct shoal_upgrade {
    uint32_t active; /* the swarm's protocol version */
    bool held;
    const struct shoal_node_release *const *nodes;
    size_t node_count;
};
struct shoal_op *shoal_upgrade(struct shoal *s, int action);
int shoal_upgrade_result(struct shoal_op *op, const struct shoal_upgrade **ret_upgrade);

/* The rest of this section concerns only the node that responds. */
struct shoal_peer {
    uint32_t number;
    const char *name;
    const char *state, *path; /* the `way` and the `path` of 'shoal peers --json'; `path` may be NULL */
    uint32_t relay;           /* the node in between, or 0 */
    bool reachable;
    uint64_t silent_ms;                                           /* since its last message, or SHOAL_FOREVER */
    const char *last_address, *listed_address, *reported_address; /* dialled last, in the member table, by itself */
    const char *const *addresses;                                 /* all that are tried */
    size_t address_count;
};
struct shoal_op *shoal_peer_list(struct shoal *s);
int shoal_peer_next(struct shoal_op *op, const struct shoal_peer **ret_peer);
struct shoal_op *shoal_metrics(struct shoal *s);
int shoal_metrics_result(struct shoal_op *op, const char **ret_text); /* in the text format of Prometheus */
#define SHOAL_SCRUB_SAME_RATE UINT64_MAX
struct shoal_op *shoal_scrub(struct shoal *s, bool start, uint64_t bytes_per_second /* 0: automatic */);
/* Confirms that the original of this copied data directory will never run again. */
struct shoal_op *shoal_vouch(struct shoal *s);

/* ---- remote clients --------------------------------------------------------------------------------------------- */

/* Each class includes those before it. Only an admin manages nodes, tickets, clients and quotas. */
enum shoal_access { SHOAL_ACCESS_READ = 1, SHOAL_ACCESS_WRITE, SHOAL_ACCESS_ADMIN };
const char *shoal_access_name(enum shoal_access access); /* "read", "write" or "admin" */

struct shoal_client {
    const char *name;
    const char *key; /* its public key, in hexadecimal */
    enum shoal_access access;
    const char *const *prefixes; /* each with its bucket; none: all names */
    size_t prefix_count;
    const char *created_by; /* the caller that created its ticket */
    const char *ticket_id;
    uint64_t created_ms, expires_ms; /* since 1970; expires_ms is 0 for never */
};

struct shoal_login_options {
    size_t size;
    const char *name;        /* of the login on this machine; the default is "default" */
    const char *client_name; /* in the swarm, if the ticket has none; the default is the host name */
    bool no_store;           /* write no file; see shoal_export_credentials */
    uint64_t retry_ms;       /* as in shoal_open_options */
};

/* Creates a key, registers it with a client ticket, and stores the login under $XDG_CONFIG_HOME/shoal. It blocks, and
 * returns a connected handle. This function and the next three report their messages through shoal_error. */
int shoal_login(const char *ticket, const struct shoal_login_options *options, struct shoal **ret_handle);
/* Revokes the handle's key, and then removes its login. It blocks. The handle must still be closed. */
int shoal_logout(struct shoal *s);
/* Removes a login from this machine. Its key stays valid. */
int shoal_forget_login(const char *name);
/* Writes the secret key and the known nodes as one line, for $SHOAL_CREDENTIALS or shoal_open_options. */
#define SHOAL_CREDENTIALS_SIZE 32768
int shoal_export_credentials(struct shoal *s, char *out, size_t size);

/* Returns the number of logins, and writes their names, separated by ", ", as far as they fit. */
size_t shoal_login_names(char *names, size_t size);
/* Whether $SHOAL_SWARM, $SHOAL_CREDENTIALS or $SHOAL_CREDENTIALS_FILE is set. */
bool shoal_environment_is_remote(void);
bool shoal_is_remote(const struct shoal *s);
const char *shoal_login_name(const struct shoal *s); /* NULL unless the handle uses a stored login */

/* Connects a remote handle, and returns its own client, without `created_by`, `ticket_id` and `created_ms`. */
struct shoal_op *shoal_whoami(struct shoal *s);
int shoal_whoami_result(struct shoal_op *op, const struct shoal_client **ret_client);

struct shoal_invite_options {
    size_t size;
    uint64_t lifetime_ms; /* of the ticket; the default is an hour */
    uint32_t uses;        /* the default is 1 */
    bool client;          /* the ticket is for shoal_login and admits no node; the members below need this */
    const char *client_name;
    enum shoal_access access;    /* the default is SHOAL_ACCESS_WRITE */
    const char *const *prefixes; /* "BUCKET/", "BUCKET/KEY...", or "KEY..." in the default bucket */
    size_t prefix_count;
    uint64_t client_lifetime_ms; /* from the login; the default is unlimited */
};

/* Creates a ticket. Its text is a secret. */
struct shoal_op *shoal_invite(struct shoal *s, const struct shoal_invite_options *options);
int shoal_invite_result(struct shoal_op *op, const char **ret_ticket);

struct shoal_ticket {
    const char *id;
    uint32_t node; /* the member through which it was created */
    const char *node_name;
    uint64_t created_ms, expires_ms; /* since 1970 */
    uint32_t uses;                   /* that remain */
    bool usable;
    const struct shoal_client *client; /* the name, rights and creator that it grants; NULL for a node's ticket */
};

struct shoal_op *shoal_ticket_list(struct shoal *s);
int shoal_ticket_next(struct shoal_op *op, const struct shoal_ticket **ret_ticket);
struct shoal_op *shoal_ticket_revoke(struct shoal *s, const char *id);

struct shoal_op *shoal_client_list(struct shoal *s);
int shoal_client_next(struct shoal_op *op, const struct shoal_client **ret_client);
/* Every node disconnects the client within 5 seconds. Its ticket and the tickets that it created are revoked too. */
struct shoal_op *shoal_client_revoke(struct shoal *s, const char *name);

#ifdef __cplusplus
}
#endif

#endif
