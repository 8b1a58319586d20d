/* The state of a client. */
#ifndef SHOAL_CLIENT_INTERNAL_H
#define SHOAL_CLIENT_INTERNAL_H

#include "cli/lib/core/link/stash_internal.h"
#include "cli/lib/core/link/op.h"
#include "node/base/throttle.h"

#define CLIENT_SPARE_FRAMES 16
#define CLIENT_DERIVED_KEYS 8
#define CLIENT_KNOWN_BUCKETS 64

struct client_frame;
struct client_call;

struct client_node {
    struct client_endpoint endpoint;
    bool has_failed;     /* so being near does not bring the client back to it */
    bool knocks_for_any; /* another member may have its address now */
};

struct client_known_bucket {
    char name[NAME_BUCKET_MAX + 1];
    uint8_t key_id[BUCKET_KEY_ID_SIZE]; /* zeros: it is not encrypted */
    uint64_t until_ms;
};

struct client {
    uint64_t now_ms, retry_ms;
    uint8_t seed[32];
    uint64_t draws; /* of random numbers */
    uint8_t session[MULTIPLEX_SESSION_SIZE];
    bool acts; /* for the client with this key: */
    uint8_t acts_for[ACCESS_KEY_SIZE];

    struct client_remote *remote; /* NULL for a local client */
    bool aesgcm;
    bool was_turned_away; /* a remote node closed a connection before the handshake */

    struct client_node *nodes;
    uint32_t node_count;
    uint32_t current;             /* the node that gets new requests */
    bool is_swarm_upgraded;       /* Some node has reported at least PROTOCOL_OLDEST. */
    bool has_connected;           /* to any node, at any time */
    uint32_t slow_nodes;          /* liveness timeouts since the last timely PONG; each doubles the timeout (I14) */
    uint8_t swarm[SWARM_ID_SIZE]; /* of the endpoints that were found; zeros until one has shown it */

    bool is_gateway;
    uint64_t restart_wait_ms; /* replaces a `retry_ms` of 0 while the node is down */

    bool keeps_history;
    bool skips_corrupt;
    uint64_t corrupt_requests;
    bool stale;
    uint64_t stale_age_ms; /* the greatest that a node has reported */

    struct throttle throttle;
    struct timers timers;
    size_t timers_reserved;
    LIST_HEAD(, client_op) ops; /* those without a parent */
    TAILQ_HEAD(, client_op) runnable, ready;
    size_t undo_count; /* unfinished operations of client_op_begin_undo */

    LIST_HEAD(, client_conn) conns;
    TAILQ_HEAD(, client_conn) outputs; /* connections that may have an output */
    bool has_urgent_output;            /* No further content will follow it soon. */
    struct client_frame *spare[CLIENT_SPARE_FRAMES];
    uint32_t spare_count;

    struct put_stashes stashes;
    uint32_t put_streams;                 /* unfinished uploads that have begun their request */
    TAILQ_HEAD(, client_put) queued_puts; /* complete uploads that wait for a stream, oldest first */

    uint64_t last_key;
    TAILQ_HEAD(, client_call) keyed; /* unfinished calls with an idempotency key, lowest first */

    const struct client_keyring *keyring;
    bool protects_sse;
    char staged_prefix[CLIENT_NAME_MAX + 1], final_prefix[CLIENT_NAME_MAX + 1]; /* see client_stage_for */
    struct bucket_key derived_keys[CLIENT_DERIVED_KEYS]; /* the latest ones whose file has only the secret */
    size_t derived_count;
    struct client_known_bucket known_buckets[CLIENT_KNOWN_BUCKETS]; /* by a hash of the name */
    TAILQ_HEAD(key_lookups, key_lookup) lookups;                    /* that wait for a node, oldest first */
    LIST_HEAD(, key_pin) pins;
    uint64_t connections; /* that have become ready */
};

/* Makes sure that `count` more timers can start without an allocation. ERR_NOMEM. */
int client_reserve_timers(struct client *client, size_t count);
/* Charges bytes to the bandwidth limit. Returns the time at which their transfer may continue, so transfers take turns.
 */
uint64_t client_charge(struct client *client, uint64_t bytes);
/* Runs the steps of all runnable operations. */
void client_run_ops(struct client *client);

#endif
