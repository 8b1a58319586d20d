/* Structures and functions shared by the files of the simulated world. Code outside this folder uses sim.h. */
#ifndef SHOAL_SIM_INTERNAL_H
#define SHOAL_SIM_INTERNAL_H

#include <bsd/sys/queue.h>

#include "crypto/digest.h"
#include "node/base/throttle.h"
#include "node/port/clock.h"
#include "node/port/net.h"
#include "node/port/random.h"
#include "node/store/repair/store_report.h"
#include "simnet/world/sim.h"
#include "simnet/world/stores.h"

/* The shortest delay between an event and its effect in the same process. It ensures that virtual time advances. */
#define SIM_TURN_US 20

/* Kinds of delivered events, for the hash and the trace. */
#define SIM_TRACE_KINDS(X)        \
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

enum sim_trace_kind {
#define SIM_TRACE_KIND_ENUM(id, name) SIM_##id,
    SIM_TRACE_KINDS(SIM_TRACE_KIND_ENUM)
#undef SIM_TRACE_KIND_ENUM
        SIM_TRACE_KIND_COUNT
};

struct clock {
    struct sim_host *host;
    struct event wake;
    void (*on_wake)(void *ctx);
    void *ctx;
    uint64_t started_us; /* World time of the boot, or of the last change of rate. */
    uint64_t base_us;    /* Monotonic time at `started_us`. */
    uint64_t wake_ms;    /* Requested wake-up time; valid while `wake` is scheduled. */
    bool is_closed;      /* A real node has freed its clock at this point. */
};

struct random {
    struct sim_host *host;
};

struct path { /* One direction between two hosts. */
    struct sim_link link;
    uint32_t packet_max; /* 0: no limit. */
    uint64_t clogged_until_us;
    uint32_t instead; /* Host that the destination's address is redirected to, or 0. */
    bool blocked;
    struct prng_clocked delay, loss;
};

TAILQ_HEAD(net_conn_list, net_conn);

/* The net port of one boot of a host, or of one client connection. */
struct net {
    struct sim *sim;
    struct sim_host *host; /* NULL for a client. */
    struct {
        net_accept_cb *cb;
        void *ctx;
    } accept[NET_LOCAL + 1];    /* `cb` is NULL if not listening. */
    struct net_conn_list conns; /* Connections not yet closed, in order of creation. */
    uint32_t conn_count;
    struct throttle throttle;
    uint16_t peer_port;
    bool dead;
    net_found_cb *found;
    void *found_ctx;
    net_discovery_cb *on_discovery;
    void *discovery_ctx;
};

struct sim_cold_state { /* See sim_disk_cold_state. */
    uint64_t seek_us;
    uint32_t pages;
    uint8_t is_read[SIM_COLD_PAGES_MAX / 8];
    uint64_t owed_us; /* For the seeks of operations that have run. */
};

struct sim_host {
    struct sim *sim;
    uint32_t number;
    uint32_t place; /* N in the address "nodeN", or 0 if the host has no address. */
    uint16_t port;
    bool has_vpn;
    struct sim_link client_link;
    char addr[SIM_ADDR_SIZE];
    bool up;
    bool hidden;
    uint32_t router; /* See sim_host_set_router. */
    struct sim_home home;
    bool powered; /* While the host is down but powered, its kernel refuses connections. */
    uint64_t paused_until_us;
    uint32_t slowness;      /* CPU slowdown factor. At 1, events take no time. */
    uint64_t busy_until_us; /* The CPU is busy with earlier events until then. */
    int32_t drift_ppm;
    int64_t wall_offset_us;
    uint32_t boots;
    uint32_t moves; /* Calls of sim_disk_move; part of the directory fingerprint. */
    uint16_t next_port;
    struct prng_clocked random_prng, disk_prng, crash_prng;
    struct prng corruption_prng;

    struct store *stores[DISK_ENVS];
    struct lmdb_file *lmdb[DISK_ENVS]; /* The file of a store that is real LMDB, or NULL. */
    bool made[DISK_ENVS];              /* The store has been created, and not lost since. */
    uint32_t slow_factor[DISK_ENVS];
    uint64_t chunk_sync_us; /* Added to each commit of chunks. */
    uint64_t sync_us;       /* Added to each commit. */
    uint64_t cold_read_us;  /* See sim_disk_cold_reads. */
    struct sim_cold_state cold;
    struct sim_disk_work work[DISK_ENVS];
    uint64_t view_read_us; /* See sim_disk_slow_views. */
    uint64_t reads_hung_until_us[DISK_ENVS], writes_hung_until_us[DISK_ENVS];
    uint64_t txn_bytes;               /* See sim_disk_limit_txns. */
    uint64_t file_bytes[DISK_ENVS];   /* Allocated in the file system, excluding holes. */
    uint64_t pinned_bytes[DISK_ENVS]; /* Part of `file_bytes` that is freed but not yet reusable. */
    uint64_t freed_bytes[DISK_ENVS];  /* By all commits so far. */
    bool pins_pages, refuses_holes;   /* See disk_space.h. */
    uint64_t others_bytes;            /* File system space used by other programs. */
    bool cramped;                     /* They left so little that accepted writes may not fit. */
    uint64_t size_bytes;              /* Of the file system. */
    uint64_t allowed_bytes;           /* The node's capacity, or 0 for no limit. */
    uint64_t address_bytes;           /* Address space for mapped files, or 0 for no limit. */
    bool scattered;                   /* Free space inside the chunk files is fragmented. */
    bool fail_commit[DISK_ENVS];
    struct store_report reports[DISK_ENVS]; /* Corruption that the next start will find. */
    struct sim_page {
        bool broken;
        bool suspected; /* A writer has failed on the page. */
        struct digest chunk;
    } page;
    struct sim_salvage { /* The last repair of a broken page. */
        struct digest chunk;
        uint64_t at_us;
    } salvage;
    uint32_t misread_millionths; /* Probability that a chunk read is misdirected. */
    uint64_t sealed_misreads;    /* See misreads.h. */
    uint64_t marked_record;      /* See sim_journal_mark. */

    /* The ports of the current boot; NULL while the host is down. */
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
    struct sim_host *hosts; /* Indexed by number - 1. */
    struct path *paths;     /* Indexed by from * host_count + to, both zero-based. */
    struct prng_clocked stream_prng, local_prng;
    struct sim_client_list clients;
    LIST_HEAD(, sim_driver) drivers;
    uint64_t driver_count;            /* Drivers ever created. */
    TAILQ_HEAD(, datagram) datagrams; /* In flight. */
    bool near, named;
    bool uses_lmdb; /* See stores.h. */
    uint32_t segment_bytes;
    bool has_listen_queues;
    bool inside_event;
    bool wall_guaranteed;
    uint64_t wall_off_ms_max, wall_ahead_ms;
};

/* ---- world.c ----------------------------------------------------------------------------------------------------- */

/* Adds an event to the hash and the trace. `number` is a detail, such as a status or count. `bytes` may be NULL. */
void sim_record_event(struct sim *s, enum sim_trace_kind kind, uint32_t host, uint64_t number, const void *bytes,
                      size_t size);
struct path *sim_path(const struct sim *s, uint32_t from, uint32_t to);

/* ---- the ports of one boot; *_free may be called in any state ---------------------------------------------------- */

struct clock *sim_clock_new(struct sim_host *h);
void sim_clock_kill(struct clock *c);
void sim_clock_free(struct clock *c);

struct random *sim_random_new(struct sim_host *h);
void sim_random_free(struct random *r);

struct net *sim_net_new(struct sim *s, struct sim_host *h);
/* Drops every connection without a callback. If `abrupt`, the other hosts are not notified. */
void sim_net_kill(struct net *n, bool abrupt);
void sim_net_free(struct net *n);
void sim_datagrams_release(struct sim *s);
/* Re-evaluates every connection after a path was blocked or reopened. */
void sim_net_paths_changed(struct sim *s);

struct disk *sim_disk_new(struct sim_host *h);
/* Randomly keeps or loses the commits in progress, and abandons every operation. */
void sim_disk_kill(struct disk *d);
void sim_disk_free(struct disk *d);
/* The writer's uncommitted transaction, or NULL. */
struct txn *sim_disk_open_txn(const struct sim_host *h, enum disk_env env);
/* The bytes that were freed since the oldest open view began. */
uint64_t sim_disk_viewed_bytes(const struct sim_host *h, enum disk_env env);

/* Gives the host empty stores (stores.c). */
void sim_stores_follow_size(struct sim_host *h); /* A node sizes its journal's files at each start. */
void sim_stores_reset(struct sim_host *h);
void sim_stores_allow(struct sim_host *h, enum span_layout layout); /* Only a span has layouts. */
/* Whether the store is one of store_open_span(). */
bool sim_stores_has_span(const struct sim_host *h, enum disk_env env);
#define SIM_UPKEEP_BYTES ((uint64_t)32 << 10) /* So small a step that a small file takes several. */
/* If the host crashes during the commit, only some files of a span may get it. */
void sim_stores_commit(struct sim_host *h, enum disk_env env, struct txn *txn, bool crashes);
/* Opens the stores again after a crash, so that the checkers see what the next start will find. */
void sim_stores_recover(struct sim_host *h);
void sim_stores_close(struct sim_host *h);

/* Runs a chunk read in a transaction that substitutes one chunk for another (corruption.c). */
int sim_misread(struct sim_host *h, struct txn *txn, struct disk_op *op);
/* Runs an operation, which fails with ERR_CORRUPT if it touches the broken page. */
int sim_op_run(struct sim_host *h, struct txn *txn, struct disk_op *op);
/* Runs an operation, and adds its seeks to `cold.owed_us` (cold_state.c). */
int sim_cold_run(struct sim_host *h, struct txn *txn, struct disk_op *op);
/* Simulates the check when a large store is opened: it repairs a broken page only if a writer has failed on it. */
void sim_page_look(struct sim_host *h);
/* Clears the broken page, because the store was replaced. */
void sim_page_forget(struct sim_host *h, enum disk_env env);

/* Connects a client to a host's LOCAL listener, or to its PEER listener if `port` is not 0. */
struct net_conn *sim_net_connect_client(struct net *n, struct sim_host *to, uint16_t port);
/* These end all clients when the world is freed. */
void sim_client_kill_all(struct sim *s);
void sim_driver_end_all(struct sim *s);

/* ---- disk_space.c ------------------------------------------------------------------------------------------------ */
void sim_space_measure(struct sim_host *h, enum disk_env env); /* After the store has changed. */
uint64_t sim_space_used_bytes(const struct sim_host *h, enum disk_env env);
uint64_t sim_space_spare_bytes(const struct sim_host *h, enum disk_env env);
/* Grows the file for a transaction. ERR_NO_SPACE: the disk or the map is too small. */
int sim_space_allocate(struct sim_host *h, enum disk_env env, uint64_t txn_bytes, uint64_t map_bytes);
void sim_space_freed(struct sim_host *h, enum disk_env env, uint64_t freed_bytes); /* After a commit. */
/* Whether other programs hold the space that a commit lacks, in files of their own or as readers. */
bool sim_space_is_taken(const struct sim_host *h, uint64_t txn_bytes);
/* Whether sim_space_return() may have work. */
bool sim_space_may_return(const struct sim_host *h, enum disk_env env, uint64_t capacity);
void sim_space_return(struct sim_host *h, enum disk_env env, uint64_t capacity);

#endif
