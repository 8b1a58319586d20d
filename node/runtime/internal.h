/* The node's state, and the functions that the files of this folder share. */
#ifndef SHOAL_NODE_INTERNAL_H
#define SHOAL_NODE_INTERNAL_H

#include <stddef.h>
#include <string.h>

#include <bsd/sys/queue.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/codec.h"
#include "node/base/corruption.h"
#include "node/base/metrics.h"
#include "node/peers/own_address.h"
#include "node/runtime/local_rows.h"
#include "node/runtime/monitor_internal.h"
#include "node/runtime/node.h"
#include "node/service/local.h"
#include "node/service/remote.h"
#include "node/runtime/parts.h"
#include "node/swarm/roster.h"

#define NODE_HEALTH_MS 1000 /* between health checks of the arcs that this node leads */

/*
 * NEW ──▶ LOADING ──▶ JOINING (only if not yet a member) ──▶ STARTING ──▶ RUNNING ──▶ STOPPED
 *          ▲              ▲
 *          └▶ ENROLLING ◀─┘  (only with a swarm secret; a founder loads its disk again)
 */
enum node_state { NODE_NEW, NODE_LOADING, NODE_ENROLLING, NODE_JOINING, NODE_STARTING, NODE_RUNNING, NODE_STOPPED };

/* The corruption that a start has found in one environment.  NONE ──▶ FOUND ──▶ REPAIRED ──▶ REPLACED */
struct store_damage {
    struct disk_op op; /* deletes the originals */
    struct disk *disk;
    enum disk_env env;
    enum { DAMAGE_NONE, DAMAGE_FOUND, DAMAGE_REPAIRED, DAMAGE_REPLACED } phase;
};

struct voter_poll {
    uint32_t node;   /* the last one that this round has queried; 0: none */
    uint32_t rounds; /* in a row that found no chunk missing or lost */
    bool is_waiting; /* for a response */
    uint64_t rests_until_ms;
};

struct node {
    struct node_params params;
    struct identity identity;
    char listen[MEMBER_ADDR_SIZE], local[MEMBER_ADDR_SIZE], host[MEMBER_HOST_SIZE];
    struct member own; /* this node's own description for the member table */
    bool watched;      /* its address follows the machine's interfaces */
    struct own_address address;
    char seeds[PEERS_ADDRS][MEMBER_ADDR_SIZE];
    struct ticket ticket; /* from params.join, or from enrol.c */
    enum node_state state;
    bool listening, ready;
    struct report report;
    struct swarm_row swarm;
    struct rescue_row rescued; /* found if a rescue preceded this start */
    struct repair_row repaired;
    struct store_damage damage[DISK_ENVS];
    enum journal_loss journal_loss;
    struct voter_poll voter_poll;
    uint64_t generation;    /* given to the environments at this start (generation.c) */
    bool chunks_unverified; /* the chunk store lacks this generation, so the next start also checks all chunks */
    struct peer_ping ping;  /* the last ping built */
    uint64_t looked_ms;     /* when the ping's arc counts were computed; 0: never */
    struct {
        bool full, blocks_removals, waits;
        uint32_t hung[DISK_ENVS], slow; /* consecutive checks that found this condition */
        bool lost[DISK_ENVS];
        bool low, metadata_low, outgrown;
    } disks; /* results of the last disk check */
    struct timer look;
    struct {
        enum service_phase phase;
        struct timer timer;
        uint64_t deadline_ms;         /* of the phase */
        uint64_t progress_ms;         /* when one of its requests last made progress */
        struct peers_call *departure; /* an OP_DEPART that awaits its response, or NULL */
        void (*may_end)(void *ctx);   /* NULL before a signal */
        void *ctx;
    } handover;
    struct monitor monitor;
    struct timers timers;
    struct corruption_counts corruption; /* corruption found and repaired on this node */
    struct metrics metrics;
    struct peers *peers;
    struct groups *groups;
    struct chunks *chunks;
    struct txns *txns;
    struct files *files;
    struct fs *fs;
    struct spaces *spaces;
    struct service *service;
    struct local_server *local_server;
    struct remote_server *remote_server;
    struct roster *roster;
    struct enrol *enrol; /* NULL without a swarm secret */
};

/* Joins with n->ticket. A failure goes to `report`. */
static inline void join_begin(struct node *n, struct report *report) {
    struct member joiner = n->own;
    if (!n->params.name_chosen) {
        memset(joiner.name, 0, sizeof(joiner.name)); /* it gets a free name once it is a member */
    }
    n->state = NODE_JOINING;
    roster_join(n->roster, &n->ticket, &joiner, n->watched, report);
}

/* rescue_start.c: the first start after a rescue */
void rescue_start_begin(struct node *n); /* call before groups_start() */
void rescue_start_done(struct node *n);  /* call when groups_start() has completed */

/* journal_loss.c: lost records of a sole voter */
void journal_loss_start(struct node *n); /* call after groups_start(), and before the roster settles the journal */
void journal_loss_check(struct node *n); /* call periodically */

/* generation.c: every start gives the environments a new generation number. */
/*
 * Writes the first generation of a node that has just joined. The log is written last, which makes the directory a
 * member's. Then calls `then`.
 */
void generation_first(struct node *n, void (*then)(struct node *n));
/*
 * Starts a new generation, once parts_belong() has accepted the directory. Calls `then` as soon as the log has durably
 * announced it, so that later writes cannot be mistaken for an earlier start's. The rest continues in the background.
 */
void generation_advance(struct node *n, const struct part_row *log, void (*then)(struct node *n));
void generation_stamp_chunks(
    struct node *n); /* stamps the chunk store that generation_advance() skipped, once it is complete */

/* boot.c */
void boot_load(struct node *n);
/* Hooks for the roster. Call boot_check_ready() whenever the node may have become ready. */
void boot_admitted(void *node, const struct swarm_row *swarm);
void boot_start(void *node);
void boot_check_ready(void *node);

/* store_damage.c */
struct groups_row;
bool store_damage_needs_survey(const struct node *n);
/* Reports a failure and returns false if the node must not use its state. */
bool store_damage_allows_start(struct node *n, const struct groups_row *rows, uint32_t count);
void store_damage_count(struct node *n);
void store_damage_check(struct node *n); /* call periodically */
/* voter_poll.c: call it every second on a witness. Returns true once the other voters lack no chunk. */
bool voter_poll_step(struct node *n);

/* gauges.c */
void measure(void *node); /* refreshes the metrics that are collected on request */

/* disk_check.c */
void disks_check(struct node *n);
void disks_note_wait(struct node *n); /* only whether a write waits for free space */

/* handover.c */
void handover_serve_departure(struct node *n, struct peers_call *call);
void handover_check_members(struct node *n); /* call when the member table has changed */

/* periodic_check.c */
void periodic_check_init(struct node *n);
void periodic_check_while_booting(struct node *n);
void periodic_check_start(struct node *n);
void periodic_check_members(struct node *n); /* call when the member table has changed */
void periodic_check_unreachable(struct node *n, uint32_t node, uint64_t since_ms,
                                bool closed); /* see monitor_unreachable() */

#endif
