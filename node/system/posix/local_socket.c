/* The endpoint is a Unix socket. */
#include "node/system/local_socket.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "node/system/system.h"

static bool make_address(const char *path, struct sockaddr_un *out) {
    *out = (struct sockaddr_un){.sun_family = AF_UNIX};
    if (strlen(path) >= sizeof(out->sun_path)) {
        errno = ENAMETOOLONG;
        return false;
    }
    memcpy(out->sun_path, path, strlen(path));
    return true;
}

bool sys_local_path_fits(const char *path) {
    struct sockaddr_un address;
    return make_address(path, &address);
}

/* A Unix socket cannot connect in the background, so this blocks while the listen queue is full. */
static bool connect_within(int fd, const struct sockaddr_un *address, int wait_s) {
    const struct timeval limit = {.tv_sec = wait_s};
    if (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) != 0) {
        return false;
    }
    while (connect(fd, (const struct sockaddr *)address, sizeof(*address)) != 0) {
        if (errno != EINTR) {
            return false;
        }
    }
    return fcntl(fd, F_SETFL, O_NONBLOCK) == 0;
}

int sys_local_connect(const char *path, int wait_s) {
    struct sockaddr_un address;
    if (!make_address(path, &address)) {
        return -1;
    }
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | (wait_s == 0 ? SOCK_NONBLOCK : 0), 0);
    if (fd < 0 || !connect_within(fd, &address, wait_s)) {
        sys_close(fd);
        return -1;
    }
    return fd;
}

static bool is_from_windows(const char *path) {
    char start[sizeof(SYS_LOCAL_PIPE_PREFIX)] = "";
    (void)sys_read_file(AT_FDCWD, path, 0, start, sizeof(start) - 1);
    return strcmp(start, SYS_LOCAL_PIPE_PREFIX) == 0;
}

/* Whether the path is an endpoint without a listener, as a killed node leaves behind. */
static bool is_stale(const char *path) {
    struct stat st;
    if (lstat(path, &st) != 0) {
        return false;
    }
    if (!S_ISSOCK(st.st_mode)) {
        return S_ISREG(st.st_mode) && is_from_windows(path);
    }
    const int fd = sys_local_connect(path, 0);
    sys_close(fd);
    return fd < 0 && errno == ECONNREFUSED;
}

int sys_local_prepare(const char *path, char ret_name[SYS_LOCAL_NAME_SIZE]) {
    if (is_stale(path) && unlink(path) != 0) {
        return EADDRINUSE;
    }
    (void)snprintf(ret_name, SYS_LOCAL_NAME_SIZE, "%s", path);
    return 0;
}

int sys_local_try(const char *path) {
    struct sockaddr_un address;
    if (!make_address(path, &address)) {
        return errno;
    }
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return 0; /* This is no fault of the file system. */
    }
    const int rc = bind(fd, (const struct sockaddr *)&address, sizeof(address));
    const int error = rc == 0 ? 0 : errno;
    sys_close(fd);
    const bool was_created = unlink(address.sun_path) == 0;
    return was_created && error == EIO ? EOPNOTSUPP : error; /* exFAT through FUSE creates a regular file instead. */
}

/* The socket's mode has decided already. */
bool sys_local_admits(int fd) {
    (void)fd;
    return true;
}

bool sys_local_peer(int fd, struct sys_peer *out) {
#ifdef __linux__
    struct ucred peer;
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)}) != 0) {
        return false;
    }
    *out = (struct sys_peer){.pid = peer.pid, .uid = peer.uid, .gid = peer.gid};
    return true;
#else
    out->pid = 0;
    return getpeereid(fd, &out->uid, &out->gid) == 0;
#endif
}
