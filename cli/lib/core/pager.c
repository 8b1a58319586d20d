#include "cli/lib/core/pager_internal.h"

#include "crypto/errors.h"

static void request_page(struct client_pager *p) {
    struct client_op *previous = p->call; /* the cursor may point into its page */
    p->call = client_call(p->owner->client, p->owner,
                          &(const struct client_call_params){.request = &p->request, .verb = p->verb});
    p->has_page = false;
    client_op_free(previous);
    if (!p->call) {
        client_op_fail_as(p->owner, NULL);
    }
}

void client_pager_step(struct client_pager *p) {
    if (!p->call) {
        request_page(p);
    } else if (p->call->status < 0) {
        client_op_fail_as(p->owner, p->call);
    } else {
        client_op_notify(p->owner);
    }
}

static int take_page(struct client_pager *p) {
    const struct client_message *m;
    int rc = p->call ? client_call_next(p->call, &m, &p->page) : CLIENT_PENDING;
    if (rc < 0) {
        client_op_fail_as(p->owner, p->call);
    }
    p->has_page = rc == 0;
    p->more = rc == 0 && m->u.list.more;
    p->incomplete = rc == 0 && m->u.list.incomplete;
    if (p->more && p->page.left == 0) {
        client_op_fail_protocol(p->owner); /* the cursor would not advance */
        return ERR_PROTOCOL;
    }
    return rc;
}

int client_pager_next(struct client_pager *p, void *ret_row) {
    if (p->owner->status != CLIENT_PENDING) {
        return p->owner->status < 0 ? p->owner->status : CLIENT_DONE;
    }
    int rc = p->has_page ? 0 : take_page(p);
    rc = rc ? rc : rows_next(&p->page, ret_row);
    if (p->has_page && rc == ERR_NOT_FOUND && p->more) {
        request_page(p);
        return p->owner->status;
    }
    if (rc == ERR_PROTOCOL) {
        client_op_fail_protocol(p->owner);
    }
    return p->has_page && rc == ERR_NOT_FOUND ? CLIENT_DONE : rc;
}
