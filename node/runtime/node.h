/* A complete node, built on the four ports. The same code runs on node/uv and on simnet. */
#ifndef SHOAL_NODE_H
#define SHOAL_NODE_H

#include "crypto/ticket.h"
#include "node/service/service.h"
#include "node/swarm/status/health.h"

struct node;

struct node_tuning {
    struct groups_tuning groups;
    struct chunks_tuning chunks;
    struct files_tuning files;
    struct spaces_tuning spaces;
    struct members_tuning members;
    struct service_tuning service;
    uint32_t unused_ms; /* an unneeded connection is closed after this time */
    uint32_t detour_ms; /* for which a running peer cannot be dialled before a callback or a relay is used */
};
void node_tuning_default(struct node_tuning *out);
/*
 * Enables lease reads: a leader serves reads locally while a quorum has recently acknowledged it. The lease is 20 %
 * shorter than the time for which followers refuse to vote, so the rates of the clocks must differ by less than that.
 */
void node_tuning_lease(struct node_tuning *tuning);
/* Enlarges the buffers of uploads and downloads to this many chunks each, as far as the links can queue them. */
void node_tuning_buffer(struct node_tuning *tuning, uint32_t chunks);

struct node_ready {
    uint32_t node;
    uint8_t swarm[32];
    const char *addr; /* advertised */
    uint32_t arcs, replicas;
};

/* How to start. The operator chooses this; it is never inferred from the disk. To found a swarm, see bootstrap.h. */
enum node_begin {
    NODE_START, /* start the node on the disk; ERR_NOT_FOUND if there is none */
    NODE_JOIN   /* join a swarm, unless the node on the disk has already joined */
};

#define ENROL_PEERS_MAX 64
#define ENROL_SECRET_SIZE 32

/* Founding and joining without an operator; see ENROLMENT.md. The node's own entry is the one that it advertises. */
struct enrol_config {
    char peers[ENROL_PEERS_MAX][MEMBER_ADDR_SIZE]; /* distinct addresses, "host:port" */
    uint32_t peer_count;
    uint32_t expect; /* empty nodes found a swarm only if this equals peer_count */
    uint8_t secret[ENROL_SECRET_SIZE];
};

struct node_params {
    struct net *net;
    struct clock *clock;
    struct random *random;
    struct disk *disk;
    const struct identity *identity; /* copied */
    bool aesgcm;                     /* sessions may use AES-GCM; requires noise_aesgcm_available() */
    const char *listen;              /* "host:port", port 0: any free one */
    const char *advertise;           /* NULL: use the address of an interface, and follow its changes */
    const char *const *seeds;        /* fallback addresses for when no member is reachable; copied */
    uint32_t seed_count;             /* at most PEERS_ADDRS */
    const char *local;               /* address of the LOCAL listener */
    /*
     * Settings that apply until the member table has others. The default name is "node". If a name is taken, a number
     * is appended.
     */
    const char *host; /* the machine; NULL or "": unknown */
    const char *name, *zone;
    enum member_role role;
    bool name_chosen;              /* fail to join instead of accepting another name */
    uint64_t capacity, allowed;    /* in bytes: the disk's current capacity, and the configured limit or 0 */
    struct member_settings change; /* to commit to the member table, retried until it succeeds; `which` 0: none */
    uint32_t arcs, replicas;       /* the node fails if its swarm has other numbers; 0: any */
    enum node_begin begin;
    const struct ticket *join;                 /* copied; with NODE_START, NULL or a ticket of the node's own swarm */
    const struct enrol_config *enrol;          /* copied; may be NULL. With it, NODE_JOIN needs no ticket. */
    uint32_t remote_max;                       /* connections of remote clients; 0: REMOTE_CONNS_MAX */
    uint32_t clients_max, unauthenticated_max; /* local and unauthenticated connections; 0: the default */
    struct node_tuning tuning;
    /*
     * For NODE_JOIN: called when the disk holds a complete member, before it votes or acknowledges anything. An error
     * is fatal. May be NULL.
     */
    int (*joined)(void *ctx);
    /*
     * Called with this node's row of the member table, and again whenever that changes. The host must remember
     * `allowed`, which it needs before opening the disk. May be NULL.
     */
    void (*settled)(void *ctx, const struct member *own);
    void (*change_committed)(void *ctx, const struct member_settings *applied); /* once, if `change` is not empty */
    void (*ready)(void *ctx, const struct node_ready *ready);                   /* once, when the node starts serving */
    void (*failed)(void *ctx, int status, const char *message); /* fatal, at any time, once: stop the process */
    void (*left)(void *ctx, const char *message); /* once, when removed from the swarm: stop the process */
    void (*judged)(void *ctx, const struct health_summary *health); /* periodically after `ready`; may be NULL */
    void *ctx;
    struct log *log; /* may be NULL */
};

/*
 * Starts the node, which reports its progress through the callbacks. Returns ERR_INVALID or a similar error for
 * unusable parameters.
 */
int node_new(const struct node_params *params, struct node **ret_node);
#define NODE_FINISH_MS 20000 /* for the requests in progress, while the node still takes new ones */
#define NODE_CLOSE_MS 5000   /* for those new ones */
#define NODE_STOP_MS (NODE_FINISH_MS + NODE_CLOSE_MS)
/*
 * Prepares node_stop() so that it fails no request (I24): finishes the requests in progress, and then transfers the
 * leaderships. `may_end` is called once, at most a moment after NODE_STOP_MS, whether or not that succeeded. It is
 * never called from inside this call, or after node_stop().
 */
void node_hand_over(struct node *n, void (*may_end)(void *ctx), void *ctx);
bool node_is_drained(const struct node *n); /* A drain has moved all its data, and it is about to leave. */
/*
 * Stops serving: no new work starts, and no timer fires. Sockets close with the net port, and pending disk operations
 * still complete. Free the node after the disk and the net are closed.
 */
void node_stop(struct node *n);
/* Frees everything without touching the ports (after a simulated crash the ports are gone). */
void node_free(struct node *n);

/* For simulation and tests. */
struct groups *node_groups(const struct node *n);
const struct chunks *node_chunks(const struct node *n);
const struct files *node_files(const struct node *n);
const struct node_versions *node_versions(const struct node *n);
uint32_t node_protocol_required(const struct node *n); /* including a write that is not durable yet */
const struct members *node_members(const struct node *n);
struct corruption_tally node_corruption(const struct node *n); /* corruption found and repaired, of all kinds */
const struct metrics *node_metrics(struct node *n);            /* refreshed by this call; valid as long as the node */
uint32_t node_self(const struct node *n);                      /* 0: not yet known */
struct peers *node_peers(struct node *n);                      /* lets a test send forged messages */
void node_invariant(const struct node *n);

#endif
