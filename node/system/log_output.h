/* The file, pipe or terminal that receives a log, which other processes may share. */
#ifndef SHOAL_SYSTEM_LOG_OUTPUT_H
#define SHOAL_SYSTEM_LOG_OUTPUT_H

#include <limits.h>
#include <stdbool.h>

/* Returns false if the system does not know the path. The path may name another file, as in a container. */
bool sys_output_path(int fd, char out[PATH_MAX]);
/* Waits until no other process holds the lock, where the output has one. Closing any descriptor of it also unlocks. */
void sys_output_lock(int fd);
void sys_output_unlock(int fd);
/* Gives SIGPIPE its usual effect after a write in a thread that blocks signals. */
void sys_raise_broken_pipe(void);

#endif
