/* Sealed memfds, SCM_RIGHTS and the abstract names of unix(7). */
#include "node/system/sharing.h"

#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/system/system.h"

#define CONTROL_SIZE CMSG_SPACE(SYS_DESCRIPTORS_MAX * sizeof(int))
#define OVERCOMMIT_MODE "/proc/sys/vm/overcommit_memory"
#define OVERCOMMIT_NEVER '2'

/* The kernel charges each page of a memfd at its first use. In this mode it may refuse the page, and raises SIGBUS. */
static bool has_commit_limit(void) {
    FILE *file = fopen(OVERCOMMIT_MODE, "re");
    if (!file) {
        return false;
    }
    const int mode = fgetc(file);
    (void)fclose(file);
    return mode == OVERCOMMIT_NEVER;
}

static bool is_unlimited(int resource) {
    struct rlimit limit;
    return getrlimit(resource, &limit) == 0 && limit.rlim_cur == RLIM_INFINITY;
}

/* A limited address space belongs to the stores, and a limit on files also applies to a memfd. */
bool sys_can_share_memory(void) {
    return is_unlimited(RLIMIT_AS) && is_unlimited(RLIMIT_FSIZE) && !has_commit_limit();
}

/* Without the seals, a client could truncate the file, and the node's next write would raise SIGBUS. */
static uint8_t *map_sealed(int fd, size_t size) {
    if (ftruncate(fd, (off_t)size) != 0) {
        return NULL;
    }
    if (fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL) != 0) {
        return NULL;
    }
    void *memory = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    return memory == MAP_FAILED ? NULL : memory;
}

void *sys_shared_create(size_t size, int *ret_fd) {
    *ret_fd = memfd_create("shoal-downloads", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (*ret_fd < 0) {
        return NULL;
    }
    void *bytes = map_sealed(*ret_fd, size);
    if (!bytes) {
        sys_close(*ret_fd);
    }
    return bytes;
}

/* A file that is too short, or may become so, would end the program with SIGBUS. */
void *sys_shared_map(int fd, size_t size) {
    const int seals = fcntl(fd, F_GET_SEALS);
    if (seals < 0 || !(seals & F_SEAL_SHRINK)) {
        return NULL;
    }
    struct stat file;
    if (fstat(fd, &file) != 0 || file.st_size != (off_t)size) {
        return NULL;
    }
    void *bytes = mmap(NULL, size, PROT_READ, MAP_SHARED, fd, 0);
    if (bytes == MAP_FAILED) {
        return NULL;
    }
    /* A forked child would see all later downloads, even after it has closed its descriptors and changed its user. */
    if (madvise(bytes, size, MADV_DONTFORK) != 0) {
        sys_shared_unmap(bytes, size);
        return NULL;
    }
    return bytes;
}

void sys_shared_discard(void *bytes, size_t size) {
    (void)madvise(bytes, size, MADV_REMOVE);
}

void sys_shared_unmap(void *bytes, size_t size) {
    CHECK(munmap(bytes, size) == 0);
}

ssize_t sys_send_descriptors(int fd, const void *bytes, size_t size, const int *fds, size_t count) {
    _Alignas(struct cmsghdr) char control[CONTROL_SIZE] = "";
    const size_t fds_size = count * sizeof(*fds);
    CHECK(count <= SYS_DESCRIPTORS_MAX);
    const struct msghdr message = {.msg_iov = &(struct iovec){(void *)(uintptr_t)bytes, size},
                                   .msg_iovlen = 1,
                                   .msg_control = control,
                                   .msg_controllen = CMSG_SPACE(fds_size)};
    struct cmsghdr *header = CMSG_FIRSTHDR(&message);
    *header = (struct cmsghdr){.cmsg_len = CMSG_LEN(fds_size), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(header), fds, fds_size);
    return sendmsg(fd, &message, MSG_NOSIGNAL);
}

ssize_t sys_receive_descriptors(int fd, void *out, size_t size, int *ret_fds, size_t count) {
    _Alignas(struct cmsghdr) char control[CONTROL_SIZE];
    CHECK(count <= SYS_DESCRIPTORS_MAX);
    struct msghdr message = {.msg_iov = &(struct iovec){out, size},
                             .msg_iovlen = 1,
                             .msg_control = control,
                             .msg_controllen = CMSG_LEN(count * sizeof(*ret_fds))};
    for (size_t i = 0; i < count; i++) {
        ret_fds[i] = -1;
    }
    const ssize_t got = recvmsg(fd, &message, MSG_CMSG_CLOEXEC);
    const struct cmsghdr *header = got > 0 ? CMSG_FIRSTHDR(&message) : NULL;
    if (header && header->cmsg_level == SOL_SOCKET && header->cmsg_type == SCM_RIGHTS) {
        memcpy(ret_fds, CMSG_DATA(header), MIN(header->cmsg_len - CMSG_LEN(0), count * sizeof(*ret_fds)));
    }
    return got;
}

static struct sockaddr_un abstract_address(const char *name) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    (void)snprintf(address.sun_path + 1, sizeof(address.sun_path) - 1, "%s", name);
    return address;
}

int sys_abstract_listen(const char *name) {
    const struct sockaddr_un address = abstract_address(name);
    const int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 || bind(fd, (const struct sockaddr *)&address, sizeof(address)) != 0 || listen(fd, SOMAXCONN) != 0) {
        sys_close(fd);
        return -1;
    }
    return fd;
}

/* A listener with a full queue must not block the caller. */
int sys_abstract_connect(const char *name) {
    const struct sockaddr_un address = abstract_address(name);
    const int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    const bool connected = fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0;
    if (!connected || fcntl(fd, F_SETFL, 0) != 0) {
        sys_close(fd);
        return -1;
    }
    return fd;
}
