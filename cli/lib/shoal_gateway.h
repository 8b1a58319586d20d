/* libshoal: functions for gateways and monitors. The conventions are those of shoal.h.
 *
 * A gateway serves users with their own rights, and never sees their secret keys:
 *
 *     the user:     shoal_attest, and passes the text to the gateway
 *     the gateway:  shoal_verify for the user's key, and shoal_open_for with that key
 *
 * The nodes then check each request, and disconnect that handle when the user is revoked. */
#ifndef SHOAL_GATEWAY_H
#define SHOAL_GATEWAY_H

#include "shoal.h"

#ifdef __cplusplus
extern "C" {
#endif

/* ---- acting for users ------------------------------------------------------------------------------------------- */

struct shoal_attestation {
    const char *text;               /* a secret; letters, digits, '-' and '_'. An attestation has only this text. */
    const char *client_key;         /* in hexadecimal; NULL for a client of a node's socket */
    uint64_t issued_ms, expires_ms; /* since 1970, by the swarm's clock */
    uint32_t signer;                /* the number of the node; 0 if the client has signed it */
};
/* Has the node sign that this client has requested it, for a purpose that is any text. It needs no quorum.
 * The purpose "web token" is the dashboard's: a remote client signs for it with its own key if
 * the node's clock is at most ten minutes ahead of its own. */
struct shoal_op *shoal_attest(struct shoal *s, const char *purpose, uint64_t lifetime_ms);
/* Needs admin access. Fails with SHOAL_ERR_EXPIRED, or with SHOAL_ERR_INVALID unless a present member has signed the
 * text for this purpose, or a known client its own "web token". A success does not prove that the client still exists.
 */
struct shoal_op *shoal_verify(struct shoal *s, const char *purpose, const char *text);
int shoal_attestation_result(struct shoal_op *op, const struct shoal_attestation **ret_attestation);

/* As shoal_open, with options that give admin access. The handle has only the rights of the client with this key. Its
 * requests fail with SHOAL_ERR_AUTH within 5 seconds after that client is revoked, and they need a quorum of the root
 * group. shoal_whoami and shoal_export_credentials still concern the admin. */
int shoal_open_for(const struct shoal_open_options *options, const char *client_key, struct shoal **ret_handle);
/* Opens another handle with the nodes, the swarm, the credentials and the options of `model`, which must not act for a
 * client. Unless `client_key` is NULL, the new one does, as with shoal_open_for. */
int shoal_open_like(struct shoal *model, const char *client_key, struct shoal **ret_handle);

/* Requests the `name`, `key`, `access` and `prefixes` that the node now applies to this handle. A client of the node's
 * socket has an empty name. */
struct shoal_op *shoal_rights(struct shoal *s);
int shoal_rights_result(struct shoal_op *op, const struct shoal_client **ret_client);

/* ---- outlasting the restart of a node --------------------------------------------------------------------------- */

/* Call it before the first change. If the handle has one local node and no `retry_ms`, its requests then wait up to
 * `wait_ms` while that node is down, and each change is applied once. Watches still end with the node. An upload that
 * is not `rewindable` keeps only its first 40 KiB, which is enough to leave a stopping node. */
void shoal_set_gateway(struct shoal *s, uint64_t wait_ms);

/* Makes a stopping node serve this handle until it has another node, or until shoal_allow_stop, for up to 20 seconds.
 * The handle must keep running. The operation does not end, and its callback reports changes of shoal_is_stranded. */
struct shoal_op *shoal_watch_stops(struct shoal *s);
/* The same for a gateway whose requests are all short. The notice comes only when the node has finished the slow
 * requests of its other clients, and the node then waits up to 5 seconds. */
struct shoal_op *shoal_watch_stops_late(struct shoal *s);
/* Whether the handle's last node has announced its stop, and none has accepted it since. A gateway then sends its users
 * elsewhere, finishes their requests, and calls shoal_allow_stop. */
bool shoal_is_stranded(struct shoal_op *op);
void shoal_allow_stop(struct shoal_op *op);

/* ---- observing the swarm ---------------------------------------------------------------------------------------- */

/* Finds the `id` of struct shoal_swarm. A remote handle needs no rights for that; a local one waits for its node. */
int shoal_swarm_id(struct shoal *s, struct shoal_digest *out);

struct shoal_arc { /* as the responding node knows it */
    uint32_t number;
    uint32_t leader; /* 0: unknown or unreachable */
    const uint32_t *nodes;
    size_t node_count;
    uint32_t readable; /* of those nodes, the reachable ones with a working disk */
    uint32_t copies;   /* of these, the ones that have all data */
};
/* Lists the arcs in the order of the ring. */
struct shoal_op *shoal_arc_list(struct shoal *s);
int shoal_arc_next(struct shoal_op *op, const struct shoal_arc **ret_arc); /* or SHOAL_DONE */

/* The next two fail with SHOAL_ERR_REFUSED if that member does not respond. shoal_metrics_result returns the text of
 * the first. */
struct shoal_op *shoal_node_metrics(struct shoal *s, uint32_t node);

#define SHOAL_LATENCY_BUCKETS 24
#define SHOAL_LATENCY_FIRST_US 16
struct shoal_activity_cursor { /* its layout never changes */
    uint64_t started_ms;       /* of the node's process, since 1970 */
    uint64_t event;
};
struct shoal_event {
    uint64_t time_ms;                   /* since 1970 */
    const char *level, *kind, *message; /* as in the node's log; the message may end within a character */
};
struct shoal_activity { /* the counters begin at `cursor.started_ms` */
    struct shoal_activity_cursor cursor;
    const char *release;
    uint64_t read_bytes, written_bytes; /* by the node's clients */
    uint64_t repaired_bytes, repairs_waiting;
    /* These two cover requests on files and spaces, except watches. A missing name or a failed condition is no error.
     * latency[i] counts the requests that took at most SHOAL_LATENCY_FIRST_US << i, and more than half of that. */
    uint64_t errors;
    uint64_t latency[SHOAL_LATENCY_BUCKETS];
};
/* After shoal_activity_result, shoal_event_next returns the node's events since `after`, of the last 64. Only an admin
 * gets those for which shoal_event_needs_admin is true. */
struct shoal_op *shoal_activity(struct shoal *s, uint32_t node,
                                const struct shoal_activity_cursor *after /* or NULL */);
int shoal_activity_result(struct shoal_op *op, const struct shoal_activity **ret_activity);
int shoal_event_next(struct shoal_op *op, const struct shoal_event **ret_event); /* or SHOAL_DONE */
bool shoal_event_needs_admin(const struct shoal_event *event);

/* Changes nothing, and fails if SHOAL_NODE_REMOVE would. */
struct shoal_op *shoal_node_check_remove(struct shoal *s, uint32_t node, bool force);

/* ---- serving a space in the place of another system -------------------------------------------------------------- */

/* Makes all later revisions of the space exceed SHOAL_RAISED_REVISION, and so those that clients have got from the
 * other system. The other spaces of its arc skip ahead too, and none loses history. It needs the right to write the
 * space, and may be repeated. */
#define SHOAL_RAISED_REVISION 1099511627776 /* 2^40 */
struct shoal_op *shoal_space_raise(struct shoal *s, const char *space);
/* The highest Raft term of the space's group that the node knows, or 0. It needs that version, but no quorum. */
struct shoal_op *shoal_space_term(struct shoal *s, const char *space);
int shoal_space_term_result(struct shoal_op *op, uint64_t *ret_term);

/* ---- following the changes of a bucket -------------------------------------------------------------------------- */

/* A started feed records every change of a bucket's files, atomically with that change, until its consumer trims it.
 * A bucket has one feed, which S3 gateways use for event notifications. Each name belongs to one partition, and a
 * partition's changes are in order. While a partition holds SHOAL_FEED_CHANGES_MAX changes, further ones fail with
 * SHOAL_ERR_FULL. These functions need admin access. */
#define SHOAL_FEED_PARTITIONS 16
#define SHOAL_FEED_CHANGES_MAX 65536

struct shoal_feed { /* its layout never changes */
    const char *bucket;
    uint64_t created_ms; /* from the bucket's record */
    /* The version of the consumer's configuration. After a start or a stop, a request with a lower serial fails with
     * SHOAL_ERR_STALE, so a consumer with an outdated configuration can neither skip nor trim a change. */
    uint64_t serial;
};
/* Both may be repeated, and must be after a failure. A start keeps the recorded changes, and a stop deletes them. */
struct shoal_op *shoal_feed_start(struct shoal *s, const struct shoal_feed *feed);
struct shoal_op *shoal_feed_stop(struct shoal *s, const struct shoal_feed *feed);

#define SHOAL_FEED_RULES_MAX 100
struct shoal_feed_rule {         /* its layout never changes */
    const char *prefix, *suffix; /* of the key; NULL or "" matches all */
    uint64_t kinds;              /* bit N selects the enum shoal_change_kind N */
};
/* A start after which the feed records only the changes that match a rule, until the next start. If the rules exceed
 * 16 KiB, their longest texts are shortened, and so match more. */
struct shoal_op *shoal_feed_start_filtered(struct shoal *s, const struct shoal_feed *feed,
                                           const struct shoal_feed_rule *rules, size_t count);

struct shoal_feed_state {
    uint64_t count; /* of all changes in the partition */
    bool ended;     /* the bucket has been deleted, so no change will follow */
};
enum shoal_change_kind {
    SHOAL_CHANGE_STORED,    /* by a put, a copy, a move or a restore */
    SHOAL_CHANGE_COMPLETED, /* stored by the completion of an upload */
    SHOAL_CHANGE_REMOVED,
    SHOAL_CHANGE_MARKED /* a delete marker was added */
};
struct shoal_change {
    uint64_t sequence; /* rises within a partition */
    uint64_t time_ms;  /* since 1970 */
    int kind;
    const struct shoal_file *file; /* without `modified_ms`; a removal has only the name and the version */
};
/* Reads one page of the changes after the sequence number `after`, which is 0 at first. Fails with SHOAL_ERR_NOT_FOUND
 * unless the feed has been started with this serial. UINT64_MAX stands for any serial. */
struct shoal_op *shoal_feed_read(struct shoal *s, const struct shoal_feed *feed, uint32_t partition, uint64_t after);
int shoal_feed_result(struct shoal_op *op, const struct shoal_feed_state **ret_state);
int shoal_feed_next(struct shoal_op *op, const struct shoal_change **ret_change); /* or SHOAL_DONE */
/* Deletes the changes up to and including the sequence number `last`. */
struct shoal_op *shoal_feed_trim(struct shoal *s, const struct shoal_feed *feed, uint32_t partition, uint64_t last);

#ifdef __cplusplus
}
#endif

#endif
