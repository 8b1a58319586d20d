/* libshoal: keys, transactions, watches, leases and counters. Include shoal.h, which has the conventions. */
#ifndef LIBSHOAL_SPACES_H
#define LIBSHOAL_SPACES_H

#include "shoal_core.h"

#ifdef __cplusplus
extern "C" {
#endif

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
#define SHOAL_WAIT_MAX_MS 5000
#define SHOAL_AGE_UNKNOWN UINT64_MAX

struct shoal_key {
    const char *key, *value; /* both are also terminated */
    size_t key_size, value_size;
    uint64_t revision, created; /* the revisions of its last change and of its creation */
    uint64_t version;           /* counts its changes, from 1; 0: this change has deleted it */
    uint64_t lease;             /* 0: none */
    uint32_t step;              /* in a transaction: the index of its step among those of its space */
    /* shoal_kv_changes with `previous`: the key before this change. NULL if it was absent, or did not fit in the page.
     */
    const struct shoal_key *previous;
};
struct shoal_read_options {
    size_t size;
    bool prefix;          /* watch, changes: all keys that start with `key` */
    const char *end;      /* list, watch, changes: the keys from `key` up to, but not including, this one */
    uint64_t revision;    /* read as of this revision, or get the changes after it; it must be in the history */
    uint64_t incarnation; /* watch: that of the space at `revision`, if known */
    bool stale;           /* get, list: read the node's own replica, without a quorum */
    uint8_t padding[7];
    uint64_t limit;          /* list: return at most this many keys; 0: all */
    uint64_t value_size_max; /* get, list: return only the first bytes of each value; 0: all */
    uint64_t wait_ms;        /* changes: wait this long for a revision above `revision`; at most SHOAL_WAIT_MAX_MS */
    bool count;              /* list: count all keys, regardless of `limit`, and return none */
    bool previous;           /* changes: also return each key's state before the change */
    uint8_t padding_2[6];
    bool local; /* changes: the node's own replica may respond, which saves the round trips to the leader */
    uint8_t padding_3[7];
};
/* shoal_key_next returns the key, or the keys that start with `key`, in order and as of one revision. The error is
 * SHOAL_ERR_NOT_FOUND if the space does not exist, or if shoal_kv_get finds no key. */
struct shoal_op *shoal_kv_get(struct shoal *s, const char *space, const char *key, const struct shoal_read_options *o);
struct shoal_op *shoal_kv_list(struct shoal *s, const char *space, const char *key, const struct shoal_read_options *o);
int shoal_key_next(struct shoal_op *op, const struct shoal_key **ret_key);
/* The revision of such a read and, if it is stale, an upper bound for the age of that state. */
int shoal_kv_revision(struct shoal_op *op, uint64_t *ret_revision, uint64_t *ret_age_ms);

/* shoal_key_next returns one page of the changes after `revision`, in order and in whole revisions. That revision may
 * be 0, or above the space's; below `oldest_revision`, the error is SHOAL_ERR_STALE. The keys are selected as for
 * shoal_watch, and the read is linearizable. Any new revision of the space ends a wait, also one without a matching
 * change. A missing space is SHOAL_ERR_NOT_FOUND, but a wait from revision 0 first waits for its creation.
 * With `local`, a page that ends above `revision` may be behind the space, and so may its summary. Any other result is
 * still linearizable.
 * A node runs 32 pages at a time for one handle, so that many waits delay its other reads. */
struct shoal_op *shoal_kv_changes(struct shoal *s, const char *space, const char *key,
                                  const struct shoal_read_options *o);

struct shoal_kv_summary {
    uint64_t revision;        /* that the keys show; a page of changes is complete up to this one */
    uint64_t latest_revision; /* of the space, when the node read the first page; 0 if the space does not exist */
    uint64_t oldest_revision; /* as in struct shoal_space: changes up to this one have left the history */
    uint64_t incarnation;
    uint64_t count; /* with the option `count` */
    bool more; /* `limit` has left keys out; or a page of changes, even an empty one, ends before the latest revision */
};
/* Describes a get, a list or changes, after shoal_key_next has returned SHOAL_DONE or an error, or the key of a get. It
 * sends no request. It succeeds whenever the space was read, so also after SHOAL_ERR_NOT_FOUND, SHOAL_ERR_STALE, and
 * SHOAL_ERR_INVALID for a future revision. */
int shoal_kv_summary(struct shoal_op *op, const struct shoal_kv_summary **ret_summary);

struct shoal_write_options {
    size_t size;
    const char *id;
    bool if_absent;       /* put: only if the key does not exist */
    uint64_t if_revision; /* only if the key was last changed at this revision */
    uint64_t lease;       /* put: attach the key to this lease */
    uint64_t ttl_ms;      /* put: attach it to a new lease, whose number is the revision of the result */
    bool prefix;          /* remove: all keys that start with `key`; at most 4096 */
    uint8_t padding[7];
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
    /* Only for shoal_txn_large: no key of `key`, with `prefix` or `end`, has changed after the revision `number`. It
     * also fails if that revision has left the history, or if the space has had over 16,384 changes since. */
    SHOAL_IF_UNCHANGED,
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
/* Runs a transaction on one space, with the limits below. The limits on removals apply only if a
 * SHOAL_STEP_REMOVE has SHOAL_LARGE_REMOVE_MAX as its `number`; such a transaction needs 192 MiB of free disk space.
 * A watch lists its keys again after a revision that exceeds the usual limits; shoal_kv_changes returns all of it. */
#define SHOAL_LARGE_STEPS_MAX 512             /* after the first 128, only conditions, puts and removals */
#define SHOAL_LARGE_BYTES_MAX 245760          /* of its keys, ends and values, and 64 for each step */
#define SHOAL_LARGE_REMOVE_MAX 100000         /* keys */
#define SHOAL_LARGE_REMOVE_BYTES_MAX 67108864 /* as a quota counts them; 32 KiB for each key of a revoked lease */
#define SHOAL_LARGE_LEASES_MAX 100000         /* in the space */
#define SHOAL_LARGE_TTL_MAX_MS 9000000000000
struct shoal_op *shoal_txn_large(struct shoal *s, const char *space, const struct shoal_step *steps, size_t count);
/* Validates the arguments of shoal_txn without a handle. shoal_error has the cause. */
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
/* Reads a lease from the leader, without renewing it, or fails with SHOAL_ERR_EXPIRED. With `keys`, shoal_key_next
 * returns its attached keys, of which only `key` and `key_size` are set. */
struct shoal_op *shoal_lease_inspect(struct shoal *s, const char *space, uint64_t lease, bool keys);
int shoal_lease_time_left(struct shoal_op *op, uint64_t *ret_ttl_ms, uint64_t *ret_left_ms);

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
    uint64_t history_ms_max, history_changes_max, history_bytes_max; /* the limits in effect, or SHOAL_FOREVER */
    bool has_history_settings;                                       /* they are not the defaults of a new space */
};
struct shoal_op *shoal_space_list(struct shoal *s);
int shoal_space_next(struct shoal_op *op, const struct shoal_space **ret_space);
/* Sets the quota, and keeps the other settings. It creates the space if necessary. */
struct shoal_op *shoal_space_set_quota(struct shoal *s, const char *space, uint64_t bytes);
/* SHOAL_ERR_PRECONDITION if the space has leases, or has keys and `with_keys` is false. */
struct shoal_op *shoal_space_remove(struct shoal *s, const char *space, bool with_keys);

/* shoal_space_next returns one space, which is read linearizably. SHOAL_ERR_NOT_FOUND if it does not exist. */
struct shoal_op *shoal_space_stat(struct shoal *s, const char *space);
struct shoal_space_options { /* 0 leaves a setting as it is */
    size_t size;
    uint64_t quota_bytes;
    uint64_t history_ms, history_changes, history_bytes; /* or SHOAL_FOREVER */
};
/* Creates the space if necessary, and trims its history to the new limits. */
struct shoal_op *shoal_space_set(struct shoal *s, const char *space, const struct shoal_space_options *o);
/* Drops the changes up to and including `revision`, which becomes `oldest_revision` atomically, and frees their space.
 * It needs the right to write the space, works on a full disk, and makes no new revision. SHOAL_ERR_STALE unless
 * `revision` is above `oldest_revision`, and SHOAL_ERR_INVALID if it is above the space's revision. */
struct shoal_op *shoal_space_compact(struct shoal *s, const char *space, uint64_t revision);

#ifdef __cplusplus
}
#endif

#endif
