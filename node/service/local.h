/* Programs on this machine, and what they ask: the client protocol (node/wire/client.h) over LOCAL connections.
 *
 * One request at a time per connection. A program that sends a frame while its request is being answered, or the next
 * request without taking the answers to earlier ones, breaks the protocol and is cut off, as for any frame that is
 * malformed or out of place. The one frame that may cross an answer is what is left of a stream whose request failed
 * early.
 *
 * An idle connection costs a struct and nothing else: no timer, no buffer. */
#ifndef SHOAL_SERVICE_LOCAL_H
#define SHOAL_SERVICE_LOCAL_H

#include "node/port/net.h"
#include "node/service/service.h"

#define LOCAL_CONNS_MAX 4000                 /* one that asks nothing makes place for another; see local.c */
#define LOCAL_UNSENT_MAX (4u * 1024 * 1024)  /* bytes of answers waiting for one program before we pause, */
#define LOCAL_UNSENT_ALL (16u * 1024 * 1024) /* and for all: each has at most as much as is free beside it */

struct local_server;

/* ERR_NOMEM */
int local_server_new(struct service *service, const struct clock *clock, uint32_t conns_max,
                     struct local_server **ret_server);
void local_server_free(struct local_server *s); /* touches no port; NULL is fine */
void local_server_stop(struct local_server *s); /* what still comes is not heard any more */
/* Takes a connection that the LOCAL listener accepted. If no slot is free, it waits up to a second for one. */
void local_server_accepted(struct local_server *s, struct net_conn *net);

#endif
