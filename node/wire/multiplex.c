/* Rules of the multiplexed protocol that nodes and clients share. */
#include "node/wire/multiplex.h"

#include <string.h>

#include "node/wire/client.h"

bool multiplex_is_pin(const struct client_message *request, uint64_t window) {
    static const uint8_t current[sizeof(request->u.get.version)];
    if (request->kind != CLIENT_GET || window != MULTIPLEX_PIN_WINDOW) {
        return false;
    }
    return memcmp(request->u.get.version, current, sizeof(current)) != 0;
}
