/*
 * --advertise router: keeps a port of the home router forwarded to the node, and puts that address first in the list of
 * net_addresses(). A separate process, the mapper, does all the work with the router; see README.md.
 */
#ifndef SHOAL_ROUTER_H
#define SHOAL_ROUTER_H

#include <stdint.h>

#define ROUTER_WORD "router"             /* the value of --advertise */
#define ROUTER_MAPPER_COMMAND "__router" /* the mapper's first argument; the second is the node's port */

struct log;
struct router;
struct uv_world;

struct router_params {
    struct uv_world *world;
    struct log *log;
    uint16_t port; /* on which the node listens, at all addresses */
    /* Called once, from the loop: after the first attempt has ended in any way, or after five seconds. */
    void (*attempted)(void *ctx);
    void *ctx;
};

/* Returns NULL, or the cause and the remedy if this build cannot use a router. No other function may be called then. */
const char *router_absence(void);
/* Logs the result whenever it changes, and retries every failure. ERR_NOMEM. */
int router_open(const struct router_params *params, struct router **ret_router);
/* Begins to remove the mapping. No callback follows. Call it before uv_world_release(). */
void router_close(struct router *r);
/* Waits up to three seconds for that removal. Call it after uv_world_release(). */
void router_free(struct router *r);

/* The main function of the mapper. Returns its exit code. */
int router_mapper_main(const char *port);

#endif
