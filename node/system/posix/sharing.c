/* POSIX cannot seal shared memory, and has no socket names outside the file system. Nothing is shared. */
#include "node/system/sharing.h"

#include <errno.h>
#include <sys/socket.h>

static int unsupported(void) {
    errno = EOPNOTSUPP;
    return -1;
}

bool sys_can_share_memory(void) {
    return false;
}

void *sys_shared_create(size_t size, int *ret_fd) {
    (void)size;
    *ret_fd = unsupported();
    return NULL;
}

void *sys_shared_map(int fd, size_t size) {
    (void)fd, (void)size;
    return NULL;
}

void sys_shared_discard(void *bytes, size_t size) {
    (void)bytes, (void)size;
}

void sys_shared_unmap(void *bytes, size_t size) {
    (void)bytes, (void)size;
}

ssize_t sys_send_descriptors(int fd, const void *bytes, size_t size, const int *fds, size_t count) {
    (void)fd, (void)bytes, (void)size, (void)fds, (void)count;
    return unsupported();
}

ssize_t sys_receive_descriptors(int fd, void *out, size_t size, int *ret_fds, size_t count) {
    for (size_t i = 0; i < count; i++) {
        ret_fds[i] = -1;
    }
    return recv(fd, out, size, 0);
}

int sys_abstract_listen(const char *name) {
    (void)name;
    return unsupported();
}

int sys_abstract_connect(const char *name) {
    (void)name;
    return unsupported();
}
