/* Which nodes run on this machine, for advice: somebody who looks for a node in the wrong directory should hear of the
 * right one before of how to make another. */
#ifndef SHOAL_RUNNING_H
#define SHOAL_RUNNING_H

#include <stddef.h>

#include "cli/lib/system_dir.h"

#define RUNNING_MAX 3 /* more are only counted */

struct running {
    unsigned count;
    char dirs[RUNNING_MAX][NODE_SOCKET_PATH_SIZE]; /* their data directories, as they were given to them */
};

/* Those whose sockets can be seen from here, by the kernel's list of them (proc(5), /proc/net/unix). */
void running_look(struct running *out);
/* Reads such a list; for tests. */
void running_read(const char *list_path, struct running *out);
/* "a node is running in A", "nodes are running in A, B", "… and 4 more"; "" when none does. */
void running_tell(const struct running *r, char *out, size_t size);

#endif
