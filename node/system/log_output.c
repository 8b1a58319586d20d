#include "node/system/log_output.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#ifdef _WIN32

bool sys_output_path(int fd, char out[PATH_MAX]) {
    (void)fd, (void)out;
    return false;
}

void sys_output_lock(int fd) {
    (void)fd;
}

void sys_output_unlock(int fd) {
    (void)fd;
}

void sys_raise_broken_pipe(void) {
}

#else

bool sys_output_path(int fd, char out[PATH_MAX]) {
#ifdef F_GETPATH
    return fcntl(fd, F_GETPATH, out) == 0;
#else
    char link[sizeof("/proc/self/fd/2147483647")];
    (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    const ssize_t size = readlink(link, out, PATH_MAX - 1);
    if (size < 0) {
        return false;
    }
    out[size] = '\0';
    return true;
#endif
}

/* flock(2) would not separate processes that have inherited one descriptor. */
void sys_output_lock(int fd) {
    (void)fcntl(fd, F_SETLKW, &(struct flock){.l_type = F_WRLCK});
}

void sys_output_unlock(int fd) {
    (void)fcntl(fd, F_SETLK, &(struct flock){.l_type = F_UNLCK});
}

void sys_raise_broken_pipe(void) {
    (void)kill(getpid(), SIGPIPE);
}

#endif
