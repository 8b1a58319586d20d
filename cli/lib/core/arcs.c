/* A listing of the ring. */
#include "cli/lib/core/admin.h"
#include "cli/lib/core/link/pager_internal.h"

struct client_arcs_op {
    struct client_op op;
    struct client_pager pager;
};

int client_list_arcs_next(struct client_op *op, struct arc_view *out) {
    struct client_pager *pager = &((struct client_arcs_op *)op)->pager;
    int rc = client_pager_next(pager, out);
    if (rc == CLIENT_DONE) {
        client_op_finish(op);
    } else if (rc == 0) {
        pager->request.u.arcs.first++;
    }
    return rc;
}

static void arcs_step(struct client_op *op) {
    client_pager_step(&((struct client_arcs_op *)op)->pager);
}

struct client_op *client_list_arcs(struct client *client, struct client_op *parent) {
    static const struct client_op_type type = {.step = arcs_step};
    struct client_arcs_op *a = client_op_new(client, parent, &type, sizeof(*a));
    if (!a) {
        return NULL;
    }
    a->pager = (struct client_pager){.owner = &a->op, .verb = "arcs", .request.kind = CLIENT_ARCS};
    return &a->op;
}
