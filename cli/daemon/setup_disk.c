/* The directories, the arcs and the port of a node that 'shoal setup --disk' sets up. */
#include "cli/daemon/setup_disk.h"

#include <dirent.h>
#include <errno.h>
#include <glob.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/daemon/node_options.h"
#include "cli/term/parse.h"
#include "dht/ring.h"
#include "node/base/clutter.h"
#include "node/datadir/datadir.h"
#include "node/system/system.h"

#define PATH_AND_NAME (PATH_MAX + SETUP_NAME_SIZE)
#define PLANNED_SERVERS 100
#define PLANNED_ARCS_MAX 4096 /* Every arc costs the first few nodes memory, and slows their joins. */

/* A directory that cannot be read may have some. */
static bool has_files(const char *dir) {
    DIR *list = opendir(dir);
    if (!list) {
        return errno != ENOENT;
    }
    const struct dirent *entry = readdir(list);
    while (entry && (entry->d_name[0] == '.' || clutter_is_name(entry->d_name))) {
        entry = readdir(list);
    }
    const bool found = entry != NULL;
    (void)closedir(list);
    return found;
}

/* ---- the mount point -------------------------------------------------------------------------------------------- */

/* Returns NULL, or the cause and the remedy. */
static const char *read_mount_point(const char *given, struct setup_disk *out) {
    char path[PATH_MAX], parent[PATH_AND_NAME];
    struct stat st, above;
    if (!realpath(given, path)) {
        return strerror(errno);
    }
    (void)snprintf(parent, sizeof(parent), "%s/..", path);
    if (stat(path, &st) != 0 || stat(parent, &above) != 0) {
        return strerror(errno);
    }
    if (st.st_dev == above.st_dev) {
        return "no disk is mounted there; mount it, and add it to /etc/fstab";
    }

    const char *name = strrchr(path, '/') + 1;
    const int size = snprintf(out->chunks, sizeof(out->chunks), "%s/shoal-chunks", path);
    if (!setup_system_is_instance_name(name) || (size_t)size >= sizeof(out->chunks)) {
        return "its name becomes that of a service; mount the disk at a short, plain path such as /mnt/disk1";
    }
    (void)snprintf(out->data, sizeof(out->data), "%.*s/shoal", (int)strlen(path), out->chunks);
    memcpy(out->name, name, strlen(name) + 1);
    out->device = st.st_dev;
    out->storage = sys_storage_of(AT_FDCWD, path);
    return NULL;
}

/* Finds a disk of this command, or of an earlier one, that has the same space as disks[count], and writes its name. */
static bool find_sharing_disk(const struct setup_disk *disks, size_t count, char out[SETUP_NAME_SIZE]) {
    const struct setup_disk *disk = &disks[count];
    for (size_t i = 0; i < count; i++) {
        if (sys_storage_is_shared(&disks[i].storage, &disk->storage)) {
            (void)snprintf(out, SETUP_NAME_SIZE, "%s", disks[i].name);
            return true;
        }
    }

    glob_t stores = {0};
    bool is_found = false;
    (void)glob(SYSTEM_NODE_DISKS "/*/chunks", 0, NULL, &stores);
    for (size_t i = 0; !is_found && i < stores.gl_pathc; i++) {
        const struct sys_storage other = sys_storage_of(AT_FDCWD, stores.gl_pathv[i]);
        const char *name = stores.gl_pathv[i] + strlen(SYSTEM_NODE_DISKS "/");
        (void)snprintf(out, SETUP_NAME_SIZE, "%.*s", (int)strcspn(name, "/"), name);
        is_found = strcmp(out, disk->name) != 0 && sys_storage_is_shared(&other, &disk->storage);
    }
    globfree(&stores);
    return is_found;
}

/* Such nodes work, so this is no error. */
static void warn_of_shared_space(const struct setup_disk *disks, size_t count, const char *mount_point) {
    char other[SETUP_NAME_SIZE];
    if (find_sharing_disk(disks, count, other)) {
        cli_warning("--disk %s is on the same file system or pool as the disk %s, so their nodes fail together",
                    mount_point, other);
    }
}

bool setup_disk_examine(struct setup_disk *disks, size_t count, const char *mount_point) {
    struct setup_disk *disk = &disks[count];
    const char *problem = read_mount_point(mount_point, disk);
    for (size_t i = 0; !problem && i < count; i++) {
        if (disks[i].device == disk->device) {
            cli_error("--disk %s: it is on the same file system or pool as the disk %s; give each disk once",
                      mount_point, disks[i].name);
            return false;
        }
        if (strcmp(disks[i].name, disk->name) == 0) {
            problem = "an earlier --disk ends with the same name; rename one of the mount points";
        }
    }
    if (problem) {
        cli_error("--disk %s: %s", mount_point, problem);
        return false;
    }
    warn_of_shared_space(disks, count, mount_point);
    return setup_system_check_dir(disk->chunks);
}

/* ---- the directories -------------------------------------------------------------------------------------------- */

static bool is_apart(const struct setup_disk *disk, const char *dir) {
    return strcmp(dir, disk->data) != 0;
}

static bool is_linked(const struct setup_disk *disk, const char *dir) {
    char target[PATH_MAX];
    return setup_system_read_chunks_link(dir, target) && strcmp(target, disk->chunks) == 0;
}

static bool check_node(const struct setup_disk *disk, const struct setup_system *s, const char *dir, bool is_replaced) {
    if (!is_apart(disk, dir)) {
        return true;
    }
    if (!is_linked(disk, dir)) {
        cli_error("the node of service %s in %s does not use %s: mount the disk under another name", s->unit, dir,
                  disk->chunks);
        return false;
    }
    if (has_files(disk->chunks)) {
        return true;
    }
    if (!is_replaced) {
        cli_error("%s lacks the chunks of service %s: mount the right disk; if it was replaced, add --replace",
                  disk->chunks, s->unit);
        return false;
    }
    if (setup_system_is_active(s)) {
        cli_error("service %s still runs on the old disk: run 'systemctl stop %s' first", s->unit, s->unit);
        return false;
    }
    return true;
}

static bool check_new(const struct setup_disk *disk, const struct setup_system *s, const char *dir, bool is_replaced) {
    const char *earlier = NULL;
    if (has_files(disk->chunks) && !is_linked(disk, dir)) {
        earlier = disk->chunks;
    } else if (is_apart(disk, dir) && has_files(disk->data)) {
        earlier = disk->data;
    }
    if (earlier) {
        cli_error("%s has data of an earlier node: mount its SSD, and give --ssd as before; if that node is lost, "
                  "rename the directory, and keep it for 'shoal reclaim' until 'shoal status' is ok: it may have the "
                  "last copies",
                  earlier);
        return false;
    }
    if (access(s->drop_in, F_OK) == 0 && !is_replaced) {
        cli_error("service %s was set up before, but %s holds no node: mount the right disk; if it was replaced, "
                  "remove the old node with 'shoal remove', and add --replace",
                  s->unit, dir);
        return false;
    }
    return true;
}

bool setup_disk_check(const struct setup_disk *disk, const struct setup_system *s, const char *dir, bool is_replaced) {
    if (datadir_is_node(dir)) {
        return check_node(disk, s, dir, is_replaced);
    }
    return check_new(disk, s, dir, is_replaced);
}

bool setup_disk_prepare(const struct setup_disk *disk, const struct setup_system *s, const char *dir) {
    char path[PATH_AND_NAME];
    if (!is_apart(disk, dir)) {
        return true;
    }
    if (!setup_system_prepare_dir(s, disk->chunks)) {
        return false;
    }
    if (!is_linked(disk, dir)) {
        (void)snprintf(path, sizeof(path), "%s/%s", dir, parts_env_name(DISK_CHUNKS));
        return setup_system_link(path, disk->chunks);
    }
    if (!datadir_is_node(dir) || has_files(disk->chunks)) {
        return true;
    }
    /* With any file in it, the node no longer takes the directory for a bare mount point. */
    printf("The node will fill %s from the other nodes.\n", disk->chunks);
    (void)snprintf(path, sizeof(path), "%s/replaced", disk->chunks);
    return setup_run(SETUP_ARGV("touch", path), &s->user, false);
}

bool setup_disk_publish(const struct setup_disk *disk, const char *dir) {
    char path[SETUP_NAME_SIZE];
    (void)snprintf(path, sizeof(path), SYSTEM_NODE_DISKS "/%s", disk->name);
    return setup_system_link(path, dir);
}

/* ---- the arcs --------------------------------------------------------------------------------------------------- */

unsigned setup_disk_choose_arcs(size_t disk_count) {
    unsigned arcs = 1u << RING_BITS_DEFAULT;
    while (arcs < PLANNED_ARCS_MAX && arcs < disk_count * PLANNED_SERVERS * SETUP_ARCS_PER_DISK) {
        arcs *= 2;
    }
    return arcs;
}

/* ---- the port --------------------------------------------------------------------------------------------------- */

/* Returns 0 for the template that the package installs, which has no node. */
static unsigned configured_port(const char *path) {
    struct node_config config;
    uint64_t port = 0;
    (void)node_config_load(&config, path); /* the entries before an error still count */
    const struct node_config_entry *listen = node_config_find(&config, "listen");
    const char *colon = strrchr(listen ? listen->value : NODE_LISTEN_DEFAULT, ':');
    if (!colon || !node_config_find(&config, "data") || parse_count(colon + 1, 1, UINT16_MAX, &port) != 0) {
        return 0;
    }
    return (unsigned)port;
}

static bool is_configured(const glob_t *configs, unsigned port) {
    for (size_t i = 0; i < configs->gl_pathc; i++) {
        if (configured_port(configs->gl_pathv[i]) == port) {
            return true;
        }
    }
    return false;
}

static bool is_in_use(unsigned port) {
    const struct sockaddr_in any = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return false;
    }
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(const int){1}, sizeof(int));
    const bool is_taken = bind(fd, (const struct sockaddr *)&any, sizeof(any)) != 0 && errno == EADDRINUSE;
    sys_close(fd);
    return is_taken;
}

bool setup_disk_choose_port(unsigned first, unsigned *ret_port) {
    glob_t configs = {0};
    unsigned port = first;
    (void)glob(SYSTEM_NODE_CONFIG_DIR "/node*.conf", 0, NULL, &configs);
    while (port <= UINT16_MAX && (is_configured(&configs, port) || is_in_use(port))) {
        port++;
    }
    globfree(&configs);
    if (first == 0 || port > UINT16_MAX) {
        cli_error("no port from %u on can be used: give another with --listen", first);
        return false;
    }
    *ret_port = port;
    return true;
}
