/* Remote clients: the client protocol inside a Noise session on the nodes' port (node/wire/access.h).
 *
 *   HANDSHAKE ──key proved──▶ AUTHORIZING ──record read──▶ OPEN        any of them ──▶ CLOSING
 *
 * Remote clients have their own connection slots, so they can displace neither members nor local clients. */
#ifndef SHOAL_SERVICE_REMOTE_H
#define SHOAL_SERVICE_REMOTE_H

#include "crypto/knock.h"
#include "crypto/session.h"
#include "node/port/net.h"
#include "node/port/random.h"
#include "node/service/service.h"

#define REMOTE_CONNS_MAX 2048
#define REMOTE_FIRST_SIZE (KNOCK_SIZE + SESSION_FIRST_SIZE)

struct remote_server;

struct remote_params {
    struct service *service;
    struct random *random;
    const struct identity *identity; /* must outlive the server */
    bool aesgcm;
    uint32_t conns_max; /* including handshakes; 0: REMOTE_CONNS_MAX */
};

int remote_server_new(const struct remote_params *params, struct remote_server **ret_server); /* ERR_NOMEM */
void remote_server_free(struct remote_server *s); /* touches no port; NULL is fine */
void remote_server_stop(struct remote_server *s); /* ignores all later input */

/* Offers a connection with the first bytes that it sent. Returns true if they are a client's knock for this node and
 * the server has become the connection's owner. */
bool remote_server_take(struct remote_server *s, struct net_conn *net, const uint8_t first[REMOTE_FIRST_SIZE]);
/* Sends the current members to all clients. */
void remote_server_members_changed(struct remote_server *s);

#endif
