/* Paged reads: the keys of a space, and the list of spaces. The next page is requested when the caller needs it. */
#include "crypto/errors.h"
#include "cli/lib/core/pager_internal.h"
#include "cli/lib/core/spaces_internal.h"

#define PAGE_ROWS 500

/* ---- keys -------------------------------------------------------------------------------------------------------- */

/* Unlike a pager, it takes each page in its step, so that the status and the revision are known before the rows. */
struct client_keys {
    struct client_op op;
    struct client_range range;
    enum client_keys_missing missing;
    struct client_timeouts timeouts;
    struct client_message request; /* for the next page */
    char after[SPACE_KEY_MAX];
    struct client_op *call;
    bool has_page;
    struct space_response answer;
    struct rows_reader rows;
};

static void request_page(struct client_keys *k) {
    const struct client_call_params params = {.request = &k->request,
                                              .verb = "kv",
                                              .idle_timeout_ms = k->timeouts.idle_timeout_ms,
                                              .failover_ms = k->timeouts.failover_ms,
                                              .retry_ms = k->timeouts.retry_ms};
    k->has_page = false;
    (void)client_op_replace(&k->op, &k->call, client_call(k->op.client, &k->op, &params));
}

static void take_page(struct client_keys *k, bool is_first) {
    const struct client_message *message;
    const int rc = client_call_next(k->call, &message, &k->rows);
    if (rc != 0 || message->kind != CLIENT_SPACE_REPLY) {
        client_op_fail_protocol(&k->op);
        return;
    }

    /* An empty page that announces more would be requested again forever. */
    if (message->u.answer.more && k->rows.left == 0) {
        client_op_fail_protocol(&k->op);
        return;
    }
    k->has_page = true;
    k->answer = message->u.answer;
    k->request.u.space.revision = k->answer.revision;
    if (k->missing == CLIENT_KEYS_NEED_KEY && is_first && k->rows.left == 0) {
        client_op_fail(&k->op, ERR_NOT_FOUND, "kv get %s %.*s: no such key", k->range.space,
                       (int)k->range.keys.key.size, k->range.key);
    }
    client_op_notify(&k->op);
}

static void keys_step(struct client_op *op) {
    struct client_keys *k = (struct client_keys *)op;
    const bool is_first = k->request.u.space.after.size == 0;
    if (k->call->status == ERR_NOT_FOUND && k->missing == CLIENT_KEYS_NEED_NOTHING && is_first) {
        client_op_finish(op);
    } else if (!k->has_page && client_op_await(op, k->call)) {
        take_page(k, is_first);
    }
}

struct client_op *client_keys(struct client *client, struct client_op *parent,
                              const struct client_keys_params *params) {
    static const struct client_op_type type = {.step = keys_step};
    struct client_keys *k = client_op_new(client, parent, &type, sizeof(*k));
    if (!k) {
        return NULL;
    }
    if (!client_range_init(&k->op, params->space, &params->keys, &k->range)) {
        return &k->op;
    }

    k->missing = params->missing;
    k->timeouts = params->timeouts;
    k->request = (struct client_message){.kind = CLIENT_KEYS,
                                         .u.space = {.name = space_text_from(k->range.space),
                                                     .keys = k->range.keys,
                                                     .revision = params->revision,
                                                     .limit = params->page_size ? params->page_size : PAGE_ROWS,
                                                     .stale = params->stale}};
    request_page(k);
    return &k->op;
}

int client_keys_next(struct client_op *op, struct space_row *out) {
    struct client_keys *k = (struct client_keys *)op;
    if (op->status != CLIENT_PENDING || !k->has_page) {
        return client_op_stream_status(op);
    }

    const int rc = rows_next(&k->rows, out);
    if (rc == 0) {
        memcpy(k->after, out->key.bytes, out->key.size);
        k->request.u.space.after = (struct space_text){k->after, out->key.size};
        return 0;
    }

    if (rc != ERR_NOT_FOUND) {
        client_op_fail_protocol(op);
    } else if (k->answer.more) {
        request_page(k);
    } else {
        client_op_finish(op);
    }
    return client_op_stream_status(op);
}

const struct space_response *client_keys_response(const struct client_op *op) {
    return &((const struct client_keys *)op)->answer;
}

/* ---- spaces ----------------------------------------------------------------------------------------------------- */

struct client_space_list {
    struct client_op op;
    struct client_pager pager;
};

static void spaces_step(struct client_op *op) {
    client_pager_step(&((struct client_space_list *)op)->pager);
}

static struct client_op *list_spaces(struct client *client, struct client_op *parent, enum client_kind kind) {
    static const struct client_op_type type = {.step = spaces_step};
    struct client_space_list *l = client_op_new(client, parent, &type, sizeof(*l));
    if (!l) {
        return NULL;
    }
    l->pager = (struct client_pager){
        .owner = &l->op, .verb = "space ls", .request = {.kind = kind, .u.spaces.from_start = true}};
    return &l->op;
}

struct client_op *client_spaces(struct client *client, struct client_op *parent) {
    return list_spaces(client, parent, CLIENT_SPACES);
}

struct client_op *client_spaces_current(struct client *client, struct client_op *parent) {
    return list_spaces(client, parent, CLIENT_SPACES_CURRENT);
}

int client_spaces_next(struct client_op *op, struct client_space *out) {
    struct client_pager *pager = &((struct client_space_list *)op)->pager;
    const int rc = client_pager_next(pager, out);
    if (rc == 0) {
        pager->request.u.spaces = (struct client_after){.id = out->id};
    } else if (rc == CLIENT_DONE) {
        client_op_finish(op);
    }
    return rc;
}
