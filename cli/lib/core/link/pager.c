/* Reads a listing page by page. The owner keeps the cursor in the request. */
#include "cli/lib/core/link/pager_internal.h"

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
    const struct client_message *message;
    p->more = p->incomplete = false;
    if (!p->call) {
        return CLIENT_PENDING;
    }
    const int rc = client_call_next(p->call, &message, &p->page);
    if (rc < 0) {
        client_op_fail_as(p->owner, p->call);
    }
    if (rc != 0) {
        return rc;
    }

    p->has_page = true;
    p->more = message->u.list.more;
    p->incomplete = message->u.list.incomplete;
    if (p->more && p->page.left == 0) {
        client_op_fail_protocol(p->owner); /* the cursor would not advance */
        return ERR_PROTOCOL;
    }
    return 0;
}

int client_pager_next(struct client_pager *p, void *ret_row) {
    if (p->owner->status != CLIENT_PENDING) {
        return client_op_stream_status(p->owner);
    }

    if (!p->has_page) {
        TRY(take_page(p));
    }
    const int rc = rows_next(&p->page, ret_row);
    if (rc == ERR_NOT_FOUND) {
        if (!p->more) {
            return CLIENT_DONE;
        }
        request_page(p);
        return p->owner->status;
    }

    if (rc == ERR_PROTOCOL) {
        client_op_fail_protocol(p->owner);
    }
    return rc;
}
