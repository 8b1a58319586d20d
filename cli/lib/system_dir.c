/* Finds the data directory of the machine's system node. */
#include "cli/lib/system_dir.h"

#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/node_config.h"
#include "node/system/local_socket.h"
#include "node/system/system.h"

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
    char path[NODE_SOCKET_PATH_SIZE + sizeof(NODE_SOCKET_NAME)];
    (void)snprintf(path, sizeof(path), "%s/" NODE_SOCKET_NAME, dir);
    const int fd = sys_local_connect(path, 0);
    sys_close(fd);
    return fd >= 0 || errno == EAGAIN;
}

void system_node_each_disk(bool (*visit)(void *ctx, const char *dir), void *ctx) {
    glob_t links = {0};
    (void)glob(SYSTEM_NODE_DISKS "/*", 0, NULL, &links);
    for (size_t i = 0; i < links.gl_pathc; i++) {
        char dir[NODE_SOCKET_PATH_SIZE] = "";
        if (readlink(links.gl_pathv[i], dir, sizeof(dir) - 1) > 0 && !visit(ctx, dir)) {
            break;
        }
    }
    globfree(&links);
}

static bool prefer_running(void *ctx, const char *dir) {
    char *chosen = ctx;
    const bool runs = is_running(dir);
    if (runs || chosen[0] == '\0') {
        memcpy(chosen, dir, strlen(dir) + 1);
    }
    return !runs;
}

bool system_node_find(char *out, size_t size) {
    char disk[NODE_SOCKET_PATH_SIZE] = "";
    if (system_node_find_default(out, size)) {
        return true;
    }
    system_node_each_disk(prefer_running, disk);
    if (disk[0] == '\0' || strlen(disk) >= size) {
        return false;
    }
    memcpy(out, disk, strlen(disk) + 1);
    return true;
}
