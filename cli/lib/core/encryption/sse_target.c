/* Decides whether a change is encrypted, stored as it is, or refused. In a bucket with a default, the node refuses
 * plain text too, for clients without master keys. */
#include "cli/lib/core/files/content.h"
#include "cli/lib/core/link/internal.h"
#include "cli/lib/core/files/keyring.h"
#include "cli/lib/core/encryption/sse_internal.h"
#include "crypto/errors.h"
#include "node/wire/fs.h"

#define KEYS_REMEDY "set " S3_KEYS_FILE_VARIABLE " to the gateways' key file"
#define REPLACING "plain text would replace an object with server-side encryption; "
#define PUT_REMEDY KEYS_REMEDY ", or remove the object first"
#define OTHER_REMEDY "use 'shoal put' with " S3_KEYS_FILE_VARIABLE " set, or remove the object first"
#define NO_PLAIN_TEXT "the bucket's server-side encryption refuses plain text; "
#define NO_COPIES NO_PLAIN_TEXT "a node cannot encrypt, so run 'shoal cat SOURCE... | shoal put - NAME'"
#define NO_UPLOADS NO_PLAIN_TEXT "an append or an upload in parts cannot be encrypted, so put the whole file"

struct sse_target {
    struct client_op op;
    const struct client_message *request;
    bool can_encrypt, encrypts;
    struct client_op *kind, *replaced, *source;    /* each is NULL if its response cannot matter */
    struct client_op *final_kind, *final_replaced; /* the same for the name to which a staged file will move */
};

static struct client_text target_of(const struct client_message *message) {
    return message->kind == CLIENT_COPY ? message->u.copy.to : message->u.put.name;
}

static bool may_replace(const struct client_message *message) {
    return (message->kind == CLIENT_COPY ? message->u.copy.condition : message->u.put.condition) != CLIENT_ABSENT;
}

static bool may_store_plain_file(struct client *client, const struct client_message *message) {
    if (message->kind == CLIENT_COPY) {
        return keyring_lacks_key(client, message->u.copy.from);
    }
    const bool stores = message->kind == CLIENT_PUT || message->kind == CLIENT_COMPOSE ||
                        message->kind == CLIENT_COMPOSE_PIECES || message->kind == CLIENT_UPLOAD_BEGIN;
    return stores && message->u.put.upload.part == 0 &&
           !client_content_of(client, 0, &message->u.put.attributes.system).has_sse;
}

/* Whether the request brings content into its bucket. */
static bool adds_content(const struct client_message *message) {
    struct name from, to;
    if (message->kind != CLIENT_COPY) {
        return message->kind == CLIENT_PUT || message->kind == CLIENT_UPLOAD_BEGIN;
    }
    if (name_parse(message->u.copy.from.bytes, message->u.copy.from.size, &from) != 0) {
        return false;
    }
    if (name_parse(message->u.copy.to.bytes, message->u.copy.to.size, &to) != 0) {
        return false;
    }
    return strcmp(from.bucket, to.bucket) != 0;
}

bool sse_needs_target(struct client *client, const struct client_message *request) {
    const bool has_keys = keyring_has_master_keys(client);
    if (!has_keys && !client->protects_sse) {
        return false;
    }
    if (!may_store_plain_file(client, request)) {
        return false;
    }
    const bool follows_default = has_keys && adds_content(request);
    return (follows_default || may_replace(request)) && keyring_lacks_key(client, target_of(request));
}

bool sse_leaves_to_node(struct client *client, const struct client_message *request, struct client_message *out) {
    if (request->kind != CLIENT_PUT || keyring_has_master_keys(client)) {
        return false;
    }
    *out = *request;
    out->u.put.protects_sse = true;
    return true;
}

static bool is_pending(const struct client_op *call) {
    return call && call->status == CLIENT_PENDING;
}

/* Returns the response to a stat, or NULL. A transient failure fails the operation. A lasting refusal, such as a
 * missing file, does not: if it matters, the change itself reports it. */
static const struct client_message *take_response(struct sse_target *t, struct client_op *call) {
    const struct client_message *message = NULL;
    if (!call) {
        return NULL;
    }
    if (client_call_next(call, &message, NULL) == 0) {
        return message;
    }
    const bool is_lasting = client_call_refusal(call) && !client_is_node_failure(call->status);
    if (!is_lasting) {
        (void)keyring_fail_as_call(&t->op, call, stored_verb(t->request), target_of(t->request));
    }
    return NULL;
}

/* A kind that cannot be read fails the operation, because the bucket may have a default. A bucket that its
 * clients encrypt has none. */
static struct bucket_kind take_kind(struct sse_target *t, struct client_op *call) {
    const struct client_message *message;
    if (!call) {
        return (struct bucket_kind){0};
    }
    if (client_call_next(call, &message, NULL) == 0) {
        return message->u.bucket.change.kind;
    }
    if (call->status != ERR_ENCRYPTED) {
        (void)keyring_fail_as_call(&t->op, call, stored_verb(t->request), target_of(t->request));
    }
    return (struct bucket_kind){0};
}

static bool has_sse(const struct sse_target *t, const struct client_message *stat) {
    return stat && client_content_of(t->op.client, 0, &stat->u.stat_reply.attributes.system).has_sse;
}

/* A symbolic link in a file system is not encrypted, because the nodes must read its target. */
static bool is_link_in_tree(uint32_t mode, const struct bucket_kind *kind) {
    return kind->layout == LAYOUT_FS && (mode & FS_TYPE) == FS_SYMLINK;
}

/* A bucket's default does not apply to a folder: it has no content, and clients without the key must update it. */
static bool is_folder(const struct client_message *put) {
    return (put->u.put.attributes.mode & FS_TYPE) == FS_DIRECTORY && put->u.put.size == 0;
}

/* Whether a put must be encrypted in a bucket of this kind. */
static bool wants_sse(const struct client_message *put, const struct bucket_kind *kind, bool replaces_sse) {
    if (is_link_in_tree(put->u.put.attributes.mode, kind)) {
        return false;
    }
    return replaces_sse || (kind->sse != BUCKET_SSE_OFF && !is_folder(put));
}

/* Whether a copy of this file brings content that a default covers. */
static bool copies_content(const struct client_message *source, const struct bucket_kind *kind) {
    return source && source->u.stat_reply.size > 0 && !is_link_in_tree(source->u.stat_reply.attributes.mode, kind);
}

static void refuse(struct sse_target *t, const char *cause) {
    (void)keyring_fail(&t->op, ERR_DENIED, stored_verb(t->request), target_of(t->request), cause);
}

static void target_step(struct client_op *op) {
    struct sse_target *t = (struct sse_target *)op;
    if (is_pending(t->kind) || is_pending(t->replaced) || is_pending(t->source)) {
        return;
    }
    if (is_pending(t->final_kind) || is_pending(t->final_replaced)) {
        return;
    }
    const struct bucket_kind kind = take_kind(t, t->kind);
    const struct bucket_kind final_kind = take_kind(t, t->final_kind);
    const struct client_message *source = take_response(t, t->source);
    const struct client_message *replaced = take_response(t, t->replaced);
    const struct client_message *final_replaced = take_response(t, t->final_replaced);

    const bool replaces_sse = has_sse(t, replaced);
    const bool has_default = kind.sse != BUCKET_SSE_OFF;
    if (t->can_encrypt) {
        t->encrypts = wants_sse(t->request, &kind, replaces_sse) ||
                      wants_sse(t->request, &final_kind, has_sse(t, final_replaced));
    }

    bool is_plain;
    if (t->source) {
        is_plain = source && !has_sse(t, source);
    } else {
        is_plain = !t->encrypts;
    }
    if (is_plain && replaces_sse) {
        refuse(t, t->request->kind == CLIENT_PUT ? REPLACING PUT_REMEDY : REPLACING OTHER_REMEDY);
    } else if (has_default && t->request->kind == CLIENT_UPLOAD_BEGIN) {
        refuse(t, NO_UPLOADS);
    } else if (has_default && is_plain && copies_content(source, &kind)) {
        refuse(t, NO_COPIES);
    } else {
        client_op_finish(op);
    }
}

bool sse_target_encrypts(const struct client_op *op) {
    return ((const struct sse_target *)op)->encrypts;
}

static struct client_op *require_call(struct sse_target *t, struct client_op *call) {
    if (!call) {
        client_op_fail_as(&t->op, NULL);
    }
    return call;
}

static struct client_op *request_stat(struct sse_target *t, struct client_text name) {
    const struct client_message request = {.kind = CLIENT_STAT, .u.get.name = name};
    const struct client_call_params params = {.request = &request, .verb = stored_verb(t->request)};
    return require_call(t, client_call(t->op.client, &t->op, &params));
}

/* Returns NULL for an invalid name, under which no node stores anything. */
static struct client_op *request_kind(struct sse_target *t, struct client_text name) {
    struct name parsed;
    if (name_parse(name.bytes, name.size, &parsed) != 0) {
        return NULL;
    }
    return require_call(
        t, client_bucket_key_id(t->op.client, &t->op, parsed.bucket, name_partition(&parsed), stored_verb(t->request)));
}

/* Also reads the final place of a staged file. */
static void request_final(struct sse_target *t, struct client_text name) {
    const struct client *client = t->op.client;
    const size_t prefix_size = strlen(client->staged_prefix);
    char final[2 * CLIENT_NAME_MAX + 1];
    if (prefix_size == 0 || name.size < prefix_size || memcmp(name.bytes, client->staged_prefix, prefix_size) != 0) {
        return;
    }

    (void)snprintf(final, sizeof(final), "%s%.*s", client->final_prefix, (int)(name.size - prefix_size),
                   name.bytes + prefix_size);
    t->final_kind = request_kind(t, client_text_of(final));
    if (!t->final_kind) {
        (void)keyring_fail(&t->op, ERR_INVALID, "put", client_text_of(final), "the name is invalid or too long");
        return;
    }
    t->final_replaced = request_stat(t, client_text_of(final));
}

struct client_op *sse_target(struct client_op *gate, const struct client_message *request) {
    static const struct client_op_type type = {.step = target_step};
    const struct client_text target = target_of(request);
    struct client *client = gate->client;
    struct sse_target *t = client_op_new(client, gate, &type, sizeof(*t));
    if (!t) {
        return NULL;
    }

    t->request = request;
    const bool follows_default = adds_content(request) && keyring_has_master_keys(client);
    t->can_encrypt = follows_default && request->kind == CLIENT_PUT;
    if (follows_default) {
        t->kind = request_kind(t, target);
    }
    if (may_replace(request)) {
        t->replaced = request_stat(t, target);
    }
    if (request->kind == CLIENT_COPY) {
        t->source = request_stat(t, request->u.copy.from);
    }
    if (t->can_encrypt) {
        request_final(t, target);
    }
    return &t->op;
}
