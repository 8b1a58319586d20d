/* Lists tickets or remote clients, page by page. */
#include <string.h>

#include "crypto/check.h"
#include "cli/lib/core/link/pager_internal.h"
#include "cli/lib/core/link/remote.h"

struct access_list {
    struct client_op op;
    struct client_pager pager;
};

static void list_step(struct client_op *op) {
    client_pager_step(&((struct access_list *)op)->pager);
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

struct client_op *client_list_access(struct client *client, struct client_op *parent, enum client_kind kind) {
    static const struct client_op_type type = {.step = list_step};
    CHECK(kind == CLIENT_INVITES || kind == CLIENT_RECORDS);
    struct access_list *l = client_op_new(client, parent, &type, sizeof(*l));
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
