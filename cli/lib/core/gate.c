/* The entry of every operation of files.h, and so the one place where encryption begins.
 *
 * Without a key for its bucket, an operation is the stored one itself, and the node refuses it if the bucket is
 * encrypted. Any other is a gate: it keeps the arguments while it compares the key with the bucket's key id, and then
 * forwards to a sealed operation, or to a stored one if the key has been removed meanwhile. */
#include <string.h>

#include "cli/lib/core/content.h"
#include "cli/lib/core/internal.h"
#include "cli/lib/core/keyring.h"
#include "cli/lib/core/sealed_internal.h"
#include "crypto/errors.h"

#define NO_COMPOSE "files in an encrypted bucket cannot be composed; use 'shoal cat PART... | shoal put - NAME'"
#define NO_COPY \
    "a node cannot copy into or out of an encrypted bucket; use 'shoal get' and 'shoal put', or 'shoal sync'"

enum gate_kind { GATE_REQUEST, GATE_PUT, GATE_GET, GATE_LIST };

struct client_gate {
    struct client_op op;
    enum gate_kind kind;
    struct client_op *child;
    struct key_lookup lookup;
    struct buf frame, body; /* the arguments point into the frame */
    struct client_message request;
    bool has_body, rewindable;
    struct client_get_params get;
    struct client_list_params list;
    bool ended; /* the caller has ended a put before it had a child; `end` has the encoded system part */
    struct buf end;
};

/* ---- the gate --------------------------------------------------------------------------------------------------- */

static struct client_op *start_stored(struct client_gate *g) {
    struct client *c = g->op.client;
    switch (g->kind) {
    case GATE_PUT:
        return stored_put(c, &g->op, &g->request, g->rewindable);
    case GATE_GET:
        return stored_get(c, &g->op, &g->get);
    case GATE_LIST:
        return stored_list(c, &g->op, &g->list);
    default:
        return stored_request(c, &g->op, &g->request, g->has_body ? &g->body : NULL);
    }
}

static struct client_op *start_sealed(struct client_gate *g) {
    const struct bucket_key *key = &g->lookup.key;
    if (g->kind == GATE_GET || g->kind == GATE_LIST) {
        return g->kind == GATE_GET ? sealed_get(&g->op, key, &g->get) : sealed_list(&g->op, key, &g->list);
    }
    return g->request.kind == CLIENT_PUT
               ? sealed_put(&g->op, key, &g->request, g->has_body ? &g->body : NULL, g->rewindable)
               : sealed_request(&g->op, key, &g->request);
}

/* Ends the gate with its child, and returns `rc`. */
static int follow_child(struct client_gate *g, int rc) {
    if (!g->child || g->child->status < 0) {
        client_op_fail_as(&g->op, g->child);
    } else if (g->child->status == 0) {
        client_op_finish(&g->op);
    }
    return rc;
}

static int end_child(struct client_gate *g, const struct system_part *system) {
    return follow_child(g, (g->lookup.has_key ? sealed_put_end : stored_put_end)(g->child, system));
}

static void start_child(struct client_gate *g) {
    struct system_part system;
    g->child = g->lookup.has_key ? start_sealed(g) : start_stored(g);
    if (g->child && !g->lookup.has_key) {
        buf_release(&g->body); /* the call has a copy */
    }
    if (g->child && g->ended && schema_decode(&system_schema, g->end.bytes, g->end.size, &system) == 0) {
        (void)end_child(g, &system);
    }
}

static void gate_step(struct client_op *op) {
    struct client_gate *g = (struct client_gate *)op;
    if (!g->child) {
        const bool lists = g->kind == GATE_LIST;
        const char *verb = lists ? "ls" : stored_verb(&g->request);
        if (keyring_lookup(op, &g->lookup, verb, lists ? g->list.prefix : *stored_name_of(&g->request)) != 0) {
            return;
        }
        start_child(g);
    }
    (void)follow_child(g, 0);
    client_op_notify(op);
}

static void gate_release(struct client_op *op) {
    struct client_gate *g = (struct client_gate *)op;
    key_lookup_release(&g->lookup);
    buf_release(&g->frame);
    buf_release(&g->body);
    buf_release(&g->end);
}

static const struct client_op_type gate_type = {.step = gate_step, .release = gate_release};

/* `request` is NULL for a listing. */
static struct client_gate *gate_new(struct client *c, struct client_op *parent, enum gate_kind kind,
                                    const struct client_message *request) {
    struct client_gate *g = client_op_new(c, parent, &gate_type, sizeof(*g));
    if (!g) {
        return NULL;
    }
    struct buf *frame = &g->frame;
    g->kind = kind;
    g->op.is_gated = true;
    buf_init(frame, SIZE_MAX);
    buf_init(&g->body, SIZE_MAX);
    buf_init(&g->end, SIZE_MAX);
    if (!request) {
        return g;
    }
    client_encode(request, frame);
    if (frame->error == ERR_NOMEM) {
        client_op_fail_as(&g->op, NULL);
    } else if (frame->error ||
               client_decode(frame->bytes + FRAME_PREFIX_SIZE, frame->size - FRAME_PREFIX_SIZE, &g->request, NULL)) {
        client_op_fail(&g->op, ERR_INVALID, "%s: an argument is too long, out of range or not UTF-8",
                       stored_verb(request));
    }
    return g;
}

/* Returns NULL for a stored operation. */
static struct client_gate *gate_of(struct client_op *op) {
    return op->type == &gate_type ? (struct client_gate *)op : NULL;
}

bool client_file_is_sealed(struct client_op *op) {
    const struct client_gate *g = gate_of(op);
    return g && g->lookup.has_key;
}

/* The child of a gate that has failed has no results, unless it has failed itself. */
static bool forwards(const struct client_gate *g) {
    return g->child && (g->op.status >= 0 || g->op.status == g->child->status);
}

/* ---- requests --------------------------------------------------------------------------------------------------- */

static bool in_same_bucket(struct client_text a, struct client_text b) {
    const char *slash = a.size > 0 ? memchr(a.bytes, '/', a.size) : NULL;
    const size_t size = slash ? (size_t)(slash + 1 - a.bytes) : 0;
    return slash && b.size >= size && memcmp(a.bytes, b.bytes, size) == 0;
}

/* A request with names that cannot be translated. It fails before it is sent if one of them has a key. */
static struct client_op *plain_request(struct client *c, struct client_op *parent, struct client_message *m,
                                       const struct buf *body) {
    struct client_op *op = stored_request(c, parent, m, body);
    const char *verb = stored_verb(m), *remedy = body ? NO_COMPOSE : NO_COPY;
    struct cbor_reader r;
    struct piece piece;
    if (!op) {
        return NULL;
    }
    keyring_require_no_key(op, verb, *stored_name_of(m), remedy);
    if (!body) {
        keyring_require_no_key(op, verb, m->u.copy.to, remedy);
        return op;
    }
    const char *lines = (const char *)body->bytes;
    cbor_reader_init(&r, body->bytes, body->size);
    while (m->kind == CLIENT_COMPOSE_PIECES && piece_next(&r, &piece)) {
        keyring_require_no_key(op, verb, (struct client_text){piece.name.bytes, piece.name.size}, remedy);
    }
    for (size_t at = 0, size; m->kind == CLIENT_COMPOSE && at < body->size; at += size + 1) {
        const char *newline = memchr(lines + at, '\n', body->size - at);
        size = newline ? (size_t)(newline - lines) - at : body->size - at;
        keyring_require_no_key(op, verb, (struct client_text){lines + at, size}, remedy);
    }
    return op;
}

struct client_op *client_file_request(struct client *c, struct client_op *parent, const struct client_message *request,
                                      const struct buf *body) {
    struct client_message m = *request;
    const struct client_text *name = stored_name_of(&m);
    if (m.kind == CLIENT_COMPOSE || m.kind == CLIENT_COMPOSE_PIECES ||
        (m.kind == CLIENT_COPY && !in_same_bucket(m.u.copy.from, m.u.copy.to))) {
        return plain_request(c, parent, &m, body);
    }
    if (!name || (body && body->error) || keyring_lacks_key(c, *name)) {
        return stored_request(c, parent, request, body);
    }
    struct client_gate *g = gate_new(c, parent, GATE_REQUEST, request);
    if (!g) {
        return NULL;
    }
    g->has_body = body != NULL;
    if (body) {
        buf_append(&g->body, body->bytes, body->size);
    }
    if (g->body.error) {
        client_op_fail_as(&g->op, NULL);
    }
    return &g->op;
}

int client_file_response(struct client_op *op, const struct client_message **ret_response) {
    struct client_gate *g = gate_of(op);
    if (!g || !forwards(g)) {
        return g ? op->status : client_call_next(op, ret_response, NULL);
    }
    return follow_child(g, !g->lookup.has_key ? client_call_next(g->child, ret_response, NULL)
                           : g->has_body      ? sealed_put_result(g->child, ret_response)
                                              : sealed_request_response(g->child, ret_response));
}

struct client_op *client_guard(struct client *c, struct client_op *parent, const char *name, struct space_text space,
                               uint64_t token) {
    struct client_message m = {.kind = CLIENT_GUARD, .u.put = {.name = client_text_of(name), .fence.token = token}};
    space_id_of(space, &m.u.put.fence.lock);
    return client_file_request(c, parent, &m, NULL);
}

/* ---- uploads ---------------------------------------------------------------------------------------------------- */

struct client_op *client_put(struct client *c, struct client_op *parent, const struct client_message *request,
                             bool rewindable) {
    if (keyring_lacks_key(c, request->u.put.name)) {
        return stored_put(c, parent, request, rewindable);
    }
    struct client_gate *g = gate_new(c, parent, GATE_PUT, request);
    if (g) {
        g->rewindable = rewindable;
    }
    return g ? &g->op : NULL;
}

int client_put_write(struct client_op *op, const uint8_t *bytes, size_t size, size_t *ret_size) {
    struct client_gate *g = gate_of(op);
    *ret_size = 0;
    if (!g || !forwards(g)) {
        return !g ? stored_put_write(op, bytes, size, ret_size) : g->ended && op->status > 0 ? ERR_INVALID : op->status;
    }
    return follow_child(g, (g->lookup.has_key ? sealed_put_write : stored_put_write)(g->child, bytes, size, ret_size));
}

int client_put_end(struct client_op *op, const struct system_part *system) {
    struct client_gate *g = gate_of(op);
    if (!g || forwards(g)) {
        return g ? end_child(g, system) : stored_put_end(op, system);
    }
    if (op->status < 0 || g->ended) {
        return op->status < 0 ? op->status : ERR_INVALID;
    }
    g->ended = true;
    schema_encode(&system_schema, system ? system : &(const struct system_part){0}, &g->end);
    if (g->end.error) {
        client_op_fail_as(op, NULL);
    }
    return op->status < 0 ? op->status : 0;
}

int client_put_result(struct client_op *op, const struct client_message **ret_result) {
    struct client_gate *g = gate_of(op);
    if (!g || !forwards(g)) {
        return g ? op->status : stored_put_result(op, ret_result);
    }
    return follow_child(g, (g->lookup.has_key ? sealed_put_result : stored_put_result)(g->child, ret_result));
}

/* ---- downloads -------------------------------------------------------------------------------------------------- */

struct client_op *client_get(struct client *c, struct client_op *parent, const struct client_get_params *params) {
    if (keyring_lacks_key(c, params->request->u.get.name)) {
        return stored_get(c, parent, params);
    }
    struct client_gate *g = gate_new(c, parent, GATE_GET, params->request);
    if (g) {
        g->get = *params;
        g->get.request = &g->request;
    }
    return g ? &g->op : NULL;
}

int client_get_head(struct client_op *op, const struct client_message **ret_head) {
    struct client_gate *g = gate_of(op);
    if (!g || !forwards(g)) {
        return g ? op->status : stored_get_head(op, ret_head);
    }
    return follow_child(g, (g->lookup.has_key ? sealed_get_head : stored_get_head)(g->child, ret_head));
}

int client_get_have(struct client_op *op, const uint8_t *bytes, size_t size) {
    struct client_gate *g = gate_of(op);
    if (!g || !forwards(g)) {
        return g ? op->status : stored_get_have(op, bytes, size);
    }
    return follow_child(g, (g->lookup.has_key ? sealed_get_have : stored_get_have)(g->child, bytes, size));
}

int client_get_read(struct client_op *op, const uint8_t **ret_bytes, size_t *ret_size) {
    struct client_gate *g = gate_of(op);
    if (!g || !forwards(g)) {
        return g ? op->status : stored_get_read(op, ret_bytes, ret_size);
    }
    return follow_child(g, (g->lookup.has_key ? sealed_get_read : stored_get_read)(g->child, ret_bytes, ret_size));
}

/* ---- listings --------------------------------------------------------------------------------------------------- */

struct client_op *client_list(struct client *c, struct client_op *parent, const struct client_list_params *params) {
    if (keyring_lacks_key(c, params->prefix)) {
        return stored_list(c, parent, params);
    }
    struct client_gate *g = gate_new(c, parent, GATE_LIST, NULL);
    if (!g) {
        return NULL;
    }
    buf_append(&g->frame, params->prefix.bytes, params->prefix.size);
    buf_append(&g->frame, params->delimiter.bytes, params->delimiter.size);
    buf_append(&g->frame, params->after.bytes, params->after.size);
    if (g->frame.error) {
        client_op_fail_as(&g->op, NULL);
        return &g->op;
    }
    g->list = *params;
    g->list.prefix.bytes = (const char *)g->frame.bytes;
    g->list.delimiter.bytes = g->list.prefix.bytes + params->prefix.size;
    g->list.after.bytes = g->list.delimiter.bytes + params->delimiter.size;
    return &g->op;
}

int client_list_next(struct client_op *op, struct client_listed *out) {
    struct client_gate *g = gate_of(op);
    if (!g || !forwards(g)) {
        return g ? op->status : stored_list_next(op, out);
    }
    return follow_child(g, (g->lookup.has_key ? sealed_list_next : stored_list_next)(g->child, out));
}
