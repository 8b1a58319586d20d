/* Paged reads: the keys of a space, its changes, the keys of a lease, and the list of spaces. The next page is
 * requested when the caller needs it. */
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "cli/lib/core/link/pager_internal.h"
#include "cli/lib/core/spaces/spaces_internal.h"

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
    const char *verb;
    uint32_t page_size;
    uint64_t limit, returned;
    bool has_page;
    struct space_response answer;  /* the latest page that has succeeded */
    struct space_response summary; /* see client_keys_summary */
    struct rows_reader rows;
};

static void request_page(struct client_keys *k) {
    const struct client_call_params params = {.request = &k->request,
                                              .verb = k->verb,
                                              .idle_timeout_ms = k->timeouts.idle_timeout_ms,
                                              .failover_ms = k->timeouts.failover_ms,
                                              .retry_ms = k->timeouts.retry_ms};
    k->request.u.space.limit = k->page_size;
    if (k->limit > 0) { /* Only a further key proves that the limit leaves something out. */
        k->request.u.space.limit = (uint32_t)MIN(k->limit - k->returned, k->page_size - 1) + 1;
    }
    k->has_page = false;
    (void)client_op_replace(&k->op, &k->call, client_call(k->op.client, &k->op, &params));
}

static void continue_after(struct client_keys *k, struct space_text key) {
    memcpy(k->after, key.bytes, key.size);
    k->request.u.space.after = (struct space_text){k->after, key.size};
}

/* A revision that exceeds a page comes in pieces; see struct space_summary. */
static bool has_next_piece(const struct client_keys *k, const struct space_response *page) {
    return k->request.kind == CLIENT_SPACE_CHANGES && page->summary.count > 0;
}

static void request_piece(struct client_keys *k, uint64_t revision, uint64_t position) {
    if (position <= k->request.u.space.position || position > UINT32_MAX) {
        client_op_fail_protocol(&k->op);
        return;
    }
    k->request.u.space.revision = revision - 1;
    k->request.u.space.position = (uint32_t)position;
    request_page(k);
}

static bool has_next_page(const struct client_keys *k) {
    return k->answer.more && k->request.kind == CLIENT_KEYS;
}

static void leave_page(struct client_keys *k) {
    if (has_next_piece(k, &k->answer)) {
        request_piece(k, k->answer.revision, k->answer.summary.count);
        return;
    }
    if (!has_next_page(k)) {
        client_op_finish(&k->op);
        return;
    }
    if (k->answer.summary.cursor.size > 0) {
        continue_after(k, k->answer.summary.cursor);
    }
    request_page(k);
}

static void add_to_summary(struct client_keys *k, const struct space_response *page, bool is_first) {
    const struct space_summary earlier = k->summary.summary;
    k->summary = *page;
    k->summary.has_summary = true;
    k->summary.more = page->more && k->request.kind != CLIENT_KEYS;
    k->summary.summary.cursor = (struct space_text){0};
    k->summary.summary.count = k->request.kind == CLIENT_KEYS ? earlier.count + page->summary.count : 0;
    if (!is_first && k->request.kind == CLIENT_KEYS) {
        k->summary.summary.latest = earlier.latest;
    }
}

/* A page without rows that announces more must move the cursor, or it would be requested again forever. */
static bool makes_progress(const struct client_keys *k) {
    const struct space_keys beyond = {
        .span = SPACE_UNTIL, .key = k->request.u.space.after, .last = k->answer.summary.cursor};
    return !has_next_page(k) || k->rows.left > 0 || space_keys_valid(&beyond);
}

static void fail_without_space(struct client_keys *k) {
    client_op_fail(&k->op, ERR_NOT_FOUND, "%s %s: no such space; see 'shoal space ls'", k->verb, k->range.space);
}

static void take_page(struct client_keys *k, bool is_first) {
    const struct client_message *message;
    char reason[SPACE_REASON_SIZE];
    if (client_call_next(k->call, &message, &k->rows) != 0) {
        client_op_fail_protocol(&k->op);
        return;
    }
    const struct space_response *page = &message->u.answer;
    if (page->status == ERR_STALE && has_next_piece(k, page)) {
        request_piece(k, page->summary.trimmed, page->summary.count);
        return;
    }
    add_to_summary(k, page, is_first);
    if (page->status == ERR_NOT_FOUND && k->missing == CLIENT_KEYS_NEED_NOTHING && is_first) {
        client_op_finish(&k->op);
        return;
    }
    if (page->status == ERR_NOT_FOUND) {
        fail_without_space(k);
        return;
    }
    if (page->status != 0) {
        client_op_fail(&k->op, page->status, "%s %s: %s", k->verb, k->range.space, space_response_reason(page, reason));
        return;
    }

    k->has_page = true;
    k->answer = *page;
    k->request.u.space.revision = page->revision;
    const bool is_empty = k->rows.left == 0;
    if (!makes_progress(k)) {
        client_op_fail_protocol(&k->op);
    } else if (is_empty && (has_next_page(k) || has_next_piece(k, page))) {
        leave_page(k);
    } else if (is_empty && k->missing == CLIENT_KEYS_NEED_KEY && k->returned == 0) {
        client_op_fail(&k->op, ERR_NOT_FOUND, "kv get %s %.*s: no such key", k->range.space,
                       (int)k->range.keys.key.size, k->range.key);
    } else if (is_empty && k->request.u.space.options.counts) {
        client_op_finish(&k->op);
    }
    client_op_notify(&k->op);
}

static void keys_step(struct client_op *op) {
    struct client_keys *k = (struct client_keys *)op;
    const bool is_first = k->request.u.space.after.size == 0;
    if (k->call->status == ERR_NOT_FOUND && k->missing == CLIENT_KEYS_NEED_NOTHING && is_first) {
        client_op_finish(op);
    } else if (k->call->status == ERR_NOT_FOUND && !k->has_page) {
        fail_without_space(k);
    } else if (!k->has_page && client_op_await(op, k->call)) {
        take_page(k, is_first);
    }
}

static struct client_op *read_pages(struct client *client, struct client_op *parent, enum client_kind kind,
                                    const struct client_keys_params *params, uint64_t lease) {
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
    k->verb = kind == CLIENT_LEASE ? "lease" : "kv";
    k->limit = params->limit;
    k->page_size = params->page_size;
    if (k->page_size == 0) {
        k->page_size = params->limit > 0 ? SPACE_ROWS_MAX : PAGE_ROWS;
    }
    k->request = (struct client_message){.kind = kind,
                                         .u.space = {.name = space_text_from(k->range.space),
                                                     .keys = k->range.keys,
                                                     .revision = params->revision,
                                                     .stale = params->stale,
                                                     .options = params->options,
                                                     .lease = lease}};
    k->request.u.space.options.wide |= params->limit > 0;
    request_page(k);
    return &k->op;
}

struct client_op *client_keys(struct client *client, struct client_op *parent,
                              const struct client_keys_params *params) {
    return read_pages(client, parent, CLIENT_KEYS, params, 0);
}

struct client_op *client_changes(struct client *client, struct client_op *parent,
                                 const struct client_keys_params *params) {
    return read_pages(client, parent, CLIENT_SPACE_CHANGES, params, 0);
}

struct client_op *client_lease_inspect(struct client *client, struct client_op *parent, const char *space,
                                       uint64_t lease, bool keys) {
    const struct client_keys_params params = {.space = space, .keys = client_prefix(""), .options.counts = !keys};
    return read_pages(client, parent, CLIENT_LEASE, &params, lease);
}

int client_keys_next(struct client_op *op, struct space_row *out) {
    struct client_keys *k = (struct client_keys *)op;
    if (op->status != CLIENT_PENDING || !k->has_page) {
        return client_op_stream_status(op);
    }

    const int rc = rows_next(&k->rows, out);
    if (rc == 0 && (k->limit == 0 || k->returned < k->limit)) {
        k->returned++;
        continue_after(k, out->key);
        return 0;
    }

    if (rc == 0) {
        k->summary.more = true;
        client_op_finish(op);
    } else if (rc == ERR_NOT_FOUND) {
        leave_page(k);
    } else {
        client_op_fail_protocol(op);
    }
    return client_op_stream_status(op);
}

const struct space_response *client_keys_response(const struct client_op *op) {
    return &((const struct client_keys *)op)->answer;
}

const struct space_response *client_keys_summary(const struct client_op *op) {
    const struct client_keys *k = (const struct client_keys *)op;
    return k->summary.has_summary ? &k->summary : NULL;
}

/* ---- spaces ----------------------------------------------------------------------------------------------------- */

struct client_space_list {
    struct client_op op;
    struct client_pager pager;
    char space[CLIENT_SPACE_SIZE];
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

struct client_op *client_space_stat(struct client *client, struct client_op *parent, const char *space) {
    struct client_space_list *l = (struct client_space_list *)list_spaces(client, parent, CLIENT_SPACE_STAT);
    if (!l) {
        return NULL;
    }
    if (client_space_name(&l->op, "", space, l->space)) {
        l->pager.verb = "space stat";
        l->pager.request =
            (struct client_message){.kind = CLIENT_SPACE_STAT, .u.space.name = space_text_from(l->space)};
    }
    return &l->op;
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
