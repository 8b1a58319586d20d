/* One node: the whole of it, over the four ports. The same code runs over node/uv and over simnet. */
#ifndef SHOAL_NODE_H
#define SHOAL_NODE_H

#include "crypto/ticket.h"
#include "node/service/service.h"
#include "node/swarm/roster.h"

struct node;

struct node_tuning {
    struct groups_tuning groups;
    struct chunks_tuning chunks;
    struct files_tuning files;
    struct spaces_tuning spaces;
    struct members_tuning members;
    struct service_tuning service;
    uint32_t unused_ms; /* after which a connection that nobody needs is closed */
    uint32_t detour_ms; /* for which a running peer cannot be dialled before a callback or a relay is used */
};
void node_tuning_default(struct node_tuning *out);
/* Leaders answer reads by themselves while a quorum heard them recently: needs clocks that run equally fast, within
 * what the lease is shorter than an election timeout (20 %). */
void node_tuning_lease(struct node_tuning *t);

struct node_ready {
    uint32_t node;
    uint8_t swarm[32];
    const char *addr; /* advertised */
    uint32_t arcs, replicas;
};

/* Somebody decided it; what lies on the disk, or does not, decides nothing. A swarm is founded by found.h. */
enum node_begin {
    NODE_START, /* what the disk holds: ERR_NOT_FOUND when that is no node */
    NODE_JOIN   /* a swarm, unless the disk holds a node that has joined already */
};

struct node_params {
    struct net *net;
    struct clock *clock;
    struct random *random;
    struct disk *disk;
    const struct identity *identity; /* copied */
    bool aesgcm;                     /* sessions may use it: only where noise_aesgcm_available() */
    const char *listen;              /* "host:port", port 0: any free one */
    const char *advertise;           /* NULL: where the machine is, by its interfaces, also when that changes */
    const char *const *seeds;        /* addresses where some member may be, for when none is found; copied */
    uint32_t seed_count;             /* at most PEERS_ADDRS */
    const char *local;               /* address of the LOCAL listener */
    /* Settings, which count until the member table has others. name: "" or NULL: "node"; what is taken gets a number.
     */
    const char *host; /* the machine; NULL or "": unknown */
    const char *name, *zone;
    bool name_chosen;              /* rather than to get another one this node does not join */
    uint64_t capacity, allowed;    /* bytes: that the disk has for it now, and that it may use at most; 0: all */
    struct member_settings change; /* to commit to the member table, retried until it succeeds; `which` 0: none */
    uint32_t arcs, replicas;       /* the node fails if its swarm has other numbers; 0: any */
    enum node_begin begin;
    const struct ticket *join;           /* copied. NODE_START: NULL, or of the swarm that it is to be of */
    uint32_t remote_max;                 /* connections of remote clients; 0: REMOTE_CONNS_MAX */
    uint32_t clients_max, strangers_max; /* connections: of local programs, of nobody known yet; 0: as usual */
    struct node_tuning tuning;
    /* NODE_JOIN: the disk holds all of a member, which has promised nothing yet. An error ends the node. May be NULL.
     */
    int (*joined)(void *ctx);
    /* The member table has this node's settings, these; again whenever it changes. `allowed` is to be known before the
     * disk is opened. May be NULL. */
    void (*settled)(void *ctx, const struct member *own);
    void (*change_committed)(void *ctx);                        /* once, if `change` is not empty */
    void (*ready)(void *ctx, const struct node_ready *ready);   /* once: it serves */
    void (*failed)(void *ctx, int status, const char *message); /* fatal, at any time, once: stop the process */
    void (*left)(void *ctx, const char *message);               /* once: it is a member no more; stop the process */
    void *ctx;
    struct log *log; /* NULL: nobody reads it */
};

/* Begins; everything else is callbacks. ERR_INVALID and the like for parameters that cannot work. */
int node_new(const struct node_params *params, struct node **ret_node);
/* Before node_stop, if there is time: others take over what this node leads, so that nobody waits until it is missed.
 * may_end is called once, soon, whether or not they did; never from inside this call, and not after node_stop. */
void node_hand_over(struct node *n, void (*may_end)(void *ctx), void *ctx);
/* Stops serving: nothing new is begun and no timer fires any more; the sockets close with the net port. Operations at
 * the disk still complete; free after the disk and the net are closed. */
void node_stop(struct node *n);
/* Frees everything without touching the ports (after a simulated crash the ports are gone). */
void node_free(struct node *n);

/* For simulation and tests. */
struct groups *node_groups(const struct node *n);
const struct files *node_files(const struct node *n);
const struct node_versions *node_versions(const struct node *n);
uint32_t node_protocol_required(const struct node *n); /* including a write that is not durable yet */
const struct members *node_members(const struct node *n);
struct damage_count node_damage(const struct node *n); /* found and mended here, of all kinds */
const struct metrics *node_metrics(struct node *n);    /* as it is now; valid as long as the node */
uint32_t node_self(const struct node *n);              /* 0: not yet known */
struct peers *node_peers(struct node *n);              /* to say over its sessions what it would not */
void node_invariant(const struct node *n);

#endif
