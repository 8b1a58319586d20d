/*
 * A preloaded library that interrupts a download. With SIGNAL_AT_SIZE="SIGNAL BYTES", the process gets that signal
 * once, when a write has made a part of a two-way sync that large.
 */
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define PATH_SIZE 4096

static atomic_bool has_sent;

static bool is_part(int fd) {
    char entry[64], target[PATH_SIZE] = "";
    (void)snprintf(entry, sizeof(entry), "/proc/self/fd/%d", fd);
    return readlink(entry, target, sizeof(target) - 1) > 0 && strstr(target, "/swap/.part-");
}

ssize_t write(int fd, const void *buf, size_t n) {
    const ssize_t written = syscall(SYS_write, fd, buf, n);
    const char *setting = getenv("SIGNAL_AT_SIZE");
    if (written <= 0 || !setting || !is_part(fd)) {
        return written;
    }
    char *rest;
    const int number = (int)strtol(setting, &rest, 10);
    if (lseek(fd, 0, SEEK_CUR) >= strtoll(rest, NULL, 10) && !atomic_exchange(&has_sent, true)) {
        (void)kill(getpid(), number);
    }
    return written;
}
