/*
 * Creates and destroys the ports of a loop, for uv_world.c only. Closing is asynchronous: call *_shut(), run the loop
 * until it has no active handles, and then call *_free().
 */
#ifndef SHOAL_UV_PORTS_H
#define SHOAL_UV_PORTS_H

#include <uv.h>

struct clock;
struct net;
struct random;

int clock_new(uv_loop_t *loop, struct clock **ret_clock); /* ERR_NOMEM */
void clock_shut(struct clock *c);
void clock_free(struct clock *c);

int net_new(uv_loop_t *loop, unsigned cores, struct net **ret_net); /* ERR_NOMEM */
/*
 * Limits the number of connections, in total and from local programs. Call it before listening. Excess peer connections
 * are closed at once, and excess local ones wait in the listen queue. One local connection beyond the limit is
 * accepted, so that the server can choose which one to close.
 */
void net_limit(struct net *n, uint32_t conns_max, uint32_t locals_max);
/* See uv_world_share_local(). */
void net_share_local(struct net *n, gid_t group);
void net_disable_discovery(struct net *n);
void net_set_mapped(struct net *n, const char *address);
void net_shut(struct net *n); /* no event is reported from here on */
void net_free(struct net *n);

int random_new(struct random **ret_random); /* ERR_NOMEM */
void random_free(struct random *r);

#endif
