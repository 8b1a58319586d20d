/* Recognizes the directory of the system's node, and explains why a user cannot reach that node. */
#include "cli/local/system_node.h"

#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/lib/node_config.h"
#include "cli/local/running_nodes.h"
#include "node/datadir/held_socket.h"
#include "node/runtime/parts.h"
#include "node/system/system.h"

#define CONFIG_STEM SYSTEM_NODE_CONFIG_DIR "/node"
#define CONFIG_END ".conf"
#define DEFAULT_UNIT_LINK "/etc/systemd/system/multi-user.target.wants/shoal.service" /* exists while it is enabled */
#define RUNNING_TEXT_SIZE (RUNNING_MAX * NODE_SOCKET_PATH_SIZE + 64)

/* `config_path` is node.conf or node-INSTANCE.conf. The package installs the former without a directory. */
static bool read_service(const char *config_path, struct system_service *out) {
    struct node_config config;
    const char *suffix = config_path + strlen(CONFIG_STEM);
    const int suffix_size = (int)(strlen(suffix) - strlen(CONFIG_END));
    if (suffix_size > 0 && suffix[0] != '-') {
        return false;
    }
    (void)snprintf(out->unit, sizeof(out->unit), "shoal%.*s", suffix_size, suffix);
    if (suffix_size > 0) {
        out->unit[strlen("shoal")] = '@';
    }

    (void)node_config_load(&config, config_path); /* the entries before an error still count */
    const struct node_config_entry *data = node_config_find(&config, "data");
    if (data) {
        return (size_t)snprintf(out->dir, sizeof(out->dir), "%s", data->value) < sizeof(out->dir);
    }
    (void)snprintf(out->dir, sizeof(out->dir), SYSTEM_NODE_DATA "%.*s", suffix_size, suffix);
    return access(out->dir, F_OK) == 0;
}

static bool is_same_dir(const char *a, const char *b) {
    struct stat of_a, of_b;
    if (stat(a, &of_a) != 0 || stat(b, &of_b) != 0) {
        return strcmp(a, b) == 0;
    }
    return of_a.st_dev == of_b.st_dev && of_a.st_ino == of_b.st_ino;
}

bool system_service_of(const char *dir, struct system_service *out) {
    glob_t configs = {0};
    bool found = false;
    (void)glob(CONFIG_STEM "*" CONFIG_END, 0, NULL, &configs);
    for (size_t i = 0; i < configs.gl_pathc && !found; i++) {
        found = read_service(configs.gl_pathv[i], out) && is_same_dir(out->dir, dir);
    }
    globfree(&configs);
    return found;
}

size_t system_services(const char *except_dir, char units[SYSTEM_UNITS_SIZE]) {
    glob_t configs = {0};
    size_t count = 0;
    units[0] = '\0';
    (void)glob(CONFIG_STEM "*" CONFIG_END, 0, NULL, &configs);
    for (size_t i = 0; i < configs.gl_pathc; i++) {
        struct system_service service;
        if (!read_service(configs.gl_pathv[i], &service) || (except_dir && is_same_dir(service.dir, except_dir))) {
            continue;
        }
        const size_t used = strlen(units);
        (void)snprintf(units + used, SYSTEM_UNITS_SIZE - used, " %s", service.unit);
        count++;
    }
    globfree(&configs);
    return count;
}

static void visit_services(bool (*is_wanted)(const char *dir),
                           void (*visit)(void *ctx, const struct system_service *service), void *ctx) {
    glob_t configs = {0};
    (void)glob(CONFIG_STEM "*" CONFIG_END, 0, NULL, &configs);
    for (size_t i = 0; i < configs.gl_pathc; i++) {
        struct system_service service;
        if (read_service(configs.gl_pathv[i], &service) && is_wanted(service.dir)) {
            visit(ctx, &service);
        }
    }
    globfree(&configs);
}

void system_services_running(void (*visit)(void *ctx, const struct system_service *service), void *ctx) {
    visit_services(running_holds_lock, visit, ctx);
}

static bool holds_deleted_files(const char *dir) {
    struct sys_peer node;
    const int fd = held_socket_connect(dir, &node);
    sys_close(fd);
    return fd >= 0;
}

struct held_list {
    const char *except_dir;
    char dirs[SYSTEM_UNITS_SIZE];
};

static void add_held(void *ctx, const struct system_service *service) {
    struct held_list *list = ctx;
    const size_t used = strlen(list->dirs);
    if (!held_socket_same_dir(service->dir, list->except_dir)) {
        (void)snprintf(list->dirs + used, sizeof(list->dirs) - used, " %s", service->dir);
    }
}

bool system_services_explain_held(const char *except_dir, char *out, size_t size) {
    struct held_list list = {.except_dir = except_dir};
    visit_services(holds_deleted_files, add_held, &list);
    (void)snprintf(out, size,
                   "do not restart this machine or its other nodes, which may hold the last copy of deleted "
                   "files. Follow 'shoal status -d DIR' for each of:%s",
                   list.dirs);
    return list.dirs[0] != '\0';
}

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

void system_service_explain_empty(const struct system_service *service, char *out, size_t size) {
    (void)snprintf(out, size,
                   "%s holds no node: check that its disk is mounted, and run 'sudo systemctl start %s'. If the disk "
                   "is lost, replace the node with 'shoal setup', as operations.md and servers.md describe; if it was "
                   "the only node, restore a backup",
                   service->dir, service->unit);
}

static void add_running(void *ctx, const struct system_service *service) {
    struct running *nodes = ctx;
    if (nodes->count < RUNNING_MAX) {
        memcpy(nodes->dirs[nodes->count], service->dir, sizeof(service->dir));
    }
    nodes->count++;
}

/* Commands prefer the default node even while it is stopped, because the others may belong to another swarm. */
static bool explain_disabled(const struct system_service *service, char *out, size_t size) {
    struct running others = {0};
    char running[RUNNING_TEXT_SIZE];
    struct stat st;
    if (strcmp(service->unit, "shoal") != 0 || lstat(DEFAULT_UNIT_LINK, &st) == 0) {
        return false;
    }
    system_services_running(add_running, &others);
    if (others.count == 0) {
        return false;
    }

    running_describe(&others, running, sizeof(running));
    (void)snprintf(out, size,
                   "no node is running in %s, and its service is disabled, but %s: select a node with -d. To retire "
                   "the stopped node, move its directory and " SYSTEM_NODE_CONFIG
                   " aside (rescue-rollback.md, \"Retire a stray "
                   "node\"); to keep it, enable the service shoal",
                   service->dir, running);
    return true;
}

bool system_node_explain(const char *dir, int error, char *out, size_t size) {
    struct system_service service;
    const bool is_service = system_service_of(dir, &service);
    if (error == EACCES && (is_service || owned_by_service(dir))) {
        (void)snprintf(out, size,
                       "%s: permission denied: only members of group " SYSTEM_NODE_USER " may use the system node; run "
                       "'sudo usermod -aG " SYSTEM_NODE_USER " $USER', then log in again",
                       dir);
        return true;
    }
    if (!is_service || running_holds_lock(dir)) {
        return false;
    }
    if (explain_disabled(&service, out, size)) {
        return true;
    }
    if (!system_node_dir_used(dir)) {
        system_service_explain_empty(&service, out, size);
        return true;
    }
    (void)snprintf(out, size,
                   "no node is running in %s: start the service with 'sudo systemctl start %s', and read its log "
                   "with 'sudo journalctl -u %s'",
                   dir, service.unit, service.unit);
    return true;
}
