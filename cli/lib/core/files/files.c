/* The requests on files and buckets that have one response. */
#include "cli/lib/core/link/internal.h"
#include "cli/lib/core/files/stored_internal.h"
#include "crypto/check.h"
#include "node/wire/protocol.h"

static const struct {
    const char *verb;
    enum client_effect effect;
    uint64_t idle_timeout_ms;
} requests[CLIENT_KINDS] = {
    [CLIENT_STAT] = {"stat", CLIENT_EFFECT_NONE, 0},
    [CLIENT_PUT] = {"put", CLIENT_EFFECT_ONCE, 0},
    [CLIENT_RM] = {"rm", CLIENT_EFFECT_ONCE, 0},
    [CLIENT_RESTORE] = {"undo", CLIENT_EFFECT_ONCE, 0},
    /* The node references every chunk of the result before it responds. */
    [CLIENT_COPY] = {"cp", CLIENT_EFFECT_ONCE, CLIENT_STREAM_TIMEOUT_MS},
    [CLIENT_COMPOSE] = {"compose", CLIENT_EFFECT_ONCE, CLIENT_STREAM_TIMEOUT_MS},
    [CLIENT_COMPOSE_PIECES] = {"compose", CLIENT_EFFECT_ONCE, CLIENT_STREAM_TIMEOUT_MS},
    [CLIENT_UPLOAD_BEGIN] = {"upload", CLIENT_EFFECT_ONCE, 0},
    [CLIENT_UPLOAD_ABORT] = {"abort", CLIENT_EFFECT_ONCE, 0},
    [CLIENT_BUCKET_SET] = {"bucket set", CLIENT_EFFECT_IDEMPOTENT, 0},
    [CLIENT_BUCKET_STORAGE] = {"bucket stat", CLIENT_EFFECT_NONE, 0},
    [CLIENT_BUCKET_STORAGE_SET] = {"bucket set", CLIENT_EFFECT_IDEMPOTENT, 0},
    [CLIENT_STORED_SIZE] = {"du", CLIENT_EFFECT_NONE, CLIENT_STREAM_TIMEOUT_MS},
    [CLIENT_UPDATE] = {"update", CLIENT_EFFECT_ONCE, 0},
    [CLIENT_BUCKET_CHANGE] = {"bucket", CLIENT_EFFECT_ONCE, 0},
    [CLIENT_GUARD] = {"guard", CLIENT_EFFECT_IDEMPOTENT, 0},
    [CLIENT_CHANGED] = {"changed", CLIENT_EFFECT_NONE, 0},
};

const char *stored_verb(const struct client_message *request) {
    const bool moves = request->kind == CLIENT_COPY && request->u.copy.moves;
    if (moves) {
        return "mv";
    }
    if (request->kind == CLIENT_GET) {
        return "get";
    }
    return requests[request->kind].verb;
}

struct client_text *stored_name_of(struct client_message *request) {
    switch (request->kind) {
    case CLIENT_BUCKET_SET:
    case CLIENT_BUCKET_CHANGE:
    case CLIENT_BUCKET_STORAGE:
    case CLIENT_BUCKET_STORAGE_SET:
        return NULL;
    case CLIENT_GET:
    case CLIENT_STAT:
    case CLIENT_STORED_SIZE:
    case CLIENT_RESTORE:
        return &request->u.get.name;
    case CLIENT_COPY:
        return &request->u.copy.from;
    case CLIENT_CHANGED:
        return &request->u.ls.prefix;
    case CLIENT_UPDATE:
        return &request->u.update.name;
    default:
        return &request->u.put.name;
    }
}

struct client_op *stored_request(struct client *client, struct client_op *parent, const struct client_message *request,
                                 const struct buf *body) {
    enum client_kind kind = request->kind;
    const bool needs_body = kind == CLIENT_PUT || kind == CLIENT_COMPOSE || kind == CLIENT_COMPOSE_PIECES;
    CHECK(requests[kind].verb);
    CHECK((body != NULL) == needs_body);

    const struct client_call_params params = {.request = request,
                                              .verb = stored_verb(request),
                                              .effect = requests[kind].effect,
                                              .body = body,
                                              .idle_timeout_ms = requests[kind].idle_timeout_ms,
                                              .held_ms = kind == CLIENT_CHANGED ? request->u.ls.wait_ms : 0};
    return client_call(client, parent, &params);
}
