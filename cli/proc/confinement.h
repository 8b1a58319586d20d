/* Runs a command as another user, with nothing of the caller's but its standard descriptors. */
#ifndef SHOAL_CONFINEMENT_H
#define SHOAL_CONFINEMENT_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "cli/proc/namespaces.h"

#define CONFINEMENT_REPORT_FD 3
#define CONFINEMENT_PRIVATE_FD 4

/* The command has no capabilities and cannot gain any (no_new_privs). All its signals have their default actions. */
struct confinement {
    uid_t uid; /* not 0; the caller must be root unless this is its own */
    gid_t gid;
    const gid_t *groups;
    size_t group_count;
    char **environment; /* the whole of it; its PATH finds the command */
    const char *directory;
    const char *cgroup; /* the caller creates and removes it; "" is none. Failing to enter it fails the start. */
    bool shares_cgroup; /* other commands are in it, so it must not be killed as a whole */
    /* A program and its arguments, which get the command as further arguments; or NULL. Its own process receives only
     * SIGKILL. It inherits the report descriptor as CONFINEMENT_REPORT_FD. */
    char *const *wrapper;
    /* Further arguments of the wrapper, or NULL. Every user can read a command line, so it reads these from
     * CONFINEMENT_PRIVATE_FD, each with its terminator. */
    char *const *private_arguments;
    struct namespaces namespaces; /* the caller opens and closes them */
    /* Receives one line if the start fails, and is closed when the command starts. 0 is none. */
    int report_fd;
};

/* For the supervisor's child. Returns false with errno, after it has reported the cause. */
bool confinement_enter(const struct confinement *c, bool in_cgroup);
/* After confinement_enter. Returns only on failure, in the same way. */
void confinement_exec(const struct confinement *c, char *const *argv);

#endif
