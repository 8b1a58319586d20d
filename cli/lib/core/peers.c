/* A listing of a node's connections. */
#include "crypto/errors.h"
#include "cli/lib/core/admin.h"
#include "cli/lib/core/pager_internal.h"

struct client_peers_op {
    struct client_op op;
    struct client_pager pager;
};

static void fall_back(struct client_pager *p) {
    if (p->call && p->call->status == ERR_VERSION && p->request.kind == CLIENT_PEER_PATHS) {
        client_op_free(p->call);
        p->call = NULL;
        p->request.kind = CLIENT_PEERS;
        client_pager_step(p);
    }
}

int client_peers_next(struct client_op *op, struct client_peer *out) {
    struct client_pager *p = &((struct client_peers_op *)op)->pager;
    *out = (struct client_peer){0};
    fall_back(p);
    int rc = client_pager_next(p, out);
    if (rc == CLIENT_DONE) {
        client_op_finish(op);
    } else if (rc == 0) {
        p->request.u.peers.after = out->node;
    }
    return rc;
}

static void peers_step(struct client_op *op) {
    struct client_pager *p = &((struct client_peers_op *)op)->pager;
    fall_back(p);
    client_pager_step(p);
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
