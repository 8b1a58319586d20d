/* Lists tickets or remote clients, page by page. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/pager_internal.h"
#include "cli/lib/core/remote.h"

struct access_list {
    struct client_op op;
    struct client_pager pager;
};

/* Release 0.2.0 refuses INVITES, and release 0.1.0 closes the connection. Neither has client tickets. */
static void list_step(struct client_op *op) {
    struct client_pager *p = &((struct access_list *)op)->pager;
    bool unknown = p->call && (p->call->status == ERR_VERSION || p->call->status == ERR_CLOSED);
    if (unknown && p->request.kind == CLIENT_INVITES && !client_credentials(op->client)) {
        p->request.kind = CLIENT_TICKETS;
        client_op_free(p->call);
        p->call = NULL;
    }
    if (p->call && p->call->status == ERR_VERSION && p->request.kind == CLIENT_RECORDS &&
        p->request.u.records.with_times) {
        p->request.u.records.with_times = false; /* for release 0.3.0 */
        client_op_free(p->call);
        p->call = NULL;
    }
    client_pager_step(p);
}

int client_list_access_next(struct client_op *op, void *ret_row) {
    struct client_pager *p = &((struct access_list *)op)->pager;
    int rc = client_pager_next(p, ret_row);
    if (rc == CLIENT_DONE) {
        client_op_finish(op);
    } else if (rc == 0 && p->request.kind == CLIENT_RECORDS) {
        p->request.u.records.from_start = false;
        memcpy(p->request.u.records.key, ((const struct access_record *)ret_row)->key, ACCESS_KEY_SIZE);
    } else if (rc == 0) {
        p->request.u.tickets.from_start = false;
        memcpy(p->request.u.tickets.id, ((const struct client_ticket *)ret_row)->id, TICKET_ID_SIZE);
    }
    return rc;
}

struct client_op *client_list_access(struct client *client, enum client_kind kind) {
    static const struct client_op_type type = {.step = list_step};
    CHECK(kind == CLIENT_INVITES || kind == CLIENT_RECORDS);
    struct access_list *l = client_op_new(client, NULL, &type, sizeof(*l));
    if (!l) {
        return NULL;
    }
    l->pager = (struct client_pager){
        .owner = &l->op, .verb = kind == CLIENT_RECORDS ? "client ls" : "invite", .request.kind = kind};
    if (kind == CLIENT_RECORDS) {
        l->pager.request.u.records.from_start = l->pager.request.u.records.with_times = true;
    } else {
        l->pager.request.u.tickets.from_start = true;
    }
    return &l->op;
}
