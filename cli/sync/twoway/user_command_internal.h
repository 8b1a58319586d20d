/* Runs the command of --notify in the system's shell, on every system. */
#ifndef SHOAL_TWOWAY_USER_COMMAND_H
#define SHOAL_TWOWAY_USER_COMMAND_H

#include <stdbool.h>

struct user_notice {
    const char *directory, *problems, *message;
};

/* The command runs in the root directory, without input, and writes to standard error. It is killed after 30 seconds,
 * or when `interrupt_fd` is readable. Returns whether it has succeeded; otherwise it prints a warning. */
bool user_command_run(const char *command, const struct user_notice *notice, int interrupt_fd);

#endif
