/* A preloaded library that makes the terminal on standard error so slow that the progress line shows every step. */
#include <poll.h>
#include <stdarg.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <termios.h>
#include <unistd.h>

#define FIRST_MS 1010 /* just above the delays in cli/term/progress.c */
#define EVERY_MS 210

int isatty(int fd) {
    if (tcgetattr(fd, &(struct termios){0}) != 0) {
        return 0;
    }
    (void)poll(NULL, 0, fd == STDERR_FILENO ? FIRST_MS : 0);
    return 1;
}

int ioctl(int fd, unsigned long request, ...) {
    va_list list;
    va_start(list, request);
    void *argument = va_arg(list, void *);
    va_end(list);
    (void)poll(NULL, 0, request == TIOCGWINSZ ? EVERY_MS : 0);
    return (int)syscall(SYS_ioctl, fd, request, argument);
}
