/* Rules of the multiplexed protocol that nodes and clients share. */
#include "node/wire/multiplex.h"

#include <string.h>

#include "node/wire/client.h"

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
