/* Cgroups (version 2) for commands. Killing one is atomic, so no fork can escape, and it reaches processes of other
 * users. A cgroup is named by its directory; the functions accept "" for none. SHOAL_CGROUP=0 in the environment turns
 * cgroups off. See the kernel's Documentation/admin-guide/cgroup-v2.rst. */
#ifndef SHOAL_CGROUP_H
#define SHOAL_CGROUP_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define CGROUP_PATH_SIZE 1024

struct cgroup_controllers {
    bool memory, pids, cpu;
};

struct cgroup_limits { /* 0: not set */
    uint64_t memory_bytes, pids, cpu_weight;
};

/* Creates a cgroup below the caller's own, and writes its directory, or "" on failure. */
void cgroup_create(const char *name, char out[CGROUP_PATH_SIZE]);
/* Enables controllers for the children of a cgroup from cgroup_create, and returns those that work. The kernel allows
 * that only if the parent contains no process, so the caller may move into a child named "self". */
struct cgroup_controllers cgroup_delegate(const char *path);
/* Applies limits. With a memory limit the cgroup uses no swap, and the kernel kills all its processes together.
 * Returns NULL, or the name of the setting that has failed, with errno. */
const char *cgroup_limit(const char *path, const struct cgroup_limits *limits);
/* Whether the kernel has killed a process of the cgroup for lack of memory. */
bool cgroup_was_out_of_memory(const char *path);

/* Like fork(2). *ret_inside is whether the child has started in the cgroup. The child must exec or _exit. */
pid_t cgroup_fork(const char *path, bool *ret_inside);
/* Moves the caller into the cgroup. Returns false with errno. */
bool cgroup_enter(const char *path);
/* Returns whether the kernel accepted the request. */
bool cgroup_kill(const char *path);
/* Waits until the cgroup contains no process, or does not exist. */
void cgroup_wait_empty(const char *path);
/* Removes the cgroup and those below it, if they are empty. */
void cgroup_remove(const char *path);

#endif
