/* The user's terminal and shell. */
#ifndef SHOAL_SYSTEM_CONSOLE_H
#define SHOAL_SYSTEM_CONSOLE_H

#include <stdbool.h>
#include <stddef.h>

/* Sets the size of the terminal on this descriptor, if that is known. */
void sys_console_size(int fd, unsigned *rows, unsigned *columns);
/* Reads a line from the terminal without showing it. A failure sets errno. */
bool sys_console_read_secret(const char *prompt, char *out, size_t size);

/* Whether advice must be written for PowerShell, instead of a POSIX shell. */
bool sys_has_powershell(void);

#endif
