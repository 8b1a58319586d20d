/* Chooses the nodes of a new handle. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/credentials_internal.h"
#include "cli/lib/internal.h"
#include "cli/lib/system_dir.h"
#include "crypto/check.h"
#include "crypto/errors.h"

static int add_dir(struct lib_target *target, const char *dir) {
    struct client_endpoint *endpoint = &target->endpoints[target->endpoint_count++];
    if (!dir || dir[0] == '\0') {
        return lib_set_error(ERR_INVALID, "the name of a data directory is empty");
    }
    if (strlen(dir) >= sizeof(endpoint->address)) {
        return lib_set_error(ERR_INVALID, "%.200s...: the path is too long for a Unix socket; use a shorter one", dir);
    }
    memcpy(endpoint->address, dir, strlen(dir) + 1);
    return 0;
}

static const char *variable(const char *name) {
    const char *value = secure_getenv(name);
    return value && value[0] != '\0' ? value : NULL;
}

bool shoal_environment_is_remote(void) {
    return variable("SHOAL_SWARM") || variable("SHOAL_CREDENTIALS") || variable("SHOAL_CREDENTIALS_FILE");
}

static bool has_entry(const char *dir, const char *name) {
    char path[CLIENT_ENDPOINT_SIZE + NAME_MAX];
    (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
    return access(path, F_OK) == 0;
}

static int find_only_login(struct lib_target *out) {
    char names[CLIENT_ERROR_MAX / 2];
    size_t count = login_list(names, sizeof(names));
    if (count == 0) {
        return lib_set_error(ERR_INVALID, "there is no login; create one with 'shoal login TICKET'");
    }
    if (count != 1) {
        return lib_set_error(ERR_INVALID, "there are several logins; choose one with -s or $SHOAL_SWARM: %s", names);
    }
    return login_load(names, out);
}

static int find_remote(struct lib_target *out) {
    if (variable("SHOAL_SWARM")) {
        return login_load(variable("SHOAL_SWARM"), out);
    }
    if (variable("SHOAL_CREDENTIALS")) {
        return credentials_parse(variable("SHOAL_CREDENTIALS"), "$SHOAL_CREDENTIALS", out);
    }
    if (variable("SHOAL_CREDENTIALS_FILE")) {
        return credentials_read_file(variable("SHOAL_CREDENTIALS_FILE"), false, out);
    }
    return find_only_login(out);
}

static bool add_found_dir(void *ctx, const char *dir) {
    struct lib_target *target = ctx;
    CHECK(add_dir(target, dir) == 0);
    return target->endpoint_count < CLIENT_ENDPOINTS_MAX;
}

/* The node of shoal.service decides the swarm if there is one, even while it is stopped. */
static bool find_system_nodes(struct lib_target *out) {
    char dir[CLIENT_ENDPOINT_SIZE];
    const bool has_default = system_node_find_default(dir, sizeof(dir));
    if (has_default) {
        (void)add_found_dir(out, dir);
    }
    system_node_each_disk(add_found_dir, out);
    if (out->endpoint_count < 2) {
        return out->endpoint_count == 1;
    }
    for (uint32_t i = 0; i < out->endpoint_count; i++) {
        out->endpoints[i].origin = has_default && i > 0 ? CLIENT_ENDPOINT_SPARE : CLIENT_ENDPOINT_FOUND;
    }
    return true;
}

/* A local node that is merely stopped still counts, so that its requests never go to another swarm. */
static int find_default(struct lib_target *out) {
    char dir[CLIENT_ENDPOINT_SIZE], names[1];
    const char *home = variable("HOME");
    int size = -1;
    if (home) {
        size = snprintf(dir, sizeof(dir), "%s/.local/share/shoal", home);
    }
    bool has_home = size > 0 && (size_t)size < sizeof(dir);

    /* The user's running node comes first, then the system's nodes, and then the user's stopped node. */
    bool has_node = has_home && has_entry(dir, NODE_SOCKET_NAME);
    if (!has_node && find_system_nodes(out)) {
        return 0;
    }
    if (!has_node) {
        has_node = has_home && has_entry(dir, "identity");
    }

    if (!has_node && login_list(names, sizeof(names)) > 0) {
        return find_only_login(out);
    }
    if (!has_node && !has_home) {
        return lib_set_error(ERR_INVALID, "cannot determine the data directory; set SHOAL_DATA");
    }
    return add_dir(out, dir);
}

static int find_dirs(const struct shoal_open_options *options, struct lib_target *out) {
    if (options->dir_count > CLIENT_ENDPOINTS_MAX) {
        return lib_set_error(ERR_TOO_LARGE, "a handle may have at most %d nodes", CLIENT_ENDPOINTS_MAX);
    }
    for (size_t i = 0; i < options->dir_count; i++) {
        TRY(add_dir(out, options->dirs ? options->dirs[i] : NULL));
    }
    return 0;
}

static int find_nodes(const struct shoal_open_options *options, struct lib_target *out) {
    const bool names_remote = options->swarm || options->credentials || options->remote;
    const bool conflicts = (options->dir_count > 0 && names_remote) || (options->swarm && options->credentials);

    if (conflicts) {
        return lib_set_error(ERR_INVALID, "shoal_open: set only one of `dirs`, `swarm` and `credentials`");
    }
    if (options->dir_count > 0) {
        return find_dirs(options, out);
    }
    if (options->swarm) {
        return login_load(options->swarm, out);
    }
    if (options->credentials) {
        return credentials_parse(options->credentials, "shoal_open", out);
    }
    if (!options->remote && variable("SHOAL_DATA")) {
        return add_dir(out, variable("SHOAL_DATA"));
    }
    if (options->remote || shoal_environment_is_remote()) {
        return find_remote(out);
    }
    return find_default(out);
}

int lib_set_peer(struct lib_target *target, const char *peer) {
    if (!peer) {
        return 0;
    }
    if (!target->remote) {
        return lib_set_error(ERR_INVALID, "shoal_open: `peer` needs a login or credentials");
    }
    if (!credentials_set_peer(target, peer, strlen(peer))) {
        return lib_set_error(ERR_INVALID,
                             "invalid peer address: expected the HOST:PORT of a node, such as shoal.example.org:7440");
    }
    return 0;
}

int lib_find_target(const struct shoal_open_options *options, struct lib_target *out) {
    TRY(find_nodes(options, out));
    TRY(lib_set_peer(out, options->peer));
    if (!options->peer || out->login[0] == '\0') {
        return 0;
    }
    return login_update(out);
}
