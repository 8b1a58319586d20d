/* A listing of the versions that need one member's lost chunks. */
#include <inttypes.h>

#include "crypto/errors.h"
#include "cli/lib/core/admin.h"
#include "cli/lib/core/link/pager_internal.h"

struct client_lost_op {
    struct client_op op;
    struct client_pager pager;
};

int client_list_lost_next(struct client_op *op, struct lost_row *out) {
    struct client_pager *pager = &((struct client_lost_op *)op)->pager;
    int rc = client_pager_next(pager, out);
    if (rc == CLIENT_DONE && pager->incomplete) {
        client_op_fail(op, ERR_TOO_LARGE,
                       "lost: node %" PRIu32 " has more lost chunks than it can track; it finds the others once the "
                       "listed files are restored or removed",
                       pager->request.u.telemetry.node);
        return ERR_TOO_LARGE;
    }

    if (rc == CLIENT_DONE) {
        client_op_finish(op);
    } else if (rc == 0) {
        pager->request.u.telemetry.after = out->at;
    }
    return rc;
}

static void lost_step(struct client_op *op) {
    client_pager_step(&((struct client_lost_op *)op)->pager);
}

struct client_op *client_list_lost(struct client *client, struct client_op *parent, uint32_t node) {
    static const struct client_op_type type = {.step = lost_step};
    struct client_lost_op *l = client_op_new(client, parent, &type, sizeof(*l));
    if (!l) {
        return NULL;
    }
    l->pager = (struct client_pager){
        .owner = &l->op, .verb = "lost", .request = {.kind = CLIENT_LOST, .u.telemetry.node = node}};
    return &l->op;
}
