/* Decides whether a change is encrypted, stored as it is, or refused. In a bucket with a default, the node also refuses
 * plain text over an encrypted object, and does so atomically. */
#include "cli/lib/core/content.h"
#include "cli/lib/core/internal.h"
#include "cli/lib/core/keyring.h"
#include "cli/lib/core/sse_internal.h"
#include "crypto/errors.h"
#include "node/wire/fs.h"

#define REPLACES "plain text would replace an object with server-side encryption; "
#define PUT_REMEDY "set " S3_KEYS_FILE_VARIABLE " to the gateways' key file, or remove the object first"
#define OTHER_REMEDY "use 'shoal put' with " S3_KEYS_FILE_VARIABLE " set, or remove the object first"

struct sse_target {
    struct client_op op;
    const struct client_message *request;
    bool can_encrypt, encrypts;
    struct client_op *kind, *replaced, *source; /* each is NULL if its response cannot matter */
};

static struct client_text target_of(const struct client_message *m) {
    return m->kind == CLIENT_COPY ? m->u.copy.to : m->u.put.name;
}

static bool may_replace(const struct client_message *m) {
    return (m->kind == CLIENT_COPY ? m->u.copy.condition : m->u.put.condition) != CLIENT_ABSENT;
}

static bool may_store_plain_file(struct client *c, const struct client_message *m) {
    if (m->kind == CLIENT_COPY) {
        return keyring_lacks_key(c, m->u.copy.from);
    }
    const bool stores = m->kind == CLIENT_PUT || m->kind == CLIENT_COMPOSE || m->kind == CLIENT_COMPOSE_PIECES;
    return stores && m->u.put.upload.part == 0 && !client_content_of(c, 0, &m->u.put.attributes.system).has_sse;
}

bool sse_needs_target(struct client *c, const struct client_message *request) {
    const bool has_keys = keyring_has_master_keys(c);
    if ((!has_keys && !c->protects_sse) || !may_store_plain_file(c, request)) {
        return false;
    }
    const bool can_encrypt = has_keys && request->kind == CLIENT_PUT;
    return (can_encrypt || may_replace(request)) && keyring_lacks_key(c, target_of(request));
}

static bool is_pending(const struct client_op *call) {
    return call && call->status == CLIENT_PENDING;
}

/* Returns NULL if there is none. After a lasting refusal, the request itself reports the cause if it is affected. */
static const struct client_message *take_response(struct sse_target *t, struct client_op *call) {
    const struct client_message *m = NULL;
    if (!call || client_call_next(call, &m, NULL) == 0) {
        return m;
    }
    const bool is_lasting = client_call_refusal(call) && !client_is_node_failure(call->status);
    if (!is_lasting && call->status != ERR_VERSION) {
        (void)keyring_fail_as_call(&t->op, call, stored_verb(t->request), target_of(t->request));
    }
    return NULL;
}

static bool has_sse(const struct sse_target *t, const struct client_message *stat) {
    return stat && client_content_of(t->op.client, 0, &stat->u.stat_reply.attributes.system).has_sse;
}

/* The nodes of a file system read the target of a link. */
static bool is_link_in_tree(const struct client_message *put, const struct bucket_kind *kind) {
    return kind->layout == LAYOUT_FS && (put->u.put.attributes.mode & FS_TYPE) == FS_SYMLINK;
}

static void target_step(struct client_op *op) {
    struct sse_target *t = (struct sse_target *)op;
    if (is_pending(t->kind) || is_pending(t->replaced) || is_pending(t->source)) {
        return;
    }
    const struct client_message *bucket = take_response(t, t->kind), *source = take_response(t, t->source);
    const struct bucket_kind kind = bucket ? bucket->u.bucket.change.kind : (struct bucket_kind){0};
    const bool replaces_sse = has_sse(t, take_response(t, t->replaced));
    const bool is_plain = !t->source || (source && !has_sse(t, source));
    t->encrypts = t->can_encrypt && (replaces_sse || kind.sse != BUCKET_SSE_OFF) && !is_link_in_tree(t->request, &kind);
    if (!replaces_sse || !is_plain || t->encrypts) {
        client_op_finish(op);
        return;
    }
    (void)keyring_fail(op, ERR_DENIED, stored_verb(t->request), target_of(t->request),
                       t->request->kind == CLIENT_PUT ? REPLACES PUT_REMEDY : REPLACES OTHER_REMEDY);
}

bool sse_target_encrypts(const struct client_op *op) {
    return ((const struct sse_target *)op)->encrypts;
}

static struct client_op *started(struct sse_target *t, struct client_op *call) {
    if (!call) {
        client_op_fail_as(&t->op, NULL);
    }
    return call;
}

static struct client_op *request_stat(struct sse_target *t, struct client_text name) {
    const struct client_message m = {.kind = CLIENT_STAT, .u.get.name = name};
    const struct client_call_params params = {.request = &m, .verb = stored_verb(t->request)};
    return started(t, client_call(t->op.client, &t->op, &params));
}

struct client_op *sse_target(struct client_op *gate, const struct client_message *request) {
    static const struct client_op_type type = {.step = target_step};
    const struct client_text target = target_of(request);
    struct client *c = gate->client;
    struct name n;
    struct sse_target *t = client_op_new(c, gate, &type, sizeof(*t));
    if (!t) {
        return NULL;
    }
    t->request = request;
    t->can_encrypt = request->kind == CLIENT_PUT && keyring_has_master_keys(c);
    if (t->can_encrypt && name_parse(target.bytes, target.size, &n) == 0) {
        t->kind = started(t, client_bucket_key_id(c, &t->op, n.bucket, name_partition(&n), "put"));
    }
    if (may_replace(request)) {
        t->replaced = request_stat(t, target);
    }
    if (request->kind == CLIENT_COPY) {
        t->source = request_stat(t, request->u.copy.from);
    }
    return &t->op;
}
