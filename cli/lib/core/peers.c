/* A listing of a node's connections. */
#include "cli/lib/core/admin.h"
#include "cli/lib/core/link/pager_internal.h"

struct client_peers_op {
    struct client_op op;
    struct client_pager pager;
};

int client_peers_next(struct client_op *op, struct client_peer *out) {
    struct client_pager *pager = &((struct client_peers_op *)op)->pager;
    *out = (struct client_peer){0};
    int rc = client_pager_next(pager, out);
    if (rc == CLIENT_DONE) {
        client_op_finish(op);
    } else if (rc == 0) {
        pager->request.u.peers.after = out->node;
    }
    return rc;
}

static void peers_step(struct client_op *op) {
    client_pager_step(&((struct client_peers_op *)op)->pager);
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
