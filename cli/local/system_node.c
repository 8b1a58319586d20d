/* Recognizes the directory of the system's node, and explains why a user cannot reach that node. */
#include "cli/local/system_node.h"

#include <errno.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/runtime/parts.h"

static bool has_entry(const char *dir, const char *name) {
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
    struct stat st;
    return lstat(path, &st) == 0;
}

bool system_node_dir_used(const char *dir) {
    for (int key = PARTS_KEY_NONE + 1; key < PARTS_KEYS; key++) {
        if (has_entry(dir, parts_key_name((enum parts_key)key))) {
            return true;
        }
    }
    for (int env = 0; env < DISK_ENVS; env++) {
        if (has_entry(dir, parts_env_name((enum disk_env)env))) {
            return true;
        }
    }
    return false;
}

static bool owned_by_service(const char *dir) {
    char strings[PATH_MAX];
    struct passwd entry, *user = NULL;
    struct stat st;
    (void)getpwnam_r(SYSTEM_NODE_USER, &entry, strings, sizeof(strings), &user);
    if (!user) {
        return false;
    }
    if (stat(dir, &st) != 0) {
        return false;
    }
    return st.st_uid == user->pw_uid && (st.st_mode & S_IXGRP);
}

bool system_node_explain(const char *dir, int error, char *out, size_t size) {
    char system_dir[PATH_MAX];
    bool found = system_node_find_default(system_dir, sizeof(system_dir));
    bool is_default = found && strcmp(dir, system_dir) == 0;
    if (!is_default && !owned_by_service(dir)) {
        return false;
    }
    if (error == EACCES) {
        (void)snprintf(out, size,
                       "%s: permission denied: only members of group " SYSTEM_NODE_USER " may use the system node; run "
                       "'sudo usermod -aG " SYSTEM_NODE_USER " $USER', then log in again",
                       dir);
    } else {
        const char *unit = is_default ? "shoal" : "shoal@NAME";
        (void)snprintf(out, size,
                       "no node is running in %s: start the service with 'sudo systemctl start %s', and read its log "
                       "with 'sudo journalctl -u %s'",
                       dir, unit, unit);
    }
    return true;
}
