/* The version handshake on the local socket. Commands send it only before requests that release 361ed56 does not have,
 * so that all other commands keep working between installing a program and restarting its node. */
#include <stdio.h>

#include "cli/local.h"
#include "crypto/errors.h"

int local_hello(struct local *l, uint32_t oldest, struct node_versions *ret_versions) {
    const struct client_message hello = {.kind = CLIENT_HELLO,
                                         .u.hello = {.oldest = oldest, .newest = SOCKET_PROTOCOL_NEWEST}};
    struct client_message reply;
    int rc = local_send(l, &hello);
    rc = rc < 0 ? rc : local_expect(l, CLIENT_HELLO_REPLY, &reply, NULL);
    if (rc == ERR_CLOSED) { /* release 361ed56 closes the connection on an unknown request */
        (void)snprintf(l->error, sizeof(l->error),
                       "%s: the node closed the connection, as release 0.1.0 does for this request; restart the node "
                       "with release " SHOAL_VERSION ", or run the command on an upgraded node",
                       l->command);
    }
    if (rc == 0 && ret_versions) {
        *ret_versions = reply.u.versions.node;
    }
    return rc;
}
