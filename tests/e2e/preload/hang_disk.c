/*
 * A preloaded library that imitates a hung disk. While the file $HANG_DISK exists, reads and writes block on every file
 * whose path contains the text in that file. If a number follows the text, each sync takes so many milliseconds
 * instead.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/types.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define PATH_SIZE 4096

#define HANGS (-1L)

/* Returns HANGS, or the milliseconds that a sync of the file takes. */
static long fault_of(int fd) {
    const char *flag = getenv("HANG_DISK");
    char entry[64], target[PATH_SIZE], part[PATH_SIZE], delay[16];
    FILE *f = flag && access(flag, F_OK) == 0 ? fopen(flag, "re") : NULL;
    if (!f) {
        return 0;
    }
    const int words = fscanf(f, "%4095s %15s", part, delay);
    (void)fclose(f);
    (void)snprintf(entry, sizeof(entry), "/proc/self/fd/%d", fd);
    ssize_t size = readlink(entry, target, sizeof(target) - 1);
    target[size > 0 ? size : 0] = '\0';
    if (words < 1 || !strstr(target, part)) {
        return 0;
    }
    return words == 1 ? HANGS : strtol(delay, NULL, 10);
}

static long wait_for(int fd) {
    const struct timespec pause = {.tv_nsec = 20000000};
    long fault;
    while ((fault = fault_of(fd)) == HANGS) {
        (void)nanosleep(&pause, NULL);
    }
    return fault;
}

static int sync_slowly(long call, int fd) {
    const long ms = wait_for(fd);
    (void)nanosleep(&(const struct timespec){.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000}, NULL);
    return (int)syscall(call, fd);
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset) {
    (void)wait_for(fd);
    return syscall(SYS_pread64, fd, buf, nbytes, offset);
}

ssize_t pread64(int fd, void *buf, size_t nbytes, off_t offset) {
    return pread(fd, buf, nbytes, offset);
}

ssize_t __pread_chk(int fd, void *buf, size_t nbytes, off_t offset, size_t free_space) {
    return nbytes <= free_space ? pread(fd, buf, nbytes, offset) : -1;
}

ssize_t __pread64_chk(int fd, void *buf, size_t nbytes, off_t offset, size_t free_space) {
    return __pread_chk(fd, buf, nbytes, offset, free_space);
}

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset) {
    (void)wait_for(fd);
    return syscall(SYS_pwrite64, fd, buf, n, offset);
}

ssize_t pwrite64(int fd, const void *buf, size_t n, off_t offset) {
    return pwrite(fd, buf, n, offset);
}

int fdatasync(int fildes) {
    return sync_slowly(SYS_fdatasync, fildes);
}

int fsync(int fd) {
    return sync_slowly(SYS_fsync, fd);
}
