/* A listing of a node's connections. */
#include "crypto/errors.h"
#include "cli/lib/core/admin.h"
#include "cli/lib/core/pager_internal.h"

struct client_peers_op {
    struct client_op op;
    struct client_pager pager;
};

/* An older node does not know PEER_PATHS. */
static void fall_back(struct client_pager *pager) {
    if (pager->call && pager->call->status == ERR_VERSION && pager->request.kind == CLIENT_PEER_PATHS) {
        client_op_free(pager->call);
        pager->call = NULL;
        pager->request.kind = CLIENT_PEERS;
        client_pager_step(pager);
    }
}

int client_peers_next(struct client_op *op, struct client_peer *out) {
    struct client_pager *pager = &((struct client_peers_op *)op)->pager;
    *out = (struct client_peer){0};
    fall_back(pager);
    int rc = client_pager_next(pager, out);
    if (rc == CLIENT_DONE) {
        client_op_finish(op);
    } else if (rc == 0) {
        pager->request.u.peers.after = out->node;
    }
    return rc;
}

static void peers_step(struct client_op *op) {
    struct client_pager *pager = &((struct client_peers_op *)op)->pager;
    fall_back(pager);
    client_pager_step(pager);
}

struct client_op *client_peers(struct client *client, struct client_op *parent) {
    static const struct client_op_type type = {.step = peers_step};
    struct client_peers_op *p = client_op_new(client, parent, &type, sizeof(*p));
    if (!p) {
        return NULL;
    }
    p->pager = (struct client_pager){.owner = &p->op, .verb = "peers", .request.kind = CLIENT_PEER_PATHS};
    return &p->op;
}
