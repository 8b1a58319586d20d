/* Paged reads: the keys of a space, and the list of spaces. The next page is requested when the caller needs it. */
#include "crypto/errors.h"
#include "node/client/call.h"
#include "node/client/spaces_internal.h"

#define PAGE_ROWS 500

struct space_pages {
    struct client_op op;
    struct client_message request; /* for the next page */
    const char *verb;
    struct client_timeouts timeouts;
    struct client_op *call;
    const struct client_message *page; /* NULL until the call's response has arrived */
    struct rows_reader rows;
};

static void request_page(struct space_pages *p) {
    const struct client_call_params params = {.request = &p->request,
                                              .verb = p->verb,
                                              .silence_ms = p->timeouts.silence_ms,
                                              .failover_ms = p->timeouts.failover_ms,
                                              .retry_ms = p->timeouts.retry_ms};
    p->page = NULL;
    (void)client_op_replace(&p->op, &p->call, client_call(p->op.client, &p->op, &params));
}

/* Returns true if a new page has arrived. */
static bool receive_page(struct space_pages *p) {
    if (p->page || !client_op_await(&p->op, p->call)) {
        return false;
    }
    if (client_call_next(p->call, &p->page, &p->rows) != 0 || p->page->kind != client_answer(p->request.kind)) {
        client_op_fail_protocol(&p->op);
        return false;
    }
    client_op_notify(&p->op);
    return true;
}

static int next_row(struct space_pages *p, void *out) {
    if (p->op.status == CLIENT_PENDING && p->page) {
        int rc = rows_next(&p->rows, out);
        if (rc == 0) {
            return 0;
        }
        if (rc != ERR_NOT_FOUND) {
            client_op_fail_protocol(&p->op);
        } else if (p->request.kind == CLIENT_KEYS ? p->page->u.answer.more : p->page->u.list.more) {
            request_page(p);
        } else {
            client_op_finish(&p->op);
        }
    }
    return p->op.status == 0 ? CLIENT_DONE : p->op.status;
}

/* ---- keys ------------------------------------------------------------------------------------------------------- */

struct client_keys {
    struct space_pages pages;
    struct client_range range;
    enum client_keys_missing missing;
    char after[SPACE_KEY_MAX];
    struct space_answer answer;
};

static void keys_step(struct client_op *op) {
    struct client_keys *k = (struct client_keys *)op;
    struct space_pages *p = &k->pages;
    const bool is_first = p->request.u.space.after.size == 0;
    if (p->call->status == ERR_NOT_FOUND && k->missing == CLIENT_KEYS_NEED_NOTHING && is_first) {
        client_op_finish(op);
    } else if (receive_page(p)) {
        k->answer = p->page->u.answer;
        p->request.u.space.revision = k->answer.revision;
        if (k->missing == CLIENT_KEYS_NEED_KEY && is_first && p->rows.left == 0) {
            client_op_fail(op, ERR_NOT_FOUND, "kv get %s %.*s: no such key", k->range.space,
                           (int)k->range.keys.key.size, k->range.key);
        }
    }
}

struct client_op *client_keys(struct client *c, struct client_op *parent, const struct client_keys_params *params) {
    static const struct client_op_type type = {.step = keys_step};
    struct client_keys *k = client_op_new(c, parent, &type, sizeof(*k));
    if (k && client_range_init(&k->pages.op, params->space, &params->keys, &k->range)) {
        k->missing = params->missing;
        k->pages.verb = "kv";
        k->pages.timeouts = params->timeouts;
        k->pages.request = (struct client_message){.kind = CLIENT_KEYS,
                                                   .u.space = {.name = space_text_from(k->range.space),
                                                               .keys = k->range.keys,
                                                               .revision = params->revision,
                                                               .limit = PAGE_ROWS,
                                                               .stale = params->stale}};
        request_page(&k->pages);
    }
    return k ? &k->pages.op : NULL;
}

int client_keys_next(struct client_op *op, struct space_row *out) {
    struct client_keys *k = (struct client_keys *)op;
    int rc = next_row(&k->pages, out);
    if (rc == 0) {
        memcpy(k->after, out->key.bytes, out->key.size);
        k->pages.request.u.space.after = (struct space_text){k->after, out->key.size};
    }
    return rc;
}

const struct space_answer *client_keys_answer(const struct client_op *op) {
    return &((const struct client_keys *)op)->answer;
}

/* ---- spaces ----------------------------------------------------------------------------------------------------- */

static void spaces_step(struct client_op *op) {
    (void)receive_page((struct space_pages *)op);
}

struct client_op *client_spaces(struct client *c, struct client_op *parent) {
    static const struct client_op_type type = {.step = spaces_step};
    struct space_pages *p = client_op_new(c, parent, &type, sizeof(*p));
    if (!p) {
        return NULL;
    }
    p->verb = "space ls";
    p->request = (struct client_message){.kind = CLIENT_SPACES, .u.spaces.from_start = true};
    request_page(p);
    return &p->op;
}

int client_spaces_next(struct client_op *op, struct client_space *out) {
    struct space_pages *p = (struct space_pages *)op;
    int rc = next_row(p, out);
    if (rc == 0) {
        p->request.u.spaces = (struct client_after){.id = out->id};
    }
    return rc;
}
