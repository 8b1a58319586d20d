/* The reading of the swarm that all pages share, so that its cost does not grow with their number.
 *
 * While a page is open, the monitor reads the status once a second, which only involves one node. The verdict needs a
 * request to every member, so it reads the verdict, the ring and the paths only when that status has changed, and
 * otherwise at an interval that grows with the swarm. Without a page it does all this ten times less often. */
#ifndef SHOAL_WEB_MONITOR_H
#define SHOAL_WEB_MONITOR_H

#include "cli/gateways/web/activity.h"

struct web_reading {
    const struct shoal_swarm *swarm;   /* NULL before the first one, as are the texts */
    const char *status, *ring, *peers; /* JSON */
    uint64_t ring_version;
    uint64_t confirmed_at_ms; /* when a status last agreed with it */
    const char *error;        /* of the last attempt, or NULL */
    uint32_t repair_total;    /* the most arcs that lacked a replica since none did */
    uint64_t repair_eta_ms;   /* 0: unknown */
    const struct web_activity *activity;
};

struct web_monitor *web_monitor_open(struct shoal *shoal, struct uv_loop_s *loop);
void web_monitor_close(struct web_monitor *m);

/* Notes that a page is open, and calls `step`. If the monitor was idle, it first waits briefly for a new reading. */
void web_monitor_await(struct web_monitor *m, struct web_request *r, web_step *step);
/* Returns NULL, or the reason why requests wait, with its remedy. It names no node, so anyone may read it. */
const char *web_monitor_outage(const struct web_monitor *m);
/* Whether that reason is the node that the dashboard uses, so that the reading cannot be renewed. */
bool web_monitor_lacks_node(const struct web_monitor *m);
/* Valid until the caller returns to the loop. */
const struct web_reading *web_monitor_reading(const struct web_monitor *m);

#endif
