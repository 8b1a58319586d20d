/* The entry of every operation of files.h, and so the one place where encryption begins.
 *
 * Without a key for its bucket, an operation is the stored one itself, and the node refuses it if the bucket is
 * encrypted. Any other is a gate: it keeps the arguments while it compares the key with the bucket's key id, and then
 * forwards to a sealed operation, or to a stored one if the key has been removed meanwhile.
 *
 * Server-side encryption also takes a gate. A change waits there for sse_target, and a download may decrypt. */
#include <string.h>

#include "cli/lib/core/files/content.h"
#include "cli/lib/core/link/internal.h"
#include "cli/lib/core/files/keyring.h"
#include "cli/lib/core/encryption/sealed_internal.h"
#include "cli/lib/core/encryption/sse_internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define NO_COMPOSE "files in an encrypted bucket cannot be composed; use 'shoal cat PART... | shoal put - NAME'"
#define NO_COPY \
    "a node cannot copy into or out of an encrypted bucket; use 'shoal get' and 'shoal put', or 'shoal sync'"

enum gate_kind { GATE_REQUEST, GATE_PUT, GATE_GET, GATE_LIST };

/* The functions for the child of a gate. */
struct gate_layer {
    int (*put_write)(struct client_op *op, const uint8_t *bytes, size_t size, size_t *ret_size);
    int (*put_end)(struct client_op *op, const struct system_part *system);
    int (*put_result)(struct client_op *op, const struct client_message **ret_result);
    int (*get_head)(struct client_op *op, const struct client_message **ret_head);
    int (*get_have)(struct client_op *op, const uint8_t *bytes, size_t size);
    int (*get_read)(struct client_op *op, const uint8_t **ret_bytes, size_t *ret_size);
};

static const struct gate_layer stored_layer = {
    .put_write = stored_put_write,
    .put_end = stored_put_end,
    .put_result = stored_put_result,
    .get_head = stored_get_head,
    .get_have = stored_get_have,
    .get_read = stored_get_read,
};

static const struct gate_layer sealed_layer = {
    .put_write = sealed_put_write,
    .put_end = sealed_put_end,
    .put_result = sealed_put_result,
    .get_head = sealed_get_head,
    .get_have = sealed_get_have,
    .get_read = sealed_get_read,
};

static const struct gate_layer sse_layer = {
    .put_write = sse_put_write,
    .put_end = sse_put_end,
    .put_result = sse_put_result,
    .get_head = sse_get_head,
    .get_have = sse_get_have,
    .get_read = sse_get_read,
};

struct client_gate {
    struct client_op op;
    enum gate_kind kind;
    struct client_op *child;
    const struct gate_layer *layer; /* of the child */

    /* The gate waits for one of these before it starts its child. */
    struct client_op *target;
    struct key_lookup lookup;

    /* The caller's arguments. Their texts point into `frame`. */
    struct buf frame, body;
    struct client_message request;
    bool has_body, rewindable;
    struct client_get_params get;
    struct client_list_params list;

    /* The caller has ended a put before it had a child. `end` has the encoded system part. */
    bool ended;
    struct buf end;
};

/* ---- requests with several names --------------------------------------------------------------------------------- */

static bool in_same_bucket(struct client_text a, struct client_text b) {
    if (a.size == 0) {
        return false;
    }
    const char *slash = memchr(a.bytes, '/', a.size);
    if (!slash) {
        return false;
    }
    const size_t size = (size_t)(slash + 1 - a.bytes);
    return b.size >= size && memcmp(a.bytes, b.bytes, size) == 0;
}

/* The node joins or copies stored bytes, which is wrong for ciphertext unless a whole file stays in its bucket. */
static bool needs_plain_text(const struct client_message *message) {
    if (message->kind == CLIENT_COPY) {
        return !in_same_bucket(message->u.copy.from, message->u.copy.to);
    }
    return message->kind == CLIENT_COMPOSE || message->kind == CLIENT_COMPOSE_PIECES;
}

static void require_plain_pieces(struct client_op *op, const char *verb, const struct buf *body) {
    struct cbor_reader reader;
    struct piece piece;

    cbor_reader_init(&reader, body->bytes, body->size);
    while (piece_next(&reader, &piece)) {
        keyring_require_no_key(op, verb, (struct client_text){piece.name.bytes, piece.name.size}, NO_COMPOSE);
    }
}

/* The body has the name of one part on each line. */
static void require_plain_parts(struct client_op *op, const char *verb, const struct buf *body) {
    size_t at = 0;
    while (at < body->size) {
        struct client_text name = {(const char *)body->bytes + at, body->size - at};
        const char *newline = memchr(name.bytes, '\n', name.size);
        if (newline) {
            name.size = (size_t)(newline - name.bytes);
        }
        keyring_require_no_key(op, verb, name, NO_COMPOSE);
        at += name.size + 1;
    }
}

/* Starts a request that works only on plain text. It fails before it is sent if one of its names has a key. */
static struct client_op *plain_request(struct client *client, struct client_op *parent,
                                       const struct client_message *message, const struct buf *body) {
    struct client_op *op = stored_request(client, parent, message, body);
    if (!op) {
        return NULL;
    }

    const char *verb = stored_verb(message);
    if (message->kind == CLIENT_COPY) {
        keyring_require_no_key(op, verb, message->u.copy.from, NO_COPY);
        keyring_require_no_key(op, verb, message->u.copy.to, NO_COPY);
        return op;
    }

    CHECK(body);
    keyring_require_no_key(op, verb, message->u.put.name, NO_COMPOSE);
    if (message->kind == CLIENT_COMPOSE_PIECES) {
        require_plain_pieces(op, verb, body);
    } else {
        require_plain_parts(op, verb, body);
    }
    return op;
}

/* ---- the gate --------------------------------------------------------------------------------------------------- */

static const struct buf *body_of(const struct client_gate *g) {
    return g->has_body ? &g->body : NULL;
}

static struct client_op *start_stored(struct client_gate *g) {
    struct client *client = g->op.client;
    const struct buf *body = body_of(g);

    g->layer = &stored_layer;
    switch (g->kind) {
    case GATE_PUT:
        return stored_put(client, &g->op, &g->request, g->rewindable);
    case GATE_GET:
        return stored_get(client, &g->op, &g->get);
    case GATE_LIST:
        return stored_list(client, &g->op, &g->list);
    default:
        if (needs_plain_text(&g->request)) {
            return plain_request(client, &g->op, &g->request, body);
        }
        return stored_request(client, &g->op, &g->request, body);
    }
}

static struct client_op *start_sealed(struct client_gate *g) {
    const struct bucket_key *key = &g->lookup.key;
    g->layer = &sealed_layer;
    if (g->kind == GATE_GET) {
        return sealed_get(&g->op, key, &g->get);
    }
    if (g->kind == GATE_LIST) {
        return sealed_list(&g->op, key, &g->list);
    }
    if (g->request.kind == CLIENT_PUT) {
        return sealed_put(&g->op, key, &g->request, body_of(g), g->rewindable);
    }
    return sealed_request(&g->op, key, &g->request);
}

static struct client_op *start_sse(struct client_gate *g) {
    g->layer = &sse_layer;
    if (g->kind == GATE_GET) {
        return sse_get(&g->op, &g->get);
    }
    return sse_put(&g->op, &g->request, body_of(g), g->rewindable);
}

/* Ends the gate if its child has ended, or could not be allocated. */
static void follow_child(struct client_gate *g) {
    if (!g->child || g->child->status < 0) {
        client_op_fail_as(&g->op, g->child);
    } else if (g->child->status == 0) {
        client_op_finish(&g->op);
    }
}

static int end_child(struct client_gate *g, const struct system_part *system) {
    const int rc = g->layer->put_end(g->child, system);
    follow_child(g);
    return rc;
}

static void set_child(struct client_gate *g, struct client_op *child) {
    struct system_part system;

    CHECK(!g->child);
    g->child = child;
    if (g->layer == &stored_layer) {
        buf_release(&g->body); /* the call has a copy */
    }
    if (!g->child || !g->ended) {
        return;
    }

    /* The end of an empty put has waited for the child. */
    const int rc = schema_decode(&system_schema, g->end.bytes, g->end.size, &system);
    if (rc == 0) {
        (void)end_child(g, &system);
    }
}

/* Returns false while the gate waits for the bucket's key id, and if it has failed. */
static bool start_child_after_lookup(struct client_gate *g) {
    int rc;
    if (g->kind == GATE_LIST) {
        rc = keyring_lookup(&g->op, &g->lookup, "ls", g->list.prefix);
    } else {
        rc = keyring_lookup(&g->op, &g->lookup, stored_verb(&g->request), *stored_name_of(&g->request));
    }
    if (rc != 0) {
        return false;
    }

    if (g->lookup.has_key) {
        set_child(g, start_sealed(g));
    } else {
        set_child(g, start_stored(g));
    }
    return true;
}

/* Returns false while the gate waits for the target of a change, and if it has failed. */
static bool start_child_for_sse(struct client_gate *g) {
    if (g->kind == GATE_GET) {
        set_child(g, start_sse(g));
        return true;
    }

    if (!g->target) {
        g->target = sse_target(&g->op, &g->request);
    }
    if (!g->target || g->target->status < 0) {
        client_op_fail_as(&g->op, g->target);
        return false;
    }
    if (g->target->status == CLIENT_PENDING) {
        return false;
    }

    if (sse_target_encrypts(g->target)) {
        set_child(g, start_sse(g));
    } else {
        set_child(g, start_stored(g));
    }
    return true;
}

static bool start_child(struct client_gate *g) {
    if (g->op.is_gated) {
        return start_child_after_lookup(g);
    }
    return start_child_for_sse(g);
}

static void gate_step(struct client_op *op) {
    struct client_gate *g = (struct client_gate *)op;
    if (!g->child) {
        const bool has_started = start_child(g);
        if (!has_started) {
            return;
        }
    }
    follow_child(g);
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

/* Makes a deep copy by encoding the request and decoding it again. */
static void copy_request(struct client_gate *g, const struct client_message *request) {
    struct buf *frame = &g->frame;

    client_encode(request, frame);
    int rc = frame->error;
    if (rc == ERR_NOMEM) {
        client_op_fail_as(&g->op, NULL);
        return;
    }
    if (rc == 0) {
        rc = client_decode(frame->bytes + FRAME_PREFIX_SIZE, frame->size - FRAME_PREFIX_SIZE, &g->request, NULL);
    }
    if (rc != 0) {
        client_op_fail(&g->op, ERR_INVALID, "%s: an argument is too long, out of range or not UTF-8",
                       stored_verb(request));
    }
}

/* `request` is NULL for a listing. */
static struct client_gate *gate_new(struct client *client, struct client_op *parent, enum gate_kind kind,
                                    const struct client_message *request, bool for_sse) {
    struct client_gate *g = client_op_new(client, parent, &gate_type, sizeof(*g));
    if (!g) {
        return NULL;
    }

    g->kind = kind;
    g->op.is_gated = !for_sse;
    buf_init(&g->frame, SIZE_MAX);
    buf_init(&g->body, SIZE_MAX);
    buf_init(&g->end, SIZE_MAX);
    if (request) {
        copy_request(g, request);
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

/* Whether the caller's call goes on to the child. If the gate has failed for a reason of its own, such as its deadline,
 * the child was aborted, and the caller must get the gate's status instead. */
static bool can_forward(const struct client_gate *g) {
    if (!g->child) {
        return false;
    }
    return g->op.status >= 0 || g->op.status == g->child->status;
}

/* ---- requests --------------------------------------------------------------------------------------------------- */

/* A request on a bucket has no file name, and needs no key. */
static bool may_have_key(struct client *client, struct client_message request) {
    const struct client_text *name = stored_name_of(&request);
    return name && !keyring_lacks_key(client, *name);
}

static struct client_op *gated_request(struct client *client, struct client_op *parent,
                                       const struct client_message *request, const struct buf *body, bool for_sse) {
    struct client_gate *g = gate_new(client, parent, GATE_REQUEST, request, for_sse);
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

struct client_op *client_file_request(struct client *client, struct client_op *parent,
                                      const struct client_message *request, const struct buf *body) {
    /* A stored request reports a body that could not be built. */
    const bool is_body_valid = !body || body->error == 0;

    if (is_body_valid && sse_needs_target(client, request)) {
        struct client_message checked;
        if (sse_leaves_to_node(client, request, &checked)) {
            return stored_request(client, parent, &checked, body);
        }
        return gated_request(client, parent, request, body, true);
    }
    if (needs_plain_text(request)) {
        return plain_request(client, parent, request, body);
    }
    if (is_body_valid && may_have_key(client, *request)) {
        return gated_request(client, parent, request, body, false);
    }
    return stored_request(client, parent, request, body);
}

int client_file_response(struct client_op *op, const struct client_message **ret_response) {
    struct client_gate *g = gate_of(op);
    if (!g) {
        return client_call_next(op, ret_response, NULL);
    }
    if (!can_forward(g)) {
        return op->status;
    }

    int rc;
    if (g->layer == &stored_layer) {
        rc = client_call_next(g->child, ret_response, NULL);
    } else if (g->has_body) {
        rc = g->layer->put_result(g->child, ret_response);
    } else {
        rc = sealed_request_response(g->child, ret_response);
    }
    follow_child(g);
    return rc;
}

struct client_op *client_guard(struct client *client, struct client_op *parent, const char *name,
                               struct space_text space, uint64_t token) {
    struct client_message request = {.kind = CLIENT_GUARD,
                                     .u.put = {.name = client_text_of(name), .fence.token = token}};
    space_id_of(space, &request.u.put.fence.lock);
    return client_file_request(client, parent, &request, NULL);
}

/* ---- uploads ---------------------------------------------------------------------------------------------------- */

struct client_op *client_put(struct client *client, struct client_op *parent, const struct client_message *request,
                             bool rewindable) {
    const bool for_sse = sse_needs_target(client, request);
    struct client_message checked;
    if (for_sse && sse_leaves_to_node(client, request, &checked)) {
        return stored_put(client, parent, &checked, rewindable);
    }
    if (!for_sse && keyring_lacks_key(client, request->u.put.name)) {
        return stored_put(client, parent, request, rewindable);
    }
    struct client_gate *g = gate_new(client, parent, GATE_PUT, request, for_sse);
    if (!g) {
        return NULL;
    }
    g->rewindable = rewindable;
    return &g->op;
}

int client_put_write(struct client_op *op, const uint8_t *bytes, size_t size, size_t *ret_size) {
    struct client_gate *g = gate_of(op);
    *ret_size = 0;
    if (!g) {
        return stored_put_write(op, bytes, size, ret_size);
    }
    if (!can_forward(g)) {
        if (g->ended && op->status > 0) {
            return ERR_INVALID;
        }
        return op->status;
    }

    const int rc = g->layer->put_write(g->child, bytes, size, ret_size);
    follow_child(g);
    return rc;
}

int client_put_end(struct client_op *op, const struct system_part *system) {
    struct client_gate *g = gate_of(op);
    if (!g) {
        return stored_put_end(op, system);
    }
    if (can_forward(g)) {
        return end_child(g, system);
    }
    if (op->status < 0) {
        return op->status;
    }
    if (g->ended) {
        return ERR_INVALID;
    }

    /* set_child passes the end on. */
    g->ended = true;
    schema_encode(&system_schema, system ? system : &(const struct system_part){0}, &g->end);
    if (g->end.error) {
        client_op_fail_as(op, NULL);
    }
    return MIN(op->status, 0);
}

int client_put_result(struct client_op *op, const struct client_message **ret_result) {
    struct client_gate *g = gate_of(op);
    if (!g) {
        return stored_put_result(op, ret_result);
    }
    if (!can_forward(g)) {
        return op->status;
    }

    const int rc = g->layer->put_result(g->child, ret_result);
    follow_child(g);
    return rc;
}

/* ---- downloads -------------------------------------------------------------------------------------------------- */

struct client_op *client_get(struct client *client, struct client_op *parent, const struct client_get_params *params) {
    /* Without a key for the bucket, only a download that may decrypt SSE needs a gate. */
    const bool lacks_key = keyring_lacks_key(client, params->request->u.get.name);
    const bool may_decrypt = !params->raw && keyring_has_master_keys(client) && !client->keyring->only_encrypts;
    if (lacks_key && !may_decrypt) {
        return stored_get(client, parent, params);
    }
    struct client_gate *g = gate_new(client, parent, GATE_GET, params->request, lacks_key);
    if (!g) {
        return NULL;
    }
    g->get = *params;
    g->get.request = &g->request;
    return &g->op;
}

int client_get_head(struct client_op *op, const struct client_message **ret_head) {
    struct client_gate *g = gate_of(op);
    if (!g) {
        return stored_get_head(op, ret_head);
    }
    if (!can_forward(g)) {
        return op->status;
    }

    const int rc = g->layer->get_head(g->child, ret_head);
    follow_child(g);
    return rc;
}

int client_get_have(struct client_op *op, const uint8_t *bytes, size_t size) {
    struct client_gate *g = gate_of(op);
    if (!g) {
        return stored_get_have(op, bytes, size);
    }
    if (!can_forward(g)) {
        return op->status;
    }

    const int rc = g->layer->get_have(g->child, bytes, size);
    follow_child(g);
    return rc;
}

int client_get_read(struct client_op *op, const uint8_t **ret_bytes, size_t *ret_size) {
    struct client_gate *g = gate_of(op);
    if (!g) {
        return stored_get_read(op, ret_bytes, ret_size);
    }
    if (!can_forward(g)) {
        return op->status;
    }

    const int rc = g->layer->get_read(g->child, ret_bytes, ret_size);
    follow_child(g);
    return rc;
}

/* ---- listings --------------------------------------------------------------------------------------------------- */

struct client_op *client_list(struct client *client, struct client_op *parent,
                              const struct client_list_params *params) {
    if (keyring_lacks_key(client, params->prefix)) {
        return stored_list(client, parent, params);
    }
    struct client_gate *g = gate_new(client, parent, GATE_LIST, NULL, false);
    if (!g) {
        return NULL;
    }

    /* The three texts are copied one after another. The frame may move until the last one is in it. */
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
    if (!g) {
        return stored_list_next(op, out);
    }
    if (!can_forward(g)) {
        return op->status;
    }

    int rc;
    if (g->lookup.has_key) {
        rc = sealed_list_next(g->child, out);
    } else {
        rc = stored_list_next(g->child, out);
    }
    follow_child(g);
    return rc;
}
