/* The memory that a local connection shares with its client: a memfd, whose descriptor travels with a byte of the
 * stream. The node keeps only the mapping, so the memory costs it no descriptor. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "crypto/check.h"
#include "node/uv/net_internal.h"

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
void net_share(struct net_conn *c, size_t size) {
    CHECK(c->magic == CONN_MAGIC && c->kind == NET_LOCAL && c->shared_size == 0);
    if (is_unlimited(RLIMIT_AS) && is_unlimited(RLIMIT_FSIZE) && !has_commit_limit()) {
        c->shared_size = size;
    }
}

uint8_t *net_shared(const struct net_conn *c) {
    CHECK(c->magic == CONN_MAGIC);
    return c->shared;
}

void net_discard_shared(struct net_conn *c, size_t offset, size_t size) {
    CHECK(c->shared && offset <= c->shared_size && size <= c->shared_size - offset);
    (void)madvise(c->shared + offset, size, MADV_REMOVE);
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

/* Sends the first queued byte with the descriptor. Returns 0 or a value of errno. */
static int send_descriptor(struct net_conn *c, int fd) {
    const struct net_segment *first = STAILQ_FIRST(&c->out);
    struct iovec byte = {first->bytes + first->start, 1};
    _Alignas(struct cmsghdr) uint8_t control[CMSG_SPACE(sizeof(fd))] = {0};
    struct msghdr message = {
        .msg_iov = &byte, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof(control)};
    struct cmsghdr *header = CMSG_FIRSTHDR(&message);
    *header = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof(fd)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(header), &fd, sizeof(fd));

    uv_os_fd_t socket_fd;
    CHECK(uv_fileno(&c->handle.base, &socket_fd) == 0);
    if (sendmsg(socket_fd, &message, MSG_DONTWAIT | MSG_NOSIGNAL) < 0) {
        return errno;
    }
    return 0;
}

/* Returns 0 or a value of errno. */
static int send_memory(struct net_conn *c) {
    const int fd = memfd_create("shoal-downloads", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (fd < 0) {
        return errno;
    }
    int error = ENOMEM;
    c->shared = map_sealed(fd, c->shared_size);
    if (c->shared) {
        error = send_descriptor(c, fd);
    }
    close(fd);
    return error;
}

size_t conn_offer_shared(struct net_conn *c) {
    const bool is_due = c->shared_size > 0 && !c->shared;
    if (!is_due || c->unsent == 0) {
        return 0;
    }
    const int error = send_memory(c);
    if (error == 0) {
        return 1;
    }
    conn_unmap_shared(c);
    if (error != EAGAIN) {
        c->shared_size = 0; /* the connection works without it */
    }
    return 0;
}

void conn_unmap_shared(struct net_conn *c) {
    if (c->shared) {
        CHECK(munmap(c->shared, c->shared_size) == 0);
        c->shared = NULL;
    }
}
