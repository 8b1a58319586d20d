/* Runs a short command of the user's in the system's shell, on every system. */
#ifndef SHOAL_TWOWAY_USER_COMMAND_H
#define SHOAL_TWOWAY_USER_COMMAND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct user_variable {
    const char *name, *value;
};

/* The command runs in the root directory, without input, and writes to standard error. It is killed after the timeout,
 * or when `interrupt_fd` is readable. Returns whether it has succeeded; otherwise it prints a warning that names
 * `option`. */
bool user_command_run(const char *option, const char *command, const struct user_variable *variables, size_t count,
                      uint64_t timeout_ms, int interrupt_fd);

#endif
