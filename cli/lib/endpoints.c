/* Chooses the nodes of a new handle. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/internal.h"
#include "cli/lib/system_dir.h"
#include "crypto/errors.h"

static int set_dir(struct client_endpoint *e, const char *dir) {
    if (!dir || dir[0] == '\0') {
        return lib_set_error(ERR_INVALID, "the name of a data directory is empty");
    }
    if (strlen(dir) >= sizeof(e->address)) {
        return lib_set_error(ERR_INVALID, "%.200s...: the path is too long for a Unix socket; use a shorter one", dir);
    }
    memcpy(e->address, dir, strlen(dir) + 1);
    return 0;
}

static int set_default_dir(struct client_endpoint *e) {
    char socket[CLIENT_ENDPOINT_SIZE + sizeof("/" NODE_SOCKET_NAME)];
    const char *dir = secure_getenv("SHOAL_DATA"), *home = secure_getenv("HOME");
    if (dir && dir[0] != '\0') {
        return set_dir(e, dir);
    }
    int size = home && home[0] != '\0' ? snprintf(e->address, sizeof(e->address), "%s/.local/share/shoal", home) : -1;
    bool has_home = size > 0 && (size_t)size < sizeof(e->address);
    (void)snprintf(socket, sizeof(socket), "%s/" NODE_SOCKET_NAME, e->address);
    if ((has_home && access(socket, F_OK) == 0) || system_node_find(e->address, sizeof(e->address)) || has_home) {
        return 0;
    }
    return lib_set_error(ERR_INVALID, "cannot determine the data directory; set SHOAL_DATA");
}

int lib_endpoints(const struct shoal_open_options *options, struct client_endpoint out[CLIENT_ENDPOINTS_MAX],
                  uint32_t *ret_count) {
    int rc = 0;
    if (options->dir_count > CLIENT_ENDPOINTS_MAX) {
        return lib_set_error(ERR_TOO_LARGE, "a handle may have at most %d nodes", CLIENT_ENDPOINTS_MAX);
    }
    for (size_t i = 0; i < options->dir_count && rc == 0; i++) {
        rc = set_dir(&out[i], options->dirs ? options->dirs[i] : NULL);
    }
    *ret_count = options->dir_count > 0 ? (uint32_t)options->dir_count : 1;
    return options->dir_count > 0 ? rc : set_default_dir(&out[0]);
}
