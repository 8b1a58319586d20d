/* The Unix socket: a transport for client connections (connection_internal.h), and their slots. */
#ifndef SHOAL_SERVICE_LOCAL_H
#define SHOAL_SERVICE_LOCAL_H

#include "node/port/net.h"
#include "node/service/service.h"

#define LOCAL_CONNS_MAX 4000 /* an idle connection is evicted for a new one; see local.c */

struct local_server;

/* ERR_NOMEM */
int local_server_new(struct service *service, const struct clock *clock, uint32_t conns_max,
                     struct local_server **ret_server);
void local_server_free(struct local_server *s); /* touches no port; NULL is fine */
void local_server_stop(struct local_server *s); /* ignores all later input */
/* Takes a connection that the LOCAL listener accepted. If no slot is free, it waits up to a second for one. */
void local_server_accepted(struct local_server *s, struct net_conn *net);

#endif
