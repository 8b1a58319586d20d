/* Handles SIGBUS, which the kernel raises when a mapped file cannot be read. */
#ifndef SHOAL_FAULT_H
#define SHOAL_FAULT_H

#include <stdbool.h>

#define UV_FAULT_EXIT 6 /* an exit status used for nothing else */

/* Installs a handler that prints the file and offset to standard error, and exits. */
bool uv_fault_watch(void);

#endif
