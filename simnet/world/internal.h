/* What the files of the simulated world share; scenarios include sim.h only. */
#ifndef SHOAL_SIM_INTERNAL_H
#define SHOAL_SIM_INTERNAL_H

#include <bsd/sys/queue.h>

#include "crypto/digest.h"
#include "node/port/clock.h"
#include "node/port/net.h"
#include "node/port/random.h"
#include "node/store/store_report.h"
#include "simnet/world/sim.h"

/* The shortest time between an event and its consequence in the same process: whatever a node does, virtual time
 * goes on. */
#define SIM_TURN_US 20

/* Kinds of delivered events, for the hash and the trace. */
#define SIM_HAPPENINGS(X)         \
    X(NOTE, "note")               \
    X(START, "start")             \
    X(CRASH, "crash")             \
    X(WAKE, "wake")               \
    X(ACCEPTED, "accept")         \
    X(CONNECTED, "connect")       \
    X(RECEIVED, "receive")        \
    X(DRAINED, "drain")           \
    X(CLOSED, "closed")           \
    X(RAN, "ran")                 \
    X(WRITTEN, "written")         \
    X(COMPLETED, "complete")      \
    X(DISK_FAILED, "disk-failed") \
    X(FAULT, "fault")

enum sim_happening {
#define SIM_HAPPENING_ENUM(id, name) SIM_##id,
    SIM_HAPPENINGS(SIM_HAPPENING_ENUM)
#undef SIM_HAPPENING_ENUM
        SIM_HAPPENING_COUNT
};

struct clock {
    struct sim_host *host;
    struct event wake;
    void (*on_wake)(void *ctx);
    void *ctx;
    uint64_t started_us; /* world time of the boot */
    uint64_t base_us;    /* what the monotonic clock showed then; both move when the rate changes */
    uint64_t wake_ms;    /* as asked for; meaningful while wake is scheduled */
};

struct random {
    struct sim_host *host;
};

struct path { /* of one direction between two hosts */
    struct sim_link link;
    uint64_t clogged_until_us;
    uint32_t instead; /* the host that is reached by the address of the other end; 0: that one */
    bool blocked;
    struct prng_clocked delay, loss;
};

TAILQ_HEAD(net_conn_list, net_conn);

/* A host's net, for one start; or a client's, for its one connection. */
struct net {
    struct sim *sim;
    struct sim_host *host; /* NULL: of a client */
    struct {
        net_accept_cb *cb;
        void *ctx;
    } accept[NET_LOCAL + 1];    /* cb NULL: not listening */
    struct net_conn_list conns; /* not closed, in order of creation */
    uint32_t conn_count;
    uint16_t peer_port;
    bool dead;
    net_found_cb *found;
    void *found_ctx;
    net_around_cb *heard_around;
    void *heard_ctx;
};

struct sim_host {
    struct sim *sim;
    uint32_t number;
    uint32_t place; /* where it is in the network; 0: it has no address */
    uint16_t port;
    char addr[SIM_ADDR_SIZE];
    bool up;
    bool hidden;
    uint32_t router; /* see sim_host_set_router */
    bool powered;    /* down but powered: the kernel answers for the dead process */
    uint64_t paused_until_us;
    uint32_t slowness;      /* of its processor; 1: what is done takes no time */
    uint64_t busy_until_us; /* with what is done already */
    int32_t drift_ppm;
    int64_t wall_offset_us;
    uint32_t boots;
    uint32_t moves; /* how often its directory became a copy of itself */
    uint16_t next_port;
    struct prng_clocked random_prng, disk_prng, crash_prng;
    struct prng damage_prng;

    struct store *stores[DISK_ENVS];
    bool made[DISK_ENVS]; /* it was opened once, and not lost since */
    uint32_t slow_factor[DISK_ENVS];
    uint64_t hung_until_us[DISK_ENVS];
    uint64_t file_bytes[DISK_ENVS];   /* of the file system, without holes */
    uint64_t pinned_bytes[DISK_ENVS]; /* of these: freed, but not usable yet */
    bool pins_pages, refuses_holes;   /* see disk_space.h */
    uint64_t others_bytes;            /* of the file system, taken by others than the node */
    bool cramped;                     /* they left so little that accepted writes need not fit */
    uint64_t allowed_bytes;           /* to the node; 0: all */
    uint64_t address_bytes;           /* for its files; 0: as much as it wants */
    bool scattered;                   /* what is free inside the files of chunks */
    bool fail_commit[DISK_ENVS];
    struct store_report reports[DISK_ENVS]; /* that the next start finds */
    struct sim_page {
        bool broken;
        bool suspected; /* a writer has met it */
        struct digest chunk;
    } page;
    uint32_t misread_millionths; /* of reads of chunks */
    struct sim_records *records; /* of the journal, that can be lost; NULL: none are kept */

    /* Of the current start; NULL while down. */
    struct clock *clock;
    struct random *random;
    struct net *net;
    struct disk *disk;
};

LIST_HEAD(sim_client_list, sim_client);

struct sim {
    struct sim_options options;
    struct sim_program program;
    struct events events;
    uint64_t now_us;
    uint64_t hash;
    uint64_t event_count;
    uint32_t host_count;
    struct sim_host *hosts; /* index number - 1 */
    struct path *paths;     /* from * hosts + to, zero-based */
    struct prng_clocked stream_prng, local_prng;
    struct sim_client_list clients;
    LIST_HEAD(, sim_driver) drivers;
    uint64_t driver_count;            /* ever created */
    TAILQ_HEAD(, datagram) datagrams; /* under way */
    bool near, named;
    bool inside_event;
    bool wall_promised;
    uint64_t wall_off_ms_max;
};

/* ---- world.c ----------------------------------------------------------------------------------------------------- */

/* Folds one happening into the hash; bytes may be NULL. `number` is whatever distinguishes it (a status, a count). */
void sim_happened(struct sim *s, enum sim_happening what, uint32_t host, uint64_t number, const void *bytes,
                  size_t size);
struct path *sim_path(const struct sim *s, uint32_t from, uint32_t to);

/* ---- the ports of one start; *_free may be called in any state --------------------------------------------------- */

struct clock *sim_clock_new(struct sim_host *h);
void sim_clock_kill(struct clock *c);
void sim_clock_free(struct clock *c);

struct random *sim_random_new(struct sim_host *h);
void sim_random_free(struct random *r);

struct net *sim_net_new(struct sim *s, struct sim_host *h);
/* Drops every connection without a callback; abrupt: the other ends are not told. */
void sim_net_kill(struct net *n, bool abrupt);
void sim_net_free(struct net *n);
void sim_datagrams_release(struct sim *s);
/* The paths from and to some hosts changed. */
void sim_net_paths_changed(struct sim *s);

struct disk *sim_disk_new(struct sim_host *h);
/* Draws what becomes of the batches under way, and forgets every operation. */
void sim_disk_kill(struct disk *d);
void sim_disk_free(struct disk *d);
/* The stores belong to the host. */
int sim_stores_open(struct sim_host *h);
void sim_stores_close(struct sim_host *h);

/* A transaction of the journal was committed: records.c. */
void sim_records_note(struct sim_host *h);
/* Runs a read of chunks inside a transaction that mistakes one for another: damage.c. */
int sim_misread(struct sim_host *h, struct txn *txn, struct disk_op *op);
/* Runs an operation, which may meet the broken page. */
int sim_op_run(struct sim_host *h, struct txn *txn, struct disk_op *op);
/* What the opening of a large store does about a broken page: nothing, unless it is suspected. */
void sim_page_look(struct sim_host *h);
/* Another store has taken the place of this one. */
void sim_page_forget(struct sim_host *h, enum disk_env env);

/* A client's connection to the LOCAL listener of a host. */
struct net_conn *sim_net_connect_client(struct net *n, struct sim_host *to, uint16_t port);
/* The end of the world. */
void sim_client_kill_all(struct sim *s);
void sim_driver_end_all(struct sim *s);

/* disk_space.c */
uint64_t sim_space_spare_bytes(const struct sim_host *h, enum disk_env env);
/* Grows the file for a transaction. ERR_NO_SPACE: the disk or the map is too small. */
int sim_space_allocate(struct sim_host *h, enum disk_env env, uint64_t txn_bytes, uint64_t map_bytes);
void sim_space_freed(struct sim_host *h, enum disk_env env, uint64_t freed_bytes); /* by a commit */
/* The bytes that become holes in the next step. */
uint64_t sim_space_returnable_bytes(const struct sim_host *h, enum disk_env env, uint64_t capacity);

#endif
