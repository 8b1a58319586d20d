/* Finds the nodes that run on this machine, by their listening Unix sockets. */
#include "cli/local/running_nodes.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "crypto/check.h"
#include "node/datadir/dir_lock.h"
#include "node/system/local_socket.h"
#include "node/system/system.h"

#define UNIX_LIST "/proc/net/unix"
#define LINE_SIZE 512
#define SOCKET_END "/" NODE_SOCKET_NAME
#define ACCEPTING 0x10000ul /* __SO_ACCEPTCON */
#define FLAGS_FIELD 3
#define PATH_FIELD 7

/* Returns the start of a field, counted from 0, or the end of a line with fewer fields. */
static const char *field_at(const char *line, unsigned number) {
    line += strspn(line, " ");
    while (number-- > 0) {
        line += strcspn(line, " \n");
        line += strspn(line, " ");
    }
    return line;
}

/*
 * Parses a line with the fields number, references, protocol, flags, type, state, inode and path. Accepts a listening
 * socket that has a node's name and exists in this mount namespace, and writes its directory.
 */
static bool read_line(const char *line, char out[NODE_SOCKET_PATH_SIZE]) {
    const char *name = field_at(line, PATH_FIELD);
    struct stat st;
    char path[NODE_SOCKET_PATH_SIZE];
    if ((strtoul(field_at(line, FLAGS_FIELD), NULL, 16) & ACCEPTING) == 0) {
        return false;
    }

    size_t size = strcspn(name, "\n");
    size_t end = strlen(SOCKET_END);
    if (size <= end || size >= sizeof(path) || strncmp(name + size - end, SOCKET_END, end) != 0) {
        return false;
    }
    memcpy(path, name, size);
    path[size] = '\0';
    if (stat(path, &st) != 0 || !S_ISSOCK(st.st_mode)) {
        return false;
    }
    path[size - end] = '\0';
    memcpy(out, path, sizeof(path));
    return true;
}

void running_read(const char *list_path, struct running *out) {
    char line[LINE_SIZE], dir[NODE_SOCKET_PATH_SIZE];
    *out = (struct running){0};
    FILE *list = fopen(list_path, "re");
    if (!list) {
        return; /* the list only serves advice, so report no nodes */
    }

    while (fgets(line, sizeof(line), list)) {
        if (!read_line(line, dir)) {
            continue;
        }
        if (out->count < RUNNING_MAX) {
            memcpy(out->dirs[out->count], dir, sizeof(dir));
        }
        out->count++;
    }
    fclose(list);
}

void running_find(struct running *out) {
    running_read(UNIX_LIST, out);
}

void running_describe(const struct running *r, char *out, size_t size) {
    CHECK(size > 0);
    out[0] = '\0';
    const char *before = r->count > 1 ? "nodes are running in " : "a node is running in ";
    for (unsigned i = 0; i < r->count && i < RUNNING_MAX; i++) {
        size_t used = strlen(out);
        snprintf(out + used, size - used, "%s%s", before, r->dirs[i]);
        before = ", ";
    }
    if (r->count > RUNNING_MAX) {
        size_t used = strlen(out);
        snprintf(out + used, size - used, " and %u more", r->count - RUNNING_MAX);
    }
}

static bool accepts_clients(const char *dir) {
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s" SOCKET_END, dir);
    const int fd = sys_local_connect(path, 0);
    sys_close(fd);
    return fd >= 0;
}

bool running_holds_lock(const char *dir) {
    const enum dir_lock_state state = dir_lock_test(dir);
    if (state == DIR_LOCK_HIDDEN) {
        return accepts_clients(dir);
    }
    return state == DIR_LOCK_HELD;
}
