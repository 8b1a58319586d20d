/* The mount and user namespaces that hide paths from a job. A child creates them, and descriptors keep them alive. */
#include "cli/proc/namespaces.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/system/system.h"

#define PROC_PATH_SIZE 64
#define MAP_SIZE 4096 /* the kernel takes less than a page */
#define MAP_LINE_SIZE 64

/* ---- the child that creates them --------------------------------------------------------------------------------- */

/* A path below an earlier one is already gone. */
static bool hide(const char *path) {
    struct stat st;
    if (stat(path, &st) != 0) {
        return errno == ENOENT;
    }
    if (S_ISDIR(st.st_mode)) {
        return mount("tmpfs", path, "tmpfs", MS_NOSUID | MS_NODEV, "mode=755") == 0;
    }
    return mount("/dev/null", path, NULL, MS_BIND, NULL) == 0;
}

static bool show(int directory, const char *path) {
    char source[PROC_PATH_SIZE];
    umask(022);
    /* The mount reports a failure. */
    if (sys_make_parents(path, 0755)) {
        (void)sys_make_directory(AT_FDCWD, path, 0755);
    }
    (void)snprintf(source, sizeof(source), "/proc/self/fd/%d", directory);
    return mount(source, path, NULL, MS_BIND | MS_REC, NULL) == 0;
}

/* Returns false with errno. Later mounts of the machine still reach a slave. */
static bool unshare_namespaces(char *const *hidden, const char *kept) {
    if (unshare(CLONE_NEWNS) != 0) {
        return false;
    }
    if (mount(NULL, "/", NULL, MS_SLAVE | MS_REC, NULL) != 0) {
        return false;
    }

    const int directory = open(kept, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0) {
        return false;
    }
    for (; *hidden; hidden++) {
        if (!hide(*hidden)) {
            return false;
        }
    }
    if (!show(directory, kept)) {
        return false;
    }
    return unshare(CLONE_NEWUSER) == 0;
}

/* Sends 0 or an errno, and exits when the socket is closed. */
static _Noreturn void create(int socket_fd, char *const *hidden, const char *kept) {
    int error = 0;
    if (!unshare_namespaces(hidden, kept)) {
        error = errno;
    }
    (void)send(socket_fd, &error, sizeof(error), MSG_NOSIGNAL);
    (void)recv(socket_fd, &error, sizeof(error), 0);
    _exit(0);
}

/* ---- its parent -------------------------------------------------------------------------------------------------- */

static int open_of(pid_t child, const char *name, int flags) {
    char path[PROC_PATH_SIZE];
    (void)snprintf(path, sizeof(path), "/proc/%d/%s", child, name);
    return open(path, flags | O_CLOEXEC);
}

/* Maps the ids that the caller's own namespace has, which in a container are not all. */
static bool map_ids(pid_t child, const char *name) {
    char path[PROC_PATH_SIZE], line[MAP_LINE_SIZE], map[MAP_SIZE];
    size_t size = 0;
    (void)snprintf(path, sizeof(path), "/proc/self/%s", name);
    FILE *own = fopen(path, "re");
    if (!own) {
        return false;
    }

    while (size + sizeof(line) < sizeof(map) && fgets(line, sizeof(line), own)) {
        char *at;
        const unsigned long first = strtoul(line, &at, 10);
        (void)strtoul(at, &at, 10);
        size += (size_t)snprintf(map + size, sizeof(line), "%lu %lu %lu\n", first, first, strtoul(at, NULL, 10));
    }
    (void)fclose(own);
    const int fd = open_of(child, name, O_WRONLY);
    if (fd < 0) {
        return false;
    }
    const bool written = write(fd, map, size) == (ssize_t)size;
    sys_close(fd);
    return written;
}

/* Returns 0 or an errno. */
static int adopt(struct namespaces *n, pid_t child, int socket_fd) {
    int error = ECHILD;
    while (recv(socket_fd, &error, sizeof(error), 0) < 0 && errno == EINTR) {
    }
    if (error != 0) {
        return error;
    }
    if (!map_ids(child, "uid_map")) {
        return errno;
    }
    if (!map_ids(child, "gid_map")) {
        return errno;
    }

    n->mount_fd = open_of(child, "ns/mnt", O_RDONLY);
    if (n->mount_fd <= 0) {
        return errno;
    }
    n->user_fd = open_of(child, "ns/user", O_RDONLY);
    return n->user_fd > 0 ? 0 : errno;
}

bool namespaces_open(struct namespaces *n, char *const *hidden, const char *kept) {
    int ends[2];
    *n = (struct namespaces){0};
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        return false;
    }

    const pid_t child = fork();
    int error = errno;
    if (child == 0) {
        close(ends[0]);
        create(ends[1], hidden, kept);
    }

    close(ends[1]);
    if (child > 0) {
        error = adopt(n, child, ends[0]);
    }
    close(ends[0]);
    while (child > 0 && waitpid(child, NULL, 0) < 0 && errno == EINTR) {
    }
    errno = error;
    return error == 0;
}

void namespaces_close(struct namespaces *n) {
    if (n->mount_fd > 0) {
        close(n->mount_fd);
    }
    if (n->user_fd > 0) {
        close(n->user_fd);
    }
    *n = (struct namespaces){0};
}

/* The second call ends the privilege that the first one needs. */
bool namespaces_enter(const struct namespaces *n) {
    if (n->mount_fd == 0) {
        return true;
    }
    if (setns(n->mount_fd, CLONE_NEWNS) != 0) {
        return false;
    }
    return setns(n->user_fd, CLONE_NEWUSER) == 0;
}
