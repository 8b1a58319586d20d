/* Lists tickets or remote clients, page by page. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/client/call.h"
#include "node/client/remote.h"

struct access_list {
    struct client_op op;
    struct client_message request; /* for the next page */
    struct client_op *call;
    struct rows_reader rows; /* in the call's response */
    bool has_page, more;
};

static void request_page(struct access_list *l) {
    client_op_free(l->call);
    l->has_page = false;
    l->call =
        client_call(l->op.client, &l->op,
                    &(const struct client_call_params){
                        .request = &l->request, .verb = l->request.kind == CLIENT_RECORDS ? "client ls" : "invite"});
    if (!l->call) {
        client_op_fail_as(&l->op, NULL);
    }
}

/* Release 0.2.0 refuses INVITES, and release 0.1.0 closes the connection. Neither has client tickets. */
static void list_step(struct client_op *op) {
    struct access_list *l = (struct access_list *)op;
    const struct client_message *m;
    if (!l->call) {
        request_page(l);
    }
    int rc = l->call && !l->has_page ? client_call_next(l->call, &m, &l->rows) : CLIENT_PENDING;
    if (l->request.kind == CLIENT_INVITES && !client_credentials(op->client) &&
        (rc == ERR_VERSION || rc == ERR_CLOSED)) {
        l->request.kind = CLIENT_TICKETS;
        request_page(l);
    } else if (rc < 0) {
        client_op_fail_as(op, l->call);
    } else if (rc == 0 && m->u.list.more && l->rows.left == 0) {
        client_op_fail_protocol(op);
    } else if (rc == 0) {
        l->has_page = true;
        l->more = m->u.list.more;
        client_op_notify(op);
    }
}

static void advance_cursor(struct client_message *request, const void *row) {
    if (request->kind == CLIENT_RECORDS) {
        request->u.records.from_start = false;
        memcpy(request->u.records.key, ((const struct access_record *)row)->key, ACCESS_KEY_SIZE);
    } else {
        request->u.tickets.from_start = false;
        memcpy(request->u.tickets.id, ((const struct client_ticket *)row)->id, TICKET_ID_SIZE);
    }
}

int client_list_access_next(struct client_op *op, void *ret_row) {
    struct access_list *l = (struct access_list *)op;
    if (op->status == CLIENT_PENDING && l->has_page) {
        int rc = rows_next(&l->rows, ret_row);
        if (rc == 0) {
            advance_cursor(&l->request, ret_row);
            return 0;
        }
        if (rc != ERR_NOT_FOUND) {
            client_op_fail_protocol(op);
        } else if (l->more) {
            request_page(l);
        } else {
            client_op_finish(op);
        }
    }
    return op->status == 0 ? CLIENT_DONE : op->status;
}

struct client_op *client_list_access(struct client *c, enum client_kind kind) {
    static const struct client_op_type type = {.step = list_step};
    CHECK(kind == CLIENT_INVITES || kind == CLIENT_RECORDS);
    struct access_list *l = client_op_new(c, NULL, &type, sizeof(*l));
    if (!l) {
        return NULL;
    }
    l->request.kind = kind;
    if (kind == CLIENT_RECORDS) {
        l->request.u.records.from_start = true;
    } else {
        l->request.u.tickets.from_start = true;
    }
    return &l->op;
}
