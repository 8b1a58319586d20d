/* Shared by the files of this folder only. */
#ifndef SHOAL_NODE_INTERNAL_H
#define SHOAL_NODE_INTERNAL_H

#include <stddef.h>

#include <bsd/sys/queue.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/codec.h"
#include "node/base/damage.h"
#include "node/base/metrics.h"
#include "node/runtime/monitor_internal.h"
#include "node/runtime/node.h"
#include "node/service/local.h"
#include "node/service/remote.h"
#include "node/runtime/parts.h"
#include "node/swarm/roster.h"

#define NODE_HEALTH_MS 1000 /* between looks at the health of all arcs led here */

/* NEW ──▶ LOADING ──▶ JOINING or nothing ──▶ STARTING ──▶ RUNNING ──▶ STOPPED */
enum node_state { NODE_NEW, NODE_LOADING, NODE_JOINING, NODE_STARTING, NODE_RUNNING, NODE_STOPPED };

/* This node is to go on without all others from its next start on. */
struct rescue_row {
    bool found;
    uint8_t swarm[SWARM_ID_SIZE]; /* what it was of until then */
    uint32_t others;              /* members that are given up */
    uint32_t arcs;                /* of which no copy was left: they begin empty */
    uint32_t next_node;           /* lower numbers were given out */
};

struct node {
    struct node_params params;
    struct identity identity;
    char listen[MEMBER_ADDR_SIZE], local[MEMBER_ADDR_SIZE], host[MEMBER_HOST_SIZE];
    struct member own; /* what it says of itself */
    bool watched;      /* its address is what the machine's interfaces say */
    char seeds[PEERS_ADDRS][MEMBER_ADDR_SIZE];
    struct ticket ticket; /* when params.join is set */
    enum node_state state;
    bool ready;
    struct report report;
    struct swarm_row swarm;
    struct rescue_row rescued; /* since its last start */
    uint64_t generation;       /* of the parts, at this start */
    bool unvouched;            /* the chunks are not known to be of it: the next start looks for all of them, too */
    struct peer_ping ping;     /* the last; */
    uint64_t looked_ms;        /* its arcs are as they were then; 0: not looked at yet */
    struct {
        bool full, blocks_removals, waits;
        uint32_t hung[DISK_ENVS], slow; /* looks in a row that found it so */
        bool lost[DISK_ENVS];
    } disks; /* as they were found last */
    struct timer look;
    struct timer leaving; /* looks whether others lead by now what this node led */
    uint64_t leave_ms;    /* when it ends all the same */
    void (*may_end)(void *ctx);
    void *may_end_ctx;
    struct monitor monitor;
    struct timers timers;
    struct damage damage; /* found and mended here */
    struct metrics metrics;
    struct peers *peers;
    struct groups *groups;
    struct chunks *chunks;
    struct txns *txns;
    struct files *files;
    struct spaces *spaces;
    struct service *service;
    struct local_server *local_server;
    struct remote_server *remote_server;
    struct roster *roster;
};

/* local_rows.c */
int part_row_put(struct txn *t, const struct part_row *row);
int rescue_row_put(struct txn *t, const struct rescue_row *row);
/* Absence is a row that was not found. ERR_DAMAGED, ERR_CORRUPT, ERR_VERSION */
int rescue_row_get(struct txn *t, struct rescue_row *out);
int rescue_row_del(struct txn *t);

/* rescue.c: more of a stopped node, for merge.c */
struct groups_row;
struct rescue;
const struct swarm_row *rescue_swarm_row(const struct rescue *r);
const struct groups_row *rescue_group(const struct rescue *r, uint32_t group);
uint32_t rescue_last_node(const struct rescue *r); /* the highest member number that it knows of */

/* rescue_start.c: the first start after a rescue */
void alone_begin(struct node *n);   /* before groups_start; */
void alone_started(struct node *n); /* when that has begun all groups */

/* generation.c: every start gives the environments a new one. */
uint64_t generation_draw(struct random *r);
/* Of a node that has just joined. The log's rows come last: with them there is a member here, and `then` is called. */
void generation_first(struct node *n, void (*then)(struct node *n));
/* After what parts_belong accepted. `then` is called as soon as nothing that this node does could be taken for an
 * earlier start's: the rest follows by itself. */
void generation_turn(struct node *n, const struct part_row *log, void (*then)(struct node *n));
void generation_vouch(struct node *n); /* for the chunks that generation_turn left out: none is lacking any more */

/* boot.c */
void boot_load(struct node *n);
/* Hooks of the roster; the last is called whenever it may have come true. */
void boot_admitted(void *node, const struct swarm_row *swarm);
void boot_start(void *node);
void boot_check_ready(void *node);

/* gauges.c */
void measure(void *node); /* all of its metrics are as it is now */

/* disk_check.c */
void disks_look(struct node *n);
void disks_note_wait(struct node *n); /* only whether a write waits for free space */

/* handover.c */
void handover_init(struct node *n);

/* periodic_check.c */
void look_init(struct node *n);
void look_while_booting(struct node *n);
void look_start(struct node *n);
void look_at_members(struct node *n);                                               /* there is a newer table */
void look_at_silent(struct node *n, uint32_t node, uint64_t since_ms, bool closed); /* as monitor_silent has it */

#endif
