/* The socket by which commands find a stopped node that holds deleted files. */
#include "node/datadir/held_socket.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

#include "crypto/digest.h"
#include "node/system/sharing.h"
#include "node/system/system.h"
#include "node/system/paths.h"
#include "node/text/path_word.h"

#define NAME_PREFIX "shoal-held-"
#define NAME_DIGEST 16 /* bytes */
#define REQUEST_TIMEOUT_S 5
#define REQUEST_FDS (1 + DISK_ENVS)

/* It comes with the target's directory, and then one for each store. A missing store repeats the first. */
struct save_request {
    uint8_t is_own;
    uint8_t has_store[DISK_ENVS];
};

struct held_address {
    char name[sizeof(NAME_PREFIX) + HEX_SIZE(NAME_DIGEST)];
};

static struct held_address address_of(const char *dir) {
    char path[2 * PATH_MAX] = "", hex[HEX_SIZE(NAME_DIGEST)];
    struct held_address address = {""};
    struct digest digest;
    size_t size = 0;
    if (sys_path_root_size(dir) == 0 && getcwd(path, PATH_MAX)) {
        size = strlen(path);
    }
    (void)snprintf(path + size, sizeof(path) - size, "%s%s", size > 1 ? "/" : "", dir);
    size = strlen(path);
    while (size > 0 && path[size - 1] == '/') {
        size--;
    }
    digest_of((const uint8_t *)path, size, &digest);
    hex_encode(digest.bytes, NAME_DIGEST, hex);
    (void)snprintf(address.name, sizeof(address.name), NAME_PREFIX "%s", hex);
    return address;
}

bool held_socket_same_dir(const char *a, const char *b) {
    const struct held_address of_a = address_of(a), of_b = address_of(b);
    return memcmp(&of_a, &of_b, sizeof(of_a)) == 0;
}

/* ---- the node ---------------------------------------------------------------------------------------------------- */

int held_socket_listen(const char *dir) {
    const struct held_address address = address_of(dir);
    return sys_abstract_listen(address.name);
}

static bool receive_target(int fd, struct held_target *out) {
    struct save_request request;
    int fds[REQUEST_FDS];
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){.tv_sec = REQUEST_TIMEOUT_S},
                     sizeof(struct timeval));
    const ssize_t size = sys_receive_descriptors(fd, &request, sizeof(request), fds, REQUEST_FDS);
    if (size != (ssize_t)sizeof(request) || fds[REQUEST_FDS - 1] < 0) {
        return false;
    }

    held_target_init(out, request.is_own != 0);
    out->dir = fds[0];
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        if (request.has_store[env]) {
            out->stores[env] = fds[1 + env];
        } else {
            sys_close(fds[1 + env]);
        }
    }
    return true;
}

int held_socket_accept(int listener, struct held_target *out) {
    struct sys_peer peer;
    const int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    const bool is_allowed = fd >= 0 && sys_local_peer(fd, &peer) && (peer.uid == 0 || peer.uid == geteuid());
    if (!is_allowed || !receive_target(fd, out)) {
        sys_close(fd);
        return -1;
    }
    return fd;
}

/* ---- commands ---------------------------------------------------------------------------------------------------- */

int held_socket_connect(const char *dir, struct sys_peer *ret_node) {
    const struct held_address address = address_of(dir);
    const int fd = sys_abstract_connect(address.name);
    if (fd < 0 || !sys_local_peer(fd, ret_node)) {
        sys_close(fd);
        return -1;
    }
    return fd;
}

bool held_socket_send(int connection, const struct held_target *target) {
    struct save_request request = {.is_own = target->is_own};
    int fds[REQUEST_FDS] = {target->dir};
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        request.has_store[env] = target->stores[env] >= 0;
        fds[1 + env] = request.has_store[env] ? target->stores[env] : target->dir;
    }
    return sys_send_descriptors(connection, &request, sizeof(request), fds, REQUEST_FDS) >= 0;
}

bool held_socket_explain(const char *dir, bool own_user_only, char *out, size_t size) {
    struct sys_peer node;
    const int fd = held_socket_connect(dir, &node);
    sys_close(fd);
    if (fd < 0 || (own_user_only && node.uid != geteuid())) {
        return false;
    }
    (void)snprintf(out, size,
                   "files in %s were deleted under its node (process %d), which may hold their last copy: do not stop "
                   "or restart it. It tries to write them back; if this message stays, run 'shoal rescue -d %s "
                   "--save-to %s' as root or as the node's user",
                   dir, (int)node.pid, PATH_WORD(dir), PATH_WORD(dir));
    return true;
}
