/*
 * Logs the health of the swarm as this node sees it: unreachable members and their effect on the arcs, and the progress
 * of repair. Frequent events, such as leadership changes and snapshots, are summarized in one line. Brief conditions
 * are not logged. The monitor does no I/O: the node feeds it events, and calls monitor_check() once a second.
 */
#ifndef SHOAL_MONITOR_INTERNAL_H
#define SHOAL_MONITOR_INTERNAL_H

#include <stdbool.h>
#include <stdint.h>

#include "dht/routes.h"
#include "node/base/log.h"
#include "node/base/metrics.h"

#define MONITOR_UNREACHABLE_MS 3000 /* a member is logged as unreachable after this time */
#define MONITOR_ALONE_MS 1000       /* the same for all other members at once */
#define MONITOR_GATHER_MS 5000      /* from the first counted event to its summary line */
#define MONITOR_PAUSE_MS 60000      /* minimum time between two summary lines of a kind */

/* Counts the arcs that have replicas on unreachable nodes. */
struct monitor_copies {
    uint32_t arcs[ROUTE_NODES_MAX + 1][ROUTE_NODES_MAX + 1]; /* indexed by reachable and total replicas */
    uint32_t unled;                                          /* arcs without a reachable majority */
    bool root_unled;                                         /* the root group has no reachable majority */
    uint32_t awaited;                                        /* arcs in which this node should vote, but does not yet */
};

/* The input of monitor_check(). Counters are totals since the start. */
struct monitor_view {
    uint64_t now_ms;
    uint32_t others, heard;          /* other members that should be running, and the reachable ones */
    bool leaves;                     /* this node is draining or gone, so its isolation is not logged */
    bool missing;                    /* this node is missing chunks */
    uint64_t chunks, chunks_bytes;   /* missing chunks that it has fetched */
    uint64_t taken, given;           /* snapshots received and sent */
    uint64_t failed[METRIC_RESULTS]; /* failed client requests by error, if the swarm was at fault */
};

struct monitor {
    struct log *log;
    void (*count_copies)(void *ctx, struct monitor_copies *out); /* called only when needed */
    void *ctx;
    struct unreachable_member *unreachable; /* unreachable members, by node */
    bool changed;                           /* reachability has changed since the last check */
    uint64_t company_ms;                    /* when a peer was last reachable or none was needed; 0 at first */
    bool alone;                             /* it was logged that all other members are unreachable */
    uint64_t unled_ms;                      /* when a loss of quorum was logged; 0: all groups have one */
    struct {
        uint64_t since_ms, logged_ms; /* when no chunk was last missing; when progress was last logged, or 0 */
        uint64_t chunks, bytes;       /* as of since_ms */
        uint64_t seen;                /* chunks fetched as of the last check */
    } repair;
    uint64_t gained, lost; /* leaderships */
    struct monitor_tally {
        uint64_t in, out; /* the totals at the last summary */
        uint64_t due_ms;  /* time of the next summary; 0: none is pending */
        uint64_t logged_ms;
    } leaders, snapshots, failures;
    uint64_t failed[METRIC_RESULTS]; /* the totals at the last summary */
};

void monitor_init(struct monitor *m, struct log *log, void (*count_copies)(void *ctx, struct monitor_copies *out),
                  void *ctx);
void monitor_release(struct monitor *m);
/*
 * Records that a member has been unreachable since since_ms, unless that is already known. `closed` means that it
 * closed its connections, as when its process exits.
 */
void monitor_unreachable(struct monitor *m, uint32_t node, uint64_t since_ms, bool closed);
/* Sets whether an unreachable member is in maintenance, which lowers the level of its log line. */
void monitor_set_maintenance(struct monitor *m, uint32_t node, bool excused);
void monitor_reachable(struct monitor *m, uint32_t node, uint64_t now_ms);
void monitor_forget(struct monitor *m, uint32_t node); /* the member was removed */
void monitor_leader(struct monitor *m, bool leading);  /* this node gained or lost a leadership */
void monitor_check(struct monitor *m, const struct monitor_view *view);

#endif
