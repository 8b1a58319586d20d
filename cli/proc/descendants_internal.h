/* Finds and signals the descendants of this process, which must be a subreaper (PR_SET_CHILD_SUBREAPER).
 *
 * Without /proc only direct children can be found. That is enough to kill all descendants, because the children of a
 * killed child become direct children. */
#ifndef SHOAL_DESCENDANTS_INTERNAL_H
#define SHOAL_DESCENDANTS_INTERNAL_H

#include <stdbool.h>
#include <sys/types.h>

/* Selects descendants. The zero value selects all. */
struct descendants_filter {
    pid_t group;  /* if not 0, only members of this process group */
    int missed;   /* if not 0, instead those that missed this signal to `group`: outsiders, and those that ignore it */
    pid_t spared; /* never this process */
};

/* Sends the signal once to each selected descendant. `own_group`, unless 0, is a process group that contains only
 * descendants; it is signalled as a whole, which no fork can outrun. */
void descendants_signal(struct descendants_filter filter, pid_t own_group, int signal);
/* Kills and reaps descendants until none is left, however long that takes. If it reaps `command`, it stores the wait
 * status. SIGCHLD must be blocked. */
void descendants_kill(pid_t own_group, pid_t command, int *ret_status);

#endif
