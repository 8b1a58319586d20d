/* A cgroup (version 2) for one command, below the caller's own. Killing it is atomic, so no fork can escape, and it
 * reaches processes of other users. SHOAL_CGROUP=0 in the environment turns it off. */
#ifndef SHOAL_CGROUP_INTERNAL_H
#define SHOAL_CGROUP_INTERNAL_H

#include <stdbool.h>
#include <sys/types.h>

#define CGROUP_PATH_SIZE 1024

/* Creates a cgroup and writes its directory to `out`, or "" if none is available. The functions below accept "". */
void cgroup_create(char out[CGROUP_PATH_SIZE]);
/* Like fork(2); the child starts in the cgroup if the kernel allows it. The child must exec or _exit. */
pid_t cgroup_fork(const char *path);
/* Returns whether the kernel accepted the request. */
bool cgroup_kill(const char *path);
/* Removes the cgroup and those below it, if they are empty. */
void cgroup_remove(const char *path);

#endif
