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

static void resend(struct client_pager *pager) {
    client_op_free(pager->call);
    pager->call = NULL;
}

/* Release 0.2.0 refuses INVITES, and release 0.1.0 closes the connection. Neither has client tickets. */
static void list_step(struct client_op *op) {
    struct client_pager *pager = &((struct access_list *)op)->pager;
    const int status = pager->call ? pager->call->status : 0;
    const bool is_unknown = status == ERR_VERSION || status == ERR_CLOSED;

    if (is_unknown && pager->request.kind == CLIENT_INVITES && !client_credentials(op->client)) {
        pager->request.kind = CLIENT_TICKETS;
        resend(pager);
    } else if (status == ERR_VERSION && pager->request.kind == CLIENT_RECORDS && pager->request.u.records.with_times) {
        /* Release 0.3.0 does not know this field. */
        pager->request.u.records.with_times = false;
        resend(pager);
    }
    client_pager_step(pager);
}

int client_list_access_next(struct client_op *op, void *ret_row) {
    struct client_pager *pager = &((struct access_list *)op)->pager;
    int rc = client_pager_next(pager, ret_row);
    if (rc == CLIENT_DONE) {
        client_op_finish(op);
    }
    if (rc != 0) {
        return rc;
    }

    /* The next page begins after this row. */
    if (pager->request.kind == CLIENT_RECORDS) {
        pager->request.u.records.from_start = false;
        memcpy(pager->request.u.records.key, ((const struct access_record *)ret_row)->key, ACCESS_KEY_SIZE);
    } else {
        pager->request.u.tickets.from_start = false;
        memcpy(pager->request.u.tickets.id, ((const struct client_ticket *)ret_row)->id, TICKET_ID_SIZE);
    }
    return 0;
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
        l->pager.request.u.records.from_start = true;
        l->pager.request.u.records.with_times = true;
    } else {
        l->pager.request.u.tickets.from_start = true;
    }
    return &l->op;
}
