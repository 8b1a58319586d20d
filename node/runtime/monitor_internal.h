/* What is said of the swarm as this node sees it: who is heard and who is not, and what that means for the arcs; what
 * is repaired; and what comes in numbers (leaderships, snapshots), which is counted and said in one line. Only what
 * lasts is said. Pure: it is told, and looks once a second at what it was told. */
#ifndef SHOAL_MONITOR_INTERNAL_H
#define SHOAL_MONITOR_INTERNAL_H

#include <stdbool.h>
#include <stdint.h>

#include "dht/routes.h"
#include "node/base/log.h"
#include "node/base/metrics.h"

#define MONITOR_SILENT_MS 3000 /* a member is not heard for so long before it is said, */
#define MONITOR_ALONE_MS 1000  /* and all of them for so long */
#define MONITOR_GATHER_MS 5000 /* from the first of what is counted to the line that says how many it were, */
#define MONITOR_PAUSE_MS 60000 /* and from one such line to the next */

/* Arcs of which some replicas are on nodes that are not heard. */
struct monitor_copies {
    uint32_t arcs[ROUTE_NODES_MAX + 1][ROUTE_NODES_MAX + 1]; /* by how many are heard, and of how many */
    uint32_t unled;                                          /* of these, those without a majority */
    bool root_unled;                                         /* nor has the root group one */
};

/* Totals since the start. */
struct monitor_view {
    uint64_t now_ms;
    uint32_t others, heard;          /* members that should be there, and how many of them are heard */
    bool leaves;                     /* this node is to go: who is heard by it is nobody's business any more */
    bool lacking;                    /* this node lacks chunks that it should have */
    uint64_t chunks, chunks_bytes;   /* that it has fetched because of that */
    uint64_t taken, given;           /* states of groups, as snapshots */
    uint64_t failed[METRIC_RESULTS]; /* requests of users, by why: only where that is the swarm's fault */
};

struct monitor {
    struct log *log;
    void (*count_copies)(void *ctx, struct monitor_copies *out); /* asked when there is something to say */
    void *ctx;
    struct silent_member *silent; /* by node */
    bool changed;                 /* who is heard, since the last look */
    uint64_t company_ms;          /* when somebody was heard last, or nobody was expected; 0: before the first look */
    bool alone;                   /* it was said that nobody is */
    uint64_t unled_ms;            /* when it was said that something has no quorum; 0: everything has */
    struct {
        uint64_t since_ms, said_ms; /* since_ms: when nothing was lacking last; said_ms 0: nothing was said of it yet */
        uint64_t chunks, bytes;     /* as of since_ms */
        uint64_t seen;              /* chunks, as of the last look */
    } repair;
    uint64_t gained, lost; /* leaderships */
    struct monitor_tally {
        uint64_t in, out; /* as was said last */
        uint64_t due_ms;  /* 0: nothing to say */
        uint64_t said_ms;
    } leaders, snapshots, failures;
    uint64_t failed[METRIC_RESULTS]; /* as was said last */
};

void monitor_init(struct monitor *m, struct log *log, void (*count_copies)(void *ctx, struct monitor_copies *out),
                  void *ctx);
void monitor_release(struct monitor *m);
/* A member is not heard, since then: no news for one that was said to be so. closed: its connections were,
 * as when its process ends. */
void monitor_silent(struct monitor *m, uint32_t node, uint64_t since_ms, bool closed);
/* If it is silent: that is expected, as it is in maintenance, or not. */
void monitor_excuse(struct monitor *m, uint32_t node, bool excused);
void monitor_heard(struct monitor *m, uint32_t node, uint64_t now_ms);
void monitor_forget(struct monitor *m, uint32_t node); /* it is gone */
void monitor_leader(struct monitor *m, bool leading);  /* of one more group, or of one less */
void monitor_look(struct monitor *m, const struct monitor_view *v);

#endif
