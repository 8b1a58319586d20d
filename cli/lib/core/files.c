#include "cli/lib/core/files.h"

#include "crypto/check.h"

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
};

struct client_op *client_file_request(struct client *c, struct client_op *parent, const struct client_message *request,
                                      const struct buf *body) {
    enum client_kind kind = request->kind;
    CHECK(requests[kind].verb &&
          (body != NULL) == (kind == CLIENT_PUT || kind == CLIENT_COMPOSE || kind == CLIENT_COMPOSE_PIECES));
    bool moves = kind == CLIENT_COPY && request->u.copy.moves;
    return client_call(c, parent,
                       &(const struct client_call_params){.request = request,
                                                          .verb = moves ? "mv" : requests[kind].verb,
                                                          .effect = requests[kind].effect,
                                                          .body = body,
                                                          .idle_timeout_ms = requests[kind].idle_timeout_ms});
}

struct client_op *client_guard(struct client *c, struct client_op *parent, const char *name, struct space_text space,
                               uint64_t token) {
    struct client_message m = {.kind = CLIENT_GUARD, .u.put = {.name = client_text_of(name), .fence.token = token}};
    space_id_of(space, &m.u.put.fence.lock);
    return client_file_request(c, parent, &m, NULL);
}
