/* Rules of the multiplexed protocol that nodes and clients share. */
#include "node/wire/multiplex.h"

#include <string.h>

#include "crypto/errors.h"
#include "node/wire/client.h"

/* No file has this size. The status alone would not do, because a node may pass it on from a peer. */
#define SIZE_OF_STOP_REFUSAL UINT64_MAX

static bool is_tree_listing(const struct fs_request *request) {
    if (request->op == FS_GETATTR) {
        return request->inode == FS_ROOT; /* It has default attributes. */
    }
    return request->op == FS_READDIR || request->op == FS_LISTXATTR || request->op == FS_SNAPSHOTS;
}

bool multiplex_may_skip_corrupt(const struct client_message *request) {
    switch (request->kind) {
    case CLIENT_LS:
    case CLIENT_LS_TIMES:
    case CLIENT_ENTRIES:
    case CLIENT_BUCKETS:
    case CLIENT_BUCKET_STORAGE:
    case CLIENT_BUCKET_KEY:
    case CLIENT_KEYS:
    case CLIENT_SPACES_CURRENT:
    case CLIENT_FENCES:
        return true;
    case CLIENT_FS_QUERY:
        return is_tree_listing(&request->u.fs.request);
    default:
        return false;
    }
}

bool multiplex_is_pin(const struct client_message *request, uint64_t window) {
    static const uint8_t current[sizeof(request->u.get.version)];
    if (request->kind != CLIENT_GET || window != MULTIPLEX_PIN_WINDOW) {
        return false;
    }
    return memcmp(request->u.get.version, current, sizeof(current)) != 0;
}

bool multiplex_is_watch(unsigned request_kind) {
    return request_kind == CLIENT_WATCH || request_kind == CLIENT_STOP_WATCH;
}

struct client_message multiplex_stop_refusal(void) {
    return (struct client_message){.kind = CLIENT_RESULT,
                                   .u.result = {.status = ERR_UNREACHABLE,
                                                .message = client_text_of(MULTIPLEX_STOPPING),
                                                .size = SIZE_OF_STOP_REFUSAL}};
}

bool multiplex_is_stop_refusal(const struct client_message *response) {
    return response->kind == CLIENT_RESULT && response->u.result.status == ERR_UNREACHABLE &&
           response->u.result.size == SIZE_OF_STOP_REFUSAL;
}
