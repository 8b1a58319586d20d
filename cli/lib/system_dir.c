/* Finds the data directory of the machine's system node. */
#include "cli/lib/system_dir.h"

#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "cli/lib/node_config.h"

bool system_node_find_default(char *out, size_t size) {
    struct node_config config;
    (void)node_config_load(&config, SYSTEM_NODE_CONFIG); /* the entries before an error still count */
    const struct node_config_entry *data = node_config_find(&config, "data");
    const char *dir = data ? data->value : SYSTEM_NODE_DATA;
    if (dir[0] != '/' || strlen(dir) >= size) {
        return false;
    }
    if (!data && access(dir, F_OK) != 0) {
        return false;
    }
    memcpy(out, dir, strlen(dir) + 1);
    return true;
}

/* A node that has crashed leaves its socket behind, so only a connection shows that one runs. */
static bool is_running(const char *dir) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const int size = snprintf(address.sun_path, sizeof(address.sun_path), "%s/" NODE_SOCKET_NAME, dir);
    if ((size_t)size >= sizeof(address.sun_path)) {
        return false;
    }
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return false;
    }
    const bool accepts = connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0 || errno == EAGAIN;
    (void)close(fd);
    return accepts;
}

static bool find_disk(char *out, size_t size) {
    glob_t links = {0};
    bool found = false, runs = false;
    (void)glob(SYSTEM_NODE_DISKS "/*", 0, NULL, &links);
    for (size_t i = 0; i < links.gl_pathc && !runs; i++) {
        char dir[NODE_SOCKET_PATH_SIZE] = "";
        if (readlink(links.gl_pathv[i], dir, sizeof(dir) - 1) <= 0 || strlen(dir) >= size) {
            continue;
        }
        runs = is_running(dir);
        if (runs || !found) {
            memcpy(out, dir, strlen(dir) + 1);
        }
        found = true;
    }
    globfree(&links);
    return found;
}

bool system_node_find(char *out, size_t size) {
    if (system_node_find_default(out, size)) {
        return true;
    }
    return find_disk(out, size);
}
